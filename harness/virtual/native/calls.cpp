// The table of the calls that wait, or whose results would differ between runs. All other calls go to the kernel.
#include "calls.hpp"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/ipc.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdio>

namespace gong {
namespace {

// These are newer than the headers of some systems that build gong.
constexpr long kFutexWaitv = 449, kFutexWake = 454, kFutexWait = 455, kFutexRequeue = 456;

Action on_unchanged(World&, Thread&) { return proceed(); }
Action on_ignored(World&, Thread&) { return respond(0); }

// The kernel would refuse to give a System V object to a pretended user.
Action on_ipc_control(World& world, Thread& thread) {
  if (thread.call.integer(thread.call.type->command_index) == IPC_STAT) return on_ipc_status(world, thread);
  return thread.pretended ? respond(0) : proceed();
}

Action on_message_queue(World&, Thread& thread) {
  throw Refusal{
      thread.describe() + " calls " + std::string(thread.call.type->name) +
      thread.on_file(thread.call.integer(arg::kDescriptor)) +
      ", but virtual time lacks POSIX message queues. Let the program use a socket or a pipe, or run it in real time"};
}

const std::vector<CallType> kGeneralCalls = {
    CALL(futex, on_futex, Cost::kCall),
    CALL(sched_yield, on_ignored, Cost::kSpin),
    CALL(nanosleep, on_sleep, Cost::kCall),
    CALL(clock_nanosleep, on_sleep, Cost::kCall),
    CALL(epoll_pwait, on_epoll_wait, Cost::kSpin),
    CALL(epoll_pwait2, on_epoll_wait, Cost::kSpin),
    CALL(ppoll, on_poll, Cost::kSpin),
    CALL(pselect6, on_select, Cost::kSpin),

    CALL(read, on_read, Cost::kReceive),
    CALL(readv, on_read, Cost::kReceive),
    CALL(recvfrom, on_receive, Cost::kReceive),
    CALL(recvmsg, on_receive, Cost::kReceive),
    CALL(recvmmsg, on_receive, Cost::kReceive),
    CALL(accept, on_receive, Cost::kReceive),
    CALL(accept4, on_receive, Cost::kReceive),
    CALL(write, on_send, Cost::kSend),
    CALL(writev, on_send, Cost::kSend),
    CALL(sendto, on_send, Cost::kSend),
    CALL(sendmsg, on_send, Cost::kSend),
    CALL(sendmmsg, on_send, Cost::kSend),
    CALL(sendfile, on_sendfile, Cost::kSend),
    CALL(splice, on_splice, Cost::kCall),
    CALL(close, on_close, Cost::kFree),
    CALL(dup3, on_close, Cost::kFree),
    CALL(close_range, on_close_several, Cost::kFree),

    CALL(rt_sigsuspend, on_signal_wait, Cost::kCall),
    CALL(rt_sigtimedwait, on_signal_wait, Cost::kCall),
    CALL(wait4, on_child_wait, Cost::kSpin),
    CALL(waitid, on_child_wait, Cost::kSpin),
    CALL(semop, on_lock_wait, Cost::kCall),
    CALL(semtimedop, on_lock_wait, Cost::kCall),
    CALL(msgsnd, on_lock_wait, Cost::kCall),
    CALL(msgrcv, on_lock_wait, Cost::kCall),
    CALL(mq_timedsend, on_message_queue, Cost::kFree),
    CALL(mq_timedreceive, on_message_queue, Cost::kFree),

    CALL(kill, on_kill, Cost::kFree),
    CALL(tkill, on_kill, Cost::kFree),
    CALL(tgkill, on_kill, Cost::kFree),
    CALL(rt_sigqueueinfo, on_kill, Cost::kFree),
    CALL(rt_tgsigqueueinfo, on_kill, Cost::kFree),
    CALL(pidfd_send_signal, on_kill, Cost::kFree),
    CALL(rt_sigaction, on_fault_action, Cost::kFree, {SIGSEGV}, arg::rt_sigaction::kSignal),
    CALL(execve, on_close_several, Cost::kFree),
    CALL(execveat, on_close_several, Cost::kFree),

    CALL(clock_gettime, on_clock_gettime, Cost::kSpin),
    CALL(gettimeofday, on_gettimeofday, Cost::kSpin),
    CALL(clock_settime, on_set_clock, Cost::kFree),
    CALL(settimeofday, on_set_clock, Cost::kFree),
    CALL(adjtimex, on_adjtimex, Cost::kSpin),
    CALL(clock_adjtime, on_adjtimex, Cost::kSpin),
    CALL(unshare, on_unshare, Cost::kFree),
    CALL(shmget, on_ipc_get, Cost::kFree),
    CALL(semget, on_ipc_get, Cost::kFree),
    CALL(msgget, on_ipc_get, Cost::kFree),
    CALL(shmctl, on_ipc_control, Cost::kFree, {IPC_STAT, IPC_SET}),
    CALL(msgctl, on_ipc_control, Cost::kFree, {IPC_STAT, IPC_SET}),
    CALL(semctl, on_ipc_control, Cost::kFree, {IPC_STAT, IPC_SET}, arg::semctl::kCommand),
    CALL(setitimer, on_setitimer, Cost::kFree),
    CALL(getitimer, on_getitimer, Cost::kFree),
    CALL(timer_create, on_timer_create, Cost::kFree),
    CALL(timer_settime, on_timer_settime, Cost::kFree),
    CALL(timer_gettime, on_timer_gettime, Cost::kFree),
    CALL(timer_delete, on_timer_delete, Cost::kFree),
    CALL(timerfd_settime, on_timerfd_settime, Cost::kFree),
    CALL(timerfd_gettime, on_timerfd_gettime, Cost::kFree),

    CALL(getrandom, on_getrandom, Cost::kFree),
    CALL(mmap, on_map_code, Cost::kFree, {PROT_READ | PROT_EXEC}, arg::mmap::kProtection),
    CALL(munmap, on_unchanged, Cost::kFree),
    CALL(getrusage, on_getrusage, Cost::kFree),
    CALL(times, on_times, Cost::kFree),
    CALL(sysinfo, on_sysinfo, Cost::kFree),
    CALL(statfs, on_statfs, Cost::kFree),
    CALL(fstatfs, on_statfs, Cost::kFree),
    CALL(getcpu, on_getcpu, Cost::kFree),
    CALL(sched_getaffinity, on_sched_getaffinity, Cost::kFree),
    CALL(sched_setaffinity, on_ignored, Cost::kFree),
#ifdef SYS_poll  // newer architectures lack these
    CALL(epoll_wait, on_epoll_wait, Cost::kSpin),
    CALL(dup2, on_close, Cost::kFree),
    CALL(poll, on_poll, Cost::kSpin),
    CALL(select, on_select, Cost::kSpin),
    CALL(pause, on_signal_wait, Cost::kCall),
    CALL(time, on_time, Cost::kSpin),
    CALL(alarm, on_alarm, Cost::kFree),
#endif
};

const std::vector<CallType> kCallTypes = [] {
  std::vector<CallType> all = kGeneralCalls;
  for (const auto& calls : {network_calls(), file_calls(), mount_calls(), user_calls(), watch_calls()}) {
    all.insert(all.end(), calls.begin(), calls.end());
  }
  std::ranges::sort(all, {}, &CallType::number);
  return all;
}();

// These calls fail with ENOSYS, as on an older kernel, and programs then use others. Asynchronous I/O completes in real
// time, and restartable sequences reveal the core and the kernel's preemptions.
constexpr long kMissingCalls[] = {SYS_io_uring_setup, SYS_io_setup, SYS_rseq,     kFutexWaitv,
                                  kFutexWake,         kFutexWait,   kFutexRequeue};

// These calls do not stop if the upper half of their descriptor is this mark; see cluster/disk/untraced.py. A program
// may leave other data in that half, so the mark is neither text, a small number nor a part of an address.
constexpr long kMarkableCalls[] = {SYS_openat, SYS_write, SYS_pread64, SYS_pwrite64};
constexpr uint32_t kUntracedMark = 0x9d6ec7b3;
static_assert(std::endian::native == std::endian::little);

}  // namespace

const CallType* find_call_type(long number) {
  const auto found = std::ranges::lower_bound(kCallTypes, number, {}, &CallType::number);
  return found != kCallTypes.end() && found->number == number ? &*found : nullptr;
}

std::string describe_current_call(const Thread& thread) {
  // These calls are not steps, but can wait for the descriptor that is their first argument.
  static const std::map<long, std::string> kOthers{
      {SYS_ioctl, "ioctl"}, {SYS_tee, "tee"},       {SYS_vmsplice, "vmsplice"},
      {SYS_close, "close"}, {SYS_syncfs, "syncfs"}, {SYS_sync_file_range, "sync_file_range"}};
  long number = -1;
  unsigned long first = 0;
  std::sscanf(thread.proc("syscall").c_str(), "%ld %lx", &number, &first);
  if (kOthers.contains(number)) return kOthers.at(number) + thread.on_file(first);
  const CallType* type = find_call_type(number);
  if (type == nullptr) return number < 0 ? "a page fault" : "system call " + std::to_string(number);
  const std::string name(type->name);
  if (type == thread.call.type && !thread.call.names.empty()) {
    const FileName& file = thread.call.names[0];
    return name + (file.path.empty() ? thread.on_file(file.directory) : " on " + file.path);
  }
  const bool has_descriptor = type->cost == Cost::kReceive || type->cost == Cost::kSend || type->cost == Cost::kSync;
  return has_descriptor ? name + thread.on_file(first) : name;
}

void install_filter() { install_filter(kCallTypes, kMissingCalls, SECCOMP_RET_ERRNO | ENOSYS); }

void install_filter(const std::vector<CallType>& types, std::span<const long> missing, uint32_t foreign) {
  std::vector<sock_filter> program;
  const auto load = [&](uint32_t offset) { program.push_back(BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)); };
  const auto finish = [&](uint32_t verdict) { program.push_back(BPF_STMT(BPF_RET | BPF_K, verdict)); };
  const auto skip_unless = [&](uint32_t value, size_t count) {
    program.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, static_cast<uint8_t>(count)));
  };

  load(offsetof(seccomp_data, arch));
  program.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, kArchitecture, 1, 0));
  finish(foreign);
  load(offsetof(seccomp_data, nr));
  for (const CallType& type : types) {
    if (type.number == SYS_close) {
      skip_unless(type.number, 4);
      load(offsetof(seccomp_data, args));
      program.push_back(BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, DescriptorTable::kSize, 0, 1));
      finish(SECCOMP_RET_ALLOW);
      finish(SECCOMP_RET_TRACE);
      continue;
    }
    if (type.commands.empty() && std::ranges::count(kMarkableCalls, type.number) > 0) {
      skip_unless(type.number, 4);
      load(offsetof(seccomp_data, args) + sizeof(uint32_t));
      skip_unless(kUntracedMark, 1);
      finish(SECCOMP_RET_ALLOW);
      finish(SECCOMP_RET_TRACE);
      continue;
    }
    if (type.commands.empty()) {
      skip_unless(type.number, 1);
      finish(SECCOMP_RET_TRACE);
      continue;
    }
    skip_unless(type.number, 2 * type.commands.size() + 2);
    load(offsetof(seccomp_data, args) + type.command_index * sizeof(uint64_t));
    for (uint32_t command : type.commands) {
      skip_unless(command, 1);
      finish(SECCOMP_RET_TRACE);
    }
    finish(SECCOMP_RET_ALLOW);
  }
  for (long number : missing) {
    skip_unless(number, 1);
    finish(SECCOMP_RET_ERRNO | ENOSYS);
  }
  finish(SECCOMP_RET_ALLOW);

  const sock_fprog filter{static_cast<unsigned short>(program.size()), program.data()};
  check(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "give up privileges");
  check(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &filter),
        "install a seccomp filter");
}

}  // namespace gong
