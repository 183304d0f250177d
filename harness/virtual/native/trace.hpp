// The digest of a run, and its comparison with an earlier run.
//
// A step is a system call at which the scheduler may switch threads. The digest covers the time, the thread and the
// call of each step, and all bytes that were sent through sockets and pipes. The trace file has the low 16 bits of the
// digest after each step, which is enough to find the first step at which a replay differs.
#pragma once

#include "thread.hpp"

namespace gong {

class Trace {
 public:
  struct Difference {
    uint64_t step;
    Time time;
    std::string process;
    std::string call;
  };

  void write_to(Descriptor file) { file_ = std::move(file); }
  void log_to(Descriptor file) { log_ = std::move(file); }
  void compare_with(std::string earlier) { earlier_ = std::move(earlier); }

  void add(uint64_t word) { digest_ = scramble(digest_ + word + 1); }
  void add(std::string_view bytes) { digest_ = digest_of(bytes, digest_); }
  void end_step(Time now, const Thread& thread, std::string_view call);
  // Writes a line about a call to the log, if there is one. Two logs show the developer why runs differ.
  void log(Time now, const Thread& thread, std::string_view call) const;
  void flush();

  uint64_t digest() const { return digest_; }
  uint64_t steps() const { return steps_; }
  const std::optional<Difference>& difference() const { return difference_; }

 private:
  uint64_t digest_ = 0;
  uint64_t steps_ = 0;
  Descriptor file_, log_;
  std::string unwritten_;
  std::optional<std::string> earlier_;
  std::optional<Difference> difference_;
};

}  // namespace gong
