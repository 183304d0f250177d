// The exact search for sets with `read`, where elements are added and removed repeatedly.
//
// The contents depend only on which operations took effect, so a configuration is a moment (`exact/depth_first.hpp`).
//
// EACH ELEMENT ALONE. Project the history onto one element. A read then only says whether that element was present, and
// any order of the whole history is an order of the projection. For one element, it suffices to do as little as
// possible and to apply the change that returns first (`checker/linearizability/specialized/toggles.py` has the proof).
// One pass therefore shows whether the pending and later changes can explain all remaining observations of the element.
// If they cannot, the configuration has no continuation. Only the element that a move changed needs this check.
#include <algorithm>
#include <bit>
#include <unordered_map>

#include "exact/depth_first.hpp"

namespace gong::exact {

namespace {

Content bit(Item element) { return Content{1} << element; }

// An element with this many spare changes is not checked, because each one used would cost a pass to the end.
constexpr Id PLENTY = 16;

// What an operation means in the projection onto one element.
enum class ElementEffect : std::uint8_t { comes, goes, is_there, is_absent, nothing };

// The projection onto one element, from some moment on. Operations are numbered by return, and each of the next `BITS`
// operations has a bit.
class Projection {
 public:
  static constexpr Id WORDS = 4;
  static constexpr Id BITS = 64 * WORDS;

  // The remaining operations, except for spare changes, which need not take effect. More spare changes are never worse.
  struct State {
    bool is_there;
    std::array<std::array<Content, WORDS>, 4> pending;  // by sight
    bool operator==(const State&) const = default;
  };
  using Spare = std::array<Id, 2>;

  Projection(bool is_there, Spare spare) : state_{is_there, {}}, spare_(spare) {}

  [[nodiscard]] const State& state() const { return state_; }
  [[nodiscard]] const Spare& spare() const { return spare_; }

  // Records a call. An operation that returns long after `now` is treated as if it never returned.
  void call(ElementEffect element_effect, Id place, Id now) {
    const auto side = static_cast<std::size_t>(element_effect);
    const bool is_near = place / 64 < now / 64 + WORDS;
    if (element_effect == ElementEffect::comes || element_effect == ElementEffect::goes) {
      if (!is_near) {
        ++spare_[side];
        return;
      }
    } else if (!is_near || (element_effect == ElementEffect::is_there) == state_.is_there) {
      return;
    }
    word(side, place) |= one(place);
  }

  // Whether an operation that returns now can have had its effect.
  bool settle(ElementEffect element_effect, Id place) {
    if ((word(static_cast<std::size_t>(element_effect), place) & one(place)) == 0) return true;
    const ElementEffect undone = state_.is_there ? ElementEffect::comes : ElementEffect::goes;
    return (element_effect != undone || flip(place)) && flip(place);
  }

 private:
  static Content one(Id place) { return Content{1} << (place % 64); }
  Content& word(std::size_t side, Id place) { return state_.pending[side][place / 64 % WORDS]; }

  // Applies the change that returns first. Returns false if none is available.
  bool flip(Id now) {
    const std::size_t side = state_.is_there ? 1 : 0;
    Id at = now;
    while (at < now + BITS && word(side, at) == 0) at += 64;
    if (at < now + BITS) {
      word(side, at) &= word(side, at) - 1;
    } else if (spare_[side] > 0) {
      --spare_[side];
    } else {
      return false;
    }
    state_.is_there = !state_.is_there;
    state_.pending[state_.is_there ? 2 : 3] = {};
    return true;
  }

  State state_;
  Spare spare_;
};

// Caches whether the projection onto an element has a continuation, by position and remaining operations. Different
// paths soon converge.
class ContinuationCache {
 public:
  // Called once every 64 operations. Returns 1 if there is a continuation, 0 if there is none, and -1 if that is
  // unknown.
  int find(Item element, Id place, const Projection& projection) {
    auto& known = known_[{element, place, projection.state()}];
    for (const auto& [spare, is_good] : known) {
      const bool has_more = projection.spare()[0] >= spare[0] && projection.spare()[1] >= spare[1];
      const bool has_less = projection.spare()[0] <= spare[0] && projection.spare()[1] <= spare[1];
      if (is_good ? has_more : has_less) return is_good ? 1 : 0;
    }
    asked_.emplace_back(&known, projection.spare());
    return -1;
  }

