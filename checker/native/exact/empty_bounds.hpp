// Prunes configurations by counting: when an operation finds a collection empty, all its items must have been taken.
//
// This holds for every kind of collection. For each value, completed takes can have removed at most as many items as
// there are such takes called by then. Takes with unknown outcome must have removed the rest. If there are too few of
// those, the collection cannot be empty.
#pragma once

#include <algorithm>
#include <vector>

#include "exact/timeline.hpp"

namespace gong::exact {

class EmptyBounds {
 public:
  explicit EmptyBounds(const Timeline& timeline, Id count) : timeline_(timeline) {
    for (Id number = 0; number < count; ++number) {
      const Op& op = timeline.op(number);
      if (op.item == NOTHING && op.end != NEVER) empty_reads_.push_back({number, 0});
      if (op.item == ANYTHING) crashed_takes_.push_back(op.call);
      if (op.item < 0 || op.role == Role::look) continue;
      if (lifetimes_.size() <= static_cast<std::size_t>(op.item)) lifetimes_.resize(op.item + 1);
      Lifetime& lifetime = lifetimes_[op.item];
      if (op.role == Role::take) lifetime.takes.push_back(op.call);
      if (op.role == Role::insert && op.end != NEVER) lifetime.inserts.push_back(op.end);
    }
    std::sort(crashed_takes_.begin(), crashed_takes_.end());
    for (Lifetime& lifetime : lifetimes_)
      for (auto* ranks : {&lifetime.takes, &lifetime.inserts}) std::sort(ranks->begin(), ranks->end());
    if (lifetimes_.size() * empty_reads_.size() > WORK_MAX) empty_reads_.clear();
    for (EmptyRead& empty_read : empty_reads_)
      for (const Lifetime& lifetime : lifetimes_)
        empty_read.excess += std::max<std::int64_t>(0, left_over(lifetime, timeline.op(empty_read.number)));
  }

  // Whether too many items are present for one of the next operations that find the collection empty.
  bool is_dead_end(const Moment& moment) {
    auto next = std::ranges::lower_bound(empty_reads_, moment.event, {}, &EmptyRead::number);
    for (Id ahead = 0; ahead < AHEAD && next != empty_reads_.end(); ++next) {
      const Op& op = timeline_.op(next->number);
      if (op.call < timeline_.limit(moment) && timeline_.is_done(moment, next->number)) continue;
      ++ahead;
      if (excess(*next, op, moment) <= before(crashed_takes_, op.end)) continue;
      foreseen_ = std::max(foreseen_, next->number);
      return true;
    }
    return false;
  }

  // The latest return for which a configuration was pruned.
  [[nodiscard]] Id foreseen() const { return foreseen_; }

 private:
  struct Lifetime {
    std::vector<Rank> takes, inserts;  // the calls of takes, and the returns of inserts
  };
  struct EmptyRead {
    Id number;
    std::int64_t excess;  // the minimum number of items that completed takes cannot have removed
  };
  static constexpr Id AHEAD = 2;
  static constexpr std::size_t WORK_MAX = 1'000'000;

  static std::int64_t before(const std::vector<Rank>& ranks, Rank rank) {
    return std::lower_bound(ranks.begin(), ranks.end(), rank) - ranks.begin();
  }

  static std::int64_t left_over(const Lifetime& lifetime, const Op& empty_read) {
    return before(lifetime.inserts, empty_read.call) - before(lifetime.takes, empty_read.end);
  }

  std::int64_t excess(const EmptyRead& empty_read, const Op& op, const Moment& moment) {
    std::int64_t excess = empty_read.excess;
    early_.clear();
    timeline_.each_early(moment, [&](const Op& done, Id count) {
      if (done.role != Role::insert || done.end <= op.call) return;
      auto known = std::ranges::find(early_, done.item, &std::pair<Item, std::int64_t>::first);
      if (known == early_.end()) known = early_.insert(known, {done.item, left_over(lifetimes_[done.item], op)});
      excess += std::max<std::int64_t>(0, known->second + count) - std::max<std::int64_t>(0, known->second);
      known->second += count;
    });
    return excess;
  }

  const Timeline& timeline_;
  std::vector<EmptyRead> empty_reads_;  // by return
  std::vector<Lifetime> lifetimes_;     // by item
  std::vector<Rank> crashed_takes_;
  std::vector<std::pair<Item, std::int64_t>> early_;  // by item inserted early: how many are left over
  Id foreseen_ = 0;
};

}  // namespace gong::exact
