// The registers and constants of x86-64. Include processor/processor.hpp, which explains them.
#pragma once

#include <linux/audit.h>
#include <sys/ptrace.h>
#include <sys/user.h>

#include "system.hpp"

namespace gong {

constexpr uint32_t kArchitecture = AUDIT_ARCH_X86_64;
constexpr std::string_view kCallInstruction = "\x0f\x05";  // syscall
constexpr uint8_t kBreakpoint = 0xf4;  // hlt; after int3, the supervisor would have to repair the action of SIGTRAP too
constexpr uint8_t kLockPrefix = 0xf0;
constexpr size_t kInstructionSizeMax = 15;
constexpr std::string_view kVdsoPrefix = "__vdso_";
constexpr bool kVdsoHasGetcpu = true;
constexpr uint64_t kHiddenCapabilities = 0;
constexpr auto kResumeAttempt = PTRACE_CONT;
constexpr std::string_view kSharedDirty = "0 kB";

struct Registers {
  user_regs_struct all{};

  long number() const { return static_cast<long>(all.orig_rax); }
  long result() const { return static_cast<long>(all.rax); }
  uint64_t instruction() const { return all.rip; }
  uint64_t stack() const { return all.rsp; }
  uint64_t frame_pointer() const { return all.rbp; }
  uint64_t thread_pointer() const { return all.fs_base; }
  uint64_t argument(int index) const { return all.*kArguments[index]; }
  bool is_64_bit() const { return all.cs == 0x33; }
  void set_number(long number) { all.orig_rax = number; }
  void set_result(long result) { all.rax = result; }
  void set_argument(int index, uint64_t value) { all.*kArguments[index] = value; }
  void prepare_call(uint64_t instruction, long number) { all.rip = instruction, all.rax = number; }

  // Moves past the first byte of an instruction, and returns true, if the rest does the same without it. Only one
  // thread runs at a time, so an instruction is atomic even without its prefix.
  bool skip_prefix(uint8_t first) {
    if (first == kLockPrefix) ++all.rip;
    return first == kLockPrefix;
  }

 private:
  using Set = user_regs_struct;
  static constexpr unsigned long long Set::* kArguments[] = {&Set::rdi, &Set::rsi, &Set::rdx,
                                                             &Set::r10, &Set::r8,  &Set::r9};
};

// `Registers` includes the thread pointer, and no function preserves the floating-point registers.
using SavedRegisters = Registers;

}  // namespace gong
