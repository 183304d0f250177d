// The system calls at which threads stop, and what the supervisor can do with such a call.
#pragma once

#include <sys/socket.h>
#include <sys/uio.h>

#include <ctime>
#include <span>

#include "world.hpp"

namespace gong {

// What becomes of a call. A handler decides this each time that the thread is scheduled at the call.
struct Action {
  enum class Kind { kProceed, kReturn, kBlock, kAttempt };
  Kind kind;
  long result = 0;
  Time retry_at = kNever;
  std::optional<Registers> registers{};
  std::function<long(long)> finish{};
};

// The kernel executes the call, which must not block, and the thread runs on.
inline Action proceed() { return {Action::Kind::kProceed}; }

// The kernel does not see the call.
inline Action respond(long result) { return {Action::Kind::kReturn, result}; }

// The thread stays at the call until its deadline, until one of its watched descriptors is ready, until a signal
// arrives, or until `retry_at`. The handler then decides again.
inline Action block(Time retry_at = kNever) { return {Action::Kind::kBlock, 0, retry_at}; }

// The kernel executes the call, or a variant with other registers, as if a signal were pending. A call that would block
// therefore returns at once. The kernel then delivers any real signals and restarts the call, and the handler decides
// again. `finish` sees the result first, and returns the result for the program.
inline Action attempt(std::optional<Registers> registers = {}, std::function<long(long)> finish = {}) {
  return {Action::Kind::kAttempt, 0, kNever, registers, std::move(finish)};
}

// The kernel's internal results for an interrupted call. After a signal handler, the first restarts the call if the
// handler has SA_RESTART, and the second makes it fail with EINTR. Without a handler, both restart it.
constexpr long kRestartIfAllowed = -512;
constexpr long kRestartUnlessHandled = -514;
constexpr long kRestartAlways = -513;
constexpr long kRestartWithSavedState = -516;

inline bool would_block(long result) {
  return result == -EINTR || (result <= kRestartIfAllowed && result >= kRestartWithSavedState);
}

using Handler = Action(World&, Thread&);

// What a call costs in virtual time; see `cost_of`.
enum class Cost {
  kFree,     // no time passes, and no other thread runs
  kCall,     // an ordinary call
  kSpin,     // a call with which a thread may be polling
  kFile,     // kCall for one of the run's own files, and kFree for other files
  kReceive,  // kCall for a socket or a pipe, and kFile for a file
  kSend,     // a message for a socket or a pipe, and kFile for a file
  kSync,
};

// The indexes of the arguments with which a call names a file. Those that it lacks are -1.
struct FileArgument {
  int directory, path;
  bool follows_link;  // unless the flags say otherwise
  int flags = -1;
};

struct CallType {
  long number;
  std::string_view name;
  Handler* handler;
  Cost cost;
  std::vector<uint32_t> commands{};  // if there are any, the thread stops only if an argument is one of them
  int command_index = 1;             // which argument that is
  std::vector<FileArgument> files{};
};

#define CALL(name, ...) {SYS_##name, #name, __VA_ARGS__}

// calls.cpp
const CallType* find_call_type(long number);
// Makes this process and its descendants stop at the calls of the table.
void install_filter();
// Does so for other calls. The missing ones fail with ENOSYS, and `foreign` decides those of other architectures.
void install_filter(const std::vector<CallType>& types, std::span<const long> missing, uint32_t foreign);

// scheduling/client_stalls.cpp
constexpr int kClientStalls = 0x676f6e63;  // an option of `prctl`
Action control_client_stalls(World& world, Thread& thread);
// May stall a thread that a descriptor is about to wake.
void stall_if_client(World& world, Thread& thread);

// scheduling/scheduler.cpp
Time cost_of(Thread& thread, Cost cost);
bool is_starved(const Process& process);

// machine/clocks.cpp
bool is_wall_clock(int clock);
bool is_cpu_clock(int clock);
// Returns a `timespec` or a `timeval` in nanoseconds, or a negative error number.
Time read_timespec(const Thread& thread, uint64_t address);
Time read_timeval(const Thread& thread, uint64_t address);
Time to_time(int64_t seconds, int64_t fraction, Time unit);
timespec to_timespec(Time time);
timeval to_timeval(Time time);
Deadline after(const World& world, Time duration);
Time time_left(const World& world, const Thread& thread);
inline bool has_expired(const World& world, const Thread& thread) { return time_left(world, thread) == 0; }
Handler on_clock_gettime, on_gettimeofday, on_time, on_set_clock, on_adjtimex, on_ipc_status;

// scheduling/waits.cpp
// Lets the kernel deliver pending signals to a thread whose wait is emulated. `result` is one of those above.
Action deliver_signals(const Call& call, long result);
// Adds a descriptor to those for which the thread waits. Returns false if the process has no such descriptor.
bool watch(Thread& thread, int descriptor, short events);
bool is_any_ready(const Thread& thread);
Action block_and_retry(const World& world, const Call& call);
Handler on_sleep, on_epoll_wait, on_poll, on_select, on_signal_wait, on_child_wait, on_lock_wait;

// files/files.cpp
std::vector<CallType> file_calls();
// These look at the files of a new call, set `Call::file`, and return what the call costs.
Cost inspect_descriptor(World& world, Thread& thread);
Cost inspect_names(World& world, Thread& thread);
// Returns the first file that a call names, which other threads may have replaced since the call began.
const std::optional<FileStatus>& named_file(World& world, Thread& thread);
// Attempts a call that creates a file under this name, and gives the file its virtual times.
Action create_file(World& world, Thread& thread, const FileName& name);
Handler on_read, on_file_read, on_file_write, on_sendfile;

// files/status.cpp
Handler on_stat;

// files/listings.cpp
Handler on_list_directory;

// files/watches.cpp
std::vector<CallType> watch_calls();

// namespaces/ipc_namespaces.cpp
Handler on_unshare, on_ipc_get;

// files/mounts.cpp
std::vector<CallType> mount_calls();

// namespaces/users.cpp
std::vector<CallType> user_calls();
// Changes pretended credentials as `execve` would.
void renew_credentials(Credentials& own);
// Returns the owner that a pretended user sees on the first file of its call.
Owner pretended_owner(World& world, const Thread& thread, const FileStatus& file);
Handler pretend_chown;
// Returns the value of SO_PEERCRED, or nothing if that is the kernel's.
std::optional<ucred> pretended_peer(const World& world, const Thread& thread, const Descriptor& socket);
// Rewrites /proc/ID/status.
std::string with_pretended_user(const World& world, const Thread& reader, const std::string& status);

// files/waits.cpp
Action open_named_pipe(World& world, Thread& thread, int flags);
Handler on_file_lock, write_to_terminal;

// network/transfers.cpp
int flags_of(const Call& call);
// Returns false if the descriptor of a transfer has O_NONBLOCK, or if the call has MSG_DONTWAIT.
bool may_block(Thread& thread);
// Returns the rest of the buffer in which a transfer continues, which is empty at the end of the last one.
iovec next_buffer(const Thread& thread);
Handler on_receive, on_send, on_splice;

// scheduling/futexes.cpp
Handler on_futex;

// machine/timers.cpp
Handler on_alarm, on_setitimer, on_getitimer, on_timer_create, on_timer_settime, on_timer_gettime, on_timer_delete,
    on_timerfd_settime, on_timerfd_gettime;

// machine/random_device.cpp
Handler on_map_code;

// processor/instructions.cpp
// Returns whether a SIGSEGV came from a trapped instruction, which it has then emulated.
bool hide_fault(World& world, Thread& thread);
Handler on_fault_action;

// processes/processes.cpp
// Wakes the threads to which a descriptor has sent a signal, such as SIGIO. Returns whether there were any.
bool notice_signals_of_descriptors(World& world);
Handler on_kill, on_set_owner;

// processes/descriptor_table.cpp
// Returns whether the process that a thread has just created uses the same table of descriptors in the kernel.
bool shares_descriptors(const Thread& parent);
Handler on_close, on_close_several;

// network/network.cpp
// Returns the rows of the table for the calls that set up sockets.
std::vector<CallType> network_calls();

// machine/machine.cpp
// The arguments of `read`, or of one of its variants.
struct Read {
  std::vector<iovec> buffers;
  std::optional<size_t> offset;  // without it, the call uses and advances the position of the file
};
long fill_with_random_bytes(const Thread& thread, uint64_t address, size_t size);
Action read_random_bytes(const Thread& thread, const Read& read);
Action read_proc_file(World& world, Thread& thread, const Read& read);
Handler on_getrandom, on_getrusage, on_times, on_sysinfo, on_statfs, on_sched_getaffinity, on_getcpu;

}  // namespace gong
