// Small wrappers around the operating system, and the seeded random numbers.
#pragma once

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

// These calls are newer than the headers of RHEL 8. They have the same numbers on all architectures.
#ifndef SYS_pidfd_send_signal
#define SYS_pidfd_send_signal 424
#endif
#ifndef SYS_io_uring_setup
#define SYS_io_uring_setup 425
#endif
#ifndef SYS_fsopen
#define SYS_fsopen 430
#endif
#ifndef SYS_fsmount
#define SYS_fsmount 432
#endif
#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif
#ifndef SYS_clone3
#define SYS_clone3 435
#endif
#ifndef SYS_close_range
#define SYS_close_range 436
#endif
#ifndef SYS_openat2
#define SYS_openat2 437
#endif
#ifndef SYS_pidfd_getfd
#define SYS_pidfd_getfd 438
#endif
#ifndef SYS_epoll_pwait2
#define SYS_epoll_pwait2 441
#endif
#ifndef SYS_fchmodat2
#define SYS_fchmodat2 452
#endif

namespace gong {

using Time = int64_t;  // nanoseconds
constexpr Time kMicrosecond = 1'000;
constexpr Time kMillisecond = 1'000'000;
constexpr Time kSecond = 1'000'000'000;
constexpr Time kNever = std::numeric_limits<Time>::max() / 4 * 3;  // leaves room to add an offset

// Is thrown when the run cannot go on in virtual time. The message is for the user.
struct Refusal {
  std::string message;
};

// Returns the result of a system call of the supervisor itself, or throws if the call has failed.
template <typename Result>
Result check(Result result, std::string_view what) {
  if (result < 0) throw Refusal{"the supervisor cannot " + std::string(what) + ": " + std::strerror(errno)};
  return result;
}

// Owns a file descriptor, which may be invalid.
class Descriptor {
 public:
  explicit Descriptor(long number = -1) : number_(static_cast<int>(number)) {}
  Descriptor(Descriptor&& other) noexcept
      : number_(std::exchange(other.number_, -1)), owner_(std::move(other.owner_)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    std::swap(owner_, other.owner_);
    return *this;
  }
  ~Descriptor() {
    if (number_ >= 0 && !owner_) close(number_);
  }
  int operator*() const { return number_; }
  explicit operator bool() const { return number_ >= 0; }

  // After the first of these, the second returns further users of the same descriptor. The last user closes it.
  void make_shareable() {
    if (!owner_) owner_ = std::make_shared<Descriptor>(number_);
  }
  Descriptor shared() const { return Descriptor(owner_); }

 private:
  explicit Descriptor(std::shared_ptr<Descriptor> owner) : number_(**owner), owner_(std::move(owner)) {}

  int number_;
  std::shared_ptr<Descriptor> owner_;
};

// Returns the whole file without moving its offset, or as much of it as can be read.
inline std::string read_all(const Descriptor& file) {
  std::string text;
  char block[4096];
  for (ssize_t size; (size = pread(*file, block, sizeof block, text.size())) > 0;) text.append(block, size);
  return text;
}

inline std::string read_file(const std::string& path) {
  return read_all(Descriptor(open(path.c_str(), O_RDONLY | O_CLOEXEC)));
}

inline void write_all(const Descriptor& file, std::string_view text, std::string_view name) {
  while (!text.empty()) text.remove_prefix(check(write(*file, text.data(), text.size()), "write " + std::string(name)));
}

inline void write_file(const std::string& path, std::string_view text) {
  write_all(Descriptor(check(open(path.c_str(), O_WRONLY | O_CLOEXEC), "open " + path)), text, path);
}

// Returns the target of a symbolic link, or "".
inline std::string read_link(const std::string& path) {
  char target[4096];
  ssize_t size = readlink(path.c_str(), target, sizeof target);
  return std::string(target, size < 0 ? 0 : size);
}

// Splits a text at a separator. A separator at the end does not start another part.
inline std::vector<std::string> split(std::string_view text, char separator) {
  std::vector<std::string> parts;
  while (!text.empty()) {
    size_t end = std::min(text.find(separator), text.size());
    parts.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return parts;
}

// The finalizer of SplitMix64 (Steele, Lea and Flood): a bijection that spreads each bit over the word.
constexpr uint64_t scramble(uint64_t word) {
  word = (word ^ word >> 30) * 0xbf58476d1ce4e5b9;
  word = (word ^ word >> 27) * 0x94d049bb133111eb;
  return word ^ word >> 31;
}

inline uint64_t digest_of(std::string_view bytes, uint64_t digest = 0) {
  digest = scramble(digest + bytes.size() + 1);
  for (size_t at = 0; at < bytes.size(); at += sizeof(uint64_t)) {
    uint64_t word = 0;
    std::memcpy(&word, bytes.data() + at, std::min(sizeof word, bytes.size() - at));
    digest = scramble(digest + word + 1);
  }
  return digest;
}

// A stream of random numbers. The standard library's distributions differ between its versions.
class Random {
 public:
  explicit Random(uint64_t seed = 0) : state_(scramble(seed)) {}
  uint64_t next() { return scramble(state_ += 0x9e3779b97f4a7c15); }
  Time between(Time low, Time high) { return low + static_cast<Time>(next() % (high - low + 1)); }
  Random split() { return Random(next()); }
  void reseed(uint64_t seed) { state_ = scramble(next() ^ seed); }
  bool one_in(uint64_t count) { return next() % count == 0; }

  std::string bytes(size_t count) {
    std::string result;
    while (result.size() < count) {
      uint64_t word = next();
      result.append(reinterpret_cast<const char*>(&word), sizeof word);
    }
    result.resize(count);
    return result;
  }

 private:
  uint64_t state_;
};

}  // namespace gong
