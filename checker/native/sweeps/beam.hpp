// A beam search for objects with repeated values. It advances from return to return with only the few best
// configurations.
//
// A depth-first search uses operations of unknown outcome wherever they help immediately, and then lacks them a
// thousand operations later. Here they have a cost, and configurations are compared at the same return. If no
// configuration can advance, the search repeats a stretch with a wider beam, and then a longer stretch with an even
// wider one.
#pragma once

#include <array>
#include <bit>
#include <unordered_set>

#include "sweeps/sweeps.hpp"

namespace gong::sweeps {

using exact::Timeline;
using Placed = std::vector<std::pair<Rank, Id>>;  // operations with the times at which they take effect

// A set of operations in flight, with one bit for each place in a `Timeline`.
__extension__ using Bits = unsigned __int128;

inline Bits bit_of(const Timeline& timeline, Id op) { return Bits{1} << timeline.place(op); }
inline int count(Bits bits) {
  // `std::popcount` becomes a function call unless the compiler may assume that the CPU has the instruction.
  const auto by_nibbles = [](std::uint64_t word) {
    word -= word >> 1 & 0x5555555555555555;
    return (word & 0x3333333333333333) + (word >> 2 & 0x3333333333333333);
  };
  const std::uint64_t both =
      by_nibbles(static_cast<std::uint64_t>(bits)) + by_nibbles(static_cast<std::uint64_t>(bits >> 64));
  return static_cast<int>(((both & 0x0f0f0f0f0f0f0f0f) + (both >> 4 & 0x0f0f0f0f0f0f0f0f)) * 0x0101010101010101 >> 56);
}
inline std::size_t mix(std::size_t hash, Bits bits) {
  return mixed(mixed(hash ^ static_cast<std::uint64_t>(bits)) ^ static_cast<std::uint64_t>(bits >> 64));
}

// The beam search declines objects with more values than this.
constexpr std::size_t VALUES_MAX = 31;

// In a collection, `TAKERS` is the group of takes with unknown outcome, and the group of such an insert is its item. In
// a step, `UNKNOWN` stands for the next operation of a group.
constexpr Id TAKERS = VALUES_MAX, UNKNOWN = NONE - 1;

// Operations of unknown outcome, in groups of equal ones that are used in the order of their calls.
class CrashedOperations {
 public:
  static constexpr Id GROUPS = VALUES_MAX + 1;
  using Used = std::array<std::uint16_t, GROUPS>;

  // `group_of(op)` returns GROUPS or more for an operation that must not be used.
  template <typename Group>
  CrashedOperations(const Object& object, Group group_of) {
    for (const Id op : object.events) {
      const Id group = object.ops[op].end == NEVER ? group_of(object.ops[op]) : NONE;
      if (group < GROUPS && groups_[group].size() < UINT16_MAX) groups_[group].emplace_back(object.ops[op].call, op);
    }
  }

  // The number of unused operations of the group that were called before `before`, counted up to `most`.
  [[nodiscard]] Id left(Id group, const Used& used, Rank before, Id most) const {
    const Placed& all = groups_[group];
    Id at = used[group];
    while (at < all.size() && at < used[group] + most && all[at].first < before) ++at;
    return at - used[group];
  }
  [[nodiscard]] bool has(Id group, const Used& used, Rank before) const { return left(group, used, before, 1) > 0; }
  // Uses the next operation of the group, and returns its call and its number.
  std::pair<Rank, Id> use(Id group, Used& used) const { return groups_[group][used[group]++]; }

