// Exposes the general search and the register search to Python. See `checker/linearizability/search/lowering.py` for
// the encoding.
#include <nanobind/nanobind.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "common/bindings.hpp"
#include "common/watch.hpp"
#include "search/guided.hpp"
#include "search/registers.hpp"
#include "search/search.hpp"

namespace nb = nanobind;

namespace gong::search {

namespace {

Result search_released(Input input, Event end, const nb::callable& step, nb::handle watch, bool look_ahead,
                       const nb::object& may_become) {
  const auto ask = [&](State state, Class kind) {
    const nb::gil_scoped_acquire held;
    return nb::cast<State>(step(state, kind));
  };
  Reachability::Ask may;
  if (!may_become.is_none())
    may = [&](State state, State wanted) {
      const nb::gil_scoped_acquire held;
      return nb::cast<bool>(may_become(state, wanted));
    };
  gong::Watch watching(watch);
  const Problem problem(std::move(input), end);
  Search search(problem, ask, watching.poll(), look_ahead, may);
  try {
    return search.run();
  } catch (const gong::MemoryLimitReached&) {
    Result result;
    result.status = Status::stopped;
    result.event = search.furthest();
    return result;
  }
}

nb::tuple search(std::uint32_t live_count, std::vector<Class> classes, std::vector<Event> arrivals,
                 std::vector<std::uint8_t> kinds, std::vector<State> only_in, std::vector<State> targets, Event end,
                 bool look_ahead, const nb::callable& step, nb::handle watch, std::vector<std::uint8_t> grows,
                 const nb::object& may_become) {
  Input input{live_count,         std::move(classes), std::move(arrivals), std::move(kinds),
              std::move(only_in), std::move(targets), std::move(grows)};
  const Result result = search_released(std::move(input), end, step, watch, look_ahead, may_become);
  const char* const names[] = {"found", "stuck", "stopped", "contradicted"};
  const char* status = names[static_cast<std::size_t>(result.status)];
  return nb::make_tuple(status, result.order, result.event, result.states, result.reached, result.looked_ahead,
                        result.configurations);
}

nb::tuple guided(std::uint32_t live_count, std::vector<Class> classes, std::vector<Event> arrivals,
                 std::vector<Fingerprint> changes, std::vector<std::uint8_t> is_anchor, std::vector<Fingerprint> wanted,
                 std::vector<double> times, Fingerprint initial, std::uint64_t patience, const nb::callable& step,
                 nb::handle watch) {
  const std::size_t kinds = changes.size();
  const Guide guide{std::move(changes), std::move(is_anchor), std::move(wanted), std::move(times), initial, patience};
  const auto ask = [&](State state, Class kind) {
    const nb::gil_scoped_acquire held;
    return nb::cast<State>(step(state, kind));
  };
  Guided found;
  {
    gong::Watch watching(watch);
    const Problem problem({live_count,
                           std::move(classes),
                           std::move(arrivals),
                           std::vector<std::uint8_t>(kinds),
                           std::vector(kinds, ANYWHERE),
                           std::vector(kinds, NOT_ASKED),
                           {}},
                          live_count);
    found = search_guided(problem, guide, ask, watching.poll());
  }
  return nb::make_tuple(found.event, found.order);
}

}  // namespace

void bind(nb::module_& m) {
  m.def("search_guided", &guided, nb::arg("live_count"), nb::arg("classes"), nb::arg("arrivals"), nb::arg("changes"),
        nb::arg("is_anchor"), nb::arg("wanted"), nb::arg("times"), nb::arg("initial"), nb::arg("patience"),
        nb::arg("step"), nb::arg("watch"),
        "Look for an order of an additive object; see checker/linearizability/search/guided.py.");
  m.def("search", &search, nb::arg("live_count"), nb::arg("classes"), nb::arg("arrivals"), nb::arg("kinds"),
        nb::arg("only_in"), nb::arg("targets"), nb::arg("end"), nb::arg("look_ahead"), nb::arg("step"),
        nb::arg("watch"), nb::arg("grows"), nb::arg("may_become").none(),
        "Search for a linearization; see checker/linearizability/search/lowering.py.");

  using registers::Searched;
  nb::class_<Searched>(m, "RegistersSearched")
      .def_prop_ro("answer", [](const Searched& found) { return name_of(found.answer); })
      .def_prop_ro("order", &order_of<Searched>)
      .def_ro("objects", &Searched::objects)
      .def_ro("operation", &Searched::operation)
      .def_ro("values", &Searched::values)
      .def_ro("beside", &Searched::beside);
  m.def("search_registers", [](nb::handle view, std::size_t configurations, std::size_t easy, nb::handle watch) {
    const History history = history_of(view);
    Watch watching(watch);
    return registers::search(history, configurations, easy, watching.poll());
  });
}

}  // namespace gong::search
