// The dependencies of transactions, and the schedules that follow from them.
// `checker/transactions/inference.py` is the reference.
#pragma once

#include <optional>

#include "transactions/parsed.hpp"

namespace gong::transactions {

// When each transaction was invoked and completed, and by which process. The invocations are in order.
struct Times {
  std::span<const std::int32_t> calls, returns;
  std::span<const Word> processes;
  bool are_real;  // otherwise they only order the transactions of each process
};

enum class Reads { uncommitted, committed, snapshot, serial };

enum class Visible { monotonic, atomic, causal };

// A schedule, or the fields of Python's `Proof`, or neither if a search used up its steps.
struct Attempt {
  std::optional<std::vector<Id>> order{};
  std::vector<std::vector<Edge>> cycles{};
  std::vector<std::vector<Edge>> lemmas{};  // each assumption as its `ww` edge
};

class Inferred {
 public:
  // With `is_dirty`, these are the dependencies that hold at read uncommitted.
  Inferred(const Parsed& parsed, const Times& times, bool is_dirty, const Poll& poll);

  // The transactions among the vertices of a view, as in a certificate.
  std::vector<Id> schedule(std::span<const Id> order, bool is_split) const;
  // The other transactions that read a write to a register.
  std::span<const Id> readers_of(Id write) const {
    if (parsed_.has_lists) return {};
    return {version_readers_.data() + first_reader_[write], version_readers_.data() + first_reader_[write + 1]};
  }

  Graph graph;
  std::vector<Id> roots;       // all vertices, the ok transactions first and in the order of their completions
  std::vector<Id> readers;     // for each key, the transaction whose read orders its appends
  Id contradictory = kNobody;  // at read uncommitted, a key whose reads give no order
  std::size_t unordered_writes = 0, unordered_keys = 0;

 private:
  bool counts(Id transaction) const {
    return transaction != kNobody && (is_dirty_ ? parsed_.is_ok(transaction) : parsed_.committed[transaction]);
  }
  void add_ordering_edges(const Times& times);
  void add_read_edges(Id key);
  void add_dirty_edges(Id key);
  std::vector<Id> add_write_edges(Id key, std::span<const Id> longest);
  void add_overwrites(Id key, const std::vector<Id>& readers, const std::vector<Id>& writers);
  void add_register_edges(Id key);

  const Parsed& parsed_;
  const bool is_dirty_;
  std::vector<Id> first_reader_, version_readers_;
};

// Searches for a schedule that has the edges of an acyclic view. A split view stands for snapshot isolation.
// If the history has absences, the view must not be split and may have cycles, and the result is never a proof.
Attempt search(const Parsed& parsed, const Times& times, const Inferred& known, const View& view,
               std::int64_t steps_max, const Poll& poll);

// Decides a level that makes certain transactions visible to each read. See `checker/transactions/visibility.py`.
Attempt order_visible_writes(const Parsed& parsed, const Times& times, const Inferred& known, Visible level,
                             int ordering, std::int64_t steps_max, const Poll& poll);

// Whether the schedule explains every read, and respects the ordering. See the verifier's `schedules.py`.
// If the history has absences, `reads` must be `serial`.
bool replays(const Parsed& parsed, const Times& times, std::span<const Id> order, Reads reads, int ordering,
             const Poll& poll);

}  // namespace gong::transactions
