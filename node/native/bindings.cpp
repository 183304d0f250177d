// What Python sees of node/native: favours that a process asks of its system. No replica depends on them.
#include <nanobind/nanobind.h>

#include "huge_pages.hpp"
#include "reminder.hpp"

namespace nb = nanobind;

NB_MODULE(_native, module) {
    module.attr("HUGE_PAGE_BYTES") = gong::kHugePageBytes;
    module.def("place_arenas", &gong::place_arenas);
    module.def("widen_heap", &gong::widen_heap);
    nb::class_<gong::Reminder>(module, "Reminder").def(nb::init<const char *>()).def("stop", &gong::Reminder::stop);
}
