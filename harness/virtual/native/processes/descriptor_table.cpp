// The table of a process's descriptors, and the calls that change it.
#include "processes/descriptor_table.hpp"

#include <sched.h>
#include <sys/syscall.h>

#include "calls.hpp"

namespace gong {

const DescriptorTable::Entry* DescriptorTable::find(int number) const {
  const auto entry = entries_.find(number);
  return entry != entries_.end() && entry->second.copy ? &entry->second : nullptr;
}

void DescriptorTable::remember(int number, Descriptor& copy, std::optional<FileStatus> status) {
  if (is_suspended_ || number >= kSize || entries_.contains(number)) return;
  constexpr int kFlags = AT_EMPTY_PATH | AT_STATX_DONT_SYNC;
  if (!status && statx(*copy, "", kFlags, STATX_BASIC_STATS, &status.emplace().real) < 0) return;
  const bool is_kept = status->type() == S_IFSOCK || status->type() == 0;
  if (is_kept) copy.make_shareable();
  entries_.emplace(number, Entry{is_kept ? copy.shared() : Descriptor(), *status});
}

Action on_close(World&, Thread& thread) {
  const Call& call = thread.call;
  thread.process->descriptors.forget(call.integer(call.type->number == SYS_close ? arg::kDescriptor : arg::dup::kNew));
  return proceed();
}

Action on_close_several(World&, Thread& thread) {
  thread.process->descriptors.suspend();
  return proceed();
}

bool shares_descriptors(const Thread& parent) {
  const Registers registers = parent.registers();
  const uint64_t first = registers.argument(arg::clone::kFlags);
  // The argument of `clone3` is a structure that begins with the flags.
  if (registers.number() == SYS_clone3) return parent.read<uint64_t>(first).value_or(CLONE_FILES) & CLONE_FILES;
  return registers.number() == SYS_clone && (first & CLONE_FILES);
}

}  // namespace gong
