// PID namespaces, of which each container has one.
//
// The supervisor knows each thread by its ID in the run's namespace. Programs use the IDs of their own.
#include <sys/ptrace.h>
#include <sys/wait.h>

#include <algorithm>

#include "world.hpp"

namespace gong {
namespace {

// Returns the IDs in a line of /proc/ID/status, from that in the run's namespace to the innermost.
std::vector<pid_t> nested_ids(const std::string& status, const std::string& field) {
  std::vector<pid_t> ids;
  const size_t start = status.find("\n" + field);
  if (start == status.npos) return ids;
  for (const std::string& word : split(status.substr(start + 1, status.find('\n', start + 1) - start - 1), '\t')) {
    if (const pid_t id = std::atoi(word.c_str())) ids.push_back(id);
  }
  return ids;
}

bool is_within(const Process& process, const PidNamespace* outer) {
  const PidNamespace* space = process.space.get();
  while (space != nullptr && space != outer) space = space->parent.get();
  return space != nullptr;
}

}  // namespace

void note_namespace(Thread& thread, const Thread* parent) {
  Process& process = *thread.process;
  thread.own_id = thread.id;
  if (process.own_id == 0) process.own_id = process.id;
  if (parent == nullptr) return;
  const std::shared_ptr<PidNamespace>& outer = parent->process->space;
  if (thread.process == parent->process && !outer) return;
  const std::string status = thread.proc("status");
  const std::vector<pid_t> ids = nested_ids(status, "NSpid:"), of_process = nested_ids(status, "NStgid:");
  if (ids.size() < 2) return;
  thread.own_id = ids.back();
  process.own_id = of_process.back();
  std::shared_ptr<PidNamespace>& inner = parent->process->space_of_children;
  if (thread.own_id == 1) {
    process.space = inner = std::make_shared<PidNamespace>(PidNamespace{outer, ids.size()});
  } else if (inner && inner->depth == ids.size()) {
    process.space = inner;
    std::erase_if(inner->entered, [](pid_t id) { return kill(id, 0) < 0; });
    inner->entered.push_back(thread.id);
  } else {
    process.space = outer;
  }
}

const Thread* thread_known_to(const World& world, const Thread& viewer, pid_t id) {
  for (const auto& thread : world.threads) {
    if (id != 0 && thread->place != Thread::Place::kGone && id_known_to(viewer, *thread) == id) return thread.get();
  }
  return nullptr;
}

pid_t id_known_to(const Thread& viewer, const Thread& thread, bool of_process) {
  const PidNamespace* space = viewer.process->space.get();
  if (space == nullptr) return of_process ? thread.process->id : thread.id;
  if (space != thread.process->space.get()) return 0;
  return of_process ? thread.process->own_id : thread.own_id;
}

bool empty_namespace(World& world, const Process& init) {
  bool is_empty = true;
  for (const auto& thread : world.threads) {
    const Process& other = *thread->process;
    if (&other == &init || thread->place == Thread::Place::kGone || !is_within(other, init.space.get())) continue;
    kill(other.id, SIGKILL);
    is_empty = false;
  }
  return is_empty && std::ranges::none_of(init.space->entered, [](pid_t id) {
           waitpid(id, nullptr, WNOHANG);  // if its parent has ended, the supervisor has inherited it
           return kill(id, 0) == 0;
         });
}

bool is_crash_of_init(const Thread& thread, int signal) {
  const bool is_fault =
      signal == SIGSEGV || signal == SIGBUS || signal == SIGILL || signal == SIGFPE || signal == SIGTRAP;
  siginfo_t cause;
  return is_fault && thread.process->is_init() && ptrace(PTRACE_GETSIGINFO, thread.id, 0, &cause) == 0 &&
         cause.si_code > 0 && !thread.has_handler(signal);
}

}  // namespace gong
