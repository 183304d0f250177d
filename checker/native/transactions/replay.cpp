// Replays a schedule of transactions. It uses the parsed history, but none of the dependencies.
#include <algorithm>

#include "transactions/inference.hpp"

namespace gong::transactions {

namespace {

class Replay {
 public:
  Replay(const Parsed& parsed, Reads reads)
      : parsed_(parsed),
        reads_(reads),
        states_(parsed.keys.size()),
        installed_(parsed.keys.size()),
        holders_(parsed.keys.size(), kNobody),
        is_written_(parsed.writes.size()) {
    if (parsed.rows) table_.emplace(*parsed.rows);
  }

  // Runs a transaction's micro-operations. Its writes stay invisible to others, and lock their keys.
  bool begin(Id transaction) {
    if (table_ && !explains_scans(transaction)) return false;
    for (const MicroOperation& micro : parsed_.micros_of(transaction)) {
      Id& holder = holders_[micro.key];
      if (micro.is_write()) {
        if (holder != kNobody && holder != transaction) return false;
        holder = transaction;
        states_[micro.key].push_back(micro.first);
        is_written_[micro.first] = true;
      } else if (reads_ != Reads::uncommitted && !explains(micro)) {
        return false;
      }
    }
    return true;
  }

  void commit(Id transaction) {
    for (const MicroOperation& micro : parsed_.micros_of(transaction))
      if (micro.is_write()) holders_[micro.key] = kNobody, installed_[micro.key] = states_[micro.key].size();
  }

  // Whether the appends of ok transactions in a read are a prefix of the final list.
  bool shows_order(const MicroOperation& read) const {
    const std::vector<Id>& state = states_[read.key];
    std::size_t length = 0;
    return std::ranges::all_of(parsed_.result(read), [&](Id append) {
      return !parsed_.is_ok(parsed_.writer(append)) || (length < state.size() && state[length++] == append);
    });
  }

 private:
  // Whether each scan returned exactly the rows that match. The writes go into the table at once.
  bool explains_scans(Id transaction) {
    const auto micros = parsed_.micros_of(transaction);
    Id done = 0;
    const auto write_up_to = [&](Id end) {
      for (; done < end; ++done)
        if (micros[done].is_write()) table_->put(micros[done].key, micros[done].first);
    };
    for (const Scan& scan : parsed_.scans_of(transaction)) {
      write_up_to(scan.start);
      std::vector<Id> matching, returned;
      table_->select(scan, [&](Id write) { matching.push_back(write); });
      for (const MicroOperation& row : micros.subspan(scan.start, scan.rows))
        returned.push_back(parsed_.result(row)[0]);
      std::ranges::sort(matching), std::ranges::sort(returned);
      if (matching != returned) return false;
    }
    write_up_to(static_cast<Id>(micros.size()));
    return true;
  }

  bool explains(const MicroOperation& read) const {
    const std::span<const Id> state = states_[read.key], result = parsed_.result(read);
    const std::size_t visible = holders_[read.key] == read.transaction ? state.size() : installed_[read.key];
    if (!parsed_.has_lists) {
      if (reads_ != Reads::committed) return std::ranges::equal(result, state.first(visible).last(visible > 0));
      if (result.empty()) return true;
      return is_written_[result[0]] && (parsed_.writes[result[0]].is_last || read.version == read.transaction);
    }
    if (result.size() > visible || !std::ranges::equal(result, state.first(result.size()))) return false;
    if (reads_ != Reads::committed) return result.size() == visible;
    return result.empty() || result.size() > installed_[read.key] || parsed_.writes[result.back()].is_last;
  }

  const Parsed& parsed_;
  const Reads reads_;
  std::vector<std::vector<Id>> states_;
  std::vector<std::size_t> installed_;  // how much of each list is committed
  std::vector<Id> holders_;
  std::vector<bool> is_written_;
  std::optional<Table> table_;
};

}  // namespace

bool replays(const Parsed& parsed, const Times& times, std::span<const Id> order, Reads reads, int ordering,
             const Poll& poll) {
  enum Stage : std::uint8_t { kWaiting, kBegun, kCommitted };
  std::vector<Stage> stages(parsed.size(), kWaiting);
  std::unordered_map<Word, Id> latest_begun;  // of each process
  Replay replay(parsed, reads);
  std::int32_t latest_call = 0;
  for (const Id at : order) {
    if (at % 1024 == 0) poll();
    if (stages[at] == kCommitted || !parsed.committed[at]) return false;
    Id& latest = latest_begun.try_emplace(times.processes[at], at).first->second;
    if (stages[at] == kWaiting) {
      if (!replay.begin(at)) return false;
      latest = std::max(latest, at), latest_call = std::max(latest_call, times.calls[at]);
      stages[at] = kBegun;
      if (reads == Reads::snapshot) continue;
    }
    const bool is_overtaken = (ordering > 0 && latest > at) || (ordering > 1 && latest_call > times.returns[at]);
    if (is_overtaken && parsed.is_ok(at)) return false;
    replay.commit(at);
    stages[at] = kCommitted;
  }
  for (Id at = 0; at < parsed.size(); ++at)
    if (stages[at] == kBegun || (stages[at] == kWaiting && parsed.is_ok(at))) return false;
  return reads != Reads::uncommitted || !parsed.has_lists ||
         std::ranges::all_of(parsed.micros,
                             [&](const MicroOperation& m) { return m.is_write() || replay.shows_order(m); });
}

}  // namespace gong::transactions
