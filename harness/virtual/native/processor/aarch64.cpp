// The machine code, registers and instructions of aarch64.
#ifdef __aarch64__
#include <elf.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/uio.h>

#include <array>
#include <cstddef>

#include "thread.hpp"

// The masks have one bit for each clock ID. 0x8f3 has the clocks that the page serves, which are all but those of CPU
// time and alarms, and 0x821 has the wall clocks among them. The code is mapped without PROT_BTI, so it needs no
// landing pads.
static_assert(offsetof(gong::ClockPage, wall_was_read) == 32);
asm(R"(
  .pushsection .rodata
  .set .Lnow, 0
  .set .Llimit, 8
  .set .Lwall_offset, 16
  .set .Lreads_left, 24
  .set .Lwall_was_read, 32
  .balign 4
gong_vdso:
gong_clock_gettime:
  cmp w0, #11
  b.hi 2f
  mov w2, #0x8f3
  lsr w2, w2, w0
  tbz w2, #0, 2f
  adr x3, gong_vdso + 4096
  ldr x2, [x3, #.Lreads_left]
  subs x2, x2, #1
  str x2, [x3, #.Lreads_left]
  b.mi 2f
  ldr x4, [x3, #.Lnow]
  ldr x2, [x3, #.Llimit]
  cmp x4, x2
  cinc x4, x4, lt
  str x4, [x3, #.Lnow]
  mov w2, #0x821
  lsr w2, w2, w0
  tbz w2, #0, 1f
  ldr x2, [x3, #.Lwall_offset]
  add x4, x4, x2
  mov x2, #1
  str x2, [x3, #.Lwall_was_read]
1:mov x2, #(1000000000 & 0xffff)
  movk x2, #(1000000000 >> 16), lsl #16
  udiv x3, x4, x2
  msub x4, x3, x2, x4
  stp x3, x4, [x1]
  mov x0, #0
  ret
2:mov x8, #113
  svc #0
  ret

gong_gettimeofday:
  cbz x1, 1f
  str xzr, [x1]
1:cbz x0, 2f
  mov x1, x0
  mov x0, #0
  mov x9, x30
  bl gong_clock_gettime
  mov x30, x9
  ldr x2, [x1, #8]
  mov x3, #1000
  udiv x2, x2, x3
  str x2, [x1, #8]
2:ret

gong_clock_getres:
  mov x8, #114
gong_system_call:
  svc #0
  ret

gong_not_implemented:
  mov x0, #-38
  ret
gong_vdso_end:
  .popsection
)");

// Without this visibility, the compiler would look up the local labels in the global offset table.
extern "C" __attribute__((visibility("hidden"))) const char gong_vdso[], gong_clock_gettime[], gong_gettimeofday[],
    gong_clock_getres[], gong_system_call[], gong_not_implemented[], gong_vdso_end[];

namespace gong {
namespace {

size_t code_offset(const char* label) {
  return reinterpret_cast<uintptr_t>(label) - reinterpret_cast<uintptr_t>(gong_vdso);
}

// Returns whether the thread's set fills `values`. That of a 32-bit program is smaller.
bool read_register_set(const Thread& thread, long set, auto& values) {
  iovec buffer{&values, sizeof values};
  check(ptrace(PTRACE_GETREGSET, thread.id, set, &buffer), "read the registers of a thread");
  return buffer.iov_len == sizeof values;
}

void write_register_set(const Thread& thread, long set, auto values,
                        std::string_view what = "set the registers of a thread") {
  iovec buffer{&values, sizeof values};
  check(ptrace(PTRACE_SETREGSET, thread.id, set, &buffer), what);
}

// The kernel gives each program random keys for pointer authentication. Signed pointers would then differ between runs,
// and the return addresses in a snapshot would be invalid.
void fix_pointer_keys(const Thread& thread) {
  constexpr uint64_t kHasAddressKeys = 1UL << 30, kHasGenericKey = 1UL << 31;  // HWCAP_PACA and HWCAP_PACG
  constexpr long kAddressKeys = 0x407, kGenericKey = 0x408;                    // NT_ARM_PACA_KEYS and NT_ARM_PACG_KEYS
  constexpr std::string_view kWhat = "set the keys of pointer authentication, which needs CONFIG_CHECKPOINT_RESTORE";
  const uint64_t features = getauxval(AT_HWCAP);
  if (features & kHasAddressKeys)
    write_register_set(thread, kAddressKeys, std::array<__uint128_t, 4>{1, 2, 3, 4}, kWhat);
  if (features & kHasGenericKey) write_register_set(thread, kGenericKey, __uint128_t{5}, kWhat);
}

}  // namespace

std::string_view vdso_code() { return {gong_vdso, code_offset(gong_vdso_end)}; }

std::string_view random_number_code() { return {}; }

size_t vdso_function(std::string_view name) {
  if (name == "clock_gettime") return code_offset(gong_clock_gettime);
  if (name == "gettimeofday") return code_offset(gong_gettimeofday);
  if (name == "clock_getres") return code_offset(gong_clock_getres);
  if (name == "system_call") return code_offset(gong_system_call);
  return code_offset(gong_not_implemented);  // for `getrandom`, the C library then makes the system call
}

Registers Thread::registers() const {
  Registers registers;
  registers.is_complete = read_register_set(*this, NT_PRSTATUS, registers.all);
  read_register_set(*this, NT_ARM_SYSTEM_CALL, registers.call);
  return registers;
}

void Thread::set_registers(const Registers& registers) const {
  write_register_set(*this, NT_PRSTATUS, registers.all);
  write_register_set(*this, NT_ARM_SYSTEM_CALL, registers.call);
}

SavedRegisters save_registers(const Thread& thread) {
  SavedRegisters saved{thread.registers(), {}, 0};
  read_register_set(thread, NT_FPREGSET, saved.floating);
  read_register_set(thread, NT_ARM_TLS, saved.thread_pointer);
  return saved;
}

void restore_registers(const Thread& thread, const SavedRegisters& saved) {
  thread.set_registers(saved.general);
  write_register_set(thread, NT_FPREGSET, saved.floating);
  write_register_set(thread, NT_ARM_TLS, saved.thread_pointer);
}

void set_inherited_traps() {}

// Linux can trap the counter from version 6.12, and forgets the setting at each `execve`.
void prepare_processor(Thread& thread, Traps& traps) {
  fix_pointer_keys(thread);
  traps.counter = traps.counter && inject_call(thread, SYS_prctl, {PR_SET_TSC, PR_TSC_SIGSEGV, 0, 0, 0}) == 0;
}

void trap_own_instructions() {}  // the kernel changes this trap without the help of a hypervisor

bool emulate_instruction(Thread& thread, ClockPage& clock) {
  // These read CNTFRQ_EL0, CNTVCT_EL0 and CNTVCTSS_EL0 into the register that the lowest five bits name.
  constexpr uint32_t kFrequency = 0xd53be000, kCounter = 0xd53be040, kOrderedCounter = 0xd53be0c0, kZeroRegister = 31;
  Registers registers = thread.registers();
  const uint32_t code = thread.read<uint32_t>(registers.instruction()).value_or(0);
  const uint32_t target = code % 32, source = code - target;
  if (source != kFrequency && source != kCounter && source != kOrderedCounter) return false;
  if (target != kZeroRegister) registers.all.regs[target] = source == kFrequency ? kSecond : clock.read();
  constexpr uint64_t kBranchType = 3 << 10;  // describes the jump to this instruction
  registers.all.pstate &= ~kBranchType;
  registers.all.pc += sizeof code;
  thread.set_registers(registers);
  return true;
}

// A thread whose call will be restarted is already back at its `svc`.
std::optional<Instruction> decode_instruction(std::string_view) { return std::nullopt; }

bool can_single_step(const Thread& thread) {
  const uint32_t code = thread.read<uint32_t>(thread.registers().instruction()).value_or(0);
  const bool is_exception = code >> 24 == 0xd4;  // svc, brk
  // An exclusive store always fails after a stop, so any atomic operation that retries it would seem to spin.
  const bool is_exclusive_store = (code & 0x3fe00000) == 0x08000000 || (code & 0xbfe00000) == 0x88200000;  // stxr, stxp
  return !is_exception && !is_exclusive_store;
}

uint64_t digest_of_registers(const Thread& thread) {
  user_regs_struct general;
  user_fpsimd_struct floating;
  read_register_set(thread, NT_PRSTATUS, general);
  read_register_set(thread, NT_FPREGSET, floating);
  general.pstate &= 0xf0000000;  // only the condition flags belong to the program
  const auto bytes = [](const auto& part) {
    return std::string_view(reinterpret_cast<const char*>(&part), sizeof part);
  };
  return digest_of(bytes(general), digest_of(bytes(floating.vregs)));
}

}  // namespace gong
#endif
