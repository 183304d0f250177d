// Waits in real time for the running thread, looks at it if it does not stop, and passes on Ctrl-C.
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>

#include "world.hpp"

namespace gong {
namespace {

constexpr Time kTick = 100 * kMillisecond, kShortTick = kMillisecond;
constexpr int kShortTicks = 50;  // setting the timer is slow in a virtual machine, so it stays fast for a while
constexpr Time kLookInterval = 10 * kMillisecond;  // the kernel reports CPU time in these units

volatile sig_atomic_t stop_request = 0, is_alerted = 0;
int short_ticks_left = 0;

void set_tick(Time interval) {
  const timeval tick{0, interval / kMicrosecond};
  const itimerval timer{tick, tick};
  check(setitimer(ITIMER_REAL, &timer, nullptr), "start a timer");
}

}  // namespace

Refusal unknown_wait(const Thread& thread) {
  const std::string function = thread.proc("wchan");
  return {thread.describe() + " waits in " + describe_current_call(thread) +
          (function.size() > 1 ? " (in the kernel's " + function + ")" : "") +
          ", which gong cannot run in virtual time. Turn off the feature that makes this call, or run the program in "
          "real time"};
}

void start_watchdog() {
  struct sigaction action{};  // without SA_RESTART, so that a signal interrupts `waitpid`
  action.sa_handler = [](int) { alert_watchdog(); };
  sigaction(SIGALRM, &action, nullptr);
  action.sa_handler = [](int signal) { stop_request = signal; };
  for (int signal : {SIGINT, SIGTERM, SIGHUP}) sigaction(signal, &action, nullptr);
  set_tick(kTick);
}

void alert_watchdog() { is_alerted = 1; }

void hurry_watchdog() {
  if (std::exchange(short_ticks_left, kShortTicks) == 0) set_tick(kShortTick);
}

Time real_time() {
  timespec now;
  syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);  // the vDSO would execute `rdtsc`, which faults
  return now.tv_sec * kSecond + now.tv_nsec;
}

int take_stop_request() {
  const int signal = stop_request;
  if (signal != 0) stop_request = 0;
  return signal;
}

// An alert that comes between the test of the flag and the wait is noticed at the next tick.
pid_t await_change_or_alert(pid_t id, int& status) {
  const pid_t changed = waitpid(id, &status, __WALL | (is_alerted ? WNOHANG : 0));
  check(changed < 0 && errno != EINTR ? -1 : 0, "wait for a thread");
  if (is_alerted && short_ticks_left > 0 && --short_ticks_left == 0) set_tick(kTick);
  is_alerted = 0;
  return std::max(changed, 0);
}

pid_t await_change(World& world, Thread& running, pid_t id, int& status, Waiting waiting) {
  static Time looked_at = 0;
  Time asleep = 0, since_request = 0;
  while (true) {
    if (const pid_t changed = await_change_or_alert(id, status)) return changed;
    if (waiting != Waiting::kForStop && waits_for_device(world, running)) return 0;
    const Time now = real_time(), passed = std::min(now - looked_at, kTick);
    if (passed < kLookInterval) continue;
    looked_at = now;

    if (waiting == Waiting::kForProgram) watch_for_spin(world, running);
    // A thread that only waits for a processor of a busy machine counts neither as computing nor as asleep.
    const std::string state = running.stat_field(3);
    asleep = state == "S" ? asleep + passed : state == "D" ? asleep + passed / kPatienceWithDisks : 0;
    if (asleep >= world.patience) throw unknown_wait(running);
    if (stop_request != 0 && (since_request += passed) > 2 * kSecond) {
      throw Refusal{"the run was interrupted while " + running.describe() + " kept all other threads from running"};
    }
  }
}

}  // namespace gong
