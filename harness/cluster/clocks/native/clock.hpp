// A library that servers preload for clock faults. It adds an offset to the wall clock, and leaves other clocks alone.
//
// The offset is in a file that gong and all processes of a node map into memory (../offsets.py).
// `clock_reads.cpp` applies it to the current time, `clock_waits.cpp` to the deadlines of blocking calls, and
// `clock_timers.cpp` to timers and condition variables. Memory allocators read clocks while they start, so reading a
// clock never allocates.
//
// One build runs on many versions of glibc, so this library uses no private field of glibc's types.

#pragma once

#include <dlfcn.h>
#include <time.h>

#include <cstdint>

#define EXPORTED extern "C" __attribute__((visibility("default")))

// The C library's own version of a function that this library replaces.
#define REAL(function) (gong::real<function>(#function))

namespace gong {

constexpr int64_t second_ns = 1'000'000'000;

// A wait in progress notices within this time that the clock was set.
constexpr int64_t step_ns = 10'000'000;

// `version` chooses between the versions of a function on those architectures where glibc has several.
template <auto function>
auto real(const char* name, const char* version = nullptr) {
  static void* cached = nullptr;
  void* found = __atomic_load_n(&cached, __ATOMIC_RELAXED);
  if (found == nullptr) {
    if (version != nullptr) found = dlvsym(RTLD_NEXT, name, version);
    if (found == nullptr) found = dlsym(RTLD_NEXT, name);
    __atomic_store_n(&cached, found, __ATOMIC_RELAXED);
  }
  return reinterpret_cast<decltype(function)>(found);
}

inline bool is_wall_clock(clockid_t clock) {
  return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_REALTIME_ALARM ||
         clock == CLOCK_TAI;
}

// Returns whether the offset applies to a deadline. An invalid deadline is left to the C library, which reports the
// error. A deadline after the year 2200 means "never", and could overflow.
inline bool follows_offset(clockid_t clock, const timespec* deadline) {
  return is_wall_clock(clock) && deadline != nullptr && deadline->tv_sec >= 0 && deadline->tv_sec < 7'258'118'400 &&
         deadline->tv_nsec >= 0 && deadline->tv_nsec < second_ns;
}

inline int64_t to_ns(const timespec& time) { return time.tv_sec * second_ns + time.tv_nsec; }

// The result is positive, because the kernel rejects negative times and a time of zero disarms a timer.
inline timespec from_ns(int64_t ns) {
  if (ns < 1) ns = 1;
  return {static_cast<time_t>(ns / second_ns), static_cast<long>(ns % second_ns)};
}

// Returns the node's wall clock minus the true time, and tells gong that the server has used its clock.
int64_t offset_ns();

int64_t true_time_ns(clockid_t clock);

// Works like the C library's `syscall`, which this library replaces.
long kernel_call(long number, long a = 0, long b = 0, long c = 0, long d = 0, long e = 0, long f = 0);

}  // namespace gong
