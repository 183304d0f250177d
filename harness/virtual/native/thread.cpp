// Access to the memory, signals and descriptors of a stopped thread, and system calls on its behalf.
#include "thread.hpp"

#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>

#include <algorithm>
#include <csignal>

#include "world.hpp"

namespace gong {
namespace {

// Returns the result of an access to a process. Without CAP_SYS_PTRACE, it is denied once the process changes its user.
long unless_denied(long result, const char* call, pid_t process) {
  if (result >= 0 || errno != EPERM) return result;
  throw forbidden("use " + std::string(call) + " on process " + std::to_string(process) +
                  ", which may run as another user");
}

}  // namespace

Descriptor Process::copy_descriptor(int number) const {
  if (!handle) throw Refusal{"the main thread of process " + std::to_string(id) + " has ended, which needs Linux 6.9"};
  if (const auto* known = descriptors.find(number)) return known->copy.shared();
  const long copy = unless_denied(syscall(SYS_pidfd_getfd, *handle, number, 0), "pidfd_getfd", id);
  if (copy < 0 && errno != EBADF) check(copy, "copy a descriptor of process " + std::to_string(id) + " (pidfd_getfd)");
  return Descriptor(copy);
}

void Thread::run_to_call_boundary() {
  std::vector<int> signals;
  for (int status = 0; WSTOPSIG(status) != kCallBoundary;) {
    check(ptrace(PTRACE_SYSCALL, id, 0, 0), "resume a thread");
    while (waitpid(id, &status, __WALL) < 0) check(errno == EINTR ? 0 : -1, "wait for a thread");
    if (!WIFSTOPPED(status)) throw Refusal{"process " + std::to_string(id) + " was killed from outside the run"};
    if (status >> 16 == 0 && WSTOPSIG(status) != kCallBoundary) signals.push_back(WSTOPSIG(status));
  }
  for (int signal : signals) kill(id, signal);
}

long inject_call(Thread& thread, long number, std::initializer_list<uint64_t> arguments) {
  const Registers saved = thread.registers();
  uint64_t place = saved.instruction();
  std::optional<long> code;
  if (thread.process->vdso_code != 0) {
    place = thread.process->vdso_code + vdso_function("system_call");
  } else {
    long word = code.emplace(ptrace(PTRACE_PEEKTEXT, thread.id, place, 0));
    kCallInstruction.copy(reinterpret_cast<char*>(&word), sizeof word);
    check(ptrace(PTRACE_POKETEXT, thread.id, place, word), "change a program's code");
  }
  Registers changed = saved;
  changed.prepare_call(place, number);
  for (int index = 0; const uint64_t argument : arguments) changed.set_argument(index++, argument);
  thread.set_registers(changed);
  thread.run_to_call_boundary();  // the start of the call
  thread.run_to_call_boundary();  // its end
  const long result = thread.registers().result();
  if (code) check(ptrace(PTRACE_POKETEXT, thread.id, place, *code), "restore a program's code");
  thread.set_registers(saved);
  return result;
}

uint64_t Thread::pending_signals() const {
  constexpr int kBatch = 16;
  uint64_t mask = 0;
  for (uint32_t queue : {0, int{PTRACE_PEEKSIGINFO_SHARED}}) {
    __ptrace_peeksiginfo_args range{0, queue, kBatch};
    for (long count = kBatch; count == kBatch; range.off += kBatch) {
      siginfo_t signals[kBatch];
      count = ptrace(PTRACE_PEEKSIGINFO, id, &range, signals);
      for (long index = 0; index < count; ++index) mask |= uint64_t{1} << (signals[index].si_signo - 1);
    }
  }
  return mask;
}

uint64_t Thread::signal_mask() const {
  uint64_t mask = 0;
  check(ptrace(PTRACE_GETSIGMASK, id, sizeof mask, &mask), "read the signal mask of a thread");
  return mask;
}

void Thread::set_signal_mask(uint64_t mask) const {
  check(ptrace(PTRACE_SETSIGMASK, id, sizeof mask, &mask), "set the signal mask of a thread");
}

bool Thread::has_handler(int signal) const {
  const std::string status = proc("status");
  constexpr std::string_view kField = "\nSigCgt:";
  return std::strtoull(status.c_str() + status.find(kField) + kField.size(), nullptr, 16) & signal_bit(signal);
}

Descriptor Thread::open_proc(std::string_view name) const {
  const std::string path = "/proc/" + std::to_string(process->id) + "/task/" + std::to_string(id) + "/";
  return Descriptor(open((path + std::string(name)).c_str(), O_RDONLY | O_CLOEXEC));
}

std::string Thread::stat_field(size_t number) const {
  const std::string line = proc("stat");
  const size_t name_end = line.rfind(") ");
  if (name_end == std::string::npos) return "";
  return split(std::string_view(line).substr(name_end + 2), ' ').at(number - 3);
}

std::string Thread::describe() const {
  constexpr size_t kLengthMax = 100;
  std::string command;
  for (const std::string& word : split(proc("cmdline"), '\0')) {
    // A program of `python_command` in supervisor.py starts with its name, which says more than its code.
    if (word.starts_with("\n# gong's ")) {
      const size_t begin = word.find("gong's");
      command = word.substr(begin, word.find(" #") - begin);
      break;
    }
    const bool is_path = word.starts_with('/') && word.find(' ') == std::string::npos;
    if (!word.empty()) command += (command.empty() ? "" : " ") + (is_path ? word.substr(word.rfind('/') + 1) : word);
  }
  if (command.size() > kLengthMax) command = command.substr(0, kLengthMax) + "...";
  std::replace(command.begin(), command.end(), '\n', ' ');
  return "process " + std::to_string(process->id) + " (" + command + ")";
}

std::string Thread::on_file(int descriptor) const {
  const std::string path = read_link("/proc/" + std::to_string(id) + "/fd/" + std::to_string(descriptor));
  return path.empty() ? "" : " on " + path;
}

std::string Thread::read_bytes(uint64_t address, size_t size) const {
  std::string bytes(size, '\0');
  const iovec local{bytes.data(), size}, remote{reinterpret_cast<void*>(address), size};
  const long count = unless_denied(process_vm_readv(id, &local, 1, &remote, 1, 0), "process_vm_readv", id);
  bytes.resize(std::max(0L, count));
  return bytes;
}

bool Thread::write_bytes(uint64_t address, std::string_view bytes) const {
  const iovec local{const_cast<char*>(bytes.data()), bytes.size()};
  const iovec remote{reinterpret_cast<void*>(address), bytes.size()};
  const long count = unless_denied(process_vm_writev(id, &local, 1, &remote, 1, 0), "process_vm_writev", id);
  return count == static_cast<ssize_t>(bytes.size());
}

}  // namespace gong
