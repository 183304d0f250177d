// The lives of threads and processes: their creation, new programs, signals, and their ends.
#include <elf.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>

#include "calls.hpp"
#include "processes/usage.hpp"
#include "scheduling/lock_stalls.hpp"

namespace gong {
namespace {

bool has_other_threads(const World& world, const Thread& thread) {
  return std::any_of(world.threads.begin(), world.threads.end(), [&](const auto& other) {
    return other.get() != &thread && other->process == thread.process && other->place != Thread::Place::kGone;
  });
}

void release_vfork_parent(World& world, const Thread& child) {
  for (const auto& thread : world.threads) {
    if (thread->vfork_child == child.id) thread->vfork_child = 0;
  }
}

void stop_waiting(Thread& thread) {
  thread.is_blocked = thread.process->is_stopped = false;
  thread.vfork_child = 0;
  thread.watched.clear();
  thread.process->descriptors.clear();
  thread.call.futex.reset();
}

// Gives a new program gong's vDSO and seeded random bytes, through the auxiliary vector on its stack.
void rewrite_auxiliary_vector(World& world, Thread& thread) {
  uint64_t address = thread.registers().stack() + sizeof(uint64_t);
  for (int lists = 0; lists < 2; address += sizeof(uint64_t)) {  // skips the arguments and the environment
    if (thread.read<uint64_t>(address).value_or(0) == 0) ++lists;
  }
  for (Elf64_auxv_t entry; (entry = thread.read<Elf64_auxv_t>(address).value_or(Elf64_auxv_t{})).a_type != AT_NULL;) {
    if (entry.a_type == AT_RANDOM) thread.write_bytes(entry.a_un.a_val, thread.process->random.bytes(16));
    if (entry.a_type == AT_HWCAP2 && (entry.a_un.a_val & kHiddenCapabilities)) {
      thread.write(address, Elf64_auxv_t{AT_HWCAP2, {entry.a_un.a_val & ~kHiddenCapabilities}});
    }
    if (entry.a_type == AT_SYSINFO_EHDR) {
      thread.write(address, Elf64_auxv_t{AT_SYSINFO_EHDR, {attach_vdso(world, thread)}});
    }
    address += sizeof entry;
  }
}

// Remembers the program and the files among its arguments, such as scripts, so that a replay can tell what has changed.
void note_program(World& world, const Thread& thread) {
  const std::string place = "/proc/" + std::to_string(thread.id);
  std::vector<std::string> paths{read_link(place + "/exe")};
  for (const std::string& word : split(thread.proc("cmdline"), '\0')) {
    for (const std::string& part : split(word, ':')) {
      paths.push_back(part.starts_with('/') ? part : read_link(place + "/cwd") + "/" + part);
    }
  }
  for (const std::string& path : machine_paths(world.files, thread, paths)) world.programs.insert(path);
}

// A killed thread leaves its stop at once, and stops again just before it exits.
bool is_dying(const Thread& thread) {
  if (thread.place == Thread::Place::kGone || thread.place == Thread::Place::kInKernel) return false;
  if (thread.unhandled_status && !WIFSTOPPED(*thread.unhandled_status)) return true;
  siginfo_t stop;
  return ptrace(PTRACE_GETSIGINFO, thread.id, 0, &stop) < 0 || stop.si_code >> 8 == PTRACE_EVENT_EXIT;
}

// The descriptors of a process cannot be copied through a main thread that has ended.
void renew_handle(const World& world, Process& process) {
  for (const auto& thread : world.threads) {
    if (thread->process.get() != &process || thread->place == Thread::Place::kGone) continue;
    constexpr int kOfThread = O_EXCL;  // PIDFD_THREAD
    if (thread->id != process.id) process.handle = Descriptor(syscall(SYS_pidfd_open, thread->id, kOfThread));
    return;
  }
}

// Lets one thread end. Returns whether its process has ended with it.
bool reap(World& world, Thread& thread) {
  const pid_t process = thread.process->id;
  const bool is_last = !has_other_threads(world, thread);
  int status = thread.unhandled_status.value_or(0);
  const bool is_known = !WIFSTOPPED(status) || status >> 16 == PTRACE_EVENT_EXIT;
  if (!std::exchange(thread.unhandled_status, {}) || !is_known) await_change(world, thread, thread.id, status);
  stop_waiting(thread);
  note_usage(world, thread);
  if (thread.id == process && !is_last) {  // the kernel reports the main thread only after all others
    ptrace(PTRACE_CONT, thread.id, 0, 0);
    while (thread.stat_field(3) != "Z") usleep(100);
  } else {
    while (WIFSTOPPED(status)) {
      forget_requests(world);
      ptrace(PTRACE_CONT, thread.id, 0, 0);
      if (await_change(world, thread, thread.id, status, Waiting::kForKernel) != 0) continue;
      leave_in_kernel(world, thread);  // closing a file can wait for its file system
      return false;
    }
  }
  thread.place = Thread::Place::kGone;
  release_vfork_parent(world, thread);
  if (!is_last) {
    renew_handle(world, *thread.process);
    return false;
  }
  if (thread.id != process) await_change(world, thread, process, status);
  std::erase_if(world.devices, [&](const Device& device) { return device.server == thread.process; });
  world.trace.add(status);
  if (WIFSIGNALED(status)) note_fatal_signal(world, *thread.process, WTERMSIG(status));
  std::erase_if(world.timers, [&](const Timer& timer) { return timer.process == thread.process; });
  if (process == world.root) world.root_status = status;
  return true;
}

// Returns whether a dying thread must stay in its last stop, because it is the init of processes that have not gone.
bool must_await_namespace(World& world, Thread& thread) {
  thread.awaits_namespace =
      thread.process->is_init() && !has_other_threads(world, thread) && !empty_namespace(world, *thread.process);
  if (!thread.awaits_namespace) return false;
  int status = thread.unhandled_status.value_or(W_STOPCODE(SIGTRAP));
  if (WIFSTOPPED(status) && status >> 16 != PTRACE_EVENT_EXIT) await_change(world, thread, thread.id, status);
  thread.unhandled_status = status;
  stop_waiting(thread);
  return true;
}

// Seeds a process that has only this thread.
void give_streams(Thread& thread, Random& source) {
  for (Random* stream : {&thread.timing, &thread.process->random, &thread.process->offspring}) *stream = source.split();
}

void tell_news(World& world, Thread& thread) {
  thread.call.has_news = true;
  wake(world, thread);
}

}  // namespace

Thread& add_thread(World& world, pid_t id, const Thread* parent) {
  Thread& thread = *world.threads.emplace_back(std::make_unique<Thread>());
  thread.id = id;
  if (parent != nullptr) thread.pretended = parent->pretended;
  thread.is_client = parent != nullptr && parent->is_client;
  if (parent != nullptr && syscall(SYS_tgkill, parent->process->id, id, 0) == 0) {
    thread.process = parent->process;
    thread.timing = thread.process->offspring.split();
    note_namespace(thread, parent);
    return thread;
  }
  thread.process = std::make_shared<Process>();
  thread.process->id = id;
  thread.process->handle = Descriptor(check(syscall(SYS_pidfd_open, id, 0), "open a pidfd, which needs Linux 5.6"));
  give_streams(thread, parent != nullptr ? parent->process->offspring : world.stream("root"));
  if (parent != nullptr) {
    if (shares_descriptors(*parent)) {
      thread.process->descriptors.suspend();
      parent->process->descriptors.suspend();
    }
    thread.process->node = parent->process->node;
    thread.process->program = parent->process->program;
    thread.process->signals_file = parent->process->signals_file;
    thread.process->vdso_code = parent->process->vdso_code;
    thread.process->fault_action = parent->process->fault_action;
    thread.process->clock = parent->process->clock;
    thread.process->routes = parent->process->routes;
    thread.process->ipc = parent->process->ipc;
    thread.process->is_setting_up = parent->process->is_setting_up;
    thread.process->has_signal_driven_io = parent->process->has_signal_driven_io;
  }
  note_namespace(thread, parent);
  return thread;
}

void prepare_program(World& world, Thread& thread) {
  for (const auto& other : world.threads) {
    if (other.get() == &thread || other->process != thread.process) continue;
    stop_waiting(*other);
    other->place = Thread::Place::kGone;
  }
  std::erase_if(world.timers, [&](const Timer& timer) {
    return timer.process == thread.process && timer.kind == Timer::Kind::kPosix;
  });
  release_vfork_parent(world, thread);
  thread.own_id = thread.process->own_id;
  thread.call = Call{};
  thread.process->descriptors.resume();
  wake_abandoned_futexes(world);
  thread.process->handle = Descriptor(check(syscall(SYS_pidfd_open, thread.id, 0), "open a pidfd"));
  thread.run_to_call_boundary();
  if (!thread.registers().is_64_bit()) throw Refusal{thread.describe() + " is not a 64-bit program"};
  thread.wait_channel = Descriptor();
  thread.current_call = Descriptor();
  thread.process->vdso_code = 0;
  if (thread.process->fault_action.handler != SIG_IGN) thread.process->fault_action = {};
  if (thread.pretended) renew_credentials(*thread.pretended);
  note_program(world, thread);

  // These say to which node the process belongs. Its descendants belong to it too, whatever their environment is.
  for (const std::string& entry : split(thread.proc("environ"), '\0')) {
    const std::string value = entry.substr(entry.find('=') + 1);
    if (entry.starts_with("GONG_NODE=")) thread.process->node = value;
    // Only a keeper names the file, because a server may have another view of the paths.
    if (entry.starts_with("GONG_SIGNALS=") && thread.process->signals_file.empty())
      thread.process->signals_file = value;
    if (entry.starts_with("GONG_CLOCK=")) thread.process->clock = open_node_clock(world, value);
    if (entry.starts_with("GONG_ROUTES=")) thread.process->routes = value;
    if (entry.starts_with("GONG_SETTING_UP=")) thread.process->is_setting_up = true;
  }
  forget_breakpoints(*thread.process);
  // A program's random numbers depend only on how often its node has started it, and not on wrappers or other nodes.
  const std::string name = thread.proc("comm");
  give_streams(thread, world.stream("program " + thread.process->node + " " + name));
  thread.process->program = name.substr(0, name.find('\n'));
  rewrite_auxiliary_vector(world, thread);
  prepare_processor(thread, world.traps);
  world.clock->wall_offset = world.wall_offset(*thread.process);
}

void reap_dying(World& world) {
  bool has_process_ended = false;
  // The end of a process can kill its children (PR_SET_PDEATHSIG). The main thread of each process comes last.
  for (bool has_reaped = true; std::exchange(has_reaped, false);) {
    for (size_t index = world.threads.size(); index-- > 0;) {
      Thread& thread = *world.threads[index];
      if (!is_dying(thread)) continue;
      if (const bool has_waited = thread.awaits_namespace; must_await_namespace(world, thread)) {
        has_reaped |= !has_waited;  // the others have just been killed
        continue;
      }
      has_process_ended |= reap(world, thread);
      has_reaped = true;
    }
  }
  wake_abandoned_futexes(world);
  if (has_process_ended) {
    // Orphans become children of the supervisor. This wait must not take the status of a thread that is in the kernel.
    while (world.devices.empty() && waitpid(-1, nullptr, WNOHANG) > 0) {
    }
    notice_signals(world);
    notice_children(world);
  }
}

void notice_signals(World& world, pid_t only) {
  for (const auto& thread : world.threads) {
    if (thread->place == Thread::Place::kGone || (only != 0 && thread->id != only)) continue;
    if (thread->place == Thread::Place::kInKernel) thread->may_have_signals = true;
    const uint64_t pending = thread->pending_signals();
    if (pending == 0) continue;
    if (pending >> (SIGCONT - 1) & 1) thread->process->is_stopped = false;
    thread->may_have_signals = true;
    tell_news(world, *thread);
    // The first thread that runs takes a signal for the process, and the kernel would prefer the main thread.
    if (thread->id == thread->process->id) thread->ready_at = 0;
  }
}

bool notice_signals_of_descriptors(World& world) {
  bool has_woken = false;
  for (const auto& thread : world.threads) {
    if (!thread->is_blocked || !thread->process->has_signal_driven_io) continue;
    // A signal that the thread has blocked stays pending, and must not wake it again and again.
    const uint64_t pending = thread->pending_signals(), seen = std::exchange(thread->call.signals_seen, pending);
    if ((pending & ~seen) == 0) continue;
    notice_signals(world, thread->id);
    has_woken = true;
  }
  return has_woken;
}

// Any call of any thread can now make the descriptor send a signal. Its receiver may be a whole group of processes.
Action on_set_owner(World& world, Thread& thread) {
  for (const auto& other : world.threads) {
    if (other->process->node == thread.process->node) other->process->has_signal_driven_io = true;
  }
  return proceed();
}

void notice_children(World& world) {
  for (const auto& thread : world.threads) {
    if (thread->is_blocked && thread->call.type->handler == on_child_wait) tell_news(world, *thread);
  }
}

void stop_process(World& world, const Thread& thread, int signal) {
  thread.process->is_stopped = true;
  // The kernel tells the parent only when every thread has entered the stop.
  thread.process->unreported_stop = has_other_threads(world, thread) ? signal : 0;
  notice_signals(world);
  notice_children(world);
}

Action on_kill(World& world, Thread& thread) {
  const Call& call = thread.call;
  const bool has_two_ids = call.type->number == SYS_tgkill || call.type->number == SYS_rt_tgsigqueueinfo;
  const int signal = call.integer(has_two_ids ? arg::tgkill::kSignal : arg::kill::kSignal);
  if (signal == 0) return proceed();
  const Thread* target =
      has_two_ids && signal != SIGCONT ? thread_known_to(world, thread, call.integer(arg::tgkill::kThread)) : nullptr;
  return attempt({}, [&world, signal, sender = thread.process, only = target ? target->id : 0](long result) {
    if (signal == SIGKILL) {
      world.killer = sender.get();
      reap_dying(world);
      world.killer = nullptr;
    }
    if (signal == SIGCONT) notice_children(world);
    notice_signals(world, only);
    return result;
  });
}

}  // namespace gong
