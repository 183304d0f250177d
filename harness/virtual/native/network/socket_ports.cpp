// The choices that the kernel would make at random: ports, the names of Unix sockets, and receivers with SO_REUSEPORT.
#include <dirent.h>
#include <linux/filter.h>

#include <algorithm>
#include <cstdio>

#include "network/sockets.hpp"

namespace gong {
namespace {

constexpr int kNameServerPort = 53;  // every stack has one, which is idle until another socket asks it

// Returns the inode of the socket that a descriptor refers to now, or 0. This touches no file system of the run.
ino_t socket_held_by(const SocketHolder& holder) {
  constexpr std::string_view kPrefix = "socket:[";
  const std::string name =
      read_link("/proc/" + std::to_string(holder.process->id) + "/fd/" + std::to_string(holder.number));
  return name.starts_with(kPrefix) ? std::strtoull(name.c_str() + kPrefix.size(), nullptr, 10) : 0;
}

// Removes the sockets that were closed, and finds those that have moved to another descriptor or process.
void follow_sockets(const World& world, std::map<ino_t, SocketHolder>& sockets) {
  if (std::ranges::all_of(sockets, [](const auto& each) { return socket_held_by(each.second) == each.first; })) return;
  std::map<ino_t, SocketHolder> open = find_open_sockets(world);
  std::erase_if(open, [&](const auto& each) { return !sockets.contains(each.first); });
  sockets = std::move(open);
}

}  // namespace

std::map<ino_t, SocketHolder> find_open_sockets(const World& world) {
  std::map<ino_t, SocketHolder> sockets;
  for (const auto& thread : world.threads) {
    if (thread->id != thread->process->id) continue;
    const std::string path = "/proc/" + std::to_string(thread->id) + "/fd";
    const std::unique_ptr<DIR, int (*)(DIR*)> directory(opendir(path.c_str()), closedir);
    while (const dirent* entry = directory ? readdir(directory.get()) : nullptr) {
      const SocketHolder holder{thread->process, std::atoi(entry->d_name)};
      if (const ino_t inode = socket_held_by(holder)) sockets.emplace(inode, holder);
    }
  }
  return sockets;
}

long bind_next_port(World& world, const Descriptor& socket, const Address& address) {
  for (int tries = 0; tries < kPortCount; ++tries) {
    world.network.last_port = (world.network.last_port + 1) % kPortCount;
    const Address next = address.with_port(kFirstPort + world.network.last_port);
    if (bind(*socket, &next.any, next.size) == 0) {
      world.network.accepted.erase(next.port());
      return 0;
    }
    if (errno != EADDRINUSE) break;
  }
  return -errno;
}

long bind_next_name(World& world, const Descriptor& socket) {
  constexpr int kDigits = 5;  // see unix(7)
  sockaddr_un name{AF_UNIX, {}};
  do {
    std::snprintf(name.sun_path + 1, kDigits + 1, "%05x", ++world.network.last_name & 0xfffff);
    if (bind(*socket, reinterpret_cast<sockaddr*>(&name), sizeof(sa_family_t) + 1 + kDigits) == 0) return 0;
  } while (errno == EADDRINUSE);
  return -errno;
}

void bind_if_unbound(World& world, const Thread& thread, const Descriptor& socket) {
  const Address own = Address::of(socket);
  if (own.is_internet() && own.port() == 0 && bind_next_port(world, socket, own) == 0)
    note_bound(world, thread, socket);
  const bool is_unnamed = own.any.sa_family == AF_UNIX && own.size == sizeof(sa_family_t);
  if (is_unnamed && socket_option<int>(socket, SO_PASSCRED)) bind_next_name(world, socket);
}

void note_bound(World& world, const Thread& thread, const Descriptor& socket) {
  const Port port = port_of(world, socket);
  world.network.ports_bound.insert(port.second);
  if (is_udp(socket)) return note_receiver(world, thread, socket);
  world.network.listeners.erase(port);
}

void note_receiver(World& world, const Thread& thread, const Descriptor& socket) {
  Network& network = world.network;
  const Address own = Address::of(socket);
  const int container = container_of(world, socket);
  network.has_udp_ports |= is_udp(socket) && own.port() != kNameServerPort;
  note_owner(world, thread, is_udp(socket) ? IPPROTO_UDP : IPPROTO_TCP, own, container);
  if (!socket_option<int>(socket, SO_REUSEPORT)) return;
  network.sharing[{container, own.port()}][inode_of(socket)] = {thread.process, thread.call.integer(arg::kDescriptor)};
  if (network.sharing_seed == 0) network.sharing_seed = world.stream("receivers").next();
}

// The kernel hashes the sender's address with a secret, unless the group has a program that returns a valid index.
void choose_receiver(World& world, int protocol, int sender_port, Port port) {
  const auto sharing = world.network.sharing.find(port);
  if (sharing == world.network.sharing.end() || sharing->second.size() < 2) return;
  follow_sockets(world, sharing->second);
  std::map<std::string, std::vector<Descriptor>> groups;
  for (const auto& [inode, holder] : sharing->second) {
    Descriptor socket = holder.process->copy_descriptor(holder.number);
    if (settings_of(world, socket).chooses_receiver) return;
    if (protocol == IPPROTO_UDP ? is_udp(socket) : socket_option<int>(socket, SO_ACCEPTCONN)) {
      groups[Address::of(socket).host()].push_back(std::move(socket));
    }
  }
  const uint64_t hash = scramble(world.network.sharing_seed + sender_port);
  for (const auto& [host, sockets] : groups) {
    // Only the kernel's own choice skips the sockets that are connected to another peer.
    const auto is_connected = [](const Descriptor& socket) { return Address::of(socket, getpeername).is_internet(); };
    const uint32_t index = std::ranges::any_of(sockets, is_connected) ? UINT32_MAX : hash % sockets.size();
    sock_filter instruction = BPF_STMT(BPF_RET | BPF_K, index);
    check(set_socket_option(sockets[0], SO_ATTACH_REUSEPORT_CBPF, sock_fprog{1, &instruction}),
          "choose among the sockets that share port " + std::to_string(port.second));
  }
}

}  // namespace gong
