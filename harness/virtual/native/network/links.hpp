// The links between the nodes of a system, whose faults gong sets; see gong.harness.cluster.network.routed.
//
//     caller ──▶ entrance ──▶ Direction ──▶ callee's port
//            ◀──          ◀── Direction ◀──
//
// The supervisor relays each TCP connection between two ends itself, so a message costs no step. A datagram goes
// straight to its receiver unless its link has a fault.
#pragma once

#include "network/hub.hpp"

namespace gong {

constexpr int kAnyNode = -1;
constexpr size_t kDatagramsMax = 50'000;  // further ones are lost, as in a router

// One direction between two ends.
struct Link {
  int source, target;
  bool is_cut = false;
  Time delay = 0, jitter = 0;
  Time last_due = 0;  // of its datagrams, which keep their order
  bool was_connected = false;

  bool is_slow() const { return delay > 0 || jitter > 0; }
};

// What one end of a connection sends.
struct Direction {
  struct Chunk {
    Time due;
    std::string bytes;  // is empty at the end of the stream
    bool is_reset = false;
    Time sent = 0;
    bool was_captured = false;
  };

  Link* link;
  Descriptor source{};  // is connected to the end that sends
  std::deque<Chunk> held{};
  size_t held_bytes = 0;
  bool may_read = false;
  bool has_failed = false;   // the kernel reports an error only once, and then the end of the stream
  bool has_ended = false;    // nothing more is read
  bool was_counted = false;  // as a hit of the present cut
  bool is_stopped = false;   // the first chunk waits until gong lets it pass
  Time unacknowledged_since = kNever;
};

// An address, with the node that has it.
struct Destination {
  int node;
  Address address;
};

struct Connection {
  Direction directions[2];  // from the caller, and from the callee
  Address caller, callee;
  ino_t caller_socket;
  // These are set if the connection passes the hub: the caller's container, and the address that it has asked for.
  std::optional<Destination> asked{};
  int callee_container = kClients;
  bool is_open = false;  // the handshake has reached the callee
  bool is_broken = false;
  bool is_captured = false;
  Time last_active = 0;
  Time silent_since = kNever;  // since then, the ends have heard nothing from each other
  // A half-open connection has been forgotten by a machine or a middlebox, so it never delivers anything again.
  bool is_half_open = false;
  Time resets_since = kNever;   // from then on, data and keepalive probes on it get a reset
  bool probes_at_once = false;  // its ends need not be idle before they send a probe
};

struct Datagram {
  Link* link;
  Address source, target;  // these are empty for a packet from the hub, which has its headers
  std::string bytes;
};

// A message for gong.
struct Notice {
  enum Kind { kConnected, kDelayed, kBypassed, kUnanswered, kListening, kCaptured, kHandedOver, kRefused, kHalfOpen };
  std::string bytes;
  Descriptor sockets[2];
};

// The head of an entry in the capture; see gong.harness.cluster.calls.capture. The first bytes of a chunk follow it.
struct Captured {
  enum Kind : uint16_t { kPassed, kStopped, kEnded };
  uint64_t connection;
  Time sent, time;
  int caller, callee;
  Kind kind;
  uint16_t side;
  uint32_t size;
};

// An end of a half-open connection that a program has not closed; see gong.harness.cluster.network.routed.
struct HalfOpenEnd {
  Time left;  // until TCP ends it, or -1 if it never does
  int64_t side;
};

struct Relay {
  int id;
  Descriptor channel;
  std::deque<Notice> notices;  // those for which the channel has had no room
  std::set<std::string> noted;
  bool announces_delays = false, announces_connections = false;
  size_t announced_bytes = 0;  // unless it is 0, messages of at least this size are announced in any case
  size_t captured_bytes = 0;   // of each chunk; it is 0 unless gong follows calls
  bool stops_chunks = false;   // a fault waits for a call
  std::string capture;         // the entries that have not been sent yet
  std::set<int> decrypted;     // gong relays the connections to these nodes itself while it follows calls

