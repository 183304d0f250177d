// The interfaces of the run and of its containers. They deliver data during the call that sends it.
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>

#include "network/hub.hpp"

namespace gong {
namespace {

constexpr int kEthernetIndex = 100;        // the kernel starts a pair of devices late if both have the same index
constexpr uint32_t kEthernetMtu = 65'535;  // no datagram is fragmented

// Each of these would make TCP depend on real time: by a timer, or by a measurement of it.
constexpr std::pair<const char*, const char*> kTcpSettings[] = {
    {"tcp_autocorking", "0"},     {"tcp_slow_start_after_idle", "0"},   {"tcp_early_retrans", "0"},
    {"tcp_no_metrics_save", "1"}, {"tcp_max_tw_buckets", "0"},          {"tcp_syn_retries", "127"},
    {"tcp_moderate_rcvbuf", "0"}, {"tcp_rmem", "4096 1048576 1048576"}, {"tcp_wmem", "4096 1048576 1048576"},
    {"tcp_timestamps", "0"},  // the kernel merges queued segments only if their timestamps are equal
};

// If a slow reader's window has no room for a whole segment, the sender waits for its retransmission timeout, and then
// sends a part as a probe. This is the longest such timeout. Data then moves only when the reader makes room.
constexpr uint32_t kLongestTimeoutMs = 120'000;
bool has_long_timeouts = false;

std::string attribute(unsigned short type, const std::string& value) {
  std::string bytes = bytes_of(rtattr{static_cast<unsigned short>(RTA_LENGTH(value.size())), type}) + value;
  bytes.resize(RTA_ALIGN(bytes.size()));
  return bytes;
}

// Sends a request about a device, an address or a route to the kernel, and returns 0 or an error number.
int ask_kernel(uint16_t type, uint16_t flags, const std::string& request) {
  const Descriptor kernel(check(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE), "open a netlink socket"));
  const nlmsghdr header{static_cast<uint32_t>(NLMSG_LENGTH(request.size())), type,
                        static_cast<uint16_t>(NLM_F_REQUEST | NLM_F_ACK | flags), 0, 0};
  write_all(kernel, bytes_of(header) + request, "to a netlink socket");
  struct {
    nlmsghdr header;
    nlmsgerr result;
  } response;
  check(read(*kernel, &response, sizeof response), "read from a netlink socket");
  return -response.result.error;
}

void create_in_kernel(uint16_t type, const std::string& request, const std::string& what) {
  errno = ask_kernel(type, NLM_F_CREATE, request);
  check(errno == 0 ? 0 : -1, "create " + what);
}

// `destination` has the bytes of an IPv4 or an IPv6 address.
std::string route_to(const std::string& destination, uint8_t prefix, int device, uint8_t type, uint8_t scope) {
  const uint8_t family = destination.size() == sizeof(in_addr) ? AF_INET : AF_INET6;
  const uint8_t table = type == RTN_LOCAL ? RT_TABLE_LOCAL : RT_TABLE_MAIN;
  return bytes_of(rtmsg{family, prefix, 0, 0, table, RTPROT_KERNEL, scope, type, 0}) +
         attribute(RTA_OIF, bytes_of(device)) + attribute(RTA_DST, destination);
}

// Adds a route that acknowledges each segment at once, and whose congestion control does not pace.
void add_route(const std::string& route) {
  std::string metrics = attribute(RTAX_QUICKACK, bytes_of(1)) + attribute(RTAX_INITCWND, bytes_of(1000)) +
                        attribute(RTAX_INITRWND, bytes_of(1000)) + attribute(RTAX_CC_ALGO, {"reno", 5});
  if (has_long_timeouts) {
    metrics += attribute(RTAX_LOCK, bytes_of(1 << RTAX_RTO_MIN)) + attribute(RTAX_RTO_MIN, bytes_of(kLongestTimeoutMs));
  }
  create_in_kernel(RTM_NEWROUTE, route + attribute(RTA_METRICS, metrics), "a route");
}

// Replaces the kernel's local route by such a one.
void tune_local_route(in_addr_t destination, uint8_t prefix, int device, in_addr_t source) {
  const std::string route = route_to(bytes_of(destination), prefix, device, RTN_LOCAL, RT_SCOPE_HOST) +
                            attribute(RTA_PREFSRC, bytes_of(source));
  ask_kernel(RTM_DELROUTE, 0, route);
  add_route(route);
}

void set_ipv4(const std::string& name, const std::string& value) { write_file("/proc/sys/net/ipv4/" + name, value); }

// Without IPv6, new devices neither solicit routers nor check their addresses, which they would do in real time.
void keep_new_devices_silent() {
  const std::string setting = "/proc/sys/net/ipv6/conf/default/disable_ipv6";
  if (access(setting.c_str(), F_OK) == 0) write_file(setting, "1");
}

Descriptor current_namespace() {
  return Descriptor(check(open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC), "open its network namespace"));
}

