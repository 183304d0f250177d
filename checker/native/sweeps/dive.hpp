// A dive: a depth-first search that keeps one configuration and backtracks only a short distance. It suits objects
// whose state is one number and that have few concurrent clients.
//
// An observer takes effect as soon as it can, and a change when an operation that depends on it returns. A write or
// append that was in flight when a write took effect is *covered*: it can be placed, unobserved, immediately before
// that write. With few clients, a wrong choice becomes apparent within a few returns, so older choices are never
// undone. If no recent alternative helps, the dive may use one more operation with unknown outcome.
#pragma once

#include <array>
#include <bit>

#include "sweeps/sweeps.hpp"

namespace gong::sweeps {

using Value = std::uint32_t;

// A state that is never observed, even after further appends.
constexpr Value UNSEEN = std::numeric_limits<Value>::max();

// An operation's precondition and effect. It is possible if the bits `looked_at` of the state equal `wanted`, except
// that a MISS is possible if they do not.
struct Transition {
  enum Kind : std::uint8_t { LOOK, MISS, SWAP, APPEND, WRITE };
  static constexpr Value ALL = ~Value{0};

  Kind kind;
  Value looked_at = 0, wanted = 0;
  Value effect = 0;  // interpreted by the rules

  bool operator==(const Transition&) const = default;
};

// `Rules` define these methods:
// - `after(act, value)`: the state after a change.
// - `leads_on(from, to, due)`: whether a change may be useful although no operation in flight waits for its result.
//   `due` is the returning operation.
// - `leads_on_to_crashed(to)`: whether the state may enable an operation with unknown outcome.
template <typename Rules>
class Dive {
 public:
  Dive(const Object& object, std::vector<Transition> acts, Value initial, Rules& rules)
      : object_(object), acts_(std::move(acts)), rules_(rules), bits_(object.size()), is_used_(object.size()) {
    state_.value = initial;
    choices_.push_back({state_});
  }

  std::optional<Order> run(const Poll& is_over) {
    if (!give_places()) return std::nullopt;
    trail_.reserve(object_.size());
    for (std::size_t dead_ends = 0; !advance(); ++dead_ends) {
      const bool should_stop = dead_ends > DEAD_ENDS_MIN + DEAD_ENDS * static_cast<std::size_t>(furthest_);
      if (should_stop || is_over() || !(backtrack() || allow_more())) return std::nullopt;
    }
    return order();
  }

 private:
  // A set of operations in flight, with one bit for each.
  using Places = std::uint32_t;

  struct State {
    Rank now = 0;
    Value value = 0;
    Places done = 0, covered = 0;
    Id crashed = 0;  // how many operations with unknown outcome were used
  };
  struct Choice {
    State state;
    Id trail = 0;
    Places options = 0;  // the options that have not been tried
    Id crashed_tried = CRASHED_MAX;
    std::uint64_t crashed_effects = 0;  // one hash bit for each effect that was tried
  };
  struct Footprint {
    Id op;
    bool is_hidden;
  };

  static constexpr Id PLACES = 16;
  static constexpr Places HIDE = 1 << PLACES;  // the option of hiding the returning operation
  static constexpr Rank BACK = 24;             // how many calls and returns to backtrack; doubles with each attempt
  static constexpr Id ATTEMPTS_MAX = 4;
  static constexpr Id CRASHED_MAX = 64;  // only this many of the latest unknown outcomes are tried
  static constexpr std::size_t DEAD_ENDS = 2,
                               DEAD_ENDS_MIN = 2'000;  // `DEAD_ENDS` is the limit per call or return
  static constexpr std::size_t CHOICES_MAX = 256;

  // Assigns a place to each completed operation. Returns false if too many are in flight at once.
  bool give_places() {
    Places free = HIDE - 1;
    for (const Id op : object_.events) {
      if (object_.ops[op].end == NEVER) {
        crashed_.push_back(op);
        continue;
      }
      bits_[op] = static_cast<std::uint16_t>(bits_[op] ? bits_[op] : free & -free);
      if (bits_[op] == 0) return false;
      free ^= bits_[op];
    }
    return true;
  }

  // Applies the operation's call or return, or undoes it when backtracking.
  void toggle(Id op) {
    const int place = std::countr_zero(bits_[op] | HIDE);
    all_[acts_[op].kind] ^= bits_[op];
    holders_[place] = op;
    looked_at_[place] = acts_[op].looked_at;
    wanted_[place] = acts_[op].wanted;
  }
  [[nodiscard]] Id holder(Places some) const { return holders_[std::countr_zero(some)]; }

