// The only part that looks at real time: it ends a run in which a thread never stops, and passes on Ctrl-C.
#include <sys/time.h>
#include <sys/wait.h>

#include "world.hpp"

namespace gong {
namespace {

constexpr Time kTick = 250 * kMillisecond;
// A real disk may be slow, and the supervisor cannot tell its waits from others that no signal interrupts.
constexpr int kPatienceWithDisks = 6;

volatile sig_atomic_t stop_request = 0;

Time cpu_time_of(const Thread& thread) {
  const Time ticks = std::atoll(thread.stat_field(14).c_str()) + std::atoll(thread.stat_field(15).c_str());
  return ticks * (kSecond / sysconf(_SC_CLK_TCK));
}

}  // namespace

Refusal unknown_wait(const Thread& thread) {
  const std::string number = split(thread.proc("syscall") + " ", ' ').front();
  const std::string function = thread.proc("wchan");
  return {thread.describe() + " waits in system call " + number +
          (function.size() > 1 ? " (in the kernel's " + function + ")" : "") +
          ", which gong cannot run in virtual time"};
}

void start_watchdog() {
  struct sigaction action{};  // without SA_RESTART, so that a signal interrupts `waitpid`
  action.sa_handler = [](int) {};
  sigaction(SIGALRM, &action, nullptr);
  action.sa_handler = [](int signal) { stop_request = signal; };
  for (int signal : {SIGINT, SIGTERM, SIGHUP}) sigaction(signal, &action, nullptr);
  const timeval tick{0, kTick / kMicrosecond};
  const itimerval timer{tick, tick};
  check(setitimer(ITIMER_REAL, &timer, nullptr), "start a timer");
}

int take_stop_request() {
  const int signal = stop_request;
  if (signal != 0) stop_request = 0;
  return signal;
}

pid_t await_change(World& world, const Thread& running, pid_t id, int& status, bool may_sleep) {
  Time asleep = 0, since_request = 0;
  while (true) {
    const pid_t changed = may_sleep && !world.devices.empty() ? await_change_or_sleep(world, running, id, status)
                                                              : waitpid(id, &status, __WALL);
    if (changed >= 0) return changed;
    check(errno == EINTR ? 0 : -1, "wait for a thread");

    // A thread that only waits for a processor of a busy machine counts neither as computing nor as asleep.
    const Time cpu_time = cpu_time_of(running);
    // A loop that polls is harmless only while virtual time passes at a useful rate.
    auto& since = running.busy_since;
    if (!since || world.now() - since->virtual_time >= kSecond) since = {cpu_time, world.now()};
    if (cpu_time - since->cpu_time >= world.patience) {
      throw Refusal{running.describe() + " has computed for " + std::to_string(world.patience / kSecond) +
                    " s without a system call that waits. Virtual time runs one thread at a time, so a loop that "
                    "waits for another thread in this way never ends"};
    }
    const std::string state = running.stat_field(3);
    asleep = state == "S" ? asleep + kTick : state == "D" ? asleep + kTick / kPatienceWithDisks : 0;
    if (asleep >= world.patience) throw unknown_wait(running);
    if (stop_request != 0 && (since_request += kTick) > 2 * kSecond) {
      throw Refusal{"the run was interrupted while " + running.describe() + " kept all other threads from running"};
    }
  }
}

}  // namespace gong
