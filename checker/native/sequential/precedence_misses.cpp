// Derives ordering constraints from *misses*. A miss is an operation that did not find some value, such as a
// compare-and-set that found a value other than the expected one.
//
// A value that was written only once is present for one interval, from its writer to its overwriter, and all operations
// that observed it lie in that interval. A miss lies before or after the interval.
#include <algorithm>

#include "sequential/precedence.hpp"

namespace gong::sequential {

bool Clocks::look_at_miss(Op miss) {
  bool is_only = false;
  const Op writer = writer_missed(miss, is_only);
  if (!is_only) return true;
  const bool is_initial = writer == NONE;
  const bool is_behind = is_initial || before(miss, problem_.chain_of[writer]) > problem_.place_of[writer];
  for (const auto& [chain, places] : problem_.uses[problem_.missed(miss)].needers) {
    const Op last = at(chain, places.back());
    const bool is_later = before(last, problem_.chain_of[miss]) > problem_.place_of[miss];
    if (is_later && !is_initial && !add(miss, writer, EdgeKind::missed, last)) return false;
    if (is_behind && !add(last, miss, EdgeKind::gone, writer)) return false;
  }
  if (!problem_.is_certain[problem_.in.parts[miss]]) return true;
  if (is_behind) {
    if (is_apart(miss, writer)) return true;
    if (find_room(miss, writer, NONE)) return bound_by_room(miss, writer);
  } else if (find_room(miss, writer, 1)) {
    return true;
  }
  if (!is_initial) return add(miss, writer, EdgeKind::missed);
  without_source_ = miss;
  return false;
}

// Whether an overwriter is known to lie between the writer and the miss.
bool Clocks::is_apart(Op miss, Op writer) const {
  for (const auto& [chain, places] : problem_.overwriters[problem_.in.parts[miss]]) {
    const auto first = std::partition_point(places.begin(), places.end(), [&, c = chain](Place one) {
      return writer != NONE &&
             (at(c, one) == writer || before(at(c, one), problem_.chain_of[writer]) <= problem_.place_of[writer]);
    });
    if (first != places.end() && before(miss, chain) > *first) return true;
  }
  return false;
}

// Returns the only writer of the missed value, or NONE for the initial value. `is_only` is set to whether the value has
// exactly one source.
Op Clocks::writer_missed(Op miss, bool& is_only) const {
  const Value missed = problem_.missed(miss);
  const Uses& uses = problem_.uses[missed];
  const bool is_initial = missed == problem_.first_value[problem_.in.parts[miss]];
  std::size_t writers = is_initial ? 1 : 0;
  for (const auto& [chain, places] : uses.writers) writers += places.size();
  is_only = writers == 1 && uses.optional_writers.empty();
  return is_only && !is_initial ? at(uses.writers[0].chain, uses.writers[0].places[0]) : NONE;
}

// Collects up to `at_most` operations that can have destroyed the writer's value before the miss. A writer of NONE
// means the initial value. Returns false if there are none.
bool Clocks::find_room(Op miss, Op writer, std::size_t at_most) {
  room_.clear();
  const Value missed = problem_.missed(miss);
  const Chain own = problem_.chain_of[miss];
  const Place end = problem_.place_of[miss];
  for (const auto& [chain, places] : problem_.overwriters[problem_.in.parts[miss]])
    for (auto next = first_from(places, writer == NONE ? 0 : before(writer, chain)); next < places.size(); ++next) {
      const Op overwriter = at(chain, places[next]);
      if (chain == own ? places[next] >= end : before(overwriter, own) > end) break;
      if (overwriter == writer || problem_.made(overwriter) == missed) continue;
      room_.push_back(overwriter);
      if (room_.size() == at_most) return true;
    }
  return !room_.empty();
}

// The miss follows the writer, so it also follows some overwriter of the writer's value.
bool Clocks::bound_by_room(Op miss, Op writer) {
  if (room_.size() == 1) {
    if (writer != NONE && !add(writer, room_[0], EdgeKind::only_then, miss)) return false;
    return add(room_[0], miss, EdgeKind::destroyed, writer);
  }
  for (Chain chain = 0; chain < width_; ++chain) {
    Place bound = NONE;
    for (const Op one : room_)
      bound = std::min(bound, problem_.chain_of[one] == chain ? problem_.place_of[one] + 1 : before(one, chain));
    if (bound > before(miss, chain) && !add(at(chain, bound - 1), miss, EdgeKind::cleared, writer)) return false;
  }
  return true;
}

std::vector<Room> Clocks::rooms(const Poll& poll) {
  std::vector<Room> found;
  std::size_t left = problem_.in.bounds_max / 4;
  for (const Op miss : in_time_) {
    if (problem_.missed(miss) == NONE || !problem_.is_certain[problem_.in.parts[miss]]) continue;
    bool is_only = false;
    const Op writer = writer_missed(miss, is_only);
    if (!is_only || writer == NONE || is_apart(miss, writer)) continue;
    if (before(miss, problem_.chain_of[writer]) <= problem_.place_of[writer]) continue;
    if (!find_room(miss, writer, NONE)) continue;
    if (poll() || room_.size() > left) break;
    left -= room_.size();
    found.push_back({writer, miss, room_});
  }
  return found;
}

}  // namespace gong::sequential
