// Runs one thread from one ptrace stop to the next, and carries out what the handlers of its calls decide.
#include <linux/futex.h>
#include <sys/personality.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <cstdio>

#include "calls.hpp"
#include "processes/usage.hpp"
#include "scheduling/lock_stalls.hpp"

namespace gong {
namespace {

using Place = Thread::Place;

// A thread must let the others run after this many reads of the clock without a stop, or this many stops that cost
// nothing.
constexpr int kClockReadsMax = 1000;
constexpr int kFreeStopsMax = 20'000;
// Importing a large application must stay below that limit, which a cold cache would reach sooner than a warm one.
constexpr int kFileStopsPerStop = 16;
// After the former, this many further reads take time. A program that calibrates itself, as .NET does, doubles its work
// until two reads of the clock are a microsecond apart.
constexpr int kSlowReads = 64;
// Every turn takes this long, however often the thread reads the clock. Python reads it whenever it takes a lock,
// so even an unused module would otherwise change a run.
constexpr Time kTurnTime = kMicrosecond;

// A timeout ends up to this much too late. More precise timers would mainly add turns of threads that poll with short
// sleeps, such as Go's monitor.
constexpr Time kTimerSlackMax = 2 * kMillisecond;

int free_reads(const Thread& thread) { return thread.slow_reads > 0 ? 0 : kClockReadsMax; }

// Programs read the clock more often than they make calls, so a read is this many times less likely to stall.
constexpr int kReadsPerCall = 2;

// Other memory is left out, because the moment at which an allocator returns it can differ between two runs.
bool unmaps_file(const Thread& thread) {
  const unsigned long page = getpagesize(), start = thread.call[arg::mmap::kAddress],
                      size = (thread.call[arg::mmap::kSize] + page - 1) / page * page;
  char path[80], first;
  std::snprintf(path, sizeof path, "/proc/%d/map_files/%lx-%lx", thread.id, start, start + size);
  return readlink(path, &first, 1) > 0;
}

// One turn of a thread. Each `on_` function handles a kind of stop, and returns whether the turn goes on.
class Turn {
 public:
  Turn(World& world, Thread& thread) : world_(world), thread_(thread), call_(thread.call) {}

  void run() {
    draw_stalling_read();
    while (stops_ < kFreeStopsMax || signal_ != 0 || call_.is_restarting) {
      if (thread_.place == Place::kAtCall && !decide()) return;
      if (thread_.spin.is_suspected && (preempt(world_, thread_) || thread_.place == Place::kInKernel)) return;
      const std::optional<int> status =
          thread_.unhandled_status ? std::exchange(thread_.unhandled_status, {}) : resume();
      const bool goes_on = status ? on_stop(*status) : await_response();
      if (!goes_on) return;
    }
    thread_.ready_at = world_.now() + 10 * kMillisecond;
  }

 private:
  // Many races have no system call in their window, but servers read the clock everywhere, for metrics and deadlines.
  // Only the reads before the turn's first call count, because later ones may depend on the contents of a cache.
  void draw_stalling_read() {
    const Process& process = *thread_.process;
    stalls_at_read_ = is_starved(process) && process.clock->stall_max > 0 && thread_.slow_reads == 0;
    if (!stalls_at_read_) return;
    const int64_t most = std::min<int64_t>(2 * kReadsPerCall * process.clock->stall_one_in, kClockReadsMax);
    world_.clock->reads_left = thread_.timing.between(0, most);
  }

  // Carries out the handler's decision, and returns whether the thread can be resumed.
  bool decide() {
    Action action = call_.type->handler(world_, thread_);
    if (action.kind == Action::Kind::kBlock) {
      thread_.is_blocked = true;
      thread_.ready_at = action.retry_at;
      thread_.latency = thread_.process->is_disk ? 0 : thread_.timing.between(50 * kMicrosecond, kTimerSlackMax);
      thread_.spins = 0;
      thread_.spun = 0;
      thread_.awake_since = kNever;
      thread_.spin = {};
      return false;
    }
    thread_.watched.clear();
    thread_.place = Place::kElsewhere;
    if (is_step_) world_.trace.end_step(world_.now(), thread_, call_.type->name);
    is_step_ = false;
    if (action.kind == Action::Kind::kReturn) {
      Registers registers = call_.registers;
      registers.set_number(kSkippedCall);
      registers.set_result(action.result);
      thread_.set_registers(registers);
    } else if (action.kind == Action::Kind::kAttempt) {
      if (action.registers) thread_.set_registers(*action.registers);
      // The kernel treats the pending interruption like a signal, and stops the thread before it returns from the call.
      check(ptrace(PTRACE_INTERRUPT, thread_.id, 0, 0), "interrupt a thread");
      call_.has_news = false;
      call_.finish = action.finish ? std::move(action.finish) : [](long result) { return result; };
      return true;
    }
    call_.futex.reset();
    return true;
  }

