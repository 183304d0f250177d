// The copies that the supervisor keeps of a process's sockets. Without them, each `poll` would copy all of its
// descriptors, and each transfer would copy its own twice.
//
// A copy keeps its socket open, and stands for a number that the process can reuse. The invariant is therefore that the
// table has a copy only while the process has the same file under that number:
//
// - `close`, `dup2` and `dup3` stop, and their entry is forgotten before the kernel sees the call.
// - `close_range` and `execve` may sleep between two descriptors while other threads run, and a process that shares its
//   descriptors with another (CLONE_FILES) does not see all closes. These suspend the table until the next program.
// - The end of any thread clears the table, and only the calls of a running thread fill it.
//
// Numbers that are not in use have no entry, so calls that create or receive descriptors need not stop.
#pragma once

#include <map>

#include "files/files.hpp"

namespace gong {

class DescriptorTable {
 public:
  // Larger numbers are not remembered, so a program that closes a million of them does not stop each time.
  static constexpr int kSize = 256;

  struct Entry {
    Descriptor copy;
    FileStatus status;
  };

  // Returns null unless the table has a copy.
  const Entry* find(int number) const;
  // Keeps a copy if it is a socket or a file without an inode, such as an epoll instance.
  void remember(int number, Descriptor& copy, std::optional<FileStatus> status = {});
  void forget(int number) { entries_.erase(number); }
  void clear() { entries_.clear(); }
  void suspend() { clear(), is_suspended_ = true; }
  void resume() { is_suspended_ = false; }

 private:
  std::map<int, Entry> entries_;  // the entry of any other kind of file has no copy
  bool is_suspended_ = false;
};

}  // namespace gong
