// The sweeps as Python sees them: `checker/columnar/sweeps.py`.
#include <nanobind/nanobind.h>
#include <nanobind/ndarray.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "polling.hpp"
#include "sweeps.hpp"

namespace nb = nanobind;

namespace {

using namespace gong::sweeps;

// The memory stays that of the columns, which the caller holds.
template <typename T>
void view(std::span<const T>& into, const nb::object& column) {
  if (column.is_none()) return;
  const auto array = nb::cast<nb::ndarray<const T, nb::ndim<1>, nb::c_contig>>(column, false);
  into = {array.data(), array.size()};
}

History history_of(const nb::object& columns, int model, const nb::bytes& verbs) {
  History history;
  history.model = static_cast<Model>(model);
  history.verbs = {verbs.c_str(), verbs.size()};
  const nb::object native = columns.attr("native"), points = columns.attr("points");
  const auto texts = nb::cast<nb::bytes>(columns.attr("text_bytes"));
  history.text_bytes = {texts.c_str(), texts.size()};
  view(history.calls, points[0]);
  view(history.returns, points[1]);
  view(history.outcomes, native.attr("outcome"));
  view(history.names, native.attr("f"));
  view(history.keys, native.attr("key"));
  view(history.sessions, native.attr("session"));
  view(history.values, native.attr("value"));
  view(history.outputs, native.attr("output"));
  view(history.pairs, native.attr("pairs"));
  view(history.text_kinds, native.attr("text_kinds"));
  view(history.text_ends, native.attr("text_ends"));
  return history;
}

}  // namespace

void bind_sweeps(nb::module_& m) {
  nb::class_<Findings>(m, "Swept")
      .def_prop_ro("order",
                   [](const Findings& found) {
                     return nb::bytes(found.order.data(), found.order.size() * sizeof(std::int32_t));
                   })
      .def_ro("engines", &Findings::engines)
      .def_ro("left", &Findings::left)
      .def_ro("is_cut_short", &Findings::is_cut_short)
      .def_ro("stuck", &Findings::stuck)
      .def_ro("culprit", &Findings::culprit)
      .def_ro("suspects", &Findings::suspects)
      .def_ro("items", &Findings::items)
      .def_ro("objects", &Findings::objects);
  m.def("sweep", [](const nb::object& columns, int model, const nb::bytes& verbs, Id narrow_above,
                    bool may_search, const nb::callable& poll) {
    const History history = history_of(columns, model, verbs);
    const Poll is_over = gong::Polling(poll);
    const nb::gil_scoped_release without_lock;
    return sweep(history, narrow_above, may_search, is_over);
  });
  m.def("sweep_flaw", [](const nb::object& columns, int model, const nb::bytes& verbs,
                         const std::vector<Id>& order) {
    const History history = history_of(columns, model, verbs);
    std::vector<Id> all;
    for (Id i = 0; i < history.size(); ++i) all.push_back(i);
    return Replay(history).flaw(all, order);
  });
}
