// The moves from a configuration, and the configurations that they lead to.
//
// This file relies on four reductions. A *continuation* of a configuration is any valid order of the remaining
// operations.
//
// EXCUSE (hidden writes). An overwrite is legal in every state, and always leads to the same state. If one takes effect
// while another overwrite w is pending, w could have taken effect immediately before it: no operation would have
// observed w, and the resulting state is the same. From then on, w is *excused*. It may still take effect later, but if
// it returns without having done so, it is placed before the last overwrite. That overwrite took effect after w's call,
// so real time is respected. Several excused overwrites can be placed in a row, because each is legal in every state.
// Without excuses, the search would have to guess which of k pending overwrites each overwrite hides, in 2^k ways.
//
// The same holds for an operation that only grows the state and is legal in every state that occurs, such as an append
// to a string that is later overwritten. If such an operation leaves the state unchanged, because all unobserved states
// are merged, it is not tried until its return forces it. It can take effect then, or be hidden by an earlier
// overwrite.
//
// DEAD VALUES. This applies only if every action other than an overwrite is legal in just one state, which it *needs*,
// so that nothing else depends on the state. A state that no pending or later operation needs is dead, and stays dead.
// In any continuation, only an overwrite can directly follow an operation that leads to a dead state. So for an
// overwrite w to a dead state, it makes no difference whether w is excused or has taken effect, and the configuration
// records both as excused. Also, w is not tried until its return forces it: if a continuation placed w here, an
// overwrite would follow, which excuses w. A crashed operation that leads to a dead state is not tried at all, because
// it can be removed from the continuation.
//
// The same holds for an operation that leads to a state that no pending operation needs, if the operation that is about
// to return is illegal in that state. The state must then change again before any new operation is called.
//
// To see that taken and excused are equivalent, suppose that a continuation of the excused configuration lets w take
// effect visibly at some place. This excuses the operations that were called before that place and return before the
// next overwrite. They can be placed there instead of w, one of them visibly. Its state is not needed either, because
// no state is needed until the next overwrite.
//
// LOST VALUES. This applies only if the effect of every mutator is known, because it either overwrites or needs one
// state. Suppose that the state changes away from a value that a pending or later live operation needs. If no remaining
// operation (pending, called in time, or crashed and unused) can restore the value before that operation returns, there
// is no continuation. This is checked when the state changes, and when an overwrite is hidden. Gibbons and Korach
// (1997) decide registers with distinct values with this rule alone. Here it only prunes.
//
// EQUAL EFFECTS. Mutators with equal effects form one class, and the one that returns first goes first (see reduction 2
// of the reference search). A crashed operation is not tried while an equal live one is pending: every continuation
// must place the live one, and the two can be exchanged. Excused growth forms a separate class, because it need not be
// placed, whereas the operation that it would be exchanged with must be. (This is not a problem for overwrites, because
// an overwrite excuses the one whose place it takes.)
#pragma once

#include <vector>

#include "search/reachability.hpp"
#include "search/store.hpp"
#include "search/transition_table.hpp"

namespace gong::search {

// Receives the operations in the order in which they take effect while a path is replayed.
class Recorder {
 public:
  virtual ~Recorder() = default;
  virtual void take(Op operation) = 0;
  virtual void excuse(Op operation) = 0;
};

class Step {
 public:
  Step(const Problem& problem, Table& table, UsedSets& used, bool look_ahead, Reachability::Ask may_become = nullptr);

  enum class Progress { open, dead_end, finished };

  // Computes the initial configuration. `window` must be at event 0.
  Progress first(Config& config, Window& window, Recorder* recorder);

  // Lists the moves from `config` that are worth trying, the most promising first. Moves that are known to fail are
  // left out, so the first is a good choice for the deep end.
  void moves(const Config& config, const Window& window, std::vector<Move>& found);

  // Applies `move`, and moves `window` from the event of `from` to that of `to`.
  Progress apply(const Config& from, Move move, Window& window, Config& to, Recorder* recorder);

  // Whether it is known that no configuration leads to the end.
  [[nodiscard]] bool is_infeasible() const { return reachability_.is_infeasible(); }

  // Whether look-ahead pruned any configuration.
  [[nodiscard]] bool has_looked_ahead() const { return has_looked_ahead_; }

 private:
  Progress settle(Config& config, Window& window, Recorder* recorder);
  void arrive(Config& config, const Window& window, Recorder* recorder);
  void take_observers(Config& config, const Window& window, Recorder* recorder);
  void excuse_dead_writes(Config& config, const Window& window);
  void prune_dead_ends(const Config& config, const Window& window, std::vector<Move>& found);
  [[nodiscard]] bool is_dead(State state, Event event) const;
  void note_needs(const Config& config, const Window& window);
  [[nodiscard]] bool is_needed_now(State state) const;
  [[nodiscard]] bool is_lost(State state, const Config& config, const Window& window) const;

  const Problem& problem_;
  Table& table_;
  UsedSets& used_;
  const bool dead_values_, lost_values_;
  Reachability reachability_;
  bool has_looked_ahead_ = false;

  // Stamps avoid having to clear these sets for each configuration.
  std::uint32_t stamp_ = 0, stamp_noted_ = 0;
  std::vector<std::uint32_t> needed_;  // by state: stamped if a pending operation needs it
  std::vector<std::uint32_t> seen_;    // by class and whether it is excused growth: stamped if one is pending
  std::vector<Op> earliest_;           // indexed like `seen_`: the operation that returns first
};

}  // namespace gong::search
