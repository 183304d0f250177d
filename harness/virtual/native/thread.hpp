// The supervisor's record of a traced thread, its process and its current system call.
#pragma once

#include <poll.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "arguments.hpp"
#include "files/files.hpp"
#include "processes/descriptor_table.hpp"
#include "processor/processor.hpp"

namespace gong {

// A moment on the monotonic clock, or on the wall clock of a process, which a fault may set in the meantime.
struct Deadline {
  Time time = kNever;
  bool is_wall = false;
};

struct LockStall {
  Time start, end;
  char place[240];
};

// How the threads of a node stall at locks; see scheduling/lock_stalls.cpp.
struct LockStalls {
  uint64_t injection;     // the seed that chooses the places, or 0 while the fault is not in place
  Time longest;           // of the stalls
  Time longest_gap;       // between the start of a stall and the time from which the next may begin
  int64_t at_functions;   // whether the sites are entries of functions instead of atomic instructions
  Time quiet_until;       // no stall begins before this time
  uint64_t count;         // how many have begun
  LockStall latest[128];  // a ring
};

// The file through which gong sets the wall clock of a node and starves its threads; see
// gong.harness.cluster.clocks.offsets.
struct NodeClock {
  Time offset;
  int64_t was_read;
  int64_t stall_one_in;  // a thread stalls at one in so many calls; 0 also ends the stalls that have begun
  Time stall_max;        // if this is 0, only one thread stalls, and without a limit
  int64_t stalls;        // how many have begun
  LockStalls lock_stalls;
};

struct Breakpoints;
struct IpcNamespace;

// A PID namespace below that of the run.
struct PidNamespace {
  std::shared_ptr<PidNamespace> parent;
  size_t depth;                  // how many IDs each of its threads has
  std::vector<pid_t> entered{};  // the further processes whose parents are outside it
};

// Who has caused a signal.
enum class Sender { kGong, kItself, kOtherProcess };

struct Process {
  pid_t id = 0, own_id = 0;    // in the run's namespace, and in its own
  Descriptor handle;           // a pidfd
  NodeClock* clock = nullptr;  // none if the process has the true time
  std::string routes;          // the directory that says which proxies its connections go through, if any
  Time cpu_time = 0;           // the sum of the costs of its calls
  bool is_stopped = false;     // by SIGSTOP
  int unreported_stop = 0;     // the signal of a stop that the kernel cannot report to the parent
  Random random;               // the source of its random bytes
  Random offspring;            // the source of the streams of its threads and children
  std::string node;            // the name of the node to which it belongs, if any
  uint64_t vdso_code = 0;      // where it has mapped `vdso_code()`
  SignalAction fault_action;   // of SIGSEGV

  std::string program;            // the name that the kernel gave it at its last `execve`
  std::string signals_file;       // where a fatal signal is recorded, if it belongs to a node
  std::map<int, Sender> senders;  // of the last signal with each number that was delivered to it

  std::shared_ptr<PidNamespace> space, space_of_children;
  std::shared_ptr<IpcNamespace> ipc;
  DescriptorTable descriptors;
  std::shared_ptr<Breakpoints> breakpoints;  // none unless a fault has stalled its node at locks
  uint64_t loaded_during = 0;                // the injection of that fault during which its program was loaded
  bool has_spun = false;
  bool is_disk = false;               // it serves one of gong's disks; see `serve_disks`
  bool is_setting_up = false;         // its calls on files depend on the machine, and must not change the schedule
  bool has_signal_driven_io = false;  // its node has asked a descriptor to send signals

