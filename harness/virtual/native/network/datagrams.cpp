// UDP over links. A cut link loses its datagrams, and a slow one delivers them late and in order.
#include <sys/syscall.h>

#include <algorithm>

#include "network/links.hpp"

namespace gong {
namespace {

constexpr size_t kDatagramBytesMax = 65'507;
constexpr int kUdpCork = 1, kUdpSegment = 103;

// Returns the link whose fault a datagram meets, if any, with its relay.
std::pair<Relay*, Link*> find_fault(World& world, const Thread& thread, const Descriptor& socket,
                                    const Address& target) {
  for (const auto& [id, relay] : world.network.relays) {
    const int source = relay->end_of(*thread.process);
    if (source == kClients || !target.is_internet() || container_of(world, socket) != kClients) continue;
    if (target.is_group()) {
      if (relay->owners.contains({IPPROTO_UDP, target.port()}))
        relay->note_bypass(source, kAnyNode, "UDP to the group " + target.host());
      break;
    }
    const int owner = target.is_loopback() ? relay->owner_of(IPPROTO_UDP, target) : kClients;
    Link* link = owner == kClients ? nullptr : relay->link(source, owner);
    if (link == nullptr || !(link->is_cut || link->is_slow() || link->last_due >= world.now())) break;
    if (!settings_of(world, socket).joins_datagrams && !socket_option<int>(socket, kUdpCork, IPPROTO_UDP))
      return {relay.get(), link};
    relay->note_bypass(source, owner, "UDP with MSG_MORE or UDP_CORK");
  }
  return {};
}

// Returns the size of the datagrams into which the kernel would split a message; see UDP_SEGMENT in udp(7).
size_t segment_size(const Thread& thread, const Descriptor& socket, const Message& message) {
  size_t size = socket_option<int>(socket, kUdpSegment, IPPROTO_UDP);
  for (const auto& [header, place] : controls_of(thread, message)) {
    if (header.level == IPPROTO_UDP && header.type == kUdpSegment) size = thread.read<uint16_t>(place).value_or(0);
  }
  return size == 0 ? kDatagramBytesMax : size;
}

// Sends, delays or loses one message for a thread, and returns the result for its call.
long send_datagram(World& world, const Thread& thread, const Descriptor& socket, const Message& message,
                   Address target) {
  std::string bytes;
  for (const iovec& buffer : message.buffers) bytes += read_buffer(thread, buffer);
  const auto [relay, link] = find_fault(world, thread, socket, target);
  if (link == nullptr) {
    std::string control = read_buffer(thread, message.control);
    iovec buffer{bytes.data(), bytes.size()};
    const msghdr header{
        message.has_name() ? &target : nullptr, target.size, &buffer, 1, control.data(), control.size(), 0};
    return sendmsg(*socket, &header, flags_of(thread.call) | MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno
                                                                                              : std::ssize(bytes);
  }
  if (bytes.size() > kDatagramBytesMax) return -EMSGSIZE;
  relay->hits.cut += link->is_cut;
  if (link->is_cut || relay->datagrams.size() >= kDatagramsMax) return bytes.size();
  link->last_due = std::max(link->last_due, relay->draw_due(world, *link, bytes.size()));
  const size_t size = segment_size(thread, socket, message);
  for (size_t offset = 0; offset == 0 || offset < bytes.size(); offset += size) {
    relay->datagrams.emplace(link->last_due, Datagram{link, Address::of(socket).unmapped(), target.reached().unmapped(),
                                                      bytes.substr(offset, size)});
  }
  return bytes.size();
}

// A copy of the sender's socket would keep its port in use after a kill, so a raw socket sends in its name.
void inject(const Datagram& datagram) {
  const Address source = datagram.source.with_port(0), target = datagram.target.with_port(0);
  const Descriptor raw(
      check(socket(target.any.sa_family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_UDP), "delay a datagram (CAP_NET_RAW)"));
  const uint16_t header[] = {htons(datagram.source.port()), htons(datagram.target.port()),
                             htons(8 + datagram.bytes.size()), 0};
  constexpr int kChecksumOffset = 6;  // only IPv4 allows the checksum 0
  if (target.any.sa_family == AF_INET6) set_socket_option(raw, IPV6_CHECKSUM, kChecksumOffset, IPPROTO_IPV6);
  if (!source.is_wildcard()) check(bind(*raw, &source.any, source.size), "bind a raw socket");
  const std::string packet = bytes_of(header) + datagram.bytes;
  check(sendto(*raw, packet.data(), packet.size(), 0, &target.any, target.size), "send a delayed datagram");
}

// Returns whether even a socket that is connected needs a look, which every `write` then pays for.
bool watches_connected_sockets(const Network& network) {
  const auto is_disturbed = [](const auto& each) { return each.second->has_faults || !each.second->datagrams.empty(); };
  return network.has_udp_ports && (!network.sharing.empty() || std::ranges::any_of(network.relays, is_disturbed));
}

}  // namespace

std::optional<long> send_datagrams(World& world, Thread& thread, const std::vector<Message>& messages) {
  const Call& call = thread.call;
  const bool has_more = flags_of(call) & MSG_MORE;
  if (messages.empty() || !(messages[0].has_name() || has_more || watches_connected_sockets(world.network)))
    return std::nullopt;
  const Descriptor socket = socket_of(thread);
  if (socket_option<int>(socket, SO_TYPE) != SOCK_DGRAM) return std::nullopt;
  bind_if_unbound(world, thread, socket);
  if (has_more) settings_of(world, socket).joins_datagrams = true;
  std::vector<Address> targets;
  bool meets_fault = false;
  for (const Message& message : messages) {
    const Address& target =
        targets.emplace_back(message.has_name() ? message.destination(thread) : Address::of(socket, getpeername));
    if (target.any.sa_family == AF_UNIX && message.has_name()) note_unix_traffic(world, thread, target);
    if (target.is_internet()) {
      const auto [container, port] = port_of(world, socket);
      choose_receiver(world, IPPROTO_UDP, port, {container, target.port()});
    }
    meets_fault |= find_fault(world, thread, socket, target).second != nullptr;
  }
  if (!meets_fault) return std::nullopt;
  for (long index = 0; index < std::ssize(messages); ++index) {
    const long result = send_datagram(world, thread, socket, messages[index], targets[index]);
    if (call.type->number != SYS_sendmmsg || result < 0) return index == 0 ? result : index;
    thread.write<unsigned>(call[arg::mmsg::kMessages] + index * sizeof(mmsghdr) + offsetof(mmsghdr, msg_len), result);
  }
  return messages.size();
}

void deliver_datagrams(World& world, Relay& relay) {
  while (!relay.datagrams.empty() && relay.datagrams.begin()->first <= world.now()) {
    const Datagram datagram = std::move(relay.datagrams.extract(relay.datagrams.begin()).mapped());
    relay.hits.cut += datagram.link->is_cut;
    if (datagram.link->is_cut) continue;
    note_moment(world);
    if (!datagram.target.is_internet()) {
      deliver_packet(world, *relay.hub, datagram.link->target, datagram.bytes);
      continue;
    }
    choose_receiver(world, IPPROTO_UDP, datagram.source.port(), {kClients, datagram.target.port()});
    inject(datagram);
  }
}

}  // namespace gong
