#include "huge_pages.hpp"

#include <Python.h>
#include <sys/mman.h>

#include <cstdint>
#include <cstdlib>
#include <utility>

#ifdef __GLIBC__
#include <malloc.h>
#endif

namespace gong {
namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20;

// The number of bytes from `address` to the next huge page boundary.
std::size_t to_next_page(const void* address) { return -reinterpret_cast<std::uintptr_t>(address) % kHugePageBytes; }

// This is only a hint. If the kernel ignores it, the memory still works normally.
void advise([[maybe_unused]] void* start, [[maybe_unused]] std::size_t bytes) {
#ifdef MADV_HUGEPAGE
  madvise(start, bytes, MADV_HUGEPAGE);
#endif
}

char* map(std::size_t bytes) {
  void* start = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  return start == MAP_FAILED ? nullptr : static_cast<char*>(start);
}

char* map_huge_page() {
  char* wide = map(2 * kHugePageBytes);  // large enough to contain an aligned huge page
  if (wide == nullptr) return nullptr;
  const std::size_t before = to_next_page(wide);
  char* page = wide + before;
  if (before > 0) munmap(wide, before);
  munmap(page + kHugePageBytes, kHugePageBytes - before);
  advise(page, kHugePageBytes);
  return page;
}

// Python keeps small objects in arenas of half a huge page, and maps each one separately, so the kernel could never
// back an arena with a huge page. Here two arenas share one page. Each is freed separately with munmap, which also
// works for the arenas that Python mapped earlier.
char* other_half = nullptr;  // protected by the GIL

[[maybe_unused]] void* allocate_arena(void*, std::size_t bytes) {
  if (bytes != kHugePageBytes / 2) return map(bytes);
  if (other_half != nullptr) return std::exchange(other_half, nullptr);
  char* page = map_huge_page();
  if (page != nullptr) other_half = page + bytes;
  return page;
}

[[maybe_unused]] void free_arena(void*, void* arena, std::size_t bytes) { munmap(arena, bytes); }

}  // namespace

void place_arenas() {
#ifndef Py_LIMITED_API  // the stable ABI cannot replace the allocator
  PyObjectArenaAllocator allocator{nullptr, allocate_arena, free_arena};
  PyObject_SetArenaAllocator(&allocator);
#endif
}

// Larger objects come from malloc, whose heap grows in steps that are too small for a huge page. This grows the heap
// once, and keeps it from shrinking. Only the pages that are used take up memory.
void widen_heap() {
#ifdef __GLIBC__
  constexpr std::size_t kRoomBytes = 24 * kMiB;
  mallopt(M_TRIM_THRESHOLD, 32 * kMiB);
  mallopt(M_MMAP_THRESHOLD, 32 * kMiB);
  if (char* room = static_cast<char*>(std::malloc(kRoomBytes))) {
    const std::size_t before = to_next_page(room);
    advise(room + before, kRoomBytes - kHugePageBytes);
    std::free(room);
  }
  mallopt(M_MMAP_THRESHOLD, 8 * kMiB);  // the threshold that glibc would reach by itself after the largest frame
#endif
}

}  // namespace gong
