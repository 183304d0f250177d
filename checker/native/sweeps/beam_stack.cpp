// The beam rules for stacks with few values.
//
// Concurrent pushes stay unordered until a pop. Each item on the stack carries the latest time at which it can have
// been pushed. It can be on top unless another item's push was called after that time. Once it has been on top, all
// other items on the stack were pushed before it. A configuration is cheaper if it has completed more pops.
//
// Which of two equal items a pop took may become apparent only when everything pushed since has been popped. Until
// then, two configurations that differ only in buried items behave alike. They are therefore merged into one whose
// stack contains a *fork*, and are split again when the fork reaches the top.
#include <ranges>

#include "sweeps/beam.hpp"

namespace gong::sweeps {

namespace {

// Times are scaled to leave room for all steps before each event, and for displaced pushes before each step.
constexpr Rank TIME = Rank{1} << 34, STEP = Rank{1} << 20;

// Whether more than eight operations per value are in flight on average. Almost any guess can then be repaired.
bool is_crowded(const Object& object) {
  Rank lifetimes = 0;
  for (const Op& op : object.ops) lifetimes += op.end == NEVER ? 0 : op.end - op.call;
  return lifetimes > 8 * std::ssize(object.words) * object.horizon();
}

class Stack {
 public:
  static constexpr Id DEPTH = 4'000;
  static constexpr int MARGIN = 8;
  Id width = 8;

  struct State : Ranked {
    Bits done = 0;
    Id top = NONE;
    Rank moment = 0;
  };

  explicit Stack(const Object& object)
      : timeline_(timeline_of(object, [](const Op&) { return true; })),
        crashed_(object, [](const Op& op) { return op.item == ANYTHING ? TAKERS : Id(op.item); }),
        values_(static_cast<Item>(object.words.size())) {
    if (is_crowded(object)) width = 2;
  }

  [[nodiscard]] Id size() const { return timeline_.size(); }
  [[nodiscard]] Id name(Id event) const { return timeline_.name(event); }

  void turn_to(Id event) {
    event_ = event;
    own_ = bit_of(timeline_, event);
    for (auto* ops : {&observers_, &poppers_, &pushers_}) ops->clear();
    pushes_ = pops_ = 0;
    for (const Id number : timeline_.pending(event)) {
      const Op& op = timeline_.op(number);
      if (op.role == Role::look || op.item == NOTHING) {
        observers_.push_back(number);
      } else if (op.role == Role::take) {
        pops_ |= bit_of(timeline_, number);
        poppers_.push_back(number);
      } else {
        pushes_ |= bit_of(timeline_, number);
        pushers_.push_back(number);
      }
    }
  }

  bool pass(State& state, Placed* placed) {
    if (fork_in_sight(state) != NONE) return false;
    observe_empty(state, placed);
    if (pushes_ & own_ & ~state.done) push(state, timeline_.op(event_).item, event_);
    if (!(state.done & own_)) return false;
    state.done &= ~own_;
    rank(state, true);
    return true;
  }

  void steps(const State& state, std::vector<Step>& into) const {
    if (const Id fork = fork_in_sight(state); fork != NONE) {
      into.insert(into.end(), {{STAY, fork}, {WAKE, fork}});
      return;
    }
    const Op& returning = timeline_.op(event_);
    if ((state.done & own_) || (returning.item == NOTHING && state.top == NONE)) return;
    if (cells_.size() > CELLS_MAX) return;
    std::array<Id, VALUES_MAX> pops;
    pops.fill(NONE);
    for (const Id op : poppers_ | std::views::reverse)
      if (!is_done(state, op)) pops[timeline_.op(op).item] = op;
    const auto offer = [&](Item item, Id push, Id depth) {
      if (pops[item] != NONE) into.push_back({item, push, pops[item], depth});
      if (is_looked_for(state, item)) into.push_back({item, push, NONE, depth});
    };
    // Among equal items the first is enough, unless another was called later, in which case the remaining item can lie
    // deeper.
    std::array<Rank, VALUES_MAX> called;
    std::fill_n(called.begin(), values_, -1);
    const bool is_easy = returning.role == Role::take && state.top != NONE && cells_[state.top].item == returning.item;
    const bool has_taker =
        !is_easy && returning.role != Role::insert && crashed_.has(TAKERS, state.used, returning.end);
    each_in_sight(state, [&](const Cell& cell, Id depth) {
      if (cell.call < called[cell.item] || (is_easy && cell.item != returning.item)) return;
      called[cell.item] = cell.call;
      offer(cell.item, NONE, depth);
      if (has_taker && pops[cell.item] == NONE) into.push_back({cell.item, NONE, UNKNOWN, depth});
    });
    if (returning.item == NOTHING) return;
    const bool is_there = called[returning.item] >= 0;
    std::fill_n(called.begin(), values_, -1);
    for (const Id number : pushers_) {
      const Op& op = timeline_.op(number);
      if (is_done(state, number) || op.call < called[op.item]) continue;
      called[op.item] = op.call;
      if (op.item == returning.item)
        offer(op.item, number, 0);
      else if (returning.role != Role::take && is_looked_for(state, op.item))
        into.push_back({op.item, number, NONE});
    }
    if (!is_there && called[returning.item] < 0 && crashed_.has(returning.item, state.used, returning.end))
      offer(returning.item, UNKNOWN, 0);
  }

