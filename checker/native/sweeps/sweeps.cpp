// Runs the right sweep on each key of a history, then merges and replays the orders.
#include "sweeps/sweeps.hpp"

#include "common/key_groups.hpp"
#include "common/merged_order.hpp"
#include "common/replay.hpp"
#include "search/registers.hpp"

namespace gong::sweeps {

namespace {

// The minimum number of steps that an exact search gets.
constexpr std::size_t EASY_MIN = 200;

// The maximum number of entries in a timeline, which take half a gigabyte.
constexpr std::size_t TIMELINE_MAX = 1 << 27;

Swept sweep_one(const History& history, const Object& object, const Poll& is_over) {
  if (is_over()) return {"", Status::stopped};
  switch (history.model) {
    case Model::set: return sweep_set(object, is_over);
    case Model::mutex: return sweep_mutex(object);
    case Model::counter: return sweep_counter(object, is_over);
    case Model::list: return sweep_list(object);
    case Model::text: return sweep_text(history, object, is_over);
    case Model::register_: return sweep_register(object, is_over);
    default: return sweep_collection(history.model, object, is_over);
  }
}

// Falls back to a search if the sweep declines because items are equal.
Swept sweep_or_search(const History& history, const Object& object, const Poll& is_over) {
  Swept swept = sweep_one(history, object, is_over);
  if (swept.status != Status::declined) return swept;
  switch (history.model) {
    case Model::set: swept = sweep_few_elements(object, is_over); break;
    case Model::queue: swept = sweep_equal_queue(object, is_over); break;
    case Model::stack: swept = sweep_equal_stack(object, is_over); break;
    case Model::heap: swept = sweep_equal_priority_queue(object, is_over); break;
    default: break;
  }
  // Narrowing this down to suspects would take many more searches.
  if (swept.status == Status::stuck) swept.status = Status::step_limit;
  return swept;
}

// The result names operations by their indices in the history.
Swept sweep_key(const History& history, std::span<const Id> members, const Object& object, const Poll& is_over) {
  Swept swept = sweep_or_search(history, object, is_over);
  if (swept.status == Status::declined && history.model == Model::register_) {
    auto [order, culprit] = registers::search(history, members, is_over);
    if (order) return {"native", Status::found, std::move(*order)};
    return {"native", culprit ? Status::stuck : Status::step_limit, {}, culprit.value_or(NONE)};
  }
  for (Id& op : swept.order) op = object.indices[op];
  if (swept.culprit != NONE) swept.culprit = object.indices[swept.culprit];
  return swept;
}

// Whether `checker/linearizability/excerpts` can cut a window out of such an object.
bool has_windows(Model model) { return model != Model::mutex && model != Model::list && model != Model::text; }

// Whether a legal history stays legal when all operations on one item are removed.
bool has_items(Model model) { return model != Model::register_ && model != Model::counter; }

void name_suspects(const History& history, Object object, const Poll& is_over, Findings& found) {
  const auto is_stuck = [&](const Object& some) { return sweep_one(history, some, is_over).status == Status::stuck; };
  Object few = narrow(std::move(object), is_stuck, is_over);
  if (std::ranges::count(few.words, kUnmentioned)) return;  // Python could not look this item up
  found.suspects = std::move(few.indices);
  found.items = std::move(few.words);
}

}  // namespace

bool fits_timeline(const Object& object) {
  std::size_t under_way = 0, entries = 0;
  for (Rank now = 0; now < object.horizon(); ++now) {
    const Op& op = object.ops[object.events[now]];
    if (op.end == now) entries += under_way--;
    if (op.call == now && op.end != NEVER && ++under_way > exact::PLACES) return false;
  }
  return entries <= TIMELINE_MAX;
}

Swept search_bounded(const char* engine, const Object& object, const Poll& is_over,
                     const std::function<exact::Result(const Poll&)>& search, std::size_t easy) {
  if (!fits_timeline(object)) return {engine, Status::declined};
  const std::size_t most = EASY_MIN + easy * object.size();
  std::size_t turns = 0;
  exact::Result result = search([&] { return ++turns > most || is_over(); });
  if (result.status == Status::stopped) result.status = Status::step_limit;
  return {engine, result.status, std::move(result.order), result.culprit};
}

std::optional<Findings> sweep(const History& history, Id narrow_above, const Poll& is_over) {
  if (history.model == Model::unknown || history.initial != kNull) return std::nullopt;
  const KeyGroups objects(history);
  if (!std::ranges::all_of(objects.keys(), [&](Word key) { return history.is_scalar(key); })) return std::nullopt;
  Findings found;
  found.objects = objects.size();
  MergedOrder merged(history);
  bool has_stuck_object = false;
  for (Id number = 0; number < objects.size(); ++number) {
    const std::span<const Id> members = objects[number];
    std::optional<Object> object = lower(history, members, is_over);
    if (!object) return std::nullopt;
    Swept swept = sweep_key(history, members, *object, is_over);
    if (swept.status == Status::found) {
      for (const Id op : swept.order) merged.add(number, op);
      ++found.engines[swept.engine];
      continue;
    }
    found.left.insert(found.left.end(), members.begin(), members.end());
    if (has_stuck_object || members.size() <= narrow_above || !has_windows(history.model)) continue;
    const bool is_narrowed = swept.status == Status::stuck && has_items(history.model);
    if (swept.culprit == NONE && !is_narrowed) continue;
    found.stuck.assign(members.begin(), members.end());
    radix_sort(found.stuck, [&](Id i) { return history.returns[i]; });
    found.culprit = swept.culprit == NONE ? std::nullopt : std::optional(swept.culprit);
    if (is_narrowed) name_suspects(history, std::move(*object), is_over, found);
    has_stuck_object = swept.status == Status::stuck;
  }
  found.order = merged.take();
  require_valid("a sweep", history, found.order, found.left);
  return found;
}

}  // namespace gong::sweeps
