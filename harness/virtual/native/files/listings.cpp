// What programs see when they list a directory.
//
// Python lists the directories from which it imports, and a reloader walks the whole project, so any new file there
// would change a replay. A directory that the run did not create therefore keeps the entries that it had when it was
// first listed, apart from the run's own changes. The supervisor stores these listings, and a replay uses them again.
#include <dirent.h>
#include <fnmatch.h>

#include <algorithm>
#include <cstddef>

#include "calls.hpp"

namespace gong {
namespace {

// In a file of listings, each word ends with a zero byte, and begins with one of these or with the type of an entry.
constexpr char kDirectoryMark = 'D', kHiddenMark = 'H', kTypeBase = 'a';

// gong's run directories and searches. They are often next to the test, and no two runs see the same ones.
constexpr const char* kResultPatterns[] = {"*-2???????T??????Z-*", ".search-*", ".latest-*"};

bool is_result(const std::string& name) {
  return std::ranges::any_of(kResultPatterns, [&](const char* each) { return fnmatch(each, name.c_str(), 0) == 0; });
}

bool is_dot_or_dots(std::string_view name) { return name == "." || name == ".."; }

std::string_view suffix_of(std::string_view name) { return name.substr(std::min(name.rfind('.'), name.size())); }

// Returns whether an entry that has come or gone may matter to a program, like a migration among other migrations.
bool is_like_others(const std::string& name, const Listing& others) {
  const auto is_plain = [](std::string_view each) { return !each.starts_with('.') && !is_cache(each); };
  if (!is_plain(name)) return false;
  bool has_siblings = false;
  for (const auto& [other, type] : others) {
    if (other == name || !is_plain(other)) continue;
    if (suffix_of(other) == suffix_of(name)) return true;
    has_siblings = true;
  }
  return !has_siblings;
}

// Returns the listing that stays with a directory for the rest of the run.
Listing first_listing(Files& files, const std::string& key, const FileRecord& directory, Listing present) {
  Listings& listings = files.listings;
  if (!listings.file) return present;
  const bool has_results = std::erase_if(present, [](const auto& entry) { return is_result(entry.first); }) > 0;
  if (has_results) present.erase("latest");
  std::string words = kDirectoryMark + key + '\0';
  if (auto found = listings.earlier.extract(key)) {
    const Listing& earlier = found.mapped();
    // People keep all kinds of files next to their tests.
    const bool is_mixed = has_results || directory.is_beside_test || present.contains(listings.test_name);
    Listing shown;
    for (const auto& [name, type] : earlier) {
      if (!present.contains(name) && (is_mixed || !is_like_others(name, earlier))) shown[name] = type;
    }
    for (const auto& [name, type] : present) {
      if (earlier.contains(name) || (!is_mixed && is_like_others(name, earlier))) {
        shown[name] = type;
      } else if (!directory.changed_entries.contains(name) && !has_results && !is_cache(name)) {
        words += kHiddenMark + name + '\0';
      }
    }
    present = std::move(shown);
  }
  for (const auto& [name, type] : present) words += static_cast<char>(kTypeBase + type) + name + '\0';
  if (listings.written.insert(key).second) write_all(listings.file, words, "the listings");
  return present;
}

std::vector<DirectoryEntry> real_entries(const Descriptor& directory) {
  std::vector<DirectoryEntry> entries;
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(opendir(path_of(directory).c_str()), closedir);
  while (const dirent* entry = stream ? readdir(stream.get()) : nullptr) {
    entries.push_back({0, entry->d_name, entry->d_ino, entry->d_type});
  }
  return entries;
}

// Undoes the changes that processes outside the run have made to a directory.
void restore_entries(Files& files, const std::string& key, FileRecord& directory,
                     std::vector<DirectoryEntry>& entries) {
  if (!directory.listing) {
    Listing present;
    for (const DirectoryEntry& entry : entries) {
      if (!is_dot_or_dots(entry.name)) present[entry.name] = entry.type;
    }
    directory.listing = first_listing(files, key, directory, std::move(present));
  }
  Listing missing = *directory.listing;
  std::erase_if(entries, [&](const DirectoryEntry& entry) {
    return !missing.erase(entry.name) && !is_dot_or_dots(entry.name) && !directory.changed_entries.contains(entry.name);
  });
  for (const auto& [name, type] : missing) {
    if (!directory.changed_entries.contains(name)) entries.push_back({0, name, digest_of(name), type});
  }
}

// As in ext4, the position of an entry is a hash of its name, so it stays valid while other entries come and go.
std::vector<DirectoryEntry> shown_entries(World& world, const Thread& thread, const Descriptor& directory,
                                          const FileStatus& status, FileRecord& record) {
  std::vector<DirectoryEntry> entries = real_entries(directory);
  if (record.may_change_outside() && !entries.empty()) {
    restore_entries(world.files, thread.process->node + ":" + read_link(path_of(directory)), record, entries);
  }
  const uint64_t seed = record.may_change_outside() ? 0 : world.files.seed;
  for (DirectoryEntry& entry : entries) {
    entry.position = is_dot_or_dots(entry.name) ? entry.name.size() : 3 + (digest_of(entry.name, seed) >> 34);
  }
  std::ranges::sort(entries);
  for (DirectoryEntry& entry : entries) entry.number = shown_inode(world, directory, status, entry);
  return entries;
}

std::string encode_entry(const DirectoryEntry& entry) {
  constexpr size_t kHeaderBytes = offsetof(dirent64, d_name);
  const uint16_t size = (kHeaderBytes + entry.name.size()) / 8 * 8 + 8;
  const dirent64 header{entry.number, entry.position, size, entry.type, {}};
  std::string bytes = std::string(reinterpret_cast<const char*>(&header), kHeaderBytes) + entry.name;
  bytes.resize(size);
  return bytes;
}

}  // namespace

void keep_listings(Files& files, Descriptor file, const std::string& earlier, const std::string& test) {
  Listings& listings = files.listings;
  listings.file = std::move(file);
  listings.test_name = FileName{AT_FDCWD, test}.last_part();
  listings.test_directory = FileName{AT_FDCWD, test}.parent().path;
  Listing* listing = nullptr;
  for (const std::string& word : split(earlier, '\0')) {
    if (word.starts_with(kDirectoryMark)) {
      listing = &listings.earlier[word.substr(1)];
    } else if (listing != nullptr && word.size() > 1 && word[0] >= kTypeBase) {
      (*listing)[word.substr(1)] = word[0] - kTypeBase;
    }
  }
}

void note_entry(World& world, const Thread& thread, const FileName& name) {
  FileRecord* directory = note_change(world, look_up(world.files, thread, name.parent()), Change::kNone);
  if (directory != nullptr && directory->may_change_outside()) directory->changed_entries.insert(name.last_part());
}

void note_entry_of_file(World& world, const Thread& thread, const FileName& name) {
  const std::string path = read_link(path_of(open_named_file(world.files, thread, name)));
  if (path.starts_with('/')) note_entry(world, thread, {AT_FDCWD, path});
}

Action on_list_directory(World& world, Thread& thread) {
  const Call& call = thread.call;
  const std::optional<FileStatus>& file = named_file(world, thread);
  if (!file || file->type() != S_IFDIR || file->real.stx_nlink == 0) return proceed();
  FileRecord* record = note_change(world, file, Change::kNone);
  if (record == nullptr) return proceed();
  const Descriptor directory = thread.process->copy_descriptor(call.integer(arg::kDescriptor));
  off_t position = lseek(*directory, 0, SEEK_CUR);
  if (position < 0) return proceed();
  auto& [listed, entries] = world.files.last_listing;
  if (position == 0 || listed != file->id()) entries = shown_entries(world, thread, directory, *file, *record);
  listed = file->id();
  if (entries.empty()) return proceed();  // only the thread may read it

  std::string bytes, group;  // entries with the same position must be returned together
  auto entry = std::ranges::upper_bound(entries, position, {}, &DirectoryEntry::position);
  for (; entry != entries.end(); ++entry) {
    group += encode_entry(*entry);
    if (bytes.size() + group.size() > static_cast<unsigned>(call[arg::getdents::kSize])) break;
    if (entry + 1 != entries.end() && entry[1].position == entry->position) continue;
    bytes += std::exchange(group, "");
    position = entry->position;
  }
  if (bytes.empty()) return respond(group.empty() ? 0 : -EINVAL);
  if (!thread.write_bytes(call[arg::getdents::kBuffer], bytes)) return respond(-EFAULT);
  check(lseek(*directory, position, SEEK_SET), "move through a directory");
  return respond(bytes.size());
}

}  // namespace gong
