// The supervisor's record of the files that a run has created or changed, and the functions that keep it.
#pragma once

#include <sys/stat.h>

#include <deque>
#include <map>
#include <optional>
#include <set>

#include "namespaces/users.hpp"
#include "system.hpp"

namespace gong {

struct Thread;
struct World;

using FileId = std::pair<dev_t, ino_t>;

// What the kernel says about a file.
struct FileStatus {
  struct statx real{};
  bool is_on_disk = false;  // on a FUSE file system of the run; for a path, `real` is then that of a directory on it

  FileId id() const;
  mode_t type() const { return real.stx_mode & S_IFMT; }
};

using Listing = std::map<std::string, uint8_t>;  // the names in a directory, with their types

// What the programs of the run see of a file.
struct FileRecord {
  struct statx_timestamp real_birth{};  // tells the file from an earlier one with the same inode number
  FileId shown{};
  timespec born{}, accessed{}, modified{}, changed{};
  bool is_private = false;       // it is in a directory that only this run uses
  bool takes_steps = false;      // other threads may run before each call on it
  bool was_written = false;      // the run has opened it for writing
  bool is_of_image = false;      // it was on a `Volume` when that was mounted
  std::optional<Owner> owner{};  // as pretended users see it
  uint64_t children = 0;         // the number of files that the run has created in this directory
  bool was_changed = false;      // by the run
  // These concern a directory whose entries other processes can change.
  bool is_beside_test = false;              // it is the working directory of the run, or holds the test
  std::optional<Listing> listing{};         // from when the run first listed it
  std::set<std::string> changed_entries{};  // by the run

  bool may_change_outside() const { return !is_private || is_of_image; }  // an overlay may show the user's project
};

// A file as a system call names it.
struct FileName {
  int directory = AT_FDCWD;  // or the descriptor of the file itself, if the path is empty
  std::string path{};
  bool follows_link = true;

  FileName parent() const;
  std::string last_part() const;
};

struct DirectoryEntry {
  off_t position;
  std::string name;
  ino_t number;
  uint8_t type;
  auto operator<=>(const DirectoryEntry&) const = default;
};

// An overlay or a memory file system that the run has mounted. Only this run can change it.
struct Volume {
  dev_t shown;
  std::vector<std::string> layers{};  // the lower directories of an overlay
  uint64_t files_seen = 0;
};

// The first listing of each directory, by the name of the node and the path.
struct Listings {
  Descriptor file;  // is invalid unless the listings are stored
  std::set<std::string> written;
  std::map<std::string, Listing> earlier;  // those of the run that this one replays
  std::string test_directory, test_name;
};

// What a program takes for an inotify descriptor.
struct FileWatcher {
  Descriptor kernel, channel;
  std::map<int, FileId> shared_files{};  // for the watches on files that are not the run's own
  std::deque<std::string> backlog{};
  uint32_t renames = 0;
};

struct Files {
  std::map<FileId, FileRecord> records;
  uint64_t seed = 0;  // decides inode numbers and the order of directory entries
  uint64_t unnamed_files = 0;
  std::pair<FileId, std::vector<DirectoryEntry>> last_listing;
  Listings listings;
  std::set<std::string> uncompiled;       // the Python sources that the nodes have imported without bytecode
  uint64_t uncompiled_bytes = 0;          // their size
  Descriptor used_file;                   // receives the paths that programs name
  std::set<std::string> used_words;       // what it has received
  std::map<ino_t, FileWatcher> watchers;  // by the inode of the program's socket

