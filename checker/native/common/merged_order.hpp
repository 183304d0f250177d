// Merges the linearizations of single keys into one of the whole history, as `merge` in
// `checker/linearizability/witness.py` does.
//
// Each operation gets a time: the latest call among the operations up to it in the order of its own key. That time
// lies between its call and its return, never decreases along the order, and is not shared with another key. A stable
// sort by it therefore keeps both the order of each key and real time across keys.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/history.hpp"

namespace gong {

class MergedOrder {
 public:
  explicit MergedOrder(const History& history) : history_(history) {
    operations_.reserve(history.size());
    times_.reserve(history.keys.size());
  }

  // Appends an operation to the order of the key with this number. Calls for different keys may be interleaved.
  void add(std::size_t key, std::size_t operation) {
    operations_.push(static_cast<std::int32_t>(operation));
    if (history_.keys.empty()) return;  // there is nothing to merge
    while (key >= latest_calls_.size()) latest_calls_.push(0);
    std::int32_t& latest = latest_calls_[key];
    latest = std::max(latest, history_.calls[operation]);
    times_.push(latest);
  }

  // Returns the merged order, by a counting sort. Call it once.
  Column<std::int32_t> take() {
    if (latest_calls_.size() <= 1) return std::move(operations_);
    Column<std::int32_t> places, order;
    places.resize(history_.points + 1, 0);
    for (std::size_t k = 0; k < times_.size(); ++k) ++places[times_[k] + 1];
    for (std::size_t time = 1; time < places.size(); ++time) places[time] += places[time - 1];
    order.resize(operations_.size(), 0);
    for (std::size_t k = 0; k < times_.size(); ++k) order[places[times_[k]]++] = operations_[k];
    return order;
  }

 private:
  const History& history_;
  Column<std::int32_t> operations_, times_;
  Column<std::int32_t> latest_calls_;  // by key
};

}  // namespace gong
