// Records the processes of nodes that a signal has ended, unless gong has sent it. gong.harness.cluster.fatal_signals
// reads the lines, each of which has the time, the signal, its sender and the program.
#include <sys/ptrace.h>

#include "world.hpp"

namespace gong {
namespace {

bool is_of_gong(const Process& process) { return process.signals_file.empty() || process.program == "gong-keeper"; }

Sender sender_of(const Process& sender, const Process& receiver) {
  if (&sender == &receiver) return Sender::kItself;
  return is_of_gong(sender) ? Sender::kGong : Sender::kOtherProcess;
}

}  // namespace

void note_delivery(const World& world, const Thread& thread, int signal) {
  Process& process = *thread.process;
  siginfo_t cause;
  if (is_of_gong(process) || signal == SIGURG || signal == SIGCHLD) return;
  if (ptrace(PTRACE_GETSIGINFO, thread.id, 0, &cause) < 0) return;
  const auto [entry, is_first] = process.senders.try_emplace(signal);
  Sender& sender = entry->second;
  if (cause.si_code != SI_USER && cause.si_code != SI_TKILL && cause.si_code != SI_QUEUE) {
    sender = Sender::kItself;  // through a fault or a timer
  } else if (const Thread* known = thread_known_to(world, thread, cause.si_pid)) {
    // A handler may clean up and then raise the signal again, as that of etcd does.
    if (is_first || known->process.get() != &process) sender = sender_of(*known->process, process);
  } else {  // the sender has exited, or is outside the container
    sender = cause.si_pid == 0 ? Sender::kGong : Sender::kOtherProcess;
  }
}

void note_fatal_signal(const World& world, const Process& process, int signal) {
  if (is_of_gong(process)) return;
  // Without a delivery, the process was killed by a call or with its parent or its container.
  Sender sender = world.killer != nullptr ? sender_of(*world.killer, process) : Sender::kGong;
  if (const auto delivered = process.senders.find(signal); delivered != process.senders.end()) {
    sender = delivered->second;
  }
  if (sender == Sender::kGong) return;
  const std::string& path = process.signals_file;
  const int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW;
  write_all(Descriptor(check(open(path.c_str(), flags, 0644), "open " + path)),
            std::to_string(world.now()) + " " + std::to_string(signal) +
                (sender == Sender::kItself ? " itself " : " other ") + process.program + "\n",
            path);
}

}  // namespace gong
