// A search for an order of an *additive* object, whose operations each change the state by a fixed amount: transfers
// between accounts, stock levels, counters with amounts of both signs. It finds orders and proves nothing else.
//
// `checker/linearizability/search/guided.py` gives each state a fingerprint, such that an operation adds a constant to
// it. An *anchor* is a completed operation that reveals the whole state. The search moves from anchor to anchor: it
// looks for a set of operations whose constants add up to the difference. That takes nanoseconds for each set. The
// model is called only to put a matching set in order, so a wrong fingerprint can hide an order but cannot produce an
// invalid one.
//
// Sets are enumerated by cost. An operation that returns soon is cheap, and so is one that timed out recently. One that
// timed out long ago is expensive: such operations accumulate until they can cover up any wrong choice.
//
// The order of exploration is that of sequential decoding (the stack algorithm). A node is visited repeatedly, each
// time with at least twice the work. Its priority is the logarithm of that work, plus a debt that grows if the node or
// an ancestor was one of many alternatives, minus a bonus for progress. Earlier and less likely nodes thus get
// exponentially less work than the latest one.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "search/problem.hpp"

namespace gong::search {

using Fingerprint = std::uint64_t;

struct Guide {
  std::vector<Fingerprint> changes;  // by class: what it adds to the fingerprint, or 0 if it changes nothing
  std::vector<std::uint8_t> is_anchor;
  std::vector<Fingerprint> wanted;  // by class: the fingerprint of the state that an anchor reveals
  std::vector<double> times;        // by operation: the time of its call, in units of the median latency
  Fingerprint initial = 0;
  std::uint64_t patience = 0;  // the number of sets to try without progress before the search gives up
};

struct Guided {
  Event event = 0;        // the operations that return before this event have an order
  std::vector<Op> order;  // complete if `event` is the end of the problem, and otherwise empty
};

class GuidedSearch {
 public:
  using Ask = std::function<State(State, Class)>;
  using Poll = std::function<bool()>;

  virtual ~GuidedSearch() = default;

  // Returns false if the search has only paused. `should_pause` is called between visits.
  virtual bool advance(const Poll& should_pause) = 0;
  [[nodiscard]] virtual const Guided& result() const = 0;
  // As `Search::work`.
  [[nodiscard]] virtual std::uint64_t work() const = 0;
};

// `is_over` ends the search permanently. The problem must have a response.
std::unique_ptr<GuidedSearch> guided_search(const Problem& problem, const Guide& guide, GuidedSearch::Ask step,
                                            GuidedSearch::Poll is_over);

}  // namespace gong::search
