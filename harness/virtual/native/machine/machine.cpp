// What programs can learn about the machine: random bytes, its processors, its load, and their own use of it.
//
// The machine appears to have one processor, which is otherwise idle, and half of its memory and disks appear free.
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/times.h>
#include <sys/vfs.h>

#include <algorithm>
#include <cstdio>

#include "calls.hpp"

namespace gong {
namespace {

constexpr size_t kRandomBytesMax = 1 << 25;  // the kernel also limits one call
constexpr Time kClockTick = 10 * kMillisecond;
constexpr long kFuseMagic = 0x65735546;  // older headers lack FUSE_SUPER_MAGIC
constexpr long kResidentKilobytes = 65536;
const long kResidentPages = kResidentKilobytes * 1024 / sysconf(_SC_PAGESIZE);

// Rewrites /proc/ID/stat. The numbers of the fields are those of proc(5).
std::string steady_process_status(const std::string& text) {
  const size_t name_end = text.rfind(") ");
  if (name_end == std::string::npos) return text;
  std::string result = text.substr(0, name_end + 1);
  int number = 3;
  for (std::string field : split(std::string_view(text).substr(name_end + 2), ' ')) {
    if (number == 3 && field != "Z" && field != "D") field = "S";
    if ((number >= 10 && number <= 19) || number == 22 || number == 39 || (number >= 42 && number <= 44)) field = "0";
    if (number == 24) field = std::to_string(kResidentPages);
    result += " " + field;
    ++number;
  }
  return result;
}

// Rewrites the measurements in a file with lines such as "VmRSS:  1024 kB".
std::string steady_table(const std::string& text) {
  std::string result;
  long total = 0;
  for (const std::string& line : split(text, '\n')) {
    const std::string name = line.substr(0, line.find(':'));
    if (name == "MemTotal") total = std::atol(line.c_str() + name.size() + 1);
    if (name == "MemFree" || name == "MemAvailable") {
      result += name + ":\t" + std::to_string(total / 2) + " kB\n";
    } else if (name == "VmRSS" || name == "VmHWM") {
      result += name + ":\t" + std::to_string(kResidentKilobytes) + " kB\n";
    } else if (name == "Shared_Dirty") {
      result += name + ":\t" + std::string(kSharedDirty) + "\n";
    } else if (line.ends_with(" kB") && name != "MemTotal" && !name.ends_with("ize")) {
      result += name + ":\t0 kB\n";
    } else if (name.ends_with("ctxt_switches") || name == "SigQ" || name.starts_with("cpu MHz") ||
               name == "Cpus_allowed_list") {
      result += name + ":\t0\n";
    } else {
      const bool is_one = name == "Cpus_allowed" || name.starts_with("siblings") || name.starts_with("cpu cores");
      result += (is_one ? name + ":\t1" : line) + "\n";
    }
  }
  return result;
}

// Rewrites a list of mounts, without those that share the entries of /tmp. A line of `mountinfo` starts with two IDs, a
// device and the source of a bind mount, and has optional fields before a hyphen.
std::string steady_mounts(const std::string& text, bool is_mountinfo) {
  std::string result;
  for (const std::string& line : split(text, '\n')) {
    const std::vector<std::string> fields = split(line, ' ');
    const size_t place = is_mountinfo ? 4 : 1, rest = line.find(" - ");
    if (fields.size() <= place + 1 || fields[place].starts_with("/tmp/")) continue;
    const bool is_rewritten = is_mountinfo && rest != std::string::npos;
    result += (is_rewritten ? "1 1 0:1 / " + fields[4] + " " + fields[5] + line.substr(rest) : line) + "\n";
  }
  return result;
}

std::string random_uuid(Random& random) {
  std::string text = "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx\n";
  for (char& digit : text) digit = digit == 'x' ? "0123456789abcdef"[random.next() % 16] : digit;
  return text;
}

// Returns the contents of a file of /proc, or nothing if the kernel's contents are the same in every run.
std::optional<std::string> steady_contents(const World& world, const Thread& thread, const Descriptor& file) {
  const std::string path = read_link("/proc/self/fd/" + std::to_string(*file));
  const std::string name = path.substr(path.rfind('/') + 1);
  if (path == "/proc/loadavg") return "0.00 0.00 0.00 1/1 1\n";
  if (path == "/proc/uptime") return std::to_string(world.now() / kSecond) + ".00 0.00\n";
  if (path == "/proc/sys/kernel/random/uuid") return random_uuid(thread.process->random);
  if (path == "/proc/sys/kernel/random/boot_id") return "00000000-0000-4000-8000-000000000001\n";
  if (path == "/proc/stat") {
    const std::string times = " 0 0 0 " + std::to_string(world.now() / kClockTick) + " 0 0 0 0 0 0\n";
    return "cpu " + times + "cpu0" + times + "ctxt 0\nbtime " + std::to_string((world.epoch - kStart) / kSecond) + "\n";
  }
  if (name == "cpuinfo") {
    const std::string all = read_all(file);
    return steady_table(all.substr(0, all.find("\n\n"))) + "\n";
  }
  if (name == "stat") return steady_process_status(read_all(file));
  if (name == "mountinfo" && thread.process->is_setting_up) return std::nullopt;  // it must see all mounts
  if (name == "mountinfo" || name == "mounts") return steady_mounts(read_all(file), name == "mountinfo");
  if (name == "schedstat" && path != "/proc/schedstat") return "0 0 0\n";
  if (name == "statm") return "65536 " + std::to_string(kResidentPages) + " 0 0 0 0 0\n";
  if (name == "status") return with_pretended_user(world, thread, steady_table(read_all(file)));
  if (name == "meminfo" || name.starts_with("smaps")) return steady_table(read_all(file));
  return std::nullopt;
}

// Writes as many of the bytes as fit into the buffers of a thread, and returns the result of the read.
long scatter(const Thread& thread, std::string_view bytes, const std::vector<iovec>& buffers) {
  size_t written = 0;
  for (const iovec& buffer : buffers) {
    const std::string_view part = bytes.substr(written, buffer.iov_len);
    if (!thread.write_bytes(reinterpret_cast<uint64_t>(buffer.iov_base), part)) return -EFAULT;
    written += part.size();
  }
  return written;
}

}  // namespace

long fill_with_random_bytes(const Thread& thread, uint64_t address, size_t size) {
  size = std::min(size, kRandomBytesMax);
  return thread.write_bytes(address, thread.process->random.bytes(size)) ? static_cast<long>(size) : -EFAULT;
}

Action read_random_bytes(const Thread& thread, const Read& read) {
  size_t size = 0;
  for (const iovec& buffer : read.buffers) size += std::min(buffer.iov_len, kRandomBytesMax - size);
  return respond(scatter(thread, thread.process->random.bytes(size), read.buffers));
}

Action read_proc_file(World& world, Thread& thread, const Read& read) {
  const Descriptor file = thread.process->copy_descriptor(thread.call.integer(arg::kDescriptor));
  const size_t offset = read.offset ? *read.offset : lseek(*file, 0, SEEK_CUR);
  const std::optional<std::string> contents = steady_contents(world, thread, file);
  if (!contents || (contents->empty() && offset == 0)) return proceed();  // the kernel knows why it cannot be read
  const std::string_view rest = std::string_view(*contents).substr(std::min(offset, contents->size()));
  const long size = scatter(thread, rest, read.buffers);
  if (!read.offset) lseek(*file, offset + std::max(size, 0L), SEEK_SET);
  return respond(size);
}

Action on_getrandom(World&, Thread& thread) {
  return respond(
      fill_with_random_bytes(thread, thread.call[arg::getrandom::kBuffer], thread.call[arg::getrandom::kSize]));
}

Action on_getrusage(World&, Thread& thread) {
  rusage usage{};
  if (thread.call.integer(arg::getrusage::kWho) != RUSAGE_CHILDREN)
    usage.ru_utime = to_timeval(thread.process->cpu_time);
  usage.ru_maxrss = kResidentKilobytes;
  return respond(thread.write(thread.call[arg::getrusage::kUsage], usage));
}

Action on_times(World& world, Thread& thread) {
  const tms usage{thread.process->cpu_time / kClockTick, 0, 0, 0};
  return respond(thread.call[arg::times::kUsage] != 0 && thread.write(thread.call[arg::times::kUsage], usage) < 0
                     ? -EFAULT
                     : world.now() / kClockTick);
}

Action on_sysinfo(World& world, Thread& thread) {
  struct sysinfo real, shown;
  check(sysinfo(&real), "read the size of the memory");
  std::memset(&shown, 0, sizeof shown);
  shown.uptime = world.now() / kSecond;
  shown.totalram = real.totalram;
  shown.freeram = real.totalram / 2;
  shown.mem_unit = real.mem_unit;
  shown.procs = 1;
  return respond(thread.write(thread.call[arg::sysinfo::kInfo], shown));
}

Action on_statfs(World&, Thread& thread) {
  return attempt({}, [&thread](long result) {
    auto system = thread.read<struct statfs>(thread.call[arg::stat::kStatus]);
    if (result != 0 || !system) return result;
    // gong's disk counts its own files, and has the free space of the machine unless a fault has filled it.
    const bool is_disk = system->f_type == kFuseMagic;
    if (!is_disk || system->f_bavail > 0) system->f_bfree = system->f_bavail = system->f_blocks / 2;
    if (!is_disk) system->f_ffree = system->f_files / 2;
    system->f_fsid = {};
    return thread.write(thread.call[arg::stat::kStatus], *system);
  });
}

Action on_sched_getaffinity(World&, Thread& thread) {
  const uint64_t first_only = 1;
  if (static_cast<unsigned>(thread.call[arg::sched_getaffinity::kSize]) < sizeof first_only) return respond(-EINVAL);
  return respond(thread.write(thread.call[arg::sched_getaffinity::kMask], first_only) < 0
                     ? -EFAULT
                     : static_cast<long>(sizeof first_only));
}

Action on_getcpu(World&, Thread& thread) {
  for (int index : {arg::getcpu::kProcessor, arg::getcpu::kNode}) {
    if (thread.call[index] != 0) thread.write(thread.call[index], 0U);
  }
  return respond(0);
}

}  // namespace gong
