// What depends on the processor. Each architecture implements this in one source file, and its header defines:
//
//     Registers            the registers of a stopped thread, and the number of the call that it is in
//     SavedRegisters       what a snapshot needs of a thread that has stopped itself with the C library's `kill`
//     kArchitecture        how seccomp identifies the architecture
//     kBreakpoint          a byte that raises SIGSEGV in place of the first byte of any instruction
//     kCallInstruction     the machine code of a system call
//     kInstructionSizeMax  the length of the longest instruction
//     kVdsoPrefix          how the names of the vDSO's functions begin
//     kVdsoHasGetcpu       whether `getcpu` is among them
//     kHiddenCapabilities  the bits of AT_HWCAP2 that programs must not see
//     kResumeAttempt       the request after which an attempt stops before the kernel has decided to restart it
//     kSharedDirty         what /proc/ID/smaps shows in that field of each mapping
#pragma once

#include <sys/types.h>

#include <csignal>
#include <optional>

#if defined(__x86_64__)
#include "processor/x86_64.hpp"
#elif defined(__aarch64__)
#include "processor/aarch64.hpp"
#else
#error "the supervisor needs x86-64 or aarch64"
#endif

namespace gong {

constexpr long kSkippedCall = -1;  // the kernel does not execute a call with this number

// The argument of `rt_sigaction`, which differs from that of the C library.
struct SignalAction {
  sighandler_t handler = SIG_DFL;
  uint64_t flags = 0, restorer = 0, mask = 0;
};

// The memory through which programs read the clock without a system call. All processes share one copy, because only
// one thread runs at a time.
struct ClockPage {
  Time now;            // the monotonic clock, which each read advances by a nanosecond, so that no two are equal
  Time limit;          // where it stands still until the next turn
  Time wall_offset;    // the wall clock of the running process, less `now`
  int64_t reads_left;  // below zero, a read makes a system call, so that a loop around it lets other threads run
  int64_t wall_was_read;
  SignalAction injected_action{};  // an injected call needs its argument in the program's memory

  Time read() { return now += now < limit; }
};

// Machine code that replaces the functions of the vDSO. Its `ClockPage` must be `kClockPageOffset` bytes after it.
constexpr size_t kClockPageOffset = 4096;
std::string_view vdso_code();
// Returns where a function such as "clock_gettime" starts in that code. "system_call" is a `kCallInstruction`.
size_t vdso_function(std::string_view name);

// A function that returns 32 bits from `getrandom`. Its size is a whole number of words, and 0 if libstdc++ takes
// no random numbers from this kind of processor.
std::string_view random_number_code();

struct Thread;

SavedRegisters save_registers(const Thread& thread);
void restore_registers(const Thread& thread, const SavedRegisters& saved);

// A member becomes false if the architecture has such an instruction, but this machine cannot make it fault.
struct Traps {
  bool cpuid = true, counter = true;
};

// These make the processor's results repeatable. The root calls the first for the settings that survive `execve`. The
// second applies the others to a program that has just been loaded.
void set_inherited_traps();
void prepare_processor(Thread& thread, Traps& traps);
// Makes the same instructions fault in the supervisor, which must not read a real clock afterwards. Otherwise each
// switch to or from a thread would reconfigure the processor, which can be slow in a virtual machine.
void trap_own_instructions();

// If the thread has faulted at a trapped instruction, executes the instruction for it and returns true.
bool emulate_instruction(Thread& thread, ClockPage& clock);

struct Instruction {
  size_t length;
  bool is_atomic;
};

// Returns the first instruction of some code, or nothing if it is invalid. aarch64 lacks this, and so has no
// breakpoints.
std::optional<Instruction> decode_instruction(std::string_view code);

// Returns whether the next instruction can be executed alone, without entering the kernel or revealing the tracer.
bool can_single_step(const Thread& thread);
uint64_t digest_of_registers(const Thread& thread);

}  // namespace gong
