// Socket options. The supervisor keeps those that would make TCP depend on real time, and reads them back itself.
#include <algorithm>

#include "network/sockets.hpp"

namespace gong {
namespace {

using Option = std::pair<int, int>;  // a level and a name

// These are newer than the headers of some systems that build gong.
constexpr int kTcpTxDelay = 37, kTcpRtoMaxMs = 44, kTcpRtoMinUs = 45, kTcpDelackMaxUs = 46, kSoNetnsCookie = 71;

constexpr Option kKeptOptions[] = {
    // These hold data, acknowledgements or handshakes back.
    {IPPROTO_TCP, TCP_NODELAY},
    {IPPROTO_TCP, TCP_CORK},
    {IPPROTO_TCP, TCP_QUICKACK},
    {IPPROTO_TCP, TCP_DEFER_ACCEPT},
    {IPPROTO_TCP, TCP_FASTOPEN},
    {IPPROTO_TCP, TCP_FASTOPEN_CONNECT},
    {IPPROTO_TCP, TCP_CONGESTION},
    {IPPROTO_TCP, kTcpTxDelay},
    {IPPROTO_TCP, kTcpDelackMaxUs},
    {SOL_SOCKET, SO_MAX_PACING_RATE},
    // With small windows or segments, the kernel drops data or waits for a window probe.
    {SOL_SOCKET, SO_RCVBUF},
    {IPPROTO_TCP, TCP_WINDOW_CLAMP},
    {IPPROTO_TCP, TCP_MAXSEG},
    // These are timeouts.
    {SOL_SOCKET, SO_LINGER},
    {SOL_SOCKET, SO_KEEPALIVE},
    {IPPROTO_TCP, TCP_KEEPIDLE},
    {IPPROTO_TCP, TCP_KEEPINTVL},
    {IPPROTO_TCP, TCP_KEEPCNT},
    {IPPROTO_TCP, TCP_USER_TIMEOUT},
    {IPPROTO_TCP, TCP_SYNCNT},
    {IPPROTO_TCP, TCP_LINGER2},
    {IPPROTO_TCP, kTcpRtoMaxMs},
    {IPPROTO_TCP, kTcpRtoMinUs},
};

constexpr size_t kOptionBytesMax = 1024;

bool is_kept(Option option) { return std::ranges::count(kKeptOptions, option) > 0; }

std::string option_bytes(const Descriptor& socket, Option option) {
  std::string value(kOptionBytesMax, '\0');
  socklen_t size = value.size();
  value.resize(getsockopt(*socket, option.first, option.second, value.data(), &size) < 0 ? 0 : size);
  return value;
}

// A spare socket lets the kernel validate the value and round it, as it would for the program's own.
long keep_option(World& world, const Thread& thread, const Descriptor& socket, Option option) {
  const Call& call = thread.call;
  if (call.integer(arg::sockopt::kSize) < 0) return -EINVAL;
  const size_t size = std::min<size_t>(call.integer(arg::sockopt::kSize), kOptionBytesMax);
  const std::string value = thread.read_bytes(call[arg::sockopt::kValue], size);
  if (value.size() < size) return -EFAULT;
  const Descriptor spare = open_socket(AF_INET, SOCK_STREAM);
  if (setsockopt(*spare, call.integer(arg::sockopt::kLevel), call.integer(arg::sockopt::kOption), value.data(), size) <
      0)
    return -errno;
  settings_of(world, socket).options[option] = option_bytes(spare, option);
  if (option == Option{SOL_SOCKET, SO_LINGER}) {  // without a time, `close` does not wait, but resets the connection
    const auto wanted = socket_option<linger>(spare, SO_LINGER);
    set_socket_option(socket, SO_LINGER, linger{wanted.l_onoff && wanted.l_linger == 0, 0});
  }
  return 0;
}

// Returns TCP_INFO with constants in place of the kernel's measurements of real time.
std::string steady_tcp_info(const Descriptor& socket) {
  constexpr size_t kByteCounts = 120, kByteCountsSize = 16;  // tcpi_bytes_acked and tcpi_bytes_received
  const std::string real = option_bytes(socket, {IPPROTO_TCP, TCP_INFO});
  auto info = socket_option<tcp_info>(socket, TCP_INFO, IPPROTO_TCP);
  info.tcpi_ca_state = info.tcpi_retransmits = info.tcpi_probes = info.tcpi_backoff = 0;
  info.tcpi_lost = info.tcpi_retrans = info.tcpi_total_retrans = 0;
  info.tcpi_last_data_sent = info.tcpi_last_ack_sent = info.tcpi_last_data_recv = info.tcpi_last_ack_recv = 0;
  info.tcpi_rto = 200'000, info.tcpi_ato = 40'000, info.tcpi_rtt = info.tcpi_rcv_rtt = 300, info.tcpi_rttvar = 100;
  info.tcpi_snd_cwnd = 10, info.tcpi_rcv_space = info.tcpi_rcv_ssthresh = 65'536;
  std::string steady = bytes_of(info).substr(0, offsetof(tcp_info, tcpi_total_retrans));
  steady[offsetof(tcp_info, tcpi_rto) - 1] = 0;  // tcpi_delivery_rate_app_limited
  steady.resize(real.size());
  return real.size() < kByteCounts ? steady
                                   : steady.replace(kByteCounts, kByteCountsSize, real, kByteCounts, kByteCountsSize);
}

// Returns the value that a program reads, or nothing if that is the kernel's.
std::optional<std::string> virtual_option(World& world, const Thread& thread, Option option) {
  const auto [level, name] = option;
  if (option == Option{SOL_SOCKET, SO_PEERCRED}) {
    const std::optional<ucred> peer = pretended_peer(world, thread, socket_of(thread));
    return peer ? std::optional(bytes_of(*peer)) : std::nullopt;
  }
  if (option == Option{SOL_SOCKET, SO_ERROR} && take_timeout(world, thread, false)) return bytes_of(ETIMEDOUT);
  const bool is_of_machine =
      level == SOL_SOCKET && (name == SO_INCOMING_CPU || name == SO_COOKIE || name == kSoNetnsCookie);
  const bool is_info = option == Option{IPPROTO_TCP, TCP_INFO};
  if (!is_of_machine && !is_info && !is_kept(option)) return std::nullopt;
  const Descriptor socket = socket_of(thread);
  if (option_bytes(socket, {SOL_SOCKET, SO_TYPE}).empty()) return std::nullopt;
  if (is_of_machine) {
    if (name == SO_INCOMING_CPU) return bytes_of(std::min(socket_option<int>(socket, name), 0));
    return bytes_of(name == SO_COOKIE ? settings_of(world, socket).cookie : uint64_t{1});
  }
  if (!is_tcp(socket)) return std::nullopt;
  if (is_info) return steady_tcp_info(socket);
  const auto& kept = settings_of(world, socket).options;
  if (kept.contains(option)) return kept.at(option);
  if (option == Option{IPPROTO_TCP, TCP_NODELAY}) return bytes_of(0);  // the supervisor has set it
  return std::nullopt;
}

}  // namespace

SocketSettings& settings_of(World& world, const Descriptor& socket) {
  Network& network = world.network;
  if (network.settings.size() >= network.settings_max) {
    const auto open = find_open_sockets(world);
    std::erase_if(network.settings, [&](const auto& each) { return !open.contains(each.first); });
    network.settings_max = std::max(network.settings_max, 2 * network.settings.size());
  }
  const auto [entry, is_new] = network.settings.try_emplace(inode_of(socket));
  if (is_new) {
    entry->second.cookie = ++world.last_id;
    const auto listener = network.listeners.find(port_of(world, socket));
    if (listener == network.listeners.end()) return entry->second;
    entry->second.options = network.settings[listener->second].options;
    network.accepted[Address::of(socket, getpeername).port()] = entry->first;
  }
  return entry->second;
}

ino_t accepted_socket(const World& world, Port port, int peer_port) {
  const Network& network = world.network;
  if (network.accepted.contains(peer_port)) return network.accepted.at(peer_port);
  return network.listeners.contains(port) ? network.listeners.at(port) : 0;
}

std::optional<int> kept_option(const World& world, ino_t socket, int level, int name) {
  const auto settings = world.network.settings.find(socket);
  if (settings == world.network.settings.end() || !settings->second.options.contains({level, name}))
    return std::nullopt;
  int value = 0;
  settings->second.options.at({level, name}).copy(reinterpret_cast<char*>(&value), sizeof value);
  return value;
}

Action on_setsockopt(World& world, Thread& thread) {
  if (thread.call.integer(arg::sockopt::kLevel) == kLevelOfLinks) return on_order(world, thread);
  Option option{thread.call.integer(arg::sockopt::kLevel), thread.call.integer(arg::sockopt::kOption)};
  if (const int name = option.second; option.first == SOL_SOCKET) {
    if (name == SO_RCVBUFFORCE) option.second = SO_RCVBUF;
    if (name == SO_RCVLOWAT) world.network.has_low_water_marks = true;
    if (is_timestamp_option(name)) start_timestamps(world);
    if (name == SO_ATTACH_REUSEPORT_CBPF || name == SO_ATTACH_REUSEPORT_EBPF) {
      settings_of(world, socket_of(thread)).chooses_receiver = true;
    }
  }
  if (!is_kept(option)) return proceed();
  const Descriptor socket = socket_of(thread);
  return is_tcp(socket) ? respond(keep_option(world, thread, socket, option)) : proceed();
}

Action on_getsockopt(World& world, Thread& thread) {
  const Call& call = thread.call;
  if (call.integer(arg::sockopt::kLevel) == kLevelOfLinks) return on_counts_request(world, thread);
  std::optional<std::string> value =
      virtual_option(world, thread, {call.integer(arg::sockopt::kLevel), call.integer(arg::sockopt::kOption)});
  const int room = value ? thread.read<int>(call[arg::sockopt::kSize]).value_or(-1) : -1;
  if (room < 0) return proceed();
  value->resize(std::min<size_t>(room, value->size()));
  return respond(thread.write_bytes(call[arg::sockopt::kValue], *value)
                     ? thread.write<socklen_t>(call[arg::sockopt::kSize], value->size())
                     : -EFAULT);
}

}  // namespace gong