 private:
  std::array<Placed, GROUPS> groups_;
};

// The part of a configuration that the beam itself uses.
struct Ranked {
  int cost = 0;         // lower is more promising
  int spent = 0;        // the part of the cost that is permanent
  std::size_t key = 0;  // equal for configurations that differ only in `used`; a collision only loses one
  CrashedOperations::Used used{};
};

// The rules define what a step means. It is usually a value and the operations to use for it.
struct Step {
  Item item = NOTHING;
  Id first = NONE, second = NONE;
  Id depth = 0;
};

// The items of steps that only manage a fork, which `first` identifies. At SLEEP, a rival that will behave like this
// configuration is suspended. Later, either this configuration continues (STAY) or the rival does (WAKE).
constexpr Item SLEEP = -3, STAY = -4, WAKE = -5;

// `Rules` define a `State`, which derives from `Ranked`, and these methods:
// - `size()`: the number of returns. `name(event)`: the operation that returns at an event.
// - `turn_to(event)`: selects the return to which the other methods refer.
// - `pass(state, placed)`: lets the operation return if nothing must happen first, and ranks the state.
// - `steps(state, into)`: lists the steps that may happen first.
// - `take(state, step, placed)`: applies a step, and ranks the state.
// - `finish(state, placed)`: places the operations that remain at the end.
// If states depend on earlier choices, the rules also define:
// - `covers(state, rival)`: whether the state can do everything that a rival with the same key can.
// - `join(state, rival)`: merges the rival into the state, and returns the fork, or NONE if that is impossible.
// `width` is the initial width of the beam, and `DEPTH` is the maximum number of steps before one return. A state that
// costs `MARGIN` more than those that have passed the return is dropped. `placed` is null until the final path is
// replayed.
template <typename Rules>
class Beam {
 public:
  Beam(Rules& rules, const Poll& is_over) : rules_(rules), is_over_(is_over) {}

  Swept run(const char* engine) {
    const std::size_t most = STEPS_MIN / 10 + STEPS * rules_.size();
    levels_.assign(rules_.size() / STRETCH + 1, 0);
    for (Id event = 0, furthest = 0; event < rules_.size();) {
      if (event % STRETCH == 0) saved_.push_back({beam_, trail_.size()});
      level_ = levels_[event / STRETCH];
      if (level_ == 0) steps_max_ = std::min(most, steps_ + STEPS_MIN + most / 20);
      if (should_stop()) return {engine, Status::step_limit, {}, rules_.name(furthest)};
      if (advance(event)) {
        ++event;
        continue;
      }
      if (level_ == 0 || event <= furthest) ++level_;  // otherwise this is a new point of failure, so keep the level
      furthest = std::max(furthest, event);
      if (level_ > LEVEL_MAX || should_stop()) return {engine, Status::step_limit, {}, rules_.name(furthest)};
      event = backtrack(widen(event));
    }
    return {engine, Status::found, order()};
  }

 private:
  using State = typename Rules::State;

  struct Node {
    State state{};
    Id trail = NONE;
    Step step{};  // the step that led here, until it is added to the trail
  };
  struct Footprint {
    Id before, event;
    Step step;
  };
  struct Saved {
    std::vector<Node> beam;
    std::size_t trail;
  };

  static constexpr Id STRETCH = 16;  // the number of returns between two saved beams
  static constexpr Id LEVEL_MAX = 9;
  static constexpr std::size_t STEPS = 400, STEPS_MIN = 1'000'000;

  [[nodiscard]] std::size_t width() const { return std::size_t{rules_.width} << level_; }
  [[nodiscard]] bool should_stop() const { return steps_ > steps_max_ || is_over_(); }

  bool advance(Id event) {
    rules_.turn_to(event);
    open_.swap(beam_);
    beam_.clear();
    int limit = std::numeric_limits<int>::max();
    for (Id depth = 0; depth < Rules::DEPTH && !open_.empty() && !should_stop(); ++depth) {
      for (const Node& node : open_) {
        beam_.push_back(node);
        if (!rules_.pass(beam_.back().state, nullptr)) beam_.pop_back();
      }
      keep_best(beam_);
      if (!beam_.empty()) limit = beam_[0].state.cost + (Rules::MARGIN << level_);
      if (beam_.size() == width()) limit = std::min(limit, beam_.back().state.cost + Rules::MARGIN);
      expand(event, limit);
    }
    if constexpr (requires { &Rules::join; }) let_sleep(event);
    return !beam_.empty();
  }

  void let_sleep(Id event) {
    for (std::size_t rival = beam_.size(); rival-- > 1;)
      for (Node& node : std::span(beam_).first(rival)) {
        const Id fork = rules_.join(node.state, beam_[rival].state);
        if (fork == NONE) continue;
        leave_footprint(node, event, {SLEEP, fork, beam_[rival].trail});
        beam_.erase(beam_.begin() + rival);
        break;
      }
  }

  void leave_footprint(Node& node, Id event, const Step& step) {
    trail_.push_back({std::exchange(node.trail, static_cast<Id>(trail_.size())), event, step});
  }

