// The loopback network of the run. It delivers data during the call that sends it, and its ports are predictable.
#include <arpa/inet.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/un.h>

#include <algorithm>

#include "calls.hpp"

namespace gong {
namespace {

constexpr int kFirstPort = 32768, kPortCount = 28232;  // the kernel's default range of ephemeral ports
constexpr int kBacklog = 4096;                         // a full queue drops connections, which retry in real time

// Each of these would make TCP depend on real time: by a timer, or by a measurement of it.
constexpr std::pair<const char*, const char*> kTcpSettings[] = {
    {"tcp_autocorking", "0"},
    {"tcp_slow_start_after_idle", "0"},
    {"tcp_early_retrans", "0"},
    {"tcp_no_metrics_save", "1"},
    {"tcp_max_tw_buckets", "0"},
    {"tcp_moderate_rcvbuf", "0"},
    {"tcp_rmem", "4096 1048576 1048576"},
    {"tcp_wmem", "4096 1048576 1048576"},
};

// The C library asks these optional services about users and hosts, and logs to the last. It does without them.
constexpr std::string_view kOptionalServices[] = {"/var/run/nscd/",     "/run/nscd/", "/run/systemd/",
                                                  "/var/lib/sss/",      "/run/dbus/", "/var/run/dbus/",
                                                  "/run/avahi-daemon/", "/dev/log"};

template <typename Value>
std::string bytes_of(const Value& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

std::string attribute(unsigned short type, const std::string& value) {
  std::string bytes = bytes_of(rtattr{static_cast<unsigned short>(RTA_LENGTH(value.size())), type}) + value;
  bytes.resize(RTA_ALIGN(bytes.size()));
  return bytes;
}

// Sends a request about a route to the kernel, and returns 0 or an error number.
int change_route(uint16_t type, uint16_t flags, const std::string& route) {
  const Descriptor kernel(check(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE), "open a netlink socket"));
  const nlmsghdr header{static_cast<uint32_t>(NLMSG_LENGTH(route.size())), type,
                        static_cast<uint16_t>(NLM_F_REQUEST | NLM_F_ACK | flags), 0, 0};
  write_all(kernel, bytes_of(header) + route, "to a netlink socket");
  struct {
    nlmsghdr header;
    nlmsgerr result;
  } response;
  check(read(*kernel, &response, sizeof response), "read from a netlink socket");
  return -response.result.error;
}

// Replaces a local route by one that acknowledges each segment at once, and whose congestion control does not pace.
void tune_route(uint8_t family, const char* address, uint8_t prefix) {
  char destination[sizeof(in6_addr)];
  inet_pton(family, address, destination);
  const rtmsg header{family, prefix, 0, 0, RT_TABLE_LOCAL, RTPROT_KERNEL, RT_SCOPE_HOST, RTN_LOCAL, 0};
  std::string route = bytes_of(header) + attribute(RTA_OIF, bytes_of(if_nametoindex("lo"))) +
                      attribute(RTA_DST, {destination, family == AF_INET ? sizeof(in_addr) : sizeof(in6_addr)});
  if (family == AF_INET) route += attribute(RTA_PREFSRC, bytes_of(htonl(INADDR_LOOPBACK)));
  errno = change_route(RTM_DELROUTE, 0, route);
  if (errno != 0 && family == AF_INET6) return;  // the machine has no IPv6
  const std::string metrics = attribute(RTAX_QUICKACK, bytes_of(1)) + attribute(RTAX_INITCWND, bytes_of(1000)) +
                              attribute(RTAX_INITRWND, bytes_of(1000)) + attribute(RTAX_CC_ALGO, {"reno", 5});
  errno = change_route(RTM_NEWROUTE, NLM_F_CREATE, route + attribute(RTA_METRICS, metrics));
  check(errno == 0 ? 0 : -1, "change the route to " + std::string(address));
}

struct Address {
  union {
    sockaddr any;
    sockaddr_in v4;
    sockaddr_in6 v6;
    sockaddr_un local;
    char bytes[sizeof(sockaddr_storage)]{};
  };
  socklen_t size = sizeof bytes;

  static Address of_call(const Thread& thread) {
    Address address;
    const size_t size = std::min<size_t>(static_cast<unsigned>(thread.call[2]), sizeof bytes - 1);
    address.size = thread.read_bytes(thread.call[1], size).copy(address.bytes, size);
    return address;
  }

  bool is_internet() const { return any.sa_family == AF_INET || any.sa_family == AF_INET6; }
  bool is_file() const { return any.sa_family == AF_UNIX && local.sun_path[0] != '\0'; }
  int port() const { return ntohs(v4.sin_port); }  // both families have it in the same place
  std::string path() const { return bytes + offsetof(sockaddr_un, sun_path); }

  std::string host() const {
    char text[INET6_ADDRSTRLEN];
    const void* host = any.sa_family == AF_INET ? static_cast<const void*>(&v4.sin_addr) : &v6.sin6_addr;
    const std::string_view name = inet_ntop(any.sa_family, host, text, sizeof text);
    return std::string(name.starts_with("::ffff:") ? name.substr(std::strlen("::ffff:")) : name);
  }

