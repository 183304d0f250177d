// Validates a log, and counts what the history could show about it.
#include "mvcc/log.hpp"

#include <algorithm>
#include <utility>

namespace gong::mvcc {

namespace {

// Each write has at most one revision, and an acknowledged write has the one that it returned.
bool is_selection(const Records& records, const Log& log) {
  std::vector<bool> is_placed(records.writes.size());
  for (const auto& [revision, at] : log) {
    const Revision returned = records.writes.at(at).returned;
    if (revision < 1 || is_placed[at] || (returned > 0 && returned != revision)) return false;
    is_placed[at] = true;
  }
  for (std::size_t at = 0; at < records.writes.size(); ++at)
    if (records.writes[at].is_certain && !is_placed[at]) return false;
  return true;
}

// The write of each revision made the changes that clients saw, and had started by then.
bool makes_all_changes(const Records& records, const Log& log, const Poll& poll) {
  std::size_t count = 0;
  return std::ranges::all_of(records.shown, [&](const Change& change) {
    if (++count % 1024 == 0) poll();
    const auto entry = log.find(change.revision);
    if (entry == log.end()) return false;
    const Write& write = records.writes[entry->second];
    return records.makes(write, change.key, change.value) && write.call < change.seen;
  });
}

// See `checker/mvcc/real_time.py`.
bool respects_real_time(const Records& records, const Log& log) {
  const RevisionFrontier shown(records.reached, /*with_watches=*/true),
      visible(records.reached, /*with_watches=*/false);
  const auto is_new = [&](const auto& entry) { return entry.first > shown.before(records.writes[entry.second].call); };
  const auto is_stale = [&](const Reached& one) { return one.is_current && one.revision < visible.before(one.call); };
  return std::ranges::all_of(log, is_new) && std::ranges::none_of(records.reached, is_stale);
}

}  // namespace

RevisionFrontier::RevisionFrontier(std::span<const Reached> reached, bool with_watches) {
  highest_.reserve(reached.size());
  for (const Reached& one : reached)
    if (with_watches || !one.is_watch) highest_.emplace_back(one.end, one.revision);
  std::ranges::sort(highest_);
  Revision highest = 0;
  for (auto& [end, revision] : highest_) revision = highest = std::max(highest, revision);
}

Revision RevisionFrontier::before(Time call) const {
  const auto later = std::ranges::lower_bound(highest_, call, {}, &std::pair<Time, Revision>::first);
  return later == highest_.begin() ? 0 : later[-1].second;
}

Time RevisionFrontier::deadline(Revision revision) const {
  const auto first = std::ranges::lower_bound(highest_, revision, {}, &std::pair<Time, Revision>::second);
  return first == highest_.end() ? INT32_MAX : first->first;
}

bool is_valid(const Records& records, const Log& log, bool in_real_time, const Poll& poll) {
  return is_selection(records, log) && makes_all_changes(records, log, poll) &&
         (!in_real_time || respects_real_time(records, log)) && !Replay(records, log, {}).advance(poll);
}

Coverage coverage_of(const Records& records, const Log& log) {
  std::vector<std::pair<Revision, Key>> delivered;
  delivered.reserve(records.coverage.events);
  for (const Segment& segment : records.segments)
    for (const Change& event : records.changes(segment.events)) delivered.emplace_back(event.revision, event.key);
  std::ranges::sort(delivered);
  Coverage coverage = records.coverage;
  const auto share_revision = [](auto one, auto other) { return one.first == other.first && one != other; };
  coverage.has_shared_revisions = std::ranges::adjacent_find(delivered, share_revision) != delivered.end();
  std::vector<Revision> made;
  for (const Write& write : records.writes)
    if (write.is_certain || log.contains(write.returned)) made.push_back(write.returned);
  std::ranges::sort(made);
  made.erase(std::unique(made.begin(), made.end()), made.end());
  coverage.unwatched = std::ranges::count_if(made, [&](Revision revision) {
    return !std::ranges::binary_search(delivered, revision, {}, &std::pair<Revision, Key>::first);
  });
  return coverage;
}

}  // namespace gong::mvcc
