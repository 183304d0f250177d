#include "search/registers.hpp"

#include "search/register_lowering.hpp"
#include "search/search.hpp"

namespace gong::registers {

namespace {

// Without backtracking, the search explores one configuration for each operation.
constexpr std::size_t CONFIGURATIONS_MIN = 2'000, CONFIGURATIONS_PER_OPERATION = 4;

constexpr std::size_t POLL_EVERY = 256;

}  // namespace

Searched search(const History& history, std::span<const std::uint32_t> members, const std::function<bool()>& is_over) {
  Numbering numbering(history);
  if (!numbering.take(members)) return {};
  numbering.reduce();
  search::Problem problem(numbering.input(), numbering.live_count());
  problem.is_cheap_to_ask = true;
  std::size_t left = CONFIGURATIONS_MIN + CONFIGURATIONS_PER_OPERATION * members.size();
  const auto ask = [&](search::State state, search::Class kind) { return numbering.step(state, kind); };
  const auto should_stop = [&] { return left == 0 || (--left % POLL_EVERY == 0 && is_over()); };
  search::Search running(problem, ask, should_stop, true);
  const search::Result result = running.finish(running.advance());
  Searched found;
  if (result.status == search::Status::found) {
    found.order.emplace();
    for (const search::Op op : result.order) found.order->push_back(numbering.index_of(op));
  } else if (result.status == search::Status::stuck) {
    search::Op culprit = result.event;
    while (culprit < numbering.live_count() && !numbering.has_returned(culprit)) ++culprit;
    if (culprit < numbering.live_count()) found.culprit = numbering.index_of(culprit);
  }
  return found;
}

}  // namespace gong::registers