  bool is_init() const { return space && own_id == 1; }
  // Returns a copy of one of the process's descriptors, which is invalid if the process has no such descriptor.
  Descriptor copy_descriptor(int number) const;
};

// A descriptor for which a call waits.
struct Watched {
  Descriptor copy;
  short events;
};

struct FutexWait {
  uint64_t address;
  uint32_t value;
  uint32_t bits;
  bool is_private;
  uint64_t turn;  // waiters are woken in the order of their arrival
  bool is_woken = false;
  bool is_for_lock = false;  // the thread waits to be made the owner of a priority-inheriting futex
};

// A wait for another thread to open a named pipe.
struct PipeWait {
  FileId pipe;
  int access;                             // O_RDONLY, O_WRONLY or O_RDWR
  std::shared_ptr<Descriptor> both_ends;  // is set when that thread has come
};

// A wait in F_SETLKW for a range of bytes.
struct LockWait {
  FileId file;
  off_t first, last;
  bool is_exclusive;
};

// What a descriptor refers to. Only a stream (a socket, a pipe, an eventfd and the like) and /dev/fuse are waited for.
enum class FileKind { kStream, kFuseDevice, kTerminal, kRandomDevice, kProc, kStored, kOther };

struct CallType;

// A system call, from the thread's first arrival at it until it returns. The kernel may restart it in between.
struct Call {
  const CallType* type = nullptr;
  Registers registers;               // as the program has set them
  std::optional<Deadline> deadline;  // is set when the timeout is first read
  Time began = 0;
  bool was_attempted = false;     // the kernel has found that it would block
  bool has_news = false;          // only the kernel can tell what has changed: a signal has come, or a child has ended
  bool is_restarting = false;     // the thread's next call is this one again, unless a signal handler runs first
  std::optional<bool> may_block;  // see the function with this name
  uint64_t signals_seen = 0;      // by `notice_signals_of_descriptors`
  FileKind file = FileKind::kStream;
  std::vector<FileName> names;       // of the files in `CallType::files`
  std::optional<FileStatus> status;  // of the first file, if it exists
  size_t transferred = 0;            // the bytes that earlier attempts have read or written
  std::optional<FutexWait> futex;
  std::optional<PipeWait> pipe;
  std::optional<LockWait> lock;
  // Is set during an attempt, and turns the kernel's result into that for the program.
  std::function<long(long)> finish;
  // Is called if a signal handler ends the call. It may return another result than EINTR.
  std::function<std::optional<long>()> on_interruption;

  // These return an argument; arguments.hpp names the indexes.
  uint64_t operator[](int index) const { return registers.argument(index); }
  int integer(int index) const { return static_cast<int>(registers.argument(index)); }
};

// What the supervisor has seen of a thread since its last call that was not a poll or a read of the clock.
struct Spin {
  struct BusySince {
    Time cpu_time, virtual_time;
  };
  struct Examination {
    Time cpu_time, delay;
  };
  std::optional<BusySince> busy_since;     // when the watchdog first saw the thread run
  std::optional<Examination> examination;  // the next one, unless the thread stops before
  bool is_suspected = false;            // the watchdog has interrupted the thread, or it was spinning in its last turn
  Time overrun = 0;                     // its CPU time, if that is a reason to preempt it
  Time began = kNever;                  // when it was first preempted
  std::optional<uint64_t> signal_mask;  // is restored when the thread is resumed
};

// A thread that has polled this often in a row is slowed down, so that waiting for a second does not take hours.
constexpr int kSpinsAtFullSpeed = 50;

// The status of a thread that PTRACE_INTERRUPT has stopped.
constexpr int kInterrupted = PTRACE_EVENT_STOP << 16 | W_STOPCODE(SIGTRAP);
// The signal in the status of a thread that PTRACE_SYSCALL has stopped.
constexpr int kCallBoundary = SIGTRAP | 0x80;

constexpr uint64_t signal_bit(int signal) { return uint64_t{1} << (signal - 1); }

struct Thread {
  // Where the thread has stopped. A thread that is not running is always in a ptrace stop, except `kInKernel`.
  enum class Place { kAtCall, kElsewhere, kInKernel, kGone };
  // How far a thread of CPython that has stalled at a lock is with handing over the global lock.
  enum class HandOver { kNone, kExpected, kBegun };

