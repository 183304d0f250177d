// The exact search for counters whose adds have different, positive amounts.
//
// The sum only grows, so reads are ordered by their results, and the adds between two reads must make up the
// difference. A configuration consists of the adds that have taken effect, and the sum.
//
// AS LITTLE AS POSSIBLE. Take any order, and consider the next operation to return. The operations before it in the
// order, up to the last read among them, take effect now, and so does the operation itself. All others can wait,
// because adds between the same two reads commute. So when an operation returns, there are two options: apply that add
// alone, or choose adds that produce the next sum that was read, and then decide again.
//
// BY AMOUNT. Among equal adds that have been called, the one that returns first goes first. If two are exchanged, the
// other takes a place that is earlier than its own return. Adds that never returned go last. A choice is therefore a
// number of adds of each amount, and if an add comes after a read, no further equal add is placed before that read.
//
// ROOM. A read that is called later includes every add that has taken effect now, and every add that returns before its
// call. If those exceed its result, the configuration has no continuation.
//
// FAILURES. A failed configuration is cached with the number of adds with unknown outcome that it had used, but only
// for the amounts of which more would have been useful. It fails again if at least as many of these have been used.
#include <algorithm>
#include <numeric>
#include <unordered_map>
#include <utility>

#include "common/luby.hpp"
#include "exact/timeline.hpp"

namespace gong::exact {

namespace {

// The available adds of one amount.
struct Supply {
  Item item;
  Amount amount;
  Id pending;
  Id crashed;
};

// Enumerates the combinations of adds that increase the sum by `rise`: first those with no add of unknown outcome, then
// those with one, then two, and so on. Large amounts are tried first.
class AddCombinations {
 public:
  AddCombinations() = default;
  // `room` is the most that adds with unknown outcome may contribute.
  AddCombinations(std::vector<Supply> supplies, Amount rise, Amount room)
      : supplies_(std::move(supplies)), levels_(supplies_.size() + 1), room_(room) {
    if (supplies_.empty()) return;
    for (std::size_t at = supplies_.size(); at-- > 0;) {
      const Supply& one = supplies_[at];
      levels_[at].pending = levels_[at + 1].pending + one.amount * one.pending;
      levels_[at].divisor = std::gcd(levels_[at + 1].divisor, one.amount);
      if (one.crashed > 0 && least_ == 0) least_ = one.amount;
      crashed_ += one.crashed;
    }
    levels_[0].rise = rise;
    is_left_ = can_make(0, rise, crashed_);
  }

  // Advances to the next combination, which `each` then reports. Returns false if there is none.
  bool next(const Poll& is_over) {
    while (is_left_) {
      if (is_over()) return false;
      Level& level = levels_[at_];
      if (!choose(supplies_[at_], level)) {
        if (at_ > 0)
          --at_;
        else
          use_more();
        continue;
      }
      const Amount rise = level.rise - supplies_[at_].amount * level.count;
      const Id crashed = level.crashed - crashed_of(supplies_[at_], level);
      if (!can_make(at_ + 1, rise, crashed)) continue;
      if (at_ + 1 == supplies_.size()) return true;
      Level& after = levels_[++at_];
      after.rise = rise;
      after.crashed = crashed;
      after.tried = 0;
    }
    return false;
  }

  template <typename Use>
  void each(Use use) const {
    for (std::size_t at = 0; at < supplies_.size(); ++at)
      if (levels_[at].count > 0) use(supplies_[at], levels_[at].count);
  }

 private:
  struct Level {
    Amount pending = 0;  // the total of the pending adds of this and all smaller amounts
    Amount divisor = 0;  // the greatest common divisor of those amounts
    Amount rise = 0;     // the part of the rise that remains
    Id crashed = 0;      // how many adds with unknown outcome must still be used for it
    Id tried = 0;
    Id count = 0;
  };

  static Id crashed_of(const Supply& one, const Level& level) {
    return level.count > one.pending ? level.count - one.pending : 0;
  }

