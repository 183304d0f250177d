// Proves that a history of `mvcc-kv` or `watch` is valid, with a log of writes that explains every result.
//
// This code proves no violation. It leaves every history for which it finds no log to `checker/mvcc/mvcc_kv.py`.
#pragma once

#include <optional>

#include "mvcc/records.hpp"

namespace gong::mvcc {

// The write of each revision that has one, as an index into `Records::writes`.
using Log = std::map<Revision, Id>;

// The highest revision that completed operations had shown, as a function of time.
class RevisionFrontier {
 public:
  RevisionFrontier(std::span<const Reached> reached, bool with_watches);

  [[nodiscard]] Revision before(Time call) const;
  // The time before which the write of this revision must have started.
  [[nodiscard]] Time deadline(Revision revision) const;

 private:
  std::vector<std::pair<Time, Revision>> highest_;
};

// What would resolve a mismatch: a write of `key` after revision `low`, up to `high`.
struct Repair {
  Key key;
  std::optional<Value> value;  // nothing stands for a put of any value
  Revision low, high;
};

// A result that differs from the store.
struct Mismatch {
  Revision revision;
  Revision cause;  // the revision whose write contradicts the result, or zero
  std::vector<Repair> repairs;
};

// A store that applies a log and compares each result with its state. It can also move backward.
class Replay {
 public:
  // `awaited` are the changes that clients saw at revisions whose write may yet change.
  Replay(const Records& records, const Log& log, std::span<const Change> awaited);

  // Goes on until a result differs. Returns nothing at the end.
  std::optional<Mismatch> advance(const Poll& poll);
  // Goes back to the state before this revision, so that its write may be changed.
  void rewind(Revision revision);

  std::int64_t steps = 0;  // the number of comparisons so far

 private:
  enum class Kind : std::uint8_t { awaited, snapshot, segment };
  struct Statement {
    Revision revision;
    Kind kind;
    Id index;
    auto operator<=>(const Statement&) const = default;
  };
  // The latest change of a key. A null step means that the key is absent.
  struct Version {
    const Change* step = nullptr;
    Revision revision = 0;
  };
  struct Applied {
    Revision revision;
    Key key;
    bool is_delete;
    Version replaced;
  };

  void apply(const Write& write, Revision revision);
  void store(Key key, Version version);
  [[nodiscard]] std::span<const Key> present_in(Range range) const;
  [[nodiscard]] std::optional<Mismatch> compare(const Statement& statement) const;
  [[nodiscard]] std::optional<Mismatch> compare(const Change& awaited) const;
  [[nodiscard]] std::optional<Mismatch> compare(const Snapshot& snapshot) const;
  [[nodiscard]] std::optional<Mismatch> compare(const Segment& segment) const;
  [[nodiscard]] Mismatch miscounted(const Snapshot& snapshot, std::span<const Key> present) const;

  const Records& records_;
  const Log& log_;
  const std::span<const Change> awaited_;
  std::vector<Statement> statements_;
  std::size_t next_ = 0;       // the statement to compare next
  Revision reached_ = 0;       // all writes up to this revision are applied
  std::vector<Version> rows_;  // by key
  std::vector<Key> present_;   // in order
  std::vector<Applied> applied_;
};

// Returns a log that is probably valid, or nothing if a bounded search finds none.
std::optional<Log> find_log(const Records& records, const Poll& poll);

// Whether the log meets the definition in `checker/mvcc/mvcc_kv.py`. This trusts nothing that `find_log` did.
bool is_valid(const Records& records, const Log& log, bool in_real_time, const Poll& poll);

Coverage coverage_of(const Records& records, const Log& log);

}  // namespace gong::mvcc
