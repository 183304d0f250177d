// Builds the order of one object from its versions. `checker/linearizability/versioned/order.py` does the same, and
// explains how.
#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <tuple>

#include "versioned/versions.hpp"

namespace gong::versioned {

namespace {

using Time = std::int32_t;

constexpr Id NOBODY = std::numeric_limits<Id>::max();
constexpr Version NEVER = std::numeric_limits<Version>::max();
// Stands for the version that a put expects.
constexpr Version UNCONDITIONAL = std::numeric_limits<Version>::min();
// The value of a version that is known only because a cas found it. No operation has this word.
constexpr Word ANY = kAbsent;

enum class Kind : std::uint8_t { read, mismatch, write, unknown_write };

struct Op {
  Id index;
  Kind kind;
  Time call, end;
  Word key, value;   // the value is the one that was written or read
  Version expected;  // by a cas
  Version least;     // the lowest position that the object can have after the operation
  Version position = 0;
};

// What is known about a version.
struct Claim {
  Word key, value;
  Id writer = NOBODY;
};

// Returns the operations in the order of their calls, without the reads whose outcome is unknown.
std::optional<std::vector<Op>> lower(const History& history, Version first, std::span<const Id> members) {
  const auto is_version = [](Word word) { return word == kNull || tag_of(word) == Tag::number; };
  const auto version_of = [&](Word word) { return word == kNull ? first : payload_of(word); };
  std::vector<Op> ops;
  ops.reserve(members.size());
  for (const Id i : members) {
    const Verb verb = history.verb(i);
    const bool is_known = history.outcome(i) == Outcome::ok;
    const Word argument = history.value(i), output = history.output(i);
    Op op{i, Kind::write, history.calls[i], history.returns[i], history.key(i), argument, UNCONDITIONAL, first};
    if (verb == Verb::cas) {
      if (tag_of(argument) != Tag::pair || !is_version(history.first(argument))) return std::nullopt;
      op.expected = version_of(history.first(argument));
      op.value = history.second(argument);
    } else if (verb != Verb::read && verb != Verb::write) {
      return std::nullopt;
    }
    if (verb == Verb::read) {
      if (!is_known) continue;
      op.kind = Kind::read;
      op.value = kNull;
      if (output != kNull) {
        if (tag_of(output) != Tag::pair || !is_version(history.second(output))) return std::nullopt;
        op.value = history.first(output);
        op.least = version_of(history.second(output));
      }
    } else if (!is_known) {
      op.kind = Kind::unknown_write;
    } else if (verb == Verb::cas && output == kFalse) {
      op.kind = Kind::mismatch;
    } else if (tag_of(output) == Tag::number && payload_of(output) > first) {
      op.least = payload_of(output);
    } else {
      return std::nullopt;
    }
    ops.push_back(op);
  }
  if (!std::ranges::is_sorted(ops, {}, &Op::call)) std::ranges::sort(ops, {}, &Op::call);
  return ops;
}

// An `Id` in this class is a place in `ops_`. Each step returns false if there is no order, or if the time is up.
class Builder {
 public:
  Builder(std::vector<Op> ops, Version first, const Poll& is_over)
      : ops_(std::move(ops)), first_(first), is_over_(is_over) {}

  std::optional<std::vector<Placed>> build() {
    if (!index() || !find_writers() || !sweep()) return std::nullopt;
    std::vector<std::pair<Version, Id>> observers;
    for (Id id = 0; id < ops_.size(); ++id)
      if (ops_[id].kind == Kind::read || ops_[id].kind == Kind::mismatch) observers.emplace_back(ops_[id].position, id);
    std::ranges::sort(observers);
    std::vector<Placed> order;
    auto next = observers.begin();
    const auto observe_below = [&](Version version) {
      for (; next != observers.end() && next->first < version; ++next) order.push_back({ops_[next->second].index, 0});
    };
    for (const auto& [version, claim] : claims_) {
      observe_below(version);
      order.push_back({ops_[claim.writer].index, version});
    }
    observe_below(NEVER);
    return order;
  }