  // The operations that have not taken effect and are possible in this state. Unused places may be included.
  [[nodiscard]] Places possible(Value value) const {
    static constexpr auto BITS = [] {
      std::array<Places, PLACES> bits{};
      for (Id place = 0; place < PLACES; ++place) bits[place] = Places{1} << place;
      return bits;
    }();
    Places found = 0;
#pragma GCC unroll 1  // so that the loop is vectorized
    for (Id place = 0; place < PLACES; ++place)
      found |= BITS[place] & -static_cast<Places>((value & looked_at_[place]) == wanted_[place]);
    return (found ^ all_[Transition::MISS]) & ~state_.done;
  }

  // Advances to the end of the history and returns true, or to a dead end and returns false.
  bool advance() {
    for (State& s = state_; s.now < object_.horizon();) {
      const Id op = object_.events[s.now];
      if (object_.ops[op].end == s.now) {
        const Places own = bits_[op], able = possible(s.value),
                     seen = able & (all_[Transition::LOOK] | all_[Transition::MISS]);
        for (Places rest = seen; rest; rest &= rest - 1) trail_.push_back({holder(rest), false});
        s.done |= seen;
        if (!(s.done & own)) {
          if (!is_new() || !choose(op, able)) return false;
          continue;
        }
        s.done &= ~own;
        s.covered &= ~own;
      }
      toggle(op);
      ++s.now;
    }
    return true;
  }

  // Whether this state has not been visited recently. A hash collision only loses a path.
  bool is_new() {
    const State& s = state_;
    const std::uint64_t time = static_cast<std::uint64_t>(s.now) << 32 | (allowed_ << 16 ^ s.crashed);
    const std::uint64_t key = mixed(mixed(time) ^ (std::uint64_t{s.value} << 32 | s.done << PLACES | s.covered));
    return std::exchange(visited_[key % visited_.size()], key) != key;
  }

  bool choose(Id due, Places able) {
    const Places own = bits_[due], unconditional = able & (all_[Transition::APPEND] | all_[Transition::WRITE]);
    Places options = (able & all_[Transition::SWAP]) | (unconditional & own) | (state_.covered & own ? HIDE : 0);
    // A swap covers nothing, so a write may have to precede it even if the swap is already possible.
    for (Places rest = unconditional & ~own; rest; rest &= rest - 1)
      if (is_of_use(after(holder(rest)), able & ~all_[Transition::SWAP], due)) options |= rest & -rest;
    if (choices_.size() == CHOICES_MAX) choices_.erase(choices_.begin(), choices_.begin() + CHOICES_MAX / 2);
    choices_.push_back({state_, static_cast<Id>(trail_.size()), options, state_.crashed < allowed_ ? 0 : CRASHED_MAX});
    return take_next(choices_.back());
  }

  [[nodiscard]] Value after(Id op) const { return rules_.after(acts_[op], state_.value); }

  // Whether the value helps an operation that is not in `able`.
  [[nodiscard]] bool is_of_use(Value value, Places able, Id due) const {
    return (possible(value) & ~able & (all_[Transition::LOOK] | all_[Transition::MISS] | all_[Transition::SWAP])) ||
           rules_.leads_on(state_.value, value, acts_[due]) ||
           (state_.crashed < allowed_ && rules_.leads_on_to_crashed(value));
  }

  // Takes the next option. The returning operation itself goes first, unless it leads to a state that is never
  // observed.
  bool take_next(Choice& choice) {
    const Id due = object_.events[state_.now];
    const Places own = bits_[due], others = choice.options & ~own & ~HIDE;
    const bool is_own = choice.options & own && (choice.options == own || after(due) != UNSEEN);
    if (!is_own && choice.options & HIDE) {
      choice.options ^= HIDE;
      trail_.push_back({due, true});
      state_.done |= own;
      return true;
    }
    if (!choice.options) return take_crashed(choice, due);
    const Id op = is_own ? due : best_of(others, acts_[due]);
    for (Places rest = others; rest; rest &= rest - 1)  // skip the equal operations that return later
      if (acts_[holder(rest)] == acts_[op]) choice.options ^= rest & -rest;
    choice.options &= ~Places{bits_[op]};
    apply(op);
    return true;
  }