  // Stores the answer for all queries to which `find` returned -1.
  bool learn(bool is_good) {
    for (const auto& [known, spare] : asked_) known->emplace_back(spare, is_good);
    asked_.clear();
    return is_good;
  }

 private:
  struct Key {
    Item element;
    Id place;
    Projection::State state;
    bool operator==(const Key&) const = default;
  };
  struct KeyHash {
    std::size_t operator()(const Key& key) const {
      std::size_t hash = mix(static_cast<std::size_t>(key.element), key.place);
      hash = mix(hash, key.state.is_there ? 1 : 0);
      for (const auto& words : key.state.pending)
        for (const Content word : words) hash = mix(hash, word);
      return hash;
    }
  };
  using Known = std::vector<std::pair<Projection::Spare, bool>>;

  std::unordered_map<Key, Known, KeyHash> known_;  // pointers to its values stay valid
  std::vector<std::pair<Known*, Projection::Spare>> asked_;
};

class Elements {
 public:
  using State = Content;

  Elements(Timeline& timeline, const std::vector<Content>& contents, Item elements)
      : timeline_(timeline), contents_(contents), uses_(static_cast<std::size_t>(elements)) {
    for (Item element = 0; element < elements; ++element) list_uses(element);
  }

  bool can_begin(Content initial) {
    for (Item element = 0; element < static_cast<Item>(uses_.size()); ++element)
      if (!has_continuation({}, element, initial)) return false;
    return true;
  }

  [[nodiscard]] bool is_seen(const Op& op, Content there) const {
    if (op.role == Role::read) return contents_[static_cast<std::size_t>(op.item)] == there;
    return (op.role == Role::look && (there & bit(op.item)) != 0) ||
           (op.role == Role::miss && (there & bit(op.item)) == 0);
  }

  [[nodiscard]] Content after(const Op& op, Content there) const { return there ^ bit(op.item); }

  void count(Move move, int more) {
    const Op& op = timeline_.op(move.op);
    uses_[static_cast<std::size_t>(op.item)].used[op.role == Role::insert ? 0 : 1] += static_cast<Id>(more);
  }

  std::vector<Move> steps(const Moment& moment, Content there) {
    std::vector<Move> moves;
    timeline_.moves(
        moment, NEVER, NEVER,
        [&](const Op& op) {
          return (op.role == Role::insert && (there & bit(op.item)) == 0) ||
                 (op.role == Role::take && (there & bit(op.item)) != 0);
        },
        [&](Move move) { moves.push_back(move); });
    std::vector<std::pair<int, Move>> ranked;
    for (const Move& move : moves) ranked.emplace_back(score_change(moment, there, timeline_.op(move.op).item), move);
    std::stable_sort(ranked.begin(), ranked.end(),
                     [](const auto& one, const auto& other) { return one.first < other.first; });
    moves.clear();
    for (const auto& [_, move] : ranked) moves.push_back(move);
    return moves;
  }

  bool may_lead_on(Move move, const Moment& after, Content there) {
    if (move.group != NONE) count(move, 1);
    const bool may = has_continuation(after, timeline_.op(move.op).item, there);
    if (move.group != NONE) count(move, -1);
    return may;
  }

 private:
  struct Call {
    Rank call;
    Id place;  // the index in `returns`, or NONE if the operation never returned
    ElementEffect element_effect;
  };
  struct Uses {
    std::vector<Id> returns;  // operations that returned
    std::vector<Call> calls;
    std::array<std::vector<Rank>, 2> crashed;  // calls of changes that never returned
    std::array<Id, 2> used{};                  // how many of them have taken effect
  };

  [[nodiscard]] ElementEffect element_effect(const Op& op, Item element) const {
    if (op.role == Role::read)
      return contents_[static_cast<std::size_t>(op.item)] & bit(element) ? ElementEffect::is_there
                                                                         : ElementEffect::is_absent;
    if (op.item != element) return ElementEffect::nothing;
    switch (op.role) {
      case Role::insert: return ElementEffect::comes;
      case Role::take: return ElementEffect::goes;
      case Role::look: return ElementEffect::is_there;
      default: return ElementEffect::is_absent;
    }
  }

