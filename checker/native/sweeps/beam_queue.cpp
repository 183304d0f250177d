// The beam rules for queues with few values.
//
// Inserts and takes are ordered together, as in `exact/queue.cpp`. A step passes one item through the queue. It
// consists of the most urgent insert of that value, the peeks that observed it, and the most urgent take. A
// configuration is cheaper if fewer operations have overtaken one that returned before them.
#include "sweeps/beam.hpp"

namespace gong::sweeps {

namespace {

class Queue {
 public:
  static constexpr Id width = 2, DEPTH = 4'000;
  static constexpr int MARGIN = 2;

  struct State : Ranked {
    Bits inserted = 0, done = 0;  // what has taken effect: inserts in flight at `insert`, and other operations
    Id insert = 0;                // the remaining insert that returns first
    Item front = NOTHING;         // an item that was observed but not taken yet
    Rank inserted_at = 0, taken_at = 0;
  };

  explicit Queue(const Object& object)
      : inserts_(timeline_of(object, [](const Op& op) { return op.role == Role::insert; })),
        takes_(timeline_of(object, [](const Op& op) { return op.role != Role::insert; })),
        crashed_(object, [](const Op& op) { return op.item == ANYTHING ? TAKERS : Id(op.item); }),
        values_(static_cast<Item>(object.words.size())) {}

  [[nodiscard]] Id size() const { return takes_.size(); }
  [[nodiscard]] Id name(Id event) const { return takes_.name(event); }

  void turn_to(Id event) {
    event_ = event;
    own_ = bit_of(takes_, event);
    observers_.clear();
    observing_ = 0;
    for (const Id op : takes_.pending(event)) {
      if (takes_.op(op).role == Role::take && takes_.op(op).item != NOTHING) continue;
      observers_.push_back(op);
      observing_ |= bit_of(takes_, op);
    }
  }

  bool pass(State& state, Placed* placed) const {
    observe(state, placed);
    if (!(state.done & own_)) return false;
    state.done &= ~own_;
    rank(state, true);
    return true;
  }

  void steps(const State& state, std::vector<Step>& into) const {
    if ((state.done & own_) || ((observing_ & own_) && sees(state, event_))) return;
    const Op& returning = takes_.op(event_);
    const Firsts takes = firsts(takes_, event_, state.done | observing_);
    const Firsts inserts = firsts(inserts_, state.insert, state.inserted);
    const Rank insert_by = std::min(returning.end, limit(state));
    for (Item item = 0; item < values_; ++item) {
      Id insert = NONE;
      if (state.front == NOTHING) {
        insert = inserts[item] != NONE ? inserts[item] : UNKNOWN;
        if (insert == UNKNOWN && !crashed_.has(item, state.used, insert_by)) continue;
      } else if (state.front != item) {
        continue;
      }
      if (returning.role == Role::look && returning.item == item)
        into.push_back({item, insert, NONE});
      else if (takes[item] != NONE)
        into.push_back({item, insert, takes[item]});
      else if (insert != UNKNOWN && crashed_.has(TAKERS, state.used, returning.end))
        into.push_back({item, insert, UNKNOWN});
    }
  }

  void take(State& state, const Step& step, Placed* placed) const {
    observe(state, placed);
    if (step.first != NONE) {
      const auto [call, op] = use(state, inserts_, step.first, step.item, state.inserted);
      for (; limit(state) != NEVER && (state.inserted & bit_of(inserts_, state.insert)); ++state.insert)
        state.inserted ^= bit_of(inserts_, state.insert);
      state.inserted_at = std::max(state.inserted_at, call);
      if (placed) placed->emplace_back(state.inserted_at, op);
      state.front = step.item;
      observe(state, placed);
    }
    if (step.second != NONE) {
      in_front(state, use(state, takes_, step.second, TAKERS, state.done), placed);
      state.front = NOTHING;
      observe(state, placed);
    }
    rank(state, state.done & own_);
  }

  void finish(State state, Placed& placed) const {
    for (Id op = state.insert; op < inserts_.size(); ++op) {
      const Bits bit = bit_of(inserts_, op);
      if (!(state.inserted & bit)) placed.emplace_back(inserts_.op(op).end, inserts_.name(op));
      state.inserted &= ~bit;
    }
  }

 private:
  using Firsts = std::array<Id, VALUES_MAX>;

  static constexpr int CRASHED = 24, INSERT = 2, TAKE = 1, SEEN = 2, LATE = 1;  // costs, tuned by experiment

  // For each item, the most urgent remaining operation that has been called.
  [[nodiscard]] Firsts firsts(const Timeline& timeline, Id event, Bits done) const {
    Firsts found;
    found.fill(NONE);
    if (event == timeline.size()) return found;
    Item missing = values_;
    for (const Id number : timeline.pending(event)) {
      const Op& op = timeline.op(number);
      if ((done & bit_of(timeline, number)) || found[op.item] != NONE) continue;
      if (op.call > takes_.op(event_).end) continue;
      found[op.item] = number;
      if (--missing == 0) break;
    }
    return found;
  }

  std::pair<Rank, Id> use(State& state, const Timeline& timeline, Id op, Id group, Bits& done) const {
    if (op == UNKNOWN) {
      state.spent += CRASHED;
      return crashed_.use(group, state.used);
    }
    done |= bit_of(timeline, op);
    return {timeline.op(op).call, timeline.name(op)};
  }

  // The time by which the next item is certainly in the queue.
  [[nodiscard]] Rank limit(const State& state) const {
    return state.insert == inserts_.size() ? NEVER : inserts_.op(state.insert).end;
  }

  [[nodiscard]] bool sees(const State& state, Id observer) const {
    const Op& op = takes_.op(observer);
    return op.item == state.front && (op.item != NOTHING || std::max(op.call, state.taken_at) < limit(state));
  }

  static void in_front(State& state, std::pair<Rank, Id> called, Placed* placed) {
    state.taken_at = std::max({state.taken_at, state.inserted_at, called.first});
    if (placed) placed->emplace_back(state.taken_at, called.second);
  }

  void observe(State& state, Placed* placed) const {
    for (const Id op : observers_) {
      if ((state.done & bit_of(takes_, op)) || !sees(state, op)) continue;
      in_front(state, use(state, takes_, op, TAKERS, state.done), placed);
      if (state.front == NOTHING) state.inserted_at = state.taken_at;
    }
  }

  void rank(State& state, bool may_pass) const {
    const Bits done = state.done & ~own_;
    state.cost = state.spent + INSERT * count(state.inserted) + TAKE * count(done & ~observing_) -
                 SEEN * count(done & observing_) + (may_pass ? 0 : LATE);
    const bool may_be_empty = state.taken_at < limit(state);
    const std::size_t place = (std::size_t{state.insert} * 64 + state.front + 1) * 2 + may_be_empty;
    state.key = mix(mix(mixed(place), state.inserted), state.done);
  }

  const Timeline inserts_, takes_;
  const CrashedOperations crashed_;
  const Item values_;
  // The current return, and the observers in flight at that time.
  Id event_ = 0;
  Bits own_ = 0, observing_ = 0;
  std::vector<Id> observers_;
};

}  // namespace

Swept sweep_equal_queue(const Object& object, const Poll& is_over) {
  if (!is_for_beam(object)) return {"", Status::declined};
  Queue rules(object);
  return Beam(rules, is_over).run("equal-items");
}

}  // namespace gong::sweeps
