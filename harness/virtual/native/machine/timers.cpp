// Interval timers, POSIX timers and timer descriptors. The kernel's timers exist, but are never armed.
#include <dirent.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>

#include <algorithm>

#include "calls.hpp"

namespace gong {
namespace {

constexpr unsigned long kSetTicks = _IOW('T', 0, uint64_t);  // TFD_IOC_SET_TICKS

Timer* find_timer(World& world, const Thread& thread, Timer::Kind kind, int id) {
  for (Timer& timer : world.timers) {
    const bool is_visible = timer.process == thread.process || kind == Timer::Kind::kDescriptor;
    if (timer.kind == kind && timer.id == id && is_visible) return &timer;
  }
  return nullptr;
}

Timer& interval_timer(World& world, const Thread& thread, int which) {
  if (Timer* timer = find_timer(world, thread, Timer::Kind::kInterval, which)) return *timer;
  const int clock = which == ITIMER_REAL ? CLOCK_MONOTONIC : CLOCK_PROCESS_CPUTIME_ID;
  return world.timers.emplace_back(Timer{Timer::Kind::kInterval, thread.process, which, clock});
}

Time remaining(const World& world, const Timer& timer) {
  if (timer.next.time == kNever) return 0;
  return std::max(kMicrosecond, world.when(timer.next, *timer.process) - world.now());
}

itimerspec setting_of(const World& world, const Timer& timer) {
  return {to_timespec(timer.interval), to_timespec(remaining(world, timer))};
}

// A timer of CPU time, as profilers use, is never armed.
void arm(const World& world, Timer& timer, Time value, Time interval, bool is_absolute) {
  timer.interval = interval;
  timer.next = value == 0 || is_cpu_clock(timer.clock) ? Deadline{}
               : is_absolute                           ? Deadline{value, is_wall_clock(timer.clock)}
                                                       : after(world, value);
}

// `timer_settime` and `timerfd_settime` have the same arguments.
long set_timer(const World& world, const Thread& thread, Timer& timer) {
  const Call& call = thread.call;
  const Time interval = read_timespec(thread, call[arg::timer_settime::kSetting]),
             value = read_timespec(thread, call[arg::timer_settime::kSetting] + sizeof(timespec));
  if (interval < 0 || value < 0) return std::min(interval, value);
  const itimerspec before = setting_of(world, timer);
  arm(world, timer, value, interval, call[arg::timer_settime::kFlags] & TIMER_ABSTIME);
  return call[arg::timer_settime::kOldSetting] == 0 ? 0 : thread.write(call[arg::timer_settime::kOldSetting], before);
}

// The ID of a timer descriptor is kept as the interval of the kernel's timer. A copy of the descriptor could identify
// it too, but would keep it open after the program has closed it. Returns 0 for a new timer, and -1 for other files.
int id_of(const Descriptor& descriptor) {
  itimerspec setting;
  return timerfd_gettime(*descriptor, &setting) < 0 ? -1 : static_cast<int>(setting.it_interval.tv_sec);
}

// Returns a copy of a timer's descriptor, which is invalid if the process has closed it.
Descriptor descriptor_of(Timer& timer) {
  Descriptor copy = timer.process->copy_descriptor(timer.descriptor);
  if (id_of(copy) == timer.id) return copy;
  const std::unique_ptr<DIR, int (*)(DIR*)> all(opendir(("/proc/" + std::to_string(timer.process->id) + "/fd").c_str()),
                                                closedir);
  while (const dirent* entry = all ? readdir(all.get()) : nullptr) {
    copy = timer.process->copy_descriptor(timer.descriptor = std::atoi(entry->d_name));
    if (id_of(copy) == timer.id) return copy;
  }
  return Descriptor();
}

// Returns false if the timer no longer exists.
bool add_ticks(Timer& timer, uint64_t ticks) {
  const Descriptor copy = descriptor_of(timer);
  if (!copy) return false;
  pollfd state{*copy, POLLIN, 0};
  uint64_t unread = 0;
  if (poll(&state, 1, 0) > 0) check(read(*copy, &unread, sizeof unread), "read a timer descriptor");
  ticks += unread;
  check(ioctl(*copy, kSetTicks, &ticks), "fire a timer descriptor, which needs CONFIG_CHECKPOINT_RESTORE");
  return true;
}

void send_timer_signal(const Timer& timer, uint64_t ticks) {
  siginfo_t signal{};
  signal.si_signo = timer.event.sigev_signo;
  signal.si_code = SI_TIMER;
  signal.si_timerid = timer.id;
  signal.si_overrun = static_cast<int>(ticks - 1);
  signal.si_value = timer.event.sigev_value;
  if (timer.event.sigev_notify == SIGEV_THREAD_ID) {
    syscall(SYS_rt_tgsigqueueinfo, timer.process->id, timer.event._sigev_un._tid, signal.si_signo, &signal);
  } else if (timer.event.sigev_notify != SIGEV_NONE) {
    syscall(SYS_rt_sigqueueinfo, timer.process->id, signal.si_signo, &signal);
  }
}

}  // namespace

Time next_timer(const World& world) {
  Time next = kNever;
  for (const Timer& timer : world.timers) next = std::min(next, world.when(timer.next, *timer.process));
  return next;
}

void fire_timers(World& world) {
  constexpr Time kResolution = 50 * kMicrosecond;  // a faster timer counts several ticks at once
  bool has_signalled = false;
  for (Timer& timer : world.timers) {
    const Time late = world.now() - world.when(timer.next, *timer.process);
    if (late < 0) continue;
    const uint64_t ticks = timer.interval == 0 ? 1 : 1 + std::max(late, kResolution) / timer.interval;
    timer.next.time =
        timer.interval == 0 || timer.interval == kNever ? kNever : timer.next.time + ticks * timer.interval;
    has_signalled |= timer.kind != Timer::Kind::kDescriptor;
    if (timer.kind == Timer::Kind::kInterval) kill(timer.process->id, SIGALRM);
    if (timer.kind == Timer::Kind::kPosix) send_timer_signal(timer, ticks);
    if (timer.kind == Timer::Kind::kDescriptor && !add_ticks(timer, ticks)) timer.next = {};
  }
  std::erase_if(world.timers,
                [](const Timer& timer) { return timer.kind == Timer::Kind::kDescriptor && timer.next.time == kNever; });
  if (has_signalled) {
    reap_dying(world);  // a POSIX timer may send SIGKILL
    notice_signals(world);
  }
}

Action on_alarm(World& world, Thread& thread) {
  Timer& timer = interval_timer(world, thread, ITIMER_REAL);
  const Time before = remaining(world, timer);
  arm(world, timer, static_cast<unsigned>(thread.call[arg::alarm::kSeconds]) * kSecond, 0, false);
  return respond(before == 0 ? 0 : std::max<Time>(1, (before + kSecond / 2) / kSecond));
}

Action on_getitimer(World& world, Thread& thread) {
  if (static_cast<unsigned>(thread.call[arg::getitimer::kTimer]) > ITIMER_PROF) return respond(-EINVAL);
  const Timer& timer = interval_timer(world, thread, thread.call.integer(arg::getitimer::kTimer));
  return respond(thread.write(thread.call[arg::getitimer::kSetting],
                              itimerval{to_timeval(timer.interval), to_timeval(remaining(world, timer))}));
}

Action on_setitimer(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (static_cast<unsigned>(call[arg::setitimer::kTimer]) > ITIMER_PROF) return respond(-EINVAL);
  const Time interval = call[arg::setitimer::kSetting] == 0 ? 0 : read_timeval(thread, call[arg::setitimer::kSetting]);
  const Time value =
      call[arg::setitimer::kSetting] == 0 ? 0 : read_timeval(thread, call[arg::setitimer::kSetting] + sizeof(timeval));
  if (interval < 0 || value < 0) return respond(std::min(interval, value));
  Timer& timer = interval_timer(world, thread, call.integer(arg::setitimer::kTimer));
  const itimerval before{to_timeval(timer.interval), to_timeval(remaining(world, timer))};
  arm(world, timer, value, value == 0 ? 0 : interval, false);
  return respond(call[arg::setitimer::kOldSetting] == 0 ? 0 : thread.write(call[arg::setitimer::kOldSetting], before));
}

Action on_timer_create(World& world, Thread& thread) {
  return attempt({}, [&world, &thread](long result) {
    if (result != 0) return result;
    const Call& call = thread.call;
    Timer timer{Timer::Kind::kPosix, thread.process, thread.read<int>(call[arg::timer_create::kTimer]).value_or(0),
                call.integer(arg::timer_create::kClock)};
    timer.event.sigev_signo = SIGALRM;
    timer.event.sigev_value.sival_int = timer.id;
    timer.event = thread.read<sigevent>(call[arg::timer_create::kEvent]).value_or(timer.event);
    if (timer.event.sigev_notify == SIGEV_THREAD_ID) {
      const Thread* receiver = thread_known_to(world, thread, timer.event._sigev_un._tid);
      timer.event._sigev_un._tid = receiver ? receiver->id : 0;
    }
    world.timers.push_back(timer);
    return result;
  });
}

Action on_timer_settime(World& world, Thread& thread) {
  Timer* timer = find_timer(world, thread, Timer::Kind::kPosix, thread.call.integer(arg::timer_settime::kTimer));
  return respond(timer ? set_timer(world, thread, *timer) : -EINVAL);
}

Action on_timer_gettime(World& world, Thread& thread) {
  const Timer* timer = find_timer(world, thread, Timer::Kind::kPosix, thread.call.integer(arg::timer_gettime::kTimer));
  return respond(timer ? thread.write(thread.call[arg::timer_gettime::kSetting], setting_of(world, *timer)) : -EINVAL);
}

Action on_timer_delete(World& world, Thread& thread) {
  if (const Timer* timer =
          find_timer(world, thread, Timer::Kind::kPosix, thread.call.integer(arg::timer_delete::kTimer))) {
    world.timers.erase(world.timers.begin() + (timer - world.timers.data()));
  }
  return proceed();
}

Action on_timerfd_settime(World& world, Thread& thread) {
  const int number = thread.call.integer(arg::kDescriptor);
  const Descriptor copy = thread.process->copy_descriptor(number);
  int id = id_of(copy);
  if (id < 0) return proceed();
  if (id == 0) id = static_cast<int>(++world.last_id);
  const itimerspec disarmed{{id, 0}, {}};
  check(timerfd_settime(*copy, 0, &disarmed, nullptr), "reset a timer descriptor");

  Timer* timer = find_timer(world, thread, Timer::Kind::kDescriptor, id);
  if (timer == nullptr) {
    const std::string about = thread.proc("fdinfo/" + std::to_string(number));
    const int clock = std::atoi(about.c_str() + about.find("clockid:") + std::strlen("clockid:"));
    timer = &world.timers.emplace_back(Timer{Timer::Kind::kDescriptor, nullptr, id, clock});
  }
  timer->process = thread.process;
  timer->descriptor = number;
  return respond(set_timer(world, thread, *timer));
}

Action on_timerfd_gettime(World& world, Thread& thread) {
  const int id = id_of(thread.process->copy_descriptor(thread.call.integer(arg::kDescriptor)));
  if (id < 0) return proceed();
  const Timer* timer = find_timer(world, thread, Timer::Kind::kDescriptor, id);
  return respond(
      thread.write(thread.call[arg::timer_gettime::kSetting], timer ? setting_of(world, *timer) : itimerspec{}));
}

}  // namespace gong
