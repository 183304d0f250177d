// Computes the lifetimes of distinct items, and decides which items were removed by takes with unknown outcome.
//
// Such takes never return, so the first one called can replace any other, and they are used in the order of their
// calls. Each leftover item gets a hypothetical take that starts no earlier than a *bound*, which is initially the
// first of those calls. This allows more than the history does. The resulting order is played, and a leftover item is
// removed only when it is in the way. If the k-th removal comes before the k-th call, then in every order one of these
// k items must wait for that call. Each of them is tried with that bound.
#include "sweeps/lifetimes.hpp"

#include <deque>
#include <stdexcept>

namespace gong::sweeps {

namespace {

// The total work limit, as a multiple of the history's length, plus a fixed minimum.
constexpr Rank ARRANGING_EFFORT = 10, ARRANGING_EFFORT_MIN = 1'000'000;

// Takes are scarce at the start of a history, so bounds are first tried on a prefix of this many times, and then on
// prefixes that are each eight times as long.
constexpr Rank BEGINNING = 256;

// The contents of a collection while an order is played.
class Collection {
 public:
  explicit Collection(Model model) : model_(model) {}

  void insert(Word word, Item item) {
    model_ == Model::stack ? items_.emplace_front(word, item) : items_.emplace_back(word, item);
    if (model_ == Model::heap) std::push_heap(items_.begin(), items_.end());
  }
  [[nodiscard]] Item next() const { return items_.empty() ? NOTHING : items_.front().second; }
  void take() {
    if (model_ != Model::heap) return items_.pop_front();
    std::pop_heap(items_.begin(), items_.end());
    items_.pop_back();
  }

 private:
  Model model_;
  std::deque<std::pair<Word, Item>> items_;
};

class Items {
 public:
  Items(Model model, const Object& object, const Poll& is_over)
      : model_(model),
        object_(object),
        is_over_(is_over),
        peeks_(object.words.size()),
        left_(ARRANGING_EFFORT_MIN + ARRANGING_EFFORT * object.horizon()) {}

  Status run() {
    const Status status = gather();
    if (status != Status::found) return status;
    bounds_.assign(object_.words.size(), call_of_crashed_take(0));
    return search(takers_.empty() ? object_.horizon() : BEGINNING, 0);
  }

  Order order;

 private:
  static constexpr Id DEPTH_MAX = 1'000;

  Status gather() {
    std::vector<Lifetime> lifetimes(object_.words.size());
    std::vector<Item> inserted;
    bool is_taken_twice = false;
    for (Rank now = 0; now < object_.horizon(); ++now) {
      const Id number = object_.events[now];
      const Op& op = object_.ops[number];
      if (now != op.call) continue;
      const Span span{number, op.call, op.end};
      if (op.item < 0) {
        (op.item == NOTHING ? empties_ : takers_).push_back(span);
      } else if (op.role == Role::look) {
        peeks_[op.item].push_back(span);
      } else if (op.role == Role::take) {
        is_taken_twice |= std::exchange(lifetimes[op.item].take, span).op != NONE;
      } else {
        if (std::exchange(lifetimes[op.item].insert, span).op != NONE) return Status::declined;
        inserted.push_back(op.item);
      }
    }
    if (is_taken_twice || inserted.size() < lifetimes.size()) return Status::stuck;
    for (const Item item : inserted) {
      Lifetime& lifetime = lifetimes[item];
      if (lifetime.insert.end == NEVER && lifetime.take.op == NONE && peeks_[item].empty()) continue;
      lifetime.item = item;
      lifetime.word = object_.words[item];
      if (!tighten(lifetime, peeks_[item])) return Status::stuck;
      lifetimes_.push_back(lifetime);
    }
    return Status::found;
  }

  static bool tighten(Lifetime& lifetime, std::vector<Span>& peeks) {
    Span &insert = lifetime.insert, &take = lifetime.take;
    if (take.op == NONE) take.end = NEVER;
    insert.end = std::min(insert.end, take.end);
    take.call = std::max(take.call, insert.call);
    for (Span& peek : peeks) {
      insert.end = std::min(insert.end, peek.end);
      take.call = std::max(take.call, peek.call);
      peek = {peek.op, std::max(peek.call, insert.call), std::min(peek.end, take.end)};
    }
    lifetime.peeks = peeks;
    return insert.call < insert.end && take.call < take.end;
  }

  // The call of the take with unknown outcome that has this number, or the end of the history if there is none.
  [[nodiscard]] Rank call_of_crashed_take(std::size_t number) const {
    return number < takers_.size() ? takers_[number].call : object_.horizon();
  }

