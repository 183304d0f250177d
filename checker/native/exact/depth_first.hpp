// A depth-first search for objects whose state depends only on which operations have taken effect.
//
// An observer takes effect as soon as the state matches its result. Dead ends are cached. Most wrong choices are
// recent, but some lie far back, so after a number of failures the search backtracks further than the last choice,
// following the Luby sequence. The configurations that it abandons are not known to fail, so it tries them again later.
#pragma once

#include <unordered_set>
#include <utility>

#include "common/luby.hpp"
#include "exact/timeline.hpp"

namespace gong::exact {

// An `Object` defines a `State` and these methods:
// - `is_seen(op, state)`: whether `op` is an observer whose result matches the state.
// - `after(op, state)`: the state after a change.
// - `steps(moment, state)`: the changes that may come next, with the most promising last.
// - `may_lead_on(move, moment, state)`: false if there is certainly no continuation after this change.
// - `count(move, more)`: called with 1 when a change with unknown outcome takes effect, and with -1 when it is undone.
template <typename Object>
class DepthFirstSearch {
 public:
  DepthFirstSearch(Timeline& timeline, Object& object, const Poll& is_over)
      : timeline_(timeline), object_(object), is_over_(is_over) {}

  Result run(typename Object::State initial) {
    enter({}, initial, {NONE, NONE});
    Id furthest = 0;
    std::size_t failures = 0, turns = 0;
    while (!timeline_.is_over(way_.back().moment)) {
      if (is_over_()) return {Status::stopped, {}, NONE};
      Frame& here = way_.back();
      if (here.moment.event > furthest) {
        furthest = here.moment.event;
        failures = turns = 0;
      }
      if (!here.next.empty()) {
        const Move move = here.next.back();
        here.next.pop_back();
        const Moment moment = timeline_.after(here.moment, move);
        const auto state = object_.after(timeline_.op(move.op), here.state);
        if (object_.may_lead_on(move, moment, state)) enter(moment, state, move);
        continue;
      }
      leave();
      if (way_.empty()) return {Status::stuck, {}, timeline_.name(furthest)};
      if (++failures > FAILURES * luby(turns + 1)) {
        failures = 0;
        const auto back = static_cast<Id>(BACK * luby(++turns));
        backtrack(furthest > back ? furthest - back : 0);
      }
    }
    return {Status::found, order(), NONE};
  }

 private:
  struct Frame {
    Moment moment;
    typename Object::State state;
    Move move;               // the move that led here
    std::vector<Id> seen;    // the observers that took effect immediately after the move
    std::vector<Move> next;  // the last one is the most promising
  };

  static constexpr Id FAILURES = 50;
  static constexpr Id BACK = 32;

  // Enters a moment, unless it has been visited before.
  void enter(const Moment& moment, typename Object::State state, Move move) {
    Frame frame{moment, state, move, {}, {}};
    for (Id event = NONE; event != frame.moment.event && !timeline_.is_over(frame.moment);) {
      const Moment before = frame.moment;
      event = before.event;
      timeline_.pending(before, [&](Id op) {
        if (!object_.is_seen(timeline_.op(op), state)) return;
        frame.seen.push_back(op);
        frame.moment = timeline_.after(frame.moment, {op, NONE});
      });
    }
    if (!known_.insert(frame.moment).second) return;
    if (move.group != NONE) object_.count(move, 1);
    if (!timeline_.is_over(frame.moment)) frame.next = object_.steps(frame.moment, state);
    way_.push_back(std::move(frame));
  }

  void leave() {
    if (way_.back().move.group != NONE) object_.count(way_.back().move, -1);
    way_.pop_back();
  }

  void backtrack(Id event) {
    while (way_.size() > 1 && way_.back().moment.event > event) {
      const Move again = way_.back().move;
      known_.erase(way_.back().moment);
      leave();
      way_.back().next.insert(way_.back().next.begin(), again);
    }
  }

  [[nodiscard]] std::vector<Id> order() const {
    std::vector<Id> order;
    for (const Frame& frame : way_) {
      if (frame.move.op != NONE) order.push_back(timeline_.name(frame.move.op));
      for (const Id op : frame.seen) order.push_back(timeline_.name(op));
    }
    return order;
  }

  Timeline& timeline_;
  Object& object_;
  const Poll& is_over_;
  std::vector<Frame> way_;
  std::unordered_set<Moment, MomentHash> known_;
};

}  // namespace gong::exact
