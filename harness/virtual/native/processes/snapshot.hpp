// Saves a process that has finished starting, so that many runs can begin from there.
#pragma once

#include "world.hpp"

namespace gong {

// Both functions are called right after `start_root`. `file` is a descriptor that the root has inherited.

// Runs the root until it stops itself with SIGSTOP, and writes its state to the empty file.
void save_root(World& world, int file);
// Gives the root that state. It must have the command, the environment and the limits of the process that was saved.
void restore_root(World& world, int file);

}  // namespace gong
