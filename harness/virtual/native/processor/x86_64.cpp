// The machine code, registers and instructions of x86-64.
#ifdef __x86_64__
#include <asm/prctl.h>
#include <cpuid.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstddef>
#include <map>

#include "thread.hpp"

// The masks have one bit for each clock ID. 0x8f3 has the clocks that the page serves, which are all but those of CPU
// time and alarms, and 0x821 has the wall clocks among them.
static_assert(offsetof(gong::ClockPage, wall_was_read) == 32);
asm(R"(
  .pushsection .rodata
  .set .Lnow, gong_vdso + 4096
  .set .Llimit, .Lnow + 8
  .set .Lwall_offset, .Lnow + 16
  .set .Lreads_left, .Lnow + 24
  .set .Lwall_was_read, .Lnow + 32
gong_vdso:
gong_clock_gettime:
  cmp $11, %edi
  ja 2f
  mov $0x8f3, %eax
  bt %edi, %eax
  jnc 2f
  decq .Lreads_left(%rip)
  js 2f
  mov .Lnow(%rip), %rax
  cmp .Llimit(%rip), %rax
  adc $0, %rax
  mov %rax, .Lnow(%rip)
  mov $0x821, %edx
  bt %edi, %edx
  jnc 1f
  add .Lwall_offset(%rip), %rax
  movb $1, .Lwall_was_read(%rip)
1:xor %edx, %edx
  mov $1000000000, %ecx
  div %rcx
  mov %rax, (%rsi)
  mov %rdx, 8(%rsi)
  xor %eax, %eax
  ret
2:mov $228, %eax
  syscall
  ret

gong_gettimeofday:
  test %rsi, %rsi
  jz 1f
  movq $0, (%rsi)
1:xor %eax, %eax
  test %rdi, %rdi
  jz 2f
  mov %rdi, %rsi
  xor %edi, %edi
  call gong_clock_gettime
  mov 8(%rsi), %rax
  xor %edx, %edx
  mov $1000, %ecx
  div %rcx
  mov %rax, 8(%rsi)
  xor %eax, %eax
2:ret

gong_time:
  mov %rdi, %r8
  sub $16, %rsp
  mov %rsp, %rsi
  xor %edi, %edi
  call gong_clock_gettime
  mov (%rsp), %rax
  add $16, %rsp
  test %r8, %r8
  jz 1f
  mov %rax, (%r8)
1:ret

gong_clock_getres:
  mov $229, %eax
gong_system_call:
  syscall
  ret

gong_getcpu:
  decq .Lreads_left(%rip)
  test %rdi, %rdi
  jz 1f
  movl $0, (%rdi)
1:test %rsi, %rsi
  jz 2f
  movl $0, (%rsi)
2:xor %eax, %eax
  ret

gong_not_implemented:
  mov $-38, %rax
  ret
gong_vdso_end:

  .balign 8
gong_random_number:
  endbr64
  push %rax
  mov %rsp, %rdi
  mov $4, %esi
  xor %edx, %edx
  mov $318, %eax
  syscall
  pop %rax
  ret
  .balign 8
gong_random_number_end:
  .popsection
)");

extern "C" const char gong_vdso[], gong_clock_gettime[], gong_gettimeofday[], gong_time[], gong_clock_getres[],
    gong_system_call[], gong_getcpu[], gong_not_implemented[], gong_vdso_end[], gong_random_number[],
    gong_random_number_end[];

