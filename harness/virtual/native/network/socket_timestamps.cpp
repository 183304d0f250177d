// The timestamps of packets. The kernel takes them in real time, during the call that sends the packet. The supervisor
// notes both times before each such call, and converts the timestamps that programs receive.
#include <sys/syscall.h>

#include <algorithm>

#include "network/sockets.hpp"

namespace gong {
namespace {

constexpr size_t kMomentsMax = 1 << 20;  // an older packet gets the time of the oldest moment
constexpr int kSoTimestampNew = 63, kSoTimestampnsNew = 64, kSoTimestampingNew = 65;

// The supervisor cannot use the vDSO, because it traps its own `rdtsc`.
Time real_wall_time() {
  timespec now;
  syscall(SYS_clock_gettime, CLOCK_REALTIME, &now);
  return now.tv_sec * kSecond + now.tv_nsec;
}

// Converts a `timespec` or a `timeval` in the thread's memory, which differ only in their unit.
void convert_timestamp(const World& world, const Thread& thread, uint64_t address, Time unit) {
  const timespec real = thread.read<timespec>(address).value_or(timespec{});
  if (real.tv_sec == 0) return;
  const auto& moments = world.network.moments;
  auto moment = std::ranges::upper_bound(moments, std::pair{real.tv_sec * kSecond + real.tv_nsec * unit, kNever});
  if (moment != moments.begin()) --moment;
  const Time time = moment->second + world.wall_offset(*thread.process);
  thread.write(address, timespec{time / kSecond, time % kSecond / unit});
}

// Returns whether a datagram that the socket sends to itself is stamped when it arrives, and not only when it is read.
bool stamps_arrivals(const Descriptor& socket) {
  const Address own = Address::of(socket);
  check(sendto(*socket, "", 0, 0, &own.any, own.size), "send a datagram");
  const Time sent = real_wall_time();
  struct {
    char header[CMSG_LEN(0)];
    timespec time;
  } stamp{};
  msghdr header{nullptr, 0, nullptr, 0, &stamp, sizeof stamp, 0};
  return recvmsg(*socket, &header, 0) == 0 && stamp.time.tv_sec * kSecond + stamp.time.tv_nsec <= sent;
}

}  // namespace

bool is_timestamp_option(int name) {
  return name == SO_TIMESTAMP || name == SO_TIMESTAMPNS || name == SO_TIMESTAMPING || name == kSoTimestampNew ||
         name == kSoTimestampnsNew || name == kSoTimestampingNew;
}

// The kernel stamps packets while any socket of the machine asks for that, but it begins only after a moment.
void start_timestamps(World& world) {
  Descriptor& socket = world.network.stamped_socket;
  if (socket) return;
  socket = open_socket(AF_INET, SOCK_DGRAM);
  set_socket_option(socket, SO_TIMESTAMPNS, 1);
  const sockaddr_in unused{AF_INET, htons(1), {inet_addr("127.255.255.254")}, {}};
  check(bind(*socket, reinterpret_cast<const sockaddr*>(&unused), sizeof unused), "bind a socket");
  for (Time waited = 0; !stamps_arrivals(socket); waited += kMillisecond) {
    if (waited > world.patience) throw Refusal{"a program asks for the timestamps of packets, which this kernel lacks"};
    usleep(kMillisecond / kMicrosecond);
  }
  note_moment(world);
}

void note_moment(World& world) {
  if (!world.network.stamped_socket) return;
  auto& moments = world.network.moments;
  if (moments.size() == kMomentsMax) moments.pop_front();
  // Each moment begins a new microsecond, because that is the precision of SO_TIMESTAMP.
  const Time start = (real_wall_time() / kMicrosecond + 1) * kMicrosecond;
  while (real_wall_time() / kMicrosecond + 1 == start / kMicrosecond) {
  }
  moments.emplace_back(start, world.now());
}

bool may_receive_timestamps(const World& world, const Call& call) {
  return world.network.stamped_socket && (call.type->number == SYS_recvmsg || call.type->number == SYS_recvmmsg);
}

void convert_timestamps(World& world, const Thread& thread, size_t first, size_t count) {
  if (!may_receive_timestamps(world, thread.call)) return;
  const std::vector<Message> messages = messages_of(thread);
  for (size_t index = first; index < std::min(first + count, messages.size()); ++index) {
    for (const auto& [header, place] : controls_of(thread, messages[index])) {
      if (header.level != SOL_SOCKET || !is_timestamp_option(header.type) || header.size < CMSG_LEN(sizeof(timespec)))
        continue;
      const bool is_timeval = header.type == SO_TIMESTAMP || header.type == kSoTimestampNew;
      convert_timestamp(world, thread, place, is_timeval ? kMicrosecond : 1);
    }
  }
}

Action on_timestamp_request(World& world, Thread& thread) {
  start_timestamps(world);
  note_moment(world);  // the first request of a socket returns the present time
  return attempt({}, [&world, &thread](long result) {
    const bool is_timeval = (thread.call[arg::ioctl::kRequest] & 0xffff) == kTimestampRequests[0];
    if (result == 0)
      convert_timestamp(world, thread, thread.call[arg::ioctl::kArgument], is_timeval ? kMicrosecond : 1);
    return result;
  });
}

}  // namespace gong