  pid_t id = 0, own_id = 0;  // in the run's namespace, and in its own
  std::shared_ptr<Process> process;
  Place place = Place::kElsewhere;
  std::optional<int> unhandled_status;  // of a stop that the supervisor has waited for, but not yet acted on
  Call call;
  bool may_have_signals = true;
  std::optional<Credentials> pretended;
  std::string file_system_type;                             // of its last `fsopen`
  mutable std::pair<pid_t, Descriptor> descriptors{0, -1};  // /proc/ID/fd, which is slow to look up, with that ID

  // The thread runs again at `ready_at`. A blocked thread also runs after its deadline, or if a descriptor is ready.
  Time ready_at = 0;
  Time stall = 0;           // is added to `ready_at` for as long as a fault starves the node
  bool must_stall = false;  // it has stopped at its call only in order to stall
  bool ends_turn = false;   // it has just begun to stall at a breakpoint
  Time stalled_at = 0;      // the start of its last such stall
  bool is_client = false;   // it runs a client, or descends from a thread that did
  Time client_stall_end = 0;
  HandOver hand_over = HandOver::kNone;
  mutable uint64_t python_state = 0;  // where its PyThreadState was last found
  bool is_blocked = false;
  Time latency = 0;  // how long after its deadline it runs
  std::vector<Watched> watched;
  pid_t vfork_child = 0;            // the thread cannot run until this child has called `execve` or has ended
  int spins = 0;                    // the number of calls in a row that only looked for something to do
  Time spun = 0;                    // how long it has been in a busy loop, since it last waited
  Time awake_since = kNever;        // the end of that wait
  int slow_reads = 0;               // how many of its next reads of the clock are system calls
  int sleeps = 0;                   // how often it was left in the kernel since its last call
  mutable std::string known_sleep;  // its context switches, when it was last found to wait for gong's disk
  bool awaits_namespace = false;    // it is the last thread of an init, and is about to exit
  bool is_stepping = false;         // it stops by itself after one instruction
  Spin spin;
  Random timing;                    // decides its costs and latencies, and with them the order of the threads
  mutable Descriptor wait_channel;  // /proc/ID/wchan, once it was needed
  Descriptor current_call;          // /proc/ID/syscall, likewise

  Registers registers() const;
  void set_registers(const Registers& registers) const;
  // Runs to the next start or end of a system call. Signals that arrive on the way are sent again.
  void run_to_call_boundary();
  // Returns the pending signals of the thread and of its process, as a mask with bit 0 for signal 1.
  uint64_t pending_signals() const;
  uint64_t signal_mask() const;
  void set_signal_mask(uint64_t mask) const;
  bool has_handler(int signal) const;
  // These open and read a file of /proc/ID.
  Descriptor open_proc(std::string_view name) const;
  std::string proc(std::string_view name) const { return read_all(open_proc(name)); }
  // Returns a field of /proc/ID/stat by its number in proc(5), from 3.
  std::string stat_field(size_t number) const;
  // Returns words such as `process 12 (etcd --name n1)`.
  std::string describe() const;
  // Returns words such as ` on /dev/pts/0`, or "" if the process has no such descriptor.
  std::string on_file(int descriptor) const;

  // Returns as many of the bytes as are mapped.
  std::string read_bytes(uint64_t address, size_t size) const;
  bool write_bytes(uint64_t address, std::string_view bytes) const;

  template <typename Value>
  std::optional<Value> read(uint64_t address) const {
    const std::string bytes = read_bytes(address, sizeof(Value));
    if (bytes.size() != sizeof(Value)) return std::nullopt;
    Value value;
    std::memcpy(&value, bytes.data(), sizeof value);
    return value;
  }

  // Returns the result of a call whose output is this value: 0, or -EFAULT.
  template <typename Value>
  long write(uint64_t address, const Value& value) const {
    return write_bytes(address, {reinterpret_cast<const char*>(&value), sizeof value}) ? 0 : -EFAULT;
  }
};

// Makes a thread, which has stopped outside a system call or at the end of one, execute a call. Returns its result.
long inject_call(Thread& thread, long number, std::initializer_list<uint64_t> arguments);

}  // namespace gong
