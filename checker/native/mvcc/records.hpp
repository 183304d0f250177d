// The writes, snapshots and watches of a history of `mvcc-kv` or `watch`. `checker/mvcc/records.py` is the reference.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/history.hpp"

namespace gong::mvcc {

using Id = std::int32_t;
using Time = std::int32_t;
using Revision = std::int64_t;
using Key = std::int32_t;        // the rank of a key among all keys and bounds of the history
using Value = std::string_view;  // JSON, or empty for a key that is deleted

// Called in long loops. It throws if a limit has been reached.
using Poll = std::function<void()>;

struct Range {
  Key start = 0, end = 0;

  [[nodiscard]] bool contains(Key key) const { return start <= key && key < end; }
};

// A row of a snapshot, an event of a watch, or a step of a write, which has no revision.
struct Change {
  Key key;
  Time seen;  // when the operation that returned it ended
  Value value;
  Revision revision;
};

// Successive entries of `Records::steps` or `Records::shown`.
struct Slice {
  Id first = 0, size = 0;
};

struct Write {
  Time call;
  Slice steps;
  Range cleared;
  Revision returned = 0;    // zero if the outcome is unknown
  bool is_certain = false;  // false for an unknown outcome, and for a delete that may have found nothing
};

inline constexpr std::int64_t kUnlimited = INT64_MAX, kUncounted = -1;

// A statement about the keys of a range at one revision.
struct Snapshot {
  Revision revision;
  Range range;
  Slice rows;
  std::int64_t limit = kUnlimited, count = kUncounted;
};

// A statement that these are all changes of a range from revision `first` to `last`.
struct Segment {
  Revision first, last;
  Range range;
  Slice events;  // ordered by revision, and then by key
};

// An operation that shows that the store had reached a revision.
struct Reached {
  Time call, end;
  Revision revision;
  bool is_watch;
  bool is_current;  // it read the current state
};

// The figures of `Coverage` in `checker/mvcc/summary.py`.
struct Coverage {
  std::size_t acknowledged = 0, without_revision = 0, snapshots = 0, rows = 0;
  std::size_t watches = 0, events = 0, progress_notifications = 0, unwatched = 0, unanchored = 0;
  bool has_resumed = false, has_shared_revisions = false;
};

struct Records {
  [[nodiscard]] std::span<const Change> steps_of(const Write& write) const {
    return std::span(steps).subspan(write.steps.first, write.steps.size);
  }
  [[nodiscard]] std::span<const Change> changes(Slice slice) const {
    return std::span(shown).subspan(slice.first, slice.size);
  }
  // Whether the write gives the key this value, or deletes it if the value is empty.
  [[nodiscard]] bool makes(const Write& write, Key key, Value value) const;

  std::vector<Write> writes;
  std::vector<Change> steps;  // those of one write are ordered by key
  std::vector<Change> shown;
  std::vector<Snapshot> snapshots;
  std::vector<Segment> segments;
  std::vector<Reached> reached;
  Key key_count = 0;
  Coverage coverage;                  // without the figures that depend on the log
  std::deque<std::string> spellings;  // the texts of values that the columns store as numbers or pairs
};

struct Input {
  History history;
  std::span<const std::string> names;  // of the operations
  std::map<Id, std::string> partial;   // the JSON of what each watch that broke had delivered
};

// Throws `UnusualInput` for whatever only Python can judge, which includes each watch that is wrong by itself.
Records read_records(const Input& input, const Poll& poll);

}  // namespace gong::mvcc
