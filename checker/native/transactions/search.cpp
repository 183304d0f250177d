// The search for an order of the writes. `checker/transactions/search.py` is the reference, and explains the method.
//
// This version executes the present order up to its first wrong read, and rewinds only as far as a repair reaches. The
// work therefore stays among concurrent transactions, however many writes a key has.
//
// If the history has absences, the execution also keeps a table, as in `checker/transactions/missing_rows.py`.
#include <algorithm>
#include <stdexcept>
#include <utility>

#include "transactions/inference.hpp"
#include "transactions/learning.hpp"

namespace gong::transactions {

namespace {

class ScheduleSearch {
 public:
  ScheduleSearch(const Parsed& parsed, const Times& times, const Inferred& known, const View& view, Components sorted)
      : parsed_(parsed),
        times_(times),
        known_(known),
        view_(view),
        position_(std::move(sorted.of)),
        order_(std::move(sorted.order)),
        assumptions_([this](Assumption one) { return apply(one); }, [this] { retract(); }),
        newest_arc_(view.size(), kNobody),
        onward_(view.size()),
        current_(parsed.keys.size(), kNobody),
        replaced_(parsed.writes.size()) {
    if (parsed.rows) table_.emplace(*parsed.rows);
  }

  Attempt run(std::int64_t steps_max, const Poll& poll) {
    while (executed_ < std::ssize(order_)) {
      if (executed_ % 1024 == 0) poll();
      const Assumption wanted = obstacle(order_[executed_]);
      const Miss miss = wanted == kNobody && table_ ? first_miss(order_[executed_]) : Miss{};
      if (table_ && assumptions_.steps >= steps_max) return {};
      if (wanted == kNobody && miss.scan == nullptr) {
        for (const MicroOperation& micro : micros_at(order_[executed_++], true))
          if (is_version(micro)) replaced_[micro.first] = install(micro.key, micro.first);
        continue;
      }
      poll();
      if (assumptions_.steps >= steps_max) return {};
      const bool is_solvable = miss.scan ? assumptions_.avoid(reasons_for(miss)) : assumptions_.decide(wanted);
      if (!is_solvable) return table_ ? Attempt{} : proof();  // only Python words a proof with missing rows
    }
    return {known_.schedule(order_, view_.is_split)};
  }

 private:
  struct Order {
    Id key, earlier, later;  // two writes, or two transactions if the key is kNobody
  };
  // A row that is present, but that a scan lacks.
  struct Miss {
    const Scan* scan = nullptr;
    Id write = kNobody;
  };
  // An edge that an assumption added. The arcs into a vertex form a linked list.
  struct Arc {
    Edge edge;
    Assumption owner;
    Id older;
  };
  // How a backward search reached a vertex.
  struct Onward {
    Id vertex = kNobody;
    Assumption owner = kNobody;
    const Edge* edge = nullptr;
  };

  // The micro-operations of the transaction that commits, or else begins, at a vertex.
  std::span<const MicroOperation> micros_at(Id vertex, bool is_commit) const {
    const Id at = vertex >> view_.is_split;
    const bool is_there = at < parsed_.size() && parsed_.committed[at] && (!view_.is_split || vertex % 2 == is_commit);
    return is_there ? parsed_.micros_of(at) : std::span<const MicroOperation>();
  }
  bool is_version(const MicroOperation& micro) const { return micro.is_write() && parsed_.writes[micro.first].is_last; }

  // Returns the present order of two writes if that keeps the vertex from coming next, and otherwise kNobody.
  Assumption obstacle(Id vertex) {
    ++assumptions_.steps;
    for (const MicroOperation& read : micros_at(vertex, false)) {
      // The known edges already place the reads of lists and of initial versions.
      if (parsed_.has_lists || read.count != 1 || read.version == read.transaction) continue;
      const Id write = parsed_.result(read)[0];
      Id next = current_[read.key];
      if (next == write) continue;
      while (replaced_[next] != write) next = replaced_[next], ++assumptions_.steps;
      return number({read.key, write, next});
    }
    for (const MicroOperation& micro : micros_at(vertex, true)) {
      const Id other = view_.is_split && is_version(micro) ? current_[micro.key] : kNobody;
      if (other != kNobody && position_[2 * parsed_.writer(other) + 1] > position_[vertex - 1])
        return number({micro.key, other, micro.first});
    }
    return kNobody;
  }

  // Returns the write that is replaced.
  Id install(Id key, Id write) {
    if (table_) table_->put(key, write);
    return std::exchange(current_[key], write);
  }

