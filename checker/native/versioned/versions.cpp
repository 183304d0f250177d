// Finds an order for each object of a history, then merges and replays the orders.
#include "versioned/versions.hpp"

#include <stdexcept>

#include "common/key_groups.hpp"
#include "common/merged_order.hpp"

namespace gong::versioned {

std::optional<Findings> order_all(const History& history, Store store, const Poll& is_over) {
  if (!std::ranges::all_of(history.keys, [&](Word key) { return history.is_scalar(key); })) return std::nullopt;
  History grouped = history;
  if (store.shares_versions) grouped.keys = {};
  const KeyGroups objects(grouped);
  MergedOrder merged(grouped);
  Replay replay(history, store);
  Findings found;
  std::vector<Id> decided;
  std::vector<Version> chosen(history.size());
  for (Id number = 0; number < objects.size(); ++number) {
    const std::span<const Id> members = objects[number];
    const auto order = find_order(history, store, members, is_over);
    if (is_over()) return std::nullopt;
    if (!order || !replay.accepts(members, *order)) {
      found.left.insert(found.left.end(), members.begin(), members.end());
      continue;
    }
    ++found.ordered;
    decided.insert(decided.end(), members.begin(), members.end());
    for (const Placed& placed : *order) {
      merged.add(number, placed.operation);
      chosen[placed.operation] = placed.chosen;
    }
  }
  found.order = merged.take();
  std::vector<Placed> whole;
  whole.reserve(found.order.size());
  for (const Id i : std::span(found.order.data(), found.order.size())) whole.push_back({i, chosen[i]});
  if (!replay.accepts(decided, whole)) throw std::logic_error("the merged order of the versions is invalid");
  return found;
}

}  // namespace gong::versioned
