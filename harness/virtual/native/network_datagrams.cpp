// Datagrams.
#include <algorithm>

#include "sockets.hpp"

namespace gong {

std::optional<long> send_datagrams(World& world, Thread& thread, const std::vector<Message>& messages) {
  if (messages.empty() || !(messages[0].has_name() || world.network.shares_udp_ports)) return std::nullopt;
  const Descriptor socket = socket_of(thread);
  if (is_tcp(socket)) return std::nullopt;
  bind_if_unbound(world, thread, socket);
  for (const Message& message : messages) {
    const Address address = message.has_name() ? message.destination(thread) : Address::of(socket, getpeername);
    if (address.is_internet()) choose_receiver(world, socket, address.port());
  }
  return std::nullopt;
}

}  // namespace gong
