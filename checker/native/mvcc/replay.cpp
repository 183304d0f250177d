// Applies a log to a store. `checker/mvcc/replay.py` is the reference.
#include <algorithm>
#include <utility>

#include "mvcc/log.hpp"

namespace gong::mvcc {

Replay::Replay(const Records& records, const Log& log, std::span<const Change> awaited)
    : records_(records), log_(log), awaited_(awaited), rows_(records.key_count) {
  statements_.reserve(awaited.size() + records.snapshots.size() + records.segments.size());
  for (Id at = 0; at < std::ssize(awaited); ++at) statements_.push_back({awaited[at].revision, Kind::awaited, at});
  for (Id at = 0; at < std::ssize(records.snapshots); ++at)
    statements_.push_back({records.snapshots[at].revision, Kind::snapshot, at});
  for (Id at = 0; at < std::ssize(records.segments); ++at)
    statements_.push_back({records.segments[at].last, Kind::segment, at});
  std::ranges::sort(statements_);
  applied_.reserve(records.steps.size());
}

std::optional<Mismatch> Replay::advance(const Poll& poll) {
  auto coming = log_.upper_bound(reached_);
  for (; next_ < statements_.size(); ++next_) {
    if (++steps % 1024 == 0) poll();
    const Statement& statement = statements_[next_];
    for (; coming != log_.end() && coming->first <= statement.revision; ++coming)
      apply(records_.writes[coming->second], coming->first);
    reached_ = statement.revision;
    if (auto mismatch = compare(statement)) return mismatch;
  }
  return std::nullopt;
}

void Replay::rewind(Revision revision) {
  for (; !applied_.empty() && applied_.back().revision >= revision; applied_.pop_back())
    store(applied_.back().key, applied_.back().replaced);
  while (next_ > 0 && statements_[next_ - 1].revision >= revision) --next_;
  reached_ = std::min(reached_, revision - 1);
}

void Replay::apply(const Write& write, Revision revision) {
  const auto change = [&](Key key, const Change* step) {
    if (step == nullptr && rows_[key].step == nullptr) return;
    applied_.push_back({revision, key, step == nullptr, rows_[key]});
    store(key, {step, revision});
  };
  for (const Change& step : records_.steps_of(write)) change(step.key, step.value.empty() ? nullptr : &step);
  for (auto keys = present_in(write.cleared); !keys.empty(); keys = present_in(write.cleared))
    change(keys.back(), nullptr);
}

void Replay::store(Key key, Version version) {
  const bool was_present = std::exchange(rows_[key], version).step != nullptr;
  if (was_present == (version.step != nullptr)) return;
  const auto place = std::ranges::lower_bound(present_, key);
  if (was_present)
    present_.erase(place);
  else
    present_.insert(place, key);
}

std::span<const Key> Replay::present_in(Range range) const {
  if (range.start >= range.end) return {};
  return {std::ranges::lower_bound(present_, range.start), std::ranges::lower_bound(present_, range.end)};
}

std::optional<Mismatch> Replay::compare(const Statement& statement) const {
  if (statement.kind == Kind::awaited) return compare(awaited_[statement.index]);
  if (statement.kind == Kind::snapshot) return compare(records_.snapshots[statement.index]);
  return compare(records_.segments[statement.index]);
}

std::optional<Mismatch> Replay::compare(const Change& awaited) const {
  const auto& [key, seen, value, revision] = awaited;
  const auto entry = log_.find(revision);
  if (entry == log_.end()) return Mismatch{revision, 0, {{key, value, revision - 1, revision}}};
  if (records_.makes(records_.writes[entry->second], key, value)) return std::nullopt;
  return Mismatch{revision, revision, {}};
}

std::optional<Mismatch> Replay::compare(const Snapshot& snapshot) const {
  const Revision revision = snapshot.revision;
  const auto present = present_in(snapshot.range);
  const auto expected = present.first(std::min<std::int64_t>(present.size(), snapshot.limit));
  const auto returned = records_.changes(snapshot.rows);
  const auto [key, row] = std::ranges::mismatch(expected, returned, [&](Key key, const Change& row) {
    return key == row.key && rows_[key].revision == row.revision && rows_[key].step->value == row.value;
  });
  if (key != expected.end() && (row == returned.end() || *key < row->key)) {
    const Revision made = rows_[*key].revision;
    return Mismatch{revision, made, {{*key, Value(), made, revision}}};
  }
  if (row != returned.end()) return Mismatch{revision, rows_[row->key].revision, {}};
  if (snapshot.count == kUncounted || snapshot.count == std::ssize(present)) return std::nullopt;
  return miscounted(snapshot, present);
}

// The difference is among the keys beyond the limit. The repairs are for the first few of them.
Mismatch Replay::miscounted(const Snapshot& snapshot, std::span<const Key> present) const {
  constexpr std::size_t kRepairsMax = 16;
  const bool has_surplus = std::ssize(present) > snapshot.count;
  Mismatch mismatch{snapshot.revision, 0, {}};
  const Key first = snapshot.rows.size == 0 ? snapshot.range.start : present[snapshot.rows.size - 1] + 1;
  for (Key key = first; key < snapshot.range.end && mismatch.repairs.size() < kRepairsMax; ++key) {
    if ((rows_[key].step != nullptr) != has_surplus) continue;
    mismatch.repairs.push_back({key, std::nullopt, rows_[key].revision, snapshot.revision});
    if (has_surplus) mismatch.repairs.back().value = Value();
  }
  return mismatch;
}

// Each event is compared with its write elsewhere, so only missing events are left to find.
std::optional<Mismatch> Replay::compare(const Segment& segment) const {
  const auto events = records_.changes(segment.events);
  const auto place = [](const Change& event) { return std::pair(event.revision, event.key); };
  for (auto change = applied_.rbegin(); change != applied_.rend() && change->revision >= segment.first; ++change) {
    const auto& [revision, key, is_delete, replaced] = *change;
    if (!segment.range.contains(key) || std::ranges::binary_search(events, std::pair(revision, key), {}, place))
      continue;
    Mismatch mismatch{segment.last, revision, {}};
    // There is no event if the key was already absent.
    if (is_delete) mismatch.repairs.push_back({key, Value(), replaced.revision, revision - 1});
    return mismatch;
  }
  return std::nullopt;
}

}  // namespace gong::mvcc