 private:
  bool index() {
    for (Id id = 0; id < ops_.size(); ++id) {
      if (is_over_()) return false;
      const Op& op = ops_[id];
      const bool is_cas = op.expected != UNCONDITIONAL;
      if (op.kind == Kind::unknown_write) {
        for (const Word value : {op.value, ANY}) {
          unused_.emplace(op.key, op.expected, value, id);
          if (is_cas) expectations_.emplace(op.key, value, op.expected);
        }
        continue;
      }
      by_return_.push_back(id);
      if (op.kind == Kind::mismatch) continue;
      if (is_cas && !claim(op.expected, {op.key, ANY})) return false;
      if (!claim(op.least, {op.key, op.value, op.kind == Kind::write ? id : NOBODY})) return false;
    }
    std::ranges::sort(by_return_, {}, [&](Id id) { return ops_[id].end; });
    return true;
  }

  // Records a claim. Returns false if it contradicts an earlier one.
  bool claim(Version version, const Claim& fresh) {
    if (version == first_) return true;
    const auto [place, is_new] = claims_.try_emplace(version, fresh);
    if (is_new) return of_key_.emplace(fresh.key, version).second;
    Claim& known = place->second;
    if (known.value == ANY) known.value = fresh.value;
    if (known.writer == NOBODY) known.writer = fresh.writer;
    return known.key == fresh.key && (fresh.value == ANY || fresh.value == known.value) &&
           (fresh.writer == NOBODY || fresh.writer == known.writer);
  }

  [[nodiscard]] Version next_on(Word key, Version version) const {
    const auto next = of_key_.upper_bound({key, version});
    return next != of_key_.end() && next->first == key ? next->second : NEVER;
  }

  [[nodiscard]] Version previous_on(Word key, Version version) const {
    auto previous = of_key_.lower_bound({key, version});
    return previous != of_key_.begin() && (--previous)->first == key ? previous->second : first_;
  }

  [[nodiscard]] Id called_until(Time time) const {
    return static_cast<Id>(std::ranges::upper_bound(ops_, time, {}, &Op::call) - ops_.begin());
  }

  // Returns the earliest or the latest unused write of this kind that was called by the deadline, or `NOBODY`.
  [[nodiscard]] Id candidate(Word key, Version expected, Word value, Time deadline, bool earliest) const {
    const auto begin = unused_.lower_bound({key, expected, value, 0});
    const auto end = unused_.lower_bound({key, expected, value, called_until(deadline)});
    return begin == end ? NOBODY : std::get<3>(earliest ? *begin : *std::prev(end));
  }

  void use(Id write, Version version) {
    const Op& op = ops_[write];
    for (const Word value : {op.value, ANY}) unused_.erase({op.key, op.expected, value, write});
    claims_.at(version).writer = write;
  }

  // Returns the likely position after an operation. A failed cas suggests the next version.
  [[nodiscard]] Version suggested_by(const Op& op) const {
    const Version following = op.kind == Kind::mismatch ? next_on(op.key, op.expected) : NEVER;
    return following == NEVER ? op.least : following;
  }

  // Returns the versions that the writer of `version` can have expected, the most plausible first.
  [[nodiscard]] std::vector<Version> bases_of(Version version, Word key, Word value) const {
    std::vector<Version> bases{previous_on(key, version), UNCONDITIONAL};
    const std::tuple end{key, value, version};
    for (auto at = expectations_.upper_bound({key, value, bases[0]}); at != expectations_.end() && *at < end; ++at)
      if (!claims_.contains(std::get<2>(*at))) bases.push_back(std::get<2>(*at));
    return bases;
  }

  // Chooses a write for each version without one, first for the versions whose value is known.
  bool find_writers() {
    std::set<std::pair<bool, Version>> wanted;
    for (const auto& [version, claim] : claims_)
      if (claim.writer == NOBODY) wanted.emplace(claim.value == ANY, version);
    if (wanted.empty()) return true;
    std::vector<Version> reached, suggested;  // the highest position after each return
    for (const Id id : by_return_) {
      reached.push_back(std::max(reached.empty() ? first_ : reached.back(), ops_[id].least));
      suggested.push_back(std::max(suggested.empty() ? first_ : suggested.back(), suggested_by(ops_[id])));
    }
    while (!wanted.empty()) {
      if (is_over_()) return false;
      const Version version = wanted.extract(wanted.begin()).value().second;
      const Claim unwritten = claims_.at(version);
      const std::vector<Version> bases = bases_of(version, unwritten.key, unwritten.value);
      const auto find = [&](const std::vector<Version>& positions, bool earliest) {
        const std::size_t proof = std::ranges::lower_bound(positions, version) - positions.begin();
        const Time deadline = ops_[by_return_[std::min(proof, by_return_.size() - 1)]].end;
        for (const Version base : bases)
          if (const Id id = candidate(unwritten.key, base, unwritten.value, deadline, earliest); id != NOBODY)
            return id;
        return NOBODY;
      };
      // The latest write that is early enough leaves the earlier ones for other versions.
      Id write = find(suggested, /*earliest=*/false);
      if (write == NOBODY) write = find(reached, /*earliest=*/unwritten.value == ANY);
      if (write == NOBODY) return false;
      use(write, version);
      if (const Version expected = ops_[write].expected; expected != UNCONDITIONAL && expected != bases[0]) {
        if (!claim(expected, {unwritten.key, ANY})) return false;
        wanted.emplace(true, expected);
      }
    }
    return true;
  }

