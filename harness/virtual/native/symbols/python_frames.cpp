// Reads the frames of a thread of CPython from its memory, as py-spy and Python's own remote debugger do.
#include <algorithm>

#include "symbols/places.hpp"

namespace gong {
namespace {

// The offsets of the fields that differ between versions. They come from `offsetof` with CPython's internal headers.
struct Layout {
  int first_interpreter;  // in _PyRuntimeState
  int first_thread;       // in PyInterpreterState
  int thread_id, frame;   // in PyThreadState
  int frame_in_c_frame;   // before 3.13, `frame` points to a _PyCFrame
  int code, previous;     // in _PyInterpreterFrame
  int owner;
  int first_line, instructions;  // in PyCodeObject
  int ascii_text, compact_text;  // in a string
};

constexpr int kFirstVersion = 11;
constexpr Layout kLayouts[] = {{40, 16, 152, 56, 8, 32, 48, 69, 72, 184, 48, 72},     // 3.11
                               {40, 72, 136, 56, 0, 0, 8, 70, 68, 192, 40, 56},       // 3.12
                               {632, 7344, 152, 72, -1, 0, 8, 70, 68, 200, 40, 56},   // 3.13
                               {808, 7344, 152, 72, -1, 0, 8, 74, 68, 208, 40, 56},   // 3.14
                               {936, 7336, 176, 72, -1, 0, 8, 74, 68, 208, 40, 56}};  // 3.15

// These offsets are the same in all of those versions.
constexpr int kType = 8, kSize = 16, kStringState = 32, kBytesText = 32;
constexpr int kNextThread = 8, kInstruction = 56, kFileName = 112, kQualifiedName = 128, kLineTable = 136;

constexpr uint8_t kOwnedByC = 3;  // such a frame only marks where C code has called the interpreter
constexpr size_t kPythonFramesMax = 3, kThreadsMax = 1000, kTextMax = 1 << 16;

const Layout& layout_of(const Interpreter& interpreter) { return kLayouts[interpreter.minor_version - kFirstVersion]; }

// A null pointer stays null, so a chain of reads needs only one test at its end.
uint64_t field(const Thread& thread, uint64_t object, int offset) {
  return object == 0 ? 0 : thread.read<uint64_t>(object + offset).value_or(0);
}

uint64_t innermost_frame(const Interpreter& interpreter, const Thread& thread, uint64_t thread_pointer) {
  const Layout& layout = layout_of(interpreter);
  uint64_t& state = thread.python_state;
  if (field(thread, state, layout.thread_id) != thread_pointer) {
    state = field(thread, field(thread, interpreter.runtime, layout.first_interpreter), layout.first_thread);
    for (size_t count = 1; state != 0 && field(thread, state, layout.thread_id) != thread_pointer; ++count) {
      state = count < kThreadsMax ? field(thread, state, kNextThread) : 0;
    }
  }
  const uint64_t frame = field(thread, state, layout.frame);
  return layout.frame_in_c_frame < 0 ? frame : field(thread, frame, layout.frame_in_c_frame);
}

// Returns a string, with a question mark for each character that is not ASCII.
std::string read_string(const Layout& layout, const Thread& thread, uint64_t object) {
  const uint64_t state = field(thread, object, kStringState), width = std::max<uint64_t>(state >> 2 & 7, 1);
  const bool is_ascii = state >> 6 & 1;
  const size_t length = std::min(field(thread, object, kSize), kTextMax);
  const std::string bytes =
      thread.read_bytes(object + (is_ascii ? layout.ascii_text : layout.compact_text), length * width);
  std::string text;
  for (size_t at = 0; at < bytes.size(); at += width) {
    const auto letter = record_at<uint32_t>(part_of(bytes, at, width), 0);
    text += letter < 0x80 ? static_cast<char>(letter) : '?';
  }
  return text;
}

// Returns the signed number at an offset of a table of lines. Each byte has six of its bits, and the sign comes first.
int signed_number_at(std::string_view table, size_t at) {
  uint32_t number = 0;
  for (int shift = 0; shift < 32; shift += 6) {
    const auto byte = record_at<uint8_t>(table, at++);
    number |= (byte & 0x3fU) << shift;
    if (byte < 0x40) break;
  }
  return number & 1 ? -static_cast<int>(number >> 1) : static_cast<int>(number >> 1);
}

// After "The locations table" in CPython's InternalDocs. Only the first byte of an entry has its highest bit set.
int line_of(std::string_view table, const PythonFrame& frame) {
  constexpr int kOneLine = 10, kNoColumns = 13, kLong = 14;
  int line = frame.first_line;
  int64_t covered = 0;
  for (size_t at = 0; at < table.size() && covered <= frame.offset; ++at) {
    const auto first = record_at<uint8_t>(table, at);
    if (first < 0x80) continue;
    const int form = first >> 3 & 15;
    if (form >= kOneLine && form < kNoColumns) line += form - kOneLine;
    if (form == kNoColumns || form == kLong) line += signed_number_at(table, at + 1);
    covered += 2 * ((first & 7) + 1);
  }
  return line;
}

}  // namespace

std::optional<Interpreter> find_interpreter(const Module& module) {
  const Binary& binary = *module.binary;
  const auto version = binary.exported("Py_Version");
  const auto runtime = binary.exported("_PyRuntime"), code_type = binary.exported("PyCode_Type");
  if (!version || !runtime || !code_type) return std::nullopt;
  const int minor = record_at<uint64_t>(binary.bytes_at(version->start, version->size), 0) >> 16 & 0xff;
  if (minor < kFirstVersion || minor >= kFirstVersion + std::ssize(kLayouts)) return std::nullopt;
  // A build without the global lock has other layouts.
  if (binary.exported("_Py_DecRefShared")) return std::nullopt;
  return Interpreter{&binary, runtime->start + module.shift, code_type->start + module.shift, minor};
}

std::vector<PythonFrame> python_frames(const Interpreter& interpreter, const Thread& thread, uint64_t thread_pointer) {
  const Layout& layout = layout_of(interpreter);
  std::vector<PythonFrame> frames;
  uint64_t address = innermost_frame(interpreter, thread, thread_pointer);
  for (size_t depth = 0; address != 0 && frames.size() < kPythonFramesMax && depth < 2 * kPythonFramesMax; ++depth) {
    const std::string frame = thread.read_bytes(address, layout.owner + 1);
    address = record_at<uint64_t>(frame, layout.previous);
    if (record_at<uint8_t>(frame, layout.owner) >= kOwnedByC) continue;
    const uint64_t code = record_at<uint64_t>(frame, layout.code) & ~uint64_t{3};  // a tag, from 3.14 on
    const std::string header = thread.read_bytes(code, layout.first_line + sizeof(int32_t));
    if (record_at<uint64_t>(header, kType) != interpreter.code_type) break;
    const int64_t offset = record_at<uint64_t>(frame, kInstruction) - (code + layout.instructions);
    frames.push_back({code, record_at<int32_t>(header, layout.first_line), offset});
  }
  return frames;
}

std::string describe_frame(const Interpreter& interpreter, const Thread& thread, const PythonFrame& frame) {
  const Layout& layout = layout_of(interpreter);
  const uint64_t lines = field(thread, frame.code, kLineTable);
  const std::string table = thread.read_bytes(lines + kBytesText, std::min(field(thread, lines, kSize), kTextMax));
  const FileName file{.path = read_string(layout, thread, field(thread, frame.code, kFileName))};
  const std::string function = read_string(layout, thread, field(thread, frame.code, kQualifiedName));
  return function + " (" + file.last_part() + ":" + std::to_string(line_of(table, frame)) + ")";
}

}  // namespace gong
