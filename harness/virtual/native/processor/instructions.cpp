// Instructions that the supervisor makes fault, so that it can emulate them or stall a thread there.
//
// If a thread faults while it blocks or ignores SIGSEGV, the kernel resets the action of that signal and unblocks it,
// before the supervisor learns of the fault. The supervisor therefore remembers the action, and restores it.
#include <sys/ptrace.h>
#include <sys/syscall.h>

#include "calls.hpp"
#include "scheduling/lock_stalls.hpp"

namespace gong {
namespace {

void restore_fault_action(World& world, Thread& thread) {
  const SignalAction& action = thread.process->fault_action;
  if (action.handler == SIG_DFL || thread.has_handler(SIGSEGV)) return;
  const uint64_t mask = thread.signal_mask();
  thread.set_signal_mask(~uint64_t{0});
  world.clock->injected_action = action;
  const uint64_t address = thread.process->vdso_code + kClockPageOffset + offsetof(ClockPage, injected_action);
  inject_call(thread, SYS_rt_sigaction, {SIGSEGV, address, 0, sizeof mask});
  thread.set_signal_mask(action.handler == SIG_IGN ? mask : mask | signal_bit(SIGSEGV));
}

}  // namespace

Action on_fault_action(World&, Thread& thread) {
  const auto action = thread.read<SignalAction>(thread.call[arg::rt_sigaction::kAction]);
  if (action && thread.call[arg::rt_sigaction::kMaskSize] == sizeof action->mask)
    thread.process->fault_action = *action;
  return proceed();
}

bool hide_fault(World& world, Thread& thread) {
  siginfo_t signal;
  const bool is_from_kernel = ptrace(PTRACE_GETSIGINFO, thread.id, 0, &signal) == 0 && signal.si_code == SI_KERNEL;
  if (is_from_kernel && (hit_breakpoint(world, thread) || emulate_instruction(thread, *world.clock))) {
    restore_fault_action(world, thread);
    return true;
  }
  if (thread.process->fault_action.flags & SA_RESETHAND) thread.process->fault_action = {};
  return false;
}

}  // namespace gong
