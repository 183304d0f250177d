#include "transactions/table.hpp"

#include <algorithm>

namespace gong::transactions {

Rows::Rows(std::vector<Row> rows, std::span<const std::string_view> keys) : rows_(std::move(rows)) {
  for (Row& row : rows_) {
    if (row.json.empty()) continue;
    if (row.json[0] == '-' || (row.json[0] >= '0' && row.json[0] <= '9')) row.number = JsonCursor(row.json).integer();
    has_only_numbers_ = has_only_numbers_ && row.number;
  }
  for (const std::string_view key : keys) sorted_keys_.push_back(SortableKey::of(key));
  std::ranges::sort(sorted_keys_);
  for (const std::string_view key : keys)
    ranks_.push_back(std::ranges::lower_bound(sorted_keys_, SortableKey::of(key)) - sorted_keys_.begin());
}

void Rows::narrow(Scan& scan, JsonCursor& predicate) const {
  if (predicate.take("true")) return;
  predicate.skip("[");
  const std::string_view name = predicate.value();
  if (name == "\"and\"") {
    while (predicate.take(",")) narrow(scan, predicate);
  } else if (name == "\"range\"") {
    scan.first_rank = std::max(scan.first_rank, rank_of_bound(predicate, 0));
    scan.end_rank = std::min(scan.end_rank, rank_of_bound(predicate, INT32_MAX));
  } else {
    scan.conditions.push_back(condition(name, predicate));
  }
  predicate.skip("]");
}

Id Rows::rank_of_bound(JsonCursor& json, Id open) const {
  json.skip(",");
  if (json.take("null")) return open;
  const SortableKey bound = SortableKey::of(json.value());
  expect(!sorted_keys_.empty());
  expect(sorted_keys_.front().is_string == bound.is_string && sorted_keys_.back().is_string == bound.is_string);
  return static_cast<Id>(std::ranges::lower_bound(sorted_keys_, bound) - sorted_keys_.begin());
}

Condition Rows::condition(std::string_view name, JsonCursor& json) const {
  json.skip(",");
  if (name == "\"=\"") {
    expect(!json.take("null"));
    return {Condition::kEquals, json.value()};
  }
  expect(has_only_numbers_);
  const std::int64_t number = json.integer();
  if (name == "\"<\"") return {Condition::kBetween, {}, INT64_MIN, number - 1};
  if (name == "\"<=\"") return {Condition::kBetween, {}, INT64_MIN, number};
  if (name == "\">\"") return {Condition::kBetween, {}, number + 1, INT64_MAX};
  if (name == "\">=\"") return {Condition::kBetween, {}, number, INT64_MAX};
  expect(name == "\"mod\"" && number > 0);
  json.skip(",");
  return {Condition::kModulo, {}, number, json.integer()};
}

bool Rows::matches(const Scan& scan, Id write) const {
  const Row& row = rows_[write];
  if (row.json.empty() || rank(row.key) < scan.first_rank || rank(row.key) >= scan.end_rank) return false;
  return std::ranges::all_of(scan.conditions, [&](const Condition& condition) {
    const auto& [name, json, first, second] = condition;
    if (name == Condition::kEquals) return row.json == json;
    if (name == Condition::kBetween) return first <= *row.number && *row.number <= second;
    return (*row.number % first + first) % first == second;  // as in Python, a remainder is never negative
  });
}

void Table::put(Id key, Id write) {
  if (write == kNobody || rows_[write].json.empty())
    present_.erase(rows_.rank(key));
  else
    present_[rows_.rank(key)] = write;
}

}  // namespace gong::transactions
