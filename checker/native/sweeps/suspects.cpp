// Narrows down a violation by removing halves of the items, then quarters, and so on, while the sweep stays stuck.
//
// An item is removed together with all operations on it, and is deleted from the results of reads. An operation that
// read the whole object or found it empty is removed on its own. Takes with unknown outcome are kept. These are the
// rules VALUES, ELEMENTS and OBSERVERS of `checker/support/shrink_steps.py`, which never make a legal history illegal.
#include "sweeps/sweeps.hpp"

namespace gong::sweeps {

namespace {

// The total work limit, as a multiple of the object's size. Isolating two items that are far apart takes about four.
constexpr std::size_t NARROWING_EFFORT = 12, NARROWING_EFFORT_MIN = 10'000;

bool is_of_whole(const Op& op) { return op.role == Role::read || op.item == NOTHING; }

// The units that can be removed, numbered in the order in which they first appear.
struct Units {
  explicit Units(const Object& object) : of_op(object.size(), NONE), of_item(object.words.size(), NONE) {
    for (Id number = 0; number < object.size(); ++number) {
      const Op& op = object.ops[number];
      if (op.item == ANYTHING) continue;
      Id& unit = is_of_whole(op) ? of_op[number] : of_item[op.item];
      if (unit == NONE) unit = count++;
      of_op[number] = unit;
    }
    for (Id& unit : of_item)  // items that occur only in the results of reads
      if (unit == NONE) unit = count++;
  }

  std::vector<Id> of_op, of_item;
  Id count = 0;
};

Object without(const Object& object, const Units& units, Id first, Id last) {
  const auto stays = [&](Id unit) { return unit < first || unit >= last; };
  Object rest;
  std::vector<Item> items(object.words.size(), NOTHING);
  for (std::size_t item = 0; item < items.size(); ++item) {
    if (!stays(units.of_item[item])) continue;
    items[item] = static_cast<Item>(rest.words.size());
    rest.words.push_back(object.words[item]);
  }
  std::vector<Id> numbers(object.size(), NONE);
  std::vector<Item> shown;
  for (Id number = 0; number < object.size(); ++number) {
    if (!stays(units.of_op[number])) continue;
    Op op = object.ops[number];
    if (op.role == Role::read) {
      shown.clear();
      for (const Item item : object.lists[op.item])
        if (items[item] != NOTHING) shown.push_back(items[item]);
      op.item = rest.lists.push(shown);
    } else if (op.item >= 0) {
      op.item = items[op.item];
    }
    numbers[number] = rest.size();
    rest.ops.push_back(op);
    rest.indices.push_back(object.indices[number]);
  }
  for (Rank then = 0; then < object.horizon(); ++then) {
    const Id number = object.events[then];
    if (numbers[number] == NONE) continue;
    Op& op = rest.ops[numbers[number]];
    (object.ops[number].call == then ? op.call : op.end) = rest.horizon();
    rest.events.push_back(numbers[number]);
  }
  return rest;
}

}  // namespace

Object narrow(Object object, const std::function<bool(const Object&)>& is_stuck, const Poll& is_over) {
  const std::size_t most = NARROWING_EFFORT_MIN + NARROWING_EFFORT * (object.size() + object.words.size());
  std::size_t swept = 0;
  Units units(object);
  for (Id length = units.count; length > 1;) {
    length = (std::min(length, units.count) + 1) / 2;
    // Start from the end, so that an early violation is kept if there are several.
    for (Id last = units.count; last > 0; last -= std::min(last, length)) {
      if (swept > most || is_over()) return object;
      Object rest = without(object, units, last - std::min(last, length), last);
      swept += rest.size() + rest.words.size();
      if (!is_stuck(rest)) continue;
      object = std::move(rest);
      units = Units(object);
    }
  }
  return object;
}

}  // namespace gong::sweeps