// Returns a namespace that has only a loopback interface, and mounts it at `path`.
Descriptor create_namespace(const Descriptor& home, const std::string& path) {
  const NamespaceVisit visit(home, home);
  if (unshare(CLONE_NEWNET) < 0) throw forbidden("create a network namespace");
  configure_network();
  keep_new_devices_silent();
  set_ipv4("icmp_ratemask", "0");  // the limit depends on real time
  const Descriptor file(check(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0444), "create " + path));
  check(mount("/proc/thread-self/ns/net", path.c_str(), nullptr, MS_BIND, nullptr), "mount a network namespace");
  return current_namespace();
}

std::string device_request(int index, unsigned flags = 0) {
  return bytes_of(ifinfomsg{AF_UNSPEC, 0, 0, index, flags, flags});
}

void start_device(int index) { create_in_kernel(RTM_SETLINK, device_request(index, IFF_UP | IFF_NOARP), "a link"); }

// The kernel drops a new device's packets until one of its own threads has noticed the carrier.
void wait_until_running(int index) {
  const Descriptor control = open_socket(AF_INET, SOCK_DGRAM);
  ifreq device{};
  if_indextoname(index, device.ifr_name);
  while (check(ioctl(*control, SIOCGIFFLAGS, &device), "look at a device") == 0 && !(device.ifr_flags & IFF_RUNNING)) {
    usleep(200);
  }
}

// Joins the current namespace to the hub by a pair of devices.
void attach_to_hub(const Hub& hub, const Descriptor& own, int end) {
  const auto device = [end](int index, const std::string& name) {
    // With one segment in each packet, the kernel splits a message that has UDP_SEGMENT before the hub sees it.
    return device_request(index) + attribute(IFLA_IFNAME, name + '\0') +
           attribute(IFLA_ADDRESS, hardware_address(end)) + attribute(IFLA_MTU, bytes_of(kEthernetMtu)) +
           attribute(IFLA_GSO_MAX_SEGS, bytes_of(1));
  };
  const int index = kFirstDevice + end;
  const std::string peer =
      device(index, "end" + std::to_string(end)) + attribute(IFLA_NET_NS_FD, bytes_of(*hub.itself));
  const std::string kind =
      attribute(IFLA_INFO_KIND, "veth") + attribute(IFLA_INFO_DATA, attribute(VETH_INFO_PEER, peer));
  create_in_kernel(RTM_NEWLINK, device(kEthernetIndex, "eth0") + attribute(IFLA_LINKINFO, kind),
                   "a virtual Ethernet device, which needs the kernel module veth");
  start_device(kEthernetIndex);
  {
    const NamespaceVisit visit(hub.itself, own);
    start_device(index);
    add_route(route_to(bytes_of(INADDR_ANY), 0, index, RTN_UNICAST, RT_SCOPE_LINK) +
              attribute(RTA_PRIORITY, bytes_of(index)));
    wait_until_running(index);
  }
  wait_until_running(kEthernetIndex);
}

void assign_address(const SubnetAddress& address) {
  const std::string host = bytes_of(address.host);
  const ifaddrmsg header{AF_INET, static_cast<uint8_t>(address.prefix), 0, RT_SCOPE_UNIVERSE, kEthernetIndex};
  create_in_kernel(RTM_NEWADDR,
                   bytes_of(header) + attribute(IFA_LOCAL, host) +
                       attribute(IFA_BROADCAST, bytes_of(address.host | ~address.mask())) +
                       attribute(IFA_FLAGS, bytes_of(IFA_F_NOPREFIXROUTE)),
                   "an address");
  tune_local_route(address.host, 32, kEthernetIndex, address.host);
  add_route(
      route_to(bytes_of(address.host & address.mask()), address.prefix, kEthernetIndex, RTN_UNICAST, RT_SCOPE_LINK) +
      attribute(RTA_PREFSRC, host));
}

