// Orders the distinct items of a stack by removing them one by one, as in
// `checker/linearizability/specialized/collections/stack.py`.
#include <numeric>

#include "sweeps/lifetimes.hpp"
#include "sweeps/segment_tree.hpp"

namespace gong::sweeps {

namespace {

// A linked list of the placed operations in order, each with its gap.
class Line {
 public:
  explicit Line(Rank gaps)
      : places_{{0, NONE, NONE}}, last_at_(gaps, NONE), is_unused_(std::vector<Levels::Level>(gaps, 1)) {}

  // The last place at an earlier gap.
  [[nodiscard]] Id before(Rank gap) const {
    const Rank used = is_unused_.last(0, gap);
    return used == NEVER ? 0 : last_at_[used];
  }
  [[nodiscard]] Rank gap_at(Id place) const { return places_[place].gap; }

  Id put_after(Id place, Rank gap, Id op) {
    const auto fresh = static_cast<Id>(places_.size());
    places_.push_back({gap, op, std::exchange(places_[place].next, fresh)});
    if (last_at_[gap] == NONE) is_unused_.lower(gap, gap + 1);
    if (last_at_[gap] == NONE || last_at_[gap] == place) last_at_[gap] = fresh;
    return fresh;
  }

  [[nodiscard]] Order order() const {
    Order order;
    for (Id place = 0; place != NONE; place = places_[place].next) order.push_back(places_[place].op);
    return order;
  }

 private:
  struct Place {
    Rank gap;
    Id op, next;
  };

  std::vector<Place> places_;
  std::vector<Id> last_at_;
  Levels is_unused_;
};

Levels cover_of(const std::vector<const Lifetime*>& lifetimes, Rank gaps) {
  std::vector<Levels::Level> levels(gaps, 0);
  for (const Lifetime* lifetime : lifetimes) {
    ++levels[lifetime->insert.end];
    --levels[lifetime->take.call];
  }
  std::partial_sum(levels.begin(), levels.end(), levels.begin());
  return Levels(levels);
}

// Whether the span contains a gap that no other item covers.
bool is_free(const Span& span, const Lifetime& lifetime, const Levels& cover) {
  const Rank begin = std::max(span.call, lifetime.insert.end), end = std::min(span.end, lifetime.take.call);
  return cover.first(span.call, span.end) != NEVER || cover.first(begin, end, 1) != NEVER;
}

bool peel(const Lifetime& lifetime, Levels& cover, Line& line) {
  const auto has_gap = [&](const Span& span) { return is_free(span, lifetime, cover); };
  if (!has_gap(lifetime.insert) || !has_gap(lifetime.take) ||
      !std::all_of(lifetime.peeks.begin(), lifetime.peeks.end(), has_gap))
    return false;
  cover.lower(lifetime.insert.end, lifetime.take.call);
  Id place = line.before(lifetime.insert.end);
  const Rank pushed = cover.first(std::max(lifetime.insert.call, line.gap_at(place)), lifetime.insert.end);
  const Rank popped = cover.first(lifetime.take.call, lifetime.take.end);
  place = line.put_after(place, pushed, lifetime.insert.op);
  for (const Span& peek : lifetime.peeks)
    place = line.put_after(place, cover.first(std::max(peek.call, pushed), peek.end), peek.op);
  line.put_after(place, popped, lifetime.take.op);
  return true;
}

}  // namespace

std::optional<Order> arrange_stack(const Contents& contents, const Poll& is_over) {
  Line line(contents.gaps);
  for (const auto& [gap, op] : contents.empties) line.put_after(line.before(gap + 1), gap, op);
  std::vector<const Lifetime*> left;
  for (const Lifetime& lifetime : contents.lifetimes)
    if (lifetime.covers()) left.push_back(&lifetime);
  Levels cover = cover_of(left, contents.gaps);
  std::stable_sort(left.begin(), left.end(), [](const Lifetime* one, const Lifetime* other) {
    return one->take.call - one->insert.end > other->take.call - other->insert.end;
  });
  while (!left.empty()) {
    const auto is_peeled = [&](const Lifetime* lifetime) { return !is_over() && peel(*lifetime, cover, line); };
    if (std::erase_if(left, is_peeled) == 0) return std::nullopt;
  }
  for (const Lifetime& lifetime : contents.lifetimes) {
    if (lifetime.covers()) continue;
    const Rank gap = lifetime.take.call;  // the item is pushed and popped in the same gap
    Id place = line.put_after(line.before(gap + 1), gap, lifetime.insert.op);
    for (const Span& peek : lifetime.peeks) place = line.put_after(place, gap, peek.op);
    line.put_after(place, gap, lifetime.take.op);
  }
  return line.order();
}

}  // namespace gong::sweeps