  [[nodiscard]] bool can_make(std::size_t at, Amount rise, Id crashed) const {
    if (at == supplies_.size()) return rise == 0 && crashed == 0;
    const Level& level = levels_[at];
    return rise <= level.pending + supplies_[at].amount * crashed && rise % level.divisor == 0;
  }

  void use_more() {
    Level& first = levels_[0];
    first.tried = 0;
    ++first.crashed;
    is_left_ = first.crashed <= crashed_ && least_ * first.crashed <= std::min(room_, first.rise);
  }

  // Chooses the next count: first all pending adds, then fewer, and then more.
  static bool choose(const Supply& one, Level& level) {
    const Id most = static_cast<Id>(std::min<Amount>(one.pending, level.rise / one.amount));
    const Id tried = level.tried++;
    if (tried <= most) {
      level.count = most - tried;
      return true;
    }
    const Id crashed = tried - most;
    level.count = one.pending + crashed;
    return most == one.pending && crashed <= std::min(one.crashed, level.crashed) &&
           one.amount * level.count <= level.rise;
  }

  std::vector<Supply> supplies_;
  std::vector<Level> levels_;
  Amount room_ = 0;
  Amount least_ = 0;  // the smallest amount of an add with unknown outcome
  Id crashed_ = 0;    // the number of adds with unknown outcome
  std::size_t at_ = 0;
  bool is_left_ = false;
};

struct SumConfiguration {
  Moment moment;  // in the timeline of the completed adds
  Amount sum;
  bool operator==(const SumConfiguration&) const = default;
};

struct SumConfigurationHash {
  std::size_t operator()(const SumConfiguration& one) const {
    return mix(MomentHash()(one.moment), static_cast<std::uint64_t>(one.sum));
  }
};

class Sums {
 public:
  Sums(const std::vector<Op>& ops, const std::vector<Amount>& amounts, const std::vector<Amount>& sums, Amount initial,
       const Poll& is_over)
      : ops_(ops),
        amounts_(amounts),
        initial_(initial),
        poll_([this, &is_over] { return is_stopped_ = is_stopped_ || is_over(); }),
        timeline_(sorted(ops, [](const Op& op) { return op.role == Role::insert && op.end != NEVER; })),
        crashed_(amounts.size()),
        used_(amounts.size()) {
    for (Id number = 0; number < ops.size(); ++number) {
      const Op& op = ops[number];
      if (op.role == Role::look) {
        reads_.push_back({number, sums[static_cast<std::size_t>(op.item)], op.call, op.end, 0, 0});
      } else if (op.end == NEVER) {
        crashed_[static_cast<std::size_t>(op.item)].push_back(number);
      }
    }
    for (Id place = 0; place < amounts.size(); ++place) {
      auto& crashed = crashed_[place];
      std::sort(crashed.begin(), crashed.end(), [&](Id one, Id other) { return ops[one].call < ops[other].call; });
      if (!crashed.empty()) with_crashed_.push_back(static_cast<Item>(place));
    }
    Amount total = initial;
    for (Id number = 0; number < timeline_.size(); ++number)
      returned_.emplace_back(timeline_.op(number).end, total += amount(timeline_.op(number).item));
    know_reads();
  }

  Result run(std::size_t most) {
    if (!timeline_.fits()) return {};
    if (!reads_.empty() && reads_.front().sum < initial_) return {Status::stuck, {}, reads_.front().op};
    enter({{}, initial_}, {});
    Rank furthest = std::numeric_limits<Rank>::min();
    Id culprit = NONE;
    std::size_t failures = 0, turns = 0;
    while (!way_.empty()) {
      Frame& here = way_.back();
      const Next next = next_return(here.at);
      if (next.end == NEVER) return {Status::found, order(), NONE};
      if (next.end > furthest) {
        furthest = next.end;
        culprit = next.op;
        failures = turns = 0;
      }
      if (advance(here)) continue;
      if (is_stopped_) return {Status::stopped, {}, culprit};
      if (entered_ > most) return {Status::step_limit, {}, culprit};
      if (here.is_left_out) {
        begin(here);
        continue;
      }
      fail();
      if (++failures > FAILURES * luby(turns + 1)) {
        failures = 0;
        backtrack(BACK * luby(++turns));
      }
    }
    return {Status::stuck, {}, culprit};
  }

