// The exact search for FIFO queues with equal items.
//
// Items leave in the order in which they entered. A linearization therefore consists of two orders, one of the inserts
// and one of the takes, with the same sequence of items. The search builds both together, one item at a time, and never
// stores the contents of the queue. To merge the two orders, it assigns these times:
//
// - An insert takes effect at the latest call among itself and all inserts before it.
// - A take or peek takes effect at the latest call among itself and the takes and peeks before it, but not before its
//   item was inserted.
//
// These times lie between each operation's call and return if no insert is placed that was called after a remaining
// take or peek had returned. That is the only constraint between the two orders. An operation that found the queue
// empty needs a time after all operations that are placed and before all that remain.
//
// Among equal inserts that may come next, the one that returns first goes first, and likewise among takes. If two are
// exchanged, the other takes the later place, which is valid because it returns even later.
//
// An insert that never returned is useful only to an operation that is known to have returned its item. A configuration
// that has used more operations of unknown outcome is dominated by one that has used fewer.
//
// A take that never returned could remove any item. Two rules leave it at most one that no other operation wants now:
//
// - It removes only a *spare* item, which is inserted more often than completed takes return it.
// - It removes only the item of the remaining insert that returns first. While that insert remains, everything that is
//   placed was called before it returns, and so before any other insert returns. Another insert can therefore be
//   postponed, together with the take that removes its item.
#include <algorithm>
#include <utility>

#include "../../../history/native/hash_map.hpp"
#include "exact/frontier.hpp"
#include "exact/timeline.hpp"

namespace gong::exact {

namespace {

constexpr std::size_t PATIENCE = 20;

struct State {
  Id inserts = 0, takes = 0, empties = 0;
  Item front = NOTHING;  // inserted, and not taken yet
  bool operator==(const State&) const = default;
};

struct StateHash {
  std::size_t operator()(const State& state) const {
    return mix(mix(mix(state.inserts, state.takes), state.empties), static_cast<std::uint64_t>(state.front));
  }
};

// The operations of one of the orders, and a numbering of their moments.
struct Row {
  explicit Row(std::vector<std::pair<Id, Op>> ops) : timeline(std::move(ops)) { number_of({}); }

  Id number_of(const Moment& moment) {
    const Id number = ids.at(moment, static_cast<Id>(moments.size()));
    if (number == moments.size()) moments.push_back(moment);
    return number;
  }

  Id without_crashed(Id moment) {
    Moment rest = moments[moment];
    return std::exchange(rest.used, 0) == 0 ? moment : number_of(rest);
  }

  [[nodiscard]] bool is_within(Id less, Id more) const {
    return timeline.is_within(moments[less].used, moments[more].used);
  }

  Id after(Id moment, Move move) { return number_of(timeline.after(moments[moment], move)); }

  Timeline timeline;
  std::vector<Moment> moments;
  HashMap<Moment, Id, MomentHash> ids;
};

struct QueueReached {
  State state;
  Id before = NONE;
  Id op = NONE;     // the operation's index in the input
  Id rival = NONE;  // the next configuration that differs only in operations with unknown outcome
};

class QueueSearch {
 public:
  QueueSearch(const std::vector<Op>& ops, const Poll& is_over)
      : ops_(ops),
        is_over_(is_over),
        inserts_(sorted(ops, [](const Op& op) { return op.role == Role::insert; })),
        takes_(sorted(ops, [](const Op& op) { return op.role != Role::insert && op.item != NOTHING; })),
        empties_(sorted(ops, [](const Op& op) { return op.item == NOTHING; })) {
    for (const Op& op : ops) {
      if (op.item < 0 || op.role == Role::look) continue;
      spare_.resize(std::max(spare_.size(), static_cast<std::size_t>(op.item) + 1));
      if (op.role == Role::insert) ++spare_[op.item];
      if (op.role == Role::take && op.end != NEVER) --spare_[op.item];
    }
  }

