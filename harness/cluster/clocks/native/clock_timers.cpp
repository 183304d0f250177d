// Timers and condition variables with a deadline on the wall clock.
//
// Neither can wait in steps: a timer expires outside any call, and a condition variable would miss a signal between two
// steps. While a process has such deadlines, a thread watches the offset, moves the timers and wakes the overdue
// waiters.

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <threads.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "clock.hpp"

#define REAL_CONDITION(function) (gong::real<function>(#function, "GLIBC_2.3.2"))
#define REAL_TIMER(function) (gong::real<function>(#function, "GLIBC_2.3.3"))

using namespace gong;

namespace {

struct Waiter {
  Waiter* next;
  void* condition;  // a pthread_cond_t or a cnd_t
  void (*broadcast)(void* condition);
  int64_t deadline_ns;
  int64_t offset_ns;  // the offset with which the wait began
  bool is_overdue;
};

struct Timer {
  Timer* next;
  int descriptor;  // of a timerfd, or -1 for a POSIX timer
  timer_t id;
  clockid_t clock;
  int flags;            // zero unless the timer is armed with a deadline
  int64_t offset_ns;    // the offset with which it was armed
  int64_t deadline_ns;  // of its first expiry, on the node's clock
};

struct Deadlines {
  pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  Waiter* waiters = nullptr;
  Timer* timers = nullptr;
  bool is_watched = false;
} deadlines;

__attribute__((constructor)) void initialize_timers() {
  pthread_atfork(nullptr, nullptr, [] { deadlines = {}; });
}

struct SignalsBlocked {
  SignalsBlocked() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before, nullptr); }
  sigset_t before;
};

// Guards `deadlines`. It blocks signals, because a signal handler may call `timer_settime`.
struct Locked : SignalsBlocked {
  Locked() { pthread_mutex_lock(&deadlines.mutex); }
  ~Locked() { pthread_mutex_unlock(&deadlines.mutex); }
};

// Returns the link to the first matching item of a list, or the null link at its end.
template <typename Item, typename Matches>
Item** find(Item** link, Matches matches) {
  while (*link != nullptr && !matches(**link)) link = &(*link)->next;
  return link;
}

Timer** find_timer(int descriptor, timer_t id) {
  return find(&deadlines.timers, [&](const Timer& timer) { return timer.descriptor == descriptor && timer.id == id; });
}

// Returns the clock of a timerfd, or -1. The kernel also knows it for a descriptor that was duplicated or inherited.
clockid_t clock_of(int descriptor) {
  char path[48], text[256] = {};
  snprintf(path, sizeof path, "/proc/thread-self/fdinfo/%d", descriptor);
  const long file = kernel_call(SYS_openat, AT_FDCWD, reinterpret_cast<long>(path), O_RDONLY | O_CLOEXEC);
  kernel_call(SYS_read, file, reinterpret_cast<long>(text), sizeof text - 1);
  kernel_call(SYS_close, file);
  const char* field = strstr(text, "clockid:");
  return field == nullptr ? -1 : atoi(field + strlen("clockid:"));
}

int arm(int descriptor, timer_t id, int flags, const itimerspec* setting, itimerspec* old) {
  return descriptor < 0 ? REAL_TIMER(timer_settime)(id, flags, setting, old)
                        : REAL(timerfd_settime)(descriptor, flags, setting, old);
}

// Arms a timer again if the offset has changed, and stops following one that has expired or was closed.
void follow(Timer& timer) {
  itimerspec setting{};
  timer.descriptor < 0 ? timer_gettime(timer.id, &setting) : timerfd_gettime(timer.descriptor, &setting);
  if (to_ns(setting.it_value) == 0) {
    timer.flags = 0;
    return;
  }
  const int64_t expiry_ns = true_time_ns(timer.clock) + to_ns(setting.it_value), offset = offset_ns();
  if (offset == timer.offset_ns) return;
  // Arming a timerfd discards the expirations that the server has not read yet.
  pollfd unread{timer.descriptor, POLLIN, 0};
  if (timer.descriptor >= 0 && (clock_of(timer.descriptor) != timer.clock || poll(&unread, 1, 0) != 0)) return;
  const bool repeats = to_ns(setting.it_interval) != 0;
  setting.it_value = from_ns((repeats ? expiry_ns + timer.offset_ns : timer.deadline_ns) - offset);
  timer.offset_ns = offset;
  arm(timer.descriptor, timer.id, timer.flags, &setting, nullptr);
}

