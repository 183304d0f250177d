// The state of a supervised run, and the functions that the parts of the supervisor offer each other.
//
// Invariant: at most one traced thread executes at any moment, and every choice of the supervisor depends only on the
// seed and on what the threads have done.
#pragma once

#include <csignal>
#include <map>
#include <set>

#include "network.hpp"
#include "thread.hpp"
#include "trace.hpp"

namespace gong {

constexpr Time kStart = 1000 * kSecond;  // the monotonic clock at the start

// An interval timer, a POSIX timer or a timer descriptor.
struct Timer {
  enum class Kind { kInterval, kPosix, kDescriptor };
  Kind kind;
  std::shared_ptr<Process> process;
  int id = 0;  // unique among the timers of its kind in its process
  int clock = CLOCK_MONOTONIC;
  Deadline next{};
  Time interval = 0;
  sigevent event{};     // what a POSIX timer sends
  int descriptor = -1;  // the number under which a timer descriptor was last seen
};

// An open /dev/fuse from which a process of the run reads requests.
struct Device {
  std::shared_ptr<Process> server;
  int descriptor;
  Descriptor copy;
  bool had_requests = false;  // when the running thread was resumed
};

struct World {
  Random random;  // decides the costs, and with them the order of the threads
  Trace trace;
  std::map<Time, uint64_t> branches;  // the moments at which the run continues with another seed
  Time stop_at = kNever;
  Time patience = 0;  // the real time for which one thread may keep the others from running

  Time epoch = 0;      // the wall clock at the start
  Time time = kStart;  // the monotonic clock at the start of the current turn
  ClockPage* clock = nullptr;
  int vdso_segment = -1;
  std::map<std::string, NodeClock*> node_clocks;

  std::vector<std::unique_ptr<Thread>> threads;  // in the order of their creation
  std::vector<Timer> timers;
  uint64_t last_id = 0;  // numbers futex waits and timer descriptors
  Network network;
  std::vector<Device> devices;
  Time unexplained_sleep = 0;  // the real time for which the running thread has waited for a lock or a page

  pid_t root = 0;
  std::optional<int> root_status;

  // These are only reported.
  std::set<std::string> programs;
  std::map<std::string_view, uint64_t> call_counts;

  Time now() const { return time; }
  Time wall_offset(const Process& process) const {
    return epoch - kStart + (process.clock ? process.clock->offset : 0);
  }
  // Returns the time on the monotonic clock at which a deadline passes, unless the wall clock is set before.
  Time when(const Deadline& deadline, const Process& process) const {
    return deadline.is_wall && deadline.time < kNever ? deadline.time - wall_offset(process) : deadline.time;
  }
};

// scheduler.cpp
void run_until_root_exits(World& world);
// Lets a thread run after the time that waking up takes.
void wake(World& world, Thread& thread);

// tracing.cpp
void start_root(World& world, char** command);
// Runs a thread until it blocks, ends, or comes to a call at which another thread may run.
void run_thread(World& world, Thread& thread);

// processes.cpp
Thread& add_thread(World& world, pid_t id, const Thread* parent);
void prepare_program(World& world, Thread& thread);
// Lets all threads that are exiting or were killed end, one after the other.
void reap_dying(World& world);
// Wakes the threads that have pending signals, or only looks at the thread `only`.
void notice_signals(World& world, pid_t only = 0);
// Wakes the threads that wait for a child to change its state.
void notice_children(World& world);

// watchdog.cpp
void start_watchdog();
Refusal unknown_wait(const Thread& thread);
// Returns the signal with which the user has asked the run to end since the last call, or 0.
int take_stop_request();
// Waits for a change of the thread `id`, or of any thread if that is -1, while `running` runs. Returns the ID.
// If `may_sleep`, it returns 0 instead when `running` waits for a device.
pid_t await_change(World& world, const Thread& running, pid_t id, int& status, bool may_sleep = false);

// devices.cpp
// Must be called before a thread is resumed.
void note_requests(World& world);
// Is like `waitpid`, but returns 0 if `running` waits for a device.
pid_t await_change_or_sleep(World& world, const Thread& running, pid_t id, int& status);
void leave_in_kernel(World& world, Thread& thread);
void settle_threads_in_kernel(World& world);

// clocks.cpp
void create_vdso(World& world);
// Maps gong's vDSO into a program that has just been loaded, and returns its address.
uint64_t attach_vdso(World& world, Thread& thread);
NodeClock* open_node_clock(World& world, const std::string& path);

// timers.cpp
Time next_timer(const World& world);
void fire_timers(World& world);

// futexes.cpp
// Does for the emulated futexes what the kernel does when a thread has ended.
void wake_abandoned_futexes(World& world);

// sandbox.cpp and network.cpp
// Returns only in the first process of new namespaces. The original process waits for it, and exits as it does.
void enter_sandbox(const std::string& directory, const std::string& mount_point);
void configure_network();

}  // namespace gong
