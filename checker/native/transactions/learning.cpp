#include "transactions/learning.hpp"

#include <algorithm>
#include <utility>

namespace gong::transactions {

Assumption Assumptions::add_pair() {
  states_.resize(states_.size() + 2);
  return static_cast<Assumption>(states_.size() - 2);
}

bool Assumptions::decide(Assumption one) {
  ++depth_;
  assume(one, kNobody);
  return resolve(propagate());
}

bool Assumptions::avoid(std::vector<Assumption> assumptions) {
  Id depth = 0;
  for (const Assumption one : assumptions) {
    if (!holds(one)) return decide(opposite(one));
    depth = std::max(depth, states_[one].depth);
  }
  backtrack(depth);
  nogoods_.push_back({std::move(assumptions), {}, {}});
  return resolve(static_cast<Id>(nogoods_.size() - 1));
}

// Learns from each conflict until none is left. Returns false if one rests on no decision.
bool Assumptions::resolve(Id conflict) {
  for (; conflict != kNobody; conflict = propagate()) {
    if (depth_ == 0) {
      refutation_ = conflict;
      return false;
    }
    const Id number = static_cast<Id>(nogoods_.size());
    const auto& learned = nogoods_.emplace_back(analyse(conflict)).assumptions;
    backtrack(learned.size() > 1 ? states_[learned[1]].depth : 0);
    if (learned.size() > 1)
      states_[learned[0]].watching.push_back(number), states_[learned[1]].watching.push_back(number);
    assume(opposite(learned[0]), number);
  }
  return true;
}

void Assumptions::assume(Assumption one, Id reason) {
  states_[one].depth = depth_, states_[one].reason = reason;
  trail_.push_back(one);
}

// Applies the new assumptions and all that they force. Returns a nogood that they complete, or kNobody.
Id Assumptions::propagate() {
  while (applied_ < trail_.size()) {
    const Assumption one = trail_[applied_];
    if (const Id conflict = visit_watching(one); conflict != kNobody) return conflict;
    ++applied_;
    if (auto conflict = apply_(one)) {
      nogoods_.push_back(std::move(*conflict));
      return static_cast<Id>(nogoods_.size() - 1);
    }
  }
  return kNobody;
}

// A nogood forces nothing while two of its assumptions do not hold, so it watches only two.
Id Assumptions::visit_watching(Assumption one) {
  Id conflict = kNobody;
  std::erase_if(states_[one].watching, [&](Id number) {
    ++steps;
    auto& all = nogoods_[number].assumptions;
    if (all[0] == one) std::swap(all[0], all[1]);
    if (conflict != kNobody || holds(opposite(all[0]))) return false;
    const auto other = std::find_if(all.begin() + 2, all.end(), [&](Assumption a) { return !holds(a); });
    if (other != all.end()) {
      std::swap(all[1], *other);
      states_[all[1]].watching.push_back(number);
      return true;
    }
    if (holds(all[0]))
      conflict = number;
    else
      assume(opposite(all[0]), number);
    return false;
  });
  return conflict;
}

// Replaces consequences by their reasons until one assumption of this depth is left. The deepest come first.
Nogood Assumptions::analyse(Id conflict) {
  const Id number = static_cast<Id>(nogoods_.size());
  Nogood learned{{}, {}, {conflict}};
  auto latest = trail_.end();
  for (Id current = 0;; learned.parents.push_back(states_[*latest].reason)) {
    for (const Assumption one : nogoods_[learned.parents.back()].assumptions) {
      ++steps;
      if (states_[one].depth <= 0 || std::exchange(states_[one].seen, number) == number) continue;
      if (states_[one].depth == depth_)
        ++current;
      else
        learned.assumptions.push_back(one);
    }
    do --latest;
    while (states_[*latest].seen != number);
    if (--current == 0) break;
  }
  learned.assumptions.push_back(*latest);
  std::ranges::sort(learned.assumptions, std::greater(),
                    [&](Assumption one) { return std::pair(states_[one].depth, one); });
  return learned;
}

void Assumptions::backtrack(Id depth) {
  for (; !trail_.empty() && states_[trail_.back()].depth > depth; trail_.pop_back())
    states_[trail_.back()].depth = kNobody;
  for (; applied_ > trail_.size(); --applied_) retract_();
  depth_ = depth;
}

std::vector<Nogood> Assumptions::core() const {
  std::vector<bool> is_used(nogoods_.size());
  for (std::vector<Id> pending{refutation_}; !pending.empty();) {
    const Id number = pending.back();
    pending.pop_back();
    if (is_used[number]) continue;
    is_used[number] = true;
    for (const Id parent : nogoods_[number].parents) pending.push_back(parent);
    for (const Assumption one : nogoods_[number].assumptions)
      if (holds(one)) pending.push_back(states_[one].reason);  // no decision is left, so a nogood forced it
  }
  std::vector<Nogood> used;
  for (std::size_t number = 0; number < nogoods_.size(); ++number)
    if (is_used[number]) used.push_back(nogoods_[number]);
  return used;
}

}  // namespace gong::transactions
