// Sweeps find an order for each object of a history, in about the time that it takes to sort the operations.
//
// A sweep proves nothing. Its order is replayed (`common/replay.cpp`), and if it finds none, it only suggests
// operations for the Python engines to check. A sweep may therefore guess, and may give up. See
// `docs/internals/engines.md`.
#pragma once

#include <map>
#include <optional>
#include <queue>
#include <string>

#include "common/history.hpp"
#include "common/list_reader.hpp"
#include "exact/timeline.hpp"

namespace gong::sweeps {

using exact::ANYTHING, exact::NEVER, exact::NONE, exact::NOTHING;
using exact::Id, exact::Item, exact::Op, exact::Poll, exact::Rank;
using exact::Role, exact::Status;

using Order = std::vector<Id>;

// Stores lists of items. A list that is a prefix or an extension of the previous one shares its memory.
class ItemLists {
 public:
  // The first `same` items are known to equal those of the previous list.
  Item push(std::span<const Item> list, std::size_t same = 0) {
    std::size_t begin = bounds_.empty() ? 0 : bounds_.back().first;
    auto [own, other] = std::mismatch(list.begin() + same, list.end(), items_.begin() + begin + same, items_.end());
    if (own != list.end() && other != items_.end()) {
      begin = items_.size();
      own = list.begin();
    }
    items_.insert(items_.end(), own, list.end());
    bounds_.emplace_back(begin, list.size());
    return static_cast<Item>(bounds_.size() - 1);
  }

  [[nodiscard]] std::span<const Item> operator[](Item number) const {
    return std::span(items_).subspan(bounds_[number].first, bounds_[number].second);
  }
  [[nodiscard]] bool empty() const { return bounds_.empty(); }
  // The list of which all others are prefixes, if there is one.
  [[nodiscard]] std::optional<std::span<const Item>> longest() const {
    return empty() || bounds_.back().first == 0 ? std::optional(std::span(items_)) : std::nullopt;
  }

 private:
  std::vector<Item> items_;
  std::vector<std::pair<std::size_t, std::size_t>> bounds_;  // where each begins, and its length
};

// The operations of one key that may matter. Their calls and returns are the times 0, 1, 2, …
struct Object {
  std::vector<Op> ops;
  std::vector<Id> indices;  // by operation: its index in the history
  std::vector<Id> events;   // by time: the operation that is called or returns
  std::vector<Word> words;  // by item
  ItemLists lists;          // by the item of a read of the whole object, or of a cas

  [[nodiscard]] Id size() const { return static_cast<Id>(ops.size()); }
  [[nodiscard]] Rank horizon() const { return static_cast<Rank>(events.size()); }
};

struct Swept {
  const char* engine;  // the name of the corresponding engine in `checker/linearizability/specialized`
  Status status;
  Order order = {};
  Id culprit = NONE;  // if there is no order: the operation that the sweep did not get past, if known
};

inline Swept stuck_at(Id culprit) { return {"", Status::stuck, {}, culprit}; }

// A min-heap.
template <typename T>
using Heap = std::priority_queue<T, std::vector<T>, std::greater<>>;

// Sorts operations by their times. The sort is stable.
template <typename Time>
Order by_moment(std::vector<std::pair<Time, Id>> placed) {
  radix_sort(placed, [](const auto& one) { return one.first; });
  Order order(placed.size());
  std::ranges::transform(placed, order.begin(), &std::pair<Time, Id>::second);
  return order;
}

// Whether a `Timeline` has enough places for all concurrent operations, and would not be too large.
bool fits_timeline(const Object& object);

// Runs an exact search for at most `easy` steps per operation. Without backtracking, a search needs one or two.
Swept search_bounded(const char* engine, const Object& object, const Poll& is_over,
                     const std::function<exact::Result(const Poll&)>& search, std::size_t easy = 40);

// Returns nothing if the time is up, or if an operation is not plain. Python then interprets or rejects it.
std::optional<Object> lower(const History& history, std::span<const Id> members, const Poll& is_over);

// These take about linear time, and may be `stuck`.
Swept sweep_collection(Model model, const Object& object, const Poll& is_over);
Swept sweep_set(const Object& object, const Poll& is_over);
Swept sweep_toggles(const char* engine, const Object& object);
Swept sweep_each_element(const Object& object);  // `declined` if each element on its own has an order
Swept sweep_mutex(const Object& object);
Swept sweep_list(const Object& object);
// Returns `stuck` if counting the equal items shows that there is no order, and otherwise `declined`.
Swept count_items(Model model, const Object& object);

// These search until they reach their step limit, and then return `step_limit`.
Swept sweep_equal_priority_queue(const Object& object, const Poll& is_over);
Swept sweep_equal_queue(const Object& object, const Poll& is_over);
Swept sweep_equal_stack(const Object& object, const Poll& is_over);
Swept sweep_few_elements(const Object& object, const Poll& is_over);
Swept sweep_counter(const Object& object, const Poll& is_over);
// The items of adds index `amounts`, and those of reads index `sums`. No entry is negative.
Swept sweep_sums(const Object& object, const std::vector<exact::Amount>& amounts,
                 const std::vector<exact::Amount>& sums, const Poll& is_over);
Swept sweep_text(const History& history, const Object& object, const Poll& is_over);
Swept sweep_register(const Object& object, const Poll& is_over);

// Reduces an object for which `is_stuck` holds to a few items and observers for which it still holds.
Object narrow(Object object, const std::function<bool(const Object&)>& is_stuck, const Poll& is_over);

struct Findings {
  Column<std::int32_t> order;         // the replayed order of all objects that have one
  std::map<std::string, Id> engines;  // how many objects each engine ordered
  std::vector<Id> left;               // the operations of the objects for which no order was found
  std::vector<Id> stuck;              // the operations of one object that seems to have no order, by return
  std::optional<Id> culprit;          // the operation that its sweep did not get past
  std::vector<Id> suspects;           // a few operations that seem to have no order on their own
  std::vector<Word> items;            // the items of the suspects
  Id objects = 0;
};

// Returns nothing if the history is not plain. Only objects with more than `narrow_above` operations get a culprit or
// suspects, and the first such object that is stuck is preferred.
std::optional<Findings> sweep(const History& history, Id narrow_above, const Poll& is_over);

}  // namespace gong::sweeps
