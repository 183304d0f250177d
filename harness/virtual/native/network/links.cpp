// The state of the links, and the conversation with gong about them.
//
// gong gives its orders as options of a Unix socket. Such a call is not a step, so several orders take effect together.
#include "network/links.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdio>

namespace gong {
namespace {

enum class Order {
  kOpen,
  kClose,
  kAlias,
  kWatch,
  kCut,
  kSlow,
  kBreak,
  kHeal,
  kName,
  kMove,
  kPublish,
  kDecrypt,
  kFlush,
  kPass,
  kHandOver,
  kCreateHub,
  kOwn,
  kShareLocalhost,
  kSilence,
  kEndSilence,
  kProbeHalfOpen,
  kListHalfOpen,
  kWatchSizes
};

enum class Request { kHits, kSizes };

constexpr size_t kNotedMax = 1000;

void send_notices(Relay& relay) {
  for (; !relay.notices.empty(); relay.notices.pop_front()) {
    Notice& notice = relay.notices.front();
    iovec bytes{notice.bytes.data(), notice.bytes.size()};
    struct {
      ControlHeader header;
      int sockets[2];
    } rights{{sizeof rights, SOL_SOCKET, SCM_RIGHTS}, {*notice.sockets[0], *notice.sockets[1]}};
    const msghdr message{nullptr, 0, &bytes, 1, &rights, notice.sockets[0] ? sizeof rights : 0, 0};
    if (sendmsg(*relay.channel, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 && errno != EPIPE) return;
  }
}

// Returns the name of a Unix socket in a form that does not depend on the working directory.
std::string full_name(const Thread& thread, const Address& address) {
  std::string path = address.path(), name;
  if (path.starts_with('@')) return path;
  if (!path.starts_with('/')) path = read_link("/proc/" + std::to_string(thread.id) + "/cwd") + "/" + path;
  for (const std::string& part : split(path, '/')) {
    if (part == "..") name.erase(std::min(name.rfind('/'), name.size()));
    if (part != ".." && part != "." && !part.empty()) name += "/" + part;
  }
  return name;
}

void change_links(Relay& relay, Order order, Link* link, Time delay, Time jitter) {
  if (order == Order::kHeal) {
    for (auto& [ends, each] : relay.links) each.is_cut = false, each.delay = each.jitter = 0;
  } else if (order == Order::kCut) {
    link->is_cut = true;
  } else if (order == Order::kSlow) {
    link->delay = delay, link->jitter = jitter;
  } else {
    break_connections(relay, link->source, link->target);
  }
  if (order != Order::kBreak) relay.has_faults = order != Order::kHeal;
  for (const auto& [id, connection] : relay.connections) relay.alarms.emplace(0, id);
}

// Removes some counts from the relay, and returns them. Unused entries have the count 0.
auto take_sizes(Relay& relay) {
  std::array<std::array<int, 4>, 64> entries{};  // Python allows an option 1,024 bytes
  for (auto& entry : entries) {
    if (relay.sizes.empty()) break;
    const auto first = relay.sizes.extract(relay.sizes.begin());
    const auto [source, target, size] = first.key();
    entry = {source, target, size, first.mapped()};
  }
  return entries;
}

}  // namespace

int Relay::end_of(const Process& process) const {
  int relay, node;
  return std::sscanf(process.routes.c_str(), "%d:%d", &relay, &node) == 2 && relay == id ? node : kClients;
}

int Relay::owner_of(int protocol, const Address& address) const {
  const auto hosts = owners.find({protocol, address.port()});
  if (hosts == owners.end()) return kClients;
  auto owner = hosts->second.find(address.reached().host());
  if (owner == hosts->second.end()) owner = hosts->second.find("");
  return owner == hosts->second.end() ? kClients : owner->second;
}

Link* Relay::link(int source, int target) {
  return source == target ? nullptr : &links.try_emplace({source, target}, Link{source, target}).first->second;
}

Time Relay::draw_due(World& world, const Link& link, size_t size) {
  if (!link.is_slow()) return world.now();
  ++hits.slow;
  if (link.source != kClients && link.target != kClients) {
    if (size > 0) ++sizes[{link.source, link.target, std::bit_floor(size)}];
    const bool is_awaited = announces_delays || (announced_bytes > 0 && size >= announced_bytes);
    if (is_awaited && notices.empty()) announce(Notice::kDelayed, link, std::to_string(size));
  }
  Random& random = world.stream("link " + std::to_string(link.source) + " " + std::to_string(link.target));
  return world.now() + link.delay + random.between(0, link.jitter);
}

void Relay::announce(Notice::Kind kind, const Link& link, const std::string& text, Descriptor caller,
                     Descriptor callee) {
  const int numbers[] = {kind, link.source, link.target};
  notices.push_back({bytes_of(numbers) + text, {std::move(caller), std::move(callee)}});
  send_notices(*this);
}

void Relay::send_capture() {
  if (!capture.empty()) announce(Notice::kCaptured, {kClients, kClients}, std::exchange(capture, ""));
  send_notices(*this);
}

void Relay::note_once(Notice::Kind kind, int source, int target, const std::string& text) {
  if (noted.size() < kNotedMax && noted.insert(bytes_of(kind) + bytes_of(source) + bytes_of(target) + text).second)
    announce(kind, {source, target}, text);
}

void Relay::note_bypass(int source, int target, const std::string& how) {
  if (source != target && source != kClients && target != kClients) note_once(Notice::kBypassed, source, target, how);
}

void note_owner(World& world, const Thread& thread, int protocol, const Address& address, int container) {
  for (const auto& [id, relay] : world.network.relays) {
    if (!address.is_internet()) {
      // Containers have files of their own, so several of them may use the same name.
      std::vector<int>& owners = relay->named_sockets[full_name(thread, address)];
      const int end = relay->end_of(*thread.process);
      std::erase_if(owners, [&](int other) { return other == end || !relay->hub; });
      owners.push_back(end);
      continue;
    }
    if (protocol == IPPROTO_TCP && !relay->named_nodes.empty()) {
      const bool is_private = container != kClients && address.is_loopback() && !address.is_wildcard();
      const int end = container == kClients ? relay->end_of(*thread.process) : container;
      relay->note_once(Notice::kListening, end, is_private, std::to_string(address.port()));
    }
    if (container != kClients) continue;
    auto& hosts = relay->owners[{protocol, address.port()}];
    if (address.is_wildcard()) hosts.clear();
    hosts[address.is_wildcard() ? "" : address.host()] = relay->end_of(*thread.process);
  }
}

void note_unix_traffic(World& world, const Thread& thread, const Address& address) {
  for (const auto& [id, relay] : world.network.relays) {
    const auto owner = relay->named_sockets.find(full_name(thread, address));
    if (owner == relay->named_sockets.end()) continue;
    const int source = relay->end_of(*thread.process);
    if (std::ranges::count(owner->second, source) > 0) continue;
    relay->note_bypass(source, owner->second.back(), "the Unix socket " + owner->first);
  }
}

Action on_order(World& world, Thread& thread) {
  struct Arguments {
    int64_t first, second, third, fourth;
  };
  const auto [first, second, third, fourth] =
      thread.read<Arguments>(thread.call[arg::sockopt::kValue]).value_or(Arguments{});
  const auto order = static_cast<Order>(thread.call.integer(arg::sockopt::kOption));
  const int id = thread.call.integer(arg::kDescriptor);
  auto& relays = world.network.relays;
  if (order == Order::kOpen) relays[id] = std::make_shared<Relay>();
  if (!relays.contains(id)) return respond(-ENOPROTOOPT);
  Relay& relay = *relays[id];
  switch (order) {
    case Order::kOpen:
      relay.id = id;
      relay.channel = thread.process->copy_descriptor(first);
      open_listeners(world, relay);
      break;
    case Order::kClose: relays.erase(id); break;
    case Order::kAlias: relay.aliases[first] = {second, third}; break;
    case Order::kName: relay.named_nodes[{first, second}] = third; break;
    case Order::kMove: relay.moved_ports[{first, second}] = third; break;
    case Order::kPublish: relay.published_ports[first] = {second, third}; break;
    case Order::kWatch:
      relay.announces_delays = first, relay.announces_connections = second;
      relay.captured_bytes = third, relay.stops_chunks = fourth;
      break;
    case Order::kWatchSizes: relay.announced_bytes = first; break;
    case Order::kDecrypt: relay.decrypted.insert(first); break;
    case Order::kFlush: relay.send_capture(); break;
    case Order::kPass: let_pass(relay, first, second); break;
    case Order::kHandOver: hand_over(relay, first); break;
    case Order::kCreateHub:
      open_hub(relay, thread.read_bytes(thread.call[arg::sockopt::kValue], thread.call.integer(arg::sockopt::kSize)));
      break;
    case Order::kOwn: relay.hub.value().owners[htonl(first)] = second; break;
    case Order::kShareLocalhost: relay.sharing_localhost.insert(first); break;
    case Order::kSilence: silence_connections(world, relay, first, second); break;
    case Order::kEndSilence: end_silence(world, relay, first, second); break;
    case Order::kProbeHalfOpen: probe_half_open(relay); break;
    case Order::kListHalfOpen: announce_half_open(world, relay); break;
    default:
      if (first == second && order != Order::kHeal) return respond(-EINVAL);
      change_links(relay, order, relay.link(first, second), third, fourth);
  }
  return respond(0);
}

Action on_counts_request(World& world, Thread& thread) {
  const auto relay = world.network.relays.find(thread.call.integer(arg::kDescriptor));
  if (relay == world.network.relays.end()) return respond(-ENOPROTOOPT);
  const uint64_t value = thread.call[arg::sockopt::kValue];
  const auto request = static_cast<Request>(thread.call.integer(arg::sockopt::kOption));
  return respond(request == Request::kSizes ? thread.write(value, take_sizes(*relay->second))
                                            : thread.write(value, relay->second->hits));
}

Time next_delivery(const World& world) {
  Time time = kNever;
  for (const auto& [id, relay] : world.network.relays) {
    if (!relay->alarms.empty()) time = std::min(time, relay->alarms.begin()->first);
    if (!relay->datagrams.empty()) time = std::min(time, relay->datagrams.begin()->first);
  }
  return time;
}

void move_traffic(World& world) {
  for (const auto& [id, relay] : world.network.relays) {
    move_streams(world, *relay);
    deliver_datagrams(world, *relay);
    // A datagram to a closed port causes a further packet.
    while (relay->hub && take_packets(world, *relay)) deliver_datagrams(world, *relay);
    send_notices(*relay);
  }
}

}  // namespace gong
