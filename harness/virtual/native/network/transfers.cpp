// Calls that read and write sockets and pipes. The kernel moves the data, and the supervisor does the waiting.
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>

#include <algorithm>
#include <climits>

#include "network/sockets.hpp"

namespace gong {
namespace {

constexpr size_t kDigestedBytesMax = 1 << 16;  // of each buffer, which a program may offer many times

// Returns the index of the argument that has the flags of a call, or 0 if it has none.
int flags_index(const Call& call) {
  switch (call.type->number) {
    case SYS_recvfrom:
    case SYS_sendto:
    case SYS_recvmmsg:
    case SYS_sendmmsg: return arg::sendto::kFlags;
    case SYS_recvmsg:
    case SYS_sendmsg: return arg::sendmsg::kFlags;
    default: return 0;
  }
}

// Returns the buffers of a call, or none if it does not transfer one sequence of bytes in the thread's memory.
std::vector<iovec> buffers_of(const Thread& thread) {
  if (thread.call.type->number == SYS_sendmmsg || thread.call.type->number == SYS_recvmmsg) return {};
  std::vector<Message> messages = messages_of(thread);
  return messages.empty() ? std::vector<iovec>{} : std::move(messages[0].buffers);
}

// Returns a call that sends through TCP without the flags that concern the kernel's timers and handshakes, or nothing
// if the call needs no change.
std::optional<Registers> without_delays(const Thread& thread) {
  constexpr int kRemoved = MSG_MORE | MSG_FASTOPEN;
  const Call& call = thread.call;
  if (!(flags_of(call) & kRemoved) || !is_tcp(socket_of(thread))) return std::nullopt;
  Registers registers = call.registers;
  registers.set_argument(flags_index(call), flags_of(call) & ~kRemoved);
  return registers;
}

Action attempt_receive(World& world, Thread& thread) {
  return attempt({}, [&world, &thread](long result) {
    if (result >= 0) convert_timestamps(world, thread, 0, thread.call.type->number == SYS_recvmmsg ? result : 1);
    return result;
  });
}

// A blocking `recvmmsg` waits for all its messages. As on Linux, it looks at its timeout only after a message.
Action attempt_whole_batch(World& world, Thread& thread) {
  Call& call = thread.call;
  const Time timeout = call[arg::mmsg::kTimeout] == 0 ? kNever : read_timespec(thread, call[arg::mmsg::kTimeout]);
  if (timeout < 0) return respond(timeout);
  Registers registers = call.registers;
  registers.set_argument(arg::mmsg::kMessages, call[arg::mmsg::kMessages] + call.transferred * sizeof(mmsghdr));
  registers.set_argument(arg::mmsg::kCount, call[arg::mmsg::kCount] - call.transferred);
  registers.set_argument(arg::mmsg::kFlags, call[arg::mmsg::kFlags] | MSG_WAITFORONE);
  registers.set_argument(arg::mmsg::kTimeout, 0);
  return attempt(registers, [&world, &thread, &call, timeout](long result) -> long {
    if (result <= 0) return call.transferred == 0 || would_block(result) ? result : call.transferred;
    convert_timestamps(world, thread, call.transferred, result);
    call.transferred += result;
    call.on_interruption = [&call] { return call.transferred; };
    const Time left = std::max<Time>(0, timeout - (world.now() - call.began));
    const bool has_enough = call.transferred == static_cast<unsigned>(call[arg::mmsg::kCount]) ||
                            (call[arg::mmsg::kFlags] & MSG_WAITFORONE);
    if (!has_enough && left > 0) return kRestartUnlessHandled;
    if (call[arg::mmsg::kTimeout] != 0) thread.write(call[arg::mmsg::kTimeout], to_timespec(left));
    return call.transferred;
  });
}

// A blocking write, and a read with MSG_WAITALL, return only when all bytes are transferred. An attempt transfers what
// it can, and later attempts go on from there, one buffer at a time.
Action attempt_whole_transfer(World& world, Thread& thread, bool is_send) {
  Call& call = thread.call;
  std::optional<Registers> registers = without_delays(thread);
  if (call.transferred > 0) {
    const iovec rest = next_buffer(thread);
    const bool is_write = call.type->number == SYS_write || call.type->number == SYS_writev;
    registers = call.registers;
    registers->set_number(is_write ? SYS_write : is_send ? SYS_sendto : SYS_recvfrom);
    registers->set_argument(arg::sendto::kBuffer, reinterpret_cast<uint64_t>(rest.iov_base));
    registers->set_argument(arg::sendto::kSize, rest.iov_len);
    registers->set_argument(arg::sendto::kFlags, flags_of(call) & ~(MSG_MORE | MSG_FASTOPEN));
    registers->set_argument(arg::sendto::kAddress, 0);
    registers->set_argument(arg::sendto::kAddressSize, 0);
  }
  return attempt(registers, [&world, &thread, &call](long result) -> long {
    if (result <= 0) return call.transferred == 0 || would_block(result) ? result : call.transferred;
    if (call.transferred == 0) convert_timestamps(world, thread, 0, 1);
    if (flags_of(call) & MSG_OOB) notice_signals(world);  // SIGURG
    call.transferred += result;
    call.on_interruption = [&call] { return call.transferred; };
    return next_buffer(thread).iov_len == 0 ? call.transferred : kRestartUnlessHandled;
  });
}

// An attempt would return fewer bytes than SO_RCVLOWAT asks for.
bool is_below_low_water(const World& world, const Thread& thread, const Descriptor& socket) {
  if (!world.network.has_low_water_marks || socket_option<int>(socket, SO_RCVLOWAT) <= 1) return false;
  int unread = 0;
  ioctl(*socket, FIONREAD, &unread);
  return static_cast<size_t>(unread) < next_buffer(thread).iov_len && !is_any_ready(thread);
}

bool is_unnamed_pipe(const Call& call) {
  static const dev_t device = [] {
    int ends[2];
    check(pipe2(ends, O_CLOEXEC), "create a pipe");
    const Descriptor reader(ends[0]), writer(ends[1]);
    struct stat status;
    return fstat(*reader, &status) == 0 ? status.st_dev : 0;
  }();
  return call.status && makedev(call.status->real.stx_dev_major, call.status->real.stx_dev_minor) == device;
}

// Returns whether a call would block, if `poll` tells that exactly. This saves the most common calls their attempts,
// each of which costs one or two further stops.
std::optional<bool> must_wait(const World& world, const Call& call, const Descriptor& copy, bool is_send) {
  const long number = call.type->number;
  const bool is_plain = number == SYS_read || number == SYS_write || (number == SYS_recvfrom && flags_of(call) == 0);
  if (!is_plain || call.has_news || call.transferred > 0 || call.integer(arg::read_write::kCount) <= 0)
    return std::nullopt;
  const bool is_pipe = is_unnamed_pipe(call);
  if (is_send && !(is_pipe && call[arg::read_write::kCount] <= PIPE_BUF)) return std::nullopt;
  if (!is_pipe && (world.network.has_low_water_marks || !Address::of(copy, getpeername).is_internet()))
    return std::nullopt;
  pollfd state{*copy, static_cast<short>(is_send ? POLLOUT : POLLIN | POLLPRI), 0};
  // An attempt is a step, so the watchdog's signals must not decide whether there is one.
  while (poll(&state, 1, 0) < 0) check(errno == EINTR ? 0 : -1, "poll");
  if (state.revents == (is_send ? POLLOUT : POLLIN)) return false;
  if (is_send || state.revents != 0 || (fcntl(*copy, F_GETFL) & O_ACCMODE) == O_WRONLY) return std::nullopt;
  return true;
}

Action transfer(World& world, Thread& thread, bool is_send) {
  Call& call = thread.call;
  if (!watch(thread, call.integer(arg::kDescriptor), is_send ? POLLOUT : POLLIN)) return proceed();
  const Descriptor& copy = thread.watched.back().copy;
  const auto is_late = [&] { return has_timed_out(world, thread, copy, is_send ? SO_SNDTIMEO : SO_RCVTIMEO); };
  const bool has_just_blocked = std::exchange(call.was_attempted, false) && !call.has_news;
  const std::optional<bool> waits = has_just_blocked ? true : must_wait(world, call, copy, is_send);
  if (waits) {
    if (!*waits) return proceed();
    return is_late() ? respond(call.transferred > 0 ? static_cast<long>(call.transferred) : -EAGAIN) : block();
  }
  if (call.type->number == SYS_recvmmsg) return attempt_whole_batch(world, thread);
  const bool is_whole = is_send || ((flags_of(call) & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL &&
                                    socket_option<int>(copy, SO_TYPE) == SOCK_STREAM);
  if (is_whole) return attempt_whole_transfer(world, thread, is_send);
  if (!call.has_news && is_below_low_water(world, thread, copy) && !is_late()) return block();
  return attempt_receive(world, thread);
}

// MSG_FASTOPEN connects first, as Linux does without a cookie. Returns nothing if the data can be sent now.
std::optional<Action> connect_first(World& world, Thread& thread) {
  const Descriptor socket = socket_of(thread);
  const std::vector<Message> messages = messages_of(thread);
  const Address address = messages.empty() ? Address{} : messages[0].destination(thread);
  if (!is_tcp(socket) || !address.is_internet()) return std::nullopt;
  bind_if_unbound(world, thread, socket);
  Action action = connect_stream(world, thread, socket, address);
  if (action.kind == Action::Kind::kReturn && action.result == 0) return std::nullopt;
  return action;
}

}  // namespace

int flags_of(const Call& call) { return flags_index(call) == 0 ? 0 : call.integer(flags_index(call)); }

// Other threads can change the mode while a call waits for its turn, but it no longer matters once the call has begun.
bool may_block(Thread& thread) {
  Call& call = thread.call;
  if (!call.may_block) {
    const int mode = fcntl(*thread.process->copy_descriptor(call.integer(arg::kDescriptor)), F_GETFL);
    call.may_block = !(flags_of(call) & MSG_DONTWAIT) && !(mode & O_NONBLOCK);
  }
  return *call.may_block;
}

std::vector<Message> messages_of(const Thread& thread) {
  const Call& call = thread.call;
  const auto buffers_at = [&](uint64_t address, uint64_t count) {
    const std::string bytes = thread.read_bytes(address, std::min<uint64_t>(count, IOV_MAX) * sizeof(iovec));
    std::vector<iovec> buffers(bytes.size() / sizeof(iovec));
    std::copy_n(bytes.data(), buffers.size() * sizeof(iovec), reinterpret_cast<char*>(buffers.data()));
    return buffers;
  };
  const iovec only{reinterpret_cast<void*>(call[arg::read_write::kBuffer]), call[arg::read_write::kCount]};
  size_t count = 0;
  switch (call.type->number) {
    case SYS_read:
    case SYS_write:
    case SYS_recvfrom: return {Message{{only}}};
    case SYS_sendto:
      return {Message{{only},
                      {reinterpret_cast<void*>(call[arg::sendto::kAddress]),
                       static_cast<unsigned>(call[arg::sendto::kAddressSize])}}};
    case SYS_readv:
    case SYS_writev: return {Message{buffers_at(call[arg::read_write::kBuffer], call[arg::read_write::kCount])}};
    case SYS_sendmsg:
    case SYS_recvmsg: count = 1; break;
    case SYS_sendmmsg:
    case SYS_recvmmsg: count = std::min<unsigned>(call[arg::mmsg::kCount], IOV_MAX); break;
  }
  std::vector<Message> messages;
  while (messages.size() < count) {
    const auto header = thread.read<msghdr>(call[arg::mmsg::kMessages] + messages.size() * sizeof(mmsghdr));
    if (!header) break;
    messages.push_back({buffers_at(reinterpret_cast<uint64_t>(header->msg_iov), header->msg_iovlen),
                        {header->msg_name, header->msg_namelen},
                        {header->msg_control, header->msg_controllen}});
  }
  return messages;
}

std::vector<std::pair<ControlHeader, uint64_t>> controls_of(const Thread& thread, const Message& message) {
  std::vector<std::pair<ControlHeader, uint64_t>> controls;
  uint64_t place = reinterpret_cast<uint64_t>(message.control.iov_base);
  for (const uint64_t end = place + message.control.iov_len; place + CMSG_LEN(0) <= end;) {
    const ControlHeader header = thread.read<ControlHeader>(place).value_or(ControlHeader{});
    if (header.size < CMSG_LEN(0) || header.size > end - place) break;
    controls.emplace_back(header, place + CMSG_LEN(0));
    place += CMSG_ALIGN(header.size);
  }
  return controls;
}

bool has_timed_out(const World& world, Thread& thread, const Descriptor& socket, int option) {
  if (!thread.call.deadline) {
    const auto timeout = socket_option<timeval>(socket, option);
    const Time duration = to_time(timeout.tv_sec, timeout.tv_usec, kMicrosecond);
    thread.call.deadline = after(world, duration > 0 ? duration : kNever);
  }
  return has_expired(world, thread);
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
  if (take_timeout(world, thread, true)) return respond(-ETIMEDOUT);
  if (may_block(thread)) return transfer(world, thread, false);
  return may_receive_timestamps(world, call) ? attempt_receive(world, thread) : proceed();
}

Action on_send(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (call.file != FileKind::kStream) return on_file_write(world, thread);
  if (take_timeout(world, thread, false)) return respond(-ETIMEDOUT);
  note_moment(world);
  if ((flags_of(call) & MSG_FASTOPEN) && call.transferred == 0) {
    if (auto action = connect_first(world, thread)) return std::move(*action);
  }
  if (!call.deadline && !call.was_attempted) {
    const std::vector<Message> messages = messages_of(thread);
    for (const Message& message : messages) {
      for (const iovec& buffer : message.buffers) world.trace.add(read_buffer(thread, buffer, kDigestedBytesMax));
    }
    if (const std::optional<long> result = send_datagrams(world, thread, messages)) return respond(*result);
  }
  if (may_block(thread))
    return call.type->number == SYS_sendfile ? on_splice(world, thread) : transfer(world, thread, true);
  const std::optional<Registers> changed = without_delays(thread);
  return changed ? attempt(changed) : proceed();
}

// `splice` and `sendfile` fail at a pending signal even if they would not block, so they cannot be attempted. Programs
// fall back to `read` and `write` at this error, which says that the descriptors do not support splicing.
Action on_splice(World&, Thread&) { return respond(-EINVAL); }

}  // namespace gong
