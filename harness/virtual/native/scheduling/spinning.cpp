// Threads that run without a system call, perhaps because they wait in a loop for another thread.
//
// Such a thread must be preempted, but a mere computation must not be, because the moment would depend on real time.
// The supervisor tells them apart by executing single instructions. If the registers go through the same cycle of
// values twice, the thread spins. It is then stopped at a place in the cycle that the seed chooses, so the run usually
// repeats. A loop that counts has no cycle, and is preempted only when the supervisor's patience has run out. From then
// on the run cannot repeat, and every long computation takes virtual time.
#include <sys/ptrace.h>
#include <sys/wait.h>

#include <algorithm>

#include "scheduling/lock_stalls.hpp"

namespace gong {
namespace {

constexpr size_t kInstructionsMax = 4000;  // of one examination, which takes some tens of milliseconds
// The CPU time without any stop after which a thread is examined. It doubles after each examination.
constexpr Time kSuspiciousTime = 400 * kMillisecond;
constexpr Time kTimeSlice = 20 * kMillisecond;
// A spinning thread notices a change after a quarter of the time for which it has spun, within these limits.
constexpr Time kSpinPauseMin = 50 * kMicrosecond, kSpinPauseMax = 100 * kMillisecond;

Time cpu_time_of(const Thread& thread) {
  const Time ticks = std::atoll(thread.stat_field(14).c_str()) + std::atoll(thread.stat_field(15).c_str());
  return ticks * (kSecond / sysconf(_SC_CLK_TCK));
}

// Executes one instruction. Returns false if that is not possible, or if the thread has stopped for another reason.
bool step(World& world, Thread& thread) {
  if (!can_single_step(thread)) return false;
  forget_requests(world);
  ptrace(PTRACE_SINGLESTEP, thread.id, 0, 0);
  int status;
  if (await_change(world, thread, thread.id, status, Waiting::kForKernel) == 0) {
    leave_in_kernel(world, thread);
    return false;
  }
  if (status != W_STOPCODE(SIGTRAP)) thread.unhandled_status = status;
  return !thread.unhandled_status;
}

// Returns the states through which a thread goes again and again, starting with the current one, or none.
std::vector<uint64_t> find_cycle(World& world, Thread& thread) {
  constexpr size_t kRepeatedMin = 100;  // a few states can also repeat while a counter in memory changes
  std::vector<uint64_t> states;
  std::map<uint64_t, size_t> last_seen;
  for (size_t length = 0, repeated = 0; states.size() < kInstructionsMax && step(world, thread);) {
    const size_t now = states.size();
    const uint64_t state = states.emplace_back(digest_of_registers(thread));
    const size_t distance = now - std::exchange(last_seen.try_emplace(state, now).first->second, now);
    if (length == 0 || states[now - length] != state) length = distance, repeated = 0;
    if (length != 0 && ++repeated > std::max(length, kRepeatedMin))
      return {states.end() - length - 1, states.end() - 1};
  }
  return {};
}

// Moves a spinning thread to a place that does not depend on where it was interrupted. The place varies, because the
// loop may hold a lock in part of its cycle. Returns false if the thread does not spin.
bool park(World& world, Thread& thread) {
  // The kernel would remove the handler of a SIGTRAP that is blocked.
  if (!thread.spin.signal_mask) thread.spin.signal_mask = thread.signal_mask();
  thread.set_signal_mask(*thread.spin.signal_mask & ~signal_bit(SIGTRAP));
  const std::vector<uint64_t> cycle = find_cycle(world, thread);
  if (cycle.empty()) return false;
  const size_t origin = std::ranges::min_element(cycle) - cycle.begin();
  for (size_t left = (origin + thread.timing.between(0, cycle.size() - 1)) % cycle.size(); left > 0; --left) {
    if (!step(world, thread)) return false;
  }
  return true;
}

// Like `park`, but does not count the single steps as the thread's own computation. Under emulation they take seconds,
// so that each examination would cause the next one, until they had used up the supervisor's patience.
bool examine(World& world, Thread& thread) {
  const Time before = cpu_time_of(thread);
  if (park(world, thread)) return true;
  const Time cost = std::max<Time>(0, cpu_time_of(thread) - before);
  if (thread.spin.busy_since) thread.spin.busy_since->cpu_time += cost;
  if (thread.spin.examination) thread.spin.examination->cpu_time += cost;
  return false;
}

}  // namespace

void watch_for_spin(World& world, Thread& thread) {
  Spin& spin = thread.spin;
  const Time cpu_time = cpu_time_of(thread);
  // A loop that polls is harmless only while virtual time passes at a useful rate.
  if (!spin.busy_since || world.now() - spin.busy_since->virtual_time >= kSecond) {
    spin.busy_since = {cpu_time, world.now()};
  }
  if (!spin.examination) {
    const Time delay = thread.process->has_spun ? kTimeSlice : kSuspiciousTime;
    spin.examination = {cpu_time + delay, delay};
  }
  const Time busy = cpu_time - spin.busy_since->cpu_time;
  spin.overrun = busy >= (world.has_time_slices ? kTimeSlice : world.patience) ? busy : 0;
  if (spin.overrun == 0 && cpu_time < spin.examination->cpu_time) return;
  if (thread.stat_field(3) != "R") return;
  spin.examination->delay = std::min(2 * spin.examination->delay, world.patience);
  spin.examination->cpu_time = cpu_time + spin.examination->delay;
  spin.is_suspected = true;
  ptrace(PTRACE_INTERRUPT, thread.id, 0, 0);
}

void note_spin(World& world, Thread& thread, Time time) {
  constexpr Time kBrief = 100 * kMillisecond;
  const Process& process = *thread.process;
  // A thread may rightly spin while it waits for another one that a fault has stalled.
  const bool may_wait = is_starved(process) || (process.clock && process.clock->lock_stalls.injection != 0);
  if (process.node.empty() || process.is_disk || may_wait) return;
  const Time began = std::min(thread.awake_since, world.now());
  thread.spun += time;
  if (thread.spun >= kBrief) world.first_spin = std::min(world.first_spin, began);
  if (thread.spun > world.longest_spin.length) world.longest_spin = {process.node, began, thread.spun};
}

bool preempt(World& world, Thread& thread) {
  Spin& spin = thread.spin;
  const Time overrun = std::exchange(spin.overrun, 0), spun = std::max<Time>(0, world.now() - spin.began);
  // In the vDSO, a thread holds a time that it is about to store.
  const bool is_in_vdso = thread.registers().instruction() - thread.process->vdso_code < kClockPageOffset;
  spin.is_suspected = overrun == 0 && examine(world, thread);
  if (!spin.is_suspected && (overrun == 0 || is_in_vdso)) return false;

  if (thread.id == world.root && spun >= world.patience) {  // nothing else would end the run
    world.is_hung = true;
    throw Refusal{thread.describe() + " has run for " + std::to_string(spun / kSecond) +
                  " s without a system call that waits, although the other threads had their turns. It may be in an "
                  "endless loop"};
  }
  // The first overrun is not charged, because a long computation has so far taken no virtual time.
  const Time slice = world.has_time_slices ? overrun : kTimeSlice;
  const Time pause = overrun > 0 ? slice : std::clamp(spun / 4, kSpinPauseMin, kSpinPauseMax);
  world.has_time_slices |= overrun > 0;
  if (!std::exchange(thread.process->has_spun, true)) world.preempted.push_back(thread.describe());
  spin.began = std::min(spin.began, world.now());
  spin.busy_since.reset();
  thread.process->cpu_time += pause;
  if (overrun == 0) note_spin(world, thread, pause);  // a loop without a cycle may be a long computation
  // It probably waits for a spin lock if another thread is stalled at a lock, and each examination is expensive.
  thread.ready_at = std::max(world.now() + pause, end_of_lock_stall(*thread.process));
  return true;
}

}  // namespace gong