  void take(State& state, const Step& step, Placed* placed) {
    if (step.item < 0) return choose(state, forks_[step.first][step.item == WAKE]);
    observe_empty(state, placed);
    if (step.first != NONE) push(state, step.item, step.first);
    Cell cell = lift(state, step.depth);
    observe(state, step.item, placed);
    if (step.second == NONE) {
      cell.call = NEVER;  // all other items on the stack stay below it
      put(state, cell);
    } else {
      const Id op = use(state, step.second, TAKERS).second;
      if (placed) placed->insert(placed->end(), {{cell.end, cell.op}, {state.moment, op}});
      observe_empty(state, placed);
    }
    rank(state, (state.done | pushes_) & own_);
  }

  // Whether each item, and each push in flight, can lie as deep as in the rival.
  [[nodiscard]] bool covers(const State& state, const State& rival) const {
    Id own = state.top, other = rival.top;
    for (const Id op : pushers_) {
      const Rank call = timeline_.op(op).call * TIME;
      if (!is_done(state, op) && depth_of(call, own) < depth_of(call, other)) return false;
    }
    while (own != other && own != NONE && other != NONE) {
      const Cell &one = cells_[own], &two = cells_[other];
      if (depth_of(one.call, own = one.below) < depth_of(two.call, other = two.below)) return false;
    }
    return true;
  }

  Id join(State& state, const State& rival) {
    if (state.done != rival.done) return NONE;
    above_.clear();
    Id own = state.top, other = rival.top;
    Rank called = -1;
    for (; are_alike(own, other); own = cells_[own].below, other = cells_[other].below) {
      above_.push_back(cells_[own]);
      called = std::max(called, cells_[own].call);
    }
    const Rank end = std::max(end_of(own), end_of(other));
    if (end > called) return NONE;
    // While they are merged, use only the operations with unknown outcome that both configurations have left.
    Fork& fork = forks_.emplace_back(Fork{{{own, 0}, {other, rival.spent - state.spent}}});
    for (Id group = 0; group < CrashedOperations::GROUPS; ++group) {
      const auto most = std::max(state.used[group], rival.used[group]);
      fork[0].unused[group] = most - std::exchange(state.used[group], most);
      fork[1].unused[group] = most - rival.used[group];
    }
    const auto number = static_cast<Id>(forks_.size() - 1);
    state.top = static_cast<Id>(cells_.size());
    cells_.push_back({NEVER, end, number, SLEEP, NONE, key_of(own) + key_of(other)});
    put_back(state);
    return number;
  }

  void finish(const State& state, Placed& placed) const {
    for (Id at = state.top; at != NONE; at = cells_[at].below) placed.emplace_back(cells_[at].end, cells_[at].op);
  }

 private:
  // An item on a stack. Configurations share the cells below their tops. `end` never increases down the stack.
  struct Cell {
    Rank call, end;
    Id op;
    Item item;
    Id below = NONE;
    std::uint32_t key = 0;
  };

  struct Branch {
    Id top;
    int spent;  // relative to the configuration that was not suspended
    CrashedOperations::Used unused{};
  };
  using Fork = std::array<Branch, 2>;

