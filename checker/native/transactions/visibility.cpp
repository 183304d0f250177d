// Monotonic atomic view, read atomic and causal consistency. `checker/transactions/visibility.py` is the reference, and
// explains the method. Only the causal past is computed differently here: with vector clocks instead of bit sets.
#include <algorithm>
#include <array>
#include <utility>

#include "transactions/inference.hpp"

namespace gong::transactions {

namespace {

// The number of sessions in one pass. Their clocks fill a cache line, and memory does not grow with the sessions.
constexpr Id kSessionsPerPass = 16;

class Visibility {
 public:
  Visibility(const Parsed& parsed, const Times& times, const Inferred& known, int ordering, const Poll& poll)
      : parsed_(parsed),
        times_(times),
        poll_(poll),
        known_{known.graph, kWw | kWr | kOrderingKinds[ordering]},
        causes_(parsed.size()) {
    std::vector<Id> roots;
    std::ranges::copy_if(known.roots, std::back_inserter(roots),
                         [&](Id at) { return at < parsed.size() && parsed.committed[at]; });
    sorted_ = components(known_, roots, poll);
  }

  // A writer that a transaction observed is visible to its later reads, or with `is_atomic` to all of them.
  void force_observed(bool is_atomic) {
    std::vector<Id> observer(parsed_.size(), kNobody), earlier_read;
    std::vector<std::pair<Id, Id>> last_read(parsed_.keys.size(), {kNobody, kNobody});  // a transaction and a position
    for (Id reader = 0; reader < parsed_.size(); ++reader) {
      if (reader % 256 == 0) poll_();
      if (reader + 1 < parsed_.size()) prefetch_writers(reader + 1);
      const auto micros = parsed_.micros_of(reader);
      const auto last_of = [&](Id key) { return last_read[key].first == reader ? last_read[key].second : kNobody; };
      earlier_read.resize(micros.size());
      for (Id at = 0; at < std::ssize(micros); ++at)
        if (!micros[at].is_write())
          earlier_read[at] = last_of(micros[at].key), last_read[micros[at].key] = {reader, at};
      // Going through the shorter of the two transactions keeps one that loads all keys from making this quadratic.
      const auto force_reads = [&](Id visible, Id first) {
        if (parsed_.micros_of(visible).size() > 16 * micros.size()) {
          for (const MicroOperation& read : micros.subspan(first))
            if (!read.is_write() && has_written(visible, read.key)) force(visible, read);
          return;
        }
        for (const MicroOperation& other : parsed_.micros_of(visible))
          for (Id at = last_of(other.key); at >= first && other.is_write(); at = earlier_read[at])
            force(visible, micros[at]);
      };
      observer[reader] = reader;
      for (Id at = 0; at < std::ssize(micros); ++at)
        parsed_.for_each_writer(micros[at], [&](Id writer) {
          if (std::exchange(observer[writer], reader) != reader) force_reads(writer, is_atomic ? 0 : at + 1);
        });
    }
  }

  // The earlier transactions of a session are visible.
  void force_sessions() {
    std::vector<std::pair<Id, Id>> latest(parsed_.keys.size(), {kNobody, kNobody});  // a session and its last writer
    for (const auto& session : sessions()) {
      poll_();
      for (const Id transaction : session) {
        for (const MicroOperation& micro : parsed_.micros_of(transaction)) {
          if (micro.is_write())
            latest[micro.key] = {session[0], transaction};
          else if (latest[micro.key].first == session[0])
            force(latest[micro.key].second, micro);
        }
      }
    }
  }

  // The whole causal past is visible. Of each session's writes to a key, only the latest in that past matters.
  // Returns false at once if that would take too many steps.
  bool force_causal_past(std::int64_t steps_max) {
    const auto all = sessions();
    find_causes();
    if (std::ssize(all) * std::ssize(causes_.edges) > steps_max) return false;
    for (std::size_t first = 0; first < all.size() && !contradicted_; first += kSessionsPerPass)
      force_causal_past(std::span(all).subspan(first, std::min<std::size_t>(kSessionsPerPass, all.size() - first)));
    return true;
  }

