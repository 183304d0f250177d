// Exposes zones to Python.
#include "common/bindings.hpp"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "zones/zones.hpp"

namespace nb = nanobind;

namespace gong::zones {

namespace {

const char* name_of(Answer answer) {
  const char* const names[] = {"accepted", "refuted", "declined", "stopped"};
  return names[static_cast<std::size_t>(answer)];
}

}  // namespace

void bind(nb::module_& m) {
  nb::class_<Finding>(m, "RegistersFinding")
      .def_prop_ro("answer", [](const Finding& finding) { return name_of(finding.answer); })
      .def_ro("rule", &Finding::rule)
      .def_ro("operations", &Finding::operations)
      .def_ro("has_origins", &Finding::has_origins)
      .def_prop_ro("order", &order_of<Finding>)
      .def_ro("objects", &Finding::objects);
  // A negative number of seconds means that there is no time limit.
  m.def("judge_registers", [](nb::handle view, double seconds) {
    const History history = history_of(view);
    const nb::gil_scoped_release released;
    if (seconds < 0) return decide(history, Clock::time_point::max());
    const std::chrono::duration<double> limit(seconds);
    return decide(history, Clock::now() + std::chrono::duration_cast<Clock::duration>(limit));
  });
}

}  // namespace gong::zones
