#include "common/watch.hpp"

#include <nanobind/stl/optional.h>

#include <cstdint>
#include <limits>
#include <utility>

namespace nb = nanobind;

namespace gong {

namespace {

constexpr std::size_t UNLIMITED = std::numeric_limits<std::size_t>::max();

thread_local Watch* current = nullptr;

}  // namespace

Watch::Watch(nb::handle watch)
    : watch_(watch),
      interval_(nb::cast<std::int64_t>(watch.attr("interval_ns"))),
      batch_(nb::cast<std::optional<std::size_t>>(watch.attr("batch_bytes")).value_or(UNLIMITED)),
      unasked_(batch_),
      batch_steps_(nb::cast<std::optional<std::size_t>>(watch.attr("batch_steps")).value_or(UNLIMITED)),
      outer_(std::exchange(current, this)) {
  released_.emplace();
}

Watch::~Watch() { current = outer_; }

bool Watch::ask_is_over() {
  const nb::gil_scoped_acquire held;
  is_over_ = nb::cast<bool>(watch_.attr("is_over")());
  last_ = now();
  return is_over_;
}

bool Watch::report_steps() {
  steps_ = 0;
  const nb::gil_scoped_acquire held;
  return is_over_ = nb::cast<bool>(watch_.attr("is_spent")());
}

void Watch::ask_for_room(std::size_t bytes) {
  unasked_ = UNLIMITED;  // the request itself may allocate
  const nb::gil_scoped_acquire held;
  if (!nb::cast<bool>(watch_.attr("has_room")(bytes))) throw MemoryLimitReached();
  unasked_ = batch_;
}

}  // namespace gong

// The linker sends this module's calls of `operator new` and `operator new[]` here (`--wrap` in modules.cmake). So
// every standard container is counted without an allocator of its own, and other modules are not affected.
#ifdef GONG_WRAP_NEW
extern "C" {

void* __real__Znwm(std::size_t bytes);
void* __real__Znam(std::size_t bytes);

void* __wrap__Znwm(std::size_t bytes) {
  if (gong::current != nullptr) gong::current->reserve(bytes);
  return __real__Znwm(bytes);
}

void* __wrap__Znam(std::size_t bytes) {
  if (gong::current != nullptr) gong::current->reserve(bytes);
  return __real__Znam(bytes);
}
}
#endif