 private:
  static constexpr std::size_t FAILURES = 50;
  static constexpr std::size_t BACK = 16;

  struct Read {
    Id op;
    Amount sum;
    Rank call, end;
    Rank latest_call;    // the latest call among the reads up to this one in `reads_`
    Id first_to_return;  // the index of the read that returns first, from this one on
  };

  struct Slack {
    Rank call;
    Amount sum;   // how far the read's result exceeds the adds that returned before its call
    Amount room;  // the least slack of this and all later reads, which limits adds with unknown outcome
  };

  using Used = std::vector<std::pair<Item, Id>>;

  struct Frame {
    SumConfiguration at;
    std::vector<Id> taken;  // the adds that led to this configuration
    bool is_alone_left = false;
    bool is_left_out = false;  // whether a restart abandoned a successor that had not failed
    AddCombinations ways;
    std::vector<Item> scarce;  // amounts of which more could have been used
  };

  struct Next {
    Rank end;
    Id op;
    Item add;  // the item of its amount, or NOTHING for a read
  };

  [[nodiscard]] Amount amount(Item item) const { return amounts_[static_cast<std::size_t>(item)]; }

  void know_reads() {
    std::sort(reads_.begin(), reads_.end(), [](const Read& one, const Read& other) {
      return std::pair(one.sum, one.call) < std::pair(other.sum, other.call);
    });
    Rank latest = std::numeric_limits<Rank>::min();
    for (Read& read : reads_) read.latest_call = latest = std::max(latest, read.call);
    Id first = static_cast<Id>(reads_.size()) - 1;
    for (Id at = static_cast<Id>(reads_.size()); at-- > 0;) {
      if (reads_[at].end < reads_[first].end) first = at;
      reads_[at].first_to_return = first;
    }
    for (const Read& read : reads_) slacks_.push_back({read.call, read.sum - returned_before(read.call), 0});
    std::sort(slacks_.begin(), slacks_.end(),
              [](const Slack& one, const Slack& other) { return one.call < other.call; });
    Amount room = std::numeric_limits<Amount>::max();
    for (auto slack = slacks_.rbegin(); slack != slacks_.rend(); ++slack)
      slack->room = room = std::min(room, slack->sum);
  }

  // The initial value plus all adds that returned before `rank`.
  [[nodiscard]] Amount returned_before(Rank rank) const {
    const auto at = std::lower_bound(returned_.begin(), returned_.end(), rank,
                                     [](const auto& one, Rank end) { return one.first < end; });
    return at == returned_.begin() ? initial_ : std::prev(at)->second;
  }

  // The first read whose result is greater than `sum`.
  [[nodiscard]] std::vector<Read>::const_iterator above(Amount sum) const {
    return std::upper_bound(reads_.begin(), reads_.end(), sum,
                            [](Amount than, const Read& read) { return than < read.sum; });
  }

  [[nodiscard]] Next next_return(const SumConfiguration& at) const {
    Next next{NEVER, NONE, NOTHING};
    if (!timeline_.is_over(at.moment)) {
      const Id event = at.moment.event;
      next = {timeline_.op(event).end, timeline_.name(event), timeline_.op(event).item};
    }
    const auto read = above(at.sum);
    if (read != reads_.end() && reads_[read->first_to_return].end < next.end) {
      const Read& first = reads_[read->first_to_return];
      next = {first.end, first.op, NOTHING};
    }
    return next;
  }