  Result run() {
    for (const Row* row : {&inserts_, &takes_, &empties_})
      if (!row->timeline.fits()) return {};
    reach({}, NONE, NONE);
    for (Id here = frontier_.take(); here != NONE; here = frontier_.take()) {
      if (is_over_()) return {Status::stopped, {}, furthest()};
      const State state = reached_[here].state;
      const Moment takes = takes_.moments[state.takes], empties = empties_.moments[state.empties];
      if (takes_.timeline.is_over(takes) && empties_.timeline.is_over(empties))
        return {Status::found, order(here), NONE};
      if (state.front != NOTHING) {
        take(here, state, takes);
      } else if (empties_.timeline.is_over(empties) || !find_empty(here, state, takes, empties)) {
        insert(here, state, takes);
      }
    }
    return {Status::stuck, {}, furthest()};
  }

 private:
  // The take that no order got past, as far as this search can tell.
  [[nodiscard]] Id furthest() const {
    Id event = 0;
    for (const Moment& moment : takes_.moments) event = std::max(event, moment.event);
    return event < takes_.timeline.size() ? takes_.timeline.name(event) : NONE;
  }

  void reach(const State& state, Id before, Id op) {
    const auto is_within = [&](const State& less, const State& more) {
      return inserts_.is_within(less.inserts, more.inserts) && takes_.is_within(less.takes, more.takes);
    };
    const State known{inserts_.without_crashed(state.inserts), takes_.without_crashed(state.takes), state.empties,
                      state.front};
    Id& last = seen_.at(known, NONE);
    for (Id* link = &last; *link != NONE;) {
      QueueReached& other = reached_[*link];
      if (is_within(other.state, state)) return;
      if (is_within(state, other.state))
        frontier_.drop(std::exchange(*link, other.rival));
      else
        link = &other.rival;
    }
    const auto number = static_cast<Id>(reached_.size());
    frontier_.add(number, takes_.moments[state.takes].event);
    reached_.push_back({state, before, op, std::exchange(last, number)});
  }

  // Tries to place an operation that found the queue empty. Returns true if no other move needs to be tried.
  bool find_empty(Id here, const State& state, const Moment& takes, const Moment& empties) {
    const Moment& inserts = inserts_.moments[state.inserts];
    const Rank first = std::max(inserts_.timeline.latest_call(inserts), takes_.timeline.latest_call(takes));
    const Rank last = std::min(inserts_.timeline.limit(inserts), takes_.timeline.limit(takes));
    if (empties_.timeline.limit(empties) < first) return true;  // it can no longer be placed
    if (last < first) return false;
    Move move{NONE, NONE};
    empties_.timeline.moves(
        empties, NEVER, NEVER, [&](const Op& op) { return op.call < last && op.end > first; },
        [&](Move found) { move = found; });
    if (move.op == NONE) return false;
    State after = state;
    after.empties = empties_.after(state.empties, move);
    reach(after, here, empties_.timeline.name(move.op));
    return true;
  }

  void insert(Id here, const State& state, const Moment& takes) {
    wanted_.clear();
    takes_.timeline.moves(
        takes, NEVER, NEVER, [](const Op&) { return true; },
        [&](Move move) { wanted_.push_back(takes_.timeline.op(move.op).item); });
    const bool is_any = std::find(wanted_.begin(), wanted_.end(), ANYTHING) != wanted_.end();
    const Rank due = inserts_.timeline.limit(inserts_.moments[state.inserts]);
    moves_.clear();
    inserts_.timeline.moves(
        inserts_.moments[state.inserts], takes_.timeline.limit(takes), sure(state),
        [&](const Op& op) {
          const bool may_vanish = is_any && op.end != NEVER && op.end == due && spare_[op.item] > 0;
          return may_vanish || std::find(wanted_.begin(), wanted_.end(), op.item) != wanted_.end();
        },
        [&](Move move) { moves_.push_back(move); });
    const auto score_change = [&](const Move& move) {
      const auto at = std::find(wanted_.begin(), wanted_.end(), inserts_.timeline.op(move.op).item);
      return std::pair(move.group != NONE, at - wanted_.begin());  // prefer the item whose take returns first
    };
    std::stable_sort(moves_.begin(), moves_.end(), [&](const Move& one, const Move& other) {
      return score_change(one) > score_change(other);  // the last one is explored first
    });
    for (const Move& move : moves_) {
      State after = state;
      after.inserts = inserts_.after(state.inserts, move);
      after.front = inserts_.timeline.op(move.op).item;
      reach(after, here, inserts_.timeline.name(move.op));
    }
  }

