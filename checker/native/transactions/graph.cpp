#include "transactions/graph.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <numeric>
#include <unordered_map>

namespace gong::transactions {

void Graph::close() {
  first.assign(size + 2, 0);
  for (const Edge& edge : edges) ++first[edge.target + 2];
  std::partial_sum(first.begin(), first.end(), first.begin());
  std::vector<Edge> sorted(edges.size());
  for (const Edge& edge : edges) sorted[first[edge.target + 1]++] = edge;
  edges = std::move(sorted);
}

Components components(const View& view, std::span<const Id> roots, const Poll& poll) {
  struct Frame {
    Id vertex, depth;
    std::uint32_t arc;
  };
  Components found{std::vector<Id>(view.size(), kNobody), {}};
  std::vector<Id> low(view.size()), stack;
  std::vector<Frame> path;
  const auto enter = [&](Id vertex) {
    stack.push_back(vertex);
    if (vertex % 1024 == 0) poll();
    low[vertex] = static_cast<Id>(stack.size());
    path.push_back({vertex, low[vertex], view.first_arc(vertex)});
  };
  for (Id root : roots) {
    root = view.is_split ? 2 * root + 1 : root;
    if (low[root] == 0) enter(root);
    while (!path.empty()) {
      auto& [vertex, depth, arc] = path.back();
      Id next = kNobody;
      for (const std::uint32_t last = view.last_arc(vertex); arc <= last && next == kNobody; ++arc) {
        const Id tail = view.before(vertex, arc);
        if (tail == kNobody || found.of[tail] != kNobody) continue;
        if (low[tail] == 0)
          next = tail;
        else
          low[vertex] = std::min(low[vertex], low[tail]);
      }
      if (next != kNobody) {
        enter(next);
        continue;
      }
      if (low[vertex] < depth) {
        Id& of_parent = low[path[path.size() - 2].vertex];
        of_parent = std::min(of_parent, low[vertex]);
      } else {
        const auto members = stack.begin() + depth - 1;
        found.is_acyclic = found.is_acyclic && members + 1 == stack.end();
        for (auto member = members; member != stack.end(); ++member) found.of[*member] = found.order.size();
        found.order.insert(found.order.end(), members, stack.end());
        stack.erase(members, stack.end());
      }
      path.pop_back();
    }
  }
  return found;
}

namespace {

enum CycleClass : std::uint8_t { kG0, kG1c, kGSingle, kGNonadjacent, kG2, kNoCycle };
constexpr unsigned kExcluded[] = {kWr | kRw | kLink, kRw | kLink, kRw, 0, 0};
constexpr unsigned kWanted[] = {kWw, kWr, kRw, kRw, kRw};
constexpr std::size_t kStartsMax = 32, kVisitsMax = 50'000;

// Keeps the vertices that share their component with another one.
std::vector<Id> on_cycles(const Components& found, std::span<const Id> vertices) {
  std::vector<Id> kept;
  for (const Id vertex : vertices) {
    const std::size_t second = found.of[vertex] + 1;
    if (second < found.order.size() && found.of[found.order[second]] == found.of[vertex]) kept.push_back(vertex);
  }
  return kept;
}

// Keeps the `rw` edges whose target reaches their source in the view, which is acyclic. One pass tests 64 edges.
std::vector<Edge> closed_by_dependencies(const View& view, const Components& sorted, std::vector<Edge> edges,
                                         const Poll& poll) {
  const auto& rank = sorted.of;
  std::erase_if(edges, [&](const Edge& edge) { return rank[edge.target] > rank[edge.source]; });
  std::ranges::stable_sort(edges, {}, [&](const Edge& edge) { return rank[edge.target]; });
  std::vector<Edge> closed;
  std::vector<std::uint64_t> reached_from;
  for (std::size_t at = 0; at < edges.size(); at += 64) {
    poll();
    const auto batch = std::span(edges).subspan(at, std::min<std::size_t>(64, edges.size() - at));
    const Id first = rank[batch[0].target];
    Id last = first;
    for (const Edge& edge : batch) last = std::max(last, rank[edge.source]);
    reached_from.assign(last - first + 1, 0);
    for (std::size_t bit = 0; bit < batch.size(); ++bit) reached_from[rank[batch[bit].target] - first] |= 1ULL << bit;
    for (Id position = first; position <= last; ++position) {
      const Id vertex = sorted.order[position];
      for (auto arc = view.first_arc(vertex); arc < view.last_arc(vertex); ++arc)
        if (const Id tail = view.before(vertex, arc); tail != kNobody && rank[tail] >= first)
          reached_from[position - first] |= reached_from[rank[tail] - first];
    }
    for (std::size_t bit = 0; bit < batch.size(); ++bit)
      if (reached_from[rank[batch[bit].source] - first] >> bit & 1) closed.push_back(batch[bit]);
  }
  return closed;
}

// The cycle through `edge` with the fewest transactions. Edges between two auxiliary vertices are left out.
std::vector<Edge> cycle_through(const View& view, const std::vector<Id>& rank, const Edge& edge, std::size_t& visits,
                                const Poll& poll) {
  using Onward = std::pair<Id, const Edge*>;
  const Id start = view.head(edge), end = view.tail(edge), transactions = view.graph.transactions;
  std::unordered_map<Id, Onward> onward;
  std::deque<std::pair<Id, Onward>> queue{{end, {kNobody, nullptr}}};
  while (!onward.contains(start)) {
    const auto [vertex, following] = queue.front();
    queue.pop_front();
    if (!onward.emplace(vertex, following).second) continue;
    if (++visits % 1024 == 0) poll();
    for (auto arc = view.first_arc(vertex); arc <= view.last_arc(vertex); ++arc) {
      const Id tail = view.before(vertex, arc);
      if (tail == kNobody || rank[tail] < rank[start] || onward.contains(tail)) continue;
      const Edge* step = arc == view.last_arc(vertex) ? nullptr : &view.graph.edges[arc];
      const bool is_free = step == nullptr || step->target >= transactions;
      queue.insert(is_free ? queue.begin() : queue.end(), {tail, {vertex, step}});
    }
  }
  std::vector<Edge> cycle{edge};
  for (Id vertex = start; vertex != end; vertex = onward[vertex].first)
    if (const Edge* step = onward[vertex].second; step && std::min(step->source, step->target) < transactions)
      cycle.push_back(*step);
  return cycle;
}

// The edges into `vertices` that lie on a cycle of the class. `sorted` are the components of the class's view.
std::vector<Edge> starts_of(const View& view, const Components& sorted, std::span<const Id> vertices,
                            CycleClass cycle_class, const Poll& poll) {
  const View wanted{view.graph, kWanted[cycle_class], view.is_split, view.within};
  std::vector<Edge> starts;
  for (const Id vertex : vertices) {
    for (auto arc = view.graph.first[vertex]; arc < view.graph.first[vertex + 1]; ++arc) {
      const Edge& edge = view.graph.edges[arc];
      if (wanted.has(edge) && (cycle_class == kGSingle || sorted.of[view.tail(edge)] == sorted.of[view.head(edge)]))
        starts.push_back(edge);
    }
  }
  return cycle_class == kGSingle ? closed_by_dependencies(view, sorted, std::move(starts), poll) : starts;
}

}  // namespace

std::vector<Edge> short_cycle(const View& view, const std::vector<Id>& rank, std::span<const Edge> starts,
                              const Poll& poll) {
  const auto length = [&](const std::vector<Edge>& cycle) {
    return std::ranges::count_if(cycle, [&](const Edge& edge) { return edge.source < view.graph.transactions; });
  };
  std::vector<Edge> best;
  std::size_t visits = 0;
  for (const Edge& edge : starts.first(std::min(starts.size(), kStartsMax))) {
    std::vector<Edge> cycle = cycle_through(view, rank, edge, visits, poll);
    if (best.empty() || length(cycle) < length(best)) best = std::move(cycle);
    if (length(best) == 2 || visits > kVisitsMax) break;
  }
  return best;
}

std::vector<Cycles> find_cycles(const Graph& graph, std::span<const Id> roots, int mildest, const Poll& poll) {
  std::vector<Cycles> found;
  const unsigned allowed = mildest < kGSingle ? ~kExcluded[mildest] : ~0U;
  const Components whole = components({graph, allowed}, roots, poll);
  if (whole.is_acyclic) return found;
  const std::vector<Id> all = on_cycles(whole, roots);
  std::vector<CycleClass> worst(graph.size, kNoCycle);
  for (int ordering = 0; ordering < 3; ++ordering) {
    const unsigned kinds = allowed & (kData | kOrderingKinds[ordering]);
    const Components parts = ordering == 2 ? whole : components({graph, kinds, false, &whole.of}, all, poll);
    std::vector<CycleClass> bound(graph.size, kNoCycle);
    for (const Id vertex : all) bound[parts.of[vertex]] = std::min(bound[parts.of[vertex]], worst[vertex]);
    std::vector<Id> open = on_cycles(parts, all);
    for (const CycleClass cycle_class : {kG0, kG1c, kGSingle, kGNonadjacent, kG2}) {
      std::erase_if(open, [&](Id vertex) { return bound[parts.of[vertex]] <= cycle_class; });
      if (open.empty() || cycle_class > mildest) break;
      const View view{graph, kinds & ~kExcluded[cycle_class], cycle_class == kGNonadjacent, &parts.of};
      const Components sorted = components(view, open, poll);
      std::map<Id, std::vector<Edge>> starts;
      for (const Edge& edge : starts_of(view, sorted, open, cycle_class, poll))
        starts[parts.of[edge.source]].push_back(edge);
      if (!starts.empty()) found.push_back({cycle_class, ordering, starts.size(), {}});
      for (const auto& [part, edges] : starts) {
        bound[part] = cycle_class;
        auto& examples = found.back().examples;
        if (examples.size() < kExamplesMax) examples.push_back(short_cycle(view, sorted.of, edges, poll));
      }
    }
    for (const Id vertex : all) worst[vertex] = bound[parts.of[vertex]];
  }
  return found;
}

}  // namespace gong::transactions
