// The dive and beam rules for registers whose values are written repeatedly, as in Jepsen's compare-and-set test.
//
// Observers take effect as soon as they can, and are then *served*. A write that is in flight when another write takes
// effect is also served: it can be placed, unobserved, immediately before that write, and remains available for later
// use. A configuration is cheaper if it has served more observers and used fewer writes.
#include "sweeps/beam.hpp"
#include "sweeps/dive.hpp"

namespace gong::sweeps {

namespace {

constexpr Item AT_FIRST = VALUES_MAX;  // stands for null if no operation mentions it

class Register {
 public:
  static constexpr Id width = 4, DEPTH = 250;
  static constexpr int MARGIN = 2;

  struct State : Ranked {
    Bits served = 0, written = 0;
    Item value = NOTHING;  // NOTHING means the initial value
  };

  explicit Register(const Object& object)
      : object_(object),
        timeline_(timeline_of(object, [](const Op&) { return true; })),
        crashed_(object, [this](const Op& op) { return group_of(change_of(op)); }) {
    const auto null = std::find(object.words.begin(), object.words.end(), kNull);
    if (null != object.words.end()) initial_ = static_cast<Item>(null - object.words.begin());
  }

  [[nodiscard]] Id size() const { return timeline_.size(); }
  [[nodiscard]] Id name(Id event) const { return timeline_.name(event); }

  void turn_to(Id event) {
    if (event == event_ + 1 && event > 0) {
      toggle(event_);
      for (Rank now = now_ + 1; now < timeline_.op(event).end; ++now)
        if (const Id op = numbers_[object_.events[now]]; op != NONE) toggle(op);
    } else {
      looks_ = misses_ = {};
      all_misses_ = writes_ = swaps_ = 0;
      changers_.clear();
      for (const Id op : timeline_.pending(event)) toggle(op);
    }
    event_ = event;
    now_ = timeline_.op(event).end;
    own_ = bit_of(timeline_, event);
  }

  bool pass(State& state, Placed* placed) {
    observe(state, placed);
    if (!(state.served & own_)) return false;
    if (placed && (writes_ & own_ & ~state.written)) placed->emplace_back(written_at_ - 1, timeline_.name(event_));
    state.served &= ~own_;
    state.written &= ~own_;
    rank(state, true);
    return true;
  }

  void steps(const State& state, std::vector<Step>& into) const {
    if ((writes_ & own_ ? state.written : state.served | seen_in(state)) & own_) return;
    std::uint32_t offered[2] = {0, 0};  // the values offered by a write, and by a cas
    const auto offer = [&](Change change, Id op, Id group) {
      std::uint32_t& values = offered[change.first != ANYTHING];
      if ((change.first != ANYTHING && change.first != value_of(state)) || values >> change.second & 1) return;
      values |= 1U << change.second;
      into.push_back({change.second, op, group});
    };
    for (const auto& [op, change] : changers_)
      if (!(state.written & bit_of(timeline_, op))) offer(change, op, NONE);
    if (state.served & own_) return;
    offered[0] = offered[1] = offered[0] | 1U << value_of(state);
    for (Id group = 0; group < changes_.size(); ++group)
      if (crashed_.has(group, state.used, now_)) offer(changes_[group], NONE, group);
  }

  void take(State& state, const Step& step, Placed* placed) {
    observe(state, placed);
    const bool is_crashed = step.first == NONE;
    const Id op = is_crashed ? crashed_.use(step.second, state.used).second : timeline_.name(step.first);
    const bool is_write = object_.ops[op].role == Role::overwrite;
    if (is_crashed) state.spent += CRASHED + is_write;
    if (!is_crashed) state.written |= bit_of(timeline_, step.first);
    state.served |= state.written | (is_write ? writes_ : 0);
    state.value = step.item;
    if (placed) placed->emplace_back(moment_ += 2, op);
    if (is_write) written_at_ = moment_;
    observe(state, placed);
    rank(state, state.served & own_);
  }

  void finish(const State&, Placed&) const {}

 private:
  using Change = std::pair<Item, Item>;  // (from, to); a write is from ANYTHING

  static constexpr int CRASHED = 12, WRITE = 3, LATE = 2;  // costs, tuned by experiment

  [[nodiscard]] Change change_of(const Op& op) const {
    if (op.role == Role::overwrite) return {ANYTHING, op.item};
    return {object_.lists[op.item][0], object_.lists[op.item][1]};
  }