namespace gong {
namespace {

size_t code_offset(const char* label) {
  return reinterpret_cast<uintptr_t>(label) - reinterpret_cast<uintptr_t>(gong_vdso);
}

// Returns what `cpuid` says, without the number of the core and the instructions whose results cannot be repeated.
std::array<uint32_t, 4> identification(uint32_t leaf, uint32_t subleaf) {
  static std::map<uint64_t, std::array<uint32_t, 4>> known;  // the instruction is slow in a virtual machine
  auto [entry, is_new] = known.try_emplace(uint64_t{leaf} << 32 | subleaf);
  auto& [a, b, c, d] = entry->second;
  if (is_new) {
    const long was_allowed = syscall(SYS_arch_prctl, ARCH_GET_CPUID, 0);
    syscall(SYS_arch_prctl, ARCH_SET_CPUID, 1);
    __cpuid_count(leaf, subleaf, a, b, c, d);
    syscall(SYS_arch_prctl, ARCH_SET_CPUID, was_allowed);
    if (leaf == 1) b &= 0x00ffffff, c &= ~bit_RDRND;
    if (leaf == 7 && subleaf == 0) b &= ~(bit_RDSEED | bit_RTM | bit_HLE), c &= ~bit_RDPID;
    if (leaf == 0xb || leaf == 0x1f) d = 0;
    if (leaf == 0x8000001e) a = b = c = 0;
  }
  return entry->second;
}

}  // namespace

std::string_view vdso_code() { return {gong_vdso, code_offset(gong_vdso_end)}; }

std::string_view random_number_code() {
  return {gong_random_number, code_offset(gong_random_number_end) - code_offset(gong_random_number)};
}

size_t vdso_function(std::string_view name) {
  if (name == "clock_gettime") return code_offset(gong_clock_gettime);
  if (name == "gettimeofday") return code_offset(gong_gettimeofday);
  if (name == "time") return code_offset(gong_time);
  if (name == "clock_getres") return code_offset(gong_clock_getres);
  if (name == "system_call") return code_offset(gong_system_call);
  if (name == "getcpu") return code_offset(gong_getcpu);
  return code_offset(gong_not_implemented);  // for `getrandom`, the C library then makes the system call
}

Registers Thread::registers() const {
  Registers registers;
  check(ptrace(PTRACE_GETREGS, id, 0, &registers.all), "read the registers of a thread");
  return registers;
}

void Thread::set_registers(const Registers& registers) const {
  check(ptrace(PTRACE_SETREGS, id, 0, &registers.all), "set the registers of a thread");
}

SavedRegisters save_registers(const Thread& thread) { return thread.registers(); }
void restore_registers(const Thread& thread, const SavedRegisters& saved) { thread.set_registers(saved); }

void set_inherited_traps() { check(prctl(PR_SET_TSC, PR_TSC_SIGSEGV), "trap the time-stamp counter"); }

void prepare_processor(Thread& thread, Traps& traps) {
  traps.cpuid = traps.cpuid && inject_call(thread, SYS_arch_prctl, {ARCH_SET_CPUID, 0}) == 0;
}

void trap_own_instructions() {
#ifndef __SANITIZE_ADDRESS__  // its allocator reads the clock
  prctl(PR_SET_TSC, PR_TSC_SIGSEGV);
  syscall(SYS_arch_prctl, ARCH_SET_CPUID, 0);
#endif
}

bool emulate_instruction(Thread& thread, ClockPage& clock) {
  Registers registers = thread.registers();
  user_regs_struct& r = registers.all;
  const std::string code = thread.read_bytes(r.rip, 3);
  const bool is_rdtscp = code == "\x0f\x01\xf9";
  if (code.starts_with("\x0f\xa2")) {
    const auto [a, b, c, d] = identification(r.rax, r.rcx);
    r.rax = a, r.rbx = b, r.rcx = c, r.rdx = d;
  } else if (is_rdtscp || code.starts_with("\x0f\x31")) {
    const Time ticks = clock.read();  // the counter runs at 1 GHz
    r.rax = ticks & 0xffffffff;
    r.rdx = ticks >> 32;
    if (is_rdtscp) r.rcx = 0;
  } else {
    return false;
  }
  r.rip += is_rdtscp ? 3 : 2;
  thread.set_registers(registers);
  return true;
}

bool can_single_step(const Thread& thread) {
  const Registers registers = thread.registers();
  if (registers.number() >= 0) return false;  // the kernel may still restart that call
  const std::string code = thread.read_bytes(registers.instruction(), 2);
  constexpr std::string_view kUnsafe[] = {"\x0f\x05", "\xcd", "\xcc", "\x9c", "\x9d"};  // syscall, int, pushf, popf
  return std::ranges::none_of(kUnsafe, [&](std::string_view start) { return code.starts_with(start); });
}

uint64_t digest_of_registers(const Thread& thread) {
  const user_regs_struct general = thread.registers().all;
  user_fpregs_struct floating;
  check(ptrace(PTRACE_GETFPREGS, thread.id, 0, &floating), "read the registers of a thread");
  const auto bytes = [](const auto& part) {
    return std::string_view(reinterpret_cast<const char*>(&part), sizeof part);
  };
  return digest_of(bytes(general), digest_of(bytes(floating.xmm_space), digest_of(bytes(floating.st_space))));
}

}  // namespace gong
#endif
