// What the supervisor knows about the network of a run.
#pragma once

#include <map>
#include <set>

#include "thread.hpp"

namespace gong {

struct Network {
  uint16_t last_port = 0;
  std::map<int, int> proxied_ports;  // the port for which each proxy stands

  // These are only reported.
  std::map<int, std::string> ports_called;  // each with the first process that connected to it
  std::set<int> ports_bound;
};

}  // namespace gong