  // Lets the thread run, and returns the status of its next stop, or nothing if it waits for a device.
  std::optional<int> resume() {
    forget_requests(world_);
    restore_signal_mask();
    if (thread_.process->has_spun) hurry_watchdog();
    const auto how = call_.finish ? kResumeAttempt : begin_step_over_fault() ? PTRACE_SINGLESTEP : PTRACE_CONT;
    // This fails if the thread was killed from outside the run, and the wait then reports its end.
    ptrace(how, thread_.id, 0, std::exchange(signal_, 0));
    // `execve` waits until the other threads of the process have ended, and gives the thread the ID of the process.
    const bool is_exec = call_.registers.number() == SYS_execve || call_.registers.number() == SYS_execveat;
    const Waiting waiting = thread_.is_stepping ? Waiting::kForKernel : Waiting::kForProgram;
    while (true) {
      int status;
      const pid_t id = await_change(world_, thread_, is_exec ? -1 : thread_.id, status, waiting);
      if (id == 0) return std::nullopt;
      if (status >> 16 == PTRACE_EVENT_EXEC) thread_.id = id;
      if (id == thread_.id) return status;
      if (WIFSTOPPED(status)) ptrace(PTRACE_CONT, id, 0, 0);
    }
  }

  // Lets gong's disks serve a thread that waits for a device, and returns whether the turn goes on. In that case,
  // everything is as if the kernel had found the answer in its cache.
  bool await_response() {
    leave_in_kernel(world_, thread_);
    if (thread_.process->is_disk) return false;
    if (!thread_.current_call) thread_.current_call = thread_.open_proc("syscall");
    const bool is_msync = std::atol(read_all(thread_.current_call).c_str()) == SYS_msync;
    const ClockPage clock = *world_.clock;
    serve_disks(world_);
    *world_.clock = clock;
    if (thread_.place != Place::kElsewhere) return false;
    if (is_msync) {  // the filter does not stop at this call, so it has not cost anything yet
      thread_.ready_at = world_.now() + cost_of(thread_, Cost::kSync);
      return false;
    }
    // An attempt ends with an interruption in any case. Any other thread would not have stopped here.
    if (thread_.unhandled_status == kInterrupted && !call_.finish) thread_.unhandled_status.reset();
    return true;
  }

  // The kernel sends SIGBUS only if a page is still unreadable at its second attempt, which the interruption in
  // `leave_in_kernel` prevents. The thread would fault forever, so it takes a single step, which needs no interruption.
  bool begin_step_over_fault() {
    if (thread_.sleeps < 2) return false;
    thread_.sleeps = 0;
    if (signal_ != 0 || !thread_.proc("syscall").starts_with("-1") || !can_single_step(thread_)) return false;
    thread_.spin.signal_mask = thread_.signal_mask();  // the kernel would remove the handler of a blocked SIGTRAP
    thread_.set_signal_mask(*thread_.spin.signal_mask & ~signal_bit(SIGTRAP));
    return thread_.is_stepping = true;
  }

  void restore_signal_mask() {
    if (const auto mask = std::exchange(thread_.spin.signal_mask, {})) thread_.set_signal_mask(*mask);
  }

  bool on_stop(int status) {
    if (std::exchange(thread_.is_stepping, false) && status == W_STOPCODE(SIGTRAP)) return true;
    // The watchdog interrupts at a moment of real time, so that stop must leave no trace. Any other stop replaces it.
    thread_.spin.is_suspected &= status == kInterrupted && !call_.finish && !call_.is_restarting;
    if (thread_.spin.is_suspected) return true;
    ++world_.stops;
    thread_.spin.examination.reset();
    if (status >> 16 != PTRACE_EVENT_SECCOMP && !stalls_at_read_) renew_reads();
    const bool follows_file_call =
        call_.type != nullptr && (call_.type->cost == Cost::kFile || call_.type->handler == on_close);
    const bool counts = !follows_file_call || ++file_stops_ % kFileStopsPerStop == 0;
    if (counts && !thread_.process->is_setting_up) ++stops_;
    if (!WIFSTOPPED(status) || status >> 16 == PTRACE_EVENT_EXIT) {
      thread_.unhandled_status = status;
      reap_dying(world_);
      return false;
    }
    restore_signal_mask();
    switch (status >> 16) {
      case 0: return WSTOPSIG(status) == kCallBoundary ? finish_attempt() : on_signal(WSTOPSIG(status));
      case PTRACE_EVENT_SECCOMP: return on_call();
      case PTRACE_EVENT_STOP: return on_interruption(WSTOPSIG(status));
      case PTRACE_EVENT_EXEC: prepare_program(world_, thread_); return true;
      default: return on_new_thread(status >> 16 == PTRACE_EVENT_VFORK);
    }
  }