  bool is_loopback() const {
    const std::string name = host();
    return name.starts_with("127.") || name == "0.0.0.0" || name == "::1" || name == "::";
  }
};

// Binds a socket to the next free port, where the kernel would choose one at random. Returns the result of `bind`.
long bind_next_port(World& world, const Descriptor& socket, Address address) {
  for (int tries = 0; tries < kPortCount; ++tries) {
    world.network.last_port = (world.network.last_port + 1) % kPortCount;
    address.v4.sin_port = htons(kFirstPort + world.network.last_port);
    if (bind(*socket, &address.any, address.size) == 0) {
      world.network.ports_bound.insert(address.port());
      return 0;
    }
    if (errno != EADDRINUSE) break;
  }
  return -errno;
}

// Prepares an Internet socket to connect or to listen. Returns whether it is a TCP socket.
bool prepare_socket(World& world, const Thread& thread) {
  const Descriptor socket = thread.process->copy_descriptor(thread.call.integer(0));
  Address own;
  if (getsockname(*socket, &own.any, &own.size) < 0 || !own.is_internet()) return false;
  if (own.port() == 0) bind_next_port(world, socket, own);
  const int on = 1;  // accepted sockets inherit the option
  return setsockopt(*socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0;
}

// Returns the port of the proxy through which the thread's node reaches a port, or 0. The directory of routes has a
// symbolic link from the number of the one to the number of the other; see gong.harness.cluster.network.routed.
int proxy_for(const Thread& thread, int port) {
  const std::string& routes = thread.process->routes;
  return routes.empty() ? 0 : std::atoi(read_link(routes + "/" + std::to_string(port)).c_str());
}

void set_port(const Thread& thread, uint64_t address, int port) {
  thread.write(address + offsetof(sockaddr_in, sin_port), htons(port));
}

// The kernel gives the ID 0 to a process of another PID namespace.
bool has_outside_peer(const Thread& thread) {
  ucred peer;
  socklen_t size = sizeof peer;
  const Descriptor socket = thread.process->copy_descriptor(thread.call.integer(0));
  return getsockopt(*socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.pid == 0 &&
         peer.uid != static_cast<uid_t>(-1);
}

Refusal outside_connection(const Thread& thread, const std::string& target) {
  return {thread.describe() + " connects to " + target +
          ", which is outside the run. In virtual time, programs can only reach programs that the run has started"};
}

}  // namespace

void configure_network() {
  const Descriptor control(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), "open a socket"));
  ifreq loopback{};
  std::strcpy(loopback.ifr_name, "lo");
  loopback.ifr_flags = IFF_UP;
  check(ioctl(*control, SIOCSIFFLAGS, &loopback), "start the loopback interface");
  for (const auto& [name, value] : kTcpSettings) write_file(std::string("/proc/sys/net/ipv4/") + name, value);
  tune_route(AF_INET, "127.0.0.0", 8);
  tune_route(AF_INET, "127.0.0.1", 32);
  tune_route(AF_INET6, "::1", 128);
}

Action on_bind(World& world, Thread& thread) {
  const Address address = Address::of_call(thread);
  if (!address.is_internet()) return proceed();
  if (address.port() == 0) {
    return respond(bind_next_port(world, thread.process->copy_descriptor(thread.call.integer(0)), address));
  }
  world.network.ports_bound.insert(address.port());
  return proceed();
}

Action on_listen(World& world, Thread& thread) {
  if (!prepare_socket(world, thread)) return proceed();
  Registers registers = thread.call.registers;
  registers.set_argument(1, kBacklog);
  return attempt(registers);
}

Action on_connect(World& world, Thread& thread) {
  if (std::exchange(thread.call.was_attempted, false)) return block_and_retry(world, thread.call);
  const Address address = Address::of_call(thread);
  if (address.is_file()) {
    const auto is_prefix = [path = address.path()](std::string_view prefix) { return path.starts_with(prefix); };
    if (std::ranges::any_of(kOptionalServices, is_prefix)) return respond(-ENOENT);
    return attempt({}, [&thread, path = address.path()](long result) {
      if (result == 0 && has_outside_peer(thread)) throw outside_connection(thread, path);
      return result;
    });
  }
  if (!address.is_internet() || !prepare_socket(world, thread)) return attempt();
  const int port = address.port(), proxy = proxy_for(thread, port);
  if (!address.is_loopback()) throw outside_connection(thread, address.host() + " port " + std::to_string(port));
  if (!world.network.ports_called.contains(port)) world.network.ports_called[port] = thread.describe();
  if (proxy == 0) return attempt();
  world.network.proxied_ports[proxy] = port;
  set_port(thread, thread.call[1], proxy);
  return attempt({}, [&thread, port](long result) {
    set_port(thread, thread.call[1], port);
    return result;
  });
}

Action on_getpeername(World& world, Thread& thread) {
  if (thread.process->routes.empty()) return proceed();
  return attempt({}, [&world, &thread](long result) {
    const auto peer = thread.read<sockaddr_in>(thread.call[1]);
    if (result != 0 || !peer || (peer->sin_family != AF_INET && peer->sin_family != AF_INET6)) return result;
    const auto proxied = world.network.proxied_ports.find(ntohs(peer->sin_port));
    if (proxied != world.network.proxied_ports.end()) set_port(thread, thread.call[1], proxied->second);
    return result;
  });
}

// These options would make the kernel hold data back, or give up a connection, after some real time.
Action on_setsockopt(World&, Thread& thread) {
  switch (thread.call.integer(2)) {
    case TCP_NODELAY:
    case TCP_CORK:
    case TCP_DEFER_ACCEPT:
    case TCP_USER_TIMEOUT:
    case TCP_CONGESTION: return respond(0);
    default: return proceed();
  }
}

std::vector<CallType> network_calls() {
  return {
      CALL(bind, on_bind, Cost::kCall),
      CALL(listen, on_listen, Cost::kCall),
      CALL(connect, on_connect, Cost::kCall),
      CALL(getpeername, on_getpeername, Cost::kFree),
      CALL(setsockopt, on_setsockopt, Cost::kFree, {6 /* IPPROTO_TCP */}),
  };
}

}  // namespace gong
