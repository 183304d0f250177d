#include "search/search.hpp"

#include <algorithm>
#include <utility>

#include "common/luby.hpp"

namespace gong::search {

namespace {

// A search that is known to fail continues for this many turns without progress (about 10 ms), only to show how much of
// the history can be explained.
constexpr std::uint32_t IDLE_TURNS_MAX = 1'000;

// The number of dead ends before the deep end restarts, and the number of events that it goes back. Both are multiplied
// by the Luby sequence.
constexpr std::size_t FAILURES = 50;
constexpr std::size_t JUMP = 32;

// The most states that a stopped search reports. It has run out of time or memory, so reporting must be cheap.
constexpr std::size_t STOPPED_STATES_MAX = 1'000;

// Rough costs, of which `Search::work` is the sum.
constexpr std::uint64_t EXPLORE_NS = 400, LIST_NS = 20, TRY_NS = 150, COMPARE_NS = 15;

// Records the order while a path is replayed.
class OrderRecorder : public Recorder {
 public:
  explicit OrderRecorder(const Problem& problem)
      : problem_(problem), placed_(problem.live_count, false), used_(problem.crashed.size(), 0) {}

  void take(Op op) override {
    Class kind;
    if (op < problem_.live_count) {
      placed_[op] = true;
      kind = problem_.classes[op];
    } else {
      const auto group = op - problem_.live_count;
      kind = problem_.crashed[group].kind;
      op = problem_.crashed[group].operations[used_[group]++];
    }
    if (problem_.kinds[kind] == Kind::overwrite) last_overwrite_ = order_.size();
    order_.push_back(op);
  }

  void excuse(Op op) override {
    if (!placed_[op]) unseen_.emplace_back(last_overwrite_, op);
  }

  // The complete order, with each hidden operation placed before the overwrite that hides it.
  std::vector<Op> whole() {
    std::stable_sort(unseen_.begin(), unseen_.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
    std::vector<Op> all;
    all.reserve(order_.size() + unseen_.size());
    auto next = unseen_.begin();
    for (std::size_t at = 0; at < order_.size(); ++at) {
      for (; next != unseen_.end() && next->first == at; ++next) all.push_back(next->second);
      all.push_back(order_[at]);
    }
    return all;
  }

 private:
  const Problem& problem_;
  std::vector<bool> placed_;
  std::vector<std::uint32_t> used_;
  std::vector<Op> order_;
  std::vector<std::pair<std::size_t, Op>> unseen_;
  std::size_t last_overwrite_ = 0;
};

}  // namespace

Search::Search(const Problem& problem, Table::Ask ask, std::function<bool()> poll, bool look_ahead,
               Reachability::Ask may_become)
    : problem_(problem),
      table_(problem, std::move(ask)),
      step_(problem, table_, used_, look_ahead, std::move(may_become)),
      store_(problem, used_),
      poll_(std::move(poll)),
      deep_(problem),
      shallow_(problem) {}

Status Search::advance() {
  if (store_.size() == 0) {
    if (step_.first(config_, deep_, nullptr) == Step::Progress::finished) return Status::found;
    store_.add(config_, deep_, NONE, 0);
  }
  do {
    const Event before = store_.furthest();
    const Id deepest = take_deepest();
    if (deepest == NONE) return Status::stuck;
    newest_ = NONE;
    explore(deepest, deep_, false);
    if (found_) return Status::found;
    if (store_.furthest() > before) {
      idle_ = 0;
      failures_ = jumps_ = 0;
      ceiling_ = NONE;
      continue;
    }
    advance_or_backtrack();
    if (step_.is_infeasible() && ++idle_ > IDLE_TURNS_MAX) return Status::stuck;
    const Id shallowest = store_.take_shallowest();
    if (shallowest == NONE) return Status::stuck;
    explore(shallowest, shallow_, true);
    if (found_) return Status::found;
  } while (!poll_());
  return Status::stopped;
}

std::uint64_t Search::work() const {
  return EXPLORE_NS * explored_ + LIST_NS * listed_ + TRY_NS * tried_ + COMPARE_NS * store_.comparisons();
}

Id Search::take_deepest() {
  const Id id = store_.take_deepest(ceiling_);
  if (id != NONE) return id;
  ceiling_ = NONE;
  return store_.take_deepest(ceiling_);
}

// Positions the deep end after a turn without progress.
void Search::advance_or_backtrack() {
  ceiling_ = newest_ == NONE ? config_.event : newest_;
  if (newest_ != NONE || ++failures_ <= FAILURES * luby(jumps_ + 1)) return;
  failures_ = 0;
  const std::size_t back = JUMP * luby(++jumps_);
  ceiling_ = store_.furthest() > back ? static_cast<Event>(store_.furthest() - back) : 0;
}

void Search::explore(Id id, Window& window, bool entirely) {
  store_.load(id, config_);
  window.move_to(config_.event);
  step_.moves(config_, window, moves_);
  ++explored_;
  listed_ += moves_.size();
  const std::size_t first = store_.was_begun(id) ? 1 : 0;
  std::size_t last = moves_.size();
  if (first == 0) {
    store_.begin(id);
    if (!entirely && last > 1) {
      last = 1;
      store_.reopen(id);  // before adding the child, so that the child is newer
    }
  }
  for (std::size_t i = last; i-- > first && !found_;) try_move(id, config_, moves_[i], window);
}

void Search::try_move(Id parent, const Config& config, Move move, Window& window) {
  ++tried_;
  window.move_to(config.event);
  switch (step_.apply(config, move, window, child_, nullptr)) {
    case Step::Progress::open:
      if (store_.add(child_, window, parent, move.what)) newest_ = child_.event;
      break;
    case Step::Progress::dead_end: break;
    case Step::Progress::finished:
      found_ = true;
      goal_parent_ = parent;
      goal_move_ = move.what;
      break;
  }
}

std::vector<Op> Search::witness(Id parent, std::uint32_t last_move) {
  std::vector<std::uint32_t> path;
  Window window(problem_);
  OrderRecorder order(problem_);
  Config config, next;
  const auto fate = step_.first(config, window, &order);
  if (fate == Step::Progress::finished) return order.whole();
  path.push_back(last_move);
  for (Id id = parent; store_.parent(id) != NONE; id = store_.parent(id)) path.push_back(store_.move(id));
  for (auto what = path.rbegin(); what != path.rend(); ++what) {
    State after = config.state;
    if (*what != Move::EXCUSE) {
      const Class kind =
          *what < problem_.live_count ? problem_.classes[*what] : problem_.crashed[*what - problem_.live_count].kind;
      after = table_.next(config.state, kind);
    }
    step_.apply(config, {*what, after}, window, next, &order);
    std::swap(config, next);
  }
  return order.whole();
}

Result Search::finish(Status status) {
  if (status == Status::found && step_.is_infeasible()) status = Status::contradicted;
  Result result;
  result.status = status;
  result.configurations = store_.size();
  result.event = store_.furthest();
  result.looked_ahead = step_.has_looked_ahead() || step_.is_infeasible();
  if (status == Status::found)
    result.order = witness(goal_parent_, goal_move_);
  else
    result.states = store_.states_at(result.event);
  if (status == Status::stopped && result.states.size() > STOPPED_STATES_MAX) result.states.resize(STOPPED_STATES_MAX);
  if (status == Status::stuck) result.reached = store_.states();
  return result;
}

}  // namespace gong::search