  // Returns whether the thread had used up its reads of the clock.
  bool renew_reads() { return std::exchange(world_.clock->reads_left, free_reads(thread_)) < 0; }

  bool on_call() {
    thread_.place = Place::kAtCall;
    if (std::exchange(call_.is_restarting, false)) return true;
    call_ = Call{};
    call_.registers = thread_.registers();
    call_.type = find_call_type(call_.registers.number());
    if (call_.type == nullptr) throw Refusal{thread_.describe() + " has a seccomp filter that asks for a tracer"};
    call_.began = world_.now();
    call_.has_news = thread_.may_have_signals = thread_.may_have_signals && thread_.pending_signals() != 0;
    ++world_.call_counts[call_.type->name];
    world_.trace.log(world_.now(), thread_, call_.type->name);

    Cost cost = call_.type->cost;
    if (call_.type->number == SYS_munmap) {
      if (!is_starved(*thread_.process) || !unmaps_file(thread_)) return true;
      cost = Cost::kCall;
    }
    thread_.sleeps = 0;
    if (cost != Cost::kSpin) thread_.spin = {};
    const bool is_last_read = renew_reads() && call_.type->number == SYS_clock_gettime;
    thread_.must_stall = std::exchange(stalls_at_read_, false) && is_last_read;
    // Unmapping waits for the other processors, so it is a likely place for a stall.
    thread_.must_stall |= call_.type->number == SYS_munmap && thread_.timing.one_in(2);
    if (is_last_read && !thread_.must_stall) {
      if (thread_.slow_reads > 0) cost = Cost::kCall;
      thread_.slow_reads = thread_.slow_reads > 0 ? thread_.slow_reads - 1 : kSlowReads;
    }
    // .NET times `getcpu`, which gong's vDSO therefore counts as a read of the clock.
    if (!kVdsoHasGetcpu && call_.type->number == SYS_getcpu && ++getcpu_calls_ >= kClockReadsMax) {
      thread_.slow_reads = kSlowReads;
    }
    if (cost == Cost::kFile) cost = inspect_names(world_, thread_);
    if (cost == Cost::kReceive || cost == Cost::kSend) cost = inspect_descriptor(world_, thread_);
    if (cost == Cost::kFree) return true;
    // Python wakes a thread while it holds its global lock, so the runner's other threads could only queue for that.
    const bool is_wake = call_.type->number == SYS_futex && (call_[1] & FUTEX_CMD_MASK) == FUTEX_WAKE;
    if (is_wake && thread_.process->id == world_.root) return true;
    const Time time = cost_of(thread_, cost);
    if (cost == Cost::kSpin && thread_.spins > kSpinsAtFullSpeed) note_spin(world_, thread_, time);
    thread_.process->cpu_time += time;
    thread_.ready_at = world_.now() + time;
    follow_lock_stall(thread_);
    return false;
  }

  bool on_interruption(int signal) {
    if (call_.finish && !finish_attempt()) return false;
    if (signal == SIGTRAP) return true;
    stop_process(world_, thread_, signal);
    return false;
  }

  bool finish_attempt() {
    long result = std::exchange(call_.finish, nullptr)(thread_.registers().result());
    if (thread_.place != Place::kElsewhere) return false;  // it has killed a process, and has had to die with it
    if (would_block(result)) {
      if (result != kRestartIfAllowed && result != kRestartAlways) result = kRestartUnlessHandled;
      call_.was_attempted = call_.is_restarting = true;
    }
    set_result(result);
    return true;
  }

  void set_result(long result) {
    Registers registers = call_.registers;
    registers.set_result(result);
    thread_.set_registers(registers);
  }

