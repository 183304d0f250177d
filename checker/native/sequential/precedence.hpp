// Derives ordering constraints that hold in every valid order. For each operation and chain, it keeps a lower bound on
// the number of that chain's operations that precede the operation. The bounds start from issue order and, if it
// applies, real time, and are tightened using the results. This is called saturation, and Biswas and Enea (2019) decide
// several weaker consistency models with it alone. Let r be a read that needs the value v. A *candidate* is an
// operation that may have written the v that r observed. An *overwriter* certainly leaves a value other than v. Three
// rules are applied until nothing changes:
//
// - A candidate is eliminated if it must come after r, or before an overwriter that must come before r. If no candidate
//   remains, there is no order.
// - Whatever precedes every candidate also precedes r. If there is only one candidate, it precedes r, and the
//   overwriters that precede r also precede the candidate.
// - An overwriter that must follow all candidates also follows r, because no overwriter can lie between the last
// candidate
//   and r.
//
// These rules hold in every order of the whole history, so a search need only consider orders that respect the bounds.
// Sequential consistency remains NP-hard, even with distinct values, but what is left after saturation is usually easy.
// The initial state counts as a candidate that precedes all operations.
#pragma once

#include <vector>

#include "sequential/problem.hpp"

namespace gong::sequential {

// Why the operation `before` of an edge precedes the operation `after`.
enum class EdgeKind : std::uint8_t {
  issued = 0,     // one issuer issued both, in this order
  returned = 1,   // `before` returned before `after` was called
  made = 2,       // only `before` can have written the value that `after` observed
  hidden = 3,     // otherwise `before` would overwrite `after` before `about` observed it
  found = 4,      // `after` destroys the value that `before` observed, and follows all its writers
  common = 5,     // every possible writer of the value that `after` observed is or follows `before`
  missed = 6,     // `before` missed the value that only `after` wrote, and cannot follow it, because either
                  // `about` observed the value after the miss, or nothing can have destroyed it before the miss
  gone = 7,       // `before` observed a value that `after` missed, and `after` follows its only writer, `about`
  destroyed = 8,  // only `before` can have destroyed the value that `about` wrote and `after` missed
  only_then = 9,  // only `after` can have destroyed the value that `before` wrote and `about` missed
  cleared = 10,   // every possible overwriter of the value that `after` missed is or follows `before`
};

struct Edge {
  Op before, after;
  EdgeKind why;
  Op about;  // the third operation that some reasons mention
};

// An entry of the undo log: a cell and its previous value.
struct Change {
  std::uint32_t* cell;
  std::uint32_t before;
};

// A miss that follows the writer of the value that it did not find, and the overwriters that may come between the two.
struct Room {
  Op writer, miss;
  std::vector<Op> overwriters;  // at least one of them must come between
};

class Clocks {
 public:
  explicit Clocks(const Problem& problem) : problem_(problem), width_(problem.chain_count()) {}

  // Whether only issue order is known. This happens without real time, if there are so many operations and issuers that
  // the table of bounds would not fit in memory.
  [[nodiscard]] bool is_trivial() const { return rows_.empty(); }

  // Initializes the bounds from issue order and real time. Returns false if those contradict each other. If `poll`
  // stops it early, the bounds are not usable.
  bool begin(const Poll& poll);
  // Applies the rules until nothing changes. Returns false if there is no order. If `poll` stops it early, the bounds
  // derived so far are still valid.
  bool saturate(const Poll& poll);

  // By chain: how many of its required operations must come before `op`.
  [[nodiscard]] const Place* before(Op op) const { return &rows_[std::size_t{op} * width_]; }
  [[nodiscard]] Place before(Op op, Chain chain) const {
    if (is_trivial()) return chain == problem_.chain_of[op] ? problem_.place_of[op] : 0;
    return before(op)[chain];
  }

  // During a search, adds the constraint that `before` precedes `after`, which is beyond the fronts. Changes are logged
  // in `trail`. Returns false if the configuration then has no continuation.
  bool add_for_now(Op before, Op after, const std::vector<Place>& fronts, std::vector<Change>& trail);
  // Finds the misses that need an overwriter, where all possible overwriters are known but none is certain. The list is
  // incomplete if it would be too large, or if `poll` stops it. Call this once, after saturation.
  [[nodiscard]] std::vector<Room> rooms(const Poll& poll);
  // The evidence after a contradiction: either a cycle of operations that must each precede the next, or one operation
  // that observed a value that no operation can have written.
  [[nodiscard]] std::vector<Edge> cycle() const;
  [[nodiscard]] Op without_source() const { return without_source_; }

 private:
  [[nodiscard]] Op at(Chain chain, Place place) const { return problem_.in.chains[chain][place]; }
  void bound_by_time(Op op);
  bool add(Op before, Op after, EdgeKind why, Op about = NONE);
  bool merge(Op before, Op after);
  bool pull(Op op);
  bool propagate();
  bool look_at(Op read);
  bool look_at_miss(Op miss);
  [[nodiscard]] Op writer_missed(Op miss, bool& is_only) const;
  [[nodiscard]] bool is_apart(Op miss, Op writer) const;
  bool find_room(Op miss, Op writer, std::size_t at_most);
  bool bound_by_room(Op miss, Op writer);
  void close_cycle(Op read, Value needed);
  bool overwriters_before(Op read, Value needed);
  bool candidates_of(Op read, Value needed);
  bool bound_by_candidates(Op read);
  bool bound_by_source(Op read);
  bool bound_overwriters(Op read, Value needed);
  [[nodiscard]] bool can_be_optional(Op read, Value needed) const;

  const Problem& problem_;
  std::size_t width_;
  std::vector<Place> rows_;
  std::vector<Edge> edges_;
  std::vector<Op> in_time_;  // all required operations, by return
  std::vector<Op> todo_;
  std::vector<std::uint8_t> is_todo_;
  bool has_grown_ = false;
  std::vector<Change>* trail_ = nullptr;  // set only during `add_for_now`
  const std::vector<Place>* fronts_ = nullptr;
  Op contradiction_ = NONE, without_source_ = NONE;
  std::vector<std::vector<Rank>> earliest_return_;  // by chain and place: the earliest return from there on

  // Scratch space for the read that is being examined.
  std::vector<Op> last_overwriters_;
  std::vector<Op> first_candidates_, last_candidates_;  // at most one per chain
  std::size_t candidate_count_ = 0;
  // For the miss that is being examined: the operations that can have destroyed the value before it.
  std::vector<Op> room_;
  bool is_open_ = false;  // whether the initial state or an optional operation is a candidate
  bool has_optional_ = false;
};

}  // namespace gong::sequential
