// Threads that wait in the kernel for a FUSE file system, whose server is itself a process of the run.
//
// Any access to a file can do that, even a page fault, so such waits cannot be emulated. The supervisor notices that
// the running thread has fallen asleep, asks the kernel to stop it as soon as it wakes up, and runs other threads.
// After each turn it waits until every such thread has either stopped or is asleep again.
// A device announces each request with SIGIO, so a file system that is not used costs nothing.
//
// Whether an access needs a request depends on the pages, names and attributes that the kernel has evicted. The
// schedule must therefore not depend on requests. gong's disk responds within the turn of its caller, and other threads
// run first only if a fault delays the response.
//
// An eviction can still change a run during a read error, while a fault holds a call on the same file or directory, for
// a write that starts within an evicted page, and for `sendfile`. If a real disk takes more than half a second, the
// supervisor can also mistake that for a wait for gong's disk, except at a page fault in a process that has mapped no
// file of that disk.
#include <sys/ptrace.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdio>
#include <span>

#include "calls.hpp"

namespace gong {
namespace {

// Parts of the names of the kernel's functions in which a thread sleeps. In the first, it waits for a response. In the
// others, it waits for a lock or a page, which may depend on a response but also on a real disk.
constexpr std::string_view kRequestWaits[] = {"request_wait_answer", "fuse_"};
// Newer kernels do not name "rwsem", but the function that wants the lock of a directory or a file.
constexpr std::string_view kLockWaits[] = {
    "rwsem",          "d_alloc_parallel", "filename_",   "path_openat", "open_last_lookups", "lookup_open",
    "lookup_slow",    "walk_component",   "iterate_dir", "start_dirop", "start_creating",    "start_removing",
    "start_renaming", "lock_rename",      "lock_two_",   "do_unlinkat", "do_rmdir",          "do_renameat",
    "vfs_unlink",     "vfs_rmdir",        "vfs_rename",  "vfs_link",    "vfs_utimes",        "do_truncate",
    "chmod_common",   "chown_common",     "fdget_pos"};
constexpr std::string_view kPageWaits[] = {"folio_", "wait_on_page", "lock_page"};

constexpr Time kPause = 20 * kMicrosecond;
// A real disk may be busy with other work, so a wait is not put down to it for longer than this.
constexpr Time kRealDiskTime = 500 * kMillisecond;
// This is how long the kernel may take to wake a thread after a real disk has completed its request.
constexpr Time kWakeUpTime = 200 * kMicrosecond;
// Another kernel may have other names. A function is taken for a lock if a thread sleeps in it for this long, while
// another thread waits for a device.
constexpr Time kUnknownLockTime = 5 * kSecond;
std::set<std::string> learned_lock_waits;

volatile sig_atomic_t has_new_request = 0;          // since the running thread was resumed
volatile sig_atomic_t has_unannounced_request = 0;  // since the last call of `announce_requests`

bool mentions(const std::string& function, std::span<const std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return function.find(part) != std::string::npos; });
}

bool is_lock_wait(const std::string& function) {
  return mentions(function, kLockWaits) || learned_lock_waits.contains(function);
}

bool is_in_kernel(const std::unique_ptr<Thread>& thread) { return thread->place == Thread::Place::kInKernel; }

// Returns the function of the kernel in which a thread sleeps, or "0".
std::string sleeps_in(const Thread& thread) {
  if (!thread.wait_channel) thread.wait_channel = thread.open_proc("wchan");
  char name[128];
  return std::string(name, std::max<ssize_t>(0, pread(*thread.wait_channel, name, sizeof name, 0)));
}

bool is_real_disk_busy() {
  for (const std::string& line : split(read_file("/proc/diskstats"), '\n')) {
    unsigned in_flight = 0;
    std::sscanf(line.c_str(), "%*u %*u %*s %*u %*u %*u %*u %*u %*u %*u %*u %u", &in_flight);
    if (in_flight > 0) return true;
  }
  return false;
}

bool maps_file_of_disk(const Files& files, const Thread& thread) {
  return std::ranges::any_of(split(thread.proc("maps"), '\n'), [&](const std::string& line) {
    unsigned major = 0, minor = 0;
    std::sscanf(line.c_str(), "%*s %*s %*s %x:%x", &major, &minor);
    const auto disk = files.disks.find(makedev(major, minor));
    return disk != files.disks.end() && disk->second != 0;
  });
}

// The result changes whenever the thread has run.
std::string context_switches(const Thread& thread) {
  const std::string status = thread.proc("status");
  return status.substr(std::min(status.find("voluntary_ctxt_switches"), status.size()));
}

