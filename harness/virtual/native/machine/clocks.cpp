// The virtual clocks, and the vDSO through which programs read them.
#include <elf.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/syscall.h>
#include <sys/timex.h>

#include <algorithm>

#include "calls.hpp"

namespace gong {
namespace {

// Points each function in a copy of the kernel's vDSO to its replacement, which is `code` bytes after the start.
void redirect_symbols(char* image, size_t code) {
  const auto* header = reinterpret_cast<const Elf64_Ehdr*>(image);
  const auto* sections = reinterpret_cast<const Elf64_Shdr*>(image + header->e_shoff);
  for (const Elf64_Shdr* table = sections; table < sections + header->e_shnum; ++table) {
    if (table->sh_type != SHT_DYNSYM) continue;
    auto* symbols = reinterpret_cast<Elf64_Sym*>(image + table->sh_offset);
    for (Elf64_Sym* symbol = symbols; symbol < symbols + table->sh_size / sizeof *symbol; ++symbol) {
      if (ELF64_ST_TYPE(symbol->st_info) != STT_FUNC) continue;
      std::string_view name = image + sections[table->sh_link].sh_offset + symbol->st_name;
      if (name.starts_with(kVdsoPrefix)) name.remove_prefix(kVdsoPrefix.size());
      if (name != "rt_sigreturn") symbol->st_value = code + vdso_function(name);
    }
  }
}

Time read_wall_clock(World& world, const Thread& thread) {
  world.clock->wall_was_read = 1;
  return world.clock->read() + world.wall_offset(*thread.process);
}

}  // namespace

// The segment holds a copy of the kernel's vDSO, a page with gong's code, and the `ClockPage`.
void create_vdso(World& world) {
  const auto* kernel = reinterpret_cast<const Elf64_Ehdr*>(getauxval(AT_SYSINFO_EHDR));
  if (kernel == nullptr) throw Refusal{"this kernel has no vDSO"};
  const size_t size = kernel->e_shoff + kernel->e_shnum * sizeof(Elf64_Shdr);
  const size_t code = (size / kClockPageOffset + 1) * kClockPageOffset;
  world.vdso_segment = check(shmget(IPC_PRIVATE, code + 2 * kClockPageOffset, 0777), "create shared memory");
  char* image = static_cast<char*>(shmat(world.vdso_segment, nullptr, 0));
  check(reinterpret_cast<intptr_t>(image), "attach shared memory");
  std::memcpy(image, kernel, size);
  vdso_code().copy(image + code, kClockPageOffset);
  redirect_symbols(image, code);
  __builtin___clear_cache(image, image + code + kClockPageOffset);
  world.vdso_code_offset = code;
  world.clock = reinterpret_cast<ClockPage*>(image + code + kClockPageOffset);
}

uint64_t attach_vdso(World& world, Thread& thread) {
  const long address = inject_call(thread, SYS_shmat, {static_cast<uint64_t>(world.vdso_segment), 0, SHM_EXEC});
  if (address < 0) throw Refusal{thread.describe() + " cannot map the virtual clock: " + std::strerror(-address)};
  thread.process->vdso_code = address + world.vdso_code_offset;
  return address;
}

NodeClock* open_node_clock(World& world, const std::string& path) {
  NodeClock*& clock = world.node_clocks[path];
  if (clock == nullptr) {
    const Descriptor file(check(open(path.c_str(), O_RDWR | O_CLOEXEC), "open the clock " + path));
    void* memory = mmap(nullptr, sizeof(NodeClock), PROT_READ | PROT_WRITE, MAP_SHARED, *file, 0);
    check(reinterpret_cast<intptr_t>(memory), "map the clock " + path);
    clock = static_cast<NodeClock*>(memory);
  }
  return clock;
}

bool is_wall_clock(int clock) {
  return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_REALTIME_ALARM ||
         clock == CLOCK_TAI;
}

bool is_cpu_clock(int clock) {
  return clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
}

Time to_time(int64_t seconds, int64_t fraction, Time unit) {
  if (seconds < 0 || fraction < 0 || fraction >= kSecond / unit) return -EINVAL;
  return seconds >= kNever / kSecond ? kNever : seconds * kSecond + fraction * unit;
}

Time read_timespec(const Thread& thread, uint64_t address) {
  const auto value = thread.read<timespec>(address);
  return value ? to_time(value->tv_sec, value->tv_nsec, 1) : -EFAULT;
}

Time read_timeval(const Thread& thread, uint64_t address) {
  const auto value = thread.read<timeval>(address);
  if (!value) return -EFAULT;
  constexpr int64_t kPerSecond = kSecond / kMicrosecond;  // `select` accepts more microseconds than that
  return to_time(std::min(value->tv_sec, kNever) + value->tv_usec / kPerSecond, value->tv_usec % kPerSecond,
                 kMicrosecond);
}

timespec to_timespec(Time time) { return {time / kSecond, time % kSecond}; }
timeval to_timeval(Time time) { return {time / kSecond, time % kSecond / kMicrosecond}; }

Deadline after(const World& world, Time duration) { return {std::min(kNever, world.now() + duration)}; }

Time time_left(const World& world, const Thread& thread) {
  if (!thread.call.deadline) return kNever;
  return std::max<Time>(0, world.when(*thread.call.deadline, *thread.process) - world.now());
}

Action on_clock_gettime(World& world, Thread& thread) {
  const int clock = thread.call.integer(arg::clock_gettime::kClock);
  if (clock > CLOCK_TAI) return respond(-EINVAL);
  const Time time = is_cpu_clock(clock)    ? thread.process->cpu_time
                    : is_wall_clock(clock) ? read_wall_clock(world, thread)
                                           : world.clock->read();
  return respond(thread.write(thread.call[arg::clock_gettime::kTime], to_timespec(time)));
}

Action on_gettimeofday(World& world, Thread& thread) {
  if (thread.call[arg::gettimeofday::kZone] != 0)
    thread.write(thread.call[arg::gettimeofday::kZone], uint64_t{0});  // the obsolete time zone
  return respond(thread.call[arg::gettimeofday::kTime] == 0
                     ? 0
                     : thread.write(thread.call[arg::gettimeofday::kTime], to_timeval(read_wall_clock(world, thread))));
}

Action on_time(World& world, Thread& thread) {
  const time_t seconds = read_wall_clock(world, thread) / kSecond;
  return respond(thread.call[arg::time::kTime] != 0 && thread.write(thread.call[arg::time::kTime], seconds) < 0
                     ? -EFAULT
                     : seconds);
}

Action on_set_clock(World&, Thread&) { return respond(-EPERM); }

// The clock appears to be synchronized, as it would to a node whose time server is wrong. The kernel never sees the
// call.
Action on_adjtimex(World& world, Thread& thread) {
  const bool has_clock = thread.call.type->number == SYS_clock_adjtime;
  const uint64_t address = thread.call[has_clock ? arg::clock_adjtime::kState : arg::adjtimex::kState];
  const auto request = thread.read<timex>(address);
  if (!request) return respond(-EFAULT);
  if (has_clock && thread.call.integer(arg::clock_adjtime::kClock) != CLOCK_REALTIME) return respond(-EOPNOTSUPP);
  if (request->modes != 0 && request->modes != ADJ_OFFSET_SS_READ) return respond(-EPERM);
  timex state;
  std::memset(&state, 0, sizeof state);
  state.modes = request->modes;
  state.time = to_timeval(read_wall_clock(world, thread));
  state.maxerror = state.esterror = 1000;                                                     // microseconds
  state.constant = 2, state.precision = 1, state.tolerance = 500 << 16, state.tick = 10'000;  // the kernel's defaults
  return respond(thread.write(address, state));                                               // 0 is TIME_OK
}

// The times of System V objects are not recorded. Each one that is set reads as the present.
Action on_ipc_status(World& world, Thread& thread) {
  return attempt({}, [&world, &thread](long result) {
    const auto replace = [&](uint64_t address, std::initializer_list<size_t> offsets) {
      for (size_t offset : offsets) {
        if (result < 0 || thread.read<time_t>(address + offset).value_or(0) == 0) continue;
        thread.write<time_t>(address + offset, read_wall_clock(world, thread) / kSecond);
      }
      return result;
    };
    const Call& call = thread.call;
    switch (call.type->number) {
      case SYS_semctl:
        return replace(call[arg::semctl::kStatus], {offsetof(semid_ds, sem_otime), offsetof(semid_ds, sem_ctime)});
      case SYS_shmctl:
        return replace(call[arg::shmctl::kStatus],
                       {offsetof(shmid_ds, shm_atime), offsetof(shmid_ds, shm_dtime), offsetof(shmid_ds, shm_ctime)});
      default:
        return replace(call[arg::shmctl::kStatus],
                       {offsetof(msqid_ds, msg_stime), offsetof(msqid_ds, msg_rtime), offsetof(msqid_ds, msg_ctime)});
    }
  });
}

}  // namespace gong