  // Searches for an order with the current bounds or later ones.
  Status search(Rank until, Id depth) {
    std::vector<Item> in_the_way;
    for (;; until *= 8) {
      if (left_ < 0 || depth == DEPTH_MAX || is_over_()) return Status::step_limit;
      const std::optional<Order> relaxed = arrange(until);
      if (!relaxed) return Status::stuck;
      if (!play(*relaxed, in_the_way)) break;
      if (until >= object_.horizon()) return Status::found;
    }
    const Rank call = call_of_crashed_take(in_the_way.size() - 1);
    for (auto item = in_the_way.rbegin(); item != in_the_way.rend(); ++item) {
      const Rank before = std::exchange(bounds_[*item], call);
      const Status status = search(until, depth + 1);
      if (status != Status::stuck) return status;
      bounds_[*item] = before;
    }
    return Status::stuck;
  }

  // Orders the items whose inserts were called before `until`, and the operations that had found the collection empty
  // by then.
  std::optional<Order> arrange(Rank until) {
    Contents contents;
    Rank last = std::min(until, object_.horizon());
    for (const Lifetime& lifetime : lifetimes_) {
      if (lifetime.insert.call >= until) break;
      contents.lifetimes.push_back(lifetime);
      last = std::max(last, (lifetime.take.op == NONE ? lifetime.insert : lifetime.take).end);
      for (const Span& peek : lifetime.peeks) last = std::max(last, peek.end);
    }
    contents.gaps = last + 3;
    left_ -= static_cast<Rank>(contents.lifetimes.size()) * 4 + last / 8 + 1;
    for (Lifetime& lifetime : contents.lifetimes)
      if (lifetime.take.op == NONE)
        lifetime.take = {NONE, std::clamp(bounds_[lifetime.item], lifetime.take.call, last + 1), last + 2};
    if (!place_empties(contents, until)) return std::nullopt;
    if (model_ == Model::queue) return arrange_queue(contents);
    return model_ == Model::stack ? arrange_stack(contents, is_over_) : arrange_priority_queue(contents);
  }

  bool place_empties(Contents& contents, Rank until) const {
    std::vector<Rank> covered_until(std::min(until, contents.gaps) + 1, 0);  // by the gap at which the cover begins
    for (const Lifetime& lifetime : contents.lifetimes)
      if (lifetime.insert.end < until)
        covered_until[lifetime.insert.end] = std::max(covered_until[lifetime.insert.end], lifetime.take.call);
    Rank gap = 0, seen = 0;
    for (const Span& empty : empties_) {
      if (empty.end >= until) continue;
      gap = std::max(gap, empty.call);
      for (; seen <= gap && gap < empty.end; ++seen) gap = std::max(gap, covered_until[seen]);
      if (gap >= empty.end) return false;
      contents.empties.emplace_back(gap, empty.op);
    }
    return true;
  }

  // Builds `order`. Returns false if the last item of `in_the_way` must be removed before a take is available for it.
  bool play(Order relaxed, std::vector<Item>& in_the_way) {
    std::erase(relaxed, NONE);
    std::vector<Rank> latest(relaxed.size() + 1, object_.horizon());  // the latest time at which each can take effect
    for (std::size_t at = relaxed.size(); at-- > 0;)
      latest[at] = std::min(latest[at + 1], object_.ops[relaxed[at]].end);
    Collection collection(model_);
    order.clear();
    in_the_way.clear();
    for (std::size_t at = 0; at < relaxed.size(); ++at) {
      const Op& op = object_.ops[relaxed[at]];
      if (op.role == Role::insert) collection.insert(object_.words[op.item], op.item);
      for (; op.role != Role::insert && collection.next() != op.item; collection.take()) {
        if (collection.next() == NOTHING) throw std::logic_error("an item is arranged before its insert");
        in_the_way.push_back(collection.next());
        if (call_of_crashed_take(in_the_way.size() - 1) > latest[at]) return false;
        order.push_back(takers_[in_the_way.size() - 1].op);
      }
      if (op.role == Role::take && op.item != NOTHING) collection.take();
      order.push_back(relaxed[at]);
    }
    return true;
  }

  const Model model_;
  const Object& object_;
  const Poll& is_over_;
  std::vector<std::vector<Span>> peeks_;  // by item
  std::vector<Lifetime> lifetimes_;
  std::vector<Span> empties_, takers_;  // by call
  std::vector<Rank> bounds_;            // by item
  Rank left_;
};

}  // namespace

Swept sweep_collection(Model model, const Object& object, const Poll& is_over) {
  Items items(model, object, is_over);
  const Status status = items.run();
  if (status == Status::declined) return count_items(model, object);
  const char* engine = model == Model::queue ? "fifo-queue" : model == Model::stack ? "stack" : "priority-queue";
  return {engine, status, std::move(items.order)};
}

}  // namespace gong::sweeps