// Programs find their own address by the default route. It ends in the hub, like all others.
void set_up_interface(const Hub& hub, const Descriptor& own, int end) {
  const std::vector<SubnetAddress>& addresses = hub.interfaces.at(end);
  if (addresses.empty()) return;
  const NamespaceVisit visit(own, hub.home);
  attach_to_hub(hub, own, end);
  for (const SubnetAddress& address : addresses) assign_address(address);
  if (end == kClients) return;
  add_route(route_to(bytes_of(INADDR_ANY), 0, kEthernetIndex, RTN_UNICAST, RT_SCOPE_UNIVERSE) +
            attribute(RTA_GATEWAY, bytes_of(hub.source_for(kClients, addresses[0].host))));
}

}  // namespace

void use_long_tcp_timeouts() { has_long_timeouts = true; }

void configure_network() {
  const Descriptor control(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), "open a socket"));
  ifreq loopback{};
  std::strcpy(loopback.ifr_name, "lo");
  loopback.ifr_flags = IFF_UP;
  if (ioctl(*control, SIOCSIFFLAGS, &loopback) < 0) throw forbidden("start the loopback interface");
  for (const auto& [name, value] : kTcpSettings) set_ipv4(name, value);
  set_ipv4("ip_unprivileged_port_start", "0");  // as in a container
  const int device = if_nametoindex("lo");
  const in_addr_t localhost = htonl(INADDR_LOOPBACK);
  tune_local_route(localhost & htonl(IN_CLASSA_NET), 8, device, localhost);
  tune_local_route(localhost, 32, device, localhost);
  const std::string route = route_to(bytes_of(in6addr_loopback), 128, device, RTN_LOCAL, RT_SCOPE_HOST);
  if (ask_kernel(RTM_DELROUTE, 0, route) == 0) add_route(route);  // otherwise the machine has no IPv6
}

NamespaceVisit::NamespaceVisit(const Descriptor& visited, const Descriptor& home) : home_(home) {
  check(setns(*visited, CLONE_NEWNET), "enter a network namespace");
}

NamespaceVisit::~NamespaceVisit() {
  if (setns(*home_, CLONE_NEWNET) < 0) std::abort();  // all further sockets would be in the wrong place
}

std::string hardware_address(int end) { return std::string("\x02\x42\0\0\0", 5) + static_cast<char>(end); }

Hub create_hub(std::string_view plan) {
  const std::vector<std::string> lines = split(plan, '\n');
  Hub hub;
  for (size_t line = 1; line < lines.size(); ++line) {
    const std::vector<std::string> words = split(lines[line], ' ');
    std::vector<SubnetAddress>& addresses = hub.interfaces[std::atoi(lines[line].c_str())];
    for (size_t word = 1; word < words.size(); ++word) {
      const std::vector<std::string> parts = split(words[word], '/');
      addresses.push_back({inet_addr(parts.at(0).c_str()), std::stoi(parts.at(1))});
    }
  }
  hub.home = current_namespace();
  hub.itself = create_namespace(hub.home, lines.at(0) + "/hub");
  {
    const NamespaceVisit visit(hub.itself, hub.home);
    set_ipv4("conf/all/accept_local", "1");
    set_ipv4("conf/all/rp_filter", "0");
    set_ipv4("conf/default/rp_filter", "0");
    add_route(route_to(bytes_of(INADDR_ANY), 0, if_nametoindex("lo"), RTN_LOCAL, RT_SCOPE_HOST));
  }
  keep_new_devices_silent();
  ask_kernel(RTM_DELLINK, 0, device_request(kEthernetIndex));  // the kernel removes an earlier hub only after a while
  set_up_interface(hub, hub.home, kClients);
  for (const auto& [end, addresses] : hub.interfaces) {
    if (end == kClients) continue;
    const Descriptor own = create_namespace(hub.home, lines[0] + "/" + std::to_string(end));
    hub.containers[inode_of(own)] = end;
    set_up_interface(hub, own, end);
  }
  return hub;
}

}  // namespace gong