  Miss first_miss(Id vertex) {
    if (vertex >= parsed_.size()) return {};
    for (const Scan& scan : parsed_.scans_of(vertex)) {
      const auto earlier = parsed_.micros_of(vertex).first(scan.start + scan.rows);
      explained_.clear();
      for (Id at = 0; at < std::ssize(earlier); ++at)
        if (earlier[at].is_write() || at >= scan.start) explained_.push_back(earlier[at].key);
      std::ranges::sort(explained_);
      Miss miss;
      assumptions_.steps += std::ssize(earlier) + table_->select(scan, [&](Id write) {
        if (!std::ranges::binary_search(explained_, (*parsed_.rows)[write].key)) miss = {&scan, write};
      });
      if (miss.scan != nullptr) return miss;
    }
    return {};
  }

  // The orders of transactions that make the row present, with the one that is easiest to reverse first.
  std::vector<Assumption> reasons_for(const Miss& miss) {
    const Id reader = miss.scan->transaction, writer = parsed_.writer(miss.write);
    const Key& key = parsed_.keys[(*parsed_.rows)[miss.write].key];
    std::vector<Order> orders{{kNobody, writer, reader}};
    for (Id write = key.first_write; write < key.end_write; ++write) {
      const Id other = parsed_.writer(write);
      if (other == reader || !parsed_.committed[other] || !parsed_.writes[write].is_last) continue;
      if (parsed_.rows->matches(*miss.scan, write)) continue;
      orders.push_back(position_[other] < position_[writer] ? Order{kNobody, other, writer}
                                                            : Order{kNobody, reader, other});
    }
    assumptions_.steps += key.end_write - key.first_write;
    const auto gap = [&](const Order& one) {
      return parsed_.is_ok(one.earlier) ? std::max(times_.calls[one.later] - times_.returns[one.earlier], 0) : 0;
    };
    if (view_.kinds & kRealtime) std::erase_if(orders, [&](const Order& one) { return gap(one) > 0; });
    std::ranges::stable_sort(orders, {}, [&](const Order& one) {
      return std::pair(gap(one), position_[one.later] - position_[one.earlier]);
    });
    std::vector<Assumption> reasons;
    for (const Order& one : orders) reasons.push_back(number(one));
    return reasons;
  }

  Assumption number(const Order& order) {
    const auto [low, high] = std::minmax(order.earlier, order.later);
    const auto [entry, is_new] = numbers_[order.key == kNobody].try_emplace(std::int64_t{low} << 32 | high);
    if (is_new) {
      entry->second = assumptions_.add_pair();
      orders_.push_back({order.key, low, high}), orders_.push_back({order.key, high, low});
    }
    return entry->second + (order.earlier == high);
  }

  Edge write_edge(Assumption one) const {
    const auto [key, earlier, later] = orders_[one];
    return {parsed_.writer(earlier), parsed_.writer(later), kWw, key, parsed_.writer(earlier)};
  }

  std::optional<Nogood> apply(Assumption one) {
    first_arcs_.push_back(arcs_.size());
    if (orders_[one].key == kNobody) return add({orders_[one].earlier, orders_[one].later, kLink}, one);
    const Edge edge = write_edge(one);
    std::optional<Nogood> conflict = add(edge, one);
    for (const Id reader : known_.readers_of(orders_[one].earlier))
      if (!conflict && reader != edge.target) conflict = add({reader, edge.target, kRw, edge.key, edge.source}, one);
    return conflict;
  }

  void retract() {
    for (; arcs_.size() > first_arcs_.back(); arcs_.pop_back())
      newest_arc_[view_.head(arcs_.back().edge)] = arcs_.back().older;
    first_arcs_.pop_back();
  }

  // Adds an edge and repairs the order, or returns the cycle that the edge would close.
  std::optional<Nogood> add(const Edge& edge, Assumption owner) {
    const Id tail = view_.tail(edge), head = view_.head(edge);
    std::optional<Nogood> conflict;
    if (position_[tail] > position_[head]) {
      onward_[tail] = {head, owner, &edge};
      find_ancestors(tail, head);
      if (is_reached(head))
        conflict = cycle_from(tail);
      else
        move_ancestors(position_[head], position_[tail]);
      for (const Id vertex : ancestors_) onward_[vertex] = {};
    }
    if (!conflict) arcs_.push_back({edge, owner, std::exchange(newest_arc_[head], static_cast<Id>(arcs_.size()))});
    return conflict;
  }

