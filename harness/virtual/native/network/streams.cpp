// TCP connections over links. A direction that may not forward data also stops reading, so the data waits in the
// kernel's buffers. Bytes therefore arrive late or the connection ends, but a stream never has a gap.
#include <linux/filter.h>
#include <sys/epoll.h>

#include <algorithm>

#include "network/links.hpp"

namespace gong {
namespace {

constexpr size_t kHeldBytesMax = 1 << 20;  // for one direction of a connection
constexpr size_t kCaptureBytes = 1 << 15;  // a capture of this size is sent to gong
constexpr size_t kNoticesMax = 256;        // if gong is this far behind, chunks wait for it

// Returns a socket for IPv6 and IPv4, or only for IPv4 if the machine has nothing else.
Descriptor open_listener(World& world) {
  Descriptor listener(socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!listener) listener = open_socket(AF_INET, SOCK_STREAM);
  set_socket_option(listener, TCP_NODELAY, 1, IPPROTO_TCP);
  check(bind_next_port(world, listener, Address::of(listener)), "bind a socket");
  check(listen(*listener, kBacklog), "listen for connections");
  return listener;
}

// Returns a connected socket, or an invalid one if nothing listens. The port 0 in `own` stands for any.
Descriptor connect_from(World& world, Descriptor socket, const Address& own, const Destination& destination) {
  const Address& peer = destination.address;
  set_socket_option(socket, TCP_NODELAY, 1, IPPROTO_TCP);
  if (own.port() != 0) set_socket_option(socket, SO_REUSEPORT, 1);
  check(own.port() == 0 ? bind_next_port(world, socket, own) : bind(*socket, &own.any, own.size), "bind a socket");
  choose_receiver(world, IPPROTO_TCP, Address::of(socket).port(), {destination.node, peer.port()});
  const bool is_connected = start_connecting(socket, peer) == -EINPROGRESS && start_connecting(socket, peer) == 0;
  return is_connected ? std::move(socket) : Descriptor();
}

// The caller would repeat its SYN only in real time. A SYN in the other direction completes the handshake too.
Descriptor answer_caller(World& world, const Relay& relay, const Connection& connection) {
  if (const auto& asked = connection.asked) {
    return connect_from(world, relay.hub->open_stream(asked->node), asked->address, {asked->node, connection.caller});
  }
  const Address dead_end = connection.callee.with_port(Address::of(relay.dead_end).port());
  return connect_from(world, open_socket(dead_end.any.sa_family, SOCK_STREAM), dead_end, {kClients, connection.caller});
}

// A container sees the caller's own address and port.
Descriptor reach_callee(World& world, const Relay& relay, const Connection& connection) {
  const Destination callee{connection.callee_container, connection.callee};
  if (callee.node != kClients)
    return connect_from(world, relay.hub->open_stream(callee.node), connection.caller, callee);
  const Address own = connection.asked ? connection.callee : connection.caller;
  return connect_from(world, open_socket(own.any.sa_family, SOCK_STREAM), own.with_port(0), callee);
}

// Completes the handshake at both ends. Returns whether the supervisor goes on to relay the connection.
bool open_connection(World& world, Relay& relay, uint64_t id, Connection& connection) {
  auto& [forward, backward] = connection.directions;
  if (!forward.source && !(forward.source = answer_caller(world, relay, connection))) return false;
  if (!backward.source) backward.source = reach_callee(world, relay, connection);
  if (!backward.source) {
    reset_socket(forward.source);
    return false;
  }
  const bool is_direct = forward.link == &relay.direct;
  connection.is_captured = relay.captured_bytes > 0 && !is_direct;
  if (connection.is_captured && relay.decrypted.contains(forward.link->target)) {
    relay.announce(Notice::kConnected, *forward.link, "", std::move(forward.source), std::move(backward.source));
    return false;
  }
  if (!std::exchange(forward.link->was_connected, true) || (relay.announces_connections && !is_direct)) {
    relay.announce(Notice::kConnected, *forward.link);
  }
  for (const int side : {0, 1}) {
    epoll_event event{EPOLLIN | EPOLLOUT | EPOLLET, {.u64 = 2 * id + side}};
    check(epoll_ctl(*relay.events, EPOLL_CTL_ADD, *connection.directions[side].source, &event), "watch a socket");
  }
  connection.last_active = world.now();
  return connection.is_open = true;
}

void discard(Direction& direction) {
  direction.held.clear();
  direction.held_bytes = 0;
  direction.has_ended = true;
}

// Reads one chunk, and returns whether there was any.
bool take_chunk(World& world, Relay& relay, Direction& direction) {
  static char buffer[1 << 16];
  if (!direction.may_read || direction.has_ended || direction.held_bytes >= kHeldBytesMax) return false;
  const ssize_t size = recv(*direction.source, buffer, sizeof buffer, 0);
  if (size < 0 && errno == EAGAIN) return direction.may_read = false;
  direction.has_ended = size <= 0;
  const size_t length = std::max<ssize_t>(size, 0);
  direction.held.push_back({relay.draw_due(world, *direction.link, length), std::string(buffer, length),
                            size < 0 || (size == 0 && direction.has_failed), world.now()});
  direction.held_bytes += direction.held.back().bytes.size();
  return true;
}

void capture(World& world, Relay& relay, uint64_t id, const Connection& connection, Captured::Kind kind,
             uint16_t side = 0, Time sent = 0, std::string_view bytes = "") {
  const auto& [forward, backward] = connection.directions;
  relay.capture += bytes_of(Captured{id, sent, world.now(), forward.link->source, forward.link->target, kind, side,
                                     static_cast<uint32_t>(bytes.size())});
  relay.capture += bytes;
  if (forward.is_stopped || backward.is_stopped || relay.capture.size() >= kCaptureBytes) relay.send_capture();
}

// Returns whether the first chunk may be delivered now. It is captured when it becomes due.
bool admit_chunk(World& world, Relay& relay, uint64_t id, Connection& connection, int side) {
  Direction& direction = connection.directions[side];
  if (direction.held.empty() || direction.held.front().due > world.now()) return false;
  Direction::Chunk& chunk = direction.held.front();
  if (chunk.is_reset) return true;
  if (connection.is_captured && relay.captured_bytes > 0 && !std::exchange(chunk.was_captured, true)) {
    const std::string_view bytes = chunk.bytes;
    direction.is_stopped = !bytes.empty() && (relay.stops_chunks || relay.notices.size() >= kNoticesMax);
    capture(world, relay, id, connection, direction.is_stopped ? Captured::kStopped : Captured::kPassed, side,
            chunk.sent, direction.is_stopped ? bytes : bytes.substr(0, relay.captured_bytes));
  }
  return !direction.is_stopped;
}

// Delivers some of the first chunk, and returns whether anything has changed.
bool deliver_chunk(World& world, Connection& connection, int side) {
  Direction &direction = connection.directions[side], &opposite = connection.directions[1 - side];
  Direction::Chunk& chunk = direction.held.front();
  note_moment(world);
  if (connection.silent_since == kNever) connection.last_active = world.now();
  if (chunk.is_reset) {
    reset_socket(opposite.source);
    if (!connection.is_broken) discard(opposite);
  } else if (chunk.bytes.empty()) {
    shutdown(*opposite.source, SHUT_WR);
  } else if (const ssize_t sent = send(*opposite.source, chunk.bytes.data(), chunk.bytes.size(), MSG_NOSIGNAL);
             sent > 0) {
    chunk.bytes.erase(0, sent);
    direction.held_bytes -= sent;
  } else {
    if (errno == EAGAIN) return false;
    discard(direction);
    opposite.has_failed = opposite.may_read = true;  // the reset follows whatever that end has sent before
    opposite.has_ended = false;
    return true;
  }
  if (chunk.bytes.empty()) direction.held.pop_front();
  return true;
}

// Returns whether anything has changed.
bool advance_direction(World& world, Relay& relay, uint64_t id, Connection& connection, int side) {
  Direction& direction = connection.directions[side];
  if (direction.link->is_cut) {
    const bool has_data = !direction.held.empty() || (direction.may_read && !direction.has_ended);
    if (has_data && !std::exchange(direction.was_counted, true)) ++relay.hits.cut;
    return false;
  }
  direction.was_counted = false;
  return (admit_chunk(world, relay, id, connection, side) && deliver_chunk(world, connection, side)) ||
         take_chunk(world, relay, direction);
}

// Moves all that can move now. Returns whether the connection still exists.
bool advance_connection(World& world, Relay& relay, uint64_t id, Connection& connection) {
  if (!connection.is_open) return is_cut(connection) || open_connection(world, relay, id, connection);
  if (connection.is_half_open) {
    if (std::exchange(connection.is_captured, false)) capture(world, relay, id, connection, Captured::kEnded);
    return advance_half_open(world, relay, id, connection);
  }
  enforce_timeouts(world, relay, id, connection);
  while (advance_direction(world, relay, id, connection, 0) || advance_direction(world, relay, id, connection, 1)) {
  }
  bool exists = false;
  for (const Direction& direction : connection.directions) {
    exists |= !direction.has_ended || !direction.held.empty();
    if (!direction.held.empty() && direction.held.front().due > world.now()) {
      relay.alarms.emplace(direction.held.front().due, id);
    }
  }
  if ((!exists || connection.is_broken) && std::exchange(connection.is_captured, false)) {
    capture(world, relay, id, connection, Captured::kEnded);
  }
  return exists;
}

void add_connection(World& world, Relay& relay, Connection connection) {
  relay.hits.cut += is_cut(connection);
  const uint64_t id = ++world.last_id;
  if (advance_connection(world, relay, id, connection)) relay.connections.emplace(id, std::move(connection));
}

long connect_over(World& world, Relay& relay, Link& link, const Descriptor& socket, const Address& callee) {
  Connection connection{
      {{&link}, {relay.link(link.target, link.source)}}, Address::of(socket), callee, inode_of(socket)};
  auto& [forward, backward] = connection.directions;
  if (!is_cut(connection)) {
    backward.source = reach_callee(world, relay, connection);
    if (!backward.source) return start_connecting(socket, callee);  // the kernel refuses this too
  }
  // As in real time, a proxy stands before the clients and before followed calls, and it accepts during a cut.
  const bool is_accepted = !is_cut(connection) || link.source == kClients || relay.captured_bytes > 0;
  const Descriptor& listener = is_accepted ? relay.entrance : relay.dead_end;
  const long result = start_connecting(socket, callee.with_port(Address::of(listener).port()));
  if (result != -EINPROGRESS) return result;
  connection.caller = Address::of(socket);
  // The queue may also hold the connection of a program that has tried the entrance's port.
  while (is_accepted && Address::of(forward.source, getpeername).port() != connection.caller.port()) {
    forward.source =
        Descriptor(check(accept4(*listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK), "accept a connection"));
  }
  add_connection(world, relay, std::move(connection));
  return result;
}

}  // namespace

void reset_socket(Descriptor& socket) {
  set_socket_option(socket, SO_LINGER, linger{1, 0});
  socket = Descriptor();
}

bool is_cut(const Connection& connection) {
  return connection.directions[0].link->is_cut || connection.directions[1].link->is_cut;
}

bool is_between(const Connection& connection, int first, int second) {
  const Link& link = *connection.directions[0].link;
  return std::minmax(link.source, link.target) == std::minmax(first, second);
}

void break_off(Connection& connection) {
  connection.is_broken = true;
  for (Direction& direction : connection.directions) {
    discard(direction);
    direction.held.push_back({0, "", true});
  }
}

void open_listeners(World& world, Relay& relay) {
  relay.events = Descriptor(check(epoll_create1(EPOLL_CLOEXEC), "create an epoll instance"));
  relay.entrance = open_listener(world);
  relay.dead_end = open_listener(world);
  set_socket_option(relay.dead_end, SO_REUSEPORT, 1);
  sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
  check(set_socket_option(relay.dead_end, SO_ATTACH_FILTER, sock_fprog{1, &drop}), "filter a socket");
}

std::optional<long> connect_behind_hub(World& world, Relay& relay, Link& link, const Descriptor& socket,
                                       const Destination& caller, const Address& asked, const Destination& callee) {
  Connection connection{{{&link}, {&link == &relay.direct ? &link : relay.link(link.target, link.source)}},
                        caller.address,
                        callee.address,
                        inode_of(socket),
                        Destination{caller.node, asked.unmapped()},
                        relay.is_container(callee.node) ? callee.node : kClients};
  Direction& backward = connection.directions[1];
  if (!is_cut(connection) && !(backward.source = reach_callee(world, relay, connection))) return std::nullopt;
  const long result = start_connecting(socket, asked);
  if (result == -EINPROGRESS) add_connection(world, relay, std::move(connection));
  return result;
}

void let_pass(Relay& relay, uint64_t id, bool side) {
  const auto entry = relay.connections.find(id);
  if (entry == relay.connections.end()) return;
  entry->second.directions[side].is_stopped = false;
  relay.alarms.emplace(0, id);
}

void hand_over(Relay& relay, uint64_t id) {
  const auto entry = relay.connections.find(id);
  if (entry == relay.connections.end() || entry->second.is_broken || entry->second.is_half_open) return;
  auto& [forward, backward] = entry->second.directions;
  for (const int socket : {*forward.source, *backward.source}) {
    check(epoll_ctl(*relay.events, EPOLL_CTL_DEL, socket, nullptr), "stop watching a socket");
  }
  relay.send_capture();
  relay.announce(Notice::kHandedOver, *forward.link, std::to_string(id), std::move(forward.source),
                 std::move(backward.source));
  relay.connections.erase(entry);
}

long route_connection(World& world, const Thread& thread, const Descriptor& socket, Address address) {
  // Programs repeat `connect` to learn its outcome. After a failure, the socket is closed but still shut down.
  const auto info = socket_option<tcp_info>(socket, TCP_INFO, IPPROTO_TCP);
  pollfd state{*socket, POLLRDHUP, 0};
  poll(&state, 1, 0);
  const bool is_unused = info.tcpi_state == TCP_CLOSE && !(state.revents & POLLRDHUP);
  if (!is_unused || Address::of(socket).any.sa_family != address.any.sa_family)
    return start_connecting(socket, address);
  for (const auto& [id, relay] : world.network.relays) {
    if (relay->hub && (!address.is_loopback() || container_of(world, socket) != kClients)) {
      return route_through_hub(world, *relay, thread, socket, address);
    }
    const int source = relay->end_of(*thread.process), port = address.port();
    int target = source == kClients ? kClients : relay->owner_of(IPPROTO_TCP, address);
    if (const auto alias = relay->aliases.find(port); alias != relay->aliases.end()) {
      target = alias->second.first, address = address.with_port(alias->second.second);
    }
    if (target == kClients) continue;
    settings_of(world, socket).peer_port = port;
    if (Link* link = relay->link(source, target)) return connect_over(world, *relay, *link, socket, address.reached());
  }
  choose_receiver(world, IPPROTO_TCP, Address::of(socket).port(), {kClients, address.port()});
  return start_connecting(socket, address);
}

void break_connections(Relay& relay, int first, int second) {
  for (auto& [id, connection] : relay.connections) {
    const bool is_alive = connection.is_open && !connection.is_broken && !connection.is_half_open;
    if (!is_alive || !is_between(connection, first, second)) continue;
    ++relay.hits.broken;
    break_off(connection);
  }
}

// Moving data can cause events, such as a reset in response, and nothing else may be left to run.
void move_streams(World& world, Relay& relay) {
  constexpr int kBatch = 64;
  for (bool has_moved = !relay.connections.empty() || !relay.alarms.empty(); std::exchange(has_moved, false);) {
    for (int count = kBatch; count == kBatch;) {
      epoll_event events[kBatch];
      count = check(epoll_wait(*relay.events, events, kBatch, 0), "look at its sockets");
      for (int index = 0; index < count; ++index) {
        const uint64_t id = events[index].data.u64 / 2, side = events[index].data.u64 % 2;
        relay.connections.at(id).directions[side].may_read |= events[index].events != EPOLLOUT;
        relay.alarms.emplace(0, id);
      }
    }
    for (; !relay.alarms.empty() && relay.alarms.begin()->first <= world.now(); has_moved = true) {
      const uint64_t id = relay.alarms.extract(relay.alarms.begin()).value().second;
      const auto entry = relay.connections.find(id);
      if (entry != relay.connections.end() && !advance_connection(world, relay, id, entry->second))
        relay.connections.erase(entry);
    }
  }
}

}  // namespace gong