  static constexpr std::size_t CELLS_MAX = 8'000'000;                        // 256 MB
  static constexpr int CRASHED = 24, PUSH = 2, POP = 1, SEEN = 1, LATE = 1;  // costs, tuned by experiment

  Rank tick(State& state) const {
    return state.moment = std::max(state.moment, (timeline_.op(event_).end - 1) * TIME) + STEP;
  }

  std::pair<Rank, Id> use(State& state, Id op, Id group) const {
    if (op == UNKNOWN) {
      state.spent += CRASHED;
      return crashed_.use(group, state.used);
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

  Cell pop(State& state) const { return cells_[std::exchange(state.top, cells_[state.top].below)]; }

  void put_back(State& state) {
    for (; !above_.empty(); above_.pop_back()) put(state, above_.back());
  }

  // Visits the items that can be on top.
  template <typename Use>
  void each_in_sight(const State& state, Use use) const {
    Rank called = -1;
    for (Id at = state.top, depth = 0; at != NONE && cells_[at].end > called; at = cells_[at].below) {
      use(cells_[at], depth++);
      called = std::max(called, cells_[at].call);
    }
  }

  [[nodiscard]] Id fork_in_sight(const State& state) const {
    Id fork = NONE;
    each_in_sight(state, [&](const Cell& cell, Id) { fork = cell.item == SLEEP ? cell.op : NONE; });
    return fork;
  }

  [[nodiscard]] Rank end_of(Id cell) const { return cell == NONE ? 0 : cells_[cell].end; }

  [[nodiscard]] Id depth_of(Rank call, Id top) const {
    Id depth = 0;
    for (; top != NONE && cells_[top].end > call; top = cells_[top].below) ++depth;
    return depth;
  }

  [[nodiscard]] bool are_alike(Id one, Id other) const {
    if (one == NONE || other == NONE || one == other) return false;
    const auto look = [](const Cell& cell) { return std::tuple(cell.item, cell.call, cell.end / TIME); };
    return cells_[one].item != SLEEP && look(cells_[one]) == look(cells_[other]);
  }

  void choose(State& state, const Branch& branch) {
    above_.clear();
    while (cells_[state.top].item != SLEEP) above_.push_back(pop(state));
    state.top = branch.top;
    put_back(state);
    state.spent += branch.spent;
    for (Id group = 0; group < CrashedOperations::GROUPS; ++group) state.used[group] -= branch.unused[group];
    observe_empty(state, nullptr);
    rank(state, (state.done | pushes_) & own_);
  }

  // Removes the item at `depth`. The items above it are moved to just before its push.
  Cell lift(State& state, Id depth) {
    above_.clear();
    while (above_.size() < depth) above_.push_back(pop(state));
    const Cell cell = pop(state);
    while (end_of(state.top) == cell.end && cells_[state.top].item != SLEEP) above_.push_back(pop(state));
    for (Cell& other : above_) other.end = cell.end - 1;
    put_back(state);
    return cell;
  }

  [[nodiscard]] bool is_done(const State& state, Id op) const { return state.done & bit_of(timeline_, op); }
  [[nodiscard]] bool waits_for(const State& state, Id observer, Item item) const {
    return timeline_.op(observer).item == item && !is_done(state, observer);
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
  const CrashedOperations crashed_;
  const Item values_;
  std::vector<Cell> cells_, above_;
  std::vector<Fork> forks_;
  // The current return, and the operations in flight at that time.
  Id event_ = 0;
  Bits own_ = 0, pushes_ = 0, pops_ = 0;
  std::vector<Id> observers_, poppers_, pushers_;
};

}  // namespace

Swept sweep_equal_stack(const Object& object, const Poll& is_over) {
  if (!is_for_beam(object)) return {"", Status::declined};
  // Try the exact search first only if there are no operations with unknown outcome. Each of those multiplies its work,
  // whereas they help the beam to repair its guesses.
  if (!is_crowded(object) && std::ranges::none_of(object.ops, [](const Op& op) { return op.end == NEVER; })) {
    const auto search = [&](const Poll& should_stop) { return exact::search_stack(object.ops, {}, should_stop); };
    if (Swept swept = search_bounded("equal-items", object, is_over, search, 200); swept.status != Status::step_limit)
      return swept;
  }
  Stack rules(object);
  return Beam(rules, is_over).run("equal-items");
}

}  // namespace gong::sweeps
