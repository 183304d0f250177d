// The sweep for sets with `read`, where each element is added and removed at most once.
//
// An operation that saw an element comes between its add and its remove. An operation that missed it comes before the
// add or after the remove, and usually the times decide which (`checker/linearizability/specialized/set/reads.py`). An
// operation takes effect when it returns, or when a returning operation needs it. An operation with a choice goes
// before the add, unless that takes a choice away from another operation. Otherwise it waits for the remove. If the
// remove comes too late, the sweep runs another round with the forced choices resolved. When no more choices are
// forced, some of the waiting operations *insist* on going before the add.
#include "sweeps/dive.hpp"

namespace gong::sweeps {

namespace {

constexpr int ROUNDS_MAX = 60;
constexpr Id DEPTH_MAX = 2'000;
constexpr std::size_t STEPS_PER_OPERATION = 200;  // the step limit of one round

struct Element {
  Id add = NONE, remove = NONE;
  Rank there_by = NEVER;  // the element was added by this time
  Rank there_until = 0;   // and was not removed before this time
  Rank gone_by = NEVER;
  Id read = NONE;  // the last read that returned it
};

class Precedences {
 public:
  explicit Precedences(const Object& object)
      : before(object.size()),
        choices(object.size()),
        insisting(object.size()),
        elements(object.words.size()),
        object_(object),
        ops_(object.ops) {}

  Status gather() {
    if (!find_changes()) return Status::declined;
    for (Id op = 0; op < object_.size(); ++op) {
      const Role role = ops_[op].role;
      if (role == Role::read) {
        for (const Item item : object_.lists[ops_[op].item])
          if (std::exchange(elements[item].read, op) == op || !see(op, elements[item])) return Status::stuck;
      } else if (role != Role::miss && ops_[op].end != NEVER && !see(op, elements[ops_[op].item])) {
        return Status::stuck;
      }
    }
    for (const Element& element : elements)
      if (element.add != NONE && element.remove != NONE) precede(element.add, element.remove);
    return place_misses() ? Status::found : Status::stuck;
  }

  std::vector<std::vector<Id>> before;     // by operation: its predecessors that had not returned by its call
  std::vector<std::vector<Id>> choices;    // for an add: the misses that may go on either side; for a miss: those adds
  std::vector<std::vector<Id>> insisting;  // for an add: the misses that go first even if others lose a choice
  std::vector<Element> elements;

 private:
  // Chooses each element's add and remove: the one that returned, or else the first called. Returns false if an element
  // may have been added twice.
  bool find_changes() {
    std::vector<Id> adds(elements.size());
    for (Id op = 0; op < object_.size(); ++op) {
      const auto [role, item, call, end] = ops_[op];
      if (role != Role::insert && role != Role::take) continue;
      Id& change = role == Role::insert ? elements[item].add : elements[item].remove;
      if (change != NONE && end != NEVER && ops_[change].end != NEVER) return false;
      if (change == NONE || std::pair(end, call) < std::pair(ops_[change].end, ops_[change].call)) change = op;
      adds[item] += role == Role::insert;
      if (adds[item] > 1 && elements[item].remove != NONE) return false;
    }
    return true;
  }

  void precede(Id first, Id second) {
    if (first != second && ops_[first].end > ops_[second].call) before[second].push_back(first);
  }

  bool see(Id op, Element& element) {
    if (element.add == NONE) return false;
    if (element.there_by > ops_[op].call) precede(element.add, op);
    if (element.remove != NONE) precede(op, element.remove);
    element.there_by = std::min(element.there_by, ops_[op].end);
    element.there_until = std::max(element.there_until, ops_[op].call);
    if (op == element.remove) element.gone_by = ops_[op].end;
    return true;
  }

  bool miss(Id op, Element& element) {
    if (element.there_by == NEVER) return true;  // no operation needs the element to be present
    const Rank end = ops_[op].end;
    const bool may_be_before = ops_[op].call < element.there_by;
    const bool may_be_after = element.remove != NONE && end > element.there_until && end > ops_[element.remove].call;
    if (may_be_before && may_be_after) {
      choices[op].push_back(element.add);
      choices[element.add].push_back(op);
    } else if (may_be_after) {
      precede(element.remove, op);
      element.gone_by = std::min(element.gone_by, end);
    } else {
      precede(op, element.add);
    }
    return may_be_before || may_be_after;
  }

