// A snapshot holds the memory of one process, and the system calls that rebuild the process from a newly loaded
// program.
//
// This is simple because the root always has the same ID and the same addresses, and because it may have no other
// thread, no child, no timer and no open file. Unlike a fork, a snapshot can start in new namespaces under a new
// supervisor, so runs share nothing. It includes the libraries, which may therefore be upgraded during a search.
#include "processes/snapshot.hpp"

#include <dirent.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>

namespace gong {
namespace {

struct RestoringCall {
  long number;
  uint64_t arguments[6];
  uint64_t result = 0;
};

// The first page of the file. The memory and the calls follow it.
struct SnapshotHeader {
  SavedRegisters registers;
  uint64_t calls_offset, calls;
};

constexpr uint64_t kSnapshotFile = ~uint64_t{1};  // stands for the file's descriptor among the arguments of a call

// Lets the root load its program, but not execute any of it.
Thread& load_root(World& world) {
  Thread& root = *world.threads.front();
  for (int status = 0; status >> 16 != PTRACE_EVENT_EXEC;) {
    check(ptrace(PTRACE_CONT, root.id, 0, 0), "resume a thread");
    while (waitpid(root.id, &status, __WALL) < 0) check(errno == EINTR ? 0 : -1, "wait for a thread");
    if (!WIFSTOPPED(status)) throw Refusal{"the command has ended before it was loaded"};
  }
  prepare_program(world, root);
  return root;
}

void perform_call(Thread& thread, RestoringCall call, int file) {
  std::ranges::replace(call.arguments, kSnapshotFile, static_cast<uint64_t>(file));
  const auto [a, b, c, d, e, f] = call.arguments;
  const long result = inject_call(thread, call.number, {a, b, c, d, e, f});
  if (static_cast<uint64_t>(result) == call.result) return;
  throw Refusal{"the supervisor cannot copy the state of " + thread.describe() + ": " +
                (result < 0 ? std::strerror(-result) : "its memory has another layout")};
}

void refuse_open_files(const Thread& thread) {
  const std::string path = "/proc/" + std::to_string(thread.id) + "/fd/";
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(opendir(path.c_str()), closedir);
  check(directory ? 0 : -1, "list " + path);
  while (const dirent* entry = readdir(directory.get())) {
    if (std::atoi(entry->d_name) > STDERR_FILENO)
      throw Refusal{"it keeps " + read_link(path + entry->d_name) + " open"};
  }
}

class SnapshotWriter {
 public:
  SnapshotWriter(Thread& thread, int file) : thread_(thread), file_(file) {}

  void write() {
    const std::vector<RestoringCall> settings = read_settings();
    const uint64_t heap_end = inject_call(thread_, SYS_brk, {0});
    calls_.push_back({SYS_brk, {heap_end}, heap_end});
    for (const std::string& line : split(thread_.proc("maps"), '\n')) add_mapping(line);
    calls_.insert(calls_.end(), settings.begin(), settings.end());
    const SnapshotHeader header{registers_, size_, calls_.size()};
    write_at(size_, {reinterpret_cast<const char*>(calls_.data()), calls_.size() * sizeof(RestoringCall)});
    write_at(0, {reinterpret_cast<const char*>(&header), sizeof header});
  }

 private:
  // Returns the calls that restore what the kernel knows. Their data is left in the unused part of the stack.
  std::vector<RestoringCall> read_settings() {
    constexpr uint64_t kRedZone = 128, kSlot = 32, kMaskSize = 8;
    std::vector<RestoringCall> calls;
    uint64_t slot = thread_.registers().stack() - kRedZone;
    for (uint64_t signal = 1; signal < NSIG; ++signal) {
      perform_call(thread_, {SYS_rt_sigaction, {signal, 0, slot -= kSlot, kMaskSize}}, *file_);
      if (thread_.read<uint64_t>(slot).value_or(0) != 0)
        calls.push_back({SYS_rt_sigaction, {signal, slot, 0, kMaskSize}});
    }
    perform_call(thread_, {SYS_rt_sigprocmask, {SIG_SETMASK, 0, slot -= kSlot, kMaskSize}}, *file_);
    calls.push_back({SYS_rt_sigprocmask, {SIG_SETMASK, slot, 0, kMaskSize}});
    perform_call(thread_, {SYS_sigaltstack, {0, slot -= kSlot}}, *file_);
    calls.push_back({SYS_sigaltstack, {slot}});
    uint64_t list, size;
    check(syscall(SYS_get_robust_list, thread_.id, &list, &size), "find the robust futexes of a thread");
    calls.push_back({SYS_set_robust_list, {list, size}});
    return calls;
  }

