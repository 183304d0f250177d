// Asks Python now and then whether to stop, from code that runs without the interpreter's lock. Python watches the
// limits, and hears Ctrl-C.
#pragma once

#include <nanobind/nanobind.h>

#include <chrono>
#include <ctime>

namespace gong {

class Polling {
 public:
  explicit Polling(const nanobind::callable& poll) : poll_(poll) {}

  // Once true, always.
  bool operator()() {
    if (is_over_ || now() - last_ < EVERY) return is_over_;
    last_ = now();
    const nanobind::gil_scoped_acquire held;
    return is_over_ = nanobind::cast<bool>(poll_());
  }

 private:
  static constexpr auto EVERY = std::chrono::milliseconds(10);

  // Searches ask at every step. Linux has a clock that is exact enough, and five times as quick to read.
  static std::chrono::nanoseconds now() {
#ifdef CLOCK_MONOTONIC_COARSE
    timespec time{};
    clock_gettime(CLOCK_MONOTONIC_COARSE, &time);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
#else
    return std::chrono::steady_clock::now().time_since_epoch();
#endif
  }

  const nanobind::callable& poll_;
  std::chrono::nanoseconds last_ = now();
  bool is_over_ = false;
};

}  // namespace gong
