// Exposes the order by versions to `checker/linearizability/versioned/native.py`.
#include <nanobind/nanobind.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/vector.h>

#include "common/bindings.hpp"
#include "common/watch.hpp"
#include "versioned/versions.hpp"

namespace nb = nanobind;

namespace gong::versioned {

void bind(nb::module_& m) {
  nb::class_<Findings>(m, "OrderedByVersions")
      .def_prop_ro("order", &order_of<Findings>)
      .def_ro("left", &Findings::left)
      .def_ro("ordered", &Findings::ordered);
  m.def("order_by_versions", [](nb::handle view, Version first, bool shares_versions, nb::handle watch) {
    const History history = history_of(view);
    Watch watching(watch);
    return order_all(history, {first, shares_versions}, watching.poll());
  });
  m.def("replay_versions",
        [](nb::handle view, Version first, bool shares_versions, const std::vector<std::pair<Id, Version>>& entries) {
          const History history = history_of(view);
          std::vector<Id> members(history.size());
          for (Id i = 0; i < members.size(); ++i) members[i] = i;
          std::vector<Placed> order;
          for (const auto& [operation, chosen] : entries) order.push_back({operation, chosen});
          return Replay(history, {first, shares_versions}).accepts(members, order);
        });
}

}  // namespace gong::versioned