// Wakes a waiter if the clock was set past its deadline. This is repeated, in case the thread had not begun to wait.
void follow(Waiter& waiter) {
  const int64_t offset = offset_ns();
  waiter.is_overdue |= offset > waiter.offset_ns && true_time_ns(CLOCK_REALTIME) + offset >= waiter.deadline_ns;
  if (waiter.is_overdue) waiter.broadcast(waiter.condition);
}

// The thread ends when no deadline is left, so that it never keeps a process alive.
void* watch(void*) {
  for (;;) {
    const timespec step = from_ns(step_ns);
    nanosleep(&step, nullptr);
    const Locked locked;
    deadlines.is_watched = deadlines.waiters != nullptr;
    for (Waiter* waiter = deadlines.waiters; waiter != nullptr; waiter = waiter->next) follow(*waiter);
    for (Timer* timer = deadlines.timers; timer != nullptr; timer = timer->next) {
      if (timer->flags == 0) continue;
      follow(*timer);
      deadlines.is_watched = true;
    }
    if (!deadlines.is_watched) return nullptr;
  }
}

bool exchange_watched(bool is_watched) {
  const Locked locked;
  const bool before = deadlines.is_watched;
  deadlines.is_watched = is_watched;
  return before;
}

// Creating a thread allocates, and allocators use condition variables, so the lock must not be held.
void start_watching() {
  if (exchange_watched(true)) return;
  const SignalsBlocked inherited;
  pthread_t thread;
  if (pthread_create(&thread, nullptr, watch, nullptr) == 0) {
    pthread_detach(thread);
  } else {
    exchange_watched(false);  // the next deadline tries again
  }
}

// Notes the clock of a timer. A timerfd keeps its entry until its descriptor number is used again.
void remember(int descriptor, timer_t id, clockid_t clock) {
  auto* spare = is_wall_clock(clock) ? static_cast<Timer*>(malloc(sizeof(Timer))) : nullptr;
  {
    const Locked locked;
    Timer** link = find_timer(descriptor, id);
    if (*link != nullptr) {
      (*link)->clock = clock;
      (*link)->flags = 0;
    } else if (spare != nullptr) {
      *spare = {nullptr, descriptor, id, clock, 0, 0, 0};
      *link = spare;
      return;
    }
  }
  free(spare);
}

int set_timer(int descriptor, timer_t id, int flags, const itimerspec* setting, itimerspec* old) {
  static_assert(TIMER_ABSTIME == TFD_TIMER_ABSTIME);
  {
    const Locked locked;
    Timer* timer = *find_timer(descriptor, id);
    if (timer != nullptr) timer->flags = 0;
    if (timer == nullptr || setting == nullptr || (flags & TIMER_ABSTIME) == 0 ||
        !follows_offset(timer->clock, &setting->it_value) || to_ns(setting->it_value) == 0) {
      return arm(descriptor, id, flags, setting, old);
    }
    timer->offset_ns = offset_ns();
    timer->deadline_ns = to_ns(setting->it_value);
    const itimerspec moved{setting->it_interval, from_ns(timer->deadline_ns - timer->offset_ns)};
    if (arm(descriptor, id, flags, &moved, old) != 0) return -1;
    timer->flags = flags;
  }
  start_watching();
  return 0;
}

void forget_waiter(void* waiter) {
  const Locked locked;
  Waiter** link = find(&deadlines.waiters, [&](const Waiter& each) { return &each == waiter; });
  if (*link != nullptr) *link = (*link)->next;
}

// A condition variable may be destroyed as soon as its waiters have been woken, before they return.
void forget_waiters_of(const void* condition) {
  const Locked locked;
  const auto waits_here = [&](const Waiter& waiter) { return waiter.condition == condition; };
  for (Waiter** link = &deadlines.waiters; *(link = find(link, waits_here)) != nullptr;) *link = (*link)->next;
}

