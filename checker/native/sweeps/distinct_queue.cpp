// Orders the distinct items of a queue, as in `checker/linearizability/specialized/collections/fifo_queue.py`.
#include "sweeps/lifetimes.hpp"

namespace gong::sweeps {

namespace {

// An item, or a moment at which the queue is empty. Times are doubled, so that gaps lie between them.
struct Entry {
  Rank insert_call, insert_end, front_call, front_end;
};

// The remaining entries, sorted by one of their times.
class Row {
 public:
  Row(const std::vector<Entry>& entries, Rank Entry::* time, const std::vector<bool>& is_gone) : is_gone_(is_gone) {
    for (Id entry = 0; entry < entries.size(); ++entry) left_.emplace_back(entries[entry].*time, entry);
    std::stable_sort(left_.begin(), left_.end(), std::greater<>());
  }

  std::pair<Rank, Id> first() {
    while (!left_.empty() && is_gone_[left_.back().second]) pop();
    return left_.empty() ? std::pair(NEVER, NONE) : left_.back();
  }
  Rank second() {
    const auto one = first();
    pop();
    const Rank time = first().first;
    left_.push_back(one);
    return time;
  }
  void pop() { left_.pop_back(); }

 private:
  std::vector<std::pair<Rank, Id>> left_;
  const std::vector<bool>& is_gone_;
};

// Orders the entries by repeatedly removing the most urgent one that no other entry must precede.
std::optional<std::vector<Id>> topological_order(const std::vector<Entry>& entries) {
  std::vector<bool> is_gone(entries.size());
  Row insert_calls(entries, &Entry::insert_call, is_gone);
  Row insert_ends(entries, &Entry::insert_end, is_gone);
  Row front_ends(entries, &Entry::front_end, is_gone);
  Heap<std::pair<Rank, Id>> inserted;  // entries that may be inserted next, by `front_call`
  Heap<std::tuple<Rank, Rank, Id>> ready;
  std::vector<Id> line;
  while (line.size() < entries.size()) {
    const Rank insert_by = insert_ends.first().first;
    auto [front_by, next] = front_ends.first();
    for (; insert_calls.first().first <= insert_by; insert_calls.pop())
      inserted.emplace(entries[insert_calls.first().second].front_call, insert_calls.first().second);
    for (; !inserted.empty() && inserted.top().first <= front_by; inserted.pop()) {
      const Id entry = inserted.top().second;
      if (!is_gone[entry]) ready.emplace(entries[entry].front_end, entries[entry].insert_end, entry);
    }
    if (!ready.empty()) {
      next = std::get<Id>(ready.top());
      ready.pop();
    } else if (entries[next].insert_call > insert_by || entries[next].front_call > front_ends.second()) {
      return std::nullopt;  // another entry must precede even the most urgent one
    }
    is_gone[next] = true;
    line.push_back(next);
  }
  return line;
}

}  // namespace

std::optional<Order> arrange_queue(const Contents& contents) {
  std::vector<Entry> entries;
  for (const Lifetime& lifetime : contents.lifetimes) {
    Rank front_end = lifetime.take.end;
    for (const Span& peek : lifetime.peeks) front_end = std::min(front_end, peek.end);
    entries.push_back({2 * lifetime.insert.call, 2 * lifetime.insert.end, 2 * lifetime.take.call, 2 * front_end});
  }
  for (const auto& [gap, _] : contents.empties) entries.push_back({2 * gap + 1, 2 * gap + 1, 2 * gap + 1, 2 * gap + 1});
  const auto line = topological_order(entries);
  if (!line) return std::nullopt;
  std::vector<std::pair<Rank, Id>> placed;  // each operation goes as early as its place in the line allows
  Rank inserted = 0, fronted = 0;
  for (const Id entry : *line) {
    if (entry >= contents.lifetimes.size()) {
      placed.push_back(contents.empties[entry - contents.lifetimes.size()]);
      inserted = fronted = placed.back().first;
      continue;
    }
    const Lifetime& lifetime = contents.lifetimes[entry];
    placed.emplace_back(inserted = std::max(inserted, lifetime.insert.call), lifetime.insert.op);
    for (const Span& peek : lifetime.peeks) placed.emplace_back(fronted = std::max(fronted, peek.call), peek.op);
    placed.emplace_back(fronted = std::max(fronted, lifetime.take.call), lifetime.take.op);
  }
  return by_moment(std::move(placed));
}

}  // namespace gong::sweeps
