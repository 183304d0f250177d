#include "sequential/search.hpp"

#include <algorithm>
#include <numeric>

#include "common/luby.hpp"

namespace gong::sequential {

namespace {

// The number of failures before the first restart, and how far it backtracks. On long histories with few values, 50
// decides some histories that remain undecided with 500 or without restarts.
constexpr std::size_t FAILURES = 50;
constexpr std::size_t WAY_BACK = 32;  // moves
// The noise in the move order cycles with the restarts, from 4 positions to 128.
constexpr std::uint32_t CHANCE = 4;
constexpr std::size_t CHANCES = 6;

// The weight of urgency. It is so large that neither rank nor noise can outweigh it.
constexpr std::int64_t URGENT = std::int64_t{1} << 40;

}  // namespace

Search::Search(Input input, Ask ask, Poll poll, bool looks_ahead)
    : problem_(std::move(input)),
      clocks_(problem_),
      table_(problem_, std::move(ask)),
      walk_(problem_, clocks_, table_),
      memo_(problem_),
      poll_(std::move(poll)),
      looks_ahead_(looks_ahead),
      asked_(problem_.chain_count(), 0),
      failures_max_(FAILURES) {
  std::vector<Op> in_time(problem_.in.parts.size());
  std::iota(in_time.begin(), in_time.end(), 0);
  std::stable_sort(in_time.begin(), in_time.end(),
                   [&](Op a, Op b) { return problem_.in.returns[a] < problem_.in.returns[b]; });
  ranks_.resize(in_time.size());
  for (std::uint32_t place = 0; place < in_time.size(); ++place) ranks_[in_time[place]] = place;
}

bool Search::begin() {
  has_begun_ = true;
  note();
  const Poll poll = [this] { return is_stopped_ = is_stopped_ || poll_(); };
  if (problem_.has_bounds()) {
    if (!clocks_.begin(poll)) return false;
    if (looks_ahead_ && !clocks_.saturate(poll)) return false;
  }
  return is_stopped_ || (walk_.begin(poll) && visit());
}

Result Search::run(std::size_t effort) {
  if (!has_begun_ && !begin()) return finish(is_stopped_ ? Status::stopped : Status::stuck);
  if (is_stopped_) return finish(Status::stopped);
  in_vain_ = 0;
  while (!walk_.is_complete()) {
    if (poll_()) return finish(Status::stopped);
    if (in_vain_ >= effort) return finish(Status::step_limit);
    Frame& frame = frames_.back();
    walk_.undo_to(frame.mark);
    if (frame.next == moves_.size()) {
      if (!backtrack()) return finish(Status::stuck);
      continue;
    }
    const Move move = moves_[frame.next++];
    if (!walk_.take(move)) continue;
    if (walk_.is_complete()) break;
    if (!memo_.has_failed(walk_)) visit();
  }
  return finish(Status::found);
}

// Pushes a frame with the moves from the current configuration.
bool Search::visit() {
  note();
  walk_.moves(found_);
  rank(found_);
  frames_.push_back({walk_.mark(), moves_.size(), moves_.size()});
  for (std::size_t i = 0; i < found_.size(); ++i)
    if (!is_symmetric(found_[i], i)) moves_.push_back(found_[i]);
  return !found_.empty() || walk_.is_complete();
}

// Pops the last frame after all its moves have failed. The walk must be back at the start of that frame.
bool Search::backtrack() {
  memo_.add(walk_);
  moves_.resize(frames_.back().moves);
  frames_.pop_back();
  if (frames_.empty()) return false;
  ++in_vain_;
  if (++failures_ >= failures_max_) restart();
  return true;
}

// Backtracks some distance, and continues with a new random move order. Most wrong choices are recent, but not all.
void Search::restart() {
  const std::size_t way = luby(++turns_);
  const std::size_t back = WAY_BACK * way;
  failures_ = 0;
  failures_max_ = FAILURES * way;
  chance_ = std::min<std::uint32_t>(CHANCE << turns_ % CHANCES, static_cast<std::uint32_t>(ranks_.size()));
  const std::size_t kept = frames_.size() > back ? frames_.size() - back - 1 : 0;
  walk_.undo_to(frames_[kept].mark);
  moves_.resize(frames_[kept].moves);
  frames_.resize(kept);
  visit();
}

// Sorts the moves, which affects the running time but not the verdict. First come the moves that the earliest blocked
// operation waits for, directly or indirectly, then those that advance an issuer, and then the excused operations. Each
// group is ordered by time, plus noise.
void Search::rank(std::vector<Move>& moves) {
  const Wanted wanted = find_wanted();
  for (Move& move : moves) {
    const Op op = move.op;
    const bool was_excused = move.optional != NONE || problem_.place_of[op] < walk_.front(problem_.chain_of[op]);
    std::int64_t urgency = was_excused ? 3 : 2;
    if (op == wanted.op || (problem_.made(op) != NONE && problem_.made(op) == wanted.value))
      urgency = 1;
    else if (!was_excused && problem_.chain_of[op] == wanted.chain)
      urgency = 0;
    const std::int64_t luck = chance_ == 0 ? 0 : random_() % chance_;
    move.urgency = urgency * URGENT + ranks_[op] + luck;
  }
  std::sort(moves.begin(), moves.end(), [](const Move& a, const Move& b) { return a.urgency < b.urgency; });
}

// Follows the dependencies of the earliest blocked operation. Stops at a chain whose next operation is possible, at an
// awaited operation that is excused or at a front, or when there is nothing left to follow.
Search::Wanted Search::find_wanted() {
  std::fill(asked_.begin(), asked_.end(), 0);
  Chain chain = earliest_stuck();
  while (chain != NONE && !asked_[chain]) {
    asked_[chain] = 1;
    const Op op = problem_.in.chains[chain][walk_.front(chain)];
    Chain next = NONE;
    if (!walk_.is_reached(op)) {
      const Place* before = clocks_.before(op);
      for (Chain one = 0; one < problem_.chain_count() && next == NONE; ++one)
        if (one != chain && before[one] > walk_.front(one)) next = one;
    } else {
      const Value now = problem_.value(problem_.in.parts[op], walk_.state(problem_.in.parts[op]));
      const Value needed = problem_.needed(op);
      const bool is_barred = walk_.is_barred(op);
      if (!is_barred && (needed == NONE || needed == now)) return {.chain = chain};
      const Op nearest = is_barred ? find_overwriter(op) : find_writer(needed);
      if (nearest == NONE) return {.value = needed};
      next = problem_.chain_of[nearest];
      if (problem_.place_of[nearest] <= walk_.front(next)) return {.value = needed, .op = nearest};
    }
    chain = next;
  }
  return {.chain = chain};
}

// The chain whose blocked operation returns first, or NONE.
Chain Search::earliest_stuck() const {
  const Input& in = problem_.in;
  Chain found = NONE;
  Op first = NONE;
  for (Chain chain = 0; chain < problem_.chain_count(); ++chain) {
    if (walk_.front(chain) >= in.goals[chain]) continue;
    const Op op = in.chains[chain][walk_.front(chain)];
    if (first != NONE && ranks_[op] >= ranks_[first]) continue;
    found = chain;
    first = op;
  }
  return found;
}

// The earliest remaining writer of the value, or NONE.
Op Search::find_writer(Value value) const {
  Op nearest = NONE;
  for (const auto& [chain, places] : problem_.uses[value].writers) {
    const auto first = first_from(places, walk_.position(chain));
    if (first == places.size()) continue;
    const Op writer = problem_.in.chains[chain][places[first]];
    if (nearest == NONE || ranks_[writer] < ranks_[nearest]) nearest = writer;
  }
  return nearest;
}

// The earliest remaining overwriter of the missed value that need not follow the miss, or NONE.
Op Search::find_overwriter(Op miss) const {
  Op nearest = NONE;
  for (const auto& [chain, places] : problem_.overwriters[problem_.in.parts[miss]]) {
    auto next = first_from(places, walk_.position(chain));
    while (next < places.size() && problem_.made(problem_.in.chains[chain][places[next]]) == problem_.missed(miss))
      ++next;
    if (next == places.size()) continue;
    const Op one = problem_.in.chains[chain][places[next]];
    if (clocks_.before(one, problem_.chain_of[miss]) > problem_.place_of[miss]) continue;
    if (nearest == NONE || ranks_[one] < ranks_[nearest]) nearest = one;
  }
  return nearest;
}

// Whether one of the first `count` moves is interchangeable with this one: an equal operation of an issuer with
// identical remaining operations, or an equal unconstrained optional operation.
bool Search::is_symmetric(const Move& move, std::size_t count) const {
  const auto& suffixes = problem_.suffixes;
  const Chain chain = problem_.chain_of[move.op];
  for (std::size_t i = 0; i < count; ++i) {
    const Move& other = found_[i];
    if (problem_.in.classes[other.op] != problem_.in.classes[move.op]) continue;
    const Chain its = problem_.chain_of[other.op];
    if (move.optional != NONE && other.optional != NONE) {
      const Input& in = problem_.in;
      const auto is_free = [&](std::uint32_t one) {
        return in.needs[one] == NONE && in.excludes_end[one] <= one + 1 && !in.is_needed[one] &&
               in.closes[one] == NONE && walk_.is_settled(in.optional[one]);
      };
      if (is_free(move.optional) && is_free(other.optional)) return true;
    } else if (problem_.has_twins && move.optional == NONE && other.optional == NONE) {
      if (suffixes[chain][problem_.place_of[move.op]] == suffixes[its][problem_.place_of[other.op]] &&
          suffixes[chain][walk_.front(chain)] == suffixes[its][walk_.front(its)] &&
          suffixes[chain][walk_.position(chain)] == suffixes[its][walk_.position(its)])
        return true;
    }
  }
  return false;
}

void Search::note() {
  std::size_t placed = 0;
  for (Chain chain = 0; chain < problem_.chain_count(); ++chain) placed += walk_.front(chain);
  if (placed < furthest_ || (placed == furthest_ && !best_.fronts.empty())) return;
  if (placed > furthest_) {
    failures_ = in_vain_ = 0;
    failures_max_ = FAILURES;
    turns_ = 0;
    chance_ = 0;
  }
  furthest_ = placed;
  best_.fronts.resize(problem_.chain_count());
  best_.states.resize(problem_.in.part_count);
  for (Chain chain = 0; chain < problem_.chain_count(); ++chain) best_.fronts[chain] = walk_.front(chain);
  for (Part part = 0; part < problem_.in.part_count; ++part) best_.states[part] = walk_.state(part);
}

Result Search::finish(Status status) {
  Result result = best_;
  result.status = status;
  result.configurations = memo_.size();
  result.looked_ahead = walk_.has_looked_ahead();
  if (status == Status::found) result.order = walk_.order();
  if (status == Status::stuck) {
    result.cycle = clocks_.cycle();
    result.without_source = clocks_.without_source();
  }
  return result;
}

}  // namespace gong::sequential
