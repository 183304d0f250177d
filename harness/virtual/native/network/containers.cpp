// Where the connections and the datagrams of containers go. See network/hub.hpp for their namespaces.
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/sockios.h>
#include <netinet/ip.h>
#include <netinet/udp.h>
#include <netpacket/packet.h>
#include <sys/ioctl.h>

#include <algorithm>

#include "network/links.hpp"

namespace gong {
namespace {

constexpr int kSoBindToIfindex = 62;  // this is newer than the headers of some systems that build gong

Address ipv4_address(in_addr_t host, int port) {
  Address address;
  address.v4 = {AF_INET, htons(port), {host}, {}};
  address.size = sizeof address.v4;
  return address;
}

// Returns an IPv4 address in the form in which the socket that has `model` takes it.
Address in_family_of(const Address& model, in_addr_t host, int port) {
  if (model.any.sa_family == AF_INET) return ipv4_address(host, port);
  Address address = model.with_port(port);
  address.v6.sin6_addr = {};
  address.v6.sin6_addr.s6_addr32[2] = htonl(0xffff);
  address.v6.sin6_addr.s6_addr32[3] = host;
  return address;
}

// Returns where a connection to a port of a node arrives. The port 0 means that nothing receives there.
Destination port_of_node(const Relay& relay, int node, const Address& wanted) {
  if (relay.is_container(node)) return {node, wanted};
  const int port = wanted.port();
  const Address local = ipv4_address(htonl(INADDR_LOOPBACK), port);
  if (relay.moved_ports.contains({node, port})) return {node, local.with_port(relay.moved_ports.at({node, port}))};
  return {node, relay.owner_of(IPPROTO_TCP, local) == node ? local : local.with_port(0)};
}

// The gateway stands for the run's own localhost, which has the published ports.
Destination port_of_gateway(const Relay& relay, int source, const Address& wanted) {
  const Address local = ipv4_address(htonl(INADDR_LOOPBACK), wanted.port());
  const auto published = relay.published_ports.find(wanted.port());
  if (published == relay.published_ports.end() || relay.owners.contains({IPPROTO_TCP, wanted.port()})) {
    return {relay.owner_of(IPPROTO_TCP, local), local};
  }
  const auto [host, port] = published->second;
  const int node = relay.named_nodes.at({source, host});
  return port_of_node(relay, node, address_of_container(relay, node, local).value_or(local).with_port(port));
}

// Returns the address at the gateway that a container's connection to its own localhost stands for, if any.
std::optional<Address> shared_localhost(const World& world, const Relay& relay, int container, const Address& address) {
  const Address plain = address.unmapped();
  const int port = plain.port();
  if (!relay.sharing_localhost.contains(container) || plain.any.sa_family != AF_INET || !plain.is_loopback() ||
      world.network.listeners.contains({container, port})) {
    return std::nullopt;
  }
  if (!relay.published_ports.contains(port) && !relay.owners.contains({IPPROTO_TCP, port})) return std::nullopt;
  for (const SubnetAddress& gateway : relay.hub->interfaces.at(kClients)) {
    if (relay.hub->source_for(container, gateway.host)) return in_family_of(address, gateway.host, port);
  }
  return std::nullopt;
}

void send_packet(World& world, Relay& relay, int source, int target, const std::string& packet) {
  Link* link = relay.link(source, target);
  if (link == nullptr || !relay.hub->interfaces.contains(target)) return;
  relay.hits.cut += link->is_cut;
  if (link->is_cut || relay.datagrams.size() >= kDatagramsMax) return;
  link->last_due = std::max(link->last_due, relay.draw_due(world, *link, packet.size()));
  relay.datagrams.emplace(link->last_due, Datagram{link, {}, {}, packet});
}

bool is_for_group(const Hub& hub, int source, in_addr_t target) {
  const auto is_broadcast = [target](const SubnetAddress& own) { return target == (own.host | ~own.mask()); };
  return IN_MULTICAST(ntohl(target)) || target == INADDR_BROADCAST ||
         std::ranges::any_of(hub.interfaces.at(source), is_broadcast);
}

iphdr header_of(const std::string& packet) {
  iphdr header{};
  packet.copy(reinterpret_cast<char*>(&header), sizeof header);
  return header;
}

}  // namespace

in_addr_t Hub::source_for(int end, in_addr_t target) const {
  for (const SubnetAddress& own : interfaces.at(end)) {
    if (own.has_neighbour(target)) return own.host;
  }
  return INADDR_ANY;
}

Descriptor Hub::open_stream(int end) const {
  const NamespaceVisit visit(itself, home);
  Descriptor stream = open_socket(AF_INET, SOCK_STREAM);
  check(set_socket_option(stream, kSoBindToIfindex, kFirstDevice + end), "bind a socket to a device");
  return stream;
}

void open_hub(Relay& relay, std::string_view plan) {
  Hub& hub = relay.hub.emplace(create_hub(plan));
  const NamespaceVisit visit(hub.itself, hub.home);
  hub.packets = Descriptor(check(socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, htons(ETH_P_IP)),
                                 "receive the datagrams of containers (CAP_NET_RAW)"));
  sock_filter program[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, static_cast<uint32_t>(SKF_AD_OFF + SKF_AD_IFINDEX)),
      BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, kFirstDevice, 0, 4),
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, offsetof(iphdr, protocol)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_UDP, 1, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_ICMP, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, IP_MAXPACKET),
      BPF_STMT(BPF_RET | BPF_K, 0),
  };
  check(set_socket_option(hub.packets, SO_ATTACH_FILTER, sock_fprog{std::size(program), program}), "filter a socket");
}

