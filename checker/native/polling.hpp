// Asks Python now and then whether to stop, from code that runs without the interpreter's lock. Python watches the
// limits, and hears Ctrl-C.
#pragma once

#include <nanobind/nanobind.h>

#include <chrono>

namespace gong {

class Polling {
 public:
  explicit Polling(const nanobind::callable& poll) : poll_(poll) {}

  // Once true, always.
  bool operator()() {
    if (is_over_ || Clock::now() - last_ < EVERY) return is_over_;
    last_ = Clock::now();
    const nanobind::gil_scoped_acquire held;
    return is_over_ = nanobind::cast<bool>(poll_());
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr auto EVERY = std::chrono::milliseconds(10);

  const nanobind::callable& poll_;
  Clock::time_point last_ = Clock::now();
  bool is_over_ = false;
};

}  // namespace gong
