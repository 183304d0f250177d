// The rule ROOM of `sequential/walk.hpp`: an overwriter must remain that can come between a writer and a miss.
#include "sequential/walk.hpp"

namespace gong::sequential {

void Walk::find_rooms(const Poll& poll) {
  if (clocks_.is_trivial()) return;
  rooms_ = clocks_.rooms(poll);
  rooms_of_.resize(problem_.in.parts.size());
  for (std::uint32_t number = 0; number < rooms_.size(); ++number)
    for (const Op overwriter : rooms_[number].overwriters) rooms_of_[overwriter].push_back(number);
}

void Walk::doubt_rooms(Op overwriter) {
  if (rooms_.empty()) return;
  const auto& rooms = rooms_of_[overwriter];
  rooms_in_doubt_.insert(rooms_in_doubt_.end(), rooms.begin(), rooms.end());
}

bool Walk::keep_rooms() {
  for (; !rooms_in_doubt_.empty(); rooms_in_doubt_.pop_back())
    if (!keep_room(rooms_[rooms_in_doubt_.back()])) return false;
  return true;
}

// Returns false if no overwriter remains. If only one remains, it loses its excuse, because it must follow the writer.
bool Walk::keep_room(const Room& room) {
  if (problem_.place_of[room.writer] < fronts_[problem_.chain_of[room.writer]]) return true;
  Op last = NONE;
  for (const Op overwriter : room.overwriters) {
    if (problem_.place_of[overwriter] < positions_[problem_.chain_of[overwriter]]) continue;
    if (clocks_.before(room.writer, problem_.chain_of[overwriter]) > problem_.place_of[overwriter]) continue;
    if (clocks_.before(overwriter, problem_.chain_of[room.miss]) > problem_.place_of[room.miss]) continue;
    if (last != NONE) return true;
    last = overwriter;
  }
  if (last == NONE) return false;
  cut(problem_.chain_of[last], problem_.place_of[last]);
  return clocks_.add_for_now(room.writer, last, fronts_, trail_) &&
         clocks_.add_for_now(last, room.miss, fronts_, trail_);
}

}  // namespace gong::sequential