  // An operation called before this time cannot obstruct a remaining operation that found the queue empty.
  [[nodiscard]] Rank sure(const State& state) const {
    const Moment& empties = empties_.moments[state.empties];
    if (empties_.timeline.is_over(empties)) return NEVER;
    return std::min(empties_.timeline.limit(empties), inserts_.timeline.limit(inserts_.moments[state.inserts]));
  }

  // Tries peeks first, because they change nothing, then the takes that returned the front item, then the takes with
  // unknown outcome. An alternative is tried only if the previous operation was called so late that it may obstruct an
  // operation that found the queue empty.
  void take(Id here, const State& state, const Moment& takes) {
    moves_.clear();
    const Rank is_sure = sure(state);
    takes_.timeline.moves(
        takes, NEVER, is_sure,
        [&](const Op& op) { return op.item == state.front || (op.item == ANYTHING && spare_[state.front] > 0); },
        [&](Move move) { moves_.push_back(move); });
    const auto score_change = [&](const Move& move) {
      const Op& op = takes_.timeline.op(move.op);
      return op.role == Role::look ? 0 : op.item != ANYTHING ? 1 : 2;
    };
    std::stable_sort(moves_.begin(), moves_.end(),
                     [&](const Move& one, const Move& other) { return score_change(one) < score_change(other); });
    const auto last = std::find_if(moves_.begin(), moves_.end(),
                                   [&](const Move& move) { return takes_.timeline.op(move.op).call < is_sure; });
    if (last != moves_.end()) moves_.erase(last + 1, moves_.end());
    for (auto move = moves_.rbegin(); move != moves_.rend(); ++move) {
      State after = state;
      after.takes = takes_.after(state.takes, *move);
      if (takes_.timeline.op(move->op).role == Role::take) after.front = NOTHING;
      reach(after, here, takes_.timeline.name(move->op));
    }
  }

  // Sorts the operations by the times defined at the top of this file. Ties keep the order in which they were placed.
  std::vector<Id> order(Id last) {
    std::vector<Id> placed;
    for (Id at = last; reached_[at].before != NONE; at = reached_[at].before) placed.push_back(reached_[at].op);
    std::reverse(placed.begin(), placed.end());
    std::vector<char> is_placed(ops_.size());
    for (const Id op : placed) is_placed[op] = 1;
    for (Id op = 0; op < ops_.size(); ++op)  // add the inserts whose items were never taken
      if (ops_[op].role == Role::insert && ops_[op].end != NEVER && !is_placed[op]) placed.push_back(op);
    Rank inserted = std::numeric_limits<Rank>::min(), taken = inserted;
    std::vector<std::pair<Rank, Id>> found;
    for (const Id number : placed) {
      const Op& op = ops_[number];
      if (op.role == Role::insert) {
        inserted = is_placed[number] ? std::max(inserted, op.call) : inserted;
        found.emplace_back(std::max(inserted, op.call), number);
        continue;
      }
      taken = std::max({taken, inserted, op.call});
      if (op.item == NOTHING) inserted = taken;
      found.emplace_back(taken, number);
    }
    std::stable_sort(found.begin(), found.end(),
                     [](const auto& one, const auto& other) { return one.first < other.first; });
    std::vector<Id> names;
    for (const auto& [_, op] : found) names.push_back(op);
    return names;
  }

  const std::vector<Op>& ops_;
  const Poll& is_over_;
  Row inserts_, takes_, empties_;
  HashMap<State, Id, StateHash> seen_;  // by state, ignoring unknown outcomes: the last entry of `reached_`
  std::vector<QueueReached> reached_;
  Frontier frontier_{takes_.timeline.size(), PATIENCE};
  std::vector<int> spare_;  // by item: its inserts minus the completed takes that returned it
  std::vector<Item> wanted_;
  std::vector<Move> moves_;
};

}  // namespace

Result search_queue(const std::vector<Op>& ops, const Poll& is_over) { return QueueSearch(ops, is_over).run(); }

}  // namespace gong::exact