  void list_uses(Item element) {
    Uses& uses = uses_[static_cast<std::size_t>(element)];
    for (Id number = 0; number < timeline_.count(); ++number) {
      const Op& op = timeline_.op(number);
      const ElementEffect seen = element_effect(op, element);
      if (seen == ElementEffect::nothing) continue;
      if (op.end == NEVER) {
        uses.crashed[static_cast<std::size_t>(seen)].push_back(op.call);
        uses.calls.push_back({op.call, NONE, seen});
      } else {
        uses.calls.push_back({op.call, static_cast<Id>(uses.returns.size()), seen});
        uses.returns.push_back(number);
      }
    }
    std::sort(uses.calls.begin(), uses.calls.end(),
              [](const Call& one, const Call& other) { return one.call < other.call; });
  }

  // Whether the projection onto the element has a continuation.
  bool has_continuation(const Moment& moment, Item element, Content there) {
    if (timeline_.is_over(moment)) return true;
    const Uses& uses = uses_[static_cast<std::size_t>(element)];
    const Rank now = timeline_.limit(moment);
    const auto crashed = [&](std::size_t side) {
      const auto& calls = uses.crashed[side];
      const auto called = std::lower_bound(calls.begin(), calls.end(), now) - calls.begin();
      return static_cast<Id>(called) - uses.used[side];
    };
    if (std::min(crashed(0), crashed(1)) >= PLENTY) return true;
    Projection projection((there & bit(element)) != 0, {crashed(0), crashed(1)});
    const auto begin = static_cast<Id>(std::lower_bound(uses.returns.begin(), uses.returns.end(), moment.event) -
                                       uses.returns.begin());
    Id place = begin;
    timeline_.pending(moment, [&](Id number) {
      const ElementEffect seen = element_effect(timeline_.op(number), element);
      if (seen == ElementEffect::nothing) return;
      while (uses.returns[place] < number) ++place;
      projection.call(seen, place, begin);
    });
    auto call = std::lower_bound(uses.calls.begin(), uses.calls.end(), now,
                                 [](const Call& one, Rank rank) { return one.call < rank; });
    for (Id at = begin; at < uses.returns.size(); ++at) {
      const Op& op = timeline_.op(uses.returns[at]);
      for (; call != uses.calls.end() && call->call < op.end; ++call)
        projection.call(call->element_effect, call->place, at);
      if (at % 64 == 0) {  // at this point, every path has seen the same calls
        const int known = prospects_.find(element, at, projection);
        if (known >= 0) return prospects_.learn(known == 1);
      }
      if (!projection.settle(element_effect(op, element), at)) return prospects_.learn(false);
    }
    return prospects_.learn(true);
  }

  // Scores a change of the element by how much it helps the next operation to return, and the other pending reads.
  [[nodiscard]] int score_change(const Moment& moment, Content there, Item element) const {
    const Op& due = timeline_.op(moment.event);
    const Content wrong =
        due.role == Role::read ? contents_[static_cast<std::size_t>(due.item)] ^ there : bit(due.item);
    int found = wrong & bit(element) ? 1'000 : 0;
    timeline_.pending(moment, [&](Id number) {
      const Op& op = timeline_.op(number);
      if (op.role != Role::read) return;
      const Content missing = contents_[static_cast<std::size_t>(op.item)] ^ there;
      if ((missing & bit(element)) == 0) return;
      const int distance = std::popcount(missing);
      if (distance == 1) found += 2'000;
      if ((missing & ~wrong) == 0) found += 100 / distance;
    });
    return found;
  }

  Timeline& timeline_;
  const std::vector<Content>& contents_;
  std::vector<Uses> uses_;  // by element
  ContinuationCache prospects_;
};

}  // namespace

Result search_set(const std::vector<Op>& ops, const std::vector<Content>& contents, Content initial, Item elements,
                  const Poll& is_over) {
  Timeline timeline(sorted(ops, [](const Op&) { return true; }));
  if (!timeline.fits()) return {};
  Elements object(timeline, contents, elements);
  if (!object.can_begin(initial)) return {Status::stuck, {}, NONE};
  return DepthFirstSearch(timeline, object, is_over).run(initial);
}

}  // namespace gong::exact