  void expand(Id event, int limit) {
    next_.clear();
    for (const Node& node : open_) {
      options_.clear();
      rules_.steps(node.state, options_);
      steps_ += 1 + options_.size();
      for (const Step& step : options_) {
        next_.push_back({node.state, node.trail, step});
        rules_.take(next_.back().state, step, nullptr);
        if (next_.back().state.cost >= limit) next_.pop_back();
      }
    }
    keep_best(next_);
    for (Node& node : next_) leave_footprint(node, event, node.step);
    open_.swap(next_);
  }

  // Keeps the cheapest nodes, except those that a better node with the same key covers.
  void keep_best(std::vector<Node>& nodes) {
    if (nodes.size() < 2) return;
    ranking_.clear();
    for (Id at = 0; at < nodes.size(); ++at) ranking_.emplace_back(nodes[at].state.cost, at);
    std::sort(ranking_.begin(), ranking_.end());
    best_.clear();
    alike_.clear();
    heads_.assign(std::bit_ceil(2 * std::min(nodes.size(), width())), NONE);
    for (const auto& [_, at] : ranking_) {
      const State& state = nodes[at].state;
      Id& head = heads_[state.key & (heads_.size() - 1)];
      bool is_worse = false;
      for (Id other = head; other != NONE && !is_worse; other = alike_[other]) {
        const State& known = best_[other].state;
        if (known.key != state.key) continue;
        is_worse = covers(known, state);
        if (!is_worse && known.cost == state.cost && (is_worse = covers(state, known))) best_[other] = nodes[at];
      }
      if (is_worse) continue;
      alike_.push_back(std::exchange(head, static_cast<Id>(best_.size())));
      best_.push_back(nodes[at]);
      if (best_.size() == width()) break;
    }
    nodes.swap(best_);
  }

  // Which operations with unknown outcome were used matters only after a failure, when they may be scarce.
  [[nodiscard]] bool covers(const State& state, const State& rival) const {
    if (level_ > 0 && !std::ranges::equal(state.used, rival.used, std::less_equal())) return false;
    if constexpr (requires { &Rules::covers; }) return rules_.covers(state, rival);
    return true;
  }

  // Widens the beam in the stretches up to a return, and in the next one. Returns the first of them.
  Id widen(Id event) {
    const Id before = 1U << level_;
    const Id own = event / STRETCH, first = own - std::min(own, before - 1);
    for (Id stretch = first; stretch <= own + 1 && stretch < levels_.size(); ++stretch)
      levels_[stretch] = std::max(levels_[stretch], level_);
    return first;
  }

  Id backtrack(Id kept) {
    beam_ = std::move(saved_[kept].beam);
    trail_.resize(saved_[kept].trail);
    saved_.resize(kept);
    return kept * STRETCH;
  }

  Order order() {
    std::vector<Footprint> way;
    std::unordered_set<Id> woken;
    for (Id at = beam_[0].trail; at != NONE;) {
      const Step& step = trail_[at].step;
      if (step.item == WAKE) woken.insert(step.first);
      if (step.item > SLEEP) way.push_back(trail_[at]);
      at = step.item == SLEEP && woken.contains(step.first) ? step.second : trail_[at].before;
    }
    State state{};
    Placed placed;
    for (Id event = 0; event < rules_.size(); ++event) {
      rules_.turn_to(event);
      for (; !way.empty() && way.back().event == event; way.pop_back()) rules_.take(state, way.back().step, &placed);
      rules_.pass(state, &placed);
    }
    rules_.finish(state, placed);
    return by_moment(std::move(placed));
  }

  Rules& rules_;
  const Poll& is_over_;
  std::vector<Node> beam_{Node{}}, open_, next_, best_;
  std::vector<Step> options_;
  std::vector<std::pair<int, Id>> ranking_;
  std::vector<Id> heads_, alike_;  // hash chains through `best_`, by the low bits of the key
  std::vector<Footprint> trail_;
  std::vector<Saved> saved_;
  std::size_t steps_ = 0, steps_max_ = 0;
  std::vector<Id> levels_;  // by stretch: how many times the width is doubled there
  Id level_ = 0;
};

// The timeline of the completed operations that satisfy `fits`.
template <typename Fits>
Timeline timeline_of(const Object& object, Fits fits) {
  return Timeline(exact::sorted(object.ops, [&](const Op& op) { return op.end != NEVER && fits(op); }));
}

inline bool is_for_beam(const Object& object) { return object.words.size() <= VALUES_MAX && fits_timeline(object); }

}  // namespace gong::sweeps
