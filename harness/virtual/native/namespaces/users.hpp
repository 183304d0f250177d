// The user that a thread pretends to be, in a container that really has only one.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

namespace gong {

constexpr unsigned kUnchangedId = -1;  // as an argument of `chown` or `setresuid`

struct Owner {
  uid_t user;
  gid_t group;
};

// See credentials(7) and capabilities(7).
struct Credentials {
  struct Ids {
    unsigned real = 0, effective = 0, saved = 0, for_files = 0;
    bool contains(unsigned id) const { return id == real || id == effective || id == saved; }
  };
  Ids user, group;
  std::vector<gid_t> groups;
  uint64_t effective = 0, permitted = 0, inheritable = 0, bounding = 0, ambient = 0;
  unsigned secure_bits = 0;

  bool can(int capability) const { return effective >> capability & 1; }
  Owner owner() const { return {user.for_files, group.for_files}; }
};

}  // namespace gong
