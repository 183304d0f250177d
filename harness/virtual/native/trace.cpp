// The digest of a run, and its comparison with an earlier run.
#include "trace.hpp"

#include <cstdio>

namespace gong {

void Trace::end_step(Time now, const Thread& thread, std::string_view call) {
  add(now);
  add(thread.id);
  add(thread.call.registers.number());
  const std::string mark{static_cast<char>(digest_), static_cast<char>(digest_ >> 8)};
  const size_t at = steps_++ * mark.size();
  if (earlier_ && !difference_ && (at >= earlier_->size() || earlier_->compare(at, mark.size(), mark) != 0)) {
    difference_ = Difference{steps_, now, thread.describe(), std::string(call)};
  }
  unwritten_ += mark;
  if (unwritten_.size() >= 1 << 16) flush();
}

void Trace::log(Time now, const Thread& thread, std::string_view call) const {
  if (!log_) return;
  dprintf(*log_, "%ld %016lx %d/%d %.*s(%#lx, %#lx, %#lx, %#lx)\n", now, digest_, thread.process->id, thread.id,
          static_cast<int>(call.size()), call.data(), thread.call[0], thread.call[1], thread.call[2], thread.call[3]);
}

void Trace::flush() {
  if (file_) write_all(file_, unwritten_, "the trace");
  unwritten_.clear();
}

}  // namespace gong
