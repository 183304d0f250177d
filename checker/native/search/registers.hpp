// Runs the general search on registers, key by key, without calling Python.
//
// It handles the histories that zones decline, which have repeated values or unsuccessful cas operations. The rules of
// `register`, `cas-register` and `kv` without appends are simple enough to build in. The encoding is documented in
// checker/linearizability/search/prepare.py and checker/linearizability/search/lowering.py, which do the same for every
// model, and against which this code is tested.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "common/answer.hpp"
#include "common/history.hpp"

namespace gong::registers {

struct Searched {
  // `declined` means that the step limit was reached, or that only Python understands some operation.
  Answer answer = Answer::declined;
  Column<std::int32_t> order;  // a linearization, when accepted
  std::int64_t objects = 0;
  // If refuted: the first operation by return that no order explains, the values that its object could have had when it
  // returned, and the operations that were concurrent with it. If `values` is empty, there was no time to find them,
  // and the operation may be a later one.
  std::int32_t operation = -1;
  std::vector<Word> values;
  std::vector<std::int32_t> beside;
};

// Explores at most `configurations` in total, and stops when `poll` returns true. A violation that takes at most `easy`
// configurations is always reported in full. An accepted order has been replayed.
Searched search(const History& history, std::size_t configurations, std::size_t easy,
                const std::function<bool()>& poll);

}  // namespace gong::registers
