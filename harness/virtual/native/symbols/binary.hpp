// What the supervisor reads from the file of a program or a library: its functions, their names and their frames.
#pragma once

#include <elf.h>

#include <optional>
#include <unordered_map>

#include "system.hpp"

namespace gong {

// Returns a record of a file, or zeros if the file is too short.
template <typename Record>
Record record_at(std::string_view file, size_t offset) {
  Record record{};
  if (offset <= file.size()) file.copy(reinterpret_cast<char*>(&record), sizeof record, offset);
  return record;
}

// Returns as much of a part of a file as there is.
inline std::string_view part_of(std::string_view file, size_t offset, size_t size = std::string_view::npos) {
  return file.substr(std::min(offset, file.size()), size);
}

// Returns the string that begins at an offset, without its final null.
inline std::string_view string_at(std::string_view file, size_t offset) {
  const std::string_view rest = part_of(file, offset);
  return rest.substr(0, rest.find('\0'));
}

// All addresses in this header are those of the file, before a loader has moved it.
struct Section {
  uint64_t address = 0;
  std::string_view bytes;
};

struct Symbol {
  uint64_t start, size;
  std::string_view name;
};

// A range that is known to hold only instructions. Other parts of the code may be tables.
struct Function {
  uint64_t start, size;
  std::optional<size_t> frame_entry{};  // the offset of its description in .eh_frame
};

// How to find the caller of a function on x86-64. The return address is just below the frame's address.
struct FrameRule {
  enum class Base { kStackPointer, kFramePointer, kUnknown };
  Base base = Base::kUnknown;
  int64_t offset = 0;                            // of the frame's address from the base
  std::optional<int64_t> saved_frame_pointer{};  // relative to the frame's address
};

// symbols/call_frames.cpp
std::vector<Function> functions_with_frames(const Section& frames);
FrameRule frame_rule(const Section& frames, const Function& function, uint64_t address);

// An ELF file, which stays mapped. A file that cannot be understood has no functions.
class Binary {
 public:
  explicit Binary(const Descriptor& file);
  Binary(const Binary&) = delete;
  ~Binary();

  bool is_go() const { return is_go_; }
  const std::vector<Function>& functions() const { return functions_; }
  const Function* function_at(uint64_t address) const;
  // Returns the name of the function that contains an address, or "".
  std::string_view name_at(uint64_t address) const;
  // Returns a function or a variable that the file exports.
  std::optional<Symbol> exported(std::string_view name) const;
  std::string_view bytes_at(uint64_t address, size_t size) const;
  // These translate between addresses and offsets in the file. The first takes the offset of a mapping of code.
  std::optional<uint64_t> address_of_code(uint64_t offset) const;
  std::optional<uint64_t> offset_of(uint64_t address) const;
  FrameRule frame_rule_at(uint64_t address) const;
  // Returns the addresses of the atomic instructions in its functions. The first call decodes the whole file.
  const std::vector<uint64_t>& atomic_instructions() const;

 private:
  Elf64_Shdr section_header(size_t index) const;
  Section section(std::string_view name) const;
  void read_symbols(const Elf64_Shdr& table);
  void read_go_functions(std::string_view table);

  std::string_view file_;
  Elf64_Ehdr header_{};
  std::vector<Elf64_Phdr> segments_;
  Section frames_;
  std::vector<Function> functions_;  // by address
  std::vector<Symbol> names_;        // of functions, by address
  std::vector<Symbol> exported_;
  bool is_go_ = false;
  mutable std::optional<std::vector<uint64_t>> atomic_instructions_;
  mutable std::unordered_map<uint64_t, FrameRule> rules_;
};

struct Files;
// Returns the binary at a path of the supervisor, unless it is on gong's disk. Each is read only once.
const Binary* binary_of(Files& files, const std::string& path);

}  // namespace gong
