// Makes the overlays of containers and of the user's files behave like ordinary file systems.
#include <sys/vfs.h>
#include <sys/xattr.h>

#include <csignal>
#include <cstdio>

#include "world.hpp"

namespace gong {
namespace {

// Any signal makes an overlay abandon a copy, and the watchdog's would come before that of a large file has ended.
class WithoutSignals {
 public:
  WithoutSignals() {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before_);
  }
  ~WithoutSignals() { sigprocmask(SIG_SETMASK, &before_, nullptr); }

 private:
  sigset_t before_;
};

bool is_on_overlay(const Descriptor& file) {
  constexpr long kOverlay = 0x794c7630;
  struct statfs system;
  return fstatfs(*file, &system) == 0 && system.f_type == kOverlay;
}

void copy_attributes(const std::string& from, const std::string& to) {
  static char names[1 << 16], value[1 << 16];
  const ssize_t length = listxattr(from.c_str(), names, sizeof names);
  for (const char* name = names; name < names + length; name += std::strlen(name) + 1) {
    if (const ssize_t size = getxattr(from.c_str(), name, value, sizeof value); size >= 0)
      setxattr(to.c_str(), name, value, size, 0);
  }
}

// Replaces a directory by a new one with the same entries, which then exists only in the upper layer.
bool recreate_directory(Files& files, const Descriptor& parent, const std::string& name) {
  constexpr char kNew[] = ".gong-renamed";
  constexpr int kFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  const Descriptor old(openat(*parent, name.c_str(), kFlags));
  const std::optional<FileStatus> status = old ? status_of(files, *old) : std::nullopt;
  if (!status || mkdirat(*parent, kNew, 0700) < 0) return false;
  const Descriptor fresh(openat(*parent, kNew, kFlags));
  const auto move = [](const Descriptor& from, const Descriptor& to, const std::string& entry) {
    return renameat(*from, entry.c_str(), *to, entry.c_str()) == 0;
  };
  for (const std::string& entry : names_in(path_of(old))) {
    if (!move(old, fresh, entry) && errno == EXDEV && recreate_directory(files, old, entry)) move(old, fresh, entry);
  }
  std::ignore = fchown(*fresh, status->real.stx_uid, status->real.stx_gid);  // only root can keep another owner
  fchmod(*fresh, status->real.stx_mode & ~S_IFMT);
  copy_attributes(path_of(old), path_of(fresh));
  if (renameat(*parent, kNew, *parent, name.c_str()) < 0) {  // an entry has stayed behind
    for (const std::string& entry : names_in(path_of(fresh))) move(fresh, old, entry);
    unlinkat(*parent, kNew, AT_REMOVEDIR);
    return false;
  }
  if (auto record = files.records.extract(status->id())) {
    const FileStatus replacement = status_of(files, *fresh).value_or(*status);
    record.mapped().real_birth = replacement.real.stx_btime;
    files.records.insert_or_assign(replacement.id(), std::move(record.mapped()));
  }
  return true;
}

}  // namespace

void copy_up(World& world, const Thread& thread, const FileName& name) {
  const std::optional<FileStatus> file = look_up(world.files, thread, name);
  if (!file || file->is_on_disk || file->type() != S_IFREG) return;
  if (const FileRecord* record = find_record(world.files, *file); record && record->was_written) return;
  const Descriptor place = open_named_file(world.files, thread, name);
  if (!is_on_overlay(place)) return;
  const WithoutSignals undisturbed;
  const Descriptor copy(open(path_of(place).c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC));
  if (!copy && errno == ETXTBSY) {  // a running program cannot be opened for writing, but may get another owner
    const timespec unchanged[] = {{file->real.stx_atime.tv_sec, file->real.stx_atime.tv_nsec}, {0, UTIME_OMIT}};
    utimensat(AT_FDCWD, path_of(place).c_str(), unchanged, 0);
  }
}

bool make_renamable(World& world, const Thread& thread, const FileName& from, const FileName& to) {
  Files& files = world.files;
  const std::optional<FileStatus> file = look_up(files, thread, from), target = look_up(files, thread, to.parent());
  if (!file || !target || file->is_on_disk || file->type() != S_IFDIR || file->id().first != target->id().first)
    return false;
  const Descriptor parent = open_named_file(files, thread, from.parent());
  const WithoutSignals undisturbed;
  return is_on_overlay(parent) && recreate_directory(files, parent, from.last_part());
}

}  // namespace gong
