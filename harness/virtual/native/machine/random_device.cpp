// Makes C++'s `std::random_device` take its numbers from the seed.
//
// libstdc++ uses `rdseed` or `rdrand` if `cpuid` offers them, and many processors cannot trap any of the three. When a
// program maps that library, the supervisor therefore replaces the one function that draws a number.
#include <sys/mman.h>

#include "calls.hpp"
#include "symbols/binary.hpp"

namespace gong {
namespace {

constexpr std::string_view kFunction = "_ZNSt13random_device9_M_getvalEv";

// Returns the offset of the function in a library, if it is there and has room for its replacement.
std::optional<uint64_t> find_function(const Binary& library) {
  const std::optional<Symbol> function = library.exported(kFunction);
  if (!function || function->size < random_number_code().size()) return std::nullopt;
  return library.offset_of(function->start);
}

}  // namespace

Action on_map_code(World& world, Thread& thread) {
  const uint64_t size = thread.call[arg::mmap::kSize], flags = thread.call[arg::mmap::kFlags],
                 start = thread.call[arg::mmap::kOffset];
  if (random_number_code().empty() || (flags & (MAP_TYPE | MAP_ANONYMOUS)) != MAP_PRIVATE) return proceed();
  const std::string link =
      "/proc/" + std::to_string(thread.id) + "/fd/" + std::to_string(thread.call.integer(arg::mmap::kDescriptor));
  const std::string path = read_link(link);
  if (!path.substr(path.rfind('/') + 1).starts_with("libstdc++")) return proceed();
  const Binary* library = binary_of(world.files, link);
  const std::optional<uint64_t> offset = library != nullptr ? find_function(*library) : std::nullopt;
  if (!offset || *offset - start >= size) return proceed();
  return attempt({}, [&thread, distance = *offset - start](long address) {
    const std::string_view code = random_number_code();
    for (size_t at = 0; address > 0 && at < code.size(); at += sizeof(long)) {
      check(ptrace(PTRACE_POKETEXT, thread.id, address + distance + at, record_at<long>(code, at)), "change libstdc++");
    }
    return address;
  });
}

}  // namespace gong
