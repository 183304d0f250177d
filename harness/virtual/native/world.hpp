// The state of a supervised run, and the functions that the parts of the supervisor offer each other.
//
// Invariant: at most one traced thread executes at any moment, and every choice of the supervisor depends only on the
// seed and on what the threads have done.
#pragma once

#include <csignal>
#include <map>
#include <set>

#include "network/network.hpp"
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
};

// How the clients stall; see scheduling/client_stalls.cpp.
struct ClientStalls {
  int one_in = 0;  // of their waits, or 0 while the fault is not in place
  Time longest = 0;
  bool are_long = false;
  pid_t process = 0, main_thread = 0;  // the runner, and its thread that injects faults
  Time quiet_until = 0;                // no stall begins before this time
  long count = 0;
};

// The longest time for which a thread of a node has been in a busy loop.
struct LongestSpin {
  std::string node;
  Time began = 0, length = 0;
};

struct World {
  uint64_t seed = 0;
  std::map<std::string, Random> streams;
  Trace trace;
  std::map<Time, uint64_t> branches;  // the moments at which the run continues with another seed
  Time stop_at = kNever;
  Time patience = 0;             // the real time for which one thread may keep the others from running
  bool has_time_slices = false;  // a thread has exhausted that patience

  Time epoch = 0;      // the wall clock at the start
  Time time = kStart;  // the monotonic clock at the start of the current turn
  ClockPage* clock = nullptr;
  int vdso_segment = -1;
  size_t vdso_code_offset = 0;
  std::map<std::string, NodeClock*> node_clocks;
  ClientStalls client_stalls;

  std::vector<std::unique_ptr<Thread>> threads;  // in the order of their creation
  std::vector<Timer> timers;
  uint64_t last_id = 0;  // numbers futex waits and timer descriptors
  Network network;
  Files files;
  std::vector<Device> devices;
  Time asleep_since = kNever;  // the real time from which the running thread has slept

  const Process* killer = nullptr;  // the process whose SIGKILL is taking effect
  pid_t root = 0;
  std::optional<int> root_status;

  // These are only reported.
  std::set<std::string> programs;
  std::vector<std::string> preempted;
  LongestSpin longest_spin;
  Time first_spin = kNever;  // when a thread of a node began a busy loop that was more than a brief wait
  Traps traps;
  std::map<std::string_view, uint64_t> call_counts;
  bool is_hung = false;  // whether an endless loop of the first process has ended the run
  uint64_t stops = 0;    // of all kinds, apart from those that the watchdog causes

  // Returns the random numbers with this name. Drawing from one stream does not change any other.
  Random& stream(const std::string& name) { return streams.try_emplace(name, digest_of(name, seed)).first->second; }

  Time now() const { return time; }
  Time wall_offset(const Process& process) const {
    return epoch - kStart + (process.clock ? process.clock->offset : 0);
  }
  // Returns the time on the monotonic clock at which a deadline passes, unless the wall clock is set before.
  Time when(const Deadline& deadline, const Process& process) const {
    return deadline.is_wall && deadline.time < kNever ? deadline.time - wall_offset(process) : deadline.time;
  }
};

// namespaces/containers.cpp
// Finds out to which PID namespace a new thread belongs.
void note_namespace(Thread& thread, const Thread* parent);
// These translate between threads and the IDs that a program uses. The results for unknown ones are null and 0.
const Thread* thread_known_to(const World& world, const Thread& viewer, pid_t id);
pid_t id_known_to(const Thread& viewer, const Thread& thread, bool of_process = false);
// The kernel keeps an init from exiting until all other processes of its namespace have been reaped, which the
// supervisor could not do while it waits for the init. This kills them in advance, and returns whether they are gone.
bool empty_namespace(World& world, const Process& init);
// Returns whether a signal would end the thread's process, if only that were not an init that is traced. The thread
// would repeat the instruction forever.
bool is_crash_of_init(const Thread& thread, int signal);

// scheduling/scheduler.cpp
void run_until_root_exits(World& world);
// Runs the threads of gong's disks until all of them wait. That takes no time, and leaves no trace.
void serve_disks(World& world);
// Lets a thread run after the time that waking up takes.
void wake(World& world, Thread& thread);

