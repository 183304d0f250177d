// Unwinds the stack of a stopped thread, and names its functions.
#include "symbols/places.hpp"

#include <cxxabi.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>

namespace gong {
namespace {

// Without optimization, a lock of C++ or Rust is about five calls below the function that uses it.
constexpr size_t kFramesMax = 10;
constexpr size_t kNamedFrames = 3;
// A larger frame means that the unwinding has gone wrong. It must not stray into memory that is mapped from a disk.
constexpr uint64_t kFrameSizeMax = 1 << 16;

bool starts_with_any(std::string_view text, std::initializer_list<std::string_view> prefixes) {
  return std::ranges::any_of(prefixes, [&](std::string_view prefix) { return text.starts_with(prefix); });
}

std::string_view name_of(const NativeFrame& frame) { return frame.module->binary->name_at(frame.address); }

// The calls of an allocator can differ between two runs that are otherwise the same.
bool is_allocator(std::string_view name) {
  return starts_with_any(name, {"malloc", "calloc", "realloc", "memalign", "posix_memalign", "aligned_alloc", "_int_",
                                "je_", "_rjem_", "mi_", "tc_", "runtime.mallocgc"}) ||
         name == "free";
}

// CPython takes and releases its global lock around system calls, at which another fault stalls threads. Of the C
// library, it uses only semaphores for the locks of a program.
bool is_global_lock(const NativeFrame& frame) {
  return frame.module->is_c_library && !name_of(frame).starts_with("sem_");
}

// Returns whether a function belongs to the standard library of its language, where a user would not look for a race.
bool is_standard(std::string_view name) {
  const bool is_c = starts_with_any(name, {"pthread_", "sem_", "start_thread", "clone", "__"});
  const bool is_cpp = starts_with_any(name, {"_ZNSt", "_ZNKSt", "_ZSt"}) || name.find("__gthread") != name.npos;
  const bool is_rust = starts_with_any(name, {"_ZN3std", "_ZN4core", "_ZN5alloc", "_R"}) ||
                       name.find("_$LT$std..") != name.npos || name.find("_$LT$alloc..") != name.npos;
  const bool is_go = starts_with_any(name, {"runtime.", "runtime/", "sync.", "sync/", "internal/"});
  return is_c || is_cpp || is_rust || is_go;
}

// Walks from the innermost frame of a thread to its callers.
class Unwinder {
 public:
  Unwinder(const Program& program, const Thread& thread, const Registers& registers)
      : program_(program),
        thread_(thread),
        instruction_(registers.instruction()),
        stack_(registers.stack()),
        frame_pointer_(registers.frame_pointer()) {}

  std::optional<NativeFrame> frame() const {
    const Module* module = program_.module_at(instruction_);
    if (module == nullptr) return std::nullopt;
    return NativeFrame{module, instruction_ - module->shift};
  }

  // Moves from the current frame to its caller, and returns false if none can be found.
  bool ascend(const NativeFrame& frame) {
    const FrameRule rule = rule_of(frame);
    if (rule.base == FrameRule::Base::kUnknown) return false;
    const uint64_t address = (rule.base == FrameRule::Base::kStackPointer ? stack_ : frame_pointer_) + rule.offset;
    if (address <= stack_ || address - stack_ > kFrameSizeMax) return false;
    if (rule.saved_frame_pointer) frame_pointer_ = word_at(address + *rule.saved_frame_pointer);
    instruction_ = word_at(address - sizeof(uint64_t)) - 1;
    stack_ = address;
    return true;
  }

 private:
  uint64_t word_at(uint64_t address) const { return thread_.read<uint64_t>(address).value_or(0); }

  FrameRule rule_of(const NativeFrame& frame) const {
    const Binary& binary = *frame.module->binary;
    const Function* function = binary.function_at(frame.address);
    if (function == nullptr) return {};
    if (function->frame_entry) return binary.frame_rule_at(frame.address);
    if (binary.is_go()) return {FrameRule::Base::kFramePointer, 16, -16};
    // This is one of musl's locks. Their frames are small, so the first address of code is probably the caller's.
    for (int64_t offset = 0; offset < 128; offset += sizeof(uint64_t)) {
      const Module* caller = program_.module_at(word_at(stack_ + offset));
      if (caller != nullptr) return {FrameRule::Base::kStackPointer, offset + 8};
    }
    return {};
  }

