// Derives by counting the deadline by which an item must leave a stack.
//
// A wrong push may become apparent only when everything above it has been popped, thousands of operations later.
// However, bounds on the number of pushes and pops of each value are available immediately:
//
// - While the item is on the stack, no value is popped more often than it is pushed. So the item must be gone by the
//   first return at which, for some value, the pops that have returned since its push outnumber the pushes that were
//   called. It must also be gone before the item below it.
// - When the item is popped, everything pushed after it has been popped too. So for each value, the pushes that have
//   returned, including the item itself, do not outnumber the pops that were called, unless pops with unknown outcome
//   make up the difference.
//
// The deadline is the last return before which both conditions hold. If there is none, the push has no continuation.
#pragma once

#include <optional>

#include "exact/timeline.hpp"

namespace gong::exact {

struct Deadline {
  Id event = NONE;  // NONE if the item has no deadline
  Id reason = 0;    // the return at which there would be too many pops

  bool operator==(const Deadline&) const = default;
};

class Deadlines {
 public:
  explicit Deadlines(const Timeline& timeline) : timeline_(timeline) {
    std::vector<std::pair<Rank, Id>> by_call;
    for (Id number = 0; number < timeline.count(); ++number) {
      values_ = std::max<Item>(values_, timeline.op(number).item + 1);
      by_call.emplace_back(timeline.op(number).call, number);
    }
    if (values_ > VALUES_MAX || !timeline.fits()) return;
    radix_sort(by_call, [](const auto& one) { return one.first; });
    Counts net{}, most{}, least{};
    Count takers = 0;
    auto next = by_call.begin();
    for (Id event = 0; event < timeline.size(); ++event) {
      const Op& own = timeline.op(event);
      for (; next != by_call.end() && next->first < own.end; ++next) {
        const Op& op = timeline.op(next->second);
        takers += op.item == ANYTHING;
        if (change(op) != 0) (change(op) > 0 ? most : least)[op.item] += change(op);
      }
      net_.insert(net_.end(), net.begin(), net.begin() + values_);
      least_.insert(least_.end(), least.begin(), least.begin() + values_);
      if (change(own) != 0) {
        net[own.item] += change(own);
        (change(own) > 0 ? least : most)[own.item] += change(own);
      }
      most_.insert(most_.end(), most.begin(), most.begin() + values_);
      takers_.push_back(takers);
    }
    fewer_.resize(most_.size());
    for (Id event = timeline.size(); event-- > 0;)
      for (Item value = 0; value < values_; ++value)
        fewer_[at(event) + value] = first_lack(value, most_[at(event) + value], event + 1);
  }

  // The deadline of an item that was just pushed onto an item with the deadline `below`, or nothing if the push is
  // impossible.
  std::optional<Deadline> of(Item item, const Moment& after, Deadline below) {
    if (values_ > VALUES_MAX || timeline_.is_over(after)) return below;
    Counts high{}, low{};
    for (Item value = 0; value < values_; ++value) high[value] = net_[at(after.event) + value];
    low = high;
    Count takers = 0;
    timeline_.each_early(after, [&](const Op& op, Id count) {
      const Count more = change(op) * static_cast<Count>(count);
      if (op.item == ANYTHING) takers += static_cast<Count>(count);
      if (more > 0 || (more < 0 && op.end != NEVER)) high[op.item] += more;
      if (more < 0 || (more > 0 && op.end != NEVER)) low[op.item] += more;
    });
    --low[item];
    Deadline due = below;
    for (Item value = 0; value < values_; ++value)
      if (const Id shortfall = first_lack(value, high[value], after.event, due.event); shortfall != NONE)
        due = {shortfall, shortfall};
    if (due.event == NONE) return due;
    // Going back one return reduces the excess by at most one, so `excess` returns can be skipped.
    for (std::int64_t event = due.event; event >= after.event;) {
      const Count* least = least_.data() + at(event);
      Count excess = takers - takers_[event];
      for (Item value = 0; value < values_; ++value) excess += std::max(0, least[value] - low[value]);
      if (excess <= 0) return Deadline{static_cast<Id>(event), due.reason};
      event -= excess;
    }
    foreseen_ = std::max(foreseen_, due.reason);
    return std::nullopt;
  }

  // Whether the item has missed its deadline.
  bool is_missed(Deadline deadline, const Moment& moment) {
    if (moment.event > deadline.event) foreseen_ = std::max(foreseen_, deadline.reason);
    return moment.event > deadline.event;
  }

  // The latest return for which a configuration was pruned.
  [[nodiscard]] Id foreseen() const { return foreseen_; }

 private:
  using Count = std::int32_t;
  static constexpr Item VALUES_MAX = 16;
  using Counts = std::array<Count, VALUES_MAX>;

  static Count change(const Op& op) {
    return op.item < 0 || op.role == Role::look ? 0 : op.role == Role::insert ? 1 : -1;
  }

  [[nodiscard]] std::size_t at(std::size_t event) const { return event * values_; }

  // The first return from `event` on, and before `end`, after which there are fewer of a value than `count`; or NONE.
  [[nodiscard]] Id first_lack(Item value, Count count, Id event, Id end = NONE) const {
    end = std::min(end, timeline_.size());
    while (event < end && most_[at(event) + value] >= count) event = fewer_[at(event) + value];
    return event < end ? event : NONE;
  }

  const Timeline& timeline_;
  Item values_ = 0;
  Id foreseen_ = 0;
  // Pushes minus pops, by event and value. `net_` counts the operations that returned before the event, `most_` is the
  // upper bound after the event, and `least_` is the lower bound before it.
  std::vector<Count> net_, most_, least_;
  std::vector<Id> fewer_;      // by event and value: the next return at which `most_` is smaller
  std::vector<Count> takers_;  // by event: takes of unknown outcome that were called
};

}  // namespace gong::exact
