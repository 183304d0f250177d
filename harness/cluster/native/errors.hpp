// How the keeper gives up. Its standard error is the server's log, once that is open.
#pragma once
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

namespace gong {

constexpr int kKeeperFailed = 125;  // Docker's status for a container that it could not start

// Returns the result of a system call, or exits if the call has failed.
inline int check(long result, const char* what, const char* subject = "") {
  if (result >= 0) return result;
  std::fprintf(stderr, "gong-keeper: error: cannot %s%s: %s\n", what, subject, std::strerror(errno));
  _exit(kKeeperFailed);
}

}  // namespace gong
