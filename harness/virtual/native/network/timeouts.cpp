// What TCP does when it no longer hears from its peer, because a link is cut or the connection is half-open.
//
// The kernel's own timers run in real time, and its peer is the relay, which acknowledges everything. The supervisor
// therefore keeps the timers itself, by the rules of Linux's net/ipv4/tcp_timer.c and with the defaults of tcp(7).
#include <sys/ioctl.h>

#include <algorithm>

#include "network/links.hpp"

namespace gong {
namespace {

// This follows from 15 retransmissions (tcp_retries2) after a timeout that doubles from 0.2 s up to 120 s.
constexpr Time kRetransmissionLimit = 924'600 * kMillisecond;

// The timers of one end of a connection.
struct TcpTimers {
  Time gives_up = kNever;
  Time first_probe = kNever;  // the first keepalive probe that gets no response
  Time probe_interval = 0;
};

Time rounded_up(Time duration, Time unit) { return (std::max<Time>(duration, 0) + unit - 1) / unit * unit; }

TcpTimers timers_of(const World& world, const Connection& connection, int side) {
  const Direction& direction = connection.directions[side];
  const ino_t socket = side == 0 ? connection.caller_socket
                                 : accepted_socket(world, {connection.callee_container, connection.callee.port()},
                                                   Address::of(direction.source).port());
  const auto option = [&](int level, int name, int fallback) {
    return kept_option(world, socket, level, name).value_or(fallback);
  };
  const Time user_timeout = option(IPPROTO_TCP, TCP_USER_TIMEOUT, 0) * kMillisecond;
  if (direction.unacknowledged_since < kNever) {  // TCP sends no probes while it retransmits
    return {.gives_up = direction.unacknowledged_since + (user_timeout > 0 ? user_timeout : kRetransmissionLimit)};
  }
  if (!option(SOL_SOCKET, SO_KEEPALIVE, 0)) return {};
  const Time idle = option(IPPROTO_TCP, TCP_KEEPIDLE, 7200) * kSecond;
  const Time interval = option(IPPROTO_TCP, TCP_KEEPINTVL, 75) * kSecond;
  // Until the silence began, each probe got a response, which started the idle time again.
  const Time first_probe =
      connection.last_active + std::max(idle, rounded_up(connection.silent_since - connection.last_active, idle));
  const Time probing = user_timeout > 0 ? std::max(interval, rounded_up(user_timeout - idle, interval))
                                        : option(IPPROTO_TCP, TCP_KEEPCNT, 9) * interval;
  return {first_probe + probing, first_probe, interval};
}

// Returns when an end of a half-open connection gets a reset in response to its data or to a probe.
Time when_reset(const Connection& connection, int side, const TcpTimers& timers) {
  if (connection.resets_since == kNever || is_cut(connection)) return kNever;
  if (connection.directions[side].unacknowledged_since < kNever) return 0;
  if (timers.first_probe == kNever) return kNever;
  if (connection.probes_at_once) return 0;
  return timers.first_probe + rounded_up(connection.resets_since - timers.first_probe, timers.probe_interval);
}

using Ports = std::pair<int, int>;  // a socket's own port, and that of its peer

std::map<Ports, ino_t> find_connected_sockets(const World& world) {
  std::map<Ports, ino_t> sockets;
  for (const auto& [inode, holder] : find_open_sockets(world)) {
    const Descriptor socket = holder.process->copy_descriptor(holder.number);
    const Address peer = Address::of(socket, getpeername);
    if (peer.is_internet() && is_tcp(socket)) sockets[{Address::of(socket).port(), peer.port()}] = inode;
  }
  return sockets;
}

Ports ports_of_sender(const Direction& direction) {
  return {Address::of(direction.source, getpeername).port(), Address::of(direction.source).port()};
}

// Only a reset can end the program's socket from outside. `take_timeout` later replaces its error.
void time_out(World& world, Direction& direction) {
  const auto sockets = find_connected_sockets(world);
  const auto socket = sockets.find(ports_of_sender(direction));
  if (socket != sockets.end()) world.network.timed_out.insert(socket->second);
  reset_socket(direction.source);
}

void note_unacknowledged(const World& world, Direction& direction) {
  if (direction.may_read && !direction.has_ended) {
    direction.unacknowledged_since = std::min(direction.unacknowledged_since, world.now());
  }
}

}  // namespace

void enforce_timeouts(World& world, Relay& relay, uint64_t id, Connection& connection) {
  connection.silent_since = is_cut(connection) ? std::min(connection.silent_since, world.now()) : kNever;
  for (const int side : {0, 1}) {
    Direction& direction = connection.directions[side];
    if (!is_cut(connection) || !direction.source) {
      direction.unacknowledged_since = kNever;
      continue;
    }
    note_unacknowledged(world, direction);
    const Time deadline = timers_of(world, connection, side).gives_up;
    if (deadline <= world.now()) {
      ++relay.hits.cut;
      break_off(connection);
      time_out(world, direction);
    } else if (deadline < kNever) {
      relay.alarms.emplace(deadline, id);
    }
  }
}

bool advance_half_open(World& world, Relay& relay, uint64_t id, Connection& connection) {
  for (const int side : {0, 1}) {
    Direction& direction = connection.directions[side];
    if (!direction.source) continue;
    note_unacknowledged(world, direction);
    const TcpTimers timers = timers_of(world, connection, side);
    const Time reset_at = when_reset(connection, side, timers);
    if (timers.gives_up <= world.now()) {
      time_out(world, direction);
    } else if (reset_at <= world.now()) {
      reset_socket(direction.source);
    } else if (const Time next = std::min(timers.gives_up, reset_at); next < kNever) {
      relay.alarms.emplace(next, id);
    }
  }
  return connection.directions[0].source || connection.directions[1].source;
}

void silence_connections(const World& world, Relay& relay, int first, int second) {
  for (auto& [id, connection] : relay.connections) {
    if (!connection.is_open || connection.is_broken || !is_between(connection, first, second)) continue;
    connection.resets_since = kNever;
    if (std::exchange(connection.is_half_open, true)) continue;
    ++relay.hits.broken;
    connection.silent_since = std::min(connection.silent_since, world.now());
    for (Direction& direction : connection.directions) {
      if (!direction.held.empty()) {
        direction.unacknowledged_since = std::min(direction.unacknowledged_since, world.now());
      }
      direction.held.clear();
    }
    relay.alarms.emplace(0, id);
  }
}

void end_silence(const World& world, Relay& relay, int first, int second) {
  for (auto& [id, connection] : relay.connections) {
    if (!connection.is_half_open || !is_between(connection, first, second)) continue;
    connection.resets_since = std::min(connection.resets_since, world.now());
    relay.alarms.emplace(0, id);
  }
}

void probe_half_open(Relay& relay) {
  for (auto& [id, connection] : relay.connections) {
    if (!connection.is_half_open) continue;
    connection.probes_at_once = true;
    relay.alarms.emplace(0, id);
  }
}

void announce_half_open(const World& world, Relay& relay) {
  const auto sockets = find_connected_sockets(world);
  for (const auto& [id, connection] : relay.connections) {
    for (const int side : {0, 1}) {
      const Direction& direction = connection.directions[side];
      if (!connection.is_half_open || !direction.source || !sockets.contains(ports_of_sender(direction))) continue;
      const TcpTimers timers = timers_of(world, connection, side);
      const Time end = std::min(timers.gives_up, when_reset(connection, side, timers));
      const HalfOpenEnd described{end == kNever ? -1 : std::max<Time>(end - world.now(), 0), side};
      relay.announce(Notice::kHalfOpen, *direction.link, bytes_of(described));
    }
  }
}

bool take_timeout(World& world, const Thread& thread, bool is_receive) {
  std::set<ino_t>& timed_out = world.network.timed_out;
  if (timed_out.empty() || thread.call.transferred > 0) return false;
  const Descriptor socket = socket_of(thread);
  if (!timed_out.contains(inode_of(socket))) return false;
  int unread = 0;
  if (is_receive && ioctl(*socket, FIONREAD, &unread) == 0 && unread > 0) return false;  // the data comes first
  timed_out.erase(inode_of(socket));
  return socket_option<int>(socket, SO_ERROR) != 0;
}

}  // namespace gong
