// Encodes one register as the integers that the general search works on. It combines
// checker/linearizability/search/prepare.py and checker/linearizability/search/lowering.py for the built-in register
// models.
//
// Operations with unknown outcome make a search slow, because each may have taken effect at any time or never.
// `reduce` applies two simplifications that do not change the verdict:
//
// - OBSERVED WRITES. Suppose that such an operation is the only write of a value other than the initial one, and that a
//   read or a successful cas needs that value. In every linearization the write precedes that operation, so it took
//   effect before that operation returned. It is therefore treated as having returned just before it. If the write is a
//   cas, the value that it expects is needed by then as well.
// - UNOBSERVED VALUES. All values that no operation needs and no unsuccessful cas expected are merged into one state
//   (checker/linearizability/search/unobserved_states.py has the proof). Writes of such values are then equal, and only
//   their number matters.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include "common/history.hpp"
#include "search/problem.hpp"

namespace gong::registers {

// Numbers the values of one object as states, and its operations as classes.
class Numbering {
 public:
  explicit Numbering(const History& in) : in_(in) { state_of(in.initial); }

  // Takes the operations of one object; returns false if only Python understands one of them.
  bool take(std::span<const std::uint32_t> members) {
    for (const std::uint32_t i : members) {
      const auto index = static_cast<std::int32_t>(i);
      const std::int32_t kind = class_of(i);
      if (kind == kNotOurs) return false;
      if (kind == kIrrelevant) continue;
      const bool is_live = in_.returns[i] >= 0;
      (is_live ? live_ : crashed_)
          .push_back({is_live ? 2 * std::int64_t{in_.returns[i]} + 1 : called(index), index, kind});
    }
    std::sort(live_.begin(), live_.end(), is_earlier);
    std::sort(crashed_.begin(), crashed_.end(), is_earlier);
    return true;
  }

  void reduce() {
    bound_observed_writes();
    merge_unobserved_states();
  }

  search::Input input() const {
    search::Input out;
    out.live_count = static_cast<std::uint32_t>(live_.size());
    for (const auto* members : {&live_, &crashed_})
      for (const Member& member : *members) {
        out.classes.push_back(static_cast<search::Class>(member.kind));
        out.arrivals.push_back(arrival(called(member.index)));
      }
    out.kinds = kinds_;
    out.only_in = only_in_;
    out.targets = targets_;
    return out;
  }

  // The transition function for a cas that found another value. All other transitions are known in advance.
  search::State step(search::State state, search::Class kind) const {
    return missed_[kind] == state ? search::ILLEGAL : state;
  }
  std::int32_t index_of(search::Op op) const {
    return op < live_.size() ? live_[op].index : crashed_[op - live_.size()].index;
  }
  search::Event live_count() const { return static_cast<search::Event>(live_.size()); }
  // Whether the operation really returned, as opposed to being an observed write with unknown outcome.
  bool has_returned(search::Op op) const {
    return op < live_.size() && in_.returns[static_cast<std::size_t>(live_[op].index)] >= 0;
  }

 private:
  static constexpr std::int32_t kNotOurs = -1, kIrrelevant = -2;

  struct Member {
    std::int64_t rank;  // twice the call, or twice the return plus one, which leaves room in between
    std::int32_t index, kind;
  };
  static bool is_earlier(const Member& a, const Member& b) {
    return a.rank != b.rank ? a.rank < b.rank : a.index < b.index;
  }
  struct Key {
    Word first = 0, second = 0;
    std::int32_t what = 0;
    bool operator==(const Key&) const = default;
  };
  struct HashKey {
    std::size_t operator()(const Key& key) const {
      const auto first = mixed(static_cast<std::uint64_t>(key.first));
      return mixed(first ^ static_cast<std::uint64_t>(key.second) * 3) + static_cast<std::size_t>(key.what);
    }
  };
  enum What : std::int32_t { kRead, kWrite, kCas, kMiss };

  std::int64_t called(std::int32_t index) const { return 2 * std::int64_t{in_.calls[static_cast<std::size_t>(index)]}; }

  // The first return that comes after a call.
  search::Event arrival(std::int64_t call) const {
    const auto found =
        std::partition_point(live_.begin(), live_.end(), [call](const Member& member) { return member.rank < call; });
    return static_cast<search::Event>(found - live_.begin());
  }

  search::State state_of(Word word) {
    const auto fresh = static_cast<search::State>(words_.size());
    const search::State state = states_.at(word, fresh);
    if (state == fresh) words_.push_back(word);
    return state;
  }

  std::int32_t class_of(std::size_t i) {
    const bool is_known = in_.outcome(i) == Outcome::ok;
    switch (in_.verb(i)) {
      case Verb::read:
        if (!is_known) return kIrrelevant;  // a read with unknown outcome constrains nothing
        return is_comparable(in_.output(i)) ? observer(in_.output(i)) : kNotOurs;
      case Verb::write:
        if (is_known && in_.reply(i) != Reply::done) return kNotOurs;
        return is_comparable(in_.value(i)) ? write(in_.value(i)) : kNotOurs;
      case Verb::erase: return is_known && in_.output(i) == kFalse ? observer(kNull) : write(kNull);
      case Verb::cas: break;
      default: return kNotOurs;
    }
    if (tag_of(in_.value(i)) != Tag::pair) return kNotOurs;
    const Word old = in_.first(in_.value(i)), made = in_.second(in_.value(i));
    if (!is_comparable(old) || !is_comparable(made)) return kNotOurs;
    const Reply reply = is_known ? in_.reply(i) : Reply::done;
    if (reply == Reply::unclear) return kNotOurs;
    if (reply == Reply::missed) return miss(old);
    if (old == made) return is_known ? observer(old) : kIrrelevant;
    return cas(old, made);
  }
  bool is_comparable(Word word) const { return in_.is_comparable(word); }

