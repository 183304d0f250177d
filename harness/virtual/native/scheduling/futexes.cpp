// Futexes. The supervisor keeps the queues itself, so no thread ever waits for one in the kernel.
#include <linux/futex.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "calls.hpp"

namespace gong {
namespace {

constexpr int kLockWithClock = 13;  // FUTEX_LOCK_PI2, which older headers lack

// Names a word of shared memory by its file and offset, which are the same in every process. Returns "" for other
// words.
std::string shared_name(const Thread& thread, uint64_t address) {
  for (const std::string& line : split(thread.proc("maps"), '\n')) {
    uint64_t start, end, offset, inode;
    char sharing, device[16];
    const char* format = "%" SCNx64 "-%" SCNx64 " %*3c%c %" SCNx64 " %15s %" SCNu64;
    if (std::sscanf(line.c_str(), format, &start, &end, &sharing, &offset, device, &inode) != 6) continue;
    if (address < start || address >= end) continue;
    return sharing != 's' ? ""
                          : device + (" " + std::to_string(inode)) + " " + std::to_string(offset + address - start);
  }
  return "";
}

// Returns the threads that wait for the word at `address` of the caller, in the order of their arrival.
std::vector<Thread*> waiters(World& world, const Thread& caller, uint64_t address, uint32_t bits,
                             bool is_for_lock = false) {
  const bool is_private = caller.call[arg::futex::kOperation] & FUTEX_PRIVATE_FLAG;
  std::optional<std::string> name;
  std::vector<Thread*> found;
  for (const auto& thread : world.threads) {
    const std::optional<FutexWait>& wait = thread->call.futex;
    if (!wait || wait->is_woken || !(wait->bits & bits) || wait->is_private != is_private) continue;
    if (wait->is_for_lock != is_for_lock) continue;
    if (thread->process == caller.process && wait->address == address) {
      found.push_back(thread.get());
    } else if (!is_private && (wait->address - address) % 4096 == 0) {  // reading the maps is slow
      if (!name) name = shared_name(caller, address);
      if (!name->empty() && *name == shared_name(*thread, wait->address)) found.push_back(thread.get());
    }
  }
  std::sort(found.begin(), found.end(), [](Thread* a, Thread* b) { return a->call.futex->turn < b->call.futex->turn; });
  return found;
}

void wake_waiter(World& world, Thread& thread) {
  thread.call.futex->is_woken = true;
  wake(world, thread);
}

int wake_waiters(World& world, const Thread& caller, uint64_t address, int limit, uint32_t bits) {
  int woken = 0;
  for (Thread* thread : waiters(world, caller, address, bits)) {
    wake_waiter(world, *thread);
    if (++woken >= limit) break;
  }
  return woken;
}

Action wait_for_futex(World& world, Thread& thread, bool is_absolute, uint32_t bits) {
  Call& call = thread.call;
  if (!call.futex) {
    const Time timeout = call[arg::futex::kTimeout] == 0 ? kNever : read_timespec(thread, call[arg::futex::kTimeout]);
    if (timeout < 0) return respond(timeout);
    if (bits == 0 || call[arg::futex::kWord] % sizeof(uint32_t) != 0) return respond(-EINVAL);
    const auto value = thread.read<uint32_t>(call[arg::futex::kWord]);
    if (value != static_cast<uint32_t>(call[arg::futex::kValue])) return respond(value ? -EAGAIN : -EFAULT);
    call.deadline = is_absolute ? Deadline{timeout, (call[arg::futex::kOperation] & FUTEX_CLOCK_REALTIME) != 0}
                                : after(world, timeout);
    call.futex = FutexWait{call[arg::futex::kWord], *value, bits,
                           (call[arg::futex::kOperation] & FUTEX_PRIVATE_FLAG) != 0, ++world.last_id};
    call.on_interruption = [&call] { return call.futex->is_woken ? std::optional<long>(0) : std::nullopt; };
  }
  if (call.futex->is_woken) return respond(0);
  if (has_expired(world, thread)) return respond(-ETIMEDOUT);
  return call.has_news
             ? deliver_signals(call, call[arg::futex::kTimeout] == 0 ? kRestartIfAllowed : kRestartUnlessHandled)
             : block();
}

long requeue(World& world, const Thread& caller) {
  const Call& call = caller.call;
  long count = 0;
  for (Thread* thread : waiters(world, caller, call[arg::futex_requeue::kWord], FUTEX_BITSET_MATCH_ANY)) {
    if (count >= long{call.integer(arg::futex_requeue::kCount)} + call.integer(arg::futex_requeue::kSecondCount)) break;
    // Another process knows the second word under another address. It is woken instead, which futex(2) allows.
    if (count++ < call.integer(arg::futex_requeue::kCount) || thread->process != caller.process) {
      wake_waiter(world, *thread);
    } else {
      thread->call.futex->address = call[arg::futex_requeue::kSecondWord];
    }
  }
  return count;
}

// The word of a priority-inheriting futex holds the ID of its owner. Threads have no priorities in virtual time, so
// only the hand-over of the lock matters; see futex(2).
std::vector<Thread*> lock_waiters(World& world, const Thread& caller) {
  return waiters(world, caller, caller.call[arg::futex::kWord], FUTEX_BITSET_MATCH_ANY, /*is_for_lock=*/true);
}

void hand_over(World& world, Thread& waiter, uint32_t flags) {
  waiter.write<uint32_t>(waiter.call.futex->address, waiter.own_id | FUTEX_WAITERS | flags);
  wake_waiter(world, waiter);
}

// Returns -EAGAIN if another thread has the lock.
long try_to_lock(World& world, const Thread& thread) {
  const uint64_t address = thread.call[arg::futex::kWord];
  if (address % sizeof(uint32_t) != 0) return -EINVAL;
  const auto word = thread.read<uint32_t>(address);
  if (!word) return -EFAULT;
  const pid_t owner = *word & FUTEX_TID_MASK;
  if (owner == thread.own_id) return -EDEADLK;
  if (owner == 0) return thread.write<uint32_t>(address, thread.own_id | (*word & FUTEX_OWNER_DIED));
  if (thread.write<uint32_t>(address, *word | FUTEX_WAITERS) < 0) return -EFAULT;
  return thread_known_to(world, thread, owner) ? -EAGAIN : -ESRCH;
}

Action wait_for_lock(World& world, Thread& thread, bool is_wall) {
  Call& call = thread.call;
  if (!call.futex) {
    const Time timeout = call[arg::futex::kTimeout] == 0 ? kNever : read_timespec(thread, call[arg::futex::kTimeout]);
    const long result = timeout < 0 ? timeout : try_to_lock(world, thread);
    if (result != -EAGAIN) return respond(result);
    call.deadline = Deadline{timeout, is_wall};
    call.futex = FutexWait{call[arg::futex::kWord], 0, FUTEX_BITSET_MATCH_ANY,
                           (call[arg::futex::kOperation] & FUTEX_PRIVATE_FLAG) != 0, ++world.last_id};
    call.futex->is_for_lock = true;
    call.on_interruption = [&call] { return call.futex->is_woken ? std::optional<long>(0) : std::nullopt; };
  }
  if (call.futex->is_woken) return respond(0);
  if (has_expired(world, thread)) return respond(-ETIMEDOUT);
  return call.has_news ? deliver_signals(call, kRestartAlways) : block();
}

long unlock(World& world, const Thread& thread) {
  const auto word = thread.read<uint32_t>(thread.call[arg::futex::kWord]);
  if (!word) return -EFAULT;
  if (static_cast<pid_t>(*word & FUTEX_TID_MASK) != thread.own_id) return -EPERM;
  const std::vector<Thread*> queue = lock_waiters(world, thread);
  if (queue.empty()) return thread.write<uint32_t>(thread.call[arg::futex::kWord], 0);
  hand_over(world, *queue[0], 0);
  return 0;
}

}  // namespace

Action on_futex(World& world, Thread& thread) {
  const Call& call = thread.call;
  constexpr uint32_t kAny = FUTEX_BITSET_MATCH_ANY;
  switch (call.integer(arg::futex::kOperation) & FUTEX_CMD_MASK) {
    case FUTEX_WAIT: return wait_for_futex(world, thread, false, kAny);
    case FUTEX_WAIT_BITSET: return wait_for_futex(world, thread, true, call[arg::futex::kBits]);
    case FUTEX_WAKE:
      return respond(wake_waiters(world, thread, call[arg::futex::kWord], call.integer(arg::futex::kValue), kAny));
    case FUTEX_WAKE_BITSET:
      return respond(wake_waiters(world, thread, call[arg::futex::kWord], call.integer(arg::futex::kValue),
                                  call[arg::futex::kBits]));
    case FUTEX_CMP_REQUEUE:
      if (thread.read<uint32_t>(call[arg::futex_requeue::kWord]) !=
          static_cast<uint32_t>(call[arg::futex_requeue::kExpected]))
        return respond(-EAGAIN);
      [[fallthrough]];
    case FUTEX_REQUEUE: return respond(requeue(world, thread));
    case FUTEX_WAKE_OP:  // the kernel changes the second word, whose waiters are woken whatever the comparison says
      return attempt({}, [&world, &thread, &call](long result) -> long {
        if (result < 0) return result;
        const int woken = wake_waiters(world, thread, call[arg::futex_requeue::kWord],
                                       call.integer(arg::futex_requeue::kCount), kAny);
        return woken + wake_waiters(world, thread, call[arg::futex_requeue::kSecondWord],
                                    call.integer(arg::futex_requeue::kSecondCount), kAny);
      });
    case FUTEX_LOCK_PI: return wait_for_lock(world, thread, /*is_wall=*/true);
    case kLockWithClock:
      return wait_for_lock(world, thread, (call[arg::futex::kOperation] & FUTEX_CLOCK_REALTIME) != 0);
    case FUTEX_TRYLOCK_PI: return respond(try_to_lock(world, thread));
    case FUTEX_UNLOCK_PI: return respond(unlock(world, thread));
    case FUTEX_WAIT_REQUEUE_PI:  // only versions of glibc before 2.25 use this
      throw Refusal{thread.describe() +
                    " calls futex with FUTEX_WAIT_REQUEUE_PI, which virtual time lacks. Configure the program to use "
                    "ordinary mutexes, or run it in real time"};
    default: return proceed();
  }
}

// The kernel clears the word for which `pthread_join` waits, and marks the robust mutexes that the thread held.
void wake_abandoned_futexes(World& world) {
  for (const auto& thread : world.threads) {
    const std::optional<FutexWait>& wait = thread->call.futex;
    if (!wait) continue;
    if (!wait->is_for_lock) {
      if (!wait->is_private && thread->read<uint32_t>(wait->address) != wait->value) wake_waiter(world, *thread);
    } else if (const auto word = thread->read<uint32_t>(wait->address);
               word && !thread_known_to(world, *thread, *word & FUTEX_TID_MASK)) {
      const std::vector<Thread*> queue = lock_waiters(world, *thread);
      if (!queue.empty()) hand_over(world, *queue[0], FUTEX_OWNER_DIED);
    }
  }
}

}  // namespace gong
