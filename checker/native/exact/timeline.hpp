// Tracks which operations have taken effect in an order that respects real time, and declares the exact searches.
//
// An operation may come next if no remaining operation returned before its call. A *moment* therefore needs to record
// only the remaining operation that returns first (the *event*), and which of the operations in flight at that return
// have taken effect. `done` has a bit for each of those, at the *place* that the operation holds while it is pending.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <limits>
#include <span>
#include <vector>

#include "../../../history/native/hash_map.hpp"
#include "common/radix_sort.hpp"
#include "search/used_operations.hpp"

namespace gong::exact {

using Id = std::uint32_t;
using Rank = std::int64_t;
using Item = std::int32_t;

constexpr Id NONE = std::numeric_limits<Id>::max();
constexpr Rank NEVER = std::numeric_limits<Rank>::max();
constexpr Item NOTHING = -1;   // the item of an operation that found the object empty
constexpr Item ANYTHING = -2;  // the item of a take with unknown outcome

// `look` observes one item or value. In a set, `miss` found an element absent, and `read` returned all elements.
enum class Role : std::uint8_t { insert, take, look, miss, read, append, overwrite };

// The contents of a set with few elements, as one bit per element.
using Content = std::uint64_t;

// An amount that is added to a counter, or the counter's value.
using Amount = std::int64_t;

struct Op {
  Role role;
  Item item;
  Rank call;
  Rank end;  // the return, or NEVER if the outcome is unknown
};

constexpr Id PLACES = 128;
using Done = std::array<std::uint64_t, PLACES / 64>;

struct Moment {
  Id event = 0;
  Id used = 0;  // the multiset of operations with unknown outcome that have taken effect
  Done done{};
  bool operator==(const Moment&) const = default;
};

inline std::size_t mix(std::size_t hash, std::uint64_t more) {
  hash ^= more + 0x9e3779b97f4a7c15ULL + (hash << 6) + (hash >> 2);
  hash *= 0xff51afd7ed558ccdULL;
  return hash ^ (hash >> 32);
}

struct MomentHash {
  std::size_t operator()(const Moment& moment) const {
    std::size_t hash = mix(moment.event, moment.used);
    for (const auto word : moment.done) hash = mix(hash, word);
    return hash;
  }
};

using ByPair = HashMap<std::int64_t, Id, HashWord>;
inline std::int64_t pair_of(Id one, Id other) { return std::int64_t{one} << 32 | other; }

// A step that may come next.
struct Move {
  Id op;
  Id group;  // the group of an operation that never returned, otherwise NONE
};

class Timeline {
 public:
  // `ops` must be sorted by return, followed by those that never returned, sorted by call. The latter must not include
  // observers or takes that found nothing.
  explicit Timeline(std::vector<std::pair<Id, Op>> ops);

  // Whether at most `PLACES` operations were ever pending at once.
  [[nodiscard]] bool fits() const { return fits_; }
  [[nodiscard]] Id size() const { return returned_; }
  // The number of operations, including those that never returned.
  [[nodiscard]] Id count() const { return static_cast<Id>(ops_.size()); }
  [[nodiscard]] bool is_over(const Moment& moment) const { return moment.event == returned_; }
  // The earliest return among the remaining operations.
  [[nodiscard]] Rank limit(const Moment& moment) const {
    return is_over(moment) ? NEVER : ops_[moment.event].second.end;
  }
  [[nodiscard]] const Op& op(Id number) const { return ops_[number].second; }
  [[nodiscard]] Id name(Id number) const { return ops_[number].first; }
  // Operations have the same kind if they have the same role and item.
  [[nodiscard]] Id kind(Id number) const { return kinds_[number]; }
  [[nodiscard]] Id kinds() const { return static_cast<Id>(offered_.size()); }
  // The completed operations that are in flight at the return of `event`, sorted by return.
  [[nodiscard]] std::span<const Id> pending(Id event) const {
    return std::span(pending_).subspan(first_[event], first_[event + 1] - first_[event]);
  }
  [[nodiscard]] Id place(Id number) const { return places_[number]; }

  // Calls `use` for each move whose operation satisfies `fits` and was called before `until`. Moves come in the order
  // of their returns, and operations that never returned come last. Among equal operations, only the first to return is
  // offered, unless it was called after `sure`. In that case, those that were called before it are offered too.
  template <typename Fits, typename Use>
  void moves(const Moment& moment, Rank until, Rank sure, Fits fits, Use use) {
    until = std::min(until, limit(moment));
    ++stamp_;
    const auto offer = [&](Id number, Id group) {
      const Op& op = ops_[number].second;
      auto& [stamp, call] = offered_[kinds_[number]];
      if (op.call > until || (stamp == stamp_ && (call < sure || call < op.call)) || !fits(op)) return;
      stamp = stamp_;
      call = op.call;
      use(Move{number, group});
    };
    if (!is_over(moment)) each_pending(moment, false, [&](Id number) { offer(number, NONE); });
    for (Id group = 0; group < groups_.size(); ++group) {
      const auto& members = groups_[group];
      if (ops_[members[0]].second.call > until) continue;
      const Id used = sets_.count(moment.used, group);
      if (used < members.size()) offer(members[used], group);
    }
  }

  // Visits the operations that were called before the next return and have not taken effect, by return.
  template <typename Use>
  void pending(const Moment& moment, Use use) const {
    each_pending(moment, false, use);
  }

