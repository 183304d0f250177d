// Queues, stacks and priority queues with equal items: checks by counting, and the search for priority queues.
#include "sweeps/sweeps.hpp"

namespace gong::sweeps {

namespace {

// Counting takes one pass per value, which is worthwhile only up to this many values.
constexpr std::size_t COUNTED_MAX = 32;

// The first time at which the counts of an item are inconsistent, or NEVER. Either it was taken more often than it was
// inserted, or an operation returns that needs it to be absent (or present), which was never possible while the
// operation was in flight.
Rank adds_up_until(Model model, const Object& object, Item item) {
  Rank least = 0, most = 0;          // bounds on the number of copies present
  Rank gone_at = -1, there_at = -1;  // the last time at which it could be absent, and present
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Op& op = object.ops[object.events[now]];
    const bool is_call = now == op.call;
    if (op.item == ANYTHING) {
      --least;
    } else if (op.item != item) {
      const bool is_less = model == Model::heap && op.role != Role::insert && op.item != NOTHING &&
                           object.words[op.item] < object.words[item];
      if (!is_call && (op.item == NOTHING || is_less) && gone_at < op.call) return now;
    } else if (op.role == Role::insert) {
      ++(is_call ? most : least);
    } else if (op.role == Role::take) {
      --(is_call ? least : most);
    } else if (!is_call && there_at < op.call) {
      return now;
    }
    if (most < 0) return now;
    if (least <= 0) gone_at = now;
    if (most > 0) there_at = now;
  }
  return NEVER;
}

// The first time at which the counts violate FIFO order, or NEVER. Once a value has been taken k times, every item that
// was present before its k-th insert was called must be gone.
Rank is_in_turn_until(const Object& object) {
  const std::size_t items = object.words.size();
  std::vector<Id> inserted(items), asked(items), taken(items);
  std::vector<std::vector<Id>> ahead(items);  // by item: `inserted` at each call of an insert
  Id crashed = 0;
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Op& op = object.ops[object.events[now]];
    crashed += op.item == ANYTHING;
    if (op.item < 0 || op.role == Role::look) continue;
    std::vector<Id>& counts = ahead[op.item];
    if (op.role == Role::insert && now == op.call) {
      counts.insert(counts.end(), inserted.begin(), inserted.end());
    } else if (op.role == Role::insert || now == op.call) {
      ++(op.role == Role::insert ? inserted : asked)[op.item];
    } else {
      const std::size_t first = items * taken[op.item]++;
      if (first == counts.size()) return now;
      for (std::size_t other = 0; other < items; ++other)
        if (counts[first + other] > asked[other] + crashed) return now;
    }
  }
  return NEVER;
}

}  // namespace

Swept sweep_equal_priority_queue(const Object& object, const Poll& is_over) {
  std::vector<Word> ascending = object.words;
  std::ranges::sort(ascending);
  std::vector<Item> priorities;
  for (const Word word : object.words)
    priorities.push_back(static_cast<Item>(std::ranges::lower_bound(ascending, word) - ascending.begin()));
  return search_bounded("equal-items", object, is_over, [&](const Poll& should_stop) {
    return exact::search_priority_queue(object.ops, priorities, {}, should_stop);
  });
}

Swept count_items(Model model, const Object& object) {
  if (object.words.size() > COUNTED_MAX) return {"", Status::declined};
  Rank until = NEVER;
  for (std::size_t item = 0; item < object.words.size(); ++item)
    until = std::min(until, adds_up_until(model, object, static_cast<Item>(item)));
  if (until == NEVER && model == Model::queue) until = is_in_turn_until(object);
  return until == NEVER ? Swept{"", Status::declined} : stuck_at(object.events[until]);
}

}  // namespace gong::sweeps