  bool is_reached(Id vertex) const { return onward_[vertex].vertex != kNobody; }

  // Collects the ancestors of `tail` back to the position of `head`. Known edges go first, so that a path to `head`
  // has the fewest assumptions.
  void find_ancestors(Id tail, Id head) {
    const auto reach = [&](Id vertex, const Onward& onward) {
      ++assumptions_.steps;
      if (vertex == kNobody || position_[vertex] < position_[head] || is_reached(vertex)) return;
      onward_[vertex] = onward;
      ancestors_.push_back(vertex);
    };
    ancestors_.assign(1, tail);
    for (std::size_t known = 0, assumed = 0; assumed < ancestors_.size() && !is_reached(head);) {
      if (known < ancestors_.size()) {
        const Id vertex = ancestors_[known++];
        for (auto arc = view_.first_arc(vertex), last = view_.last_arc(vertex); arc <= last; ++arc)
          reach(view_.before(vertex, arc), {vertex, kNobody, arc < last ? &view_.graph.edges[arc] : nullptr});
      } else {
        const Id vertex = ancestors_[assumed++];
        for (Id arc = newest_arc_[vertex]; arc != kNobody; arc = arcs_[arc].older)
          reach(view_.tail(arcs_[arc].edge), {vertex, arcs_[arc].owner, &arcs_[arc].edge});
      }
    }
  }

  // Edges between two auxiliary vertices are left out.
  Nogood cycle_from(Id start) const {
    Nogood found;
    for (Id vertex = start; found.cycle.empty() || vertex != start; vertex = onward_[vertex].vertex) {
      const auto& [next, owner, edge] = onward_[vertex];
      if (edge && std::min(edge->source, edge->target) < parsed_.size()) found.cycle.push_back(*edge);
      if (owner != kNobody) found.assumptions.push_back(owner);
    }
    return found;
  }

  // Moves the ancestors to the front of this part of the order.
  void move_ancestors(Id first, Id last) {
    while (executed_ > first)
      for (const MicroOperation& micro : micros_at(order_[--executed_], true))
        if (is_version(micro)) install(micro.key, replaced_[micro.first]);
    std::stable_partition(order_.begin() + first, order_.begin() + last + 1,
                          [&](Id vertex) { return is_reached(vertex); });
    for (Id at = first; at <= last; ++at) position_[order_[at]] = at;
    assumptions_.steps += last - first;
  }

  Attempt proof() const {
    Attempt found;
    for (const Nogood& nogood : assumptions_.core()) {
      if (!nogood.cycle.empty()) {
        found.cycles.push_back(nogood.cycle);
        continue;
      }
      found.lemmas.emplace_back();
      for (const Assumption one : nogood.assumptions) found.lemmas.back().push_back(write_edge(one));
    }
    return found;
  }

  const Parsed& parsed_;
  const Times& times_;
  const Inferred& known_;
  const View view_;
  std::vector<Id> position_, order_;
  Assumptions assumptions_;
  std::unordered_map<std::int64_t, Assumption> numbers_[2];  // of pairs of writes, and of pairs of transactions
  std::vector<Order> orders_;                                // of each assumption
  std::vector<Arc> arcs_;
  std::vector<std::size_t> first_arcs_;  // of each assumption that was applied
  std::vector<Id> newest_arc_, ancestors_;
  std::vector<Onward> onward_;
  Id executed_ = 0;             // the length of the prefix of the order that is a schedule
  std::vector<Id> current_;     // the write that each key has after that prefix
  std::vector<Id> replaced_;    // the write that each write in that prefix replaced
  std::optional<Table> table_;  // the rows after that prefix, if the history has absences
  std::vector<Id> explained_;   // the keys that a scan returned, or that its transaction had written
};

}  // namespace

Attempt search(const Parsed& parsed, const Times& times, const Inferred& known, const View& view,
               std::int64_t steps_max, const Poll& poll) {
  Components sorted = components(view, known.roots, poll);
  if (!sorted.is_acyclic && parsed.rows) return {};
  if (!sorted.is_acyclic) throw std::logic_error("a forbidden cycle was overlooked");
  const bool has_choices = (view.kinds & kRw) && (view.is_split || !parsed.has_lists);
  if (!has_choices) return {known.schedule(sorted.order, view.is_split)};
  return ScheduleSearch(parsed, times, known, view, std::move(sorted)).run(steps_max, poll);
}

}  // namespace gong::transactions
