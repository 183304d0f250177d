// Look-ahead for objects that grow: prunes states that can no longer become a state that some operation must observe.
//
// A *needer* is a live operation that is legal in only one state (`only_in`), the state that it *wants*. Examples are a
// read of a whole list or of a sum, and a cas. It must take effect before it returns, so until it does, the current
// state must be able to become the wanted state. The model declares which operations only grow the state
// (`Model.grows`), and which states growth can lead to (`Model.may_become`). All other operations that can change the
// state are *resets*.
//
// LOST STATES. Suppose that a configuration has the state s, and that a needer n, which is not yet placed, wants w.
// Take any continuation. The operations that it places before n were called before n's return: they are pending, or
// called later but before that return, or unused crashed operations. If a reset among them changes the state, let t be
// the state after the last such reset. (If a reset has only one possible result, t is known in advance.) Between that
// reset and n there are only observers and growth, so growth leads from t to w, or from s to w if there is no reset.
// Hence there is no continuation if `may_become(s, w)` is false, and `may_become(t, w)` is false for every reset that
// could precede n.
//
// This rule only removes configurations that have no continuation, so it is compatible with all other reductions. Each
// of those shows that if a continuation exists, then some configuration that is kept has one.
//
// A configuration may record an overwrite that has taken effect as excused, and a used crashed operation as unused (see
// DEAD VALUES in step.hpp). Here they count as resets that are still available, which only prunes less.
//
// CONTRADICTIONS (only in a history without resets). Of any two needers, one is placed first, and its wanted state must
// be able to become the other's. If one returned before the other was called, it is known which is first. If this
// condition fails, the history has no linearization. The search nevertheless continues while it makes progress, to show
// how much of the history can be explained.
//
// Not every needer is checked. The pending ones are, and two of those that are called later: the one that returns
// first, and the *hardest*. The hardest is the first needer whose wanted state may become that of the hardest needer
// after it. Growth is transitive, so a state that cannot become one of the other wanted states is unlikely to be able
// to become this one. Checking fewer needers is always sound.
#pragma once

#include <functional>
#include <vector>

#include "search/store.hpp"
#include "search/transition_table.hpp"

namespace gong::search {

class Reachability {
 public:
  // Whether growing may lead from `state` to `wanted`, two states that differ.
  using Ask = std::function<bool(State state, State wanted)>;

  // If `ask` is empty, nothing is pruned.
  Reachability(const Problem& problem, const UsedSets& used, Ask ask);

  [[nodiscard]] bool is_on() const { return is_on_; }

  // Whether two needers are known to contradict each other.
  [[nodiscard]] bool is_infeasible() const { return is_infeasible_; }

  // Collects the wanted states of a configuration. `window` must be at its event.
  void note(const Config& config, const Window& window);

  // Whether no continuation of the last noted configuration begins with `move`.
  bool is_dead_end(const Config& config, const Window& window, Move move);

 private:
  struct Want {
    Op needer;
    State wanted;
  };

  void find_needers();
  void find_hardest();
  void find_resets();
  bool may_become(State state, State wanted);
  [[nodiscard]] bool contradict(const Want& earlier, const Want& later);
  [[nodiscard]] bool is_reset(Class kind) const;
  bool may_lead_to(Class reset, State wanted);
  bool may_be_reset(const Config& config, const Window& window, Move move, Want want);

  const Problem& problem_;
  const UsedSets& used_;
  Ask ask_;
  bool is_on_ = false, is_infeasible_ = false;
  LazyTable<std::int8_t, -1> known_;   // by state and column: caches `may_become`
  std::vector<std::uint32_t> column_;  // by wanted state: its column in `known_`

  std::vector<Want> needers_;                  // by arrival
  std::vector<std::size_t> later_;             // by event: the first needer that is called after it
  std::vector<std::size_t> first_;             // by needer: the one that returns first, from this one on
  std::vector<std::size_t> hardest_;           // by needer: the hardest one, from this one on
  std::vector<Use> resets_;                    // live ones, by arrival
  std::vector<std::uint32_t> crashed_resets_;  // indices into Problem::crashed

  std::vector<Want> wants_;  // the wanted states of the last noted configuration
};

}  // namespace gong::search