  // How much more the adds with unknown outcome may contribute. Negative if the sum is already too large (see ROOM).
  [[nodiscard]] Amount room(const SumConfiguration& at) const {
    const Rank now = timeline_.limit(at.moment);
    auto slack = std::lower_bound(slacks_.begin(), slacks_.end(), now,
                                  [](const Slack& one, Rank rank) { return one.call < rank; });
    Amount ahead = at.sum - returned_before(now);
    if (!timeline_.is_over(at.moment))
      for (const Id number : timeline_.pending(at.moment.event)) {
        if (!timeline_.is_done(at.moment, number)) continue;
        const Op& op = timeline_.op(number);
        for (; slack != slacks_.end() && slack->call < op.end; ++slack)
          if (ahead > slack->sum) return -1;
        ahead -= amount(op.item);
      }
    return slack == slacks_.end() ? std::numeric_limits<Amount>::max() : slack->room - ahead;
  }

  // Visits the adds that were called before `now` and have not taken effect, by return.
  template <typename Use>
  void each_pending(const Moment& moment, Rank now, Use use) const {
    if (timeline_.is_over(moment)) return;
    timeline_.pending(moment, [&](Id number) {
      const Op& op = timeline_.op(number);
      if (op.call < now) use(number, op.item);
    });
  }

  // Computes the moves from a frame.
  void begin(Frame& frame) {
    frame.is_alone_left = frame.is_left_out = false;
    frame.ways = {};
    const auto& [moment, sum] = frame.at;
    const Next next = next_return(frame.at);
    if (next.end == NEVER) return;
    const auto read = above(sum);
    // A read of this sum or a smaller one has not been called yet, so the sum must not grow.
    if (read != reads_.begin() && std::prev(read)->latest_call > next.end) return;
    frame.is_alone_left = next.add != NOTHING && (read == reads_.end() || sum + amount(next.add) <= read->sum);
    if (read == reads_.end()) return;
    // The returning add would follow that read, and therefore all reads of the same sum.
    if (next.add != NOTHING && std::prev(above(read->sum))->latest_call > next.end) return;
    const Amount rise = read->sum - sum, left = room(frame.at);
    frame.ways = AddCombinations(supplies(frame, next, rise, left), rise, left);
  }

  std::vector<Supply> supplies(Frame& frame, const Next& next, Amount rise, Amount room) {
    std::vector<Supply> found;
    const auto of = [&](Item item) -> Supply& {
      for (Supply& one : found)
        if (one.item == item) return one;
      return found.emplace_back(Supply{item, amount(item), 0, 0});
    };
    each_pending(frame.at.moment, next.end, [&](Id, Item item) {
      if (item != next.add && amount(item) <= rise) ++of(item).pending;
    });
    for (const Item item : with_crashed_) {
      if (item == next.add || amount(item) > std::min(rise, room)) continue;
      const auto& crashed = crashed_[static_cast<std::size_t>(item)];
      const auto called = std::lower_bound(crashed.begin(), crashed.end(), next.end,
                                           [&](Id number, Rank end) { return ops_[number].call < end; });
      const Id used = used_[static_cast<std::size_t>(item)];
      const Id left = static_cast<Id>(called - crashed.begin()) - used;
      if (left > 0) of(item).crashed = left;
      if (used > 0 && left < std::min(rise, room) / amount(item)) add_scarce(frame, item);
    }
    std::sort(found.begin(), found.end(),
              [](const Supply& one, const Supply& other) { return one.amount > other.amount; });
    return found;
  }

  static void add_scarce(Frame& frame, Item item) {
    if (std::find(frame.scarce.begin(), frame.scarce.end(), item) == frame.scarce.end()) frame.scarce.push_back(item);
  }

  // Enters the next successor. Returns false if there is none.
  bool advance(Frame& here) {
    if (here.is_alone_left) {
      here.is_alone_left = false;
      const Id event = here.at.moment.event;
      SumConfiguration after{timeline_.after(here.at.moment, {event, NONE}),
                             here.at.sum + amount(timeline_.op(event).item)};
      if (try_to_enter(here, after, {timeline_.name(event)})) return true;
    }
    while (here.ways.next(poll_)) {
      SumConfiguration after = here.at;
      std::vector<Id> taken;
      const Rank now = next_return(here.at).end;
      here.ways.each([&](const Supply& supply, Id count) {
        after.sum += supply.amount * count;
        Id left = count;
        each_pending(here.at.moment, now, [&](Id number, Item item) {
          if (left == 0 || item != supply.item) return;
          --left;
          after.moment = timeline_.after(after.moment, {number, NONE});
          taken.push_back(timeline_.name(number));
        });
        const auto item = static_cast<std::size_t>(supply.item);
        for (Id crashed = 0; crashed < left; ++crashed) taken.push_back(crashed_[item][used_[item] + crashed]);
      });
      if (try_to_enter(here, after, std::move(taken))) return true;
    }
    return false;
  }

