// What depends on the processor. Only x86-64 is implemented, in x86_64.cpp.
#pragma once

#include <linux/audit.h>
#include <sys/types.h>
#include <sys/user.h>

#include <csignal>

#include "system.hpp"

namespace gong {

constexpr uint32_t kArchitecture = AUDIT_ARCH_X86_64;

// The registers of a thread that has stopped in a system call.
struct Registers {
  user_regs_struct all{};

  long number() const { return static_cast<long>(all.orig_rax); }
  long result() const { return static_cast<long>(all.rax); }
  uint64_t instruction() const { return all.rip; }
  uint64_t stack() const { return all.rsp; }
  uint64_t argument(int index) const { return all.*kArguments[index]; }
  bool is_64_bit() const { return all.cs == 0x33; }
  void set_number(long number) { all.orig_rax = number; }
  void set_result(long result) { all.rax = result; }
  void set_argument(int index, uint64_t value) { all.*kArguments[index] = value; }

 private:
  using Set = user_regs_struct;
  static constexpr unsigned long long Set::* kArguments[] = {&Set::rdi, &Set::rsi, &Set::rdx,
                                                             &Set::r10, &Set::r8,  &Set::r9};
};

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
// Returns where a function such as "clock_gettime" starts in that code.
size_t vdso_function(std::string_view name);

// A function that returns 32 bits from `getrandom`. Its size is a whole number of words.
std::string_view random_number_code();

struct Thread;

// Makes a thread, which has stopped outside a system call or at the end of one, execute a call. Returns its result.
long inject_call(Thread& thread, long number, std::initializer_list<uint64_t> arguments);

// Makes `cpuid` fault in a program that has just been loaded. Returns whether the processor can do that.
bool trap_processor_identification(Thread& thread);
// Makes `rdtsc` and `cpuid` fault in the supervisor too, which must not read a real clock afterwards. Otherwise each
// switch to or from a thread would reconfigure the processor, which is slow in a virtual machine.
void trap_own_instructions();

// If the thread has faulted at `rdtsc`, `rdtscp` or `cpuid`, executes the instruction for it and returns true.
bool emulate_instruction(Thread& thread, ClockPage& clock);

// Returns whether the next instruction can be executed alone, without entering the kernel or revealing the tracer.
bool can_single_step(const Thread& thread);
uint64_t digest_of_registers(const Thread& thread);

}  // namespace gong
