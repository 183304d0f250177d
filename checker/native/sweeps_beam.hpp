// A beam search, for objects with equal values: from return to return, with the few best configurations only.
//
// A search that goes depth first spends operations of unknown outcome wherever they help at once, and misses them
// a thousand operations later. Here they cost, and rivals are compared at the same return. Where none gets
// further, a stretch is played again with a wider beam; then a longer one with a wider one still.
#pragma once

#include <array>
#include <bit>

#include "sweeps.hpp"

namespace gong::sweeps {

using collections::Timeline;
using Placed = std::vector<std::pair<Rank, Id>>;  // operations at their moments

// Of operations that are under way, by their places in a `Timeline`.
__extension__ using Bits = unsigned __int128;

inline Bits bit_of(const Timeline& timeline, Id op) { return Bits{1} << timeline.place(op); }
inline int count(Bits bits) {
  return std::popcount(static_cast<std::uint64_t>(bits)) +
         std::popcount(static_cast<std::uint64_t>(bits >> 64));
}
inline std::size_t mix(std::size_t hash, Bits bits) {
  return mixed(mixed(hash ^ static_cast<std::uint64_t>(bits)) ^ static_cast<std::uint64_t>(bits >> 64));
}

// Objects with more values are not for a beam.
constexpr std::size_t VALUES_MAX = 31;

// Operations of unknown outcome, in groups of equal ones that are used in the order of their calls.
class Lost {
 public:
  static constexpr Id GROUPS = VALUES_MAX + 1;
  using Used = std::array<std::uint16_t, GROUPS>;

  // `group_of` an operation is GROUPS or more where it is not to be used.
  template <typename Group>
  Lost(const Object& object, Group group_of) {
    for (const Id op : object.events) {
      const Id group = object.ops[op].end == NEVER ? group_of(object.ops[op]) : NONE;
      if (group < GROUPS && groups_[group].size() < UINT16_MAX)
        groups_[group].emplace_back(object.ops[op].call, op);
    }
  }

  [[nodiscard]] bool has(Id group, const Used& used, Rank before) const {
    return used[group] < groups_[group].size() && groups_[group][used[group]].first < before;
  }
  // Its call, and the operation.
  std::pair<Rank, Id> use(Id group, Used& used) const { return groups_[group][used[group]++]; }

 private:
  std::array<Placed, GROUPS> groups_;
};

// What a beam knows of a configuration.
struct Ranked {
  int cost = 0;         // the lower, the more promising
  int spent = 0;        // what of it stays, whatever follows
  std::size_t key = 0;  // equal for those that differ in `used` alone; a collision only loses a rival
  Lost::Used used{};
};

// Up to the rules: mostly a value, and operations to be used for it.
struct Step {
  Item item = NOTHING;
  Id first = NONE, second = NONE;
};

// `Rules` have a `State`, which is `Ranked`, and say
// - `size()`: how many returns there are; `turn_to(event)`: the one that all else is about;
// - `pass(state, placed)`: let it return, if nothing has to happen first, and rank the state;
// - `steps(state, into)`: what may happen first;
// - `take(state, step, placed)`: let that happen, and rank the state;
// - `finish(state, placed)`: place what is left in the end.
// Their `WIDTH` is that of the first beam; who costs `MARGIN` more than those that have passed goes no further.
// `placed` is null until the way is known.
template <typename Rules>
class Beam {
 public:
  Beam(Rules& rules, const Poll& is_over) : rules_(rules), is_over_(is_over) {}

  Swept run(const char* engine) {
    Id furthest = 0;
    std::size_t tired_at = 0;
    const std::size_t most = STEPS_MIN + STEPS * rules_.size();
    for (Id event = 0; event < rules_.size();) {
      if (event % STRETCH == 0) saved_.push_back({beam_, trail_.size()});
      if (event > furthest + STRETCH) tries_ = 0;
      if (tries_ == 0) tired_at = std::min(most, steps_ + STEPS_MIN + most / 20);
      if (steps_ > tired_at || is_over_()) return {engine, Status::tired};
      if (advance(event)) {
        ++event;
        continue;
      }
      if (event > furthest && tries_ > 0) --tries_;  // another place, and no harder so far
      furthest = std::max(furthest, event);
      if (++tries_ > TRIES_MAX) return {engine, Status::tired};
      event = go_back(std::min<std::size_t>(saved_.size(), std::size_t{1} << tries_));
    }
    return {engine, Status::found, order()};
  }

