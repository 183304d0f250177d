// What the supervisor knows about the network of a run.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "thread.hpp"

namespace gong {

struct Relay;
struct World;

// What a program has set on a socket, as far as the kernel does not hold it.
struct SocketSettings {
  std::map<std::pair<int, int>, std::string> options;  // by their level and name
  uint64_t cookie = 0;
  int peer_port = 0;              // the port that it has asked for, if its connection is relayed
  bool joins_datagrams = false;   // it has used MSG_MORE
  bool chooses_receiver = false;  // it has its own program for SO_REUSEPORT
};

// A descriptor of a process. Unlike a copy, this does not keep the socket open.
struct SocketHolder {
  std::shared_ptr<Process> process;
  int number;
};

// A port, after the container that has it. All other processes share the container 0.
using Port = std::pair<int, int>;

struct Network {
  std::map<int, std::shared_ptr<Relay>> relays;  // one for each system with links

  uint16_t last_port = 0;
  uint32_t last_name = 0;
  std::map<Port, std::map<ino_t, SocketHolder>> sharing;  // the sockets with SO_REUSEPORT that receive on each port
  uint64_t sharing_seed = 0;
  bool has_udp_ports = false;

  std::map<ino_t, SocketSettings> settings;
  size_t settings_max = 10'000;     // at this number, those of closed sockets are removed
  std::map<Port, ino_t> listeners;  // the socket from which the connections to each port inherit their options
  std::map<int, ino_t> accepted;    // those connections that have settings, by the port of their peer
  std::set<ino_t> timed_out;        // the sockets whose pending ECONNRESET stands for ETIMEDOUT
  bool has_low_water_marks = false;

  Descriptor stamped_socket;                  // is opened when a program first asks for timestamps
  std::deque<std::pair<Time, Time>> moments;  // from then on, the real and the virtual time of the latest sends

  // These are only reported.
  std::map<int, std::string> ports_called;  // each with the first process that connected to it
  std::set<int> ports_bound;
};

// Returns when a link next delivers something that it has delayed.
Time next_delivery(const World& world);
// Delivers what has been sent over open links, and what is due on slow ones.
void move_traffic(World& world);

}  // namespace gong
