// Calls that read and write sockets and pipes. The kernel moves the data, and the supervisor does the waiting.
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include <algorithm>
#include <climits>

#include "calls.hpp"

namespace gong {
namespace {

constexpr size_t kDigestedBytesMax = 1 << 16;  // of each buffer, which a program may offer many times

// Returns the buffers of a call, or none if it does not transfer a sequence of bytes in the thread's memory.
std::vector<iovec> buffers_of(const Thread& thread) {
  const Call& call = thread.call;
  uint64_t address = call[1], count = call[2];
  switch (call.type->number) {
    case SYS_read:
    case SYS_write:
    case SYS_sendto:
    case SYS_recvfrom: return {{reinterpret_cast<void*>(address), count}};
    case SYS_readv:
    case SYS_writev: break;
    case SYS_sendmsg:
    case SYS_recvmsg: {
      const msghdr header = thread.read<msghdr>(address).value_or(msghdr{});
      address = reinterpret_cast<uint64_t>(header.msg_iov), count = header.msg_iovlen;
      break;
    }
    default: return {};
  }
  const std::string bytes = thread.read_bytes(address, std::min<uint64_t>(count, IOV_MAX) * sizeof(iovec));
  std::vector<iovec> buffers(bytes.size() / sizeof(iovec));
  std::copy_n(bytes.data(), buffers.size() * sizeof(iovec), reinterpret_cast<char*>(buffers.data()));
  return buffers;
}

// A blocking write, and a read with MSG_WAITALL, return only when all bytes are transferred. An attempt transfers what
// it can, and later attempts go on from there, one buffer at a time.
Action attempt_whole_transfer(Thread& thread, bool is_send) {
  Call& call = thread.call;
  std::optional<Registers> registers;
  if (call.transferred > 0) {
    const iovec rest = next_buffer(thread);
    const bool is_write = call.type->number == SYS_write || call.type->number == SYS_writev;
    registers = call.registers;
    registers->set_number(is_write ? SYS_write : is_send ? SYS_sendto : SYS_recvfrom);
    registers->set_argument(1, reinterpret_cast<uint64_t>(rest.iov_base));
    registers->set_argument(2, rest.iov_len);
    registers->set_argument(3, flags_of(call));
    registers->set_argument(4, 0);
    registers->set_argument(5, 0);
  }
  return attempt(registers, [&thread, &call](long result) -> long {
    if (result <= 0) return call.transferred == 0 || would_block(result) ? result : call.transferred;
    call.transferred += result;
    call.on_interruption = [&call] { return call.transferred; };
    return next_buffer(thread).iov_len == 0 ? call.transferred : kRestartUnlessHandled;
  });
}

template <typename Value>
Value socket_option(const Descriptor& socket, int name) {
  Value value{};
  socklen_t size = sizeof value;
  getsockopt(*socket, SOL_SOCKET, name, &value, &size);  // a pipe has no options, and the value stays zero
  return value;
}

Action transfer(World& world, Thread& thread, bool is_send) {
  Call& call = thread.call;
  if (!watch(thread, call.integer(0), is_send ? POLLOUT : POLLIN)) return proceed();
  const Descriptor& copy = thread.watched.back().copy;
  const bool is_whole = is_send || ((flags_of(call) & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL &&
                                    socket_option<int>(copy, SO_TYPE) == SOCK_STREAM);
  const bool has_just_blocked = std::exchange(call.was_attempted, false) && !call.has_news;
  if (!has_just_blocked) return is_whole ? attempt_whole_transfer(thread, is_send) : attempt();
  if (!call.deadline) {
    const auto timeout = socket_option<timeval>(copy, is_send ? SO_SNDTIMEO : SO_RCVTIMEO);
    const Time duration = to_time(timeout.tv_sec, timeout.tv_usec, kMicrosecond);
    call.deadline = after(world, duration > 0 ? duration : kNever);
  }
  if (!has_expired(world, thread)) return block();
  return respond(call.transferred > 0 ? static_cast<long>(call.transferred) : -EAGAIN);
}

}  // namespace

int flags_of(const Call& call) {
  switch (call.type->number) {
    case SYS_recvfrom:
    case SYS_sendto:
    case SYS_recvmmsg:
    case SYS_sendmmsg: return call.integer(3);
    case SYS_recvmsg:
    case SYS_sendmsg: return call.integer(2);
    default: return 0;
  }
}

iovec next_buffer(const Thread& thread) {
  size_t skipped = thread.call.transferred;
  for (const iovec& buffer : buffers_of(thread)) {
    if (skipped < buffer.iov_len) return {static_cast<char*>(buffer.iov_base) + skipped, buffer.iov_len - skipped};
    skipped -= buffer.iov_len;
  }
  return {};
}

Action on_receive(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (call.file != FileKind::kStream && call.file != FileKind::kFuseDevice) return on_file_read(world, thread);
  return call.may_block ? transfer(world, thread, false) : proceed();
}

Action on_send(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (call.file != FileKind::kStream) return on_file_write(world, thread);
  if (!call.deadline && !call.was_attempted) {
    for (const iovec& buffer : buffers_of(thread)) {
      const size_t size = std::min(buffer.iov_len, kDigestedBytesMax);
      world.trace.add(thread.read_bytes(reinterpret_cast<uint64_t>(buffer.iov_base), size));
    }
  }
  if (call.may_block && call.type->number == SYS_sendfile) return on_splice(world, thread);
  return call.may_block ? transfer(world, thread, true) : proceed();
}

// `splice` and `sendfile` fail at a pending signal even if they would not block, so they cannot be attempted. Programs
// fall back to `read` and `write` at this error, which says that the descriptors do not support splicing.
Action on_splice(World&, Thread&) { return respond(-EINVAL); }

}  // namespace gong