 private:
  using State = typename Rules::State;

  struct Node {
    State state{};
    Id trail = NONE;
    Step step{};  // that led here, while that is not in the trail
  };
  struct Footprint {
    Id before, event;
    Step step;
  };
  struct Saved {
    std::vector<Node> beam;
    std::size_t trail;
  };

  static constexpr Id STRETCH = 16;  // returns between two beams that are kept
  static constexpr Id TRIES_MAX = 9;
  static constexpr Id DEPTH_MAX = 250;  // steps before one return
  static constexpr std::size_t STEPS = 400, STEPS_MIN = 1'000'000;

  [[nodiscard]] std::size_t width() const { return std::size_t{Rules::WIDTH} << tries_; }

  bool advance(Id event) {
    rules_.turn_to(event);
    open_.swap(beam_);
    beam_.clear();
    int limit = std::numeric_limits<int>::max();
    for (Id depth = 0; depth < DEPTH_MAX && !open_.empty(); ++depth) {
      for (const Node& node : open_) {
        beam_.push_back(node);
        if (!rules_.pass(beam_.back().state, nullptr)) beam_.pop_back();
      }
      keep_best(beam_);
      if (!beam_.empty()) limit = beam_[0].state.cost + (Rules::MARGIN << tries_);
      if (beam_.size() == width()) limit = std::min(limit, beam_.back().state.cost + Rules::MARGIN);
      expand(event, limit);
    }
    return !beam_.empty();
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
    for (Node& node : next_)
      trail_.push_back({std::exchange(node.trail, static_cast<Id>(trail_.size())), event, node.step});
    open_.swap(next_);
  }

  // Without those that are like a better one, and have used all that it has.
  void keep_best(std::vector<Node>& nodes) {
    if (nodes.size() < 2) return;
    ranking_.clear();
    for (Id at = 0; at < nodes.size(); ++at) ranking_.emplace_back(nodes[at].state.cost, at);
    std::sort(ranking_.begin(), ranking_.end());
    best_.clear();
    keys_.clear();
    for (const auto& [_, at] : ranking_) {
      const State& state = nodes[at].state;
      bool is_worse = false;
      for (std::size_t other = 0; other < keys_.size() && !is_worse; ++other)
        is_worse = keys_[other] == state.key &&
                   std::ranges::equal(best_[other].state.used, state.used, std::less_equal());
      if (is_worse) continue;
      best_.push_back(nodes[at]);
      keys_.push_back(state.key);
      if (best_.size() == width()) break;
    }
    nodes.swap(best_);
  }

  Id go_back(std::size_t stretches) {
    const std::size_t kept = saved_.size() - stretches;
    beam_ = std::move(saved_[kept].beam);
    trail_.resize(saved_[kept].trail);
    saved_.resize(kept);
    return static_cast<Id>(kept * STRETCH);
  }

  Order order() {
    std::vector<Footprint> way;
    for (Id at = beam_[0].trail; at != NONE; at = trail_[at].before) way.push_back(trail_[at]);
    State state{};
    Placed placed;
    for (Id event = 0; event < rules_.size(); ++event) {
      rules_.turn_to(event);
      for (; !way.empty() && way.back().event == event; way.pop_back())
        rules_.take(state, way.back().step, &placed);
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
  std::vector<std::size_t> keys_;
  std::vector<Footprint> trail_;
  std::vector<Saved> saved_;
  std::size_t steps_ = 0;
  Id tries_ = 0;
};

// The operations that returned, and for which `fits`.
template <typename Fits>
Timeline timeline_of(const Object& object, Fits fits) {
  std::vector<std::pair<Id, Op>> ops;
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Op& op = object.ops[object.events[now]];
    if (op.end == now && fits(op)) ops.emplace_back(object.events[now], op);
  }
  return Timeline(std::move(ops));
}

inline bool is_for_beam(const Object& object) {
  return object.words.size() <= VALUES_MAX && fits_timeline(object);
}

}  // namespace gong::sweeps
