// Calls that wait for time to pass, for descriptors, for signals, for children and for locks.
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>

#include "calls.hpp"

namespace gong {
namespace {

constexpr size_t kDescriptorsMax = 1 << 20;  // the kernel refuses more

// The argument of a call that holds its timeout.
struct Timeout {
  enum class Unit { kMilliseconds, kTimespec, kTimeval };
  int index;
  Unit unit;

  // Sets the call's deadline if it has none yet. Returns false if the timeout is zero or invalid, so that the kernel
  // does not block.
  bool start(const World& world, Thread& thread) const {
    Call& call = thread.call;
    if (call.deadline) return true;
    Time duration = kNever;
    if (unit == Unit::kMilliseconds) {
      if (call.integer(index) >= 0) duration = call.integer(index) * kMillisecond;
    } else if (call[index] != 0) {
      duration = unit == Unit::kTimespec ? read_timespec(thread, call[index]) : read_timeval(thread, call[index]);
    }
    if (duration > 0) call.deadline = after(world, duration);
    return duration > 0;
  }

  // Returns the call without a timeout, which the kernel would measure in real time.
  Registers removed(const Call& call) const {
    Registers registers = call.registers;
    registers.set_argument(index, unit == Unit::kMilliseconds ? -1 : 0);
    return registers;
  }

