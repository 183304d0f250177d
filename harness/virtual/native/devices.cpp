// Threads that wait in the kernel for a FUSE file system, whose server is itself a process of the run.
//
// Any access to a file can do that, even a page fault, so such waits cannot be emulated. The supervisor notices that
// the running thread has fallen asleep, asks the kernel to stop it as soon as it wakes up, and runs other threads.
// After each turn it waits until every such thread has either stopped or is asleep again.
#include <sys/ptrace.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include <algorithm>
#include <span>

#include "world.hpp"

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
    "chmod_common",   "chown_common"};
constexpr std::string_view kPageWaits[] = {"folio_", "wait_on_page", "lock_page"};

constexpr Time kPause = 100 * kMicrosecond;
// When no request is pending, a new one ends the pause. Setting a timer before the kernel's next tick would be slow.
constexpr Time kLongPause = 20 * kMillisecond;
// A wait that nothing else explains is taken to depend on a device after this much real time.
constexpr Time kRealDiskTime = 200 * kMillisecond;

bool mentions(const std::string& function, std::span<const std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return function.find(part) != std::string::npos; });
}

bool is_in_kernel(const std::unique_ptr<Thread>& thread) { return thread->place == Thread::Place::kInKernel; }

// Returns a descriptor that is readable after a thread has stopped.
int stop_notifications() {
  static const int descriptor = [] {
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    sigprocmask(SIG_BLOCK, &child, nullptr);
    return check(signalfd(-1, &child, SFD_NONBLOCK | SFD_CLOEXEC), "create a signalfd");
  }();
  return descriptor;
}

}  // namespace

void note_requests(World& world) {
  world.unexplained_sleep = 0;
  if (world.devices.empty()) return;
  stop_notifications();  // they must begin before the thread can stop
  std::vector<pollfd> states;
  for (const Device& device : world.devices) states.push_back({*device.copy, POLLIN, 0});
  while (poll(states.data(), states.size(), 0) < 0) check(errno == EINTR ? 0 : -1, "poll");
  for (size_t index = 0; index < states.size(); ++index) world.devices[index].had_requests = states[index].revents != 0;
}

pid_t await_change_or_sleep(World& world, const Thread& running, pid_t id, int& status) {
  std::vector<pollfd> events{{stop_notifications(), POLLIN, 0}};
  bool is_device_busy = false, has_new_request = false;
  for (const Device& device : world.devices) {
    if (!device.had_requests) events.push_back({*device.copy, POLLIN, 0});
    is_device_busy |= device.had_requests;
  }
  const bool has_company = std::ranges::any_of(world.threads, is_in_kernel);
  for (bool may_sleep = false;;) {
    if (const pid_t changed = waitpid(id, &status, __WALL | WNOHANG)) return changed;
    if (may_sleep) {
      const std::string function = running.proc("wchan");
      const bool is_lock = mentions(function, kLockWaits), is_page = mentions(function, kPageWaits);
      if (mentions(function, kRequestWaits) || (is_lock && has_company) || (is_page && has_new_request)) return 0;
      world.unexplained_sleep = is_lock || is_page ? world.unexplained_sleep + kPause : 0;
      if (world.unexplained_sleep >= kRealDiskTime && (is_device_busy || has_company)) return 0;
    }
    const timespec pause{0, is_device_busy || has_company || has_new_request ? kPause : kLongPause};
    if (ppoll(events.data(), events.size(), &pause, nullptr) < 0) return -1;
    signalfd_siginfo notification;
    may_sleep = events[0].revents == 0 || read(events[0].fd, &notification, sizeof notification) < 0;
    for (size_t index = 1; index < events.size(); ++index) {
      has_new_request |= (events[index].revents & POLLIN) != 0;
      if (events[index].revents != 0) events[index].fd = -1;  // it would end every further wait at once
    }
  }
}

void leave_in_kernel(World& world, Thread& thread) {
  world.trace.log(world.now(), thread, "sleep_in_kernel");
  thread.place = Thread::Place::kInKernel;
  ptrace(PTRACE_INTERRUPT, thread.id, 0, 0);
}

void settle_threads_in_kernel(World& world) {
  // A thread that goes on may release a lock for which an earlier one waits.
  for (bool has_moved = true; std::exchange(has_moved, false);) {
    for (const auto& thread : world.threads) {
      for (Time waited = 0; is_in_kernel(thread); waited += kPause, has_moved = true) {
        int status;
        if (check(waitpid(thread->id, &status, __WALL | WNOHANG), "wait for a thread") > 0) {
          thread->place = Thread::Place::kElsewhere;
          // Another thread has already reported a group-stop, which is over by the time that this one runs.
          const bool is_group_stop = status >> 16 == PTRACE_EVENT_STOP;
          thread->unhandled_status = is_group_stop ? PTRACE_EVENT_STOP << 16 | W_STOPCODE(SIGTRAP) : status;
          thread->ready_at = world.now();
          continue;
        }
        // Any other sleep ends by itself, at a moment that the schedule must not depend on.
        const std::string function = thread->proc("wchan");
        if (mentions(function, kRequestWaits) || mentions(function, kLockWaits) || mentions(function, kPageWaits))
          break;
        if (waited >= world.patience) throw unknown_wait(*thread);
        usleep(kPause / kMicrosecond);
      }
    }
  }
}

}  // namespace gong
