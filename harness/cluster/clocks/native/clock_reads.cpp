// The functions that return the time of the wall clock.

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timeb.h>
#include <sys/timex.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "clock.hpp"

namespace gong {
namespace {

// The contents of the file that GONG_CLOCK names.
struct SharedClock {
  int64_t offset_ns;
  int64_t was_read;
};

// Maps the file on first use, because the constructors of other libraries may read the clock before ours has run. If
// that fails, the process keeps the true time, and gong sees in /proc that the mapping is missing.
SharedClock* shared_clock() {
  static SharedClock unmapped;
  static SharedClock* cached = nullptr;
  SharedClock* clock = __atomic_load_n(&cached, __ATOMIC_ACQUIRE);
  if (clock != nullptr) return clock;
  const char* path = getenv("GONG_CLOCK");
  if (path == nullptr) return &unmapped;
  const int error = errno;
  const long file = kernel_call(SYS_openat, AT_FDCWD, reinterpret_cast<long>(path), O_RDWR | O_CLOEXEC);
  void* memory = mmap(nullptr, sizeof(SharedClock), PROT_READ | PROT_WRITE, MAP_SHARED, static_cast<int>(file), 0);
  kernel_call(SYS_close, file);
  errno = error;
  clock = memory == MAP_FAILED ? &unmapped : static_cast<SharedClock*>(memory);
  __atomic_store_n(&cached, clock, __ATOMIC_RELEASE);
  return clock;
}

// The C library's function is faster than the system call, but looking it up may allocate.
int (*fast_gettime)(clockid_t, timespec*) = nullptr;

__attribute__((constructor)) void initialize_reads() {
  shared_clock();
  fast_gettime = REAL(clock_gettime);
}

int true_gettime(clockid_t clock, timespec* time) {
  if (fast_gettime != nullptr) return fast_gettime(clock, time);
  return static_cast<int>(kernel_call(SYS_clock_gettime, clock, reinterpret_cast<long>(time)));
}

timespec wall_time() { return from_ns(true_time_ns(CLOCK_REALTIME) + offset_ns()); }

}  // namespace

int64_t offset_ns() {
  SharedClock* clock = shared_clock();
  if (__atomic_load_n(&clock->was_read, __ATOMIC_RELAXED) == 0) __atomic_store_n(&clock->was_read, 1, __ATOMIC_RELAXED);
  return __atomic_load_n(&clock->offset_ns, __ATOMIC_RELAXED);
}

int64_t true_time_ns(clockid_t clock) {
  timespec time{};
  true_gettime(clock, &time);
  return to_ns(time);
}

// jemalloc calls `syscall` while it starts, and `dlsym` allocates before glibc 2.34.
long kernel_call(long number, long a, long b, long c, long d, long e, long f) {
#if defined(__x86_64__)
  register long r10 asm("r10") = d, r8 asm("r8") = e, r9 asm("r9") = f;
  asm volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9) : "rcx", "r11", "memory");
#elif defined(__aarch64__)
  register long x8 asm("x8") = number, x0 asm("x0") = a, x1 asm("x1") = b, x2 asm("x2") = c;
  register long x3 asm("x3") = d, x4 asm("x4") = e, x5 asm("x5") = f;
  asm volatile("svc #0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5) : "memory");
  number = x0;
#else
  return REAL(syscall)(number, a, b, c, d, e, f);
#endif
  if (number >= 0 || number < -4095) return number;
  errno = static_cast<int>(-number);
  return -1;
}

}  // namespace gong

using namespace gong;

EXPORTED int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const int result = true_gettime(clock, time);
  if (result == 0 && is_wall_clock(clock)) *time = from_ns(to_ns(*time) + offset_ns());
  return result;
}

// The declaration of `gettimeofday` differs between versions of glibc, so this one has another name in C++.
EXPORTED int get_time_of_day(timeval* time, void* zone) asm("gettimeofday");
int get_time_of_day(timeval* time, void* zone) {
  const timespec now = wall_time();
  if (time != nullptr) *time = {now.tv_sec, now.tv_nsec / 1000};
  return zone == nullptr ? 0 : static_cast<int>(kernel_call(SYS_gettimeofday, 0, reinterpret_cast<long>(zone)));
}

EXPORTED time_t time(time_t* copy) noexcept {
  const time_t now = wall_time().tv_sec;
  if (copy != nullptr) *copy = now;
  return now;
}

EXPORTED int timespec_get(timespec* time, int base) noexcept {
  if (base != TIME_UTC) return REAL(timespec_get)(time, base);
  *time = wall_time();
  return base;
}

EXPORTED int ftime(timeb* time) {
  const timespec now = wall_time();
  *time = {now.tv_sec, static_cast<unsigned short>(now.tv_nsec / 1'000'000), 0, 0};
  return 0;
}

EXPORTED int clock_adjtime(clockid_t clock, timex* state) noexcept {
  const int result = REAL(clock_adjtime)(clock, state);
  if (result >= 0 && clock == CLOCK_REALTIME) {
    const timespec now = wall_time();
    state->time = {now.tv_sec, (state->status & STA_NANO) != 0 ? now.tv_nsec : now.tv_nsec / 1000};
  }
  return result;
}

EXPORTED int adjtimex(timex* state) noexcept { return clock_adjtime(CLOCK_REALTIME, state); }

EXPORTED int ntp_adjtime(timex* state) noexcept { return adjtimex(state); }

// glibc's header redirects `ntp_gettime` to this function.
EXPORTED int ntp_gettimex(ntptimeval* time) noexcept {
  timex state{};
  const int result = adjtimex(&state);
  *time = {};
  time->time = state.time;
  time->maxerror = state.maxerror;
  time->esterror = state.esterror;
  time->tai = state.tai;
  return result;
}
