// What a container sees of processes.
//
// All containers share the run's PID namespace, because the supervisor could not end one whose init is killed. Their
// scripts expect a namespace of their own, in which the main process is PID 1 and `pgrep` finds no other container.
#include <dirent.h>

#include <algorithm>
#include <cstddef>

#include "calls.hpp"

namespace gong {
namespace {

constexpr ino_t kRootOfProc = 1;

// Returns a thread of each process in the caller's container, apart from the keeper.
std::map<pid_t, const Thread*> processes_beside(const World& world, const Thread& caller) {
  const auto& container = caller.process->container;
  std::map<pid_t, const Thread*> found;
  for (const auto& thread : world.threads) {
    const Process& process = *thread->process;
    if (thread->place == Thread::Place::kGone || process.container != container) continue;
    if (process.id != container->keeper) found.emplace(process.id, thread.get());
  }
  return found;
}

// The kernel drops a signal for PID 1 unless that process expects it.
bool expects(const Thread& init, int signal) {
  if (signal <= 0 || signal >= NSIG || init.place == Thread::Place::kInKernel) return signal != SIGKILL;
  return init.has_handler(signal) || (init.signal_mask() & signal_bit(signal));
}

}  // namespace

long kill_in_container(const World& world, const Thread& thread, pid_t target, int signal) {
  const pid_t main = thread.process->container->main;
  bool has_receiver = false;
  for (const auto& [id, receiver] : processes_beside(world, thread)) {
    if (target == 1 ? id != main : id == main || id == thread.process->id) continue;
    has_receiver = true;
    if ((id != main || expects(*receiver, signal)) && kill(id, signal) < 0) return -errno;
  }
  return has_receiver ? 0 : -ESRCH;
}

bool lists_processes(const World& world, const Thread& thread, const FileStatus& directory) {
  return thread.process->container && directory.id() == FileId{world.files.proc, kRootOfProc};
}

Action list_processes_of_container(World& world, Thread& thread) {
  return attempt({}, [&world, &thread](long size) -> long {
    if (size <= 0) return size;
    const auto own = processes_beside(world, thread);
    const std::string all = thread.read_bytes(thread.call[1], size);
    std::string shown;
    uint16_t length = 0;
    for (size_t at = 0; at + offsetof(dirent64, d_name) < all.size(); at += std::max<uint16_t>(length, 1)) {
      std::memcpy(&length, &all[at + offsetof(dirent64, d_reclen)], sizeof length);
      const pid_t id = std::atoi(&all[at + offsetof(dirent64, d_name)]);
      if (id == 0 || own.contains(id)) shown += all.substr(at, length);
    }
    if (shown.empty()) return kRestartAlways;  // an empty result would mean the end of the directory
    return thread.write_bytes(thread.call[1], shown) ? static_cast<long>(shown.size()) : -EFAULT;
  });
}

}  // namespace gong
