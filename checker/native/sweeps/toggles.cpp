// The sweeps for things that are either present or absent: elements of a set, and locks. The proofs are in
// `checker/linearizability/specialized/toggles.py` and `mutex.py`.
#include "sweeps/waiting_heaps.hpp"

namespace gong::sweeps {

namespace {

// Checking elements separately takes one pass each, which is worthwhile only up to this many elements.
constexpr std::size_t ALONE_MAX = 16;

// An acquire and its release, with no other operation between them.
struct Block {
  Id acquire, release = NONE;
};

// A block must precede another if its acquire returned before the other's release was called. Unless the reverse also
// holds, the earlier block then has the smaller sum of the acquire's return and the release's call.
Swept in_blocks(const Object& object, const std::vector<Block>& blocks) {
  std::vector<std::pair<Rank, Id>> placed;
  std::size_t unreleased = 0;
  for (const auto [acquire, release] : blocks) {
    const Rank until = release == NONE ? 2 * object.horizon() : object.ops[release].call;
    const Rank sum = object.ops[acquire].end + until;
    placed.emplace_back(sum, acquire);
    if (release != NONE) placed.emplace_back(sum, release);
    unreleased += release == NONE;
  }
  Order order = by_moment(std::move(placed));
  Rank latest = 0;
  for (const Id op : order) {
    latest = std::max(latest, object.ops[op].call);
    if (object.ops[op].end < latest) return stuck_at(object.events[latest]);
  }
  return {"zones", unreleased > 1 ? Status::stuck : Status::found, std::move(order)};
}

// `seen_as(op)` gives the operation's role and item. Operations whose item is NOTHING are ignored.
template <typename Sight>
Swept play(const char* engine, const Object& object, Sight seen_as) {
  // Each item has three heaps: its removes, its adds, and the observers that wait for the opposite state.
  constexpr std::size_t OBSERVERS = 2, HEAPS = 3;
  Urgent waiting(object, HEAPS * object.words.size());
  std::vector<bool> is_up(object.words.size()), is_done(object.size());
  Order order;
  order.reserve(object.size());
  const auto place = [&](Id op) {
    is_done[op] = true;
    order.push_back(op);
  };
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Id number = object.events[now];
    const Op op = seen_as(object.ops[number]);
    if (op.item == NOTHING) continue;
    const std::size_t heaps = HEAPS * op.item;
    if (now == op.call) {
      if (op.role == Role::insert || op.role == Role::take)
        waiting.push(heaps + (op.role == Role::insert), number);
      else if (is_up[op.item] == (op.role == Role::look))
        place(number);
      else
        waiting.push(heaps + OBSERVERS, number);
      continue;
    }
    while (!is_done[number]) {
      is_up[op.item].flip();
      const Id change = waiting.pop(heaps + is_up[op.item]);
      if (change == NONE) return stuck_at(number);
      place(change);
      for (Id observer; (observer = waiting.pop(heaps + OBSERVERS)) != NONE;) place(observer);
    }
  }
  return {engine, Status::found, std::move(order)};
}

}  // namespace

Swept sweep_toggles(const char* engine, const Object& object) { return play(engine, object, std::identity()); }

Swept sweep_each_element(const Object& object) {
  if (object.words.size() > ALONE_MAX) return {"", Status::declined};
  for (Item element = 0; element < static_cast<Item>(object.words.size()); ++element) {
    const Swept alone = play("", object, [&](Op op) -> Op {
      if (op.role != Role::read) return {op.role, op.item == element ? element : NOTHING, op.call, op.end};
      const bool is_there = std::ranges::count(object.lists[op.item], element) > 0;
      return {is_there ? Role::look : Role::miss, element, op.call, op.end};
    });
    if (alone.status == Status::stuck) return alone;
  }
  return {"", Status::declined};
}

Swept sweep_mutex(const Object& object) {
  if (object.words == std::vector{kNull}) return sweep_toggles("mutex", object);
  std::vector<Block> blocks;
  std::vector<Id> held(object.words.size(), NONE);  // by session: its block
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Id number = object.events[now];
    const Op& op = object.ops[number];
    if (now != op.call) continue;
    Id& block = held[op.item];
    if (op.role == Role::take && block != NONE) {
      blocks[std::exchange(block, NONE)].release = number;
    } else if (op.end != NEVER) {
      if (op.role == Role::look || op.role == Role::miss) return {"zones", Status::declined};
      if (op.role == Role::take || block != NONE) return stuck_at(number);
      block = static_cast<Id>(blocks.size());
      blocks.push_back({number});
    }
  }
  return in_blocks(object, blocks);
}

}  // namespace gong::sweeps
