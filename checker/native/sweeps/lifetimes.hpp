// Queues, stacks and priority queues with distinct items. The terms and proofs are in
// `checker/linearizability/specialized/collections/lifetimes.py`. A *gap* is the moment immediately after a time, and
// has the same number.
#pragma once

#include "sweeps/sweeps.hpp"

namespace gong::sweeps {

// An operation, with its interval narrowed by the other operations on the same item.
struct Span {
  Id op = NONE;  // NONE for a hypothetical take
  Rank call = 0, end = 0;
};

struct Lifetime {
  Item item = NOTHING;
  Word word = kNull;
  Span insert, take;
  std::span<const Span> peeks;  // by call

  // Whether the item is certainly present in some gaps, namely from `insert.end` until `take.call`.
  [[nodiscard]] bool covers() const { return insert.end < take.call; }
};

struct Contents {
  std::vector<Lifetime> lifetimes;           // by the calls of their inserts
  std::vector<std::pair<Rank, Id>> empties;  // the operations that found it empty, each at an uncovered gap; by gap
  Rank gaps = 0;                             // every time is less than this
};

// These return an order in which hypothetical takes appear as NONE, or nothing if there is no order.
std::optional<Order> arrange_queue(const Contents& contents);
std::optional<Order> arrange_stack(const Contents& contents, const Poll& is_over);
std::optional<Order> arrange_priority_queue(const Contents& contents);

}  // namespace gong::sweeps