// Returns false if a sleep in `function` ends by itself, because it waits for a real disk. Whether a thread does that
// depends on the kernel's cache, so the other threads must not run in the meantime.
bool outlasts_real_disks(const World& world, const Thread& thread, const std::string& function) {
  const Call& call = thread.call;
  // gong's disk waits for itself only when it tells the kernel to drop a file from the cache. Its calls on backing
  // files do not stop, so during those `call` is still the read of the request.
  const bool is_notification = call.file == FileKind::kFuseDevice && call.type->cost == Cost::kSend;
  if (thread.process->is_disk && !is_notification) return false;
  const long number = std::atol(thread.proc("syscall").c_str());
  const bool is_call_on_disk = call.status && call.status->is_on_disk && number == call.registers.number();
  if (is_call_on_disk && is_lock_wait(function)) return true;
  const std::string switches = context_switches(thread);
  if (switches == thread.known_sleep) return true;
  // A thread that exits is in no call either, but has no maps any more.
  const bool is_page_fault = number == -1 && !is_lock_wait(function) && !thread.proc("statm").starts_with("0 ");
  if (is_page_fault && !maps_file_of_disk(world.files, thread)) return false;
  for (const Time began = real_time();;) {
    const bool is_explained = is_real_disk_busy() && real_time() - began < kRealDiskTime;
    usleep(kWakeUpTime / kMicrosecond);
    if (sleeps_in(thread) != function || context_switches(thread) != switches) return false;
    if (!is_explained) break;
  }
  thread.known_sleep = switches;
  return true;
}

}  // namespace

void add_device(World& world, const std::shared_ptr<Process>& server, int descriptor) {
  struct sigaction action{};
  action.sa_handler = [](int) {
    has_new_request = 1;
    has_unannounced_request = 1;
    alert_watchdog();
  };
  sigaction(SIGIO, &action, nullptr);
  Descriptor copy = server->copy_descriptor(descriptor);
  check(fcntl(*copy, F_SETOWN, getpid()), "watch a file system");
  check(fcntl(*copy, F_SETFL, fcntl(*copy, F_GETFL) | O_ASYNC), "watch a file system");
  world.devices.push_back({server, descriptor, std::move(copy)});
  server->is_disk = server->node.empty();
}

bool has_requests(const Device& device) {
  pollfd state{*device.copy, POLLIN, 0};
  return poll(&state, 1, 0) > 0;
}

void announce_requests(World& world) {
  if (!has_unannounced_request) return;
  has_unannounced_request = 0;
  for (const Device& device : world.devices) {
    if (!device.server->is_disk || !has_requests(device)) continue;
    for (const auto& thread : world.threads) {
      if (thread->process == device.server && thread->call.file == FileKind::kFuseDevice) wake(world, *thread);
    }
  }
}

void forget_requests(World& world) {
  has_new_request = 0;
  world.asleep_since = kNever;
}

bool waits_for_device(World& world, const Thread& running) {
  if (world.devices.empty()) return false;
  std::string function = sleeps_in(running);
  if (has_new_request && function == "0") {  // the signal can arrive before the thread has left the run queue
    hurry_watchdog();
    usleep(kPause / kMicrosecond);
    function = sleeps_in(running);
  }
  if (mentions(function, kRequestWaits)) return true;
  const bool is_lock = is_lock_wait(function), is_page = mentions(function, kPageWaits);
  const bool has_company = std::ranges::any_of(world.threads, is_in_kernel);
  world.asleep_since = function != "0" ? std::min(world.asleep_since, real_time()) : kNever;
  const Time asleep = real_time() - world.asleep_since;
  if (asleep >= kUnknownLockTime && has_company && running.stat_field(3) == "D") learned_lock_waits.insert(function);
  if (!is_lock && !is_page) return false;
  const bool may_be_for_device = has_company || (is_page && has_new_request) ||
                                 (asleep >= kRealDiskTime && std::ranges::any_of(world.devices, has_requests));
  return may_be_for_device && outlasts_real_disks(world, running, function);
}

void leave_in_kernel(World& world, Thread& thread) {
  world.trace.log(world.now(), thread, "sleep_in_kernel");
  thread.place = Thread::Place::kInKernel;
  thread.spin.is_suspected = false;
  if (thread.is_stepping) return;
  ++thread.sleeps;
  ptrace(PTRACE_INTERRUPT, thread.id, 0, 0);
}

void settle_threads_in_kernel(World& world) {
  // A thread that goes on may release a lock for which an earlier one waits.
  for (bool has_moved = true; std::exchange(has_moved, false);) {
    for (const auto& thread : world.threads) {
      for (Time began = kNever; is_in_kernel(thread); has_moved = true) {
        hurry_watchdog();  // no signal announces a wait for a lock, by this thread or by the next one that runs
        // Any other sleep ends by itself, at a moment that the schedule must not depend on.
        const std::string function = sleeps_in(*thread);
        if (mentions(function, kRequestWaits)) break;
        const bool may_be_for_device = is_lock_wait(function) || mentions(function, kPageWaits);
        if (may_be_for_device && outlasts_real_disks(world, *thread, function)) break;
        int status;
        if (await_change_or_alert(thread->id, status) == 0) {
          began = std::min(began, real_time());
          if (real_time() - began >= world.patience * kPatienceWithDisks) throw unknown_wait(*thread);
          continue;
        }
        thread->place = Thread::Place::kElsewhere;
        // Another thread has already reported a group-stop, which is over by the time that this one runs.
        const bool is_group_stop = status >> 16 == PTRACE_EVENT_STOP;
        thread->unhandled_status = is_group_stop ? kInterrupted : status;
        thread->ready_at = world.now();
      }
    }
  }
}

}  // namespace gong
