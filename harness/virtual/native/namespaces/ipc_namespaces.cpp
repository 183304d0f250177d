// IPC namespaces, of which each container has one.
//
// Each program attaches the virtual clock as a System V segment, so all must stay in the run's own namespace. The
// supervisor gives each further one its own keys instead, and removes its objects when its last process has gone.
#include <sched.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "calls.hpp"

namespace gong {

struct IpcNamespace {
  uint32_t salt = 0;
  std::set<std::pair<long, int>> objects;  // each with the call that has created it

  ~IpcNamespace() {
    for (const auto& [call, id] : objects) {
      if (call == SYS_shmget) shmctl(id, IPC_RMID, nullptr);
      if (call == SYS_semget) semctl(id, 0, IPC_RMID);
      if (call == SYS_msgget) msgctl(id, IPC_RMID, nullptr);
    }
  }
};

Action on_unshare(World& world, Thread& thread) {
  if (!(thread.call[arg::unshare::kFlags] & CLONE_NEWIPC)) return proceed();
  Registers registers = thread.call.registers;
  registers.set_argument(arg::unshare::kFlags, thread.call[arg::unshare::kFlags] & ~uint64_t{CLONE_NEWIPC});
  return attempt(registers, [&world, &thread](long result) {
    if (result != 0) return result;
    thread.process->ipc = std::make_shared<IpcNamespace>();
    thread.process->ipc->salt = world.stream("ipc").next();
    return result;
  });
}

Action on_ipc_get(World&, Thread& thread) {
  IpcNamespace* space = thread.process->ipc.get();
  if (space == nullptr) return proceed();
  Registers registers = thread.call.registers;
  if (const key_t key = thread.call.integer(arg::shmget::kKey); key != IPC_PRIVATE)
    registers.set_argument(arg::shmget::kKey, key ^ space->salt);
  return attempt(registers, [space, call = thread.call.type->number](long result) {
    if (result >= 0) space->objects.emplace(call, result);
    return result;
  });
}

}  // namespace gong
