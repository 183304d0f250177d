#include "search/registers.hpp"

#include <algorithm>
#include <cstdint>
#include <stdexcept>
#include <utility>

#include "common/key_groups.hpp"
#include "common/merged_order.hpp"
#include "common/replay.hpp"
#include "search/register_lowering.hpp"
#include "search/search.hpp"

namespace gong::registers {

namespace {

using Members = std::span<const std::uint32_t>;

// Searches the objects one by one, until the budget of configurations is used up.
class KeySearch {
 public:
  KeySearch(const History& in, std::size_t configurations, std::size_t easy, const std::function<bool()>& poll)
      : in_(in), left_(configurations), easy_(easy), poll_(poll), merged_(in) {}

  Searched decide() {
    const KeyGroups objects(in_);
    if (!std::ranges::all_of(objects.keys(), [&](Word key) { return in_.is_comparable(key); })) return {};
    std::vector<std::pair<std::size_t, std::uint32_t>> todo;  // the smallest first
    for (std::uint32_t object = 0; object < objects.size(); ++object) todo.emplace_back(objects[object].size(), object);
    std::ranges::sort(todo);
    for (const auto& [size, object] : todo) {
      found_.answer = Answer::declined;
      object_ = object;
      search_one(objects[object]);
      if (found_.answer != Answer::accepted) return std::move(found_);
    }
    found_.answer = Answer::accepted;
    found_.objects = static_cast<std::int64_t>(objects.size());
    found_.order = merged_.take();
    return std::move(found_);
  }

 private:
  search::Result searched(const search::Problem& problem, const Numbering& numbering, bool look_ahead,
                          std::size_t most = SIZE_MAX) {
    const auto ask = [&](search::State state, search::Class kind) { return numbering.step(state, kind); };
    // The search polls once for each configuration that it explores.
    const auto poll = [&] { return left_ == 0 || most-- == 0 || (--left_ % kPollEvery == 0 && poll_()); };
    return search::Search(problem, ask, poll, look_ahead).run();
  }

  void search_one(Members members) {
    Numbering numbering(in_);
    if (!numbering.take(members)) return;
    // Search a small object without reductions, so that explaining a violation needs no second search.
    if (2 * members.size() > easy_) return search_hard(numbering, members);
    const search::Problem problem(numbering.input(), numbering.live_count());
    const search::Result result = searched(problem, numbering, false, easy_);
    if (result.status == search::Status::found)
      accept(result, numbering);
    else if (result.status == search::Status::stuck)
      refute(result, numbering, members);
    else
      search_hard(numbering, members);
  }

  void search_hard(const Numbering& numbering, Members members) {
    Numbering fewer = numbering;
    fewer.reduce();
    search::Problem lesser(fewer.input(), fewer.live_count());
    lesser.is_cheap_to_ask = true;
    search::Result result = searched(lesser, fewer, true);
    if (result.status == search::Status::found) return accept(result, fewer);
    if (result.status != search::Status::stuck) return;
    // Look-ahead stops before the return that cannot be explained, and merged values have lost their identity. The
    // explanation needs that return and all values, so search again without these reductions.
    const search::Problem problem(numbering.input(), numbering.live_count());
    const search::Result told = searched(problem, numbering, false, left_ / 2);
    if (told.status == search::Status::found)
      throw std::logic_error("the search found an order where it had said that there is none");
    if (told.status == search::Status::stuck) return refute(told, numbering, members);
    result.event = first_failure(fewer, result.event);
    result.states.clear();
    refute(result, fewer, members);
  }

  void accept(const search::Result& result, const Numbering& numbering) {
    for (const search::Op op : result.order) merged_.add(object_, numbering.index_of(op));
    found_.answer = Answer::accepted;
  }

  // The first return that no order explains, or a later one if finding the first takes too long.
  search::Event first_failure(const Numbering& numbering, search::Event reached) {
    search::Event good = reached, bad = numbering.live_count(), stride = 1;
    while (good + 1 < bad) {
      const search::Event middle = std::min(good + stride, good + (bad - good) / 2);
      const search::Problem beginning(numbering.input(), middle);
      const search::Result result = searched(beginning, numbering, true);
      if (result.status == search::Status::stopped) break;
      if (result.status == search::Status::found)
        good = middle, stride *= 2;
      else
        bad = middle, stride = std::max<search::Event>(1, stride / 2);
    }
    search::Event culprit = bad - 1;
    while (!numbering.has_returned(culprit)) ++culprit;  // an operation that observed it returned next
    return culprit;
  }

  void refute(const search::Result& result, const Numbering& numbering, Members members) {
    found_.answer = Answer::refuted;
    found_.objects = 1;
    found_.operation = numbering.index_of(result.event);
    for (const search::State state : result.states) found_.values.push_back(numbering.value_of(state));
    const auto culprit = static_cast<std::size_t>(found_.operation);
    const auto is_beside = [&](std::int32_t index) {
      const auto i = static_cast<std::size_t>(index);
      return i == culprit ||
             (in_.calls[i] < in_.returns[culprit] && (in_.returns[i] < 0 || in_.returns[i] > in_.calls[culprit]));
    };
    std::ranges::copy_if(members, std::back_inserter(found_.beside), is_beside);
  }

  static constexpr std::size_t kPollEvery = 256;

  const History& in_;
  std::size_t left_;
  const std::size_t easy_;
  const std::function<bool()>& poll_;
  std::uint32_t object_ = 0;  // the object that is being searched
  MergedOrder merged_;
  Searched found_;
};

}  // namespace

Searched search(const History& history, std::size_t configurations, std::size_t easy,
                const std::function<bool()>& poll) {
  Searched found = KeySearch(history, configurations, easy, poll).decide();
  if (found.answer == Answer::accepted) require_valid("the register search", history, found.order);
  return found;
}

}  // namespace gong::registers