  bool try_to_enter(Frame& here, const SumConfiguration& after, std::vector<Id> taken) {
    if (room(after) < 0) return false;
    count(taken, 1);
    if (const Used* why = failed(after)) {
      for (const auto& [item, _] : *why) add_scarce(here, item);
      count(taken, -1);
      return false;
    }
    enter(after, std::move(taken));
    return true;
  }

  void enter(const SumConfiguration& at, std::vector<Id> taken) {
    ++entered_;
    way_.push_back({at, std::move(taken), false, false, {}, {}});
    begin(way_.back());
  }

  // Counts the adds with unknown outcome in `taken` as used, or undoes that if `more` is -1.
  void count(const std::vector<Id>& taken, int more) {
    for (const Id number : taken)
      if (ops_[number].end == NEVER) used_[static_cast<std::size_t>(ops_[number].item)] += static_cast<Id>(more);
  }

  [[nodiscard]] const Used* failed(const SumConfiguration& at) const {
    const auto known = failed_.find(at);
    if (known == failed_.end()) return nullptr;
    for (const Used& used : known->second)
      if (std::all_of(used.begin(), used.end(),
                      [&](const auto& one) { return used_[static_cast<std::size_t>(one.first)] >= one.second; }))
        return &used;
    return nullptr;
  }

  // Caches a configuration that has no continuation, and leaves it.
  void fail() {
    const Frame last = std::move(way_.back());
    way_.pop_back();
    Used used;
    for (const Item item : last.scarce) {
      used.emplace_back(item, used_[static_cast<std::size_t>(item)]);
      if (!way_.empty()) add_scarce(way_.back(), item);
    }
    failed_[last.at].push_back(std::move(used));
    count(last.taken, -1);
  }

  void backtrack(std::size_t steps) {
    for (; steps > 0 && way_.size() > 1; --steps) {
      count(way_.back().taken, -1);
      way_.pop_back();
      way_.back().is_left_out = true;
    }
  }

  // Each read is placed immediately after the add that produced its result.
  [[nodiscard]] std::vector<Id> order() const {
    std::vector<Id> order;
    Amount sum = initial_;
    auto read = reads_.begin();
    const auto look = [&] {
      for (; read != reads_.end() && read->sum == sum; ++read) order.push_back(read->op);
    };
    look();
    for (const Frame& frame : way_)
      for (const Id number : frame.taken) {
        order.push_back(number);
        sum += amount(ops_[number].item);
        look();
      }
    return order;
  }

  const std::vector<Op>& ops_;
  const std::vector<Amount>& amounts_;
  const Amount initial_;
  bool is_stopped_ = false;
  const Poll poll_;
  Timeline timeline_;                     // of the adds that returned
  std::vector<std::vector<Id>> crashed_;  // by amount: adds that never returned, by call
  std::vector<Item> with_crashed_;
  std::vector<Id> used_;                           // by amount: how many of `crashed_` took effect
  std::vector<Read> reads_;                        // by sum
  std::vector<Slack> slacks_;                      // by call
  std::vector<std::pair<Rank, Amount>> returned_;  // the return of each add, with the running total
  std::vector<Frame> way_;
  std::unordered_map<SumConfiguration, std::vector<Used>, SumConfigurationHash> failed_;
  std::size_t entered_ = 0;
};

}  // namespace

Result search_sum(const std::vector<Op>& ops, const std::vector<Amount>& amounts, const std::vector<Amount>& sums,
                  Amount initial, std::size_t most, const Poll& is_over) {
  return Sums(ops, amounts, sums, initial, is_over).run(most);
}

}  // namespace gong::exact
