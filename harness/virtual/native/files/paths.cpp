// Finds the files that threads name.
//
// The supervisor must not send a request to a file system of the run, whose server cannot respond in the meantime.
// Looking up a name on it would do that, and so would a plain `fstat`, or closing a copy of a descriptor.
#include <dirent.h>
#include <sys/sysmacros.h>

#include <climits>

#include "world.hpp"

namespace gong {
namespace {

// RESOLVE_NO_XDEV, RESOLVE_BENEATH and RESOLVE_CACHED
constexpr uint64_t kWithinOneMount = 0x01, kBeneath = 0x08, kOnlyCached = 0x20;
constexpr int kLinksMax = 40;  // as in the kernel

Descriptor open_path(int directory, const std::string& path, bool follows_link, uint64_t resolve = 0) {
  const uint64_t how[] = {static_cast<uint64_t>(O_PATH | O_CLOEXEC | (follows_link ? 0 : O_NOFOLLOW)), 0, resolve};
  return Descriptor(syscall(SYS_openat2, directory, path.c_str(), how, sizeof how));
}

std::string root_of(const Files& files, const Thread& thread) {
  return files.may_have_other_root ? "/proc/" + std::to_string(thread.id) + "/root" : "/";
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
  return {root_of(files, thread), "." + name.path};
}

// Where a walk along a path has ended.
struct Reached {
  Descriptor file;
  std::optional<FileStatus> status{};
  std::string rest{};  // of the path, if it has entered a disk
};

// Opens one part of a path as the thread would, without following an ordinary link.
Descriptor open_part(Files& files, const Thread& thread, const Reached& from, const std::string& part, bool follows) {
  if (part == "/") return open_path(AT_FDCWD, root_of(files, thread), true);
  if (part == "..") {
    const std::optional<FileStatus> root = status_of(files, AT_FDCWD, root_of(files, thread));
    if (root && root->id() == from.status->id()) return open_path(*from.file, ".", true);
  }
  if (!files.procs.contains(from.status->id().first)) return open_path(*from.file, part, false);
  if (follows && (part == "self" || part == "thread-self"))
    return open_path(AT_FDCWD, "/proc/" + std::to_string(thread.id), true);
  // A link in /proc leads straight to its file, except one through "self", which the supervisor lacks in a container.
  Descriptor file = open_path(*from.file, part, follows);
  return file ? std::move(file) : open_path(*from.file, part, false);
}

// Follows a path one mount at a time, and stops where it enters a disk. The kernel would resolve an absolute link in
// the supervisor's root, and "self" in /proc to the supervisor, so the walk takes those steps itself.
Reached walk(Files& files, const Thread& thread, const FileName& name) {
  auto [start, rest] = start_of(files, thread, name);
  const bool follows_link = name.follows_link || rest.ends_with('/');
  Reached place{open_path(AT_FDCWD, start, true)};
  place.status = status_of(files, *place.file);
  for (int links = 0; place.status && !place.status->is_on_disk && !rest.empty();) {
    if (!files.procs.contains(place.status->id().first)) {
      const uint64_t limits = kWithinOneMount | (files.may_have_other_root ? kBeneath : 0);
      Descriptor end = open_path(*place.file, rest, follows_link, limits);
      if (!end && errno != EXDEV && errno != EAGAIN) return {Descriptor()};
      if (const auto status = end ? status_of(files, *end) : std::nullopt) return {std::move(end), status};
    }
    if (rest.starts_with("./")) rest.erase(0, rest.find_first_not_of('/', 1));
    const size_t length = rest.find('/');
    const std::string part = length == 0 ? "/" : rest.substr(0, length);
    rest.erase(0, rest.find_first_not_of('/', length));
    if (part.empty()) break;
    const bool follows = follows_link || !rest.empty();
    Reached next{open_part(files, thread, place, part, follows)};
    next.status = status_of(files, *next.file);
    if (follows && next.status && next.status->type() == S_IFLNK) {
      if (++links > kLinksMax) return {Descriptor()};
      rest = read_link(path_of(place.file) + "/" + part) + (rest.empty() ? "" : "/" + rest);
    } else {
      place = std::move(next);
    }
  }
  place.rest = rest;
  return place;
}

std::string_view without_final_slashes(std::string_view path) { return path.substr(0, path.find_last_not_of('/') + 1); }

}  // namespace

FileId FileStatus::id() const { return {makedev(real.stx_dev_major, real.stx_dev_minor), real.stx_ino}; }

FileName FileName::parent() const { return {directory, path.substr(0, without_final_slashes(path).rfind('/') + 1)}; }

std::string FileName::last_part() const {
  const std::string_view whole = without_final_slashes(path);
  return std::string(whole.substr(whole.rfind('/') + 1));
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
  if (files.may_have_disks || files.may_have_other_root) return walk(files, thread, name).status;
  const auto [start, rest] = start_of(files, thread, name);
  if (rest.empty()) return status_of(files, AT_FDCWD, start);
  return status_of(files, AT_FDCWD, start + "/" + rest, name.follows_link ? 0 : AT_SYMLINK_NOFOLLOW);
}

Descriptor open_named_file(Files& files, const Thread& thread, const FileName& name) {
  Reached place = walk(files, thread, name);
  if (!place.status || place.rest.empty()) return std::move(place.file);
  return open_path(*place.file, place.rest, name.follows_link, kOnlyCached);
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
