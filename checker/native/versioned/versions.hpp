// Orders the operations of `versioned-kv` and `revisioned-kv` by their versions. See `docs/internals/engines.md`.
//
// This engine proves no violation. It leaves every object without a valid order to
// `checker/linearizability/versioned/engine.py`.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "common/history.hpp"

namespace gong::versioned {

using Id = std::uint32_t;
using Version = std::int64_t;
using Poll = std::function<bool()>;

// The parameters of the model. The initial value of the keys is `History::initial`.
struct Store {
  Version first;         // the version of a key that was never written
  bool shares_versions;  // whether all keys share one sequence of versions, and so form one object
};

// One entry of an order.
struct Placed {
  Id operation;
  Version chosen;  // for a write with unknown outcome, the version that it made
};

// Returns the most plausible order of one object's operations, which may be wrong. Returns nothing if there is none,
// if an operation does not have the usual form, or if the time is up.
std::optional<std::vector<Placed>> find_order(const History& history, Store store, std::span<const Id> members,
                                              const Poll& is_over);

// Validates orders. It reads only the columns and the order, and shares no code with `find_order`.
class Replay {
 public:
  Replay(const History& history, Store store) : history_(history), store_(store), is_expected_(history.size()) {}

  // Whether `order` is a linearization of `members`, which must be all operations of some objects except failed ones.
  bool accepts(std::span<const Id> members, std::span<const Placed> order);

 private:
  bool is_selection(std::span<const Id> members, std::span<const Placed> order);
  [[nodiscard]] bool respects_real_time(std::span<const Placed> order) const;
  [[nodiscard]] bool is_legal(std::span<const Placed> order) const;

  const History& history_;
  Store store_;
  std::vector<bool> is_expected_;  // all false between calls
};

struct Findings {
  Column<std::int32_t> order;  // the replayed order of all objects that have one
  std::vector<Id> left;        // the operations of the other objects
  Id ordered = 0;              // the number of objects that have an order
};

// Returns nothing if the time is up, or if a key is a list or an object.
std::optional<Findings> order_all(const History& history, Store store, const Poll& is_over);

}  // namespace gong::versioned
