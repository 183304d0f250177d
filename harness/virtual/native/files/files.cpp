// The calls on files: which of them are steps, and what they change.
//
// A call on one of the run's own files is a step, so it takes time, and threads can race through files. Other files may
// be caches, such as Python's bytecode, and the schedule must not depend on whether an earlier run has filled them. A
// cache writes each file once, so a file outside the private directories becomes the run's own when it is written
// again.
#include <linux/fuse.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <termios.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdio>

#include "calls.hpp"

namespace gong {
namespace {

bool is_device(const FileStatus& file, unsigned major, unsigned minor) {
  return file.type() == S_IFCHR && file.real.stx_rdev_major == major && file.real.stx_rdev_minor == minor;
}

FileKind kind_of(const Files& files, const std::optional<FileStatus>& file) {
  if (!file) return FileKind::kOther;
  switch (file->type()) {
    case S_IFREG:
    case S_IFDIR:
      return files.procs.contains(file->id().first) ? FileKind::kProc
             : file->is_on_disk                     ? FileKind::kOther
                                                    : FileKind::kStored;
    case S_IFCHR:
      if (is_device(*file, 1, 8) || is_device(*file, 1, 9)) return FileKind::kRandomDevice;
      if (is_device(*file, 5, 0) || is_device(*file, 5, 2) || file->id().first == files.terminals) {
        return FileKind::kTerminal;
      }
      return is_device(*file, 10, 229) ? FileKind::kFuseDevice : FileKind::kOther;
    case S_IFBLK: return FileKind::kOther;
    default: return FileKind::kStream;
  }
}

std::optional<FileStatus> status_of_descriptor(Files& files, const Thread& thread, int number) {
  Process& process = *thread.process;
  if (const auto* known = process.descriptors.find(number)) return known->status;
  Descriptor copy = files.may_have_disks ? Descriptor() : process.copy_descriptor(number);
  if (!copy) return look_up(files, thread, {number});
  const std::optional<FileStatus> status = status_of(files, *copy);
  process.descriptors.remember(number, copy, status);
  return status;
}

bool is_only_for_sockets(const Call& call) {
  const long number = call.type->number;
  return number != SYS_read && number != SYS_readv && number != SYS_write && number != SYS_writev &&
         number != SYS_sendfile;
}

// Returns the arguments of any call that reads a file, or nothing if the kernel will refuse them.
std::optional<Read> read_of(const Thread& thread) {
  const Call& call = thread.call;
  const long number = call.type->number;
  const uint64_t address = call[arg::read_write::kBuffer], count = call[arg::read_write::kCount];
  const off_t offset = call[arg::read_write::kOffset];
  Read read;
  if (number == SYS_pread64 || number == SYS_preadv || (number == SYS_preadv2 && offset != -1)) {
    if (offset < 0) return std::nullopt;
    read.offset = offset;
  }
  if (number == SYS_read || number == SYS_pread64) {
    read.buffers = {{reinterpret_cast<void*>(address), count}};
    return read;
  }
  if ((number != SYS_readv && number != SYS_preadv && number != SYS_preadv2) || count > IOV_MAX) return std::nullopt;
  for (uint64_t index = 0; index < count; ++index) {
    const auto buffer = thread.read<iovec>(address + index * sizeof(iovec));
    if (!buffer) return std::nullopt;
    read.buffers.push_back(*buffer);
  }
  return read;
}

bool takes_steps(Files& files, const std::optional<FileStatus>& file) {
  const FileRecord* record = file ? find_record(files, *file) : nullptr;
  return record ? record->takes_steps : file && file->is_on_disk;
}

// Lets the kernel execute the call, and then calls `note` if it has succeeded.
Action attempt_and_note(std::function<void()> note) {
  return attempt({}, [note = std::move(note)](long result) {
    if (result >= 0) note();
    return result;
  });
}

// A disk keeps the times of its files itself.
bool is_on_disk(const std::optional<FileStatus>& file) { return file && file->is_on_disk; }

int open_flags(const Thread& thread) {
  const Call& call = thread.call;
  if (call.type->name == "creat") return O_WRONLY | O_CREAT | O_TRUNC;
  if (call.type->number == SYS_openat2) return thread.read<int>(call[arg::openat2::kHow]).value_or(0);
  return call.integer(call.type->files[0].path + 1);
}

void note_opening(World& world, const Thread& thread, int descriptor, int flags, bool has_existed) {
  Files& files = world.files;
  const FileName& name = thread.call.names[0];
  const std::optional<FileStatus> file = look_up(files, thread, {descriptor});
  if (kind_of(files, file) != FileKind::kStored) return;
  FileRecord* record =
      (flags & O_TMPFILE) == O_TMPFILE ? note_creation(world, thread, file, look_up(files, thread, name), "")
      : !has_existed ? note_creation(world, thread, file, look_up(files, thread, name.parent()), name.last_part())
                     : note_change(world, file, flags & O_TRUNC ? Change::kContents : Change::kNone);
  if (record == nullptr) return;
  if (std::exchange(record->was_written, true) && !record->is_private) record->takes_steps = true;
  if (record->may_change_outside()) note_entry_of_file(world, thread, {descriptor});
}

// The SDKs of Antithesis truncate their output and write at their own offsets, although several processes share it.
bool is_append_only(std::string_view name) { return name == "sdk.jsonl" || name.find(".sdk-output-") != name.npos; }

// Returns the call with O_APPEND instead of O_TRUNC. `creat` has no flags, so each such call becomes `openat`.
Registers open_for_appending(const Call& call, int flags) {
  const int path = call.type->files[0].path;
  Registers registers = call.registers;
  registers.set_number(SYS_openat);
  registers.set_argument(arg::openat::kDirectory, call.names[0].directory);
  registers.set_argument(arg::openat::kPath, call[path]);
  registers.set_argument(arg::openat::kFlags, (flags & ~O_TRUNC) | O_APPEND);
  registers.set_argument(arg::openat::kMode,
                         call.type->number == SYS_openat2 ? 0666 : call[path + (call.type->name == "creat" ? 1 : 2)]);
  return registers;
}

// Python opens __pycache__/NAME.cpython-VERSION.pyc before it compiles NAME.py. gong does not supply that file, because
// it would bypass any import hook that rewrites the source.
void note_missing_bytecode(Files& files, const Thread& thread) {
  const FileName& name = thread.call.names[0];
  if (thread.process->node.empty() || !is_cache(name.parent().last_part())) return;
  const std::string file = name.last_part();
  const FileName source{name.directory, name.parent().parent().path + file.substr(0, file.rfind(".cpython-")) + ".py"};
  const std::optional<FileStatus> status = look_up(files, thread, source);
  if (status && !status->is_on_disk && files.uncompiled.insert(source.path).second) {
    files.uncompiled_bytes += status->real.stx_size;
  }
}

Action on_open(World& world, Thread& thread) {
  const std::optional<FileStatus>& file = named_file(world, thread);
  const int flags = open_flags(thread);
  if (kind_of(world.files, file) == FileKind::kFuseDevice) world.files.may_have_disks = true;
  if (flags & O_PATH) return proceed();
  // Only the kernel can tell whether a file on a disk is a named pipe.
  if (file && (file->is_on_disk || file->type() == S_IFIFO)) return open_named_pipe(world, thread, flags);
  if (!file && !(flags & O_CREAT)) note_missing_bytecode(world.files, thread);
  if (!(flags & (file ? O_WRONLY | O_RDWR | O_TRUNC : O_CREAT))) return proceed();
  // The call waits for the holder of a lease.
  if (std::exchange(thread.call.was_attempted, false)) return block_and_retry(world, thread.call);
  if (file) copy_up(world, thread, thread.call.names[0]);
  std::optional<Registers> registers;
  if (is_append_only(thread.call.names[0].last_part())) registers = open_for_appending(thread.call, flags);
  return attempt(registers, [&world, &thread, flags, has_existed = file.has_value()](long result) {
    if (result >= 0) note_opening(world, thread, result, flags, has_existed);
    return result;
  });
}

Action on_create(World& world, Thread& thread) {
  return named_file(world, thread) ? proceed() : create_file(world, thread, thread.call.names[0]);
}

Action on_remove(World& world, Thread& thread) {
  const std::optional<FileStatus>& file = named_file(world, thread);
  if (!file || file->is_on_disk) return proceed();
  return attempt({}, [&world, &thread, &file](long result) {
    const FileName& name = thread.call.names[0];
    if (result == -EBUSY) result = remove_despite_mounts(world, thread, name, result);
    if (result != 0) return result;
    note_change(world, file, Change::kStatus);
    note_entry(world, thread, name);
    note_change(world, look_up(world.files, thread, name.parent()), Change::kContents);
    return result;
  });
}

// Handles renames and hard links. The first name is the new one.
Action on_move(World& world, Thread& thread) {
  const std::optional<FileStatus>& replaced = named_file(world, thread);
  if (is_on_disk(replaced)) return proceed();
  copy_up(world, thread, thread.call.names[1]);
  return attempt({}, [&world, &thread, &replaced](long result) {
    const Call& call = thread.call;
    const FileName &to = call.names[0], &from = call.names[1];
    std::optional<unsigned> rename_flags;
    if (call.type->name.starts_with("rename"))
      rename_flags = call.type->number == SYS_renameat2 ? call[arg::renameat2::kFlags] : 0;
    if (result == -EXDEV && rename_flags && !call.was_attempted && make_renamable(world, thread, from, to))
      return kRestartAlways;
    if (result == -EBUSY || result == -EXDEV)
      result = move_despite_mounts(world, thread, from, to, rename_flags, result);
    if (result != 0) return result;
    const auto note = [&](const FileName& name, Change change) {
      return note_change(world, look_up(world.files, thread, name), change);
    };
    if (rename_flags) note(from.parent(), Change::kContents);
    for (const FileName& name : call.names) note_entry(world, thread, name);
    const FileRecord* old = note_change(world, replaced, Change::kStatus);
    const bool is_written_again = old && old->was_written && !old->is_private;
    const FileRecord* directory = note(to.parent(), Change::kContents);
    if (FileRecord* record = note(to, Change::kStatus)) {
      record->takes_steps |= is_written_again || (directory && directory->takes_steps);
    }
    return result;
  });
}

FileRecord* note_change_of_named_file(World& world, const Thread& thread, Change change) {
  const FileName& name = thread.call.names[0];
  FileRecord* record = note_change(world, look_up(world.files, thread, name), change);
  if (record != nullptr && record->may_change_outside()) note_entry_of_file(world, thread, name);
  return record;
}

// Handles a call that sets an attribute or the size. An overlay file system may copy the file in the meantime.
template <Change kChange>
Action on_change(World& world, Thread& thread) {
  if (is_on_disk(named_file(world, thread))) return proceed();
  copy_up(world, thread, thread.call.names[0]);
  return attempt_and_note([&] { note_change_of_named_file(world, thread, kChange); });
}

Action on_resize(World& world, Thread& thread) {
  FileName name = thread.call.names[0];
  if (name.path.empty())
    name.path = read_link("/proc/" + std::to_string(thread.id) + "/fd/" + std::to_string(name.directory));
  if (is_append_only(name.last_part()) && named_file(world, thread)) return respond(0);
  return on_change<Change::kContents>(world, thread);
}

Action on_chown(World& world, Thread& thread) {
  if (!thread.pretended) return on_change<Change::kStatus>(world, thread);
  copy_up(world, thread, thread.call.names[0]);
  return pretend_chown(world, thread);
}

// The kernel would reject an access control list that names a pretended user.
Action on_set_attribute(World& world, Thread& thread) {
  const bool is_ignored =
      thread.pretended && read_path(thread, thread.call[arg::setxattr::kName]).starts_with("system.posix_acl_");
  return is_ignored && named_file(world, thread) ? respond(0) : on_change<Change::kStatus>(world, thread);
}

// Returns the times of access and modification that a call of the family of `utime` sets.
std::array<timespec, 2> given_times(const Thread& thread) {
  const Call& call = thread.call;
  const uint64_t address = call[call.type->files[0].path + 1];
  if (address == 0) return {{{0, UTIME_NOW}, {0, UTIME_NOW}}};
  const auto word = [&](int index) { return thread.read<long>(address + index * sizeof(long)).value_or(0); };
  if (call.type->name == "utime") return {{{word(0), 0}, {word(1), 0}}};
  const long unit = call.type->number == SYS_utimensat ? 1 : kMicrosecond;
  return {{{word(0), word(1) * unit}, {word(2), word(3) * unit}}};
}

Action on_set_times(World& world, Thread& thread) {
  if (is_on_disk(named_file(world, thread))) return proceed();
  copy_up(world, thread, thread.call.names[0]);
  return attempt_and_note([&] {
    const auto [accessed, modified] = given_times(thread);
    if (accessed.tv_nsec == UTIME_OMIT && modified.tv_nsec == UTIME_OMIT) return;
    FileRecord* record = note_change_of_named_file(world, thread, Change::kStatus);
    if (record == nullptr) return;
    if (accessed.tv_nsec != UTIME_OMIT) record->accessed = accessed.tv_nsec == UTIME_NOW ? record->changed : accessed;
    if (modified.tv_nsec != UTIME_OMIT) record->modified = modified.tv_nsec == UTIME_NOW ? record->changed : modified;
  });
}

// A sync has already cost virtual time. Only a file system of the run, such as gong's disk, must also see it.
Action on_sync(World& world, Thread& thread) {
  const auto file = look_up(world.files, thread, {thread.call.integer(arg::kDescriptor)});
  return kind_of(world.files, file) == FileKind::kStored ? respond(0) : proceed();
}

Action on_fcntl(World& world, Thread& thread) {
  const int command = thread.call.integer(arg::fcntl::kCommand);
  const bool asks_for_signals =
      command == F_SETOWN || command == F_SETOWN_EX || command == F_SETLEASE || command == F_NOTIFY;
  return asks_for_signals ? on_set_owner(world, thread) : on_file_lock(world, thread);
}

// Decides whether a call is a step, once its file has been looked up.
bool is_step(World& world, Thread& thread) {
  Call& call = thread.call;
  Files& files = world.files;
  if (thread.process->is_setting_up) return false;
  // The caller of a disk has already paid for the work that its server does.
  if (std::ranges::any_of(world.devices, [&](const Device& each) { return each.server == thread.process; }))
    return false;
  if (call.status && (files.procs.contains(call.status->id().first) || call.status->id().first == files.sysfs))
    return false;
  // The thread may be timing its work. Its first call is the same whether or not a cache has the file.
  if (world.clock->wall_was_read) return true;
  const FileName name = call.names.empty() ? FileName{} : call.names[0];
  if (is_cache(name.last_part())) return false;
  if (takes_steps(files, call.status)) return true;
  // A server must look for its old socket in /tmp, and remove it, in the same steps whether or not it is there.
  const bool may_be_left_over = call.status && call.status->type() != S_IFDIR && name.parent().path == "/tmp/";
  if (may_be_left_over && call.type->handler != on_open) return true;
  return !call.status && !name.path.empty() && takes_steps(files, look_up(files, thread, name.parent()));
}

bool reads(const Thread& thread, const Device& device) {
  return device.server == thread.process && device.descriptor == thread.call.integer(arg::kDescriptor);
}

// gong's disk belongs to no node, but must stamp files with the time of the node whose request it has just read.
void adopt_clock_of_caller(World& world, Thread& server) {
  const auto request = server.read<fuse_in_header>(reinterpret_cast<uint64_t>(next_buffer(server).iov_base));
  for (const auto& caller : world.threads) {
    if (request && caller->id == static_cast<pid_t>(request->pid)) server.process->clock = caller->process->clock;
  }
  world.clock->wall_offset = world.wall_offset(*server.process);
}

// The kernel would measure this timeout in real time.
void refuse_terminal_timeout(const Thread& thread, const Descriptor& terminal) {
  termios mode;
  if (is_device(*thread.call.status, 5, 2) || tcgetattr(*terminal, &mode) < 0) return;
  if ((mode.c_lflag & ICANON) || mode.c_cc[VTIME] == 0 || mode.c_cc[VMIN] != 0) return;
  throw Refusal{
      thread.describe() + " calls read on the terminal " + read_link(path_of(terminal)) +
      " with a timeout (VTIME), which virtual time lacks. Give the program a pipe instead, or run it in real time"};
}

// Records a path as a word that ends with a zero byte. Its first letter says whether the caller is in a container or on
// the machine, and the second whether it lists, writes or only reads the file.
void note_use(Files& files, const Thread& thread, const FileName& name) {
  const bool lists = thread.call.type->handler == on_list_directory;
  if ((name.path.empty() && !lists) || thread.process->is_setting_up) return;
  const int flags = thread.call.type->handler == on_open ? open_flags(thread) : 0;
  const char use = lists ? 'l' : flags & (O_WRONLY | O_RDWR) ? 'w' : 'r';
  std::string word{thread.process->space ? 'c' : 'm', use};
  if (!name.path.starts_with('/')) {
    const std::string link = name.directory == AT_FDCWD ? "/cwd" : "/fd/" + std::to_string(name.directory);
    word += read_link("/proc/" + std::to_string(thread.id) + link) + "/";
  }
  word += name.path + '\0';
  if (files.used_words.insert(word).second) write_all(files.used_file, word, "the used files");
}

constexpr FileArgument descriptor(int index) { return {index, -1, true}; }
constexpr FileArgument path(int index) { return {-1, index, true}; }
constexpr FileArgument entry(int index) { return {-1, index, false}; }
constexpr FileArgument path_at(int index, int flags = -1) { return {index, index + 1, true, flags}; }
constexpr FileArgument entry_at(int index, int flags = -1) { return {index, index + 1, false, flags}; }

}  // namespace

std::vector<CallType> file_calls() {
  Handler* const on_attribute = on_change<Change::kStatus>;
#define FILE_CALL(name, handler, ...) CALL(name, handler, Cost::kFile, {}, arg::kDescriptor, {__VA_ARGS__})
  return {
      CALL(fsync, on_sync, Cost::kSync),
      CALL(fdatasync, on_sync, Cost::kSync),
      CALL(flock, on_file_lock, Cost::kCall),
      CALL(fcntl, on_fcntl, Cost::kCall,
           {F_SETLK, F_SETLKW, F_GETLK, F_OFD_SETLK, F_OFD_SETLKW, F_OFD_GETLK, F_SETOWN, F_SETOWN_EX, F_SETLEASE,
            F_NOTIFY}),
      FILE_CALL(pread64, on_file_read, descriptor(0)),
      FILE_CALL(preadv, on_file_read, descriptor(0)),
      FILE_CALL(preadv2, on_file_read, descriptor(0)),
      FILE_CALL(pwrite64, on_file_write, descriptor(0)),
      FILE_CALL(pwritev, on_file_write, descriptor(0)),
      FILE_CALL(pwritev2, on_file_write, descriptor(0)),
      FILE_CALL(fallocate, on_file_write, descriptor(0)),
      FILE_CALL(copy_file_range, on_file_write, descriptor(2)),
      FILE_CALL(ftruncate, on_resize, descriptor(0)),
      FILE_CALL(truncate, on_resize, path(0)),
      FILE_CALL(getdents64, on_list_directory, descriptor(0)),
      FILE_CALL(fstat, on_stat, descriptor(0)),
      FILE_CALL(newfstatat, on_stat, path_at(0, 3)),
      FILE_CALL(statx, on_stat, path_at(0, 2)),
      FILE_CALL(openat, on_open, path_at(0)),
      FILE_CALL(openat2, on_open, path_at(0)),
      FILE_CALL(mkdirat, on_create, entry_at(0)),
      FILE_CALL(mknodat, on_create, entry_at(0)),
      FILE_CALL(symlinkat, on_create, entry_at(1)),
      FILE_CALL(unlinkat, on_remove, entry_at(0)),
      FILE_CALL(renameat, on_move, entry_at(2), entry_at(0)),
      FILE_CALL(renameat2, on_move, entry_at(2), entry_at(0)),
      FILE_CALL(linkat, on_move, entry_at(2), entry_at(0, 4)),
      FILE_CALL(utimensat, on_set_times, path_at(0, 3)),
      FILE_CALL(fchmod, on_attribute, descriptor(0)),
      FILE_CALL(fchmodat, on_attribute, path_at(0)),
      FILE_CALL(fchmodat2, on_attribute, path_at(0, 3)),
      FILE_CALL(fchown, on_chown, descriptor(0)),
      FILE_CALL(fchownat, on_chown, path_at(0, 4)),
      FILE_CALL(setxattr, on_set_attribute, path(0)),
      FILE_CALL(lsetxattr, on_set_attribute, entry(0)),
      FILE_CALL(fsetxattr, on_set_attribute, descriptor(0)),
      FILE_CALL(removexattr, on_attribute, path(0)),
      FILE_CALL(lremovexattr, on_attribute, entry(0)),
      FILE_CALL(fremovexattr, on_attribute, descriptor(0)),
#ifdef SYS_open  // newer architectures lack these
      FILE_CALL(stat, on_stat, path(0)),
      FILE_CALL(lstat, on_stat, entry(0)),
      FILE_CALL(open, on_open, path(0)),
      FILE_CALL(creat, on_open, path(0)),
      FILE_CALL(mkdir, on_create, entry(0)),
      FILE_CALL(mknod, on_create, entry(0)),
      FILE_CALL(symlink, on_create, entry(1)),
      FILE_CALL(unlink, on_remove, entry(0)),
      FILE_CALL(rmdir, on_remove, entry(0)),
      FILE_CALL(rename, on_move, entry(1), entry(0)),
      FILE_CALL(link, on_move, entry(1), entry(0)),
      FILE_CALL(utime, on_set_times, path(0)),
      FILE_CALL(utimes, on_set_times, path(0)),
      FILE_CALL(futimesat, on_set_times, path_at(0)),
      FILE_CALL(chmod, on_attribute, path(0)),
      FILE_CALL(chown, on_chown, path(0)),
      FILE_CALL(lchown, on_chown, entry(0)),
#endif
  };
#undef FILE_CALL
}

const std::optional<FileStatus>& named_file(World& world, Thread& thread) {
  Call& call = thread.call;
  const bool may_have_changed = call.began != world.now() && !call.names[0].path.empty();
  if (may_have_changed) call.status = look_up(world.files, thread, call.names[0]);
  return call.status;
}

Cost inspect_names(World& world, Thread& thread) {
  Call& call = thread.call;
  for (const FileArgument& argument : call.type->files) {
    const int flags = argument.flags < 0 ? 0 : call.integer(argument.flags);
    call.names.push_back({argument.directory < 0 ? AT_FDCWD : call.integer(argument.directory),
                          argument.path < 0 ? "" : read_path(thread, call[argument.path]),
                          argument.follows_link ? !(flags & AT_SYMLINK_NOFOLLOW) : (flags & AT_SYMLINK_FOLLOW) != 0});
    if (world.files.used_file) note_use(world.files, thread, call.names.back());
  }
  call.status = look_up(world.files, thread, call.names[0]);
  call.file = kind_of(world.files, call.status);
  return is_step(world, thread) ? Cost::kCall : Cost::kFree;
}

Cost inspect_descriptor(World& world, Thread& thread) {
  Call& call = thread.call;
  const int number = call.integer(arg::kDescriptor);
  const Cost cost = call.type->cost;
  if (!is_only_for_sockets(call)) {
    call.status = status_of_descriptor(world.files, thread, number);
    call.file = kind_of(world.files, call.status);
  }
  if (call.file == FileKind::kFuseDevice && cost == Cost::kReceive) {
    if (std::ranges::none_of(world.devices, [&](const Device& each) { return reads(thread, each); })) {
      add_device(world, thread.process, number);
    }
  } else if (call.file != FileKind::kStream && call.file != FileKind::kTerminal) {
    return is_step(world, thread) ? Cost::kCall : Cost::kFree;
  }
  if (call.file == FileKind::kTerminal && cost == Cost::kReceive) {
    const Descriptor terminal = thread.process->copy_descriptor(number);
    if (!(fcntl(*terminal, F_GETFL) & O_NONBLOCK)) refuse_terminal_timeout(thread, terminal);
    call.file = FileKind::kStream;
  }
  return cost;
}

Action create_file(World& world, Thread& thread, const FileName& name) {
  return attempt_and_note([&world, &thread, name] {
    Files& files = world.files;
    note_creation(world, thread, look_up(files, thread, name), look_up(files, thread, name.parent()), name.last_part());
  });
}

Action on_read(World& world, Thread& thread) {
  Call& call = thread.call;
  if (call.file != FileKind::kFuseDevice || !thread.process->is_disk) return on_receive(world, thread);
  // Asking the device saves the stops of two attempts for each request. Only an attempt can deliver a signal.
  const auto device = std::ranges::find_if(world.devices, [&](const Device& each) { return reads(thread, each); });
  if (device != world.devices.end() && !call.has_news && may_block(thread)) {
    call.was_attempted = false;
    if (!has_requests(*device)) return block();
    if (world.node_clocks.empty()) return proceed();
  }
  Action action = on_receive(world, thread);
  if (world.node_clocks.empty()) return action;
  action.finish = [&world, &thread, finish = std::move(action.finish)](long result) {
    if (result > 0) adopt_clock_of_caller(world, thread);
    return finish ? finish(result) : result;
  };
  return action;
}

Action on_file_read(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (call.file != FileKind::kRandomDevice && call.file != FileKind::kProc) return proceed();
  const std::optional<Read> read = read_of(thread);
  if (!read) return proceed();
  return call.file == FileKind::kProc ? read_proc_file(world, thread, *read) : read_random_bytes(thread, *read);
}

// The kernel would copy the real contents of a file that gong replaces. Programs fall back to `read`.
Action on_sendfile(World& world, Thread& thread) {
  const FileKind source =
      kind_of(world.files, look_up(world.files, thread, {thread.call.integer(arg::sendfile::kSource)}));
  if (source == FileKind::kRandomDevice || source == FileKind::kProc) return respond(-EINVAL);
  return on_send(world, thread);
}

// The times change before the call, as they do in the kernel, which saves a second stop.
Action on_file_write(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (call.file == FileKind::kTerminal && call.type->cost == Cost::kSend && may_block(thread))
    return write_to_terminal(world, thread);
  const bool is_empty =
      (call.type->number == SYS_write || call.type->number == SYS_pwrite64) && call[arg::read_write::kCount] == 0;
  if (call.file == FileKind::kStored && !is_empty) note_change(world, call.status, Change::kContents);
  return proceed();
}

}  // namespace gong
