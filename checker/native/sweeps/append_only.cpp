// The sweep for objects where a read reveals how many changes have taken effect: lists, and counters that always add
// the same amount.
//
// The longest read determines the item at each position. Positions are filled as late as possible, each by the append
// of its item that returns first. If that append is exchanged with an equal one placed earlier, both still lie between
// their calls and returns.
#include "sweeps/waiting_heaps.hpp"

namespace gong::sweeps {

namespace {

// Sums of amounts up to this limit fit in a word.
constexpr exact::Amount AMOUNT_MAX = 1 << 29;

// `length_of(read)` is the length of the prefix of `longest` that the read returned.
template <typename Length>
Swept grow(const char* engine, const Object& object, std::span<const Item> longest, Length length_of) {
  const auto is_read = [](const Op& op) { return op.role == Role::read || op.role == Role::look; };
  // There is a heap of appends for each item, followed by a heap of reads for each length.
  const std::size_t reads = object.words.size();
  Urgent waiting(object, reads + std::max<std::size_t>(longest.size(), object.size()) + 1);
  std::vector<bool> is_done(object.size());
  std::size_t length = 0;
  Order order;
  order.reserve(object.size());
  const auto place = [&](Id op) {
    is_done[op] = true;
    order.push_back(op);
  };
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Id number = object.events[now];
    const Op& op = object.ops[number];
    if (now == op.call && is_read(op)) {
      if (length_of(op) < length || length_of(op) > longest.size()) return stuck_at(number);
      length_of(op) == length ? place(number) : waiting.push(reads + length_of(op), number);
    } else if (now == op.call) {
      waiting.push(op.item, number);
    }
    while (now == op.end && !is_done[number]) {
      const Id append = waiting.pop(length < longest.size() ? longest[length] : op.item);
      if (append == NONE) return stuck_at(number);
      place(append);
      ++length;
      for (Id read; (read = waiting.pop(reads + length)) != NONE;) place(read);
    }
  }
  return {engine, Status::found, std::move(order)};
}

// Finds a read whose result is less than what had certainly been added or read before, or more than can have been
// added. Returns NONE if there is no such read.
Id beyond_bounds(const Object& object, const std::vector<exact::Amount>& numbers) {
  exact::Amount least = 0, most = 0, seen = 0;
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Op& op = object.ops[object.events[now]];
    if (op.role == Role::insert)
      (now == op.call ? most : least) += numbers[op.item];
    else if (now == op.call ? numbers[op.item] < std::max(least, seen) : numbers[op.item] > most)
      return object.events[now];
    else if (now == op.end)
      seen = std::max(seen, numbers[op.item]);
  }
  return NONE;
}

}  // namespace

Swept sweep_list(const Object& object) {
  const auto longest = object.lists.longest();
  if (!longest) return {"zones", Status::stuck};
  return grow("zones", object, *longest, [&](const Op& op) { return object.lists[op.item].size(); });
}

Swept sweep_counter(const Object& object, const Poll& is_over) {
  const auto add =
      std::find_if(object.ops.begin(), object.ops.end(), [](const Op& op) { return op.role == Role::insert; });
  const Item step = add == object.ops.end() ? NOTHING : add->item;
  const int sign = step != NOTHING && payload_of(object.words[step]) < 0 ? -1 : 1;
  std::vector<exact::Amount> numbers, amounts;
  for (const Word word : object.words) numbers.push_back(sign * payload_of(word));
  std::vector<Item> amount_of(numbers.size(), NOTHING);
  std::vector<Op> ops = object.ops;  // a copy in which amounts have their own numbering, as the search expects
  for (Op& op : ops) {
    if (op.role != Role::insert) continue;
    if (numbers[op.item] <= 0 || numbers[op.item] > AMOUNT_MAX) return {"counter", Status::declined};
    if (amount_of[op.item] == NOTHING) {
      amount_of[op.item] = static_cast<Item>(amounts.size());
      amounts.push_back(numbers[op.item]);
    }
    op.item = amount_of[op.item];
  }
  if (const Id read = beyond_bounds(object, numbers); read != NONE) return stuck_at(read);
  if (amounts.size() > 1) return sweep_sums({ops, {}, object.events, {}, {}}, amounts, numbers, is_over);
  if (amounts.empty()) amounts.push_back(1);  // there are no adds, so every read must return zero
  for (const exact::Amount number : numbers)
    if (number % amounts[0] != 0) return {"counter", Status::stuck};
  return grow("counter", object, std::vector(object.size(), step),
              [&](const Op& op) { return static_cast<std::size_t>(numbers[op.item] / amounts[0]); });
}

}  // namespace gong::sweeps
