// Addresses and sockets, and the functions that the parts of the network offer each other.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "calls.hpp"

namespace gong {

constexpr int kBacklog = 4096;                         // a full queue drops connections, which retry in real time
constexpr int kFirstPort = 32768, kPortCount = 28232;  // the kernel's default range of ephemeral ports

struct Address {
  union {
    sockaddr any;
    sockaddr_in v4;
    sockaddr_in6 v6;
    sockaddr_un local;
    char bytes[sizeof(sockaddr_storage)]{};
  };
  socklen_t size = sizeof bytes;

  static Address read(const Thread& thread, uint64_t place, size_t size) {
    Address address;
    size = std::min(size, sizeof bytes - 1);
    address.size = thread.read_bytes(place, size).copy(address.bytes, size);
    return address;
  }

  // Returns a socket's own address, or that of its peer. The family is AF_UNSPEC if there is none.
  static Address of(const Descriptor& socket, decltype(getsockname) ask = getsockname) {
    Address address;
    ask(*socket, &address.any, &address.size);
    return address;
  }

  bool is_internet() const { return any.sa_family == AF_INET || any.sa_family == AF_INET6; }
  int port() const { return ntohs(v4.sin_port); }  // both families have it in the same place

  Address with_port(int port) const {
    Address changed = *this;
    changed.v4.sin_port = htons(port);
    return changed;
  }

  // Returns the path of a Unix socket, or its abstract name after "@".
  std::string path() const {
    const char* name = bytes + offsetof(sockaddr_un, sun_path);
    return *name != '\0' ? name : '@' + std::string(name + 1);
  }

  std::string host() const {
    char text[INET6_ADDRSTRLEN];
    const void* host = any.sa_family == AF_INET ? static_cast<const void*>(&v4.sin_addr) : &v6.sin6_addr;
    const std::string_view name = inet_ntop(any.sa_family, host, text, sizeof text);
    return std::string(name.starts_with("::ffff:") ? name.substr(std::strlen("::ffff:")) : name);
  }

  bool is_wildcard() const { return host() == "0.0.0.0" || host() == "::"; }
  bool is_loopback() const { return host().starts_with("127.") || host() == "::1" || is_wildcard(); }

  // Returns whether this is a multicast or a broadcast address.
  bool is_group() const {
    const Address plain = unmapped();
    if (plain.any.sa_family == AF_INET6) return IN6_IS_ADDR_MULTICAST(&v6.sin6_addr);
    return IN_MULTICAST(ntohl(plain.v4.sin_addr.s_addr)) || host().ends_with(".255.255.255");
  }

  // Returns the IPv4 address that an IPv6 socket means by this one, if any.
  Address unmapped() const {
    Address plain = *this;
    if (any.sa_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr)) return plain;
    plain.v4 = {AF_INET, v6.sin6_port, {v6.sin6_addr.s6_addr32[3]}, {}};
    return plain;
  }

  // Returns where packets to this address arrive: the wildcard stands for the loopback address.
  Address reached() const {
    Address own = *this;
    if (host() == "::") own.v6.sin6_addr = in6addr_loopback;
    if (host() == "0.0.0.0")
      (any.sa_family == AF_INET ? own.v4.sin_addr.s_addr : own.v6.sin6_addr.s6_addr32[3]) = htonl(INADDR_LOOPBACK);
    return own;
  }
};

// The places in a thread's memory that describe what it sends or receives.
struct Message {
  std::vector<iovec> buffers;
  iovec name{}, control{};

  bool has_name() const { return name.iov_base != nullptr && name.iov_len > 0; }
  Address destination(const Thread& thread) const {
    return Address::read(thread, reinterpret_cast<uint64_t>(name.iov_base), name.iov_len);
  }
};

// A `cmsghdr` without its flexible array.
struct ControlHeader {
  size_t size;
  int level, type;
};

inline std::string read_buffer(const Thread& thread, iovec buffer, size_t size_max = 1 << 16) {
  return thread.read_bytes(reinterpret_cast<uint64_t>(buffer.iov_base), std::min(buffer.iov_len, size_max));
}

