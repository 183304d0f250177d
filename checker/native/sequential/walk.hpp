// An order under construction, whose steps can be undone.
//
// A configuration consists of two positions for each chain, the state of each object, and the optional operations that
// were used. The operations before the *position* have taken effect. Those between the position and the *front* are
// *excused*: each could have taken effect at some past moment without affecting any other operation. An excused
// operation may be left at that moment, or may still take effect later and be observed. A search over single positions
// must guess whether each write is hidden or observed, in 2^k ways for k writes. Here that choice is deferred until it
// matters. The moments of excused operations are recorded in `stamps_`, which determines the final order. An operation
// is excused once all its predecessors are done or excused, and one of these conditions holds:
//
// 1. It does not change the current state. This includes a write of the current value, which is only excused, not
//    taken.
// 2. Its object is *open*: the object is about to be overwritten, or it is *dead*. An object is dead if no remaining
//    operation depends on its current state, so that an overwrite comes next. Each chain in turn may then run any legal
//    operations on the object, starting with an overwrite of its own, so that it observes only its own writes. This
//    ends when the object is overwritten.
//
// A *continuation* is any valid order of the remaining operations. An excused operation is *committed*, that is, it
// takes effect permanently, when an operation that must follow it does. It is committed immediately if no continuation
// needs it: if it is an observer, or leads to a value on which no remaining operation depends. Since it was excused, it
// can be removed from any continuation. This requires that its predecessors are committed already, because the
// continuation may place them later.
//
// LOST. If an object's state is not v, an operation beyond its front needs v, and no operation can write v before it,
// then there is no continuation. This is checked when the state changes away from v, when a writer of v is committed,
// and when an operation that needs v is no longer excused.
//
// BRING BACK. If an operation beyond a front needs v, and only one operation can still write v, then that writer is no
// longer excused, because it must be observed.
//
// KEEP. Suppose that v has just been written, and that a read beyond a front needs v and has no other possible writer.
// Then every overwriter of v follows that read in every continuation. So does every operation beyond a front that is
// illegal in v (a *miss*, such as a compare-and-set that found another value). These constraints tighten the bounds, as
// in saturation, and are undone with the move.
//
// ROOM. Suppose that a miss of v follows the only writer of v, which is still beyond a front. An overwriter of v must
// come between the two. If no such overwriter remains, there is no continuation. If exactly one remains, it is no
// longer excused, because it must follow the writer.
//
// DEADLOCK. Relax the problem so that every value remains available once it is written, and advance every chain as far
// as possible. A miss of the current value may proceed once its object can have changed. If a chain is blocked even
// then, there is no continuation. It suffices to check the operations near the fronts, because the check is repeated
// after each move.
//
// UNSEEN. If an excused operation takes effect, and its value is overwritten before any operation depends on it, it
// could have stayed excused. The search therefore skips such paths.
//
// This class does not consider real time, which is part of the bounds (`sequential/precedence.hpp`).
#pragma once

#include <utility>
#include <vector>

#include "sequential/precedence.hpp"
#include "sequential/store.hpp"

namespace gong::sequential {

// What may take effect next: a required operation, or an optional one.
struct Move {
  Op op;
  std::uint32_t optional;  // its number among the optional ones, or NONE
  std::int64_t urgency;    // lower values are tried first
};

class Walk {
 public:
  Walk(const Problem& problem, Clocks& clocks, Table& table);

  // Call this once, before any move. Returns false if there is no continuation.
  bool begin(const Poll& poll);
  bool take(const Move& move);
  // All moves worth trying, in no particular order.
  void moves(std::vector<Move>& found);

  [[nodiscard]] std::size_t mark() const { return trail_.size(); }
  void undo_to(std::size_t mark);

  [[nodiscard]] bool is_complete() const;
  // All included operations in order, including the excused ones.
  [[nodiscard]] std::vector<Op> order() const;