  Attempt result() {
    if (contradicted_) return {.cycles = {missed(*contradicted_, kNobody)}};
    const auto is_backward = [&](const Forced& one) { return sorted_.of[one.visible] > sorted_.of[one.writer]; };
    if (std::ranges::none_of(forced_, is_backward)) return {sorted_.order};
    const Graph graph = whole_graph();
    const View view{graph, ~0U};
    const Components found = components(view, sorted_.order, poll_);
    if (found.is_acyclic) return {found.order};
    std::vector<Edge> starts;
    for (const Forced& one : forced_)
      if (is_backward(one) && found.of[one.visible] == found.of[one.writer]) starts.push_back(edge_of(one));
    const std::vector<Edge> cycle = short_cycle(view, found.of, starts, poll_);
    Attempt proof;
    for (const Edge& edge : cycle) {
      poll_();
      const auto is_reason = [&](const Forced& one) {
        return one.visible == edge.source && one.writer == edge.target && one.key == edge.key;
      };
      if (edge.kind == kWw) proof.cycles.push_back(missed(*std::ranges::find_if(forced_, is_reason), edge.target));
    }
    proof.cycles.push_back(cycle);
    return proof;
  }

 private:
  struct Forced {
    Id visible, writer, key, reader;
  };
  // For each session of a pass, one more than the number of its latest transaction in a causal past.
  using Clock = std::array<Id, kSessionsPerPass>;

  void prefetch_writers(Id reader) const {
    for (const MicroOperation& micro : parsed_.micros_of(reader)) {
      if (micro.version == kNobody) continue;
      const auto written = parsed_.micros_of(micro.version);
      prefetch(written.data(), written.size_bytes());
    }
  }

  // Only causal consistency and the proof of a violation need the causes.
  void find_causes() {
    if (!causes_.first.empty()) return;
    std::vector<Id> observer(parsed_.size(), kNobody);
    for (Id reader = 0; reader < parsed_.size(); ++reader) {
      if (reader % 1024 == 0) poll_();
      observer[reader] = reader;
      for (const MicroOperation& micro : parsed_.micros_of(reader))
        parsed_.for_each_writer(micro, [&](Id writer) {
          if (std::exchange(observer[writer], reader) != reader) causes_.add({writer, reader, kWr, micro.key});
        });
      for (const Edge& edge : known_.graph.into(reader))
        if (edge.kind & known_.kinds & kProcess) causes_.add(edge);
    }
    causes_.close();
  }

  // The known dependencies, and the forced orders.
  Graph whole_graph() const {
    Graph graph(parsed_.size());
    graph.edges.reserve(known_.graph.edges.size() + forced_.size());
    std::ranges::copy_if(known_.graph.edges, std::back_inserter(graph.edges),
                         [&](const Edge& edge) { return known_.has(edge); });
    for (const Forced& one : forced_) graph.add(edge_of(one));
    graph.close();
    return graph;
  }

  static Edge edge_of(const Forced& one) { return {one.visible, one.writer, kWw, one.key, one.visible}; }

  bool has_written(Id transaction, Id key) const {
    const auto writes = parsed_.writes.begin();
    return std::ranges::binary_search(writes + parsed_.keys[key].first_write, writes + parsed_.keys[key].end_write,
                                      transaction, {}, &Write::transaction);
  }

  void force(Id visible, const MicroOperation& read) {
    const Forced one{visible, read.version, read.key, read.transaction};
    if (contradicted_ || one.writer == visible || one.writer == one.reader) return;
    if (one.writer == kNobody || (parsed_.has_lists && sorted_.of[visible] > sorted_.of[one.writer]))
      contradicted_ = one;
    else if (!parsed_.has_lists)
      forced_.push_back(one);
  }

  // The chains of process edges. A transaction with an unknown outcome precedes nothing, so it is a chain of its own.
  std::vector<std::vector<Id>> sessions() const {
    std::vector<std::vector<Id>> all;
    std::unordered_map<Word, std::size_t> numbers;
    for (const Id at : sorted_.order) {
      const std::size_t number =
          parsed_.is_ok(at) ? numbers.try_emplace(times_.processes[at], all.size()).first->second : all.size();
      if (number == all.size()) all.emplace_back();
      all[number].push_back(at);
    }
    return all;
  }

