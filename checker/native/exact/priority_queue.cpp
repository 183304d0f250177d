// The exact search for priority queues with equal items.
//
// The contents depend only on which operations took effect, and on which items the takes with unknown outcome removed.
// The search therefore need not remember the order of those operations.
//
// No operation takes effect before it must. Take any continuation (a valid order of the remaining operations), and let
// x be the next operation to return. Every operation before x in the continuation has been called and returns after x,
// so it can be moved after x wherever x allows that:
//
// - If x inserts a, everything after the last take or peek of an item less than a can be postponed. An insert before
//   that operation can also be postponed, unless its item is taken or observed immediately.
// - If x takes b, it is preceded only by the operations that remove greater items, and by an insert of b if b is
//   absent.
// - If x peeks at b, and b is absent, then b must be inserted first and remains. Treat x as that insert.
//
// An operation that never returned can always wait until its effect is needed: an insert until its item is taken or
// observed, and a take until its item is in the way. A failed configuration therefore also fails with more of them
// used.
//
// In a part of a history, the initial contents are unknown. They may be any items that are not greater than the last
// item taken. `rest` is their highest possible priority.
#include <algorithm>
#include <set>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "exact/timeline.hpp"

namespace gong::exact {

namespace {

struct PriorityQueueReached {
  Moment moment;
  Id taken = 0;  // the multiset of items removed by takes with unknown outcome
  // In a part of a history: the highest possible priority of a remaining initial item, and the initial items taken.
  Item rest = -1;
  Id before = 0;
  bool operator==(const PriorityQueueReached&) const = default;
};

struct PriorityQueueReachedHash {
  std::size_t operator()(const PriorityQueueReached& reached) const {
    const std::size_t hash = mix(MomentHash()(reached.moment), reached.taken);
    return mix(mix(hash, static_cast<std::uint64_t>(reached.rest)), reached.before);
  }
};

struct Step {
  Move move;
  Item item;  // the item inserted or removed; NOTHING if there is none, or if it is an initial item
  Item rest;  // the value of `rest` after the step
};

struct Frame {
  PriorityQueueReached reached;
  Step step;  // the step that led here
  std::vector<Step> next;
};

struct Failure {
  Id used, taken, before;
  Item rest;
};

enum class Need : std::uint8_t { itself, takes, lesser };

class PriorityQueueSearch {
 public:
  PriorityQueueSearch(const std::vector<Op>& ops, const std::vector<Item>& priorities, Extent extent,
                      const Poll& is_over)
      : timeline_(sorted(ops, [](const Op&) { return true; })),
        priorities_(priorities),
        extent_(extent),
        is_over_(is_over),
        counts_(priorities.size()) {}

  Result run() {
    if (!timeline_.fits()) return {};
    std::vector<Frame> way;
    const Item rest = extent_.is_part ? std::numeric_limits<Item>::max() : -1;
    way.push_back({{{}, 0, rest}, {{NONE, NONE}, NOTHING, rest}, {}});
    seen_.insert(way.back().reached);
    if (!timeline_.is_over({})) way.back().next = steps(way.back().reached);
    Id furthest = 0;
    while (!timeline_.is_over(way.back().reached.moment)) {
      if (is_over_()) return {Status::stopped, {}, NONE};
      Frame& here = way.back();
      furthest = std::max(furthest, here.reached.moment.event);
      if (seen_.size() > extent_.most) return {Status::step_limit, {}, timeline_.name(furthest)};
      if (here.next.empty()) {
        note_failure(here.reached);
        undo(here.step);
        way.pop_back();
        if (way.empty()) return {Status::stuck, {}, timeline_.name(furthest)};
        continue;
      }
      const Step step = here.next.back();
      here.next.pop_back();
      PriorityQueueReached after{timeline_.after(here.reached.moment, step.move), here.reached.taken, step.rest,
                                 here.reached.before};
      const Op& op = timeline_.op(step.move.op);
      if (op.role == Role::take && op.item >= 0 && step.item == NOTHING)
        after.before = taken_.with(after.before, static_cast<Id>(op.item));
      if (is_crashed(step)) after.taken = taken_.with(after.taken, static_cast<Id>(step.item));
      if (has_failed(after) || !seen_.insert(after).second) continue;
      play(step);
      way.push_back({after, step, {}});
      if (!timeline_.is_over(after.moment)) way.back().next = steps(after);
    }
    std::vector<Id> order;
    for (std::size_t at = 1; at < way.size(); ++at) order.push_back(timeline_.name(way[at].step.move.op));
    return {Status::found, order, NONE};
  }

 private:
  // A failed configuration also fails with more operations of unknown outcome used, because those can wait until their
  // effect is needed.
  void note_failure(const PriorityQueueReached& reached) {
    Moment moment = reached.moment;
    const Id used = std::exchange(moment.used, 0);
    failures_[moment].push_back({used, reached.taken, reached.before, reached.rest});
  }

  bool has_failed(const PriorityQueueReached& reached) const {
    Moment moment = reached.moment;
    const Id used = std::exchange(moment.used, 0);
    const auto at = failures_.find(moment);
    return at != failures_.end() && std::any_of(at->second.begin(), at->second.end(), [&](const auto& failure) {
             return timeline_.is_within(failure.used, used) && taken_.within(failure.taken, reached.taken) &&
                    failure.before == reached.before && failure.rest >= reached.rest;
           });
  }