  std::int32_t observer(Word word) {
    const search::State state = state_of(word);
    return class_at({word, 0, kRead}, search::Kind::observer, state, state, search::ILLEGAL);
  }
  std::int32_t write(Word word) {
    return class_at({word, 0, kWrite}, search::Kind::overwrite, search::ANYWHERE, state_of(word), search::ILLEGAL);
  }
  std::int32_t cas(Word old, Word made) {
    const search::State from = state_of(old), to = state_of(made);
    return class_at({old, made, kCas}, search::Kind::other, from, to, search::ILLEGAL);
  }
  std::int32_t miss(Word old) {
    return class_at({old, 0, kMiss}, search::Kind::observer, search::ANYWHERE, search::NOT_ASKED, state_of(old));
  }
  std::int32_t class_at(const Key& key, search::Kind kind, search::State only, search::State target,
                        search::State missed) {
    const auto fresh = static_cast<std::int32_t>(kinds_.size());
    const std::int32_t found = classes_.at(key, fresh);
    if (found != fresh) return found;
    kinds_.push_back(static_cast<std::uint8_t>(kind));
    only_in_.push_back(only);
    targets_.push_back(target);
    missed_.push_back(missed);
    return found;
  }

  void bound_observed_writes() {
    constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();
    constexpr std::int32_t nobody = -1, several = -2;
    std::vector<std::int64_t> due(words_.size(), never);     // by state: the time by which it existed
    std::vector<std::int32_t> maker(words_.size(), nobody);  // by state: its only writer, as an index in `crashed_`
    maker[0] = several;
    const auto make = [&](const Member& member, std::int32_t who) {
      const auto kind = static_cast<std::size_t>(member.kind);
      if (kinds_[kind] == static_cast<std::uint8_t>(search::Kind::observer)) return;
      std::int32_t& known = maker[static_cast<std::size_t>(targets_[kind])];
      known = known == nobody ? who : several;
    };
    for (const Member& member : live_) {
      make(member, several);
      const search::State need = only_in_[static_cast<std::size_t>(member.kind)];
      if (need < 0) continue;
      std::int64_t& first = due[static_cast<std::size_t>(need)];
      first = std::min(first, member.rank);
    }
    for (std::size_t i = 0; i < crashed_.size(); ++i) make(crashed_[i], static_cast<std::int32_t>(i));
    for (std::size_t state = 0; state < due.size(); ++state)
      for (std::size_t made = state; due[made] != never && maker[made] >= 0;) {
        const auto who = static_cast<std::size_t>(maker[made]);
        const search::State need = only_in_[static_cast<std::size_t>(crashed_[who].kind)];
        if (need < 0 || due[static_cast<std::size_t>(need)] <= due[made]) break;
        due[static_cast<std::size_t>(need)] = due[made];
        made = static_cast<std::size_t>(need);
      }
    std::vector<Member> open;
    for (std::size_t i = 0; i < crashed_.size(); ++i) {
      Member member = crashed_[i];
      const auto made = static_cast<std::size_t>(targets_[static_cast<std::size_t>(member.kind)]);
      const bool is_seen = maker[made] == static_cast<std::int32_t>(i) && due[made] != never;
      // A read that returned before the write was called is a violation, which the search will find.
      if (!is_seen || due[made] < member.rank) {
        open.push_back(member);
        continue;
      }
      member.rank = due[made] - 1;
      live_.push_back(member);
    }
    crashed_.swap(open);
    std::sort(live_.begin(), live_.end(), is_earlier);
  }

  void merge_unobserved_states() {
    std::vector<bool> is_seen(words_.size(), false);
    bool has_misses = false;  // without misses, the search already treats unneeded values as dead
    for (std::size_t kind = 0; kind < kinds_.size(); ++kind) {
      has_misses = has_misses || missed_[kind] >= 0;
      for (const search::State state : {only_in_[kind], missed_[kind]})
        if (state >= 0) is_seen[static_cast<std::size_t>(state)] = true;
    }
    const auto one = std::find(is_seen.begin(), is_seen.end(), false) - is_seen.begin();
    if (!has_misses) return;
    for (search::State& target : targets_)
      if (target >= 0 && !is_seen[static_cast<std::size_t>(target)]) target = static_cast<search::State>(one);
  }

  const History& in_;
  std::vector<Member> live_, crashed_;  // by return; by call
  HashMap<Word, search::State, HashWord> states_;
  std::vector<Word> words_;  // by state
  HashMap<Key, std::int32_t, HashKey> classes_;
  std::vector<std::uint8_t> kinds_;  // by class, like the three vectors below
  std::vector<search::State> only_in_, targets_, missed_;
};

}  // namespace gong::registers
