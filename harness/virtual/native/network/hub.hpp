// The network namespaces of containers; see gong.harness.cluster.network.hub.
//
//     container ── eth0 ──┐
//     container ── eth0 ──┼── hub
//     the run ──── eth0 ──┘
//
// The hub is a namespace in which every address is local, so it forwards nothing. Only a socket that is bound to one of
// its devices can send a packet out of it, so it does not refuse a connection either. A relay therefore stands in for
// each end of a connection, with that end's own address and port.
#pragma once

#include "network/sockets.hpp"

namespace gong {

constexpr int kClients = 0;         // the end to which all processes outside the nodes belong
constexpr int kFirstDevice = 1000;  // the index of the hub's device for `kClients`; the nodes' devices follow it

// An IPv4 address with the length of its subnet's prefix. The address is in network byte order.
struct SubnetAddress {
  in_addr_t host;
  int prefix;

  in_addr_t mask() const { return htonl(~0u << (32 - prefix)); }
  bool has_neighbour(in_addr_t other) const { return (other & mask()) == (host & mask()); }
};

// Lets the supervisor's thread act in another network namespace for as long as this exists.
class NamespaceVisit {
 public:
  NamespaceVisit(const Descriptor& visited, const Descriptor& home);
  ~NamespaceVisit();

 private:
  const Descriptor& home_;
};

struct Hub {
  Descriptor home, itself;                               // the namespaces of the run and of the hub
  std::map<int, std::vector<SubnetAddress>> interfaces;  // the addresses of each container, and of `kClients`
  std::map<ino_t, int> containers;                       // by their namespaces
  std::map<in_addr_t, int> owners;                       // the end that has each address
  Descriptor packets;                                    // receives UDP and ICMP from all devices

  // Returns the address from which an end reaches another, or 0 if they share no network.
  in_addr_t source_for(int end, in_addr_t target) const;
  // Returns a TCP socket whose peer can only be in the namespace of this end.
  Descriptor open_stream(int end) const;
};

// network/setup.cpp
// Creates the namespaces, and mounts them as `hub` and by their numbers in the directory that the first line of the
// plan names. Each further line has the number of an end, and its addresses as in 172.18.0.2/16. The first address of
// `kClients` in a container's first subnet is its gateway.
Hub create_hub(std::string_view plan);
// Returns the Ethernet address of both ends of a pair of devices. With that, they need no ARP, which has timers.
std::string hardware_address(int end);

}  // namespace gong