  bool on_signal(int signal) {
    if (signal == SIGSEGV && hide_fault(world_, thread_)) return !std::exchange(thread_.ends_turn, false);
    note_delivery(world_, thread_, signal);
    if (is_crash_of_init(thread_, signal)) {  // it exits with the status that Docker would show
      note_fatal_signal(world_, *thread_.process, signal);
      Registers registers = thread_.registers();
      registers.prepare_call(thread_.process->vdso_code + vdso_function("system_call"), SYS_exit_group);
      registers.set_argument(arg::exit_group::kStatus, 128 + signal);
      thread_.set_registers(registers);
      return true;
    }
    if (call_.is_restarting && thread_.has_handler(signal)) {
      const std::optional<long> result = call_.on_interruption ? call_.on_interruption() : std::nullopt;
      if (result) set_result(*result);
      call_ = Call{};
    }
    signal_ = signal;
    return true;
  }

  bool on_new_thread(bool is_vfork) {
    unsigned long id;
    check(ptrace(PTRACE_GETEVENTMSG, thread_.id, 0, &id), "identify a new thread");
    int status;
    await_change(world_, thread_, id, status);
    note_parent(thread_);
    Thread& child = add_thread(world_, id, &thread_);
    inherit_breakpoints(*thread_.process, *child.process, /*shares_memory=*/is_vfork);
    child.ready_at = world_.now() + cost_of(thread_, Cost::kSend);
    thread_.ready_at = world_.now() + cost_of(thread_, Cost::kSend);
    if (is_vfork) thread_.vfork_child = id;
    return false;
  }

  World& world_;
  Thread& thread_;
  Call& call_;
  // The call with which the turn begins is a step of the trace.
  bool is_step_ = thread_.place == Place::kAtCall && !thread_.process->is_disk;
  int stops_ = 0, file_stops_ = 0, getcpu_calls_ = 0;
  bool stalls_at_read_ = false;
  int signal_ = 0;  // is delivered when the thread is resumed
};

// Runs in the child, which must not execute anything that stops before it is traced.
[[noreturn]] void become_root(const Descriptor& is_traced, char** command) {
  try {
    char byte;
    check(read(*is_traced, &byte, 1), "wait for the tracer");
    check(setsid(), "start a session");
    if (personality(ADDR_NO_RANDOMIZE) < 0) throw forbidden("turn off address randomization");
    set_inherited_traps();
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    for (int signal = 1; signal < NSIG; ++signal) std::signal(signal, SIG_DFL);
    install_filter();
    check(execvp(command[0], command), "start " + std::string(command[0]));
  } catch (const Refusal& refusal) {
    std::fprintf(stderr, "%s\n", refusal.message.c_str());
  }
  _exit(127);
}

}  // namespace

void start_root(World& world, char** command) {
  int ends[2];
  check(pipe2(ends, O_CLOEXEC), "create a pipe");
  const Descriptor is_traced(ends[0]), announce(ends[1]);
  world.root = check(fork(), "start a process");
  if (world.root == 0) become_root(is_traced, command);

  constexpr long kOptions = PTRACE_O_TRACESECCOMP | PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK |
                            PTRACE_O_TRACEEXEC | PTRACE_O_TRACEEXIT | PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL;
  if (ptrace(PTRACE_SEIZE, world.root, 0, kOptions) < 0) {
    throw Refusal{std::string("this machine forbids ptrace (") + std::strerror(errno) +
                  "). In a container, pass `--cap-add SYS_PTRACE`; otherwise check kernel.yama.ptrace_scope, and do "
                  "not run gong under a debugger"};
  }
  check(ptrace(PTRACE_INTERRUPT, world.root, 0, 0), "interrupt a thread");
  int status;
  await_change(world, add_thread(world, world.root, nullptr), world.root, status);
  write_all(announce, "\n", "to a pipe");
}

void run_thread(World& world, Thread& thread) {
  Process& process = *thread.process;
  thread.is_blocked = false;
  thread.watched.clear();
  thread.awake_since = std::min(thread.awake_since, world.now());
  *world.clock = {world.now(), world.now() + kTurnTime - 1, world.wall_offset(process), free_reads(thread), 0};
  prepare_breakpoints(world, thread);
  Turn(world, thread).run();
  if (!process.is_disk) world.time += kTurnTime;
  if (process.clock != nullptr && world.clock->wall_was_read) process.clock->was_read = 1;
}

}  // namespace gong