// tracing.cpp
void start_root(World& world, char** command);
// Runs a thread until it blocks, ends, or comes to a call at which another thread may run.
void run_thread(World& world, Thread& thread);

// processes/processes.cpp
Thread& add_thread(World& world, pid_t id, const Thread* parent);
void prepare_program(World& world, Thread& thread);
// Lets all threads that are exiting or were killed end, one after the other.
void reap_dying(World& world);
// Wakes the threads that have pending signals, or only looks at the thread `only`.
void notice_signals(World& world, pid_t only = 0);
// Wakes the threads that wait for a child to change its state.
void notice_children(World& world);
// Notes that a thread has entered a group-stop. The other threads of its process stay where they are.
void stop_process(World& world, const Thread& thread, int signal);

// processes/fatal_signals.cpp
// Remembers the sender of a signal at which a thread has stopped.
void note_delivery(const World& world, const Thread& thread, int signal);
void note_fatal_signal(const World& world, const Process& process, int signal);

// calls.cpp
// Returns words such as `ioctl on /dev/pts/0`.
std::string describe_current_call(const Thread& thread);

// scheduling/watchdog.cpp
// A real disk may be slow, and the supervisor cannot tell its waits from others that no signal interrupts.
constexpr int kPatienceWithDisks = 6;
void start_watchdog();
// Makes the watchdog look at the running thread at once. A signal handler may call this.
void alert_watchdog();
// Makes the watchdog look often for a while.
void hurry_watchdog();
Time real_time();
Refusal unknown_wait(const Thread& thread);
// Returns the signal with which the user has asked the run to end since the last call, or 0.
int take_stop_request();
// Waits for a change of the thread `id`, or of any thread if that is -1. Returns its ID, or 0 at a tick or an alert.
pid_t await_change_or_alert(pid_t id, int& status);
// What a thread may do before its next stop: nothing, also wait for a device, or also spin.
enum class Waiting { kForStop, kForKernel, kForProgram };
// Waits for such a change while `running` runs. Returns the ID, or 0 if `running` waits for a device.
pid_t await_change(World& world, Thread& running, pid_t id, int& status, Waiting waiting = Waiting::kForStop);

// scheduling/spinning.cpp
// Interrupts the running thread if it has run for long without a stop.
void watch_for_spin(World& world, Thread& thread);
// Adds to the time for which a thread has been in a busy loop.
void note_spin(World& world, Thread& thread, Time time);
// Examines a suspected thread, and returns whether it must let the others run. It may come to another stop instead.
bool preempt(World& world, Thread& thread);

// machine/processors.cpp
void show_one_processor();

// files/devices.cpp
void add_device(World& world, const std::shared_ptr<Process>& server, int descriptor);
// Must be called before a thread is resumed.
void forget_requests(World& world);
bool waits_for_device(World& world, const Thread& running);
// Returns whether a read of the device would not wait, which is also the case after it has been unmounted.
bool has_requests(const Device& device);
// Wakes the threads of gong's disks for which a request has come.
void announce_requests(World& world);
void leave_in_kernel(World& world, Thread& thread);
void settle_threads_in_kernel(World& world);

// machine/clocks.cpp
void create_vdso(World& world);
// Maps gong's vDSO into a program that has just been loaded, and returns its address.
uint64_t attach_vdso(World& world, Thread& thread);
NodeClock* open_node_clock(World& world, const std::string& path);

// machine/timers.cpp
Time next_timer(const World& world);
void fire_timers(World& world);

// scheduling/futexes.cpp
// Does for the emulated futexes what the kernel does when a thread has ended.
void wake_abandoned_futexes(World& world);

// namespaces/sandbox.cpp and network/network.cpp
// Explains that the machine has denied the last system call, and how to allow it.
Refusal forbidden(const std::string& what);
// Returns only in the first process of new namespaces. The original process waits for it, and exits as it does.
void enter_sandbox(const std::string& directory, const std::string& mount_point, bool is_real_time);
// Applies to all namespaces that are configured afterwards. In real time, programs may need the kernel's timeouts.
void use_long_tcp_timeouts();
void configure_network();

}  // namespace gong
