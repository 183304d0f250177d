// Replays an order by the rules of `checker/linearizability/witness.py` and `checker/models/versioned_store.py`.
//
// The Python model tracks all versions that a write with unknown outcome can have made. Here the order names one of
// them, so Python accepts every order that is accepted here.
#include <algorithm>

#include "versioned/versions.hpp"

namespace gong::versioned {

namespace {

struct Entry {
  Word value;
  Version version;
};

}  // namespace

bool Replay::accepts(std::span<const Id> members, std::span<const Placed> order) {
  return is_selection(members, order) && respects_real_time(order) && is_legal(order);
}

// Whether the order has each completed member once, the other members at most once, and nothing else.
bool Replay::is_selection(std::span<const Id> members, std::span<const Placed> order) {
  bool is_valid = true;
  for (const Id i : members) is_expected_[i] = history_.outcome(i) != Outcome::failed;
  for (const Placed& placed : order) {
    if (placed.operation < is_expected_.size() && is_expected_[placed.operation])
      is_expected_[placed.operation] = false;
    else
      is_valid = false;
  }
  for (const Id i : members) {
    if (is_expected_[i] && history_.outcome(i) == Outcome::ok) is_valid = false;
    is_expected_[i] = false;
  }
  return is_valid;
}

bool Replay::respects_real_time(std::span<const Placed> order) const {
  std::int32_t latest_call = -1;
  for (const Placed& placed : order) {
    latest_call = std::max(latest_call, history_.calls[placed.operation]);
    const std::int32_t end = history_.returns[placed.operation];
    if (end >= 0 && end < latest_call) return false;
  }
  return true;
}

bool Replay::is_legal(std::span<const Placed> order) const {
  const auto has_version = [&](const Entry& entry, Word version) {
    if (version == kNull) return entry.version == store_.first;
    return tag_of(version) == Tag::number && payload_of(version) == entry.version;
  };
  HashMap<Word, Entry, HashWord> entries;
  Version latest = store_.first;
  for (const auto [i, chosen] : order) {
    Entry& entry = entries.at(history_.key(i), {history_.initial, store_.first});
    const bool is_known = history_.outcome(i) == Outcome::ok;
    const Word output = history_.output(i);
    Word value = history_.value(i);
    if (history_.verb(i) == Verb::read) {
      const bool is_pair = tag_of(output) == Tag::pair;
      if (!is_known || (!is_pair && output != kNull)) return false;
      if (entry.value != (is_pair ? history_.first(output) : kNull)) return false;
      if (!has_version(entry, is_pair ? history_.second(output) : kNull)) return false;
      continue;
    }
    if (history_.verb(i) == Verb::cas) {
      if (tag_of(value) != Tag::pair) return false;
      const bool says_mismatch = is_known && output == kFalse;
      if (has_version(entry, history_.first(value)) == says_mismatch) return false;
      if (says_mismatch) continue;
      value = history_.second(value);
    } else if (history_.verb(i) != Verb::write) {
      return false;
    }
    if (is_known && tag_of(output) != Tag::number) return false;
    const Version made = is_known ? payload_of(output) : chosen;
    if (made <= (store_.shares_versions ? latest : entry.version)) return false;
    entry = {value, made};
    latest = made;
  }
  return true;
}

}  // namespace gong::versioned
