// Reads .eh_frame, in which compilers describe the extent and the stack frame of each function, even in stripped files.
//
// After DWARF 5, section 6.4, and the Linux Standard Base. Only the rules that ordinary functions need are understood.
#include "symbols/binary.hpp"

namespace gong {
namespace {

// DWARF's numbers of the registers of x86-64.
constexpr uint64_t kFramePointer = 6, kStackPointer = 7, kReturnAddress = 16;
constexpr uint8_t kRelative32 = 0x1b;  // DW_EH_PE_pcrel | DW_EH_PE_sdata4, the usual encoding of addresses

// The instructions DW_CFA_*. The first three have an operand in their low six bits.
enum : uint8_t {
  kAdvance = 0x40,
  kOffset = 0x80,
  kRestore = 0xc0,
  kNop = 0x00,
  kAdvance1 = 0x02,
  kAdvance2 = 0x03,
  kAdvance4 = 0x04,
  kUndefined = 0x07,
  kRememberState = 0x0a,
  kRestoreState = 0x0b,
  kDefineFrame = 0x0c,
  kDefineFrameRegister = 0x0d,
  kDefineFrameOffset = 0x0e,
  kArgumentsSize = 0x2e,
};

// Reads numbers one after the other. Beyond the end, they are zero.
struct Reader {
  std::string_view bytes;
  size_t at = 0;

  bool is_done() const { return at >= bytes.size(); }

  template <typename Number>
  Number fixed() {
    return record_at<Number>(bytes, std::exchange(at, at + sizeof(Number)));
  }

  // Reads an unsigned number in LEB128.
  uint64_t variable() {
    uint64_t number = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      const auto byte = fixed<uint8_t>();
      number |= uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) break;
    }
    return number;
  }
};

// Returns a reader of an entry, which stands after its length.
Reader entry_at(const Section& frames, size_t offset) {
  const size_t start = offset + sizeof(uint32_t);
  return {frames.bytes.substr(0, start + record_at<uint32_t>(frames.bytes, offset)), start};
}

// Returns the initial instructions of a common entry (a CIE), if it has the form that compilers use for x86-64.
std::optional<Reader> read_common_entry(Reader entry) {
  constexpr uint64_t kMinusEight = 0x78;  // in signed LEB128
  entry.at += sizeof(uint32_t) + 1;       // its ID and its version
  const std::string_view augmentation = string_at(entry.bytes, entry.at);
  entry.at += augmentation.size() + 1;
  const uint64_t code_unit = entry.variable(), data_unit = entry.variable(), return_address = entry.variable();
  if (code_unit != 1 || data_unit != kMinusEight || return_address != kReturnAddress) return std::nullopt;
  // A signal's frame has an "S" after the "R". Its entry begins one byte before the code.
  if (!augmentation.starts_with('z') || !augmentation.ends_with('R')) return std::nullopt;
  const uint64_t data_size = entry.variable();
  entry.at += data_size - 1;
  if (entry.fixed<uint8_t>() != kRelative32) return std::nullopt;
  return entry;
}

// The entry of a function (an FDE).
struct Description {
  Function function;
  Reader initial_instructions, instructions;
};

std::optional<Description> read_description(const Section& frames, size_t offset) {
  Reader entry = entry_at(frames, offset);
  const size_t origin = entry.at;
  const auto distance = entry.fixed<uint32_t>();
  if (distance == 0 || distance > origin) return std::nullopt;
  const std::optional<Reader> initial = read_common_entry(entry_at(frames, origin - distance));
  if (!initial) return std::nullopt;
  const uint64_t here = frames.address + entry.at, start = here + entry.fixed<int32_t>();
  const uint64_t size = entry.fixed<uint32_t>(), data_size = entry.variable();
  entry.at += data_size;
  return Description{{start, size, offset}, *initial, entry};
}

FrameRule::Base base_of(uint64_t number) {
  if (number == kStackPointer) return FrameRule::Base::kStackPointer;
  return number == kFramePointer ? FrameRule::Base::kFramePointer : FrameRule::Base::kUnknown;
}

// Applies instructions until they have passed `distance` bytes of code. Returns false if no caller can be found.
bool apply(Reader code, int64_t distance, FrameRule& rule) {
  std::vector<FrameRule> remembered;
  while (!code.is_done() && distance >= 0) {
    const auto byte = code.fixed<uint8_t>();
    const uint8_t operand = byte & 0x3f, instruction = byte == operand ? byte : byte - operand;
    switch (instruction) {
      case kNop: break;
      case kAdvance: distance -= operand; break;
      case kAdvance1: distance -= code.fixed<uint8_t>(); break;
      case kAdvance2: distance -= code.fixed<uint16_t>(); break;
      case kAdvance4: distance -= code.fixed<uint32_t>(); break;
      case kOffset:
        if (const uint64_t words = code.variable(); operand == kFramePointer) rule.saved_frame_pointer = -8 * words;
        break;
      case kRestore:
        if (operand == kFramePointer) rule.saved_frame_pointer.reset();
        break;
      case kUndefined:
        if (code.variable() == kReturnAddress) return false;  // this is the thread's first function
        break;
      case kRememberState: remembered.push_back(rule); break;
      case kRestoreState:
        if (remembered.empty()) return false;
        rule = remembered.back();
        remembered.pop_back();
        break;
      case kDefineFrame: rule.base = base_of(code.variable()); [[fallthrough]];
      case kDefineFrameOffset: rule.offset = code.variable(); break;
      case kDefineFrameRegister: rule.base = base_of(code.variable()); break;
      case kArgumentsSize: code.variable(); break;
      default: return false;
    }
  }
  return true;
}

}  // namespace

std::vector<Function> functions_with_frames(const Section& frames) {
  std::vector<Function> functions;
  for (size_t offset = 0; offset < frames.bytes.size(); offset = entry_at(frames, offset).bytes.size()) {
    if (const auto description = read_description(frames, offset)) functions.push_back(description->function);
  }
  return functions;
}

FrameRule frame_rule(const Section& frames, const Function& function, uint64_t address) {
  const Description description = read_description(frames, function.frame_entry.value()).value();
  FrameRule rule;
  if (!apply(description.initial_instructions, 0, rule)) return {};
  return apply(description.instructions, address - function.start, rule) ? rule : FrameRule{};
}

}  // namespace gong
