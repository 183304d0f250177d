// The beam rules for counters with a few different amounts. The steps are those of `exact/counter.cpp`: either the
// returning add takes effect alone, or other adds produce the next sum that was read.
//
// Small adds with unknown outcome can make up for any wrong guess until they run out. In a beam, a guess that needs
// them competes with guesses that do not.
#include "sweeps/beam.hpp"

namespace gong::sweeps {

namespace {

using exact::Amount;

// A step has one byte for each amount, which holds the number of adds.
constexpr std::size_t AMOUNTS_MAX = 8;

class Sums {
 public:
  static constexpr Id width = 4, DEPTH = 250;
  static constexpr int MARGIN = 4;

  struct State : Ranked {
    Bits done = 0;
    Amount sum = 0, crashed = 0;
    Id next = 1;  // the first entry of `seen_` that is greater than `sum`
  };

  Sums(const Object& object, const std::vector<Amount>& amounts, const std::vector<Amount>& sums)
      : amounts_(amounts),
        sums_(sums),
        timeline_(timeline_of(object, [](const Op&) { return true; })),
        crashed_(object, [](const Op& op) { return Id(op.item); }),
        room_(object.horizon() + 1, NEVER) {
    Amount returned = 0;
    for (Rank now = 0; now < object.horizon(); ++now) {
      const Op& op = object.ops[object.events[now]];
      if (op.role == Role::insert && now == op.end) returned += amounts[op.item];
      if (op.role == Role::insert || now == op.end) continue;
      reads_.emplace_back(sums[op.item], object.events[now]);
      room_[now] = sums[op.item] - returned;
    }
    for (Rank now = object.horizon(); now-- > 0;) room_[now] = std::min(room_[now], room_[now + 1]);
    for (const Id read : by_moment(reads_)) {
      const Op& op = object.ops[read];
      if (sums[op.item] != seen_.back().sum) seen_.push_back({sums[op.item], seen_.back().called});
      seen_.back().called = std::max(seen_.back().called, op.call);
    }
    seen_.push_back({NEVER, NEVER});
  }

  [[nodiscard]] Id size() const { return timeline_.size(); }
  [[nodiscard]] Id name(Id event) const { return timeline_.name(event); }

  void turn_to(Id event) {
    returning_ = timeline_.op(event);
    own_ = bit_of(timeline_, event);
    for (std::vector<Id>& adds : adds_) adds.clear();
    for (const Id op : timeline_.pending(event))
      if (timeline_.op(op).role == Role::insert) adds_[timeline_.op(op).item].push_back(op);
  }

  bool pass(State& state, Placed*) const {
    if (!may_pass(state)) return false;
    state.done &= ~own_;
    rank(state, true);
    return true;
  }

  void steps(const State& state, std::vector<Step>& into) {
    if (may_pass(state) || seen_[state.next - 1].called > returning_.end) return;
    const Item own = returning_.role == Role::insert ? returning_.item : NOTHING;
    const Amount rise = seen_[state.next].sum - state.sum;
    if (own != NOTHING && amounts_[own] <= rise) into.push_back(step_of(Counts{1} << 8 * own));
    if (own != NOTHING && seen_[state.next].called > returning_.end) return;
    for (Item item = 0; item < std::ssize(amounts_); ++item) {
      const auto is_free = [&](Id op) { return !(state.done & bit_of(timeline_, op)); };
      free_[item] = item == own ? 0 : std::ranges::count_if(adds_[item], is_free);
      spare_[item] = item == own ? 0 : crashed_.left(item, state.used, returning_.end, CRASHED_MAX);
    }
    turns_ = 0;
    for (Amount crashed = 0; crashed <= CRASHED_MAX && (crashed <= 1 || into.empty()); ++crashed)
      make(0, {rise, crashed, room_[returning_.end] - state.crashed}, 0, into);
  }

