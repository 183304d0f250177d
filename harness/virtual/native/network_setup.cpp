// The loopback interface of the run. It delivers data during the call that sends it.
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/ioctl.h>

#include "sockets.hpp"

namespace gong {
namespace {

// Each of these would make TCP depend on real time: by a timer, or by a measurement of it.
constexpr std::pair<const char*, const char*> kTcpSettings[] = {
    {"tcp_autocorking", "0"},     {"tcp_slow_start_after_idle", "0"},   {"tcp_early_retrans", "0"},
    {"tcp_no_metrics_save", "1"}, {"tcp_max_tw_buckets", "0"},          {"tcp_syn_retries", "127"},
    {"tcp_moderate_rcvbuf", "0"}, {"tcp_rmem", "4096 1048576 1048576"}, {"tcp_wmem", "4096 1048576 1048576"},
};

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

}  // namespace

void configure_network() {
  const Descriptor control(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), "open a socket"));
  ifreq loopback{};
  std::strcpy(loopback.ifr_name, "lo");
  loopback.ifr_flags = IFF_UP;
  if (ioctl(*control, SIOCSIFFLAGS, &loopback) < 0) throw forbidden("start the loopback interface");
  for (const auto& [name, value] : kTcpSettings) write_file(std::string("/proc/sys/net/ipv4/") + name, value);
  write_file("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");  // as in a container
  tune_route(AF_INET, "127.0.0.0", 8);
  tune_route(AF_INET, "127.0.0.1", 32);
  tune_route(AF_INET6, "::1", 128);
}

}  // namespace gong
