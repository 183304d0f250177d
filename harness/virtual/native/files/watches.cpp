// inotify, without the events that processes outside the run cause.
//
// The kernel does not say who has caused an event. A program therefore gets a socket instead of an inotify descriptor.
// The supervisor keeps the real one, and after each turn passes on the events for files that the run has changed.
#include <sys/inotify.h>

#include "network/sockets.hpp"

namespace gong {
namespace {

// Any process can read the machine's files, and whether the run reads them can depend on a cache.
constexpr uint32_t kReadEvents = IN_OPEN | IN_ACCESS | IN_CLOSE_NOWRITE;
constexpr size_t kBacklogMax = 16384;  // as in the kernel
constexpr int kDiskAttemptsMax = 100;

// The kernel signals each event before the turn that has caused it ends, so most turns need no look at the queues.
volatile sig_atomic_t has_file_events = 0;

void signal_events(const Descriptor& kernel) {
  std::signal(SIGUSR1, [](int) { has_file_events = 1; });
  check(fcntl(*kernel, F_SETSIG, SIGUSR1), "emulate inotify");
  check(fcntl(*kernel, F_SETOWN, getpid()), "emulate inotify");
  check(fcntl(*kernel, F_SETFL, O_NONBLOCK | O_ASYNC), "emulate inotify");
}

// Returns the other end for a new socket. Only a name in a file system reaches into every network namespace.
Descriptor connect_to_supervisor(const Descriptor& theirs) {
  const sockaddr_un name{AF_UNIX, "/dev/shm/.gong-watcher"};
  const auto* address = reinterpret_cast<const sockaddr*>(&name);
  const Descriptor listener = open_socket(AF_UNIX, SOCK_SEQPACKET);
  check(bind(*listener, address, sizeof name), "emulate inotify");
  check(listen(*listener, 1), "emulate inotify");
  check(connect(*theirs, address, sizeof name), "emulate inotify");
  unlink(name.sun_path);
  return Descriptor(check(accept4(*listener, nullptr, nullptr, SOCK_CLOEXEC), "emulate inotify"));
}

bool is_closed(const FileWatcher& watcher) {
  pollfd state{*watcher.channel, 0, 0};
  return poll(&state, 1, 0) > 0;
}

Action on_inotify_init(World& world, Thread& thread) {
  const int flags = thread.call.type->number == SYS_inotify_init1 ? thread.call.integer(arg::inotify_init1::kFlags) : 0;
  if (flags & ~(IN_NONBLOCK | IN_CLOEXEC)) return respond(-EINVAL);
  std::erase_if(world.files.watchers, [](const auto& each) { return is_closed(each.second); });
  Registers registers = thread.call.registers;
  registers.set_number(SYS_socket);
  registers.set_argument(arg::socket::kFamily, AF_UNIX);
  registers.set_argument(arg::socket::kType, SOCK_SEQPACKET | flags);
  registers.set_argument(arg::socket::kProtocol, 0);
  return attempt(registers, [&world, &thread](long result) {
    if (result < 0) return result;
    Descriptor kernel(check(inotify_init1(IN_NONBLOCK | IN_CLOEXEC), "use inotify (fs.inotify.max_user_instances)"));
    signal_events(kernel);
    const Descriptor theirs = thread.process->copy_descriptor(result);
    world.files.watchers[inode_of(theirs)] = {std::move(kernel), connect_to_supervisor(theirs)};
    return result;
  });
}

FileWatcher* watcher_of(World& world, const Thread& thread) {
  const std::optional<FileStatus> socket = look_up(world.files, thread, {thread.call.integer(arg::kDescriptor)});
  if (!socket || socket->id().first != world.files.sockets) return nullptr;
  const auto found = world.files.watchers.find(socket->id().second);
  return found == world.files.watchers.end() ? nullptr : &found->second;
}

long add_watch(World& world, FileWatcher& watcher, const Descriptor& place, uint32_t mask) {
  const std::optional<FileStatus> file = status_of(world.files, *place);
  if (!file) return -ENOENT;
  const FileRecord* record = find_record(world.files, *file);
  // An overlay reports only the accesses that have passed through it.
  const bool is_own =
      file->is_on_disk || world.files.volumes.contains(file->id().first) || (record && record->is_private);
  if (!is_own && (mask & kReadEvents)) mask = (mask & ~kReadEvents) | IN_UNMOUNT;  // a mask must not be empty
  const int number = inotify_add_watch(*watcher.kernel, path_of(place).c_str(), mask & ~IN_DONT_FOLLOW);
  if (number < 0) return -errno;
  if (!is_own) watcher.shared_files[number] = file->id();
  return number;
}

// The supervisor must not send a request to a disk, so the thread first brings the file into the kernel's cache.
Action watch_file_on_disk(World& world, Thread& thread, const FileName& name) {
  Call& call = thread.call;
  if (++call.transferred > kDiskAttemptsMax) {
    throw Refusal{thread.describe() + " calls inotify_add_watch on " + name.path +
                  ", which virtual time cannot watch through a symbolic link on gong's disk, or before Linux 5.12. "
                  "Run the test without disk faults"};
  }
  Registers registers = call.registers;
  registers.set_number(SYS_faccessat);
  registers.set_argument(arg::faccessat::kDirectory, AT_FDCWD);
  registers.set_argument(arg::faccessat::kMode, R_OK);
  return attempt(registers, [&world, &thread, name, began = world.now()](long result) {
    FileWatcher* watcher = watcher_of(world, thread);
    if (result < 0 || watcher == nullptr) return result < 0 ? result : -EBADF;
    const bool have_others_run = world.now() != began;
    const Descriptor place = have_others_run ? Descriptor() : open_named_file(world.files, thread, name);
    return place ? add_watch(world, *watcher, place, thread.call[arg::inotify_add_watch::kMask]) : kRestartAlways;
  });
}

Action on_inotify_add_watch(World& world, Thread& thread) {
  const Call& call = thread.call;
  FileWatcher* watcher = watcher_of(world, thread);
  if (watcher == nullptr) return proceed();
  const FileName name{AT_FDCWD, read_path(thread, call[arg::inotify_add_watch::kPath]),
                      !(call[arg::inotify_add_watch::kMask] & IN_DONT_FOLLOW)};
  const std::optional<FileStatus> file = name.path.empty() ? std::nullopt : look_up(world.files, thread, name);
  if (!file) return respond(-ENOENT);
  if (file->is_on_disk) return watch_file_on_disk(world, thread, name);
  return respond(
      add_watch(world, *watcher, open_named_file(world.files, thread, name), call[arg::inotify_add_watch::kMask]));
}

Action on_inotify_rm_watch(World& world, Thread& thread) {
  FileWatcher* watcher = watcher_of(world, thread);
  if (watcher == nullptr) return proceed();
  const int number = thread.call.integer(arg::inotify_rm_watch::kWatch);
  if (inotify_rm_watch(*watcher->kernel, number) < 0) return respond(-errno);
  watcher->shared_files.erase(number);  // the program must get IN_IGNORED
  return respond(0);
}

bool is_of_the_run(const Files& files, const FileWatcher& watcher, int number, const std::string& name) {
  const auto shared = watcher.shared_files.find(number);
  if (shared == watcher.shared_files.end()) return true;
  const auto found = files.records.find(shared->second);
  if (found == files.records.end()) return false;
  const FileRecord& record = found->second;
  return name.empty() ? record.was_changed || record.was_written : record.changed_entries.contains(name);
}

void collect_events(const Files& files, FileWatcher& watcher) {
  alignas(inotify_event) char buffer[16384];
  std::map<uint32_t, uint32_t> cookies;  // the kernel counts the renames of the whole machine
  for (ssize_t size; (size = read(*watcher.kernel, buffer, sizeof buffer)) > 0;) {
    for (char* place = buffer; place < buffer + size;) {
      auto& event = *reinterpret_cast<inotify_event*>(place);
      const std::string_view bytes(place, sizeof event + event.len);
      place += bytes.size();
      if (!is_of_the_run(files, watcher, event.wd, event.len > 0 ? event.name : "")) continue;
      if (event.cookie != 0) {
        if (!cookies.contains(event.cookie)) cookies[event.cookie] = ++watcher.renames;
        event.cookie = cookies[event.cookie];
      }
      std::string message(bytes);
      if (watcher.backlog.size() >= kBacklogMax) {
        const int32_t overflow[] = {-1, IN_Q_OVERFLOW, 0, 0};
        message = bytes_of(overflow);
      }
      // The kernel merges equal events too, but not if one of another process has come between them.
      if (watcher.backlog.empty() || watcher.backlog.back() != message) watcher.backlog.push_back(message);
    }
  }
}

}  // namespace

std::vector<CallType> watch_calls() {
  return {
      CALL(inotify_init1, on_inotify_init, Cost::kFree),
      CALL(inotify_add_watch, on_inotify_add_watch, Cost::kFree),
      CALL(inotify_rm_watch, on_inotify_rm_watch, Cost::kFree),
#ifdef SYS_inotify_init  // newer architectures lack it
      CALL(inotify_init, on_inotify_init, Cost::kFree),
#endif
  };
}

void forward_file_events(Files& files) {
  const bool has_events = has_file_events;
  if (has_events) has_file_events = 0;
  for (auto& [socket, watcher] : files.watchers) {
    if (has_events) collect_events(files, watcher);
    for (; !watcher.backlog.empty(); watcher.backlog.pop_front()) {
      const std::string& message = watcher.backlog.front();
      const long sent = send(*watcher.channel, message.data(), message.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent < 0 && errno == EAGAIN) break;  // any other error means that the program has closed its end
    }
  }
}

}  // namespace gong
