// Keeps native code within the limits of a check. `Watch` in `checker/limits.py` makes the decisions.
//
// A search calls `is_over` at every step, and Python is asked a hundred times a second. That is enough for the time
// limit, for Ctrl-C and for memory that fills gradually. It is not enough for a hash table or a vector that doubles,
// so allocations are also counted, and `MemoryLimitReached` is thrown in place of one that would not fit.
//
// An allowance of work must end a search at the same step in every run, so the steps are counted too if there is one.
#pragma once

#include <nanobind/nanobind.h>

#include <chrono>
#include <cstddef>
#include <ctime>
#include <functional>
#include <new>
#include <optional>

namespace gong {

struct MemoryLimitReached : std::bad_alloc {};

// While it exists, this thread runs without the GIL and its allocations are counted. Destroy it before converting
// results to Python objects, because nanobind allocates in functions that must not throw.
class Watch {
 public:
  explicit Watch(nanobind::handle watch);
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;
  ~Watch();

  // Once this has returned true, it always does.
  bool is_over() {
    if (is_over_) return true;
    if (++steps_ == batch_steps_ && report_steps()) return true;
    return now() - last_ >= interval_ && ask_is_over();
  }

  // `is_over` in the form that the searches take.
  std::function<bool()> poll() {
    return [this] { return is_over(); };
  }

  // Called before each allocation of this thread.
  void reserve(std::size_t bytes) {
    if (bytes <= unasked_) [[likely]]
      unasked_ -= bytes;
    else
      ask_for_room(bytes);
  }

 private:
  // Linux's coarse clock is precise enough, and five times as fast to read.
  static std::chrono::nanoseconds now() {
#ifdef CLOCK_MONOTONIC_COARSE
    timespec time{};
    clock_gettime(CLOCK_MONOTONIC_COARSE, &time);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
#else
    return std::chrono::steady_clock::now().time_since_epoch();
#endif
  }

  bool ask_is_over();
  bool report_steps();
  void ask_for_room(std::size_t bytes);

  const nanobind::handle watch_;
  const std::chrono::nanoseconds interval_;
  const std::size_t batch_;  // bytes that may be allocated between two requests for room
  std::size_t unasked_;      // how many of those bytes are left
  const std::size_t batch_steps_;
  std::size_t steps_ = 0;  // since the last report
  std::chrono::nanoseconds last_ = now();
  bool is_over_ = false;
  Watch* outer_;
  std::optional<nanobind::gil_scoped_release> released_;
};

// Runs `work` without the GIL. `work` gets a function to call in long loops, which ends it early if a limit has been
// reached. Python's `Watch` then raises an exception.
inline void watched(nanobind::handle limits, const std::function<void(const std::function<void()>&)>& work) {
  struct Stopped {};
  Watch watch(limits);
  try {
    work([&] {
      if (watch.is_over()) throw Stopped{};
    });
  } catch (const Stopped&) {
  }
}

}  // namespace gong