  std::set<dev_t> procs;  // each PID namespace has its own /proc
  dev_t sysfs = 0, terminals = 0, sockets = 0, pipes = 0, memory_files = 0;
  bool may_have_disks = false;       // a process has opened /dev/fuse
  bool may_have_other_root = false;  // a process has changed its root or its mounts
  std::map<dev_t, int> disks;        // the number of each FUSE file system of the run, and 0 for other file systems
  std::map<dev_t, Volume> volumes;
  int disk_count = 0;
  timespec real_start{};  // the kernel stamps the run's files with this time or a later one
};

// files/mounts.cpp
// Adds the new file systems to `Files::disks`.
void note_mounts(Files& files);
// Translates a thread's absolute paths to those of the machine, and leaves out the files of a container's image.
std::vector<std::string> machine_paths(const Files& files, const Thread& thread, std::vector<std::string> paths);

// files/paths.cpp
// Returns the status of one of the supervisor's own descriptors, or of a path from it.
std::optional<FileStatus> status_of(Files& files, int directory, const std::string& path = "", int flags = 0);
// Returns the status of a file that a thread names, without any request to a file system of the run.
std::optional<FileStatus> look_up(Files& files, const Thread& thread, const FileName& name);
// Returns an O_PATH descriptor of such a file. For a path on a disk, the descriptor is invalid unless the kernel has
// the whole path in its cache (Linux 5.12).
Descriptor open_named_file(Files& files, const Thread& thread, const FileName& name);
std::string read_path(const Thread& thread, uint64_t address);
// Returns the names in a directory, without "." and "..".
std::vector<std::string> names_in(const std::string& directory);
inline std::string path_of(const Descriptor& file) { return "/proc/self/fd/" + std::to_string(*file); }

// files/status.cpp
// Records the private directories. `mount_point` is that of the run directory, if there is one.
void note_first_files(World& world, const std::string& mount_point);
FileRecord* find_record(Files& files, const FileStatus& file);
// Returns whether this is a name under which programs keep files that may or may not be left from earlier runs.
bool is_cache(std::string_view name);
enum class Change { kNone, kStatus, kContents };
// These set the times of a file. They return its record, unless its file system keeps the times.
FileRecord* note_change(World& world, const std::optional<FileStatus>& file, Change change);
FileRecord* note_creation(World& world, const Thread& thread, const std::optional<FileStatus>& file,
                          const std::optional<FileStatus>& parent, std::string_view name);
// Returns the inode number with which programs see an entry of a directory.
ino_t shown_inode(World& world, const Descriptor& directory, const FileStatus& status, const DirectoryEntry& entry);

// files/listings.cpp
// Stores the listings in `file`. `earlier` is the contents of such a file, and `test` is the path of the test's file.
void keep_listings(Files& files, Descriptor file, const std::string& earlier, const std::string& test);
// Notes that the run has created, removed or replaced the entry with this name.
void note_entry(World& world, const Thread& thread, const FileName& name);
// Does the same for the entry of an existing file, which the thread may have named by a link or a descriptor.
void note_entry_of_file(World& world, const Thread& thread, const FileName& name);

// files/overlays.cpp
// Has an overlay copy a file, as it must before the first change. It would give that up at every attempt of the thread.
void copy_up(World& world, const Thread& thread, const FileName& name);
// An overlay refuses to rename a directory of a lower layer. Returns whether that reason has now been removed.
bool make_renamable(World& world, const Thread& thread, const FileName& from, const FileName& to);

// files/watches.cpp
void forward_file_events(Files& files);

// files/temporary_files.cpp
// Gives the run its own /tmp, which is stored in the run directory if there is one.
void isolate_temporary_files(Descriptor directory, const std::string& mount_point);
void remove_temporary_files(const Descriptor& directory);
// Returns whether this entry of /tmp is also the machine's.
bool is_shared_with_machine(const std::string& name);
// Performs a removal, a rename or a link that has failed with EBUSY or EXDEV because of gong's mounts. Returns its
// result, which is `error` if it would have failed without them too.
long remove_despite_mounts(World& world, const Thread& thread, const FileName& name, long error);
long move_despite_mounts(World& world, const Thread& thread, const FileName& from, const FileName& to,
                         std::optional<unsigned> rename_flags, long error);

}  // namespace gong