  const Program& program_;
  const Thread& thread_;
  uint64_t instruction_, stack_, frame_pointer_;
};

void replace_all(std::string& text, std::string_view old, std::string_view replacement) {
  for (size_t at = 0; (at = text.find(old, at)) != text.npos; at += replacement.size()) {
    text.replace(at, old.size(), replacement);
  }
}

// Rust's usual names are valid names of C++, with a hash as their last part and with escapes for punctuation.
std::string without_rust_escapes(std::string name) {
  constexpr size_t kHashSize = sizeof "::h0123456789abcdef" - 1;
  if (name.size() <= kHashSize || name.compare(name.size() - kHashSize, 3, "::h") != 0) return name;
  name.resize(name.size() - kHashSize);
  constexpr std::pair<std::string_view, std::string_view> kEscapes[] = {{"_$", "$"},    {"$LT$", "<"},  {"$GT$", ">"},
                                                                        {"$u20$", " "}, {"$u7b$", "{"}, {"$u7d$", "}"},
                                                                        {"$RF$", "&"},  {"$C$", ","},   {"..", "::"}};
  for (const auto& [escape, meaning] : kEscapes) replace_all(name, escape, meaning);
  return name;
}

std::string demangled(const std::string& symbol) {
  if (!symbol.starts_with("_Z")) return symbol;
  const std::unique_ptr<char, void (*)(void*)> text(abi::__cxa_demangle(symbol.c_str(), nullptr, nullptr, nullptr),
                                                    std::free);
  if (!text) return symbol;
  std::string name = text.get();
  replace_all(name, "(anonymous namespace)::", "");
  name.resize(std::min(name.find('('), name.size()));  // the parameters are long, and seldom needed
  return without_rust_escapes(name);
}

// The offset in the file is what `addr2line` needs to find the line.
std::string describe_frame(const NativeFrame& frame) {
  char address[24];
  std::snprintf(address, sizeof address, "+%#" PRIx64, frame.address);
  const std::string name = demangled(std::string(name_of(frame)));
  return name.empty() ? frame.module->name + address : name + " (" + frame.module->name + address + ")";
}

}  // namespace

const Module* Program::module_at(uint64_t address) const {
  const auto after = std::ranges::upper_bound(modules, address, {}, &Module::end);
  return after != modules.end() && after->start <= address ? &*after : nullptr;
}

Program read_program(World& world, const Thread& thread) {
  Program program;
  for (const std::string& line : split(thread.proc("maps"), '\n')) {
    uint64_t start, end, offset;
    const char* format = "%" SCNx64 "-%" SCNx64 " r-xp %" SCNx64;
    if (std::sscanf(line.c_str(), format, &start, &end, &offset) != 3 || line.find('/') == line.npos) continue;
    const FileName path{.path = line.substr(line.find('/'))};
    const std::optional<FileStatus> status = look_up(world.files, thread, path);
    if (!status || status->is_on_disk) continue;
    const Binary* binary = binary_of(world.files, path_of(open_named_file(world.files, thread, path)));
    const std::optional<uint64_t> address = binary != nullptr ? binary->address_of_code(offset) : std::nullopt;
    if (!address) continue;
    const std::string name = path.last_part();
    const bool is_c_library = starts_with_any(name, {"libc.so", "libc-2.", "libpthread", "ld-"});
    program.modules.push_back({start, end, start - *address, binary, name, is_c_library});
    program.has_global_lock |= binary->exported("PyEval_RestoreThread").has_value();
    const std::optional<Symbol> lock = is_c_library ? binary->exported("pthread_mutex_lock") : std::nullopt;
    // Before glibc 2.34, libc has a stub with this name, and libpthread has the function.
    if (lock && (program.mutex_lock == 0 || name.starts_with("libpthread"))) {
      program.mutex_lock = lock->start + program.modules.back().shift;
    }
    if (!program.interpreter) program.interpreter = find_interpreter(program.modules.back());
  }
  return program;
}

uint64_t Place::digest() const {
  uint64_t digest = 0;
  for (const NativeFrame& frame : native) digest = scramble(digest + frame.address);
  for (const PythonFrame& frame : python) digest = scramble(scramble(digest + frame.first_line) + frame.offset);
  return digest;
}

std::optional<Place> place_of(const Program& program, const Thread& thread, const Registers& registers) {
  Place place;
  Unwinder unwinder(program, thread, registers);
  const std::optional<NativeFrame> innermost = unwinder.frame();
  if (!innermost) return std::nullopt;
  for (size_t depth = 0; depth < kFramesMax; ++depth) {
    const std::optional<NativeFrame> frame = unwinder.frame();
    if (!frame || (program.interpreter && frame->module->binary == program.interpreter->binary)) break;
    if (is_allocator(name_of(*frame))) return std::nullopt;
    if (!frame->module->is_c_library) place.native.push_back(*frame);
    if (!unwinder.ascend(*frame)) break;
  }
  if (program.interpreter && place.native.empty() && is_global_lock(*innermost)) return std::nullopt;
  if (program.interpreter) place.python = python_frames(*program.interpreter, thread, registers.thread_pointer());
  const auto is_of_go_runtime = [](const NativeFrame& frame) { return name_of(frame).starts_with("runtime"); };
  if (place.python.empty() && std::ranges::all_of(place.native, is_of_go_runtime)) return std::nullopt;
  return place;
}

std::string describe_place(const Program& program, const Thread& thread, const Place& place) {
  std::vector<std::string> names;
  for (const NativeFrame& frame : place.native) {
    if (!is_standard(name_of(frame))) names.push_back(describe_frame(frame));
  }
  // The user's function may have been inlined into one of the standard library.
  if (names.empty() && !place.native.empty()) names.push_back(describe_frame(place.native.front()));
  if (!place.python.empty()) names.resize(std::min(names.size(), kNamedFrames - 1));
  for (const PythonFrame& frame : place.python) names.push_back(describe_frame(*program.interpreter, thread, frame));
  std::string text = names.front();
  for (size_t index = 1; index < std::min(names.size(), kNamedFrames); ++index) {
    text += (index == 1 ? ", called from " : ", from ") + names[index];
  }
  return text;
}

}  // namespace gong