  // Saves the memory that a line of /proc/ID/maps describes.
  void add_mapping(const std::string& line) {
    uint64_t start = 0, end = 0, inode = 0;
    char rights[5] = {};
    int name_at = 0;
    std::sscanf(line.c_str(), "%" SCNx64 "-%" SCNx64 " %4s %*s %*s %" SCNu64 " %n", &start, &end, rights, &inode,
                &name_at);
    const std::string name = line.substr(name_at);
    const bool is_clock = name.starts_with("/SYSV") && rights[2] == 'x';
    if (is_clock || name.starts_with("[v")) return;  // a new program already has both vDSOs
    const bool is_readable = rights[0] == 'r', is_writable = rights[1] == 'w';
    if (is_writable && rights[3] == 's') throw Refusal{"it shares the memory of " + name};

    const uint64_t size = end - start, offset = size_;
    const uint64_t protection = PROT_READ * is_readable | PROT_WRITE * is_writable | PROT_EXEC * (rights[2] == 'x');
    // Allocators rely on getting zeros when they extend or discard anonymous memory, so it cannot be a mapped file.
    const bool is_copied = is_writable && inode == 0;
    const uint64_t kind = is_copied ? MAP_ANONYMOUS | MAP_POPULATE : is_readable ? 0 : MAP_ANONYMOUS;
    // The kernel updates the instruction cache when memory becomes executable, but not when a call writes to it.
    const uint64_t at_first = is_copied ? protection & ~PROT_EXEC : protection;
    if (name != "[heap]" && name != "[stack]") {
      calls_.push_back(
          {SYS_mmap, {start, size, at_first, MAP_FIXED | MAP_PRIVATE | kind, kSnapshotFile, offset}, start});
    }
    if (is_copied) calls_.push_back({SYS_pread64, {kSnapshotFile, start, size, offset}, size});
    if (at_first != protection) calls_.push_back({SYS_mprotect, {start, size, protection}});
    if (!is_readable) return;
    constexpr uint64_t kBlock = 1 << 16;
    for (uint64_t at = 0; at < size; at += kBlock) {
      write_at(offset + at, thread_.read_bytes(start + at, std::min(kBlock, size - at)));
    }
    size_ += size;
  }

  void write_at(uint64_t offset, std::string_view bytes) const {
    check(lseek(*file_, offset, SEEK_SET), "write the snapshot");
    write_all(file_, bytes, "the snapshot");
  }

  Thread& thread_;
  const Descriptor file_;
  const SavedRegisters registers_ = save_registers(thread_);
  uint64_t size_ = sysconf(_SC_PAGESIZE);
  std::vector<RestoringCall> calls_;
};

template <typename Value>
Value read_snapshot(int file, uint64_t offset) {
  Value value;
  if (pread(file, &value, sizeof value, offset) != sizeof value) throw Refusal{"the snapshot is incomplete"};
  return value;
}

}  // namespace

void save_root(World& world, int file) {
  Thread& root = load_root(world);
  perform_call(root, {SYS_close, {kSnapshotFile}}, file);
  while (!root.process->is_stopped) {
    run_thread(world, root);
    if (world.root_status) throw Refusal{"it has ended"};
    if (world.threads.size() > 1) throw Refusal{"it starts a thread or a process"};
    if (root.is_blocked || !world.timers.empty()) throw Refusal{"it waits or sets a timer"};
  }
  refuse_open_files(root);
  SnapshotWriter(root, file).write();
  world.root_status = 0;
}

void restore_root(World& world, int file) {
  Thread& root = load_root(world);
  const auto header = read_snapshot<SnapshotHeader>(file, 0);
  for (uint64_t index = 0; index < header.calls; ++index) {
    perform_call(root, read_snapshot<RestoringCall>(file, header.calls_offset + index * sizeof(RestoringCall)), file);
  }
  perform_call(root, {SYS_close, {kSnapshotFile}}, file);
  restore_registers(root, header.registers);
}

}  // namespace gong
