// The addresses that an application already has, such as db:5432; see gong.harness.applications.stack.addresses.
//
// The name of a role resolves to 127.0.1.N. All nodes really listen on 127.0.0.1, so a fixed port that a node binds is
// moved to one of its own, and each `connect` is translated.
#include "network/links.hpp"

namespace gong {
namespace {

constexpr uint32_t kNamedHosts = 0x7f000100;

// Returns N for 127.0.1.N, and 0 for any other address.
int named_host(const Address& address) {
  const Address plain = address.unmapped();
  const uint32_t host = plain.any.sa_family == AF_INET ? ntohl(plain.v4.sin_addr.s_addr) : 0;
  return (host & ~0xffu) == kNamedHosts ? host & 0xff : 0;
}

Address without_name(Address address) {
  uint32_t& host = address.any.sa_family == AF_INET ? address.v4.sin_addr.s_addr : address.v6.sin6_addr.s6_addr32[3];
  if (named_host(address) != 0) host = htonl(INADDR_LOOPBACK);
  return address;
}

std::optional<Address> moved_address(const Relay& relay, int node, const Address& address) {
  const auto moved = relay.moved_ports.find({node, address.port()});
  return moved == relay.moved_ports.end() ? std::nullopt : std::optional(address.with_port(moved->second));
}

}  // namespace

std::optional<long> bind_fixed_port(World& world, const Thread& thread, const Address& wanted) {
  for (const auto& [id, relay] : world.network.relays) {
    const int node = relay->end_of(*thread.process);
    if (relay->named_nodes.empty() || node == kClients) continue;
    const Descriptor socket = socket_of(thread);
    if (!is_tcp(socket) || container_of(world, socket) != kClients) break;
    const Address address = without_name(wanted);
    const std::optional<Address> moved = moved_address(*relay, node, address);
    const int first = relay->first_binders.try_emplace(address.port(), node).first->second;
    // A program that has asked the kernel for a free port may pass it on as a number, so that one must stay.
    if (moved || first == node || address.port() >= kFirstPort) {
      const Address own = moved.value_or(address);
      return bind(*socket, &own.any, own.size) < 0 ? -errno : 0;
    }
    const long result = bind_next_port(world, socket, address);
    if (result == 0) relay->moved_ports[{node, address.port()}] = Address::of(socket).port();
    return result;
  }
  return std::nullopt;
}

Address translate_address(World& world, const Thread& thread, const Address& wanted) {
  for (const auto& [id, relay] : world.network.relays) {
    if (const auto alias = relay->aliases.find(wanted.port()); alias != relay->aliases.end()) {
      return address_of_container(*relay, alias->second.first, wanted).value_or(wanted);
    }
    if (relay->named_nodes.empty()) continue;
    const int source = relay->end_of(*thread.process);
    Address address = without_name(wanted);
    int host = named_host(wanted);
    if (host == 0) {
      if (const auto own = moved_address(*relay, source, address)) return *own;
      if (relay->owners.contains({IPPROTO_TCP, address.port()})) continue;
      if (const auto published = relay->published_ports.find(address.port()); published != relay->published_ports.end())
        host = published->second.first, address = address.with_port(published->second.second);
    }
    if (const auto node = relay->named_nodes.find({source, host}); node != relay->named_nodes.end()) {
      if (const auto own = address_of_container(*relay, node->second, address)) return *own;
      if (const auto moved = moved_address(*relay, node->second, address)) return *moved;
      if (relay->owner_of(IPPROTO_TCP, address) == node->second) return address;
    }
    relay->note_once(Notice::kUnanswered, source, host, std::to_string(address.port()));
    if (host != 0) return address.with_port(0);  // another node may have the port, and this one is always refused
  }
  return wanted;
}

}  // namespace gong
