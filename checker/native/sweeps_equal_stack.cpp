// Stacks of few values, for the beam.
//
// In which order overlapping pushes took effect is left open until somebody pops. An item lies on the stack with the
// latest moment at which it can have been pushed. It can be on top unless another one was called after that; and when
// it was on top, all others that are there were pushed before it. A configuration is the better the more it has popped.
#include "sweeps_beam.hpp"

namespace gong::sweeps {

namespace {

constexpr Id TAKERS = VALUES_MAX;  // their group; that of a push is its item
constexpr Id UNKNOWN = NONE - 1;   // in a step: one of those

// Moments: before each time there is room for a thousand steps, and before each of these for pushes that give way.
constexpr Rank TIME = Rank{1} << 32, STEP = Rank{1} << 22;

class Stack {
 public:
  static constexpr int WIDTH = 2, MARGIN = 2;

  struct State : Ranked {
    Bits done = 0;
    Id top = NONE;
    Rank moment = 0;
  };

  explicit Stack(const Object& object)
      : timeline_(timeline_of(object, [](const Op&) { return true; })),
        lost_(object, [](const Op& op) { return op.item == ANYTHING ? TAKERS : Id(op.item); }),
        values_(static_cast<Item>(object.words.size())) {}

  [[nodiscard]] Id size() const { return timeline_.size(); }

  void turn_to(Id event) {
    event_ = event;
    own_ = bit_of(timeline_, event);
    observers_.clear();
    pushes_ = pops_ = 0;
    for (const Id number : timeline_.pending(event)) {
      const Op& op = timeline_.op(number);
      if (op.role == Role::look || op.item == NOTHING)
        observers_.push_back(number);
      else
        (op.role == Role::insert ? pushes_ : pops_) |= bit_of(timeline_, number);
    }
  }

  bool pass(State& state, Placed* placed) {
    observe_empty(state, placed);
    if (pushes_ & own_ & ~state.done) push(state, timeline_.op(event_).item, event_);
    if (!(state.done & own_)) return false;
    state.done &= ~own_;
    rank(state, true);
    return true;
  }

  void steps(const State& state, std::vector<Step>& into) const {
    const Op& returning = timeline_.op(event_);
    if ((state.done & own_) || (returning.item == NOTHING && state.top == NONE)) return;
    if (cells_.size() > CELLS_MAX) return;
    std::array<Id, VALUES_MAX> pushes, pops;
    pushes.fill(NONE);
    pops.fill(NONE);
    for (const Id op : timeline_.pending(event_)) {
      const Bits bit = bit_of(timeline_, op) & ~state.done;
      if (!(bit & (pushes_ | pops_))) continue;
      Id& first = (bit & pushes_ ? pushes : pops)[timeline_.op(op).item];
      first = std::min(first, op);
    }
    const std::uint32_t on_top = may_be_on_top(state);
    const bool has_taker = lost_.has(TAKERS, state.used, returning.end);
    for (Item item = 0; item < values_; ++item) {
      const bool is_own = returning.item == item, is_seen = is_looked_for(state, item);
      const auto offer = [&](Id push) {
        if (pops[item] != NONE) into.push_back({item, push, pops[item]});
        if (is_seen) into.push_back({item, push, NONE});
      };
      if (on_top >> item & 1) {
        offer(NONE);
        if (has_taker && pops[item] == NONE) into.push_back({item, NONE, UNKNOWN});
      }
      if (!is_own) continue;
      if (pushes[item] != NONE)
        offer(pushes[item]);
      else if (!(on_top >> item & 1) && lost_.has(item, state.used, returning.end))
        offer(UNKNOWN);
    }
  }

  void take(State& state, const Step& step, Placed* placed) {
    observe_empty(state, placed);
    if (step.first != NONE) push(state, step.item, step.first);
    Cell cell = lift(state, step.item);
    observe(state, step.item, placed);
    if (step.second == NONE) {
      cell.call = cell.end;
      put(state, cell);
    } else {
      const Id op = use(state, step.second, TAKERS).second;
      if (placed) placed->insert(placed->end(), {{cell.end, cell.op}, {state.moment, op}});
      observe_empty(state, placed);
    }
    rank(state, (state.done | pushes_) & own_);
  }

