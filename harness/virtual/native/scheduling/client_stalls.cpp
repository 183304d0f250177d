// Stalls the clients of a run; see gong.harness.virtual.client_stalls.
//
// A thread stalls when a descriptor for which it has waited becomes ready, so it is late to read what a server has
// sent. At other calls, it might hold Python's global lock or that of the history, and would then stop the whole
// runner.
#include "calls.hpp"

namespace gong {
namespace {

enum Command { kMarkThread, kBegin, kEnd, kDraw, kRelease };

// Returns the length of a stall that begins now, or 0.
Time draw_client_stall(World& world) {
  ClientStalls& stalls = world.client_stalls;
  if (stalls.one_in == 0 || world.now() < stalls.quiet_until) return 0;
  Random& random = world.stream("client stalls");
  if (!random.one_in(stalls.one_in)) return 0;
  const Time length = random.between(kMillisecond, stalls.longest);
  if (stalls.are_long) stalls.quiet_until = world.now() + length;
  ++stalls.count;
  return length;
}

}  // namespace

void stall_if_client(World& world, Thread& thread) {
  const ClientStalls& stalls = world.client_stalls;
  // Any other thread of the runner may be that of a shared driver. It may also check a node's health, in limited time.
  const bool may_be_driver = thread.process->id == stalls.process && thread.id != stalls.main_thread;
  if (!thread.is_client && (stalls.are_long || !may_be_driver)) return;
  if (const Time length = draw_client_stall(world)) thread.client_stall_end = world.now() + length;
}

Action control_client_stalls(World& world, Thread& thread) {
  const Call& call = thread.call;
  switch (call.integer(arg::client_stalls::kCommand)) {
    case kMarkThread: thread.is_client = call.integer(arg::client_stalls::kIsClient) != 0; return respond(0);
    case kBegin:
      world.client_stalls = {.one_in = call.integer(arg::client_stalls::kOneIn),
                             .longest = std::max(call.integer(arg::client_stalls::kLongestMs), 2) * kMillisecond,
                             .are_long = call.integer(arg::client_stalls::kAreLong) != 0,
                             .process = thread.process->id,
                             .main_thread = thread.id};
      return respond(0);
    case kEnd: return respond(std::exchange(world.client_stalls, {}).count);
    case kRelease:
      for (const auto& each : world.threads) each->client_stall_end = 0;
      return respond(0);
    case kDraw: return respond(draw_client_stall(world) / kMillisecond);
    default: return respond(-EINVAL);
  }
}

}  // namespace gong