  [[nodiscard]] bool is_crashed(const Step& step) const {
    return step.item != NOTHING && timeline_.op(step.move.op).item == ANYTHING;
  }

  void change(Item item, bool is_more) {
    const std::pair entry{priorities_[item], item};
    if (is_more) {
      if (counts_[item]++ == 0) inside_.insert(entry);
    } else if (--counts_[item] == 0) {
      inside_.erase(entry);
    }
  }

  void play(const Step& step) {
    if (step.item != NOTHING) change(step.item, timeline_.op(step.move.op).role == Role::insert);
  }

  void undo(const Step& step) {
    if (step.item != NOTHING) change(step.item, timeline_.op(step.move.op).role != Role::insert);
  }

  [[nodiscard]] bool is_next(Item item, Item rest) const {
    if (item == NOTHING) return inside_.empty();
    return item >= 0 && priorities_[item] >= greatest() && is_inside(item, rest);
  }
  [[nodiscard]] bool is_inside(Item item, Item rest) const { return counts_[item] > 0 || priorities_[item] <= rest; }

  [[nodiscard]] Item priority(Item item) const { return item == NOTHING ? -1 : priorities_[item]; }
  [[nodiscard]] Item greatest() const { return inside_.empty() ? -1 : inside_.rbegin()->first; }

  // What must happen before the next return, besides the operation that returns.
  Need need_of(const Moment& moment, const Op& due, Item rest) {
    if (due.role != Role::insert && std::max(greatest(), rest) > priority(due.item)) return Need::takes;
    if (due.role == Role::take) return Need::itself;
    wanted_.clear();
    timeline_.moves(
        moment, NEVER, NEVER,
        [&](const Op& op) {
          return op.role != Role::insert && op.item != ANYTHING && priority(op.item) < priority(due.item);
        },
        [&](Move move) { wanted_.push_back(timeline_.op(move.op).item); });
    return wanted_.empty() ? Need::itself : Need::lesser;
  }

  [[nodiscard]] bool is_needed(Item item, const Op& due, Need need) const {
    if (counts_[item] > 0 || priority(item) < greatest()) return false;
    if (due.role != Role::insert && item == due.item) return true;
    return need == Need::lesser && std::find(wanted_.begin(), wanted_.end(), item) != wanted_.end();
  }

  // The last one is the most promising.
  std::vector<Step> steps(const PriorityQueueReached& here) {
    const Moment& moment = here.moment;
    const Item rest = here.rest;
    std::vector<Move> moves;
    timeline_.moves(
        moment, NEVER, NEVER,
        [&](const Op& op) {
          return op.role != Role::insert && is_next(op.item, rest) &&
                 (op.item == NOTHING ? rest < 0 : op.role == Role::look);
        },
        [&](Move move) { moves.push_back(move); });
    // An observer takes effect as soon as it can.
    if (!moves.empty()) return {{moves[0], NOTHING, rest}};
    const Op& due = timeline_.op(moment.event);
    const Need need = need_of(moment, due, rest);
    timeline_.moves(
        moment, NEVER, NEVER,
        [&](const Op& op) {
          if (op.role == Role::insert) return &op == &due || is_needed(op.item, due, need);
          if (need == Need::itself && &op != &due) return false;
          return op.item == ANYTHING ? !inside_.empty() : is_next(op.item, rest);
        },
        [&](Move move) { moves.push_back(move); });
    const auto score_change = [&](const Move& move) {
      const Op& op = timeline_.op(move.op);
      if (move.group != NONE) return op.role == Role::insert && op.item == due.item ? 4 : 6;
      if (op.role == Role::take) return 0;
      if (move.op == moment.event) return 1;
      return due.role != Role::insert && op.item == due.item ? 2 : 5;
    };
    std::stable_sort(moves.begin(), moves.end(),
                     [&](const Move& one, const Move& other) { return score_change(one) > score_change(other); });
    std::vector<Step> found;
    for (const Move& move : moves) {
      const Op& op = timeline_.op(move.op);
      if (op.item == NOTHING) {
        found.push_back({move, NOTHING, -1});
        continue;
      }
      if (op.item != ANYTHING) {
        const bool is_insert = op.role == Role::insert;
        const Item after = is_insert ? rest : std::min(rest, priorities_[op.item]);
        if (!is_insert && priorities_[op.item] <= rest) found.push_back({move, NOTHING, after});
        if (is_insert || counts_[op.item] > 0) found.push_back({move, op.item, after});
        continue;
      }
      const Item greatest = inside_.rbegin()->first;
      for (auto at = inside_.rbegin(); at != inside_.rend() && at->first == greatest; ++at)
        found.push_back({move, at->second, rest});
    }
    return found;
  }

  Timeline timeline_;
  const std::vector<Item>& priorities_;
  const Extent extent_;
  const Poll& is_over_;
  std::vector<Id> counts_;
  std::set<std::pair<Item, Item>> inside_;  // by priority
  std::unordered_set<PriorityQueueReached, PriorityQueueReachedHash> seen_;
  std::unordered_map<Moment, std::vector<Failure>, MomentHash> failures_;
  search::UsedSets taken_;
  std::vector<Item> wanted_;  // the smaller items that pending operations must take or observe
};

}  // namespace

Result search_priority_queue(const std::vector<Op>& ops, const std::vector<Item>& priorities, Extent extent,
                             const Poll& is_over) {
  return PriorityQueueSearch(ops, priorities, extent, is_over).run();
}

}  // namespace gong::exact