template <typename Value>
std::string bytes_of(const Value& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

template <typename Value>
Value socket_option(const Descriptor& socket, int name, int level = SOL_SOCKET) {
  Value value{};
  socklen_t size = sizeof value;
  getsockopt(*socket, level, name, &value, &size);  // a pipe has no options, and the value stays zero
  return value;
}

template <typename Value>
int set_socket_option(const Descriptor& socket, int name, const Value& value, int level = SOL_SOCKET) {
  return setsockopt(*socket, level, name, &value, sizeof value);
}

inline Descriptor open_socket(int family, int type) {
  return Descriptor(check(socket(family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), "open a socket"));
}

// Returns a copy of the descriptor that is the first argument of a thread's call.
inline Descriptor socket_of(const Thread& thread) {
  return thread.process->copy_descriptor(thread.call.integer(arg::kDescriptor));
}

inline ino_t inode_of(const Descriptor& socket) {
  struct stat status;
  return fstat(*socket, &status) == 0 ? status.st_ino : 0;
}

inline bool is_udp(const Descriptor& socket) { return socket_option<int>(socket, SO_PROTOCOL) == IPPROTO_UDP; }
inline bool is_tcp(const Descriptor& socket) {
  return socket_option<int>(socket, SO_TYPE) == SOCK_STREAM && socket_option<int>(socket, SO_PROTOCOL) != 0;
}

// network/transfers.cpp
std::vector<Message> messages_of(const Thread& thread);
// Returns the control messages, each with the place of its data.
std::vector<std::pair<ControlHeader, uint64_t>> controls_of(const Thread& thread, const Message& message);
// Gives the call the deadline of SO_SNDTIMEO or SO_RCVTIMEO unless it has one, and returns whether that has passed.
bool has_timed_out(const World& world, Thread& thread, const Descriptor& socket, int option);

// network/network.cpp
// Returns the result of a `connect` that does not block, whatever the mode of the socket is.
long start_connecting(const Descriptor& socket, const Address& address);
Action connect_stream(World& world, Thread& thread, const Descriptor& socket, const Address& address);

// network/links.cpp
constexpr int kLevelOfLinks = 0x676f6e67;  // "gong"; its socket options control the links
// Notes that the thread's node receives at an address.
void note_owner(World& world, const Thread& thread, int protocol, const Address& address, int container = 0);
void note_unix_traffic(World& world, const Thread& thread, const Address& address);
Handler on_order, on_counts_request;

// network/names.cpp
// Returns the result of a `bind` by a node that has ports of its own, or nothing if the kernel can execute the call.
std::optional<long> bind_fixed_port(World& world, const Thread& thread, const Address& wanted);
// Returns where the thread's TCP connection to a loopback address really goes.
Address translate_address(World& world, const Thread& thread, const Address& wanted);

// network/containers.cpp
// Returns the node in whose network namespace the socket is, or 0 for that of the run.
int container_of(const World& world, const Descriptor& socket);
inline Port port_of(const World& world, const Descriptor& socket) {
  return {container_of(world, socket), Address::of(socket).port()};
}
// Returns whether the address is in a subnet of the containers.
bool is_behind_hub(const World& world, const Address& address);

// network/streams.cpp
// Is like `start_connecting`, but leads a connection to another node over their link.
long route_connection(World& world, const Thread& thread, const Descriptor& socket, Address address);

// network/timeouts.cpp
// Returns whether the thread's call must report ETIMEDOUT, and then clears the error of its socket.
bool take_timeout(World& world, const Thread& thread, bool is_receive);

// network/datagrams.cpp
// Returns the result of a call that sends, or nothing if the kernel can execute the call as it is.
std::optional<long> send_datagrams(World& world, Thread& thread, const std::vector<Message>& messages);

// network/socket_ports.cpp
// These two bind a socket where the kernel would choose at random, and return the result of `bind`.
long bind_next_port(World& world, const Descriptor& socket, const Address& address);
long bind_next_name(World& world, const Descriptor& socket);
// Must precede each call at which the kernel binds a socket by itself.
void bind_if_unbound(World& world, const Thread& thread, const Descriptor& socket);
void note_bound(World& world, const Thread& thread, const Descriptor& socket);
// Notes that the socket of the thread's call now receives connections or datagrams.
void note_receiver(World& world, const Thread& thread, const Descriptor& socket);
// If several sockets share a port, this decides which of them gets the sender's next connection or datagram.
void choose_receiver(World& world, int protocol, int sender_port, Port port);
std::map<ino_t, SocketHolder> find_open_sockets(const World& world);

// network/socket_options.cpp
SocketSettings& settings_of(World& world, const Descriptor& socket);
// Returns the socket whose options apply to the accepted end of a connection.
ino_t accepted_socket(const World& world, Port port, int peer_port);
// Returns the value that a program has given to an option which the supervisor keeps.
std::optional<int> kept_option(const World& world, ino_t socket, int level, int name);
Handler on_setsockopt, on_getsockopt;

// network/socket_timestamps.cpp
// SIOCGSTAMP and SIOCGSTAMPNS, in their old and their new form
constexpr uint32_t kTimestampRequests[] = {0x8906, 0x8907, 0x80108906, 0x80108907};
bool is_timestamp_option(int name);
void start_timestamps(World& world);
// Must precede each send, so that the kernel's timestamps can be converted.
void note_moment(World& world);
bool may_receive_timestamps(const World& world, const Call& call);
// Makes the timestamps virtual in some of the messages that a call has just received.
void convert_timestamps(World& world, const Thread& thread, size_t first, size_t count);
Handler on_timestamp_request;

}  // namespace gong
