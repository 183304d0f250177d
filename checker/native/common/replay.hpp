// Replays an order against the model. No native engine's order is reported before it has passed.
//
// The replay reads only the columns, and nothing that an engine has computed from them. Its rules are those of
// `checker/linearizability/witness.py` and `checker/models`.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "common/history.hpp"

namespace gong {

// Returns why `order` is not a linearization of the history, or an empty string if it is one. The operations in
// `undecided` are treated as if they were not in the history: they belong to keys that the order does not cover.
std::string replay(const History& history, std::span<const std::int32_t> order,
                   std::span<const std::uint32_t> undecided = {});

// Throws `std::logic_error` if the replay fails, because that is a bug in `engine` and must never become a verdict.
void require_valid(const char* engine, const History& history, const Column<std::int32_t>& order,
                   std::span<const std::uint32_t> undecided = {});

}  // namespace gong
