// Makes C++'s `std::random_device` take its numbers from the seed.
//
// libstdc++ uses `rdseed` or `rdrand` if `cpuid` offers them, and many processors cannot trap any of the three. When a
// program maps that library, the supervisor therefore replaces the one function that draws a number.
#include <elf.h>
#include <sys/mman.h>

#include <tuple>

#include "calls.hpp"

namespace gong {
namespace {

constexpr std::string_view kFunction = "_ZNSt13random_device9_M_getvalEv";

// Returns a record of a file, or zeros if the file is too short.
template <typename Record>
Record record_at(std::string_view file, size_t offset) {
  Record record{};
  if (offset <= file.size()) file.copy(reinterpret_cast<char*>(&record), sizeof record, offset);
  return record;
}

// Returns the offset of the function in a library, if it is there and has room for its replacement.
std::optional<uint64_t> find_function(const std::string& file) {
  const auto header = record_at<Elf64_Ehdr>(file, 0);
  const auto section = [&](size_t index) {
    return record_at<Elf64_Shdr>(file, header.e_shoff + index * sizeof(Elf64_Shdr));
  };
  for (size_t index = 0; index < header.e_shnum; ++index) {
    const Elf64_Shdr table = section(index), names = section(table.sh_link);
    if (table.sh_type != SHT_DYNSYM) continue;
    for (size_t at = 0; at < std::min(table.sh_size, file.size()); at += sizeof(Elf64_Sym)) {
      const auto symbol = record_at<Elf64_Sym>(file, table.sh_offset + at);
      const char* name = file.c_str() + std::min(names.sh_offset + symbol.st_name, file.size());
      if (name != kFunction || symbol.st_size < random_number_code().size()) continue;
      const Elf64_Shdr code = section(symbol.st_shndx);
      return symbol.st_value - code.sh_addr + code.sh_offset;
    }
  }
  return std::nullopt;
}

}  // namespace

Action on_map_code(World& world, Thread& thread) {
  const uint64_t size = thread.call[1], flags = thread.call[3], start = thread.call[5];
  if (random_number_code().empty() || (flags & (MAP_TYPE | MAP_ANONYMOUS)) != MAP_PRIVATE) return proceed();
  const std::string link = "/proc/" + std::to_string(thread.id) + "/fd/" + std::to_string(thread.call.integer(4));
  const std::string path = read_link(link);
  if (!path.substr(path.rfind('/') + 1).starts_with("libstdc++")) return proceed();
  const std::optional<FileStatus> file = status_of(world.files, AT_FDCWD, link);
  if (!file || file->is_on_disk) return proceed();
  // The path may mean another file in each container, and an inode number may be used again.
  static std::map<std::tuple<FileId, int64_t, uint32_t>, std::optional<uint64_t>> offsets;
  const auto [known, is_new] =
      offsets.try_emplace({file->id(), file->real.stx_ctime.tv_sec, file->real.stx_ctime.tv_nsec});
  if (is_new) known->second = find_function(read_file(link));
  const std::optional<uint64_t> offset = known->second;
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