  void take(State& state, const Step& step, Placed* placed) const {
    Counts counts = Counts{step.first} << 32 | step.second;
    for (Item item = 0; counts != 0; ++item, counts >>= 8) {
      Id left = counts & 255;
      const auto add = [&](Id op) {
        --left;
        state.sum += amounts_[item];
        if (placed) placed->emplace_back(state.sum, op);
      };
      for (const Id op : adds_[item]) {
        if (left == 0) break;
        if (state.done & bit_of(timeline_, op)) continue;
        state.done |= bit_of(timeline_, op);
        add(timeline_.name(op));
      }
      state.spent += CRASHED * left;
      state.crashed += amounts_[item] * left;
      while (left > 0) add(crashed_.use(item, state.used).second);
    }
    state.next += state.sum == seen_[state.next].sum;
    rank(state, may_pass(state));
  }

  void finish(const State&, Placed& placed) const { placed.insert(placed.end(), reads_.begin(), reads_.end()); }

 private:
  using Counts = std::uint64_t;

  struct Seen {
    Amount sum;
    Rank called;  // the latest call among the reads of this sum or a smaller one
  };
  // What remains on the way to the next sum: the increase, the number of adds with unknown outcome to use, and the most
  // that those may contribute.
  struct Rest {
    Amount rise, crashed, room;
  };

  static constexpr Amount CRASHED_MAX = 6;
  static constexpr Id TURNS_MAX = 2'000;
  static constexpr int CRASHED = 8, ADD = 1, SEEN = 2, LATE = 1;  // costs, tuned by experiment

  static Step step_of(Counts counts) { return {0, static_cast<Id>(counts >> 32), static_cast<Id>(counts)}; }

  void make(std::size_t item, Rest rest, Counts counts, std::vector<Step>& into) {
    if (rest.rise == 0 && rest.crashed == 0) into.push_back(step_of(counts));
    if (rest.rise == 0 || item == amounts_.size()) return;
    const Amount amount = amounts_[item], fit = rest.rise / amount;
    const Amount most = std::min(fit, free_[item] + std::min({spare_[item], rest.crashed, rest.room / amount}));
    for (Amount count = most; count >= (item + 1 == amounts_.size() ? fit : 0); --count) {
      if (++turns_ > TURNS_MAX) return;
      const Amount crashed = std::max<Amount>(0, count - free_[item]);
      make(item + 1, {rest.rise - count * amount, rest.crashed - crashed, rest.room - crashed * amount},
           counts | static_cast<Counts>(count) << 8 * item, into);
    }
  }

  [[nodiscard]] bool may_pass(const State& state) const {
    return returning_.role == Role::insert ? (state.done & own_) != 0 : state.sum >= sums_[returning_.item];
  }

  void rank(State& state, bool may_pass) const {
    state.cost =
        state.spent + ADD * count(state.done & ~own_) - SEEN * static_cast<int>(state.next) + (may_pass ? 0 : LATE);
    state.key = mix(mixed(state.sum), state.done);
  }

  const std::vector<Amount>&amounts_, &sums_;
  const Timeline timeline_;
  const CrashedOperations crashed_;
  std::vector<Amount> room_;  // by time: the most that adds with unknown outcome can have contributed
  Placed reads_;              // with their sums as their times
  std::vector<Seen> seen_{{0, -1}};
  // The current return, and the adds in flight at that time, by amount.
  Op returning_{};
  Bits own_ = 0;
  std::array<std::vector<Id>, AMOUNTS_MAX> adds_;
  // Scratch space for `steps`.
  std::array<Amount, AMOUNTS_MAX> free_{}, spare_{};
  Id turns_ = 0;
};

}  // namespace

Swept sweep_sums(const Object& object, const std::vector<Amount>& amounts, const std::vector<Amount>& sums,
                 const Poll& is_over) {
  Swept swept = search_bounded(
      "counter", object, is_over,
      [&](const Poll& should_stop) { return exact::search_sum(object.ops, amounts, sums, 0, SIZE_MAX, should_stop); },
      20);
  if (swept.status != Status::step_limit || amounts.size() > AMOUNTS_MAX) return swept;
  Sums rules(object, amounts, sums);
  return Beam(rules, is_over).run("counter");
}

}  // namespace gong::sweeps