  Id group_of(Change change) {
    const auto group = static_cast<Id>(std::ranges::find(changes_, change) - changes_.begin());
    if (group == changes_.size() && group < CrashedOperations::GROUPS) changes_.push_back(change);
    return group;
  }

  // Records the operation's call or return.
  void toggle(Id number) {
    const Op& op = timeline_.op(number);
    const Bits bit = bit_of(timeline_, number);
    if (op.role == Role::look || op.role == Role::miss) {
      (op.role == Role::look ? looks_ : misses_)[op.item] ^= bit;
      if (op.role == Role::miss) all_misses_ ^= bit;
      return;
    }
    const std::pair changer(number, change_of(op));
    const auto at = std::ranges::lower_bound(changers_, changer);
    Bits& kind = op.role == Role::overwrite ? writes_ : swaps_;
    (kind ^= bit) & bit ? changers_.insert(at, changer) : changers_.erase(at);
  }

  [[nodiscard]] Item value_of(const State& state) const { return state.value == NOTHING ? initial_ : state.value; }
  [[nodiscard]] Bits seen_in(const State& state) const {
    return looks_[value_of(state)] | (all_misses_ & ~misses_[value_of(state)]);
  }

  void observe(State& state, Placed* placed) const {
    const Bits fresh = seen_in(state) & ~state.served;
    state.served |= fresh;
    if (!placed || !fresh) return;
    for (const Id op : timeline_.pending(event_))
      if (fresh & bit_of(timeline_, op)) placed->emplace_back(moment_, timeline_.name(op));
  }

  void rank(State& state, bool may_pass) const {
    state.cost = state.spent + WRITE * count(state.written & writes_ & ~own_) -
                 count(state.served & ~writes_ & ~swaps_ & ~own_) + (may_pass ? 0 : LATE);
    state.key = mix(mix(mixed(value_of(state) + 1), state.served), state.written);
  }

  [[nodiscard]] std::vector<Id> numbered() const {
    std::vector<Id> numbers(object_.size(), NONE);
    for (Id op = 0; op < size(); ++op) numbers[timeline_.name(op)] = op;
    return numbers;
  }

  const Object& object_;
  const Timeline timeline_;
  const std::vector<Id> numbers_ = numbered();  // by operation: its number in the timeline
  std::vector<Change> changes_;                 // by group
  const CrashedOperations crashed_;
  Item initial_ = AT_FIRST;
  // The current return, and the operations in flight at that time.
  Id event_ = 0;
  Rank now_ = 0;
  Bits own_ = 0, all_misses_ = 0, writes_ = 0, swaps_ = 0;
  std::array<Bits, VALUES_MAX + 1> looks_{}, misses_{};
  std::vector<std::pair<Id, Change>> changers_;
  Rank moment_ = 0, written_at_ = 0;  // used while the final order is built
};

// The state is the item of the value.
struct RegisterDiveRules {
  std::vector<bool> is_swapped;  // by value: whether a cas with unknown outcome may have replaced it

  static Value after(const Transition& act, Value) { return act.effect; }
  static bool leads_on(Value, Value, const Transition&) { return false; }
  [[nodiscard]] bool leads_on_to_crashed(Value to) const { return is_swapped[to]; }
};

std::optional<Order> dive_register(const Object& object, const Poll& is_over) {
  const auto act_of = [&](Id number) -> Transition {
    const Op& op = object.ops[number];
    const auto item = static_cast<Value>(op.item);
    if (op.role == Role::overwrite) return {Transition::WRITE, 0, 0, item};
    if (op.role != Role::take)
      return {op.role == Role::look ? Transition::LOOK : Transition::MISS, Transition::ALL, item};
    const std::span<const Item> pair = object.lists[op.item];
    return {Transition::SWAP, Transition::ALL, static_cast<Value>(pair[0]), static_cast<Value>(pair[1])};
  };
  RegisterDiveRules rules{std::vector<bool>(object.words.size())};
  for (const Op& op : object.ops)
    if (op.end == NEVER && op.role == Role::take) rules.is_swapped[object.lists[op.item][0]] = true;
  const auto null = static_cast<Value>(std::ranges::find(object.words, kNull) - object.words.begin());
  return dive(object, null, std::move(rules), act_of, is_over);
}

}  // namespace

Swept sweep_register(const Object& object, const Poll& is_over) {
  if (auto order = dive_register(object, is_over)) return {"native", Status::found, std::move(*order)};
  if (!is_for_beam(object)) return {"", Status::declined};
  Register rules(object);
  return Beam(rules, is_over).run("native");
}

}  // namespace gong::sweeps
