// Futexes. The supervisor keeps the queues itself, so no thread ever waits for one in the kernel.
#include <linux/futex.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "calls.hpp"

namespace gong {
namespace {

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
std::vector<Thread*> waiters(World& world, const Thread& caller, uint64_t address, uint32_t bits) {
  const bool is_private = caller.call[1] & FUTEX_PRIVATE_FLAG;
  std::optional<std::string> name;
  std::vector<Thread*> found;
  for (const auto& thread : world.threads) {
    const std::optional<FutexWait>& wait = thread->call.futex;
    if (!wait || wait->is_woken || !(wait->bits & bits) || wait->is_private != is_private) continue;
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
    const Time timeout = call[3] == 0 ? kNever : read_timespec(thread, call[3]);
    if (timeout < 0) return respond(timeout);
    if (bits == 0 || call[0] % sizeof(uint32_t) != 0) return respond(-EINVAL);
    const auto value = thread.read<uint32_t>(call[0]);
    if (value != static_cast<uint32_t>(call[2])) return respond(value ? -EAGAIN : -EFAULT);
    call.deadline = is_absolute ? Deadline{timeout, (call[1] & FUTEX_CLOCK_REALTIME) != 0} : after(world, timeout);
    call.futex = FutexWait{call[0], *value, bits, (call[1] & FUTEX_PRIVATE_FLAG) != 0, ++world.last_id};
    call.on_interruption = [&call] { return call.futex->is_woken ? std::optional<long>(0) : std::nullopt; };
  }
  if (call.futex->is_woken) return respond(0);
  if (has_expired(world, thread)) return respond(-ETIMEDOUT);
  return call.has_news ? deliver_signals(call, call[3] == 0 ? kRestartIfAllowed : kRestartUnlessHandled) : block();
}

long requeue(World& world, const Thread& caller) {
  const Call& call = caller.call;
  long count = 0;
  for (Thread* thread : waiters(world, caller, call[0], FUTEX_BITSET_MATCH_ANY)) {
    if (count >= long{call.integer(2)} + call.integer(3)) break;
    // Another process knows the second word under another address. It is woken instead, which futex(2) allows.
    if (count++ < call.integer(2) || thread->process != caller.process) {
      wake_waiter(world, *thread);
    } else {
      thread->call.futex->address = call[4];
    }
  }
  return count;
}

}  // namespace

Action on_futex(World& world, Thread& thread) {
  const Call& call = thread.call;
  constexpr uint32_t kAny = FUTEX_BITSET_MATCH_ANY;
  switch (call.integer(1) & FUTEX_CMD_MASK) {
    case FUTEX_WAIT: return wait_for_futex(world, thread, false, kAny);
    case FUTEX_WAIT_BITSET: return wait_for_futex(world, thread, true, call[5]);
    case FUTEX_WAKE: return respond(wake_waiters(world, thread, call[0], call.integer(2), kAny));
    case FUTEX_WAKE_BITSET: return respond(wake_waiters(world, thread, call[0], call.integer(2), call[5]));
    case FUTEX_CMP_REQUEUE:
      if (thread.read<uint32_t>(call[0]) != static_cast<uint32_t>(call[5])) return respond(-EAGAIN);
      [[fallthrough]];
    case FUTEX_REQUEUE: return respond(requeue(world, thread));
    case FUTEX_WAKE_OP:  // the kernel changes the second word, whose waiters are woken whatever the comparison says
      return attempt({}, [&world, &thread, &call](long result) -> long {
        if (result < 0) return result;
        const int woken = wake_waiters(world, thread, call[0], call.integer(2), kAny);
        return woken + wake_waiters(world, thread, call[4], call.integer(3), kAny);
      });
    case FUTEX_TRYLOCK_PI:
    case FUTEX_UNLOCK_PI: return proceed();
    default:
      throw Refusal{thread.describe() +
                    " waits for a priority-inheriting futex, which virtual time lacks. Configure the program to use "
                    "ordinary mutexes, or run it in real time"};
  }
}

// The kernel clears the word for which `pthread_join` waits, and marks the robust mutexes that the thread held.
void wake_abandoned_futexes(World& world) {
  for (const auto& thread : world.threads) {
    const std::optional<FutexWait>& wait = thread->call.futex;
    if (wait && !wait->is_private && thread->read<uint32_t>(wait->address) != wait->value) wake_waiter(world, *thread);
  }
}

}  // namespace gong