  // Gives each operation its position, in the order of time.
  bool sweep() {
    std::vector<Version> limits(ops_.size(), NEVER);  // a version that cannot exist yet when each takes effect
    for (const auto& [version, claim] : claims_) limits[claim.writer] = version;
    lowest_limits_.assign(ops_.size() + 1, NEVER);
    for (std::size_t id = ops_.size(); id-- > 0;) {
      if (ops_[id].kind == Kind::read) limits[id] = next_on(ops_[id].key, ops_[id].least);
      lowest_limits_[id] = std::min(lowest_limits_[id + 1], limits[id]);
    }
    Version floor = first_;
    auto returning = by_return_.begin();
    const auto return_before = [&](Time time) {
      for (; returning != by_return_.end() && ops_[*returning].end < time; ++returning) {
        Op& op = ops_[*returning];
        if (op.kind == Kind::mismatch && !wait_for_replacement(op)) return false;
        floor = std::max(floor, op.position);
      }
      return true;
    };
    for (Id id = 0; id < ops_.size(); ++id) {
      Op& op = ops_[id];
      if (is_over_() || !return_before(op.call) || floor >= limits[id]) return false;
      op.position = std::max(floor, op.least);
      if (op.kind == Kind::read) last_seen_[{op.key, op.least}] = op.position;
    }
    return return_before(std::numeric_limits<Time>::max());
  }

  // Moves a failed cas after a write that replaced its version in time, if the key has had that version.
  bool wait_for_replacement(Op& cas) {
    if (cas.position < cas.expected) return true;
    if (cas.expected != first_ && !of_key_.contains({cas.key, cas.expected})) return true;
    const Version limit = lowest_limits_[called_until(cas.end)];
    Version replacement = next_on(cas.key, cas.expected);
    if (replacement >= limit) replacement = guess_replacement(cas, limit);
    cas.position = std::max(cas.position, replacement);
    return replacement != NEVER;
  }

  // Gives a write with unknown outcome a new version below `limit`, and returns that version or `NEVER`.
  Version guess_replacement(const Op& cas, Version limit) {
    const auto read = last_seen_.find({cas.key, cas.expected});
    const Version seen = read == last_seen_.end() ? cas.expected : read->second;
    for (const Version base : {cas.expected, UNCONDITIONAL}) {
      const Id write = candidate(cas.key, base, ANY, cas.end, /*earliest=*/true);
      if (write == NOBODY) continue;
      Version version = std::max(seen, ops_[write].position) + 1;
      while (version < limit && claims_.contains(version)) ++version;
      if (version >= limit || !claim(version, {cas.key, ANY})) continue;
      use(write, version);
      return version;
    }
    return NEVER;
  }

  std::vector<Op> ops_;
  const Version first_;
  const Poll& is_over_;
  std::vector<Id> by_return_;  // the completed operations
  std::map<Version, Claim> claims_;
  std::set<std::pair<Word, Version>> of_key_;  // the claimed versions, by key
  // The unused writes with unknown outcome, by key, expected version and value. Each is also listed under `ANY`.
  std::set<std::tuple<Word, Version, Word, Id>> unused_;
  std::set<std::tuple<Word, Word, Version>> expectations_;  // the versions that they expected, by key and value
  std::map<std::pair<Word, Version>, Version> last_seen_;   // the highest position of a read, by key and version
  std::vector<Version> lowest_limits_;                      // the lowest limit from each operation on
};

}  // namespace

std::optional<std::vector<Placed>> find_order(const History& history, Store store, std::span<const Id> members,
                                              const Poll& is_over) {
  auto ops = lower(history, store.first, members);
  if (!ops) return std::nullopt;
  return Builder(std::move(*ops), store.first, is_over).build();
}

}  // namespace gong::versioned