  // The option whose result is closest to the state that `due` wants. Ties go to the earliest return.
  [[nodiscard]] Id best_of(Places options, const Transition& due) const {
    const auto rank = [&](Id op) {
      return std::pair(std::popcount((after(op) & due.looked_at) ^ due.wanted), object_.ops[op].end);
    };
    Id best = holder(options);
    for (Places rest = options; rest &= rest - 1;)
      if (rank(holder(rest)) < rank(best)) best = holder(rest);
    return best;
  }

  // Tries operations with unknown outcome, the latest first, because it is the most likely to have just taken effect.
  bool take_crashed(Choice& choice, Id due) {
    if (choice.crashed_tried == CRASHED_MAX) return false;
    const auto end = std::ranges::lower_bound(crashed_, state_.now, {}, [&](Id op) { return object_.ops[op].call; });
    const Places able = possible(state_.value);
    while (choice.crashed_tried < std::min<Id>(CRASHED_MAX, end - crashed_.begin())) {
      const Id op = *(end - ++choice.crashed_tried);
      if (is_used_[op] || (state_.value & acts_[op].looked_at) != acts_[op].wanted) continue;
      const Value value = after(op);
      const std::uint64_t effect = std::uint64_t{1} << mixed(std::uint64_t{value} << 8 | acts_[op].kind) % 64;
      if (value == state_.value || choice.crashed_effects & effect || !is_of_use(value, able, due)) continue;
      choice.crashed_effects |= effect;
      is_used_[op] = true;
      ++state_.crashed;
      apply(op);
      return true;
    }
    return false;
  }

  void apply(Id op) {
    trail_.push_back({op, false});
    state_.value = after(op);
    state_.done |= bits_[op];
    if (acts_[op].kind == Transition::WRITE) state_.covered = all_[Transition::WRITE] | all_[Transition::APPEND];
  }

  void return_to(const Choice& choice) {
    while (state_.now > choice.state.now) toggle(object_.events[--state_.now]);
    state_ = choice.state;
    for (; trail_.size() > choice.trail; trail_.pop_back()) is_used_[trail_.back().op] = false;
  }

  // Backtracks to the last choice that has another option, and takes that option.
  bool backtrack() {
    if (state_.now > furthest_) {
      furthest_ = state_.now;
      attempts_ = 0;
    }
    for (; choices_.size() > 1 && choices_.back().state.now >= furthest_ - (BACK << attempts_); choices_.pop_back()) {
      return_to(choices_.back());
      if (take_next(choices_.back())) return true;
    }
    return false;
  }

  // Allows one more operation with unknown outcome, and restarts from the latest choice that was too old to undo.
  bool allow_more() {
    if (++attempts_ > ATTEMPTS_MAX) return false;
    ++allowed_;
    return_to(choices_.back());
    if (choices_.size() > 1) choices_.pop_back();
    return true;
  }

  [[nodiscard]] Order order() const {
    Order order;
    order.reserve(trail_.size());
    std::size_t last_write = 0;
    for (const auto [op, is_hidden] : trail_) {
      if (is_hidden) {
        order.insert(order.begin() + last_write++, op);
        continue;
      }
      if (acts_[op].kind == Transition::WRITE) last_write = order.size();
      order.push_back(op);
    }
    return order;
  }

  const Object& object_;
  const std::vector<Transition> acts_;
  Rules& rules_;
  std::vector<std::uint16_t> bits_;  // by operation: the bit of its place, or 0 if it never returned
  std::vector<Id> crashed_;          // the operations with unknown outcome, by call
  std::vector<bool> is_used_;        // by operation; only those in `crashed_` are ever set

  // The operations in flight, by kind and by place. The extra last place absorbs the operations that have no place.
  std::array<Places, Transition::WRITE + 1> all_{};
  std::array<Id, PLACES + 1> holders_{};
  std::array<Value, PLACES + 1> looked_at_{}, wanted_{};

  State state_;
  std::vector<Footprint> trail_;
  std::vector<Choice> choices_;
  std::array<std::uint64_t, 512> visited_{};
  Id allowed_ = 0;  // how many operations with unknown outcome may be used
  Rank furthest_ = 0;
  Id attempts_ = 0;  // attempts to get past `furthest_`
};

// Returns an order if the dive finds one. `act_of(op)` gives an operation's precondition and effect.
template <typename Rules, typename ActOf>
std::optional<Order> dive(const Object& object, Value initial, Rules rules, ActOf act_of, const Poll& is_over) {
  std::vector<Transition> acts(object.size());
  for (Id op = 0; op < object.size(); ++op) acts[op] = act_of(op);
  return Dive<Rules>(object, std::move(acts), initial, rules).run(is_over);
}

}  // namespace gong::sweeps
