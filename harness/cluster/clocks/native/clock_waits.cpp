// The blocking calls that take a deadline on the wall clock, and that can be repeated after a timeout.
//
// Linux ends such a wait when the clock reaches the deadline, even if the clock was set in the meantime. These
// functions therefore wait in short steps, and compare the deadline with the node's clock after each step.

#include <linux/futex.h>
#include <mqueue.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <threads.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdarg>

#include "clock.hpp"

using namespace gong;

namespace {

// Calls `wait` with deadlines on the true clock. It returns `timeout` when one has passed; -1 stands for ETIMEDOUT in
// errno.
template <typename Wait>
auto wait_in_steps(clockid_t clock, const timespec* deadline, int timeout, Wait wait) {
  if (!follows_offset(clock, deadline)) return wait(deadline);
  const int64_t deadline_ns = to_ns(*deadline);
  for (const int error = errno;; errno = error) {
    const timespec step = from_ns(std::min(deadline_ns - offset_ns(), true_time_ns(clock) + step_ns));
    const auto result = wait(&step);
    const bool timed_out = result == timeout && (timeout != -1 || errno == ETIMEDOUT);
    if (!timed_out || true_time_ns(clock) + offset_ns() >= deadline_ns) return result;
  }
}

// The same, for a function whose last argument is the deadline.
template <typename Function, typename... Arguments>
auto call_in_steps(clockid_t clock, const timespec* deadline, int timeout, Function function, Arguments... arguments) {
  return wait_in_steps(clock, deadline, timeout, [&](const timespec* step) { return function(arguments..., step); });
}

}  // namespace

EXPORTED int clock_nanosleep(clockid_t clock, int flags, const timespec* time, timespec* remaining) {
  const auto sleep = [&](const timespec* step) { return REAL(clock_nanosleep)(clock, flags, step, remaining); };
  return (flags & TIMER_ABSTIME) != 0 ? wait_in_steps(clock, time, 0, sleep) : sleep(time);
}

EXPORTED int pthread_mutex_timedlock(pthread_mutex_t* mutex, const timespec* deadline) noexcept {
  return call_in_steps(CLOCK_REALTIME, deadline, ETIMEDOUT, REAL(pthread_mutex_timedlock), mutex);
}

EXPORTED int pthread_mutex_clocklock(pthread_mutex_t* mutex, clockid_t clock, const timespec* deadline) noexcept {
  return call_in_steps(clock, deadline, ETIMEDOUT, REAL(pthread_mutex_clocklock), mutex, clock);
}

EXPORTED int pthread_rwlock_timedrdlock(pthread_rwlock_t* lock, const timespec* deadline) noexcept {
  return call_in_steps(CLOCK_REALTIME, deadline, ETIMEDOUT, REAL(pthread_rwlock_timedrdlock), lock);
}

EXPORTED int pthread_rwlock_clockrdlock(pthread_rwlock_t* lock, clockid_t clock, const timespec* deadline) noexcept {
  return call_in_steps(clock, deadline, ETIMEDOUT, REAL(pthread_rwlock_clockrdlock), lock, clock);
}

EXPORTED int pthread_rwlock_timedwrlock(pthread_rwlock_t* lock, const timespec* deadline) noexcept {
  return call_in_steps(CLOCK_REALTIME, deadline, ETIMEDOUT, REAL(pthread_rwlock_timedwrlock), lock);
}

EXPORTED int pthread_rwlock_clockwrlock(pthread_rwlock_t* lock, clockid_t clock, const timespec* deadline) noexcept {
  return call_in_steps(clock, deadline, ETIMEDOUT, REAL(pthread_rwlock_clockwrlock), lock, clock);
}

EXPORTED int pthread_timedjoin_np(pthread_t thread, void** result, const timespec* deadline) {
  return call_in_steps(CLOCK_REALTIME, deadline, ETIMEDOUT, REAL(pthread_timedjoin_np), thread, result);
}

EXPORTED int pthread_clockjoin_np(pthread_t thread, void** result, clockid_t clock, const timespec* deadline) {
  return call_in_steps(clock, deadline, ETIMEDOUT, REAL(pthread_clockjoin_np), thread, result, clock);
}

EXPORTED int sem_timedwait(sem_t* semaphore, const timespec* deadline) {
  return call_in_steps(CLOCK_REALTIME, deadline, -1, REAL(sem_timedwait), semaphore);
}

EXPORTED int sem_clockwait(sem_t* semaphore, clockid_t clock, const timespec* deadline) {
  return call_in_steps(clock, deadline, -1, REAL(sem_clockwait), semaphore, clock);
}

EXPORTED int mtx_timedlock(mtx_t* mutex, const timespec* deadline) {
  return call_in_steps(CLOCK_REALTIME, deadline, thrd_timedout, REAL(mtx_timedlock), mutex);
}

EXPORTED int mq_timedsend(mqd_t queue, const char* message, size_t size, unsigned priority, const timespec* deadline) {
  return call_in_steps(CLOCK_REALTIME, deadline, -1, REAL(mq_timedsend), queue, message, size, priority);
}

EXPORTED ssize_t mq_timedreceive(mqd_t queue, char* message, size_t size, unsigned* priority,
                                 const timespec* deadline) {
  return call_in_steps(CLOCK_REALTIME, deadline, -1, REAL(mq_timedreceive), queue, message, size, priority);
}

// glibc has no function for futexes, so libraries use `syscall`, as libstdc++ does for `std::future::wait_until`.
EXPORTED long syscall(long number, ...) noexcept {
  long a[6];
  va_list arguments;
  va_start(arguments, number);
  for (long& argument : a) argument = va_arg(arguments, long);
  va_end(arguments);
  if (number == SYS_clock_gettime)
    return clock_gettime(static_cast<clockid_t>(a[0]), reinterpret_cast<timespec*>(a[1]));
  if (number == SYS_futex &&
      (static_cast<int>(a[1]) & ~FUTEX_PRIVATE_FLAG) == (FUTEX_WAIT_BITSET | FUTEX_CLOCK_REALTIME)) {
    return wait_in_steps(CLOCK_REALTIME, reinterpret_cast<const timespec*>(a[3]), -1, [&](const timespec* step) {
      return kernel_call(number, a[0], a[1], a[2], reinterpret_cast<long>(step), a[4], a[5]);
    });
  }
  return kernel_call(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