// Returns the clock of a condition variable. No function does that, and the place where glibc keeps the clock differs
// between its versions. The C library that is running therefore initializes one sample for each clock, and the bits in
// which the samples differ are the ones to look at.
clockid_t clock_of(const pthread_cond_t* condition) {
  pthread_cond_t wall, monotonic;
  const auto initialize = [](pthread_cond_t* sample, clockid_t clock) {
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, clock);
    memset(sample, 0, sizeof *sample);
    pthread_cond_init(sample, &attributes);
    pthread_condattr_destroy(&attributes);
  };
  initialize(&wall, CLOCK_REALTIME);
  initialize(&monotonic, CLOCK_MONOTONIC);
  const auto byte = [](const pthread_cond_t* of, size_t index) {
    return __atomic_load_n(reinterpret_cast<const unsigned char*>(of) + index, __ATOMIC_RELAXED);
  };
  bool is_wall = true;
  for (size_t i = 0; i < sizeof wall; ++i) {
    const int clock_bits = byte(&wall, i) ^ byte(&monotonic, i);
    if (clock_bits != 0) is_wall &= ((byte(condition, i) ^ byte(&wall, i)) & clock_bits) == 0;
  }
  REAL_CONDITION(pthread_cond_destroy)(&wall);
  REAL_CONDITION(pthread_cond_destroy)(&monotonic);
  return is_wall ? CLOCK_REALTIME : CLOCK_MONOTONIC;
}

void broadcast(pthread_cond_t* condition) { pthread_cond_broadcast(condition); }
void broadcast(cnd_t* condition) { cnd_broadcast(condition); }

// `wait` returns zero when it was woken, and `timeout` when its deadline has passed.
template <typename Condition, typename Wait>
int wait_on(Condition* condition, clockid_t clock, const timespec* deadline, int timeout, Wait wait) {
  if (!follows_offset(clock, deadline)) return wait(deadline);
  const auto wake = [](void* each) { broadcast(static_cast<Condition*>(each)); };
  Waiter waiter{nullptr, condition, wake, to_ns(*deadline), offset_ns(), false};
  {
    const Locked locked;
    waiter.next = deadlines.waiters;
    deadlines.waiters = &waiter;
  }
  start_watching();
  const timespec moved = from_ns(waiter.deadline_ns - waiter.offset_ns);
  int result;
  pthread_cleanup_push(forget_waiter, &waiter);
  result = wait(&moved);
  pthread_cleanup_pop(1);
  if (result != 0 && result != timeout) return result;
  if (waiter.is_overdue) return timeout;
  // If the clock was set back, waiting again could miss a signal. POSIX allows a spurious wake-up instead.
  return true_time_ns(clock) + offset_ns() < waiter.deadline_ns ? 0 : result;
}

}  // namespace

EXPORTED int timerfd_settime(int descriptor, int flags, const itimerspec* setting, itimerspec* old) noexcept {
  if (descriptor < 0) return REAL(timerfd_settime)(descriptor, flags, setting, old);
  if ((flags & TFD_TIMER_ABSTIME) != 0) remember(descriptor, nullptr, clock_of(descriptor));
  return set_timer(descriptor, nullptr, flags, setting, old);
}

EXPORTED int timer_create(clockid_t clock, sigevent* event, timer_t* id) noexcept {
  const int result = REAL_TIMER(timer_create)(clock, event, id);
  if (result == 0) remember(-1, *id, clock);
  return result;
}

EXPORTED int timer_settime(timer_t id, int flags, const itimerspec* setting, itimerspec* old) noexcept {
  return set_timer(-1, id, flags, setting, old);
}

EXPORTED int timer_delete(timer_t id) noexcept {
  Timer* timer;
  {
    const Locked locked;
    Timer** link = find_timer(-1, id);
    timer = *link;
    if (timer != nullptr) *link = timer->next;
  }
  free(timer);
  return REAL_TIMER(timer_delete)(id);
}

EXPORTED int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex, const timespec* deadline) {
  return wait_on(condition, clock_of(condition), deadline, ETIMEDOUT, [&](const timespec* moved) {
    return REAL_CONDITION(pthread_cond_timedwait)(condition, mutex, moved);
  });
}

EXPORTED int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                                    const timespec* deadline) {
  return wait_on(condition, clock, deadline, ETIMEDOUT,
                 [&](const timespec* moved) { return REAL(pthread_cond_clockwait)(condition, mutex, clock, moved); });
}

EXPORTED int pthread_cond_destroy(pthread_cond_t* condition) noexcept {
  forget_waiters_of(condition);
  return REAL_CONDITION(pthread_cond_destroy)(condition);
}

EXPORTED int cnd_timedwait(cnd_t* condition, mtx_t* mutex, const timespec* deadline) {
  static_assert(thrd_success == 0);
  return wait_on(condition, CLOCK_REALTIME, deadline, thrd_timedout,
                 [&](const timespec* moved) { return REAL(cnd_timedwait)(condition, mutex, moved); });
}

EXPORTED void cnd_destroy(cnd_t* condition) {
  forget_waiters_of(condition);
  REAL(cnd_destroy)(condition);
}
