// Waits for named pipes, file locks and terminals. A blocked thread is not asleep in the kernel, so the supervisor must
// itself bring the two ends of a pipe together, and find the deadlocks of locks.
#include <sys/file.h>

#include <algorithm>
#include <cstdio>

#include "calls.hpp"

namespace gong {
namespace {

// Wakes the threads that wait for `thread` to open a named pipe, and returns whether there are any. The supervisor
// holds both ends open until all of them have opened theirs.
bool meet_partners(World& world, Thread& thread, const std::string& path, FileId pipe, int access) {
  std::shared_ptr<Descriptor> both_ends;
  for (const auto& other : world.threads) {
    auto& wait = other->call.pipe;
    if (!wait || wait->pipe != pipe || wait->access == access || wait->both_ends) continue;
    if (!both_ends) {
      both_ends = std::make_shared<Descriptor>(check(open(path.c_str(), O_RDWR | O_CLOEXEC), "open a named pipe"));
    }
    wait->both_ends = both_ends;
    wake(world, *other);
  }
  thread.call.pipe = {pipe, access, both_ends};
  return both_ends != nullptr;
}

long finish_opening(World& world, Thread& thread, int access, long result) {
  Call& call = thread.call;
  call.pipe.reset();
  if (result < 0 && result != -ENXIO && !would_block(result)) return result;
  const Descriptor pipe =
      open_named_file(world.files, thread, result >= 0 ? FileName{static_cast<int>(result)} : call.names[0]);
  const std::optional<FileStatus> file = status_of(world.files, *pipe);
  if (!file || file->type() != S_IFIFO) return result;
  if (meet_partners(world, thread, path_of(pipe), file->id(), access) && result < 0) return kRestartIfAllowed;
  if (!would_block(result)) call.pipe.reset();
  return result;
}

// Returns the lock for which a thread has called F_SETLKW.
std::optional<LockWait> wanted_lock(World& world, const Thread& thread) {
  const int number = thread.call.integer(arg::kDescriptor);
  const auto lock = thread.read<struct flock>(thread.call[arg::fcntl::kArgument]);
  const auto file = look_up(world.files, thread, {number});
  if (!lock || !file) return std::nullopt;
  off_t start = lock->l_whence == SEEK_END ? file->real.stx_size : 0;
  if (lock->l_whence == SEEK_CUR)
    std::sscanf(thread.proc("fdinfo/" + std::to_string(number)).c_str(), "pos: %ld", &start);
  start += lock->l_start + std::min<off_t>(lock->l_len, 0);
  const off_t last = lock->l_len == 0 ? std::numeric_limits<off_t>::max() : start + (std::abs(lock->l_len) - 1);
  return LockWait{file->id(), start, last, lock->l_type == F_WRLCK};
}

// Returns whether the process of `holder` has a lock that conflicts with `wanted`.
bool is_in_the_way(World& world, const Thread& holder, const LockWait& wanted) {
  for (const std::string& number : names_in("/proc/" + std::to_string(holder.id) + "/fd")) {
    const auto file = look_up(world.files, holder, {std::stoi(number)});
    if (!file || file->id() != wanted.file) continue;
    for (const std::string& line : split(holder.proc("fdinfo/" + number), '\n')) {
      char type;
      off_t first, last = std::numeric_limits<off_t>::max();  // the line says "EOF" instead
      if (std::sscanf(line.c_str(), "lock: %*s POSIX %*s %c%*s %*d %*s %ld %ld", &type, &first, &last) < 2) continue;
      if ((type == 'W' || wanted.is_exclusive) && first <= wanted.last && wanted.first <= last) return true;
    }
  }
  return false;
}

bool would_deadlock(World& world, const Thread& thread) {
  std::vector<const Thread*> chain{&thread};  // the threads that wait for this one, directly or not
  for (size_t index = 0; index < chain.size(); ++index) {
    for (const auto& other : world.threads) {
      if (!other->call.lock || other->process == chain[index]->process) continue;
      if (std::find(chain.begin() + 1, chain.end(), other.get()) != chain.end()) continue;
      if (!is_in_the_way(world, *chain[index], *other->call.lock)) continue;
      if (other.get() == &thread) return true;
      chain.push_back(other.get());
    }
  }
  return false;
}

}  // namespace

Action open_named_pipe(World& world, Thread& thread, int flags) {
  Call& call = thread.call;
  const bool has_partner = call.pipe && call.pipe->both_ends;
  if (std::exchange(call.was_attempted, false) && !call.has_news && !has_partner) {
    return call.pipe ? block() : block_and_retry(world, call);
  }
  return attempt(
      {}, [&world, &thread, flags](long result) { return finish_opening(world, thread, flags & O_ACCMODE, result); });
}

Action on_file_lock(World& world, Thread& thread) {
  Call& call = thread.call;
  const int command = call.integer(arg::fcntl::kCommand);
  if (call.type->number == SYS_flock) return command & (LOCK_NB | LOCK_UN) ? proceed() : on_lock_wait(world, thread);
  if (command != F_SETLKW) return command == F_OFD_SETLKW ? on_lock_wait(world, thread) : proceed();
  if (std::exchange(call.was_attempted, false) && !call.has_news) return block_and_retry(world, call);
  return attempt({}, [&world, &thread, &call](long result) {
    if (would_block(result) && !call.lock) {
      call.lock = wanted_lock(world, thread);
      if (would_deadlock(world, thread)) result = -EDEADLK;
    }
    if (!would_block(result)) call.lock.reset();
    return result;
  });
}

// A terminal accepts nothing while a signal is pending, so a write cannot be attempted. The watchdog refuses a write
// that does not fit into the terminal's buffer.
Action write_to_terminal(World&, Thread& thread) {
  if (!watch(thread, thread.call.integer(arg::kDescriptor), POLLOUT) || is_any_ready(thread)) return proceed();
  return thread.call.has_news ? deliver_signals(thread.call, kRestartIfAllowed) : block();
}

}  // namespace gong
