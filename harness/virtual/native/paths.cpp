// Finds the files that threads name.
//
// The supervisor must not send a request to a file system of the run, whose server cannot respond in the meantime.
// Looking up a name on it would do that, and so would a plain `fstat`, or closing a copy of a descriptor.
#include <dirent.h>
#include <sys/sysmacros.h>

#include <climits>
#include <cstdio>

#include "world.hpp"

namespace gong {
namespace {

constexpr uint64_t kWithinOneMount = 0x01, kOnlyCached = 0x20;  // RESOLVE_NO_XDEV and RESOLVE_CACHED
constexpr int kLinksMax = 40;                                   // as in the kernel

Descriptor open_path(int directory, const std::string& path, bool follows_link, uint64_t resolve = 0) {
  const uint64_t how[] = {static_cast<uint64_t>(O_PATH | O_CLOEXEC | (follows_link ? 0 : O_NOFOLLOW)), 0, resolve};
  return Descriptor(syscall(SYS_openat2, directory, path.c_str(), how, sizeof how));
}

// Returns the directory from which the supervisor follows a thread's path, and the rest of that path.
std::pair<std::string, std::string> start_of(const Files& files, const Thread& thread, const FileName& name) {
  const std::string own = "/proc/" + std::to_string(thread.id);
  if (!name.path.starts_with('/')) {
    return {own + (name.directory == AT_FDCWD ? "/cwd" : "/fd/" + std::to_string(name.directory)), name.path};
  }
  static const std::pair<std::string, std::string> kOfTheCaller[] = {
      {"/proc/self/", "./"},  {"/proc/thread-self/", "./"}, {"/dev/fd/", "fd/"},
      {"/dev/stdin", "fd/0"}, {"/dev/stdout", "fd/1"},      {"/dev/stderr", "fd/2"}};
  for (const auto& [prefix, meaning] : kOfTheCaller) {
    if (name.path.starts_with(prefix)) return {own, meaning + name.path.substr(prefix.size())};
  }
  return {files.may_have_other_root ? own + "/root" : "/", "." + name.path};
}

// Follows a path one mount at a time, and stops where it enters a disk.
std::optional<FileStatus> walk(Files& files, const std::string& start, std::string rest, bool follows_link) {
  Descriptor place = open_path(AT_FDCWD, start, true);
  std::optional<FileStatus> status = status_of(files, *place);
  for (int links = 0; status && !status->is_on_disk && !rest.empty();) {
    if (const Descriptor end = open_path(*place, rest, follows_link, kWithinOneMount)) return status_of(files, *end);
    if (errno != EXDEV) return std::nullopt;
    const size_t length = rest.find('/', rest.starts_with("./") ? 2 : 0);
    const std::string part = length == 0 ? "/" : rest.substr(0, length);
    rest.erase(0, rest.find_first_not_of('/', length));
    // A link in /proc leads straight to its file.
    Descriptor next = open_path(*place, part, status->id().first == files.proc);
    const std::optional<FileStatus> found = status_of(files, *next);
    if (found && found->type() == S_IFLNK) {
      if (++links > kLinksMax) return std::nullopt;
      rest = read_link(path_of(place) + "/" + part) + (rest.empty() ? "" : "/" + rest);
    } else {
      place = std::move(next), status = found;
    }
  }
  return status;
}

std::string_view without_final_slashes(std::string_view path) { return path.substr(0, path.find_last_not_of('/') + 1); }

}  // namespace

FileId FileStatus::id() const { return {makedev(real.stx_dev_major, real.stx_dev_minor), real.stx_ino}; }

FileName FileName::parent() const { return {directory, path.substr(0, without_final_slashes(path).rfind('/') + 1)}; }

std::string FileName::last_part() const {
  const std::string_view whole = without_final_slashes(path);
  return std::string(whole.substr(whole.rfind('/') + 1));
}

void note_mounts(Files& files) {
  for (const std::string& line : split(read_file("/proc/self/mountinfo"), '\n')) {
    unsigned minor;
    if (std::sscanf(line.c_str(), "%*u %*u 0:%u", &minor) != 1 || files.disks.contains(makedev(0, minor))) continue;
    const bool is_disk = files.may_have_disks && line.find(" - fuse") != std::string::npos;
    files.disks[makedev(0, minor)] = is_disk ? ++files.disk_count : 0;
  }
}

std::optional<FileStatus> status_of(Files& files, int directory, const std::string& path, int flags) {
  FileStatus file;
  flags |= AT_EMPTY_PATH | AT_STATX_DONT_SYNC;
  if (statx(directory, path.c_str(), flags, STATX_BASIC_STATS | STATX_BTIME, &file.real) < 0) return std::nullopt;
  if (files.may_have_disks && file.real.stx_dev_major == 0) {
    if (!files.disks.contains(file.id().first)) note_mounts(files);
    file.is_on_disk = files.disks[file.id().first] != 0;
  }
  return file;
}

std::optional<FileStatus> look_up(Files& files, const Thread& thread, const FileName& name) {
  if (name.path.empty() && name.directory != AT_FDCWD) {
    auto& [id, directory] = thread.descriptors;
    if (std::exchange(id, thread.id) != thread.id)
      directory = open_path(AT_FDCWD, "/proc/" + std::to_string(id) + "/fd", true);
    return status_of(files, *directory, std::to_string(name.directory));
  }
  if (files.may_have_disks && !name.path.empty()) {
    const auto [start, rest] = start_of(files, thread, name);
    return walk(files, start, rest, name.follows_link);
  }
  const int flags = name.follows_link || name.path.empty() ? 0 : AT_SYMLINK_NOFOLLOW;
  return status_of(files, AT_FDCWD, path_for_supervisor(files, thread, name), flags);
}

Descriptor open_if_cached(const Files& files, const Thread& thread, const FileName& name) {
  const auto [start, rest] = start_of(files, thread, name);
  return open_path(*open_path(AT_FDCWD, start, true), rest, true, kOnlyCached);
}

std::string path_for_supervisor(const Files& files, const Thread& thread, const FileName& name) {
  const auto [start, rest] = start_of(files, thread, name);
  return rest.empty() ? start : start + "/" + rest;
}

std::string read_path(const Thread& thread, uint64_t address) {
  constexpr size_t kPiece = 512;  // a piece never reaches into the next page, which may be mapped from a disk
  std::string path;
  while (address != 0 && path.size() < PATH_MAX) {
    const std::string piece = thread.read_bytes(address + path.size(), kPiece - (address + path.size()) % kPiece);
    path += piece.c_str();
    if (piece.empty() || piece.find('\0') != std::string::npos) break;
  }
  return path;
}

std::vector<std::string> names_in(const std::string& directory) {
  std::vector<std::string> names;
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(opendir(directory.c_str()), closedir);
  while (const dirent* entry = stream ? readdir(stream.get()) : nullptr) {
    if (const std::string_view name = entry->d_name; name != "." && name != "..") names.emplace_back(name);
  }
  return names;
}

}  // namespace gong