  [[nodiscard]] Place position(Chain chain) const { return positions_[chain]; }
  [[nodiscard]] Place front(Chain chain) const { return fronts_[chain]; }
  [[nodiscard]] State state(Part part) const { return static_cast<State>(states_[part] >> 1); }
  [[nodiscard]] CombinedStates::Id store() const { return store_; }
  [[nodiscard]] const std::vector<std::uint32_t>& used() const { return used_; }
  // Whether all that must come before the operation is done or excused.
  [[nodiscard]] bool is_reached(Op op) const;
  // Whether the operation is a miss of its object's current value.
  [[nodiscard]] bool is_barred(Op op) const;
  // Whether all predecessors of the operation are committed.
  [[nodiscard]] bool is_settled(Op op) const;
  [[nodiscard]] bool has_looked_ahead() const { return has_looked_ahead_; }

 private:
  using Cell = std::uint32_t;
  struct Local {
    Part part;
    State state;
  };

  [[nodiscard]] Op at(Chain chain, Place place) const { return problem_.in.chains[chain][place]; }
  void set(Cell& cell, Cell value) {
    trail_.push_back({&cell, cell});
    cell = value;
  }
  void set_state(Part part, State state, bool is_unseen);
  [[nodiscard]] bool is_unseen(Part part) const { return (states_[part] & 1) != 0; }
  [[nodiscard]] bool is_dead(Part part) const;
  [[nodiscard]] bool is_useless(Op op) const;
  [[nodiscard]] bool is_used(std::uint32_t one) const { return used_[one / 32] >> one % 32 & 1; }
  [[nodiscard]] bool may_use(std::uint32_t one);
  [[nodiscard]] bool changes_state(Op op);
  void count_off(Op op);
  void commit(Chain chain, Place end);
  void commit_before(Op op);
  void commit_all();
  void push_before(Op op);
  void close(Chain chain);
  bool commit_freely();
  void cut(Chain chain, Place end);
  void excuse(Chain chain, Part opened);
  bool excuse_one(Op op, Part opened, std::vector<Local>& locals);
  void excuse_all(Part opened, Chain except);
  void settle();
  bool finish();
  bool keep_values();
  [[nodiscard]] bool is_lost(Value value) const;
  bool keep(Value value);
  [[nodiscard]] Op last_bound_to(Value value, const ChainPositions& readers) const;
  template <typename PassedOver>
  bool keep_before_first_of(Op reader, const std::vector<ChainPositions>& stands, PassedOver is_passed_over);
  void find_rooms(const Poll& poll);
  void doubt_rooms(Op overwriter);
  bool keep_rooms();
  bool keep_room(const Room& room);
  void bring_back_writers(Value value);
  [[nodiscard]] Op only_writer(Value value, Chain chain, Place place) const;
  bool is_deadlocked();
  [[nodiscard]] Place enough(Chain chain) const;
  bool ask_for(Op op);
  bool can_follow(Op op, Chain chain);
  void make_possible(Op op);
  [[nodiscard]] bool can_be_written(Value value, Chain chain, Place place) const;

  const Problem& problem_;
  Clocks& clocks_;
  Table& table_;
  CombinedStates stores_;
  std::vector<Change> trail_;

  std::vector<Cell> positions_, fronts_;
  std::vector<Cell> states_;      // by object: twice the state, plus 1 if the state must be observed
  std::vector<Cell> stamps_;      // by operation: when it took effect or was excused
  std::vector<Cell> users_;       // by value: how many remaining operations depend on it
  std::vector<Cell> free_users_;  // by object: how many remaining operations may depend on any state
  std::vector<Cell> used_;        // a bit for each used optional operation, cleared when it closes
  std::vector<Cell> is_in_;       // a bit for each included optional operation, kept when it closes
  Cell store_ = 0;
  Cell clock_ = 1;

  std::vector<std::pair<Chain, Place>> commits_;
  std::vector<Value> in_doubt_;  // values that may be lost
  std::vector<Room> rooms_;
  std::vector<std::vector<std::uint32_t>> rooms_of_;  // by operation: the rooms in which it is an overwriter
  std::vector<std::uint32_t> rooms_in_doubt_;
  std::vector<Part> value_parts_;  // by value
  std::vector<Local> locals_;
  std::vector<Place> reach_, enough_, wanted_;  // by chain, while looking for deadlocks
  std::vector<std::uint32_t> possible_;         // by value: the last deadlock check that found it available
  std::vector<std::uint32_t> changeable_;       // by object: the last deadlock check that found that it can change
  std::uint32_t possible_now_ = 0;
  bool has_looked_ahead_ = false;
};

}  // namespace gong::sequential
