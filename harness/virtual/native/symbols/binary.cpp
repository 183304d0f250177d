// Reads the segments, symbols and functions of an ELF file, and the table of functions that each Go program has.
#include "symbols/binary.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <memory>
#include <tuple>

#include "files/files.hpp"
#include "processor/processor.hpp"

namespace gong {
namespace {

// Returns the range that contains an address, given ranges in the order of their starts.
template <typename Range>
const Range* range_at(const std::vector<Range>& ranges, uint64_t address) {
  const auto after = std::ranges::upper_bound(ranges, address, {}, &Range::start);
  if (after == ranges.begin()) return nullptr;
  const Range& range = *std::prev(after);
  return address - range.start < range.size ? &range : nullptr;
}

// musl describes no frames, so only the symbols show where its locks are.
bool is_of_threads_library(std::string_view name) {
  return name.starts_with("pthread_") || name.starts_with("__pthread_") || name.starts_with("sem_");
}

// Appends the atomic instructions of a function, unless some part of it is not an instruction.
void find_atomic_instructions(std::string_view code, uint64_t start, std::vector<uint64_t>& found) {
  const size_t before = found.size();
  for (size_t at = 0; at < code.size();) {
    const std::optional<Instruction> instruction = decode_instruction(code.substr(at));
    if (!instruction) return found.resize(before);
    if (instruction->is_atomic) found.push_back(start + at);
    at += instruction->length;
  }
}

}  // namespace

Binary::Binary(const Descriptor& file) {
  const off_t size = lseek(*file, 0, SEEK_END);
  void* memory = size > 0 ? mmap(nullptr, size, PROT_READ, MAP_PRIVATE, *file, 0) : MAP_FAILED;
  if (memory == MAP_FAILED) return;
  file_ = {static_cast<const char*>(memory), static_cast<size_t>(size)};
  if (!file_.starts_with(ELFMAG)) return;
  header_ = record_at<Elf64_Ehdr>(file_, 0);
  for (size_t index = 0; index < header_.e_phnum; ++index) {
    const auto segment = record_at<Elf64_Phdr>(file_, header_.e_phoff + index * sizeof(Elf64_Phdr));
    if (segment.p_type == PT_LOAD) segments_.push_back(segment);
  }
  frames_ = section(".eh_frame");
  functions_ = functions_with_frames(frames_);
  for (size_t index = 0; index < header_.e_shnum; ++index) {
    const Elf64_Shdr table = section_header(index);
    if (table.sh_type == SHT_SYMTAB || table.sh_type == SHT_DYNSYM) read_symbols(table);
  }
  for (const char* name : {".gopclntab", ".data.rel.ro.gopclntab"}) read_go_functions(section(name).bytes);

  // Of the entries for one function, the first remains, which has the description of its frame if there is any.
  std::ranges::stable_sort(functions_, {}, &Function::start);
  functions_.erase(std::ranges::unique(functions_, {}, &Function::start).begin(), functions_.end());
  // Of its names, the shortest remains, such as `free` rather than `__libc_free`.
  std::ranges::sort(names_, {}, [](const Symbol& each) { return std::tuple(each.start, each.name.size(), each.name); });
  names_.erase(std::ranges::unique(names_, {}, &Symbol::start).begin(), names_.end());
}

Binary::~Binary() {
  if (!file_.empty()) munmap(const_cast<char*>(file_.data()), file_.size());
}

Elf64_Shdr Binary::section_header(size_t index) const {
  return record_at<Elf64_Shdr>(file_, header_.e_shoff + index * sizeof(Elf64_Shdr));
}

Section Binary::section(std::string_view name) const {
  const uint64_t names = section_header(header_.e_shstrndx).sh_offset;
  for (size_t index = 0; index < header_.e_shnum; ++index) {
    const Elf64_Shdr each = section_header(index);
    if (each.sh_type == SHT_NOBITS || string_at(file_, names + each.sh_name) != name) continue;
    return {each.sh_addr, part_of(file_, each.sh_offset, each.sh_size)};
  }
  return {};
}

void Binary::read_symbols(const Elf64_Shdr& table) {
  const std::string_view entries = part_of(file_, table.sh_offset, table.sh_size);
  const uint64_t names = section_header(table.sh_link).sh_offset;
  for (size_t at = 0; at < entries.size(); at += sizeof(Elf64_Sym)) {
    const auto entry = record_at<Elf64_Sym>(entries, at);
    if (entry.st_shndx == SHN_UNDEF || entry.st_size == 0) continue;
    const Symbol symbol{entry.st_value, entry.st_size, string_at(file_, names + entry.st_name)};
    if (table.sh_type == SHT_DYNSYM) exported_.push_back(symbol);
    if (ELF64_ST_TYPE(entry.st_info) != STT_FUNC) continue;
    names_.push_back(symbol);
    if (is_of_threads_library(symbol.name)) functions_.push_back({symbol.start, symbol.size});
  }
}

// The format is that of `pcHeader` in Go's runtime/symtab.go. Even a stripped program has this table.
void Binary::read_go_functions(std::string_view table) {
  constexpr uint32_t kGo116 = 0xfffffffa, kGo118 = 0xfffffff0, kGo120 = 0xfffffff1;
  const auto version = record_at<uint32_t>(table, 0);
  if (version != kGo116 && version != kGo118 && version != kGo120) return;
  const auto field = [&](size_t index) { return record_at<uint64_t>(table, index * sizeof(uint64_t)); };
  // Go 1.18 has added the start of the code to the header, and made the numbers of the entries relative to it.
  const bool is_relative = version != kGo116;
  const size_t width = is_relative ? sizeof(uint32_t) : sizeof(uint64_t);
  const std::string_view names = part_of(table, field(is_relative ? 4 : 3));
  const std::string_view entries = part_of(table, field(is_relative ? 8 : 7));
  const auto number = [&](size_t index) -> uint64_t {
    return is_relative ? record_at<uint32_t>(entries, index * width) : record_at<uint64_t>(entries, index * width);
  };
  uint64_t base = is_relative ? field(3) : 0;
  if (is_relative && base == 0) {
    // The header may leave that start to the loader. Only Go's own linker, which writes no .eh_frame, puts it first.
    if (!frames_.bytes.empty()) return;
    base = section(".text").address;
  }
  is_go_ = true;
  for (size_t index = 0; index < std::min<uint64_t>(field(1), entries.size() / (2 * width)); ++index) {
    const uint64_t start = number(2 * index), description = number(2 * index + 1), end = number(2 * index + 2);
    const std::string_view name = string_at(names, record_at<uint32_t>(entries, description + width));
    functions_.push_back({base + start, end - start});
    names_.push_back({base + start, end - start, name});
  }
}

const Function* Binary::function_at(uint64_t address) const { return range_at(functions_, address); }

std::string_view Binary::name_at(uint64_t address) const {
  const Symbol* symbol = range_at(names_, address);
  return symbol != nullptr ? symbol->name : "";
}

std::optional<Symbol> Binary::exported(std::string_view name) const {
  const auto found = std::ranges::find(exported_, name, &Symbol::name);
  if (found == exported_.end()) return std::nullopt;
  return *found;
}

std::string_view Binary::bytes_at(uint64_t address, size_t size) const {
  return part_of(file_, offset_of(address).value_or(file_.size()), size);
}

std::optional<uint64_t> Binary::address_of_code(uint64_t offset) const {
  for (const Elf64_Phdr& segment : segments_) {
    const uint64_t first_page = segment.p_offset - segment.p_offset % getpagesize();
    if (!(segment.p_flags & PF_X) || offset < first_page || offset >= segment.p_offset + segment.p_filesz) continue;
    return segment.p_vaddr - segment.p_offset + offset;
  }
  return std::nullopt;
}

std::optional<uint64_t> Binary::offset_of(uint64_t address) const {
  for (const Elf64_Phdr& segment : segments_) {
    if (address - segment.p_vaddr < segment.p_filesz) return address - segment.p_vaddr + segment.p_offset;
  }
  return std::nullopt;
}

FrameRule Binary::frame_rule_at(uint64_t address) const {
  const auto [known, is_new] = rules_.try_emplace(address);
  const Function* function = is_new ? function_at(address) : nullptr;
  if (function != nullptr && function->frame_entry) known->second = frame_rule(frames_, *function, address);
  return known->second;
}

const std::vector<uint64_t>& Binary::atomic_instructions() const {
  if (atomic_instructions_) return *atomic_instructions_;
  std::vector<uint64_t>& found = atomic_instructions_.emplace();
  for (const Function& function : functions_) {
    find_atomic_instructions(bytes_at(function.start, function.size), function.start, found);
  }
  return found;
}

const Binary* binary_of(Files& files, const std::string& path) {
  const std::optional<FileStatus> file = status_of(files, AT_FDCWD, path);
  if (!file || file->is_on_disk || file->type() != S_IFREG) return nullptr;
  // A path may mean another file in each container, and an inode number may be used again.
  static std::map<std::tuple<FileId, int64_t, uint32_t>, std::unique_ptr<Binary>> binaries;
  auto& binary = binaries[{file->id(), file->real.stx_ctime.tv_sec, file->real.stx_ctime.tv_nsec}];
  if (!binary) binary = std::make_unique<Binary>(Descriptor(open(path.c_str(), O_RDONLY | O_CLOEXEC)));
  return binary.get();
}

}  // namespace gong
