// Orders the distinct items of a priority queue, giving each the shortest possible lifetime, as in
// `checker/linearizability/specialized/collections/priority_queue.py`.
#include "sweeps/lifetimes.hpp"
#include "sweeps/segment_tree.hpp"

namespace gong::sweeps {

namespace {

// For each gap, the index in `ascending` of the greatest item that is certainly present, or -1 if there is none.
Levels ceiling_of(const std::vector<const Lifetime*>& ascending, Rank gaps) {
  std::vector<Levels::Level> levels(gaps, -1);
  for (std::size_t place = 0; place < ascending.size(); ++place)
    levels[ascending[place]->insert.end] = static_cast<Levels::Level>(place);
  std::priority_queue<Levels::Level> inside;
  for (Rank gap = 0; gap < gaps; ++gap) {
    if (levels[gap] >= 0) inside.push(levels[gap]);
    while (!inside.empty() && ascending[inside.top()]->take.call <= gap) inside.pop();
    levels[gap] = inside.empty() ? -1 : inside.top();
  }
  return Levels(levels);
}

}  // namespace

std::optional<Order> arrange_priority_queue(const Contents& contents) {
  std::vector<const Lifetime*> ascending;
  for (const Lifetime& lifetime : contents.lifetimes) ascending.push_back(&lifetime);
  std::sort(ascending.begin(), ascending.end(),
            [](const Lifetime* one, const Lifetime* other) { return one->word < other->word; });
  const Levels ceiling = ceiling_of(ascending, contents.gaps);
  const auto count = static_cast<Levels::Level>(ascending.size());
  // The order within a gap: operations on existing items in descending order, then those that found the queue empty,
  // then those on new items in ascending order.
  const auto moment = [&](Rank gap, Rank turn) { return gap * (2 * Rank{count} + 1) + turn; };
  std::vector<std::pair<Rank, Id>> placed, fronts;
  for (const auto& [gap, op] : contents.empties) placed.emplace_back(moment(gap, 0), op);
  for (Levels::Level own = 0; own < count; ++own) {
    const Lifetime& lifetime = *ascending[own];
    const Rank polled = ceiling.first(lifetime.take.call, lifetime.take.end, own);
    if (polled == NEVER) return std::nullopt;
    fronts.clear();
    for (const Span& peek : lifetime.peeks) {
      fronts.emplace_back(ceiling.last(peek.call, std::min(peek.end, polled + 1), own), peek.op);
      if (fronts.back().first == NEVER) return std::nullopt;
    }
    fronts.emplace_back(polled, lifetime.take.op);
    Rank inserted = lifetime.insert.end - 1;
    for (const auto& [gap, _] : fronts) inserted = std::min(inserted, gap);
    placed.emplace_back(moment(inserted, own + 1), lifetime.insert.op);
    for (const auto& [gap, op] : fronts) placed.emplace_back(moment(gap, gap == inserted ? own + 1 : -own - 1), op);
  }
  return by_moment(std::move(placed));
}

}  // namespace gong::sweeps