  void force_causal_past(std::span<const std::vector<Id>> sessions) {
    struct Written {
      Id key, session, transaction;
      auto operator<=>(const Written&) const = default;
    };
    std::vector<Written> writes;
    std::vector<Id> session_of(parsed_.size(), kNobody);
    for (Id session = 0; session < std::ssize(sessions); ++session) {
      for (const Id at : sessions[session]) {
        session_of[at] = session;
        for (const MicroOperation& micro : parsed_.micros_of(at))
          if (micro.is_write()) writes.push_back({micro.key, session, at});
      }
    }
    std::ranges::sort(writes);
    clocks_.assign(parsed_.size() + 1, Clock{});
    for (const Id at : std::span(sorted_.order).subspan(sorted_.of[sessions[0][0]])) {
      Clock past{};
      for (const Edge& cause : causes_.into(at))
        for (Id session = 0; session < kSessionsPerPass; ++session)
          past[session] = std::max(past[session], clock(cause.source)[session]);
      if (session_of[at] != kNobody) past[session_of[at]] = at + 1;
      clock(at) = past;
    }
    for (auto next = writes.begin(); next != writes.end();) {
      poll_();
      const Id key = next->key;
      std::array<std::span<const Written>, kSessionsPerPass> by_session;
      std::size_t count = 0;
      for (auto first = next; next != writes.end() && next->key == key; first = next) {
        next = std::find_if(first, writes.end(),
                            [&](const Written& w) { return w.key != key || w.session != first->session; });
        by_session[count++] = {first, next};
      }
      for (const Id at : parsed_.accesses(key)) {
        const MicroOperation& read = parsed_.micros[at];
        if (read.is_write()) continue;
        const Clock &of_reader = clock(read.transaction), &of_writer = clock(read.version);
        for (const auto written : std::span(by_session).first(count)) {
          const Id session = written[0].session, end = of_reader[session] - (session_of[read.transaction] == session);
          if (end <= of_writer[session]) continue;
          const auto later = std::ranges::lower_bound(written, end, {}, &Written::transaction);
          if (later != written.begin() && later[-1].transaction >= of_writer[session])
            force(later[-1].transaction, read);
        }
      }
    }
  }

  Clock& clock(Id transaction) { return clocks_[transaction + 1]; }  // the past of kNobody is empty

  // The cycle that exists unless the writes have the forced order.
  std::vector<Edge> missed(const Forced& one, Id assumes) {
    find_causes();
    std::unordered_map<Id, Edge> onward;
    std::vector<Id> reached{one.reader};
    for (std::size_t next = 0; !onward.contains(one.visible); ++next) {
      for (Edge edge : causes_.into(reached.at(next))) {
        const bool is_in_session = times_.processes[one.visible] == times_.processes[edge.target] &&
                                   parsed_.is_ok(one.visible) && one.visible < edge.target;
        if (edge.kind == kProcess && is_in_session) edge.source = one.visible;
        if (sorted_.of[edge.source] >= sorted_.of[one.visible] && onward.emplace(edge.source, edge).second)
          reached.push_back(edge.source);
      }
    }
    std::vector<Edge> cycle{{one.reader, one.visible, kRw, one.key, assumes}};
    while (cycle.back().target != one.reader) cycle.push_back(onward[cycle.back().target]);
    return cycle;
  }

  const Parsed& parsed_;
  const Times& times_;
  const Poll& poll_;
  const View known_;
  Graph causes_;  // from each writer that a transaction observed, and then from its predecessor in the process
  Components sorted_;
  std::vector<Clock> clocks_;
  std::vector<Forced> forced_;
  std::optional<Forced> contradicted_;  // a forced order of which the opposite is known
};

}  // namespace

Attempt order_visible_writes(const Parsed& parsed, const Times& times, const Inferred& known, Visible level,
                             int ordering, std::int64_t steps_max, const Poll& poll) {
  Visibility visibility(parsed, times, known, ordering, poll);
  if (level != Visible::causal)
    visibility.force_observed(level == Visible::atomic);
  else if (!visibility.force_causal_past(steps_max))
    return {};
  if (level == Visible::atomic && ordering > 0) visibility.force_sessions();
  return visibility.result();
}

}  // namespace gong::transactions
