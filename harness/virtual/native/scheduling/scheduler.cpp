// The scheduler: a discrete-event simulation in which each thread has a time at which it runs next.
//
// Computation takes no virtual time. Instead, each system call is delayed by a cost that is drawn from the seed, and
// other threads run in the meantime, as if each had its own processor. The costs therefore decide both the latencies
// and the order of the threads.
#include <algorithm>

#include "calls.hpp"

namespace gong {
namespace {

// A descriptor that has become ready is noticed within this time. Looking after every step would be slower.
constexpr Time kPollInterval = 100 * kMicrosecond;

constexpr Time kSpinCostMax = kMillisecond;

constexpr Time kEndlessStall = 86400 * kSecond;

// Decides whether a thread of a starved node loses its processor before the call at which it has arrived.
void draw_stall(const World& world, Thread& thread) {
  if (thread.place != Thread::Place::kAtCall || thread.is_blocked || !is_starved(*thread.process)) return;
  NodeClock& node = *thread.process->clock;
  const bool is_endless = node.stall_max <= 0;
  if (is_endless && node.stalls > 0) return;
  if (!std::exchange(thread.must_stall, false) && !thread.timing.one_in(node.stall_one_in)) return;
  // The runner's child is gong's keeper of the server, and that keeper's copy may be the init of a container.
  if (thread.stat_field(4) == std::to_string(world.root) || thread.proc("comm") == "gong-keeper\n") return;
  thread.stall = is_endless ? kEndlessStall : thread.timing.between(0, node.stall_max);
  ++node.stalls;
}

// Returns the time at which a thread runs next, unless something wakes it before.
Time due(const World& world, const Thread& thread) {
  if (thread.process->is_stopped || thread.vfork_child != 0) return kNever;
  if (thread.place == Thread::Place::kInKernel || thread.awaits_namespace) return kNever;
  if (thread.stall > 0 && !thread.unhandled_status && is_starved(*thread.process))
    return thread.ready_at + thread.stall;
  if (thread.client_stall_end > thread.ready_at && !thread.unhandled_status) return thread.client_stall_end;
  if (!thread.is_blocked || !thread.call.deadline) return thread.ready_at;
  return std::min(thread.ready_at, world.when(*thread.call.deadline, *thread.process) + thread.latency);
}

// Wakes the threads that have a ready descriptor, and returns whether there were any.
bool wake_ready_threads(World& world) {
  static std::vector<pollfd> descriptors;
  static std::vector<Thread*> owners;
  descriptors.clear();
  owners.clear();
  for (const auto& thread : world.threads) {
    if (thread->process->is_disk && thread->call.file == FileKind::kFuseDevice) continue;  // see `announce_requests`
    for (const Watched& watched : thread->watched) {
      descriptors.push_back({*watched.copy, watched.events, 0});
      owners.push_back(thread.get());
    }
  }
  int ready;
  while ((ready = poll(descriptors.data(), descriptors.size(), 0)) < 0) check(errno == EINTR ? 0 : -1, "poll");
  for (size_t index = 0; ready > 0 && index < owners.size(); ++index) {
    if (descriptors[index].revents == 0 || !owners[index]->is_blocked) continue;
    stall_if_client(world, *owners[index]);
    wake(world, *owners[index]);
  }
  return ready > 0;
}

Thread* ready_thread_of_disk(World& world) {
  announce_requests(world);
  for (const auto& thread : world.threads) {
    const bool is_candidate = thread->process->is_disk && thread->place != Thread::Place::kGone;
    if (is_candidate && due(world, *thread) <= world.now()) return thread.get();
  }
  return nullptr;
}

Refusal deadlock(const World& world) {
  constexpr size_t kExamplesMax = 5;
  std::string message = "every thread waits without a timeout, so nothing can happen any more";
  for (size_t index = 0; index < std::min(kExamplesMax, world.threads.size()); ++index) {
    const Thread& thread = *world.threads[index];
    message += (index == 0 ? ": " : "; ") + thread.describe();
    message += thread.is_blocked ? " waits in " + std::string(thread.call.type->name) : " is stopped";
  }
  return {message};
}

// Gives the schedule and the random bytes of each process a new seed, if the run branches before `time`.
void take_branches(World& world, Time time) {
  for (; !world.branches.empty() && world.branches.begin()->first <= time;
       world.branches.erase(world.branches.begin())) {
    const uint64_t seed = world.branches.begin()->second;
    world.seed = scramble(world.seed + 1) ^ seed;
    for (auto& [name, stream] : world.streams) stream.reseed(seed);
    for (const auto& thread : world.threads) {
      for (Random* stream : {&thread->timing, &thread->process->random, &thread->process->offspring})
        stream->reseed(seed);
    }
  }
}

// Kills all processes before any of them runs again. The servers of file systems remain, so that they can save the
// files.
void stop_run(World& world) {
  world.time = std::max(world.now(), std::exchange(world.stop_at, kNever));
  for (const auto& thread : world.threads) {
    const auto serves = [&](const Device& device) { return device.server == thread->process; };
    if (std::ranges::none_of(world.devices, serves)) kill(thread->process->id, SIGKILL);
  }
  reap_dying(world);
}

}  // namespace

// Only the processes of nodes starve. The runner and its clients have no clock, and a disk only borrows its caller's.
bool is_starved(const Process& process) {
  return process.clock != nullptr && process.clock->stall_one_in > 0 && !process.is_disk;
}

Time cost_of(Thread& thread, Cost cost) {
  if (thread.process->is_disk && cost != Cost::kSpin) return 0;  // the caller has paid, but polling must let time pass
  Random& random = thread.timing;
  Time time = cost == Cost::kSync   ? random.between(200 * kMicrosecond, 3 * kMillisecond)
              : cost == Cost::kSend ? random.between(20 * kMicrosecond, 300 * kMicrosecond)
                                    : random.between(kMicrosecond, 30 * kMicrosecond);
  // A real thread sometimes loses its processor, and others then overtake it by many steps.
  if (random.one_in(1000)) time += random.between(0, random.one_in(20) ? 20 * kMillisecond : 2 * kMillisecond);
  if (cost == Cost::kSend) thread.spins = 0;
  if (cost == Cost::kSpin && ++thread.spins > kSpinsAtFullSpeed) {
    time += std::min((thread.spins - kSpinsAtFullSpeed) * kMicrosecond, kSpinCostMax);
  }
  return time;
}

void wake(World& world, Thread& thread) {
  if (!thread.is_blocked) return;
  thread.is_blocked = false;
  thread.watched.clear();
  if (thread.process->is_disk) {
    thread.ready_at = 0;  // it runs before all threads that are overdue
  } else {
    thread.ready_at = world.now() + thread.timing.between(5 * kMicrosecond, 100 * kMicrosecond);
  }
}

void serve_disks(World& world) {
  settle_threads_in_kernel(world);
  if (world.devices.empty()) return;
  while (Thread* thread = ready_thread_of_disk(world)) {
    run_thread(world, *thread);
    settle_threads_in_kernel(world);
  }
}

void run_until_root_exits(World& world) {
  Time polled_at = 0;
  bool has_run_since_poll = false, was_stopped = false;
  while (!world.root_status || (was_stopped && !world.devices.empty())) {
    if (const int signal = take_stop_request()) {
      kill(world.root, signal);
      notice_signals(world);
    }
    Thread* next = nullptr;
    Time time = std::min(next_timer(world), next_delivery(world));
    for (const auto& thread : world.threads) {
      // A disk wins a tie, because it would otherwise run during the other thread's turn only after an eviction.
      const Time candidate = due(world, *thread);
      if (candidate < time || (candidate == time && thread->process->is_disk)) time = candidate, next = thread.get();
    }
    if (has_run_since_poll && time > polled_at + kPollInterval) {
      polled_at = world.now();
      has_run_since_poll = false;
      move_traffic(world);
      const bool has_signalled = notice_signals_of_descriptors(world);
      if (wake_ready_threads(world) || has_signalled || next_delivery(world) < time) continue;
    }
    if (time >= kNever) throw deadlock(world);
    take_branches(world, time);
    if (time >= world.stop_at) {
      stop_run(world);
      was_stopped = true;
    } else if (world.time = std::max(world.now(), time); next != nullptr) {
      next->stall = next->client_stall_end = 0;
      run_thread(world, *next);
      draw_stall(world, *next);
    } else {
      fire_timers(world);
      move_traffic(world);
    }
    has_run_since_poll = true;
    serve_disks(world);
    if (std::ranges::any_of(world.threads, &Thread::awaits_namespace)) reap_dying(world);
    forward_file_events(world.files);
    std::erase_if(world.threads, [](const auto& thread) { return thread->place == Thread::Place::kGone; });
  }
}

}  // namespace gong