int container_of(const World& world, const Descriptor& socket) {
  for (const auto& [id, relay] : world.network.relays) {
    if (!relay->hub) continue;
    const auto container = relay->hub->containers.find(inode_of(Descriptor(ioctl(*socket, SIOCGSKNS))));
    if (container != relay->hub->containers.end()) return container->second;
  }
  return kClients;
}

std::optional<Address> address_of_container(const Relay& relay, int node, const Address& model) {
  if (!relay.is_container(node) || relay.hub->interfaces.at(node).empty()) return std::nullopt;
  return in_family_of(model, relay.hub->interfaces.at(node)[0].host, model.port());
}

bool is_behind_hub(const World& world, const Address& address) {
  const Address plain = address.unmapped();
  return std::ranges::any_of(world.network.relays, [&plain](const auto& each) {
    const std::optional<Hub>& hub = each.second->hub;
    return hub && plain.any.sa_family == AF_INET && hub->source_for(kClients, plain.v4.sin_addr.s_addr);
  });
}

long route_through_hub(World& world, Relay& relay, const Thread& thread, const Descriptor& socket,
                       const Address& address) {
  const Hub& hub = *relay.hub;
  const int container = container_of(world, socket);
  if (const auto shared = shared_localhost(world, relay, container, address)) {
    return route_through_hub(world, relay, thread, socket, *shared);
  }
  const int source = container == kClients ? relay.end_of(*thread.process) : container;
  Address wanted = address.unmapped(), caller = Address::of(socket).unmapped();
  const in_addr_t host = wanted.v4.sin_addr.s_addr;
  const in_addr_t own = wanted.any.sa_family == AF_INET ? hub.source_for(container, host) : INADDR_ANY;
  const std::string name = wanted.host() + ":" + std::to_string(wanted.port());
  if (wanted.is_loopback() || (own != INADDR_ANY && own == host)) {
    if (container != kClients && !world.network.listeners.contains({container, wanted.port()})) {
      relay.note_once(Notice::kRefused, source, source, name);
    }
    choose_receiver(world, IPPROTO_TCP, caller.port(), {container, wanted.port()});
    return start_connecting(socket, address);
  }
  if (own == INADDR_ANY || !hub.owners.contains(host)) {
    relay.note_once(Notice::kRefused, source, kAnyNode, name);
    return -EHOSTUNREACH;
  }
  // The clients use other ports than the health checks of gong, which no fault affects.
  const auto alias = container == kClients ? relay.aliases.find(wanted.port()) : relay.aliases.end();
  const bool is_direct = source == kClients && alias == relay.aliases.end();
  const int owner = hub.owners.at(host);
  if (alias != relay.aliases.end()) wanted = wanted.with_port(alias->second.second);
  const Destination callee =
      owner == kClients ? port_of_gateway(relay, source, wanted) : port_of_node(relay, owner, wanted);
  if (caller.is_wildcard()) caller = ipv4_address(own, caller.port());
  const bool has_link = !is_direct && callee.node != kClients && callee.node != source;
  Link& link = has_link ? *relay.link(source, callee.node) : relay.direct;
  if (const auto result = connect_behind_hub(world, relay, link, socket, {container, caller}, address, callee)) {
    return *result;
  }
  if (source != kClients) relay.note_once(Notice::kRefused, source, callee.node, name);
  return start_connecting(socket, in_family_of(address, htonl(INADDR_LOOPBACK), 0));  // the kernel refuses this
}

bool take_packets(World& world, Relay& relay) {
  static char buffer[IP_MAXPACKET];
  for (bool has_taken = false;; has_taken = true) {
    sockaddr_ll device{};
    socklen_t device_size = sizeof device;
    const Hub& hub = *relay.hub;
    const ssize_t size =
        recvfrom(*hub.packets, buffer, sizeof buffer, 0, reinterpret_cast<sockaddr*>(&device), &device_size);
    if (size < 0) return has_taken;
    std::string packet(buffer, size);
    const iphdr header = header_of(packet);
    const int source = device.sll_ifindex - kFirstDevice;
    // The sender has left the checksum to its device, and IPv4 allows a datagram to have none.
    const size_t checksum = 4 * header.ihl + offsetof(udphdr, check);
    if (header.protocol == IPPROTO_UDP && packet.size() >= checksum + 2) packet[checksum] = packet[checksum + 1] = 0;
    if (is_for_group(hub, source, header.daddr)) {
      for (const auto& [end, addresses] : hub.interfaces) {
        if (end != kClients && hub.source_for(end, header.saddr)) send_packet(world, relay, source, end, packet);
      }
    } else if (hub.owners.contains(header.daddr) && hub.source_for(source, header.daddr)) {
      send_packet(world, relay, source, hub.owners.at(header.daddr), packet);
    }
  }
}

void deliver_packet(World& world, const Hub& hub, int end, const std::string& packet) {
  if (const iphdr header = header_of(packet); header.protocol == IPPROTO_UDP) {
    udphdr ports{};
    packet.copy(reinterpret_cast<char*>(&ports), sizeof ports, std::min<size_t>(4 * header.ihl, packet.size()));
    choose_receiver(world, IPPROTO_UDP, ntohs(ports.source), {end, ntohs(ports.dest)});
  }
  sockaddr_ll device{AF_PACKET, htons(ETH_P_IP), kFirstDevice + end, 0, 0, ETH_ALEN, {}};
  hardware_address(end).copy(reinterpret_cast<char*>(device.sll_addr), ETH_ALEN);
  check(sendto(*hub.packets, packet.data(), packet.size(), 0, reinterpret_cast<sockaddr*>(&device), sizeof device),
        "deliver a datagram");
}

}  // namespace gong
