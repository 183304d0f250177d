// Predicate reads, and a table that evaluates them. `checker/models/predicates.py` is the reference.
#pragma once

#include <map>
#include <optional>

#include "common/json_cursor.hpp"
#include "transactions/graph.hpp"

namespace gong::transactions {

// A test of a row's value.
struct Condition {
  enum Name : std::uint8_t { kEquals, kBetween, kModulo } name;
  std::string_view json{};             // the value of `kEquals`
  std::int64_t first = 0, second = 0;  // both bounds inclusive, or the modulus and the remainder
};

// A predicate read, or a read of nil, which says that its key has no row.
struct Scan {
  Id transaction;
  Id start, rows;  // its rows are this many reads, from this position among the micro-operations of the transaction
  Id first_rank = 0, end_rank = INT32_MAX;
  std::vector<Condition> conditions{};
};

// What a write stores.
struct Row {
  Id key;
  std::string_view json;  // empty for a delete
  std::optional<std::int64_t> number{};
};

// All rows that a history writes, and the order of its keys.
class Rows {
 public:
  // `rows` has an entry for each write, and `keys` has the JSON of each key.
  Rows(std::vector<Row> rows, std::span<const std::string_view> keys);

  // Narrows a scan by a predicate. Throws `UnusualInput` if the predicate is malformed, or cannot compare every row.
  void narrow(Scan& scan, JsonCursor& predicate) const;

  [[nodiscard]] Id rank(Id key) const { return ranks_[key]; }
  [[nodiscard]] const Row& operator[](Id write) const { return rows_[write]; }
  [[nodiscard]] bool matches(const Scan& scan, Id write) const;

 private:
  [[nodiscard]] Id rank_of_bound(JsonCursor& json, Id open) const;
  [[nodiscard]] Condition condition(std::string_view name, JsonCursor& json) const;

  std::vector<Row> rows_;
  std::vector<SortableKey> sorted_keys_;
  std::vector<Id> ranks_;
  bool has_only_numbers_ = true;
};

// The rows that are present.
class Table {
 public:
  explicit Table(const Rows& rows) : rows_(rows) {}

  // `write` is kNobody for the initial version.
  void put(Id key, Id write);

  // Calls `visit` with the write of each row that matches. Returns the number of rows that were examined.
  std::int64_t select(const Scan& scan, auto visit) const {
    std::int64_t examined = 0;
    for (auto row = present_.lower_bound(scan.first_rank); row != present_.end() && row->first < scan.end_rank; ++row) {
      if (rows_.matches(scan, row->second)) visit(row->second);
      ++examined;
    }
    return examined;
  }

 private:
  const Rows& rows_;
  std::map<Id, Id> present_;  // the write of each row, by the rank of its key
};

}  // namespace gong::transactions
