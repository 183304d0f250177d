// Calls that read, write and sync files, for which no thread waits.
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include <algorithm>

#include "calls.hpp"

namespace gong {
namespace {

// The supervisor must not send a request to a file system of the run, whose server cannot respond in the meantime. A
// plain `fstat` would do that, and so would closing a copy of the descriptor.
FileKind kind_of(const World& world, const Thread& thread, Descriptor& copy) {
  const int number = thread.call.integer(0);
  struct statx status;
  if (world.devices.empty()) {
    copy = thread.process->copy_descriptor(number);
    if (!copy || statx(*copy, "", AT_EMPTY_PATH, STATX_TYPE, &status) < 0) return FileKind::kOther;
  } else {
    const std::string link = "/proc/" + std::to_string(thread.id) + "/fd/" + std::to_string(number);
    if (statx(AT_FDCWD, link.c_str(), AT_STATX_DONT_SYNC, STATX_TYPE, &status) < 0) return FileKind::kOther;
  }
  static const dev_t proc = [] {
    struct stat root;
    return stat("/proc", &root) == 0 ? root.st_dev : 0;
  }();
  const dev_t device = makedev(status.stx_rdev_major, status.stx_rdev_minor);
  switch (status.stx_mode & S_IFMT) {
    case S_IFREG:
    case S_IFDIR:
      if (makedev(status.stx_dev_major, status.stx_dev_minor) == proc) return FileKind::kProc;
      // A FUSE file system has no block device.
      return status.stx_dev_major == 0 && !world.devices.empty() ? FileKind::kOther : FileKind::kStored;
    case S_IFCHR:
      if (device == makedev(1, 8) || device == makedev(1, 9)) return FileKind::kRandomDevice;
      return device == makedev(10, 229) ? FileKind::kFuseDevice : FileKind::kOther;
    case S_IFBLK: return FileKind::kOther;
    default: return FileKind::kStream;
  }
}

}  // namespace

bool inspect_descriptor(World& world, Thread& thread) {
  Call& call = thread.call;
  Descriptor copy;
  call.file = kind_of(world, thread, copy);
  call.may_block = false;
  if (call.file == FileKind::kFuseDevice && call.type->cost == Cost::kReceive) {
    const int number = call.integer(0);
    const auto is_known = [&](const Device& each) {
      return each.server == thread.process && each.descriptor == number;
    };
    if (std::ranges::none_of(world.devices, is_known)) {
      add_device(world, thread.process, number);
    }
  } else if (call.file != FileKind::kStream) {
    return true;
  }
  if (!copy) copy = thread.process->copy_descriptor(call.integer(0));
  call.may_block = !(flags_of(call) & MSG_DONTWAIT) && !(fcntl(*copy, F_GETFL) & O_NONBLOCK);
  return false;
}

Action on_file_read(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (call.file == FileKind::kRandomDevice) {
    const iovec buffer = next_buffer(thread);
    return respond(fill_with_random_bytes(thread, reinterpret_cast<uint64_t>(buffer.iov_base), buffer.iov_len));
  }
  return call.type->number == SYS_read && call.file == FileKind::kProc ? read_proc_file(world, thread) : proceed();
}

Action on_file_write(World&, Thread&) { return proceed(); }

// A sync has already cost virtual time. Only a file system of the run, such as gong's disk, must also see it.
Action on_sync(World& world, Thread& thread) {
  Descriptor copy;
  return kind_of(world, thread, copy) == FileKind::kStored ? respond(0) : proceed();
}

}  // namespace gong
