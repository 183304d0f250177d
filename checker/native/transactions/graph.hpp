// The dependency graph of transactions and its cycles. `checker/transactions/graph.py` and `cycles.py` are the
// reference, and explain the algorithms.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

namespace gong::transactions {

using Id = std::int32_t;
inline constexpr Id kNobody = -1;
inline constexpr std::size_t kExamplesMax = 8;

// Called in long loops. It throws if a limit has been reached.
using Poll = std::function<void()>;

enum Kind : unsigned { kWw = 1, kWr = 2, kRw = 4, kProcess = 8, kRealtime = 16, kLink = 32 };
inline constexpr unsigned kData = kWw | kWr | kRw | kLink;
inline constexpr unsigned kOrderingKinds[] = {0, kProcess, kProcess | kRealtime};

struct Edge {
  Id source, target;
  unsigned kind;
  Id key = kNobody;
  Id assumes = kNobody;  // a transaction whose write to the key is assumed to precede that of `target`
};

class Graph {
 public:
  explicit Graph(Id count) : transactions(count), size(count) {}

  void add(const Edge& edge) {
    if (edge.source != edge.target) edges.push_back(edge);
  }
  // Sorts the edges by their targets. It must be called again if more are added.
  void close();
  std::span<const Edge> into(Id vertex) const {
    return {edges.data() + first[vertex], edges.data() + first[vertex + 1]};
  }

  Id transactions, size;
  std::vector<Edge> edges;
  std::vector<std::uint32_t> first;  // the first edge into each vertex
};

// The part of a graph that has some kinds of edges, optionally split into begins and commits.
struct View {
  const Graph& graph;
  unsigned kinds;
  bool is_split = false;
  const std::vector<Id>* within = nullptr;  // if given, only edges between vertices with the same entry count

  Id size() const { return graph.size << is_split; }
  bool has(const Edge& e) const { return (e.kind & kinds) && (!within || (*within)[e.source] == (*within)[e.target]); }
  Id tail(const Edge& e) const { return is_split ? 2 * e.source + (e.kind != kRw) : e.source; }
  Id head(const Edge& e) const { return is_split ? 2 * e.target + ((e.kind & (kRw | kLink)) != 0) : e.target; }
  // The positions that may hold an arc into a vertex. The last one stands for the arc from a begin to its commit.
  std::uint32_t first_arc(Id vertex) const { return graph.first[vertex >> is_split]; }
  std::uint32_t last_arc(Id vertex) const { return graph.first[(vertex >> is_split) + 1]; }
  // The vertex that such an arc comes from, or kNobody if the view has no arc at this position.
  Id before(Id vertex, std::uint32_t arc) const {
    if (arc == last_arc(vertex)) return is_split && vertex % 2 ? vertex - 1 : kNobody;
    const Edge& edge = graph.edges[arc];
    return has(edge) && head(edge) == vertex ? tail(edge) : kNobody;
  }
};

struct Components {
  std::vector<Id> of;     // the position in `order` at which each vertex's component starts, or kNobody
  std::vector<Id> order;  // topological
  bool is_acyclic = true;
};

// The strongly connected components of the ancestors of `roots`. In a split view, a root stands for its commit.
Components components(const View& view, std::span<const Id> roots, const Poll& poll);

struct Cycles {
  int cycle_class, ordering;
  std::size_t total;
  std::vector<std::vector<Edge>> examples;
};

// The shortest cycle that begins with one of the first few `starts`. `rank` numbers the components of the view.
std::vector<Edge> short_cycle(const View& view, const std::vector<Id>& rank, std::span<const Edge> starts,
                              const Poll& poll);

// The cycles of the classes up to `mildest`.
std::vector<Cycles> find_cycles(const Graph& graph, std::span<const Id> roots, int mildest, const Poll& poll);

}  // namespace gong::transactions