  std::map<std::pair<int, int>, Link> links;
  Link direct{.source = kClients, .target = kClients, .was_connected = true};  // no fault affects it
  bool has_faults = false;
  struct {
    uint64_t cut = 0, slow = 0, broken = 0;
  } hits;
  // The delayed messages between nodes that gong has not fetched yet, by their ends and their size as a power of 2.
  std::map<std::tuple<int, int, int>, int> sizes;
  std::map<std::pair<int, int>, std::map<std::string, int>> owners;  // by protocol and port, and by host or ""
  std::map<std::string, std::vector<int>> named_sockets;  // the owners of each Unix socket, the latest one last
  std::map<int, std::pair<int, int>> aliases;             // for each port that the clients use, a node and its port

  std::map<std::pair<int, int>, int> named_nodes;      // for each caller and host, the node that it reaches
  std::map<std::pair<int, int>, int> moved_ports;      // for each node and fixed port, the real port
  std::map<int, std::pair<int, int>> published_ports;  // for a port of localhost, a host and its fixed port
  std::map<int, int> first_binders;                    // the node that keeps each undeclared port

  std::optional<Hub> hub;           // if there are containers
  std::set<int> sharing_localhost;  // the containers whose unused ports of localhost lead to those of the run

  Descriptor entrance, dead_end;  // listeners, of which the second drops all packets
  Descriptor events;
  std::map<uint64_t, Connection> connections;
  std::set<std::pair<Time, uint64_t>> alarms;  // when connections must be looked at
  std::multimap<Time, Datagram> datagrams;

  int end_of(const Process& process) const;
  bool is_container(int node) const { return hub && node != kClients && hub->interfaces.contains(node); }
  // Returns the node that receives at an address, or `kClients`.
  int owner_of(int protocol, const Address& address) const;
  // Returns null if both ends are the same.
  Link* link(int source, int target);
  // Returns when a message that is sent now leaves a link.
  Time draw_due(World& world, const Link& link, size_t size);
  void announce(Notice::Kind kind, const Link& link, const std::string& text = "", Descriptor caller = Descriptor(),
                Descriptor callee = Descriptor());
  void send_capture();
  void note_once(Notice::Kind kind, int source, int target, const std::string& text);
  void note_bypass(int source, int target, const std::string& how);
};

// network/streams.cpp
void open_listeners(World& world, Relay& relay);
void reset_socket(Descriptor& socket);
bool is_cut(const Connection& connection);
bool is_between(const Connection& connection, int first, int second);
// Resets each end as soon as the link to it is open.
void break_off(Connection& connection);
void break_connections(Relay& relay, int first, int second);
void let_pass(Relay& relay, uint64_t id, bool side);
// Discards the chunks of a connection, and gives gong its sockets.
void hand_over(Relay& relay, uint64_t id);
void move_streams(World& world, Relay& relay);
// Is like `start_connecting`, but returns nothing if the callee refuses.
std::optional<long> connect_behind_hub(World& world, Relay& relay, Link& link, const Descriptor& socket,
                                       const Destination& caller, const Address& asked, const Destination& callee);

// network/timeouts.cpp
// Ends a connection if the timers of an end have run out during a cut.
void enforce_timeouts(World& world, Relay& relay, uint64_t id, Connection& connection);
// Closes the ends that have timed out or got a reset, and returns whether any is left.
bool advance_half_open(World& world, Relay& relay, uint64_t id, Connection& connection);
// Makes the connections between two ends half-open, and drops all their packets until `end_silence`.
void silence_connections(const World& world, Relay& relay, int first, int second);
void end_silence(const World& world, Relay& relay, int first, int second);
// Lets the ends that have keepalives send their next probe now.
void probe_half_open(Relay& relay);
void announce_half_open(const World& world, Relay& relay);

// network/containers.cpp
void open_hub(Relay& relay, std::string_view plan);
// Returns the first address of a container, with the family and the port of `model`.
std::optional<Address> address_of_container(const Relay& relay, int node, const Address& model);
// Is like `route_connection`, for a socket in a container or an address in their subnets.
long route_through_hub(World& world, Relay& relay, const Thread& thread, const Descriptor& socket,
                       const Address& address);
// Puts the packets that have reached the hub on their links, and returns whether there were any.
bool take_packets(World& world, Relay& relay);
void deliver_packet(World& world, const Hub& hub, int end, const std::string& packet);

// network/datagrams.cpp
void deliver_datagrams(World& world, Relay& relay);

}  // namespace gong
