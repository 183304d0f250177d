// Chooses the next configuration to explore when configurations have costs: return by return, the cheapest first.
//
// A pass moves on to a later return once as many configurations have advanced as its width allows, and sets the others
// aside. When no configuration advances, a new pass begins. It is wider in some stretches, where it resumes the
// configurations that were set aside: before the point of failure, and around its possible causes. The stretches and
// the width grow while the search keeps failing at the same point. This is a beam search that discards nothing, so it
// is exact.
#pragma once

#include <cmath>
#include <queue>
#include <vector>

#include "exact/timeline.hpp"

namespace gong::exact {

// The backtracking parameters of a search, tuned by experiment.
struct Backtracking {
  Id stretch;         // the initial number of returns to widen before and after a failure
  std::size_t width;  // the initial width in that stretch
  Id passes;          // the number of passes after which the width doubles
};

class BestFirstQueue {
 public:
  // For a configuration, gives up to `count` returns at which a choice was made that may now block it.
  using Causes = std::function<std::vector<Id>(Id number, Id count)>;

  BestFirstQueue(Id events, Backtracking pace, Causes causes = {})
      : returns_(events), pace_(pace), causes_(std::move(causes)) {}

  // New configurations must be numbered consecutively. One that was taken may be added again. `event` is the return
  // that the configuration waits for.
  void add(Id number, Id event, int cost) {
    Return& at = returns_[event];
    if (at.fresh.empty() && event != event_) due_.push(event);
    at.fresh.emplace_back(-cost, number);
    std::ranges::push_heap(at.fresh);
    if (number == is_open_.size()) is_open_.push_back(true);
    further_ += event > event_ && event < event_ + NEAR;
    if (event > furthest_) last_ = number;
    furthest_ = std::max(furthest_, event);
  }

  void drop(Id number) { is_open_[number] = false; }

  [[nodiscard]] Id furthest() const { return furthest_; }

  // Returns the next configuration to explore, or NONE if all have been explored.
  Id take() {
    while (true) {
      Return& at = returns_[event_];
      while (further_ < width_ && tries_ < TRIES * width_ && !at.fresh.empty()) {
        std::ranges::pop_heap(at.fresh);
        const Id next = at.fresh.back().second;
        at.fresh.pop_back();
        if (!is_open_[next]) continue;
        ++tries_;
        return next;
      }
      at.behind.insert(at.behind.end(), at.fresh.begin(), at.fresh.end());
      at.fresh = Open();
      if (due_.empty() && !backtrack()) return NONE;
      advance();
    }
  }

 private:
  using Open = std::vector<std::pair<int, Id>>;  // among equal costs, the newest comes first

  struct Return {
    Open fresh, behind;
    std::size_t width = 0;  // nonzero if the next pass is wider here
  };

  static constexpr std::size_t NARROW = 2;     // the default width after the first failure
  static constexpr std::size_t TRIES = 8;      // attempts at one return, per unit of width
  static constexpr Id CAUSES = 2, AROUND = 4;  // the initial number of causes, and of returns on each side
  static constexpr Id NEAR = 30;               // a jump of this many returns follows a known path, and does not count

  void advance() {
    event_ = due_.top();
    while (!due_.empty() && due_.top() == event_) due_.pop();
    Return& at = returns_[event_];
    further_ = tries_ = 0;
    width_ = std::max(at.width, has_failed_ ? NARROW : 1);
    if (std::exchange(at.width, 0) == 0) return;
    at.behind.insert(at.behind.end(), at.fresh.begin(), at.fresh.end());
    at.fresh = std::exchange(at.behind, {});
    std::ranges::make_heap(at.fresh);
  }

  bool backtrack() {
    while (earliest_ <= furthest_ && returns_[earliest_].behind.empty()) ++earliest_;
    if (earliest_ > furthest_) return false;
    if (furthest_ > failed_ + pace_.stretch / 2) {  // this is a new point of failure
      passes_ = 0;
      failed_ = furthest_;
    }
    has_failed_ = true;
    const Id level = std::min<Id>(passes_++ / pace_.passes, 52);  // 52 doublings exceed any length
    const std::size_t width = pace_.width << level;
    // If the causes are unknown, the stretch grows faster.
    const double back = pace_.stretch * std::exp2(causes_ ? level / 2.0 : level);
    widen(furthest_, static_cast<std::size_t>(back), pace_.stretch, width);
    if (causes_)
      for (const Id cause : causes_(last_, CAUSES * (level + 1)))
        widen(cause, AROUND * (level + 1), AROUND * (level + 1), width);
    return true;
  }

  void widen(Id event, std::size_t before, std::size_t after, std::size_t width) {
    const std::size_t end = std::min(returns_.size(), event + after + 1);
    for (std::size_t at = event - std::min<std::size_t>(event, before); at < end; ++at)
      if (std::exchange(returns_[at].width, width) == 0) due_.push(static_cast<Id>(at));
  }

  std::vector<Return> returns_;
  const Backtracking pace_;
  const Causes causes_;
  std::vector<bool> is_open_;
  Id earliest_ = 0, furthest_ = 0;
  Id last_ = 0;                 // the first configuration that reached `furthest_`
  Id failed_ = 0, passes_ = 0;  // the point of failure, and the number of passes there
  bool has_failed_ = false;
  // The current pass: its position, and the returns that it must still visit.
  Id event_ = 0;
  std::priority_queue<Id, std::vector<Id>, std::greater<>> due_;
  std::size_t width_ = 1, further_ = 0, tries_ = 0;
};

}  // namespace gong::exact
