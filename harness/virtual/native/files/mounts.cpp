// The file systems that the run mounts: gong's disks, and the overlays and the memory file systems of containers.
//
// The kernel gives a new file system any device number that is free on the machine, possibly that of an earlier one.
// Programs therefore see a number that depends only on the seed and on the mount point.
#include <sys/mount.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <cstdio>

#include "calls.hpp"

namespace gong {
namespace {

// A line of /proc/ID/mountinfo.
struct Mount {
  dev_t device;
  std::string root;   // the directory of the file system that is mounted
  std::string point;  // where it is mounted
  std::string type;
};

// The kernel writes a space as \040.
std::string unescaped(std::string text) {
  for (size_t at = 0; (at = text.find('\\', at)) != text.npos; ++at) {
    text.replace(at, 4, 1, static_cast<char>(std::strtol(text.substr(at + 1, 3).c_str(), nullptr, 8)));
  }
  return text;
}

// Returns the mounts, from the oldest to the newest. The root directory is "" in their paths.
std::vector<Mount> parse_mounts(const std::string& mountinfo) {
  const auto path = [](const std::string& field) { return field == "/" ? "" : unescaped(field); };
  std::vector<Mount> mounts;
  for (const std::string& line : split(mountinfo, '\n')) {
    const std::vector<std::string> fields = split(line, ' ');
    const auto hyphen = std::ranges::find(fields, "-");
    unsigned major, minor;
    if (fields.end() - hyphen < 2 || std::sscanf(line.c_str(), "%*u %*u %u:%u", &major, &minor) != 2) continue;
    mounts.push_back({makedev(major, minor), path(fields[3]), path(fields[4]), hyphen[1]});
  }
  return mounts;
}

bool is_below(const std::string& path, const std::string& directory) {
  return (path + "/").starts_with(directory + "/");
}

// Returns the paths of the lower layers in the options of an overlay.
std::vector<std::string> lower_layers(Files& files, const Thread& thread, const std::string& options) {
  constexpr std::string_view kOption = "lowerdir=";
  std::vector<std::string> layers;
  for (const std::string& option : split(options, ',')) {
    if (!option.starts_with(kOption)) continue;
    for (const std::string& layer : split(option.substr(kOption.size()), ':')) {
      layers.push_back(read_link(path_of(open_named_file(files, thread, {AT_FDCWD, layer}))));
    }
  }
  return layers;
}

void add_file_system(World& world, const Mount& mount, std::vector<std::string> layers = {}) {
  Files& files = world.files;
  const dev_t device = mount.device;
  const std::string& type = mount.type;
  files.records.erase(files.records.lower_bound({device, 0}), files.records.lower_bound({device + 1, 0}));
  files.volumes.erase(device);
  files.procs.erase(device);
  if (type == "proc") files.procs.insert(device);
  files.disks[device] = type.starts_with("fuse") ? ++files.disk_count : 0;
  if (type != "overlay" && type != "tmpfs" && type != "ramfs") return;
  constexpr unsigned kUnusedMajors = 0x800, kMinors = 1 << 20;
  const uint64_t number = world.stream("mount " + mount.point).next();
  files.volumes[device] = {makedev(kUnusedMajors + (number >> 53), number % kMinors), std::move(layers)};
}

Action on_mount(World& world, Thread& thread) {
  constexpr uint64_t kChanges = MS_BIND | MS_REMOUNT | MS_MOVE | MS_SHARED | MS_PRIVATE | MS_SLAVE | MS_UNBINDABLE;
  const std::string type = read_path(thread, thread.call[arg::mount::kType]);
  const uint64_t flags = thread.call[arg::mount::kFlags] &
                         ((thread.call[arg::mount::kFlags] & MS_MGC_MSK) == MS_MGC_VAL ? ~MS_MGC_MSK : ~0ULL);
  if (!type.starts_with("fuse")) world.files.may_have_other_root = true;
  if (flags & kChanges) return proceed();
  return attempt({}, [&world, &thread, type](long result) {
    if (result != 0) return result;
    const std::vector<Mount> mounts = parse_mounts(thread.proc("mountinfo"));
    if (mounts.empty() || mounts.back().type != type) return result;
    add_file_system(world, mounts.back(),
                    lower_layers(world.files, thread, read_path(thread, thread.call[arg::mount::kOptions])));
    return result;
  });
}

Action on_fsopen(World&, Thread& thread) {
  thread.file_system_type = read_path(thread, thread.call[arg::fsopen::kType]);
  return proceed();
}

Action on_fsmount(World& world, Thread& thread) {
  return attempt({}, [&world, &thread](long result) {
    const auto root = result < 0 ? std::nullopt : look_up(world.files, thread, {static_cast<int>(result)});
    if (root) add_file_system(world, {root->id().first, "", "", thread.file_system_type});
    return result;
  });
}

Action on_new_root(World& world, Thread&) {
  world.files.may_have_other_root = true;
  return proceed();
}

}  // namespace

std::vector<CallType> mount_calls() {
  return {
      CALL(mount, on_mount, Cost::kFree),         CALL(fsopen, on_fsopen, Cost::kFree),
      CALL(fsmount, on_fsmount, Cost::kFree),     CALL(chroot, on_new_root, Cost::kFree),
      CALL(pivot_root, on_new_root, Cost::kFree),
  };
}

void note_mounts(Files& files) {
  for (const Mount& mount : parse_mounts(read_file("/proc/self/mountinfo"))) {
    if (major(mount.device) != 0 || files.disks.contains(mount.device)) continue;
    files.disks[mount.device] = files.may_have_disks && mount.type.starts_with("fuse") ? ++files.disk_count : 0;
  }
}

std::vector<std::string> machine_paths(const Files& files, const Thread& thread, std::vector<std::string> paths) {
  if (!files.may_have_other_root) return paths;
  if (read_link("/proc/" + std::to_string(thread.id) + "/ns/mnt") == read_link("/proc/self/ns/mnt")) return paths;
  const std::vector<Mount> theirs = parse_mounts(thread.proc("mountinfo"));
  const std::vector<Mount> ours = parse_mounts(read_file("/proc/self/mountinfo"));
  std::vector<std::string> found;
  for (const std::string& path : paths) {
    const Mount* mount = nullptr;
    for (const Mount& each : theirs) {
      if (is_below(path, each.point) && (!mount || each.point.size() >= mount->point.size())) mount = &each;
    }
    if (mount == nullptr) continue;
    const std::string inner = mount->root + path.substr(mount->point.size());
    if (files.volumes.contains(mount->device)) {
      if (mount->point.empty()) continue;  // the image
      for (const std::string& layer : files.volumes.at(mount->device).layers) found.push_back(layer + inner);
      continue;
    }
    const auto own = std::ranges::find_if(
        ours, [&](const Mount& each) { return each.device == mount->device && is_below(inner, each.root); });
    if (own != ours.end()) found.push_back(own->point + inner.substr(own->root.size()));
  }
  return found;
}

}  // namespace gong
