// Runs a few steps of the general search on one register, without calling Python.
//
// It is the sweep of a register with many values of which some repeat, as null does after each delete. Like every
// sweep, it proves nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "common/history.hpp"

namespace gong::registers {

// Operations are given by their indices in the history. Both fields are empty if the search has reached a limit.
struct Searched {
  std::optional<std::vector<std::uint32_t>> order;
  std::optional<std::uint32_t> culprit;  // the operation that the search did not get past
};

Searched search(const History& history, std::span<const std::uint32_t> members, const std::function<bool()>& is_over);

}  // namespace gong::registers
