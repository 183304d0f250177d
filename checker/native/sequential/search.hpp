// Searches for an order that respects issue order and, if it applies, real time. It gives the same verdicts as the
// reference search (`checker/sequential/search.py`). These parts make it faster:
//
//   precedence     ordering constraints that are derived from the results before the search
//   walk           unobserved writes are hidden without branching, and lost values are pruned
//   memo           failed configurations and dominance
//   search         move ordering and restarts
//
// The search is depth-first, so it is slow to revisit an early wrong choice. After a number of failures it therefore
// backtracks some distance, and continues with a partly randomized move order. Failures stay cached, so little work is
// repeated, and the search is still complete.
#pragma once

#include <optional>
#include <random>
#include <vector>

#include "sequential/memo.hpp"
#include "sequential/walk.hpp"

namespace gong::sequential {

enum class Status { found, stuck, stopped, step_limit };

struct Result {
  Status status;
  std::vector<Op> order;      // found
  std::vector<Place> fronts;  // otherwise: how far the furthest order came, by chain
  std::vector<State> states;  // the state of each object at that point
  std::vector<Edge> cycle;    // stuck before the search: a cycle of ordering constraints
  Op without_source = NONE;   // or an operation that observed a value that has no possible writer
  bool looked_ahead = false;  // stuck: whether look-ahead pruned any configuration
  std::size_t configurations = 0;
};

class Search {
 public:
  Search(Input input, Ask ask, Poll poll, bool looks_ahead);

  // Resumes the search. Returns the status `step_limit` after `effort` configurations have failed without progress.
  Result run(std::size_t effort);

 private:
  struct Frame {
    std::size_t mark;         // the walk's mark before this frame's moves were tried
    std::size_t moves, next;  // indices in `moves_`: this frame's first move, and the next one to try
  };

  // The preferred next move: any move that advances a chain, any writer of a value, or one specific operation.
  struct Wanted {
    Chain chain = NONE;
    Value value = NONE;
    Op op = NONE;
  };

  bool begin();
  bool visit();
  bool backtrack();
  void restart();
  void rank(std::vector<Move>& moves);
  Wanted find_wanted();
  [[nodiscard]] Chain earliest_stuck() const;
  [[nodiscard]] Op find_writer(Value value) const;
  [[nodiscard]] Op find_overwriter(Op miss) const;
  [[nodiscard]] bool is_symmetric(const Move& move, std::size_t count) const;
  void note();
  Result finish(Status status);

  Problem problem_;
  Clocks clocks_;
  Table table_;
  Walk walk_;
  Memo memo_;
  Poll poll_;
  bool looks_ahead_, has_begun_ = false, is_stopped_ = false;
  std::vector<Frame> frames_;
  std::vector<Move> moves_, found_;
  std::vector<std::uint32_t> ranks_;  // by operation: its position in the order of returns
  std::vector<std::uint8_t> asked_;   // by chain: whether `find_wanted` has visited it
  std::minstd_rand random_{1};
  std::uint32_t chance_ = 0;  // the amount of random noise that is added to ranks
  std::size_t failures_ = 0, failures_max_ = 0;
  std::size_t turns_ = 0;    // restarts since the last progress
  std::size_t in_vain_ = 0;  // failures since the last progress
  std::size_t furthest_ = 0;
  Result best_{};
};

}  // namespace gong::sequential
