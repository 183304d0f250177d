// The calls that bind and connect sockets.
#include <sys/syscall.h>

#include <algorithm>

#include "network/sockets.hpp"

namespace gong {
namespace {

// The C library asks these optional services about users and hosts, and logs to the last. It does without them.
constexpr std::string_view kOptionalServices[] = {"/var/run/nscd/",     "/run/nscd/", "/run/systemd/",
                                                  "/var/lib/sss/",      "/run/dbus/", "/var/run/dbus/",
                                                  "/run/avahi-daemon/", "/dev/log"};

Refusal outside_connection(const Thread& thread, const std::string& target) {
  return {thread.describe() + " connects to " + target +
          ", which is outside the run. In virtual time, programs can only reach programs that the run has started"};
}

Address address_of_call(const Thread& thread) {
  return Address::read(thread, thread.call[arg::connect::kAddress], thread.call.integer(arg::connect::kAddressSize));
}

Action on_bind(World& world, Thread& thread) {
  const Address address = address_of_call(thread);
  const bool wants_name = address.any.sa_family == AF_UNIX && address.size == sizeof(sa_family_t);
  if (wants_name) return respond(bind_next_name(world, socket_of(thread)));
  if (address.any.sa_family == AF_UNIX) {
    note_owner(world, thread, 0, address);
    if (address.local.sun_path[0] != '\0') return create_file(world, thread, {AT_FDCWD, address.path(), false});
  }
  if (!address.is_internet()) return proceed();
  const auto finish = [&world, &thread](long result) {
    if (result == 0) note_bound(world, thread, socket_of(thread));
    return result;
  };
  if (address.port() == 0) return respond(finish(bind_next_port(world, socket_of(thread), address)));
  const std::optional<long> result = bind_fixed_port(world, thread, address);
  return result ? respond(finish(*result)) : attempt({}, finish);
}

Action on_listen(World& world, Thread& thread) {
  const Descriptor socket = socket_of(thread);
  if (!is_tcp(socket)) return proceed();
  bind_if_unbound(world, thread, socket);
  set_socket_option(socket, TCP_NODELAY, 1, IPPROTO_TCP);  // accepted sockets inherit it
  if (listen(*socket, kBacklog) < 0) return respond(-errno);
  world.network.listeners[port_of(world, socket)] = inode_of(socket);
  note_receiver(world, thread, socket);
  return respond(0);
}

Action connect_unix_socket(World& world, Thread& thread, const Address& address) {
  if (std::exchange(thread.call.was_attempted, false)) return block_and_retry(world, thread.call);
  const auto is_prefix = [path = address.path()](std::string_view prefix) { return path.starts_with(prefix); };
  if (std::ranges::any_of(kOptionalServices, is_prefix)) return respond(-ENOENT);
  return attempt({}, [&world, &thread, address](long result) {
    if (result != 0) return result;
    const Descriptor socket = socket_of(thread);
    const auto peer = socket_option<ucred>(socket, SO_PEERCRED);
    // The kernel gives the ID 0 to a process of another PID namespace.
    if (peer.pid == 0 && peer.uid != static_cast<uid_t>(-1)) throw outside_connection(thread, address.path());
    const Address bound = Address::of(socket, getpeername);  // the caller may have used a symbolic link
    note_unix_traffic(world, thread, bound.path().starts_with('/') ? bound : address);
    return result;
  });
}

Action on_connect(World& world, Thread& thread) {
  const Address address = address_of_call(thread);
  if (address.any.sa_family != AF_UNIX && !address.is_internet()) return attempt();
  const Descriptor socket = socket_of(thread);
  bind_if_unbound(world, thread, socket);
  if (!address.is_internet()) return connect_unix_socket(world, thread, address);
  return is_tcp(socket) ? connect_stream(world, thread, socket, address) : attempt();
}

Action on_getpeername(World& world, Thread& thread) {
  if (world.network.relays.empty()) return proceed();
  const Descriptor socket = socket_of(thread);
  const Address peer = Address::of(socket, getpeername);
  const int port = peer.is_internet() ? settings_of(world, socket).peer_port : 0;
  const int room = port == 0 ? -1 : thread.read<int>(thread.call[arg::getpeername::kAddressSize]).value_or(-1);
  if (room < 0) return proceed();
  const std::string bytes(peer.with_port(port).bytes, std::min<size_t>(room, peer.size));
  return respond(thread.write_bytes(thread.call[arg::getpeername::kAddress], bytes)
                     ? thread.write(thread.call[arg::getpeername::kAddressSize], peer.size)
                     : -EFAULT);
}

Action on_ioctl(World& world, Thread& thread) {
  const int request = thread.call.integer(arg::ioctl::kRequest);
  return request == FIOSETOWN || request == SIOCSPGRP ? on_set_owner(world, thread)
                                                      : on_timestamp_request(world, thread);
}

}  // namespace

long start_connecting(const Descriptor& socket, const Address& address) {
  const int flags = fcntl(*socket, F_GETFL);
  if (!(flags & O_NONBLOCK)) fcntl(*socket, F_SETFL, flags | O_NONBLOCK);
  const long result = connect(*socket, &address.any, address.size) < 0 ? -errno : 0;
  if (!(flags & O_NONBLOCK)) fcntl(*socket, F_SETFL, flags);
  return result;
}

Action connect_stream(World& world, Thread& thread, const Descriptor& socket, const Address& wanted) {
  const bool uses_hub = container_of(world, socket) != 0 || is_behind_hub(world, wanted);
  if (!uses_hub && !wanted.is_loopback()) {
    throw outside_connection(thread, wanted.host() + " port " + std::to_string(wanted.port()));
  }
  const Address address = uses_hub ? wanted : translate_address(world, thread, wanted);
  const int port = address.port();
  if (!uses_hub && address.is_loopback() && !world.network.ports_called.contains(port)) {
    world.network.ports_called[port] = thread.describe();
  }
  set_socket_option(socket, TCP_NODELAY, 1, IPPROTO_TCP);
  long result = route_connection(world, thread, socket, address);
  if (port != wanted.port()) settings_of(world, socket).peer_port = wanted.port();
  if (fcntl(*socket, F_GETFL) & O_NONBLOCK) return respond(result);
  if (result == -EINPROGRESS) result = start_connecting(socket, address);  // this only fetches the outcome
  if (result != -EALREADY) return respond(result);
  if (has_timed_out(world, thread, socket, SO_SNDTIMEO)) return respond(-EINPROGRESS);
  if (thread.call.has_news) return deliver_signals(thread.call, kRestartIfAllowed);
  watch(thread, thread.call.integer(arg::kDescriptor), POLLOUT);
  return block();
}

std::vector<CallType> network_calls() {
  std::vector<uint32_t> requests{FIOSETOWN, SIOCSPGRP};
  requests.insert(requests.end(), std::begin(kTimestampRequests), std::end(kTimestampRequests));
  return {
      CALL(bind, on_bind, Cost::kCall),
      CALL(listen, on_listen, Cost::kCall),
      CALL(connect, on_connect, Cost::kCall),
      CALL(getpeername, on_getpeername, Cost::kFree),
      CALL(setsockopt, on_setsockopt, Cost::kFree, {SOL_SOCKET, IPPROTO_TCP, kLevelOfLinks}),
      CALL(getsockopt, on_getsockopt, Cost::kFree, {SOL_SOCKET, IPPROTO_TCP, kLevelOfLinks}),
      CALL(ioctl, on_ioctl, Cost::kFree, requests),
  };
}

}  // namespace gong