  // `select` and `ppoll` store the remaining time in their argument.
  void store_rest(const World& world, const Thread& thread) const {
    const uint64_t address = thread.call[index];
    if (unit == Unit::kTimespec && address != 0) thread.write(address, to_timespec(time_left(world, thread)));
    if (unit == Unit::kTimeval && address != 0) thread.write(address, to_timeval(time_left(world, thread)));
  }
};

bool is_epoll(const Descriptor& descriptor) {
  static const Descriptor never_added(eventfd(0, EFD_CLOEXEC));
  return epoll_ctl(*descriptor, EPOLL_CTL_DEL, *never_added, nullptr) < 0 && errno == ENOENT;
}

// Returns the state of each watched descriptor. Passing it on to `poll` and `select` saves the stop of an attempt.
std::vector<pollfd> poll_watched(const Thread& thread) {
  std::vector<pollfd> states;
  for (const Watched& watched : thread.watched) states.push_back({*watched.copy, watched.events, 0});
  while (poll(states.data(), states.size(), 0) < 0) check(errno == EINTR ? 0 : -1, "poll");
  return states;
}

// Leaves a call of the families of `poll` and `select` to the kernel, which knows about signals and invalid arguments.
Action attempt_wait(World& world, Thread& thread, Timeout timeout) {
  return attempt(timeout.removed(thread.call), [&world, &thread, timeout](long result) {
    timeout.store_rest(world, thread);
    return result;
  });
}

// Returns whether the first arguments of `wait4` or `waitid` select a child.
bool is_awaited(const World& world, const Thread& parent, const Thread& child) {
  constexpr int kByDescriptor = 3;  // P_PIDFD
  const Call& call = parent.call;
  const bool is_wait4 = call.type->number == SYS_wait4;
  const int id = call.integer(is_wait4 ? arg::wait4::kId : arg::waitid::kId);
  int type = call.integer(arg::waitid::kIdType);
  if (is_wait4) type = id == -1 ? P_ALL : id > 0 ? P_PID : P_PGID;
  switch (type) {
    case P_ALL: return true;
    case P_PID: return id_known_to(parent, child, /*of_process=*/true) == id;
    case P_PGID: {
      if (id == 0) return child.stat_field(5) == parent.stat_field(5);
      const Thread* leader = parent.process->space ? thread_known_to(world, parent, std::abs(id)) : nullptr;
      return child.stat_field(5) == std::to_string(leader ? leader->id : std::abs(id));
    }
    case kByDescriptor: {
      const std::string line = "\nPid:\t" + std::to_string(child.process->id) + "\n";
      return parent.proc("fdinfo/" + std::to_string(id)).find(line) != std::string::npos;
    }
    default: return false;
  }
}

// Gives a waiting parent the stop of a child with several threads, and returns the result of the call.
std::optional<long> report_stop(const World& world, const Thread& parent) {
  const Call& call = parent.call;
  const bool is_wait4 = call.type->number == SYS_wait4;
  const int flags = call.integer(is_wait4 ? arg::wait4::kFlags : arg::waitid::kFlags);
  const uint64_t status = call[is_wait4 ? arg::wait4::kStatus : arg::waitid::kInfo],
                 usage = call[is_wait4 ? arg::wait4::kUsage : arg::waitid::kUsage];
  if (!(flags & WUNTRACED)) return std::nullopt;
  for (const auto& child : world.threads) {
    Process& process = *child->process;
    if (!process.is_stopped || process.unreported_stop == 0 || child->place == Thread::Place::kGone) continue;
    if (child->stat_field(4) != std::to_string(parent.process->id) || !is_awaited(world, parent, *child)) continue;
    const int signal = process.unreported_stop;
    if (!(flags & WNOWAIT)) process.unreported_stop = 0;
    if (usage != 0) parent.write(usage, rusage{});
    const pid_t id = id_known_to(parent, *child, /*of_process=*/true);
    if (is_wait4) return status != 0 && parent.write(status, W_STOPCODE(signal)) < 0 ? -EFAULT : id;
    siginfo_t information{};
    information.si_signo = SIGCHLD;
    information.si_code = CLD_STOPPED;
    information.si_pid = id;
    information.si_status = signal;
    return status != 0 ? parent.write(status, information) : 0;
  }
  return std::nullopt;
}

}  // namespace

Action deliver_signals(const Call& call, long result) {
  Registers skipped = call.registers;
  skipped.set_number(kSkippedCall);
  return attempt(skipped, [result](long) { return result; });
}

bool watch(Thread& thread, int descriptor, short events) {
  Descriptor copy = thread.process->copy_descriptor(descriptor);
  if (!copy) return false;
  thread.process->descriptors.remember(descriptor, copy);
  thread.watched.push_back({std::move(copy), events});
  return true;
}

bool is_any_ready(const Thread& thread) {
  return std::ranges::any_of(poll_watched(thread), [](const pollfd& state) { return state.revents != 0; });
}

// Nothing tells the supervisor when such a call can go on, so it tries again, less often as the wait gets longer.
Action block_and_retry(const World& world, const Call& call) {
  return block(world.now() + std::clamp((world.now() - call.began) / 8, 50 * kMicrosecond, 10 * kMillisecond));
}

Action on_sleep(World& world, Thread& thread) {
  Call& call = thread.call;
  if (!call.deadline) {
    const bool has_clock = call.type->number == SYS_clock_nanosleep;
    const int clock = has_clock ? call.integer(arg::clock_nanosleep::kClock) : CLOCK_MONOTONIC;
    const bool is_absolute = has_clock && (call[arg::clock_nanosleep::kFlags] & TIMER_ABSTIME);
    const Time time = read_timespec(thread, call[has_clock ? arg::clock_nanosleep::kTime : arg::nanosleep::kTime]);
    if (time < 0) return respond(time);
    if (is_cpu_clock(clock) || clock > CLOCK_TAI) return respond(-EINVAL);
    call.deadline = is_absolute ? Deadline{time, is_wall_clock(clock)} : after(world, time);
    if (const uint64_t rest = call[has_clock ? arg::clock_nanosleep::kRemaining : arg::nanosleep::kRemaining];
        rest != 0 && !is_absolute) {
      call.on_interruption = [&world, &thread, rest] {
        thread.write(rest, to_timespec(time_left(world, thread)));
        return std::nullopt;
      };
    }
  }
  if (has_expired(world, thread)) return respond(0);
  return call.has_news ? deliver_signals(call, kRestartUnlessHandled) : block();
}

Action on_epoll_wait(World& world, Thread& thread) {
  const Call& call = thread.call;
  const bool has_timespec = call.type->number == SYS_epoll_pwait2;
  const Timeout timeout{arg::epoll_wait::kTimeout,
                        has_timespec ? Timeout::Unit::kTimespec : Timeout::Unit::kMilliseconds};
  if (!timeout.start(world, thread) || call.integer(arg::epoll_wait::kCount) <= 0) return proceed();
  // With a pending signal, the supervisor must not poll: a signalfd looks at the signals of whichever process polls it,
  // and epoll would drop the event.
  if (call.has_news || !watch(thread, call.integer(arg::kDescriptor), POLLIN)) return attempt(timeout.removed(call));
  if (is_any_ready(thread) || !is_epoll(thread.watched[0].copy)) return proceed();
  return has_expired(world, thread) ? respond(0) : block();
}

Action on_poll(World& world, Thread& thread) {
  const Call& call = thread.call;
  const Timeout timeout{arg::poll::kTimeout,
                        call.type->number == SYS_ppoll ? Timeout::Unit::kTimespec : Timeout::Unit::kMilliseconds};
  const size_t count = static_cast<unsigned>(call[arg::poll::kCount]);
  if (!timeout.start(world, thread) || count > kDescriptorsMax) return proceed();
  const std::string bytes = thread.read_bytes(call[arg::poll::kEntries], count * sizeof(pollfd));
  std::vector<pollfd> entries(bytes.size() / sizeof(pollfd));
  const std::string_view view(reinterpret_cast<char*>(entries.data()), entries.size() * sizeof(pollfd));
  std::copy_n(bytes.data(), view.size(), reinterpret_cast<char*>(entries.data()));
  bool is_valid = entries.size() == count;
  for (const pollfd& entry : entries) is_valid &= entry.fd < 0 || watch(thread, entry.fd, entry.events);
  if (!is_valid || call.has_news) return attempt_wait(world, thread, timeout);
  const std::vector<pollfd> states = poll_watched(thread);
  long ready = 0;
  for (auto state = states.begin(); pollfd& entry : entries) {
    entry.revents = entry.fd < 0 ? 0 : state++->revents;
    ready += entry.revents != 0;
  }
  if (ready == 0 && !has_expired(world, thread)) return block();
  timeout.store_rest(world, thread);
  return respond(thread.write_bytes(call[arg::poll::kEntries], view) ? ready : -EFAULT);
}

Action on_select(World& world, Thread& thread) {
  const Call& call = thread.call;
  const Timeout timeout{arg::select::kTimeout,
                        call.type->number == SYS_pselect6 ? Timeout::Unit::kTimespec : Timeout::Unit::kTimeval};
  if (!timeout.start(world, thread) || call.integer(arg::select::kCount) < 0) return proceed();
  const size_t count = std::min<size_t>(call.integer(arg::select::kCount), kDescriptorsMax),
               size = (count + 63) / 64 * 8;
  // What each of the three sets asks for, and the states that Linux reports in it.
  constexpr short kEvents[] = {POLLIN | POLLRDNORM | POLLRDBAND, POLLOUT | POLLWRNORM | POLLWRBAND, POLLPRI};
  constexpr short kReported[] = {POLLNVAL | POLLERR | POLLHUP, POLLNVAL | POLLERR, POLLNVAL};
  std::vector<std::pair<int, size_t>> members;  // the set and the number of each watched descriptor
  bool is_valid = true;
  for (int set = 0; set < 3; ++set) {
    if (call[arg::select::kReadSet + set] == 0) continue;
    const std::string bits = thread.read_bytes(call[arg::select::kReadSet + set], size);
    is_valid &= bits.size() == size;
    for (size_t number = 0; is_valid && number < count; ++number) {
      if (!(bits[number / 8] >> number % 8 & 1)) continue;
      is_valid = watch(thread, number, kEvents[set]);
      members.emplace_back(set, number);
    }
  }
  if (!is_valid || call.has_news) return attempt_wait(world, thread, timeout);
  std::vector<std::string> results(3, std::string(size, '\0'));
  long ready = 0;
  bool has_ignored_state = false;
  for (auto member = members.begin(); const pollfd& state : poll_watched(thread)) {
    const auto [set, number] = *member++;
    if (state.revents & (kEvents[set] | kReported[set])) {
      results[set][number / 8] |= 1 << number % 8;
      ++ready;
    } else {
      has_ignored_state |= state.revents != 0;
    }
  }
  if (ready == 0 && !has_expired(world, thread)) {
    if (!has_ignored_state) return block();
    thread.watched.clear();  // a hang-up would wake the thread again and again
    return block_and_retry(world, call);
  }
  timeout.store_rest(world, thread);
  for (int set = 0; set < 3; ++set) {
    const uint64_t address = call[arg::select::kReadSet + set];
    if (address != 0 && !thread.write_bytes(address, results[set])) return respond(-EFAULT);
  }
  return respond(ready);
}

Action on_signal_wait(World& world, Thread& thread) {
  const Call& call = thread.call;
  Registers registers = call.registers;
  if (call.type->number == SYS_rt_sigtimedwait) {
    const Timeout timeout{arg::rt_sigtimedwait::kTimeout, Timeout::Unit::kTimespec};
    if (!timeout.start(world, thread)) return proceed();
    registers = timeout.removed(call);
  }
  if (!call.was_attempted || call.has_news) return attempt(registers);
  return has_expired(world, thread) ? respond(-EAGAIN) : block();
}

Action on_child_wait(World& world, Thread& thread) {
  if (const std::optional<long> result = report_stop(world, thread)) return respond(*result);
  if (thread.call.was_attempted && !thread.call.has_news) return block();
  return attempt({}, [&thread](long result) {
    const uint64_t usage =
        thread.call[thread.call.type->number == SYS_wait4 ? arg::wait4::kUsage : arg::waitid::kUsage];
    if (result >= 0 && usage != 0) thread.write(usage, rusage{});
    return result;
  });
}

Action on_lock_wait(World& world, Thread& thread) {
  Call& call = thread.call;
  Registers registers = call.registers;
  if (call.type->number == SYS_semtimedop) {
    const Timeout timeout{arg::semtimedop::kTimeout, Timeout::Unit::kTimespec};
    if (!timeout.start(world, thread)) return proceed();
    registers = timeout.removed(call);
  }
  if (!std::exchange(call.was_attempted, false) || call.has_news) return attempt(registers);
  return has_expired(world, thread) ? respond(-EAGAIN) : block_and_retry(world, call);
}

}  // namespace gong
