// The registers and constants of aarch64. Include processor/processor.hpp, which explains them.
#pragma once

#include <linux/audit.h>
#include <sys/ptrace.h>
#include <sys/user.h>

#include "system.hpp"

namespace gong {

constexpr uint32_t kArchitecture = AUDIT_ARCH_AARCH64;
constexpr std::string_view kCallInstruction{"\x01\x00\x00\xd4", 4};  // svc #0
constexpr uint8_t kBreakpoint = 0;  // is never planted, because `decode_instruction` finds no instruction
constexpr size_t kInstructionSizeMax = 4;
constexpr std::string_view kVdsoPrefix = "__kernel_";
constexpr bool kVdsoHasGetcpu = false;
// These are HWCAP2_RNG, HWCAP2_MTE and HWCAP2_MTE3. The tags of memory are random numbers too.
constexpr uint64_t kHiddenCapabilities = 1 << 16 | 1 << 18 | 1 << 22;
// Before the stop for PTRACE_INTERRUPT, this kernel has already rewound a call that would block, and has overwritten
// its result. The stop at the end of the call comes earlier, and replaces that stop.
constexpr auto kResumeAttempt = PTRACE_SYSCALL;
// Redis takes 0 for a bug that this architecture's kernel once had, and refuses to start.
constexpr std::string_view kSharedDirty = "4 kB";

// x0 holds the first argument and later the result. The kernel keeps a copy of the argument for a restart.
// In the stops of PTRACE_SYSCALL, x7 holds the kind of stop, and the kernel restores it whatever the tracer writes.
struct Registers {
  user_regs_struct all{};
  int call = -1;  // the kernel's copy of x8, which decides what it executes
  bool is_complete = true;

  long number() const { return call; }
  long result() const { return static_cast<long>(all.regs[0]); }
  uint64_t instruction() const { return all.pc; }
  uint64_t stack() const { return all.sp; }
  uint64_t frame_pointer() const { return all.regs[29]; }
  uint64_t thread_pointer() const { return 0; }  // only a thread at a breakpoint is asked for it
  bool skip_prefix(uint8_t) { return false; }
  uint64_t argument(int index) const { return all.regs[index]; }
  bool is_64_bit() const { return is_complete; }
  void set_number(long number) { call = static_cast<int>(number); }
  void set_result(long result) { all.regs[0] = result; }
  void set_argument(int index, uint64_t value) { all.regs[index] = value; }
  void prepare_call(uint64_t instruction, long number) { all.pc = instruction, all.regs[8] = number, call = -1; }
};

// A restored thread loses x7, which `kill` need not preserve.
struct SavedRegisters {
  Registers general;
  user_fpsimd_struct floating;
  uint64_t thread_pointer;
};

}  // namespace gong
