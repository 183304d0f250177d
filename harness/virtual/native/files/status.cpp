// What programs see of files: virtual times, and inode numbers from the seed.
//
// The kernel stamps files with the real time, and has no call that sets all of their times. The supervisor therefore
// keeps its own record of each file that the run changes, and rewrites the results of `stat`.
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>

#include <algorithm>

#include "calls.hpp"

namespace gong {
namespace {

constexpr long kBlockBytes = 4096, kSectorBytes = 512;

// The kernel numbers its own devices of this kind upwards from zero.
enum ShownDevice { kRunVolume = 0xf0000, kSharedMemoryVolume, kUnnamedVolume, kDiskVolumes };

// A number of 53 bits is exact in JavaScript too, and two files are unlikely to get the same one.
ino_t inode_number(uint64_t parent, std::string_view name) { return digest_of(name, parent) >> 11; }

timespec file_time(const World& world) { return to_timespec(world.clock->now + world.clock->wall_offset); }

FileRecord& add_record(Files& files, const FileStatus& file, timespec time) {
  return files.records[file.id()] = {file.real.stx_btime, file.id(), time, time, time, time};
}

void add_first_file(World& world, const std::string& path, ShownDevice volume, bool takes_steps) {
  const auto file = status_of(world.files, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW);
  if (!file || find_record(world.files, *file)) return;
  FileRecord& record = add_record(world.files, *file, to_timespec(world.epoch));
  record.shown = {makedev(0, volume), inode_number(world.files.seed, path)};
  record.is_private = true;
  record.takes_steps = takes_steps;
  if (takes_steps || file->type() != S_IFDIR) return;
  for (const std::string& name : names_in(path)) add_first_file(world, path + "/" + name, volume, false);
}

// Returns whether the kernel makes up the files of this device, and their times, while the run goes on.
bool is_made_up(const Files& files, dev_t device) {
  return files.procs.contains(device) || device == files.sysfs || device == files.terminals || device == files.sockets;
}

timespec from_statx(const struct statx_timestamp& time) { return {time.tv_sec, time.tv_nsec}; }

// An image decides only the time of modification. The rest depends on when and where it was unpacked.
FileRecord& add_file_of_image(World& world, const FileStatus& file, ino_t number) {
  Files& files = world.files;
  const timespec modified = from_statx(file.real.stx_mtime), &start = files.real_start;
  const bool is_new = std::tie(modified.tv_sec, modified.tv_nsec) >= std::tie(start.tv_sec, start.tv_nsec);
  FileRecord& record = add_record(files, file, is_new ? to_timespec(world.epoch) : modified);
  record.shown = {files.volumes.at(file.id().first).shown, number};
  record.is_private = record.is_of_image = true;
  return record;
}

// Returns the record of a file. A pipe, a memory file or a file of an image gets one when it is first needed.
FileRecord* record_of(World& world, const FileStatus& file) {
  Files& files = world.files;
  if (FileRecord* record = find_record(files, file)) return record;
  if (const auto found = files.volumes.find(file.id().first); found != files.volumes.end()) {
    Volume& volume = found->second;
    return &add_file_of_image(world, file, inode_number(volume.shown, std::to_string(++volume.files_seen)));
  }
  if (file.id().first != files.pipes && file.id().first != files.memory_files) return nullptr;
  FileRecord& record = add_record(files, file, file_time(world));
  record.shown = {makedev(0, kUnnamedVolume), ++files.unnamed_files};
  return &record;
}

// Changes a status that the kernel has returned, and the time of birth that belongs to it.
void rewrite_status(const World& world, struct stat& status, timespec& born, std::optional<Owner> owner) {
  const Files& files = world.files;
  if (owner) status.st_uid = owner->user, status.st_gid = owner->group;
  if (const auto disk = files.disks.find(status.st_dev); disk != files.disks.end() && disk->second != 0) {
    status.st_dev = makedev(0, kDiskVolumes + disk->second);
  } else if (is_made_up(files, status.st_dev)) {
    born = status.st_atim = status.st_mtim = status.st_ctim = to_timespec(world.epoch);
  } else if (const auto found = files.records.find({status.st_dev, status.st_ino}); found != files.records.end()) {
    const FileRecord& record = found->second;
    std::tie(status.st_dev, status.st_ino) = record.shown;
    born = record.born;
    status.st_atim = record.accessed, status.st_mtim = record.modified, status.st_ctim = record.changed;
    if (!record.is_private) return;
    // Images share the files of a layer through hard links, so the real number depends on the cache.
    if (record.is_of_image && !record.was_changed && S_ISREG(status.st_mode)) status.st_nlink = 1;
    // These depend on the kind of file system, and on when it allocates space.
    status.st_blksize = kBlockBytes;
    if (S_ISDIR(status.st_mode)) status.st_size = kBlockBytes;
    const long sectors =
        (status.st_size / kBlockBytes + (status.st_size % kBlockBytes != 0)) * (kBlockBytes / kSectorBytes);
    status.st_blocks = S_ISDIR(status.st_mode) ? sectors : std::min(status.st_blocks, sectors);
  }
}

void rewrite_status(const World& world, struct statx& extended, std::optional<Owner> owner) {
  struct stat status{};
  timespec born;
  const std::pair<struct statx_timestamp&, timespec&> times[] = {{extended.stx_btime, born},
                                                                 {extended.stx_atime, status.st_atim},
                                                                 {extended.stx_mtime, status.st_mtim},
                                                                 {extended.stx_ctime, status.st_ctim}};
  auto ours = std::tie(status.st_ino, status.st_mode, status.st_size, status.st_blocks, status.st_blksize,
                       status.st_uid, status.st_gid, status.st_nlink);
  auto theirs = std::tie(extended.stx_ino, extended.stx_mode, extended.stx_size, extended.stx_blocks,
                         extended.stx_blksize, extended.stx_uid, extended.stx_gid, extended.stx_nlink);
  ours = theirs;
  status.st_dev = makedev(extended.stx_dev_major, extended.stx_dev_minor);
  for (const auto& [stamp, time] : times) time = from_statx(stamp);
  rewrite_status(world, status, born, owner);
  theirs = ours;
  extended.stx_dev_major = major(status.st_dev), extended.stx_dev_minor = minor(status.st_dev);
  for (const auto& [stamp, time] : times) stamp.tv_sec = time.tv_sec, stamp.tv_nsec = time.tv_nsec;
}

}  // namespace

void note_first_files(World& world, const std::string& mount_point) {
  Files& files = world.files;
  files.seed = world.stream("files").next();
  clock_gettime(CLOCK_REALTIME_COARSE, &files.real_start);
  note_mounts(files);
  const auto device_of = [&](int descriptor) {
    return status_of(files, *Descriptor(descriptor)).value_or(FileStatus{}).id().first;
  };
  int ends[2];
  check(pipe(ends), "create a pipe");
  for (int end : ends) files.pipes = device_of(end);
  files.sockets = device_of(socket(AF_UNIX, SOCK_STREAM, 0));
  files.memory_files = device_of(memfd_create("", 0));
  files.procs.insert(device_of(open("/proc", O_PATH)));
  files.sysfs = device_of(open("/sys/kernel", O_PATH));
  files.terminals = device_of(open("/dev/pts/ptmx", O_PATH));

  add_first_file(world, "/dev/shm", kSharedMemoryVolume, true);
  add_first_file(world, "/tmp", kRunVolume, true);
  for (const std::string& name : names_in("/tmp")) {
    if (!is_shared_with_machine(name)) add_first_file(world, "/tmp/" + name, kRunVolume, !is_cache(name));
  }
  // Python lists a directory again if its time has changed, as it does when `runs` is created or an output is saved.
  for (const std::string& path : {std::string("."), files.listings.test_directory}) {
    FileRecord* record =
        files.listings.file ? note_change(world, status_of(files, AT_FDCWD, path), Change::kNone) : nullptr;
    if (record == nullptr) continue;
    record->is_beside_test = true;
    record->accessed = record->modified = record->changed = to_timespec(world.epoch);
  }
  if (mount_point.empty()) return;
  add_first_file(world, mount_point, kRunVolume, true);
  // gong's inputs differ between a run and its branches, whose schedules must begin alike.
  for (const std::string& name : names_in(mount_point))
    add_first_file(world, mount_point + "/" + name, kRunVolume, false);
}

bool is_cache(std::string_view name) { return name == "__pycache__"; }

FileRecord* find_record(Files& files, const FileStatus& file) {
  const auto found = files.records.find(file.id());
  if (found == files.records.end()) return nullptr;
  const auto &known = found->second.real_birth, &real = file.real.stx_btime;
  // An overlay copies a file of the image before its first change, and the copy keeps the inode number.
  if (found->second.is_of_image || (known.tv_sec == real.tv_sec && known.tv_nsec == real.tv_nsec))
    return &found->second;
  files.records.erase(found);
  return nullptr;
}

FileRecord* note_change(World& world, const std::optional<FileStatus>& file, Change change) {
  if (!file || file->is_on_disk || is_made_up(world.files, file->id().first)) return nullptr;
  FileRecord* record = record_of(world, *file);
  if (record == nullptr) {
    record = &add_record(world.files, *file, from_statx(file->real.stx_mtime));
    record->born = from_statx(file->real.stx_btime);
    record->accessed = from_statx(file->real.stx_atime);
    record->changed = from_statx(file->real.stx_ctime);
  }
  if (change == Change::kNone) return record;
  record->was_changed = true;
  record->changed = file_time(world);
  if (change != Change::kContents) return record;
  record->modified = record->changed;
  if (record->is_of_image) record->takes_steps = true;
  return record;
}

FileRecord* note_creation(World& world, const Thread& thread, const std::optional<FileStatus>& file,
                          const std::optional<FileStatus>& parent, std::string_view name) {
  if (!file || file->is_on_disk || !parent) return nullptr;
  FileRecord* directory = name.empty() ? record_of(world, *parent) : note_change(world, parent, Change::kContents);
  FileRecord& record = add_record(world.files, *file, file_time(world));
  record.was_changed = true;
  if (directory != nullptr && directory->may_change_outside()) directory->changed_entries.emplace(name);
  if (thread.pretended) record.owner = thread.pretended->owner();
  if (directory != nullptr && directory->is_private) {
    const bool is_counted = !is_cache(name) && !thread.process->is_setting_up;
    const std::string unique = is_counted ? std::to_string(++directory->children) : "/" + std::string(name);
    record.shown = {directory->shown.first, inode_number(directory->shown.second, unique)};
    record.is_private = true;
    record.takes_steps = directory->takes_steps && !is_cache(name);
  }
  return &record;
}

Action on_stat(World& world, Thread& thread) {
  const Call& call = thread.call;
  const std::optional<FileStatus>& file = named_file(world, thread);
  if (!file) return proceed();
  // A directory keeps its times when another process changes it, as it keeps its entries.
  if (file->type() == S_IFDIR) note_change(world, file, Change::kNone);
  const bool is_rewritten = file->is_on_disk || is_made_up(world.files, file->id().first) || record_of(world, *file);
  std::optional<Owner> owner;
  if (thread.pretended) owner = pretended_owner(world, thread, *file);
  if (!is_rewritten && !owner) return proceed();
  const long number = call.type->number;
  const uint64_t address = call[number == SYS_statx        ? arg::statx::kStatus
                                : number == SYS_newfstatat ? arg::newfstatat::kStatus
                                                           : arg::stat::kStatus];
  // A descriptor needs no check of permissions, so the supervisor can respond itself, which saves a stop.
  const bool is_fstat =
      number == SYS_fstat || (number == SYS_newfstatat && call.integer(arg::newfstatat::kFlags) == AT_EMPTY_PATH);
  if (struct stat status; is_fstat && call.names[0].path.empty() && !file->is_on_disk &&
                          fstat(*thread.process->copy_descriptor(call.integer(arg::kDescriptor)), &status) == 0) {
    timespec born;
    rewrite_status(world, status, born, owner);
    return respond(thread.write(address, status));
  }
  return attempt({}, [&world, &thread, number, address, owner](long result) {
    if (result != 0) return result;
    if (number == SYS_statx) {
      auto status = thread.read<struct statx>(address);
      if (status) rewrite_status(world, *status, owner);
      return status ? thread.write(address, *status) : result;
    }
    auto status = thread.read<struct stat>(address);
    if (timespec born; status) rewrite_status(world, *status, born, owner);
    return status ? thread.write(address, *status) : result;
  });
}

ino_t shown_inode(World& world, const Descriptor& directory, const FileStatus& status, const DirectoryEntry& entry) {
  Files& files = world.files;
  const dev_t device = status.id().first;
  if (!files.volumes.contains(device)) {
    const auto known = files.records.find({device, entry.number});
    return known == files.records.end() ? entry.number : known->second.shown.second;
  }
  // An overlay may list a file with another number than `stat` returns.
  const ino_t number = inode_number(record_of(world, status)->shown.second, "/" + entry.name);
  const auto file = status_of(files, *directory, entry.name, AT_SYMLINK_NOFOLLOW);
  if (!file || file->id().first != device) return number;
  const FileRecord* known = find_record(files, *file);
  return (known ? *known : add_file_of_image(world, *file, number)).shown.second;
}

}  // namespace gong