  void finish(const State& state, Placed& placed) const {
    for (Id at = state.top; at != NONE; at = cells_[at].below)
      placed.emplace_back(cells_[at].end, cells_[at].op);
  }

 private:
  // Configurations share what lies below. Ends fall downwards.
  struct Cell {
    Rank call, end;
    Id op;
    Item item;
    Id below = NONE;
    std::uint32_t key = 0;
  };

  static constexpr std::size_t CELLS_MAX = 8'000'000;  // 256 MB
  static constexpr int LOST = 24, PUSH = 4, POP = 2, SEEN = 2, LATE = 1;  // costs, found by trial

  Rank tick(State& state) const {
    return state.moment = std::max(state.moment, (timeline_.op(event_).end - 1) * TIME) + STEP;
  }

  std::pair<Rank, Id> use(State& state, Id op, Id group) const {
    if (op == UNKNOWN) {
      state.spent += LOST;
      return lost_.use(group, state.used);
    }
    state.done |= bit_of(timeline_, op);
    return {timeline_.op(op).call, timeline_.name(op)};
  }

  [[nodiscard]] std::uint32_t key_of(Id cell) const { return cell == NONE ? 0 : cells_[cell].key; }

  void put(State& state, Cell cell) {
    cell.below = std::exchange(state.top, static_cast<Id>(cells_.size()));
    cell.key = static_cast<std::uint32_t>(mixed(std::uint64_t{key_of(cell.below)} << 32 | (cell.item + 1)));
    cells_.push_back(cell);
  }

  void push(State& state, Item item, Id number) {
    const auto [call, op] = use(state, number, item);
    put(state, {call * TIME, tick(state), op, item});
  }

  [[nodiscard]] std::uint32_t may_be_on_top(const State& state) const {
    std::uint32_t items = 0;
    Rank called = -1;
    for (Id at = state.top; at != NONE && cells_[at].end > called; at = cells_[at].below) {
      items |= 1U << cells_[at].item;
      called = std::max(called, cells_[at].call);
    }
    return items;
  }

  // Takes the uppermost such item out; the others give way.
  Cell lift(State& state, Item item) {
    above_.clear();
    const auto pop = [&] { return cells_[std::exchange(state.top, cells_[state.top].below)]; };
    while (cells_[state.top].item != item) above_.push_back(pop());
    const Cell cell = pop();
    while (state.top != NONE && cells_[state.top].end == cell.end) above_.push_back(pop());
    for (; !above_.empty(); above_.pop_back()) {
      above_.back().end = cell.end - 1;
      put(state, above_.back());
    }
    return cell;
  }

  [[nodiscard]] bool waits_for(const State& state, Id observer, Item item) const {
    return timeline_.op(observer).item == item && !(state.done & bit_of(timeline_, observer));
  }
  [[nodiscard]] bool is_looked_for(const State& state, Item item) const {
    return std::ranges::any_of(observers_, [&](Id op) { return waits_for(state, op, item); });
  }

  void observe(State& state, Item item, Placed* placed) const {
    tick(state);
    for (const Id op : observers_) {
      if (!waits_for(state, op, item)) continue;
      state.done |= bit_of(timeline_, op);
      if (placed) placed->emplace_back(state.moment, timeline_.name(op));
    }
  }
  void observe_empty(State& state, Placed* placed) const {
    if (state.top == NONE) observe(state, NOTHING, placed);
  }

  void rank(State& state, bool may_pass) const {
    const Bits done = state.done & ~own_;
    state.cost = state.spent + PUSH * count(done & pushes_) - POP * count(done & pops_) -
                 SEEN * count(done & ~pushes_ & ~pops_) + (may_pass ? 0 : LATE);
    state.key = mix(mixed(key_of(state.top)), state.done);
  }

  const Timeline timeline_;
  const Lost lost_;
  const Item values_;
  std::vector<Cell> cells_, above_;
  // The return at hand, and who is under way then.
  Id event_ = 0;
  Bits own_ = 0, pushes_ = 0, pops_ = 0;
  std::vector<Id> observers_;
};

}  // namespace

Swept sweep_equal_stack(const Object& object, const Poll& is_over) {
  if (!is_for_beam(object)) return {"", Status::declined};
  Stack rules(object);
  return Beam(rules, is_over).run("equal-items");
}

}  // namespace gong::sweeps
