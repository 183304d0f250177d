// The private /tmp.
//
// Runs use the same process IDs and random names, so their temporary files would collide. Each run therefore gets its
// own /tmp. What is already there may be the user's programs or files, so each entry is mounted over a placeholder. The
// kernel neither removes a mount point nor renames between mounts, so the supervisor does that for the programs. The
// machine's /tmp keeps its entries, and a replay finds them again.
#include <ftw.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>

#include <algorithm>
#include <cstdio>
#include <tuple>

#include "world.hpp"

namespace gong {
namespace {

constexpr char kStorage[] = ".tmp";  // in the run directory, so that both are on one file system

struct TemporaryMounts {
  Descriptor machine_tmp, run_directory;
  int own_mount = 0;  // the ID of the mount at /tmp
  // Each of gong's mount points, with a path that reaches the same file through the machine's own mount.
  std::map<std::string, std::string> sources;
} temporary_mounts;

int mount_at_tmp() {
  const Descriptor place(open("/tmp", O_PATH | O_CLOEXEC));
  const std::string about = read_file("/proc/self/fdinfo/" + std::to_string(*place));
  return std::atoi(about.c_str() + about.find("mnt_id:") + std::strlen("mnt_id:"));
}

// Returns whether a directory holds nothing, apart from files that are named like process IDs.
bool is_for_process_files(const std::string& path) {
  return access(path.c_str(), R_OK) == 0 && std::ranges::all_of(names_in(path), [&](const std::string& name) {
           return name.find_first_not_of("0123456789") == name.npos &&
                  access((path + "/" + name + "/").c_str(), F_OK) < 0;
         });
}

bool share_entry(const std::string& source, const std::string& target) {
  if (mount(source.c_str(), target.c_str(), nullptr, MS_BIND | MS_REC, nullptr) < 0) return false;
  temporary_mounts.sources[target] = source;
  return true;
}

// Uncovers the placeholder of a shared entry, and returns the machine's file. Returns "" for any other path.
std::string unshare_entry(const std::string& path) {
  if (!path.starts_with("/tmp/") || !temporary_mounts.sources.contains(path)) return "";
  check(umount2(path.c_str(), MNT_DETACH), "unmount " + path);
  return temporary_mounts.sources.extract(path).mapped();
}

void add_entry(const std::string& name) {
  const std::string source = path_of(temporary_mounts.machine_tmp) + "/" + name, target = "/tmp/" + name;
  struct stat status;
  // Java creates this directory if it is missing, so a replay would depend on whether Java has run on the machine.
  if (name.starts_with("hsperfdata_") || lstat(source.c_str(), &status) < 0) return;
  const mode_t mode = status.st_mode;
  check(S_ISLNK(mode)   ? symlink(read_link(source).c_str(), target.c_str())
        : S_ISDIR(mode) ? mkdir(target.c_str(), 0)
                        : mknod(target.c_str(), S_ISSOCK(mode) || S_ISFIFO(mode) ? mode : S_IFREG, 0),
        "create " + target);
  std::ignore = lchown(target.c_str(), status.st_uid, status.st_gid);  // only root can keep another owner
  if (S_ISLNK(mode)) return;
  check(chmod(target.c_str(), mode & ~S_ISUID), "create " + target);
  if (S_ISDIR(mode) && is_for_process_files(source)) return;
  if (!share_entry(source, target)) remove(target.c_str());  // another process has removed it in the meantime
}

// Returns false if the run directory cannot hold sockets, like a folder that a virtual machine shares with its host.
bool store_in_run_directory() {
  const std::string closed = path_of(temporary_mounts.run_directory) + "/" + kStorage;  // to the machine's other users
  const std::string storage = closed + "/tmp", trial = storage + "/socket";
  for (const std::string& path : {closed, storage})
    check(mkdir(path.c_str(), 0700), "create .tmp in the run directory");
  return chmod(storage.c_str(), 01777) == 0 && mknod(trial.c_str(), S_IFSOCK, 0) == 0 && unlink(trial.c_str()) == 0 &&
         share_entry(storage, "/tmp");
}

// A directory entry that a thread names.
struct Location {
  std::string path;  // as the run sees it
  std::string name;
  Descriptor directory;  // through the machine's own mount
};

std::optional<Location> locate(World& world, const Thread& thread, const FileName& name) {
  const std::optional<FileStatus> root = look_up(world.files, thread, {AT_FDCWD, "/"});
  if (!root || root->id() != status_of(world.files, AT_FDCWD, "/")->id()) return std::nullopt;  // it is in a container
  // A run of a Compose file covers /tmp with a view, and must not get the machine's files back.
  if (!temporary_mounts.machine_tmp || mount_at_tmp() != temporary_mounts.own_mount) return std::nullopt;
  const std::optional<FileStatus> parent = look_up(world.files, thread, name.parent());
  if (!parent || parent->is_on_disk) return std::nullopt;
  Descriptor directory = open_named_file(world.files, thread, name.parent());
  const std::string path = read_link(path_of(directory)) + "/";
  for (const auto& [point, source] : temporary_mounts.sources) {
    if (!path.starts_with(point + "/")) continue;
    Descriptor candidate(open((source + path.substr(point.size())).c_str(), O_PATH));
    const std::optional<FileStatus> found = status_of(world.files, *candidate);
    if (found && found->id() == parent->id()) directory = std::move(candidate);
  }
  return Location{path + name.last_part(), name.last_part(), std::move(directory)};
}

// Returns the result of a system call that the supervisor makes as the user and the group of a thread.
long call_as(const Thread& thread, const std::function<int()>& call) {
  const std::string status = thread.proc("status");
  unsigned user = geteuid(), group = getegid();
  std::sscanf(status.c_str() + status.find("\nUid:"), " Uid: %*u %*u %*u %u Gid: %*u %*u %*u %u", &user, &group);
  setfsgid(group), setfsuid(user);
  const long result = call() < 0 ? -errno : 0;
  setfsuid(geteuid()), setfsgid(getegid());
  prctl(PR_SET_PDEATHSIG, SIGKILL);  // a change of the user clears it
  return result;
}

// Gives the placeholder of a regular file the contents of the machine's file.
void fill_placeholder(const std::string& source, const std::string& path) {
  const Descriptor from(check(open(source.c_str(), O_RDONLY), "read " + path));
  const Descriptor to(check(open(path.c_str(), O_WRONLY | O_TRUNC), "copy " + path));
  for (ssize_t size; (size = sendfile(*to, *from, nullptr, 1 << 30)) != 0;)
    check(errno == EINTR ? 0 : size, "copy " + path);
}

bool is_full_shared_directory(const std::string& path) {
  return temporary_mounts.sources.contains(path) && !names_in(path).empty();
}

}  // namespace

void isolate_temporary_files(Descriptor directory, const std::string& mount_point) {
  auto& [machine_tmp, run_directory, own_mount, sources] = temporary_mounts;
  run_directory = std::move(directory);
  if (run_directory) sources[mount_point] = path_of(run_directory);
  machine_tmp = Descriptor(open("/tmp", O_PATH | O_CLOEXEC));
  if (!machine_tmp) return;
  if (!run_directory || !store_in_run_directory()) {
    check(mount("tmpfs", "/tmp", "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777"), "mount /tmp");
  }
  own_mount = mount_at_tmp();
  for (const std::string& name : names_in(path_of(machine_tmp))) add_entry(name);
}

// The shared entries are mounted under /tmp, so this path reaches only their placeholders.
void remove_temporary_files(const Descriptor& directory) {
  if (!directory || fchdir(*directory) < 0) return;
  umount2("/tmp", MNT_DETACH);
  const auto remove_one = [](const char* path, const struct stat*, int, FTW*) { return remove(path), 0; };
  nftw(kStorage, remove_one, /*descriptors=*/64, FTW_DEPTH | FTW_PHYS);
}

bool is_shared_with_machine(const std::string& name) { return temporary_mounts.sources.contains("/tmp/" + name); }

// The kernel has checked the permissions and the type of the placeholder.
long remove_despite_mounts(World& world, const Thread& thread, const FileName& name, long error) {
  const std::optional<Location> location = locate(world, thread, name);
  if (!location) return error;
  if (is_full_shared_directory(location->path)) return -ENOTEMPTY;
  if (unshare_entry(location->path).empty()) return error;
  return remove(location->path.c_str()) < 0 ? -errno : 0;
}

long move_despite_mounts(World& world, const Thread& thread, const FileName& from, const FileName& to,
                         std::optional<unsigned> rename_flags, long error) {
  const std::optional<Location> source = locate(world, thread, from), target = locate(world, thread, to);
  if (!source || !target || from.path.empty()) return error;
  const std::optional<FileStatus> file = look_up(world.files, thread, from);
  if (!file) return -ENOENT;
  if (file->is_on_disk) return error;
  const bool is_exchange = rename_flags.value_or(0) & RENAME_EXCHANGE;
  if (is_exchange && temporary_mounts.sources.contains(target->path)) return error;
  if (rename_flags == 0 && is_full_shared_directory(target->path))
    return file->type() == S_IFDIR ? -ENOTEMPTY : -EISDIR;
  // Within /tmp, the mount moves with its placeholder. Elsewhere, a copy takes its place.
  const bool keeps_mount = rename_flags && target->path == "/tmp/" + target->name;
  if (!keeps_mount && is_full_shared_directory(source->path)) return error;

  const std::string moved = unshare_entry(source->path), replaced = unshare_entry(target->path);
  if (!moved.empty() && !keeps_mount && file->type() == S_IFREG) fill_placeholder(moved, source->path);
  const long result = call_as(thread, [&] {
    const char *old_name = source->name.c_str(), *new_name = target->name.c_str();
    if (rename_flags) return renameat2(*source->directory, old_name, *target->directory, new_name, *rename_flags);
    return linkat(*source->directory, old_name, *target->directory, new_name,
                  from.follows_link ? AT_SYMLINK_FOLLOW : 0);
  });
  if (result < 0 && !replaced.empty()) share_entry(replaced, target->path);
  if (moved.empty()) return result;
  if (result < 0 || keeps_mount) {
    share_entry(moved, result < 0 ? source->path : target->path);
  } else {
    note_creation(world, thread, look_up(world.files, thread, to), look_up(world.files, thread, to.parent()),
                  target->name);
  }
  return result;
}

}  // namespace gong