  // Whether an operation that is in flight at the moment has taken effect.
  [[nodiscard]] bool is_done(const Moment& moment, Id number) const {
    return moment.done[places_[number] / 64] >> (places_[number] % 64) & 1;
  }

  // Calls `use(op, count)` for the operations that have taken effect earlier than they had to.
  template <typename Use>
  void each_early(const Moment& moment, Use use) const {
    if (!is_over(moment)) each_pending(moment, true, [&](Id number) { use(op(number), 1); });
    for (const auto& [group, used] : sets_.counts(moment.used)) use(op(groups_[group][0]), used);
  }

  // The moment after a move.
  Moment after(Moment moment, Move move);

  // Whether the multiset `less` of operations with unknown outcome is contained in `more`.
  [[nodiscard]] bool is_within(Id less, Id more) const { return sets_.within(less, more); }

  // The latest call among the operations that have taken effect.
  [[nodiscard]] Rank latest_call(const Moment& moment) const;

 private:
  // Filters the operations without branching first, because the CPU cannot predict which have taken effect.
  template <typename Use>
  void each_pending(const Moment& moment, bool are_done, Use use) const {
    std::array<Id, PLACES + 1> sifted;
    Id count = 0;
    for (const Id number : pending(moment.event)) {
      sifted[count] = number;
      count += is_done(moment, number) == are_done;
    }
    for (Id at = 0; at < count; ++at) use(sifted[at]);
  }

  std::vector<std::pair<Id, Op>> ops_;
  Id returned_ = 0;
  bool fits_ = true;
  std::vector<Id> kinds_;
  std::vector<Id> places_;
  std::vector<Id> first_, pending_;  // by event: the operations in flight at its return
  std::vector<Rank> calls_until_;    // the latest call of all that return before an event
  std::vector<std::vector<Id>> groups_;
  std::vector<std::pair<std::uint64_t, Rank>> offered_;  // by kind: the stamp and the call of the last one offered
  std::uint64_t stamp_ = 0;
  search::UsedSets sets_;
};

// Removes takes with unknown outcome from the moves if a completed take can remove the same item. The completed take
// must remove such an item anyway, and the two can be exchanged.
inline void drop_needless(std::vector<Move>& moves, const Timeline& timeline) {
  const auto takes = [&](const Move& move) { return timeline.op(move.op).role == Role::take; };
  const bool is_known =
      std::any_of(moves.begin(), moves.end(), [&](const Move& move) { return takes(move) && move.group == NONE; });
  if (!is_known) return;
  std::erase_if(moves, [&](const Move& move) { return takes(move) && move.group != NONE; });
}

enum class Status : std::uint8_t { found, stuck, stopped, declined, step_limit };

struct Result {
  Status status = Status::declined;
  std::vector<Id> order;
  Id culprit = NONE;  // the operation that no order got past, or NONE
  Id latest = NONE;   // if known, a return by which there is certainly no order; look-ahead can stop before it
};

using Poll = std::function<bool()>;

struct Extent {
  // The limit on configurations; beyond it the status is `step_limit`.
  std::size_t most = std::numeric_limits<std::size_t>::max();
  bool is_part = false;  // the start of the history is omitted, so the initial state is unknown
};

Result search_stack(const std::vector<Op>& ops, Extent extent, const Poll& is_over);
// `priorities` is indexed by item. Items with higher priority leave first.
Result search_priority_queue(const std::vector<Op>& ops, const std::vector<Item>& priorities, Extent extent,
                             const Poll& is_over);
Result search_queue(const std::vector<Op>& ops, const Poll& is_over);
// `contents` holds the results of reads, indexed by the read's item.
Result search_set(const std::vector<Op>& ops, const std::vector<Content>& contents, Content initial, Item elements,
                  const Poll& is_over);
// `amounts` is indexed by the item of an add, and all amounts are positive. `sums` is indexed by the item of a read.
Result search_sum(const std::vector<Op>& ops, const std::vector<Amount>& amounts, const std::vector<Amount>& sums,
                  Amount initial, std::size_t most, const Poll& is_over);
// Looks for an order of the same input by local search. It never returns `stuck`.
Result repair_sum(const std::vector<Op>& ops, const std::vector<Amount>& amounts, const std::vector<Amount>& sums,
                  Amount initial, std::size_t patience, const Poll& is_over);

// A trie of the strings that are read. Node 0 is the absent string, and every other node is its parent plus one piece.
// The item of a read is a node, and the item of any other operation is a piece.
struct Texts {
  std::vector<Id> parents, pieces;
  Id piece_count;
  Id initial;  // NONE if the initial string is not a prefix of any string that is read
};
Result search_text(const std::vector<Op>& ops, const Texts& texts, Extent extent, const Poll& is_over);

// The operations that satisfy `fits`, in the order that `Timeline` requires.
template <typename Fits>
std::vector<std::pair<Id, Op>> sorted(const std::vector<Op>& ops, Fits fits) {
  std::vector<std::pair<Rank, Id>> returned, crashed;
  for (Id number = 0; number < ops.size(); ++number) {
    const Op& op = ops[number];
    if (fits(op)) op.end == NEVER ? crashed.emplace_back(op.call, number) : returned.emplace_back(op.end, number);
  }
  std::vector<std::pair<Id, Op>> found;
  found.reserve(returned.size() + crashed.size());
  for (auto* some : {&returned, &crashed}) {
    radix_sort(*some, [](const auto& one) { return one.first; });
    for (const auto& [_, number] : *some) found.emplace_back(number, ops[number]);
  }
  return found;
}

}  // namespace gong::exact