  // Each read is compared with the elements that may be present while it is in flight.
  bool place_misses() {
    std::vector<Item> around;
    Rank added_until = 0;
    for (Rank now = 0; now < object_.horizon(); ++now) {
      const Id op = object_.events[now];
      if (now != ops_[op].call) continue;
      if (ops_[op].role == Role::miss && !miss(op, elements[ops_[op].item])) return false;
      if (ops_[op].role != Role::read) continue;
      for (; added_until < ops_[op].end; ++added_until) {
        const Id other = object_.events[added_until];
        const auto [role, item, call, end] = ops_[other];
        if (role == Role::insert && call == added_until && elements[item].add == other &&
            elements[item].there_by != NEVER)
          around.push_back(item);
      }
      std::erase_if(around, [&](Item item) { return elements[item].gone_by < now; });
      for (const Item item : object_.lists[ops_[op].item]) elements[item].read = op;
      for (const Item item : around)
        if (elements[item].read != op && !miss(op, elements[item])) return false;
    }
    return true;
  }

  const Object& object_;
  const std::vector<Op>& ops_;
};

class Round {
 public:
  Round(const Object& object, const Precedences& known, bool has_choices)
      : object_(object),
        known_(known),
        has_choices_(has_choices),
        states_(object.size()),
        steps_left_(STEPS_PER_OPERATION * (object.size() + 1'000)) {}

  // Continues after a failure, so that one round discovers many failures.
  bool run(const Poll& is_over) {
    bool is_flawless = true;
    for (now_ = 0; now_ < object_.horizon(); ++now_) {
      const Id op = object_.events[now_];
      if (now_ != object_.ops[op].end) continue;
      if (is_over()) return false;
      if (perform(op, false, 0)) continue;
      if (!has_choices_) return false;
      is_flawless = has_choices_ = false;
      perform(op, false, 0);
      has_choices_ = true;
    }
    return is_flawless;
  }

  Order order;
  std::vector<std::pair<Id, Id>> in_vain;  // (operation, add) pairs where the operation waited in vain for the remove

 private:
  enum class State : std::uint8_t { waiting, begun, done };

  // Places the operation with all its predecessors, or places nothing. If `is_optional`, it must not take a choice away
  // from any other operation.
  bool perform(Id op, bool is_optional, Id depth) {
    if (states_[op] != State::waiting) return states_[op] == State::done;
    if (object_.ops[op].call > now_ || depth == DEPTH_MAX || steps_left_ == 0) return false;
    --steps_left_;
    const std::size_t length = order.size();
    states_[op] = State::begun;
    if (prepare(op, is_optional, depth + 1)) {
      states_[op] = State::done;
      order.push_back(op);
      return true;
    }
    states_[op] = State::waiting;
    for (; order.size() > length; order.pop_back()) states_[order.back()] = State::waiting;
    return false;
  }

  bool prepare(Id op, bool is_optional, Id depth) {
    for (const Id earlier : known_.before[op])
      if (states_[earlier] != State::done && object_.ops[earlier].call > now_) return false;
    for (const Id earlier : known_.before[op])
      if (!perform(earlier, is_optional, depth)) return false;
    if (!has_choices_) return true;
    const std::vector<Id>& choices = known_.choices[op];
    if (object_.ops[op].role == Role::insert) {
      const std::size_t blamed = in_vain.size();
      for (const Id other : known_.insisting[op]) perform(other, is_optional, depth);
      in_vain.resize(blamed);
      return std::ranges::all_of(choices, [&](Id other) { return perform(other, true, depth) || !is_optional; });
    }
    for (std::size_t at = 0; at < choices.size();) {
      const Id add = choices[at++], remove = known_.elements[object_.ops[add].item].remove;
      if (states_[add] != State::done || states_[remove] == State::done) continue;
      if (!perform(remove, is_optional, depth)) {
        if (!is_optional) in_vain.emplace_back(op, add);
        return false;
      }
      at = 0;  // placing the remove may have placed other adds
    }
    return true;
  }

  const Object& object_;
  const Precedences& known_;
  bool has_choices_;
  std::vector<State> states_;
  std::size_t steps_left_;
  Rank now_ = 0;
};

// The operations that must precede an operation, directly or through other operations and real time.
class Ancestors {
 public:
  // `order` must respect the precedences. No operation needs those that it omits.
  Ancestors(const Object& object, const Precedences& known, const Order& order)
      : known_(known), marks_(object.size(), NONE) {
    for (const Op& op : object.ops) {
      earliest_.push_back(op.call);
      latest_.push_back(op.end);
    }
    for (const Id op : order) postpone(op);
    for (auto op = order.rbegin(); op != order.rend(); ++op)
      for (const Id other : known.before[*op]) latest_[other] = std::min(latest_[other], latest_[*op]);
  }

  void turn_to(Id op) {
    postpone(op_ = op);
    for (std::vector<Id> todo{op}; !todo.empty();) {
      const Id next = todo.back();
      todo.pop_back();
      for (const Id other : known_.before[next]) {
        if (has(other)) continue;
        marks_[other] = op;
        todo.push_back(other);
      }
    }
  }

  [[nodiscard]] bool has(Id op) const { return marks_[op] == op_ || latest_[op] < earliest_[op_]; }

 private:
  void postpone(Id op) {
    for (const Id other : known_.before[op]) earliest_[op] = std::max(earliest_[op], earliest_[other]);
  }

  const Precedences& known_;
  std::vector<Rank> earliest_, latest_;
  std::vector<Id> marks_;
  Id op_ = NONE;
};

// Resolves forced choices. A miss that must follow the add also follows the remove, and a miss that must precede the
// remove also precedes the add. Returns false if no choice was resolved.
bool settle_choices(const Object& object, Precedences& known, const Order& order, const Poll& is_over) {
  Ancestors ancestors(object, known, order);
  std::size_t settled = 0;
  for (Id op = 0; op < object.size() && !is_over(); ++op) {
    if (known.choices[op].empty()) continue;
    const auto remove_of = [&](Id add) { return known.elements[object.ops[add].item].remove; };
    const bool is_add = object.ops[op].role == Role::insert;
    ancestors.turn_to(is_add ? remove_of(op) : op);
    settled += std::erase_if(known.choices[op], [&](Id other) {
      if (!ancestors.has(other)) return false;
      known.before[op].push_back(is_add ? other : remove_of(other));
      std::erase(known.choices[other], op);
      return true;
    });
  }
  return settled > 0;
}

// The state has a bit for each element that is there.
struct SetDiveRules {
  static Value after(const Transition& act, Value content) { return content ^ act.looked_at; }
  static bool leads_on(Value from, Value to, const Transition& due) {
    return (from ^ to) & (from ^ due.wanted) & due.looked_at;
  }
  static bool leads_on_to_crashed(Value) { return false; }
};

std::optional<Order> dive_set(const Object& object, const Poll& is_over) {
  if (object.words.size() >= std::numeric_limits<Value>::digits) return std::nullopt;
  const auto act_of = [&](Id number) -> Transition {
    const Op& op = object.ops[number];
    if (op.role == Role::read) {
      Value content = 0;
      for (const Item item : object.lists[op.item]) content |= content >> item & 1 ? UNSEEN : Value{1} << item;
      return {Transition::LOOK, Transition::ALL, content};
    }
    const Value bit = Value{1} << op.item;
    const bool changes = op.role == Role::insert || op.role == Role::take;
    return {changes ? Transition::SWAP : Transition::LOOK, bit,
            op.role == Role::look || op.role == Role::take ? bit : 0};
  };
  return dive(object, 0, SetDiveRules{}, act_of, is_over);
}

}  // namespace

Swept sweep_few_elements(const Object& object, const Poll& is_over) {
  using exact::Content;
  const auto count = static_cast<Item>(object.words.size());
  if (count > std::numeric_limits<Content>::digits) return {"", Status::declined};
  std::vector<Content> contents;
  HashMap<Word, Item, HashWord> numbers;
  std::vector<Op> ops = object.ops;
  for (Op& op : ops) {
    if (op.role != Role::read) continue;
    Content content = 0;
    for (const Item item : object.lists[op.item]) {
      if (content >> item & 1) return {"", Status::declined};
      content |= Content{1} << item;
    }
    op.item = numbers.at(static_cast<Word>(content), static_cast<Item>(contents.size()));
    if (numbers.size() > contents.size()) contents.push_back(content);
  }
  return search_bounded("few-elements", object, is_over, [&](const Poll& should_stop) {
    return exact::search_set(ops, contents, 0, count, should_stop);
  });
}

Swept sweep_set(const Object& object, const Poll& is_over) {
  if (object.lists.empty()) return sweep_toggles("set", object);
  Precedences known(object);
  const Status status = known.gather();
  if (status == Status::declined) {
    auto order = dive_set(object, is_over);
    return order ? Swept{"few-elements", Status::found, std::move(*order)} : sweep_each_element(object);
  }
  if (status != Status::found) return {"set", status};
  std::uint64_t tosses = 0;
  bool is_settling = true;
  for (int rounds = 0; rounds < ROUNDS_MAX && !is_over(); ++rounds) {
    Round certain(object, known, false), round(object, known, true);
    if (is_settling && !certain.run(is_over)) return {"set", Status::stuck};
    if (round.run(is_over)) return {"set", Status::found, std::move(round.order)};
    is_settling = is_settling && settle_choices(object, known, certain.order, is_over);
    if (is_settling) continue;
    if (round.in_vain.empty()) break;
    // Toggle a random half. Letting one of them insist may be enough, and letting all insist may be too much.
    for (const auto& [observer, add] : round.in_vain)
      if (mixed(++tosses) % 2 && std::erase(known.insisting[add], observer) == 0)
        known.insisting[add].push_back(observer);
  }
  return {"set", Status::step_limit};
}

}  // namespace gong::sweeps
