// What the rest of the supervisor must do so that threads can stall at locks.
#pragma once

#include "world.hpp"

namespace gong {

// Must be called before each turn of a thread.
void prepare_breakpoints(World& world, Thread& thread);
void inherit_breakpoints(const Process& parent, Process& child, bool shares_memory);
// Must be called when a process has loaded a new program.
void forget_breakpoints(Process& process);
// Returns whether a thread has faulted at a breakpoint. It can then go on, unless its `ends_turn` is set.
bool hit_breakpoint(World& world, Thread& thread);

// Must be called when a thread has arrived at a call that takes time.
void follow_lock_stall(Thread& thread);
// Returns when the latest stall at a lock ends on the node of a process.
Time end_of_lock_stall(const Process& process);

}  // namespace gong
