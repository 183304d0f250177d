// Decides which searches run for one history, and for how long.
//
// Sequential consistency ignores time, but the history was produced in real time, and there is usually a valid order in
// which no operation is far from its real position. A search that lets one issuer fall far behind discovers the
// consequences much too late. Several searches therefore take turns: one ignores real time, and the others respect it
// up to increasing amounts of slack, which gives them much tighter bounds. An order that any of them finds is valid,
// but only the search that ignores real time can prove that no order exists.
#pragma once

#include "sequential/search.hpp"

namespace gong::sequential {

// Like `Search::run`, but continues until there is a verdict or `poll` stops it.
Result find_order(const Input& input, const Ask& ask, const Poll& poll, bool looks_ahead);

}  // namespace gong::sequential
