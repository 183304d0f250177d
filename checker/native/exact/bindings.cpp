// Exposes the exact searches to Python: for queues, stacks and priority queues with equal items, sets of few elements,
// strings, and counters. Each is called by its own engine in `checker/linearizability/specialized`.
#include <nanobind/nanobind.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "common/watch.hpp"
#include "exact/timeline.hpp"

namespace nb = nanobind;

namespace gong::exact {

namespace {

// Runs `search` within the limits, with the GIL released.
template <typename Search>
nb::tuple released(nb::handle watch, Search search) {
  Result result;
  {
    gong::Watch watching(watch);
    result = search(watching.poll());
  }
  const char* const names[] = {"found", "stuck", "stopped", "declined", "tired"};
  const auto told = [](Id op) { return op == NONE ? -1 : static_cast<std::int64_t>(op); };
  return nb::make_tuple(names[static_cast<std::size_t>(result.status)], result.order, told(result.culprit),
                        told(result.latest));
}

std::vector<Op> operations(const std::vector<int>& roles, const std::vector<Item>& items,
                           const std::vector<Rank>& calls, const std::vector<Rank>& returns) {
  std::vector<Op> ops;
  ops.reserve(roles.size());
  for (std::size_t at = 0; at < roles.size(); ++at)
    ops.push_back({static_cast<Role>(roles[at]), items[at], calls[at], returns[at] < 0 ? NEVER : returns[at]});
  return ops;
}

nb::tuple search_collection(const std::string& kind, const std::vector<int>& roles, const std::vector<Item>& items,
                            const std::vector<Rank>& calls, const std::vector<Rank>& returns,
                            const std::vector<Item>& priorities, std::size_t most, bool is_part, nb::handle watch) {
  const std::vector<Op> ops = operations(roles, items, calls, returns);
  return released(watch, [&](const Poll& is_over) {
    if (kind == "stack") return search_stack(ops, {most, is_part}, is_over);
    if (kind == "fifo-queue") return search_queue(ops, is_over);
    return search_priority_queue(ops, priorities, {most, is_part}, is_over);
  });
}

nb::tuple search_elements(const std::vector<int>& roles, const std::vector<Item>& items, const std::vector<Rank>& calls,
                          const std::vector<Rank>& returns, const std::vector<Content>& contents, Content initial,
                          Item elements, nb::handle watch) {
  const std::vector<Op> ops = operations(roles, items, calls, returns);
  return released(watch, [&](const Poll& is_over) { return search_set(ops, contents, initial, elements, is_over); });
}

nb::tuple search_pieces(const std::vector<int>& roles, const std::vector<Item>& items, const std::vector<Rank>& calls,
                        const std::vector<Rank>& returns, const std::vector<Id>& parents, const std::vector<Id>& pieces,
                        Id piece_count, std::int64_t initial, std::size_t most, bool is_part, nb::handle watch) {
  const std::vector<Op> ops = operations(roles, items, calls, returns);
  const Texts texts{parents, pieces, piece_count, initial < 0 ? NONE : static_cast<Id>(initial)};
  return released(watch, [&](const Poll& is_over) { return search_text(ops, texts, {most, is_part}, is_over); });
}

nb::tuple search_amounts(const std::vector<int>& roles, const std::vector<Item>& items, const std::vector<Rank>& calls,
                         const std::vector<Rank>& returns, const std::vector<Amount>& amounts,
                         const std::vector<Amount>& sums, Amount initial, std::size_t most, nb::handle watch) {
  const std::vector<Op> ops = operations(roles, items, calls, returns);
  return released(watch, [&](const Poll& is_over) { return search_sum(ops, amounts, sums, initial, most, is_over); });
}

nb::tuple repair_amounts(const std::vector<int>& roles, const std::vector<Item>& items, const std::vector<Rank>& calls,
                         const std::vector<Rank>& returns, const std::vector<Amount>& amounts,
                         const std::vector<Amount>& sums, Amount initial, std::size_t patience, nb::handle watch) {
  const std::vector<Op> ops = operations(roles, items, calls, returns);
  return released(watch,
                  [&](const Poll& is_over) { return repair_sum(ops, amounts, sums, initial, patience, is_over); });
}

}  // namespace

void bind(nb::module_& m) {
  m.def("search_collection", &search_collection, nb::arg("kind"), nb::arg("roles"), nb::arg("items"), nb::arg("calls"),
        nb::arg("returns"), nb::arg("priorities"), nb::arg("most"), nb::arg("is_part"), nb::arg("watch"),
        "Judge a collection with equal items; see checker/linearizability/specialized/collections/exact_search.py.");
  m.def("search_set", &search_elements, nb::arg("roles"), nb::arg("items"), nb::arg("calls"), nb::arg("returns"),
        nb::arg("contents"), nb::arg("initial"), nb::arg("elements"), nb::arg("watch"),
        "Judge a set of few elements; see checker/linearizability/specialized/set/few_elements.py.");
  m.def(
      "search_text", &search_pieces, nb::arg("roles"), nb::arg("items"), nb::arg("calls"), nb::arg("returns"),
      nb::arg("parents"), nb::arg("pieces"), nb::arg("piece_count"), nb::arg("initial"), nb::arg("most"),
      nb::arg("is_part"), nb::arg("watch"),
      "Judge a text that is appended to and replaced; see checker/linearizability/specialized/lists/equal_pieces.py.");
  m.def("search_sum", &search_amounts, nb::arg("roles"), nb::arg("items"), nb::arg("calls"), nb::arg("returns"),
        nb::arg("amounts"), nb::arg("sums"), nb::arg("initial"), nb::arg("most"), nb::arg("watch"),
        "Judge a counter that only grows; see checker/linearizability/specialized/counters/rising_sums.py.");
  m.def("repair_sum", &repair_amounts, nb::arg("roles"), nb::arg("items"), nb::arg("calls"), nb::arg("returns"),
        nb::arg("amounts"), nb::arg("sums"), nb::arg("initial"), nb::arg("patience"), nb::arg("watch"),
        "Look for an order of a counter that only grows; see "
        "checker/linearizability/specialized/counters/rising_sums.py.");
}

}  // namespace gong::exact
