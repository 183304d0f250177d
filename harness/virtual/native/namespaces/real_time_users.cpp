// Pretended users in real time; see namespaces/users.cpp. Threads run freely, and stop only at the calls that concern
// users.
//
// No record of files is kept here. `chown` changes nothing, and each file of the real user appears to belong to the
// calling process.
#include <linux/seccomp.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>

#include "calls.hpp"
#include "namespaces/real_time.hpp"

namespace gong {
namespace {

// These make the thread stop again at the end of its call.
Action show_caller_as_owner(World&, Thread& thread) {
  if (!thread.pretended) return proceed();
  return attempt({}, [&thread](long result) {
    const Call& call = thread.call;
    const long number = call.type->number;
    uint64_t place =
        call[number == SYS_newfstatat ? arg::newfstatat::kStatus : arg::stat::kStatus] + offsetof(struct stat, st_uid);
    if (number == SYS_statx) place = call[arg::statx::kStatus] + offsetof(struct statx, stx_uid);
    // The container maps the real user to 0, and the files of the machine's other users appear as root's.
    if (const std::optional<Owner> real = thread.read<Owner>(place); result == 0 && real) {
      thread.write(place, real->user == 0 ? thread.pretended->owner() : Owner{0, 0});
    }
    return result;
  });
}

Action keep_owner(World&, Thread& thread) {
  if (!thread.pretended) return proceed();
  const int user_index = thread.call.type->number == SYS_fchownat ? arg::fchownat::kUser : arg::chown::kUser;
  Registers registers = thread.call.registers;
  for (const int index : {user_index, user_index + 1}) registers.set_argument(index, kUnchangedId);
  return attempt(registers, [](long result) { return result; });
}

Action show_pretended_peer(World& world, Thread& thread) {
  if (!thread.pretended || thread.call.integer(arg::sockopt::kLevel) != SOL_SOCKET) return proceed();
  return attempt({}, [&world, &thread](long result) {
    const std::optional<ucred> peer = thread.read<ucred>(thread.call[arg::sockopt::kValue]);
    if (result != 0 || !peer || thread.read<socklen_t>(thread.call[arg::sockopt::kSize]) != sizeof(ucred))
      return result;
    // A peer in another container has no ID for the thread, so the supervisor asks the socket itself.
    const std::string status = thread.proc("status");
    const Descriptor process(syscall(SYS_pidfd_open, std::atoi(status.c_str() + status.find("\nTgid:") + 6), 0));
    const Descriptor socket(syscall(SYS_pidfd_getfd, *process, thread.call.integer(arg::kDescriptor), 0));
    const std::optional<ucred> shown = pretended_peer(world, thread, socket);
    return shown ? thread.write(thread.call[arg::sockopt::kValue], *shown) : result;
  });
}

const std::vector<CallType>& calls_in_real_time() {
  static const std::vector<CallType> types = [] {
    std::vector<CallType> all = {
        CALL(fstat, show_caller_as_owner, Cost::kFree),
        CALL(newfstatat, show_caller_as_owner, Cost::kFree),
        CALL(statx, show_caller_as_owner, Cost::kFree),
        CALL(fchown, keep_owner, Cost::kFree),
        CALL(fchownat, keep_owner, Cost::kFree),
        CALL(getsockopt, show_pretended_peer, Cost::kFree, {SO_PEERCRED}, arg::sockopt::kOption),
#ifdef SYS_stat  // newer architectures lack these
        CALL(stat, show_caller_as_owner, Cost::kFree),
        CALL(lstat, show_caller_as_owner, Cost::kFree),
        CALL(chown, keep_owner, Cost::kFree),
        CALL(lchown, keep_owner, Cost::kFree),
#endif
    };
    for (const CallType& type : user_calls()) all.push_back(type);
    return all;
  }();
  return types;
}

void begin_call_in_real_time(World& world, Thread& thread) {
  Call& call = thread.call;
  call.registers = thread.registers();
  const auto type = std::ranges::find(calls_in_real_time(), call.registers.number(), &CallType::number);
  if (type == calls_in_real_time().end()) return;  // the program has a filter of its own
  call.type = &*type;
  Action action = type->handler(world, thread);
  if (action.kind == Action::Kind::kReturn) {
    Registers registers = call.registers;
    registers.set_number(kSkippedCall);
    registers.set_result(action.result);
    thread.set_registers(registers);
  }
  if (action.registers) thread.set_registers(*action.registers);
  call.finish = std::move(action.finish);
}

void end_call_in_real_time(Thread& thread) {
  Registers registers = thread.registers();
  registers.set_result(std::exchange(thread.call.finish, {})(registers.result()));
  for (const int index : {1, 2, 3}) registers.set_argument(index, thread.call[index]);
  thread.set_registers(registers);
}

}  // namespace

void FreeRunningThreads::prepare_root() { install_filter(calls_in_real_time(), {}, SECCOMP_RET_ALLOW); }

bool FreeRunningThreads::follow(pid_t root) {
  constexpr long kOptions = PTRACE_O_TRACESECCOMP | PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK |
                            PTRACE_O_TRACEEXEC | PTRACE_O_TRACESYSGOOD;
  add(root, nullptr);
  return ptrace(PTRACE_SEIZE, root, 0, kOptions) == 0;
}

void FreeRunningThreads::add(pid_t id, const Thread* parent) {
  Thread& thread = *world_.threads.emplace_back(std::make_unique<Thread>());
  thread.process = std::make_shared<Process>();
  thread.id = thread.process->id = id;
  if (parent != nullptr) thread.pretended = parent->pretended;
  note_namespace(thread, parent);
}

Thread* FreeRunningThreads::find(pid_t id) {
  const auto found = std::ranges::find(world_.threads, id, &Thread::id);
  return found == world_.threads.end() ? nullptr : found->get();
}

void FreeRunningThreads::forget(pid_t id) {
  std::erase_if(world_.threads, [id](const auto& thread) { return thread->id == id; });
  early_.erase(id);
}

void FreeRunningThreads::notice(pid_t id, int status) {
  Thread* thread = find(id);
  if (!WIFSTOPPED(status)) return forget(id);
  if (thread == nullptr) {
    early_[id] = status;
    return;
  }
  try {
    resume(*thread, status);
  } catch (const Refusal&) {
    unsigned long message;
    if (ptrace(PTRACE_GETEVENTMSG, id, 0, &message) == 0) throw;  // otherwise the thread has just been killed
  }
}

void FreeRunningThreads::resume(Thread& thread, int status) {
  const int event = status >> 16, signal = WSTOPSIG(status);
  unsigned long other = thread.id;
  if (event != 0 && event != PTRACE_EVENT_SECCOMP) ptrace(PTRACE_GETEVENTMSG, thread.id, 0, &other);
  switch (event) {
    case PTRACE_EVENT_SECCOMP: begin_call_in_real_time(world_, thread); break;
    case PTRACE_EVENT_CLONE:
    case PTRACE_EVENT_FORK:
    case PTRACE_EVENT_VFORK:
      if (find(other) == nullptr) add(other, &thread);
      if (const auto waiting = early_.extract(other)) notice(other, waiting.mapped());
      break;
    case PTRACE_EVENT_EXEC:
      if (const Thread* former = find(other); former != nullptr && former != &thread) {
        thread.pretended = former->pretended;
        forget(other);
      }
      thread.call.finish = {};
      if (thread.pretended) renew_credentials(*thread.pretended);
      break;
    case PTRACE_EVENT_STOP:
      if (signal == SIGTRAP) break;
      ptrace(PTRACE_LISTEN, thread.id, 0, 0);  // it stays stopped until SIGCONT
      return;
    default:
      if (signal == kCallBoundary) end_call_in_real_time(thread);
      if (!is_crash_of_init(thread, signal)) break;
      if (signal == SIGTRAP) kill(thread.id, SIGKILL);  // its instruction is not repeated
      ptrace(PTRACE_DETACH, thread.id, 0, 0);
      return forget(thread.id);
  }
  const int delivered = event == 0 && signal != kCallBoundary ? signal : 0;
  ptrace(thread.call.finish ? PTRACE_SYSCALL : PTRACE_CONT, thread.id, 0, delivered);
}

}  // namespace gong
