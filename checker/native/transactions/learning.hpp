// Conflict-driven learning over assumptions. `checker/transactions/learning.py` is the reference.
#pragma once

#include <optional>

#include "transactions/graph.hpp"

namespace gong::transactions {

// The two orders of a pair of writes are an even number and its successor.
using Assumption = Id;
inline Assumption opposite(Assumption one) { return one ^ 1; }

// Assumptions that cannot all hold, either because of a cycle or because of other nogoods.
struct Nogood {
  std::vector<Assumption> assumptions;
  std::vector<Edge> cycle;
  std::vector<Id> parents;
};

// A stack of decisions and their consequences.
class Assumptions {
 public:
  // `apply` adds an assumption's edges or returns a conflict. `retract` undoes its last call.
  Assumptions(std::function<std::optional<Nogood>(Assumption)> apply, std::function<void()> retract)
      : apply_(std::move(apply)), retract_(std::move(retract)) {}

  // Returns a new assumption. Its opposite is new too.
  Assumption add_pair();
  // Tries an assumption that is still open. Returns false if no solution exists.
  bool decide(Assumption one);
  // Reverses the first of these assumptions that is still open, or else backtracks. The present order has them all,
  // and they cannot all hold. Returns false if no solution exists.
  bool avoid(std::vector<Assumption> assumptions);
  // The nogoods on which that result rests, each after those from which it follows.
  std::vector<Nogood> core() const;

  std::int64_t steps = 0;  // a measure of the work done so far

 private:
  struct State {
    Id depth = kNobody;        // the number of decisions up to this assumption, if it holds
    Id reason = kNobody;       // the nogood that forced it
    Id seen = kNobody;         // the last nogood in whose analysis it appeared
    std::vector<Id> watching;  // the learned nogoods that have it in one of their first two places
  };

  bool holds(Assumption one) const { return states_[one].depth != kNobody; }
  void assume(Assumption one, Id reason);
  bool resolve(Id conflict);
  Id propagate();
  Id visit_watching(Assumption one);
  Nogood analyse(Id conflict);
  void backtrack(Id depth);

  std::function<std::optional<Nogood>(Assumption)> apply_;
  std::function<void()> retract_;
  std::vector<State> states_;
  std::vector<Nogood> nogoods_;
  std::vector<Assumption> trail_;
  std::size_t applied_ = 0;
  Id depth_ = 0, refutation_ = kNobody;
};

}  // namespace gong::transactions
