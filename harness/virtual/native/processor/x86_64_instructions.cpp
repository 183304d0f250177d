// Finds the length of an instruction of x86-64, and whether it is atomic.
//
// After the opcode maps in appendix A of Intel's manual, volume 2. Instructions that only a kernel or an ancient
// program would use count as invalid, so that data is unlikely to pass for code.
#ifdef __x86_64__
#include "processor/processor.hpp"

namespace gong {
namespace {

// What follows each opcode:
//
//     .  nothing      m  a ModRM operand      g  a ModRM operand, and an immediate if the instruction is `test`
//     b  1 byte       B  ModRM and 1 byte     v  an immediate as large as the operand
//     w  2 bytes      z  2 or 4 bytes         o  an absolute address
//     d  4 bytes      Z  ModRM and z          x  the opcode is invalid, a prefix or an escape
constexpr std::string_view kFirstMap =
    "mmmmbzxxmmmmbzxx"   // 0x00
    "mmmmbzxxmmmmbzxx"   // 0x10
    "mmmmbzxxmmmmbzxx"   // 0x20
    "mmmmbzxxmmmmbzxx"   // 0x30
    "xxxxxxxxxxxxxxxx"   // 0x40
    "................"   // 0x50
    "xxxmxxxxzZbBxxxx"   // 0x60
    "bbbbbbbbbbbbbbbb"   // 0x70
    "BZxBmmmmmmmmxmxm"   // 0x80
    "..........x....."   // 0x90
    "oooo....bz......"   // 0xa0
    "bbbbbbbbvvvvvvvv"   // 0xb0
    "BBw.xxBZx.xx.bxx"   // 0xc0
    "mmmmxxxxmmmmmmmm"   // 0xd0
    "bbbbxxxxddxbxxxx"   // 0xe0
    "xxxx..gg..xx..mm";  // 0xf0
constexpr std::string_view kSecondMap =
    "xmxxx.xxxxx.xmxx"   // 0x0f 0x00
    "mmmmmmmmmmmmmmmm"   // 0x0f 0x10
    "xxxxxxxxmmmmmmmm"   // 0x0f 0x20
    "x.x.xxxxxxxxxxxx"   // 0x0f 0x30
    "mmmmmmmmmmmmmmmm"   // 0x0f 0x40
    "mmmmmmmmmmmmmmmm"   // 0x0f 0x50
    "mmmmmmmmmmmmmmmm"   // 0x0f 0x60
    "BBBBmmm.xxxxmmmm"   // 0x0f 0x70
    "dddddddddddddddd"   // 0x0f 0x80
    "mmmmmmmmmmmmmmmm"   // 0x0f 0x90
    "xx.mBmxxxxxmBmmm"   // 0x0f 0xa0
    "mmxmxxmmmmBmmmmm"   // 0x0f 0xb0
    "mmBmBBBm........"   // 0x0f 0xc0
    "mmmmmmmmmmmmmmmm"   // 0x0f 0xd0
    "mmmmmmmmmmmmmmmm"   // 0x0f 0xe0
    "mmmmmmmmmmmmmmmm";  // 0x0f 0xf0
static_assert(kFirstMap.size() == 256 && kSecondMap.size() == 256);

constexpr uint8_t kOperandSize = 0x66, kAddressSize = 0x67, kEscape = 0x0f, kVex2 = 0xc5, kVex3 = 0xc4, kEvex = 0x62;
constexpr uint8_t kExchangeBytes = 0x86, kExchange = 0x87, kPop = 0x8f, kTestBytes = 0xf6, kZeroUpper = 0x77;

constexpr bool is_prefix(uint8_t byte) {
  const bool is_segment = (byte & 0xe7) == 0x26 || byte == 0x64 || byte == 0x65;
  const bool is_repeat = byte == 0xf2 || byte == 0xf3;
  return is_segment || is_repeat || byte == kOperandSize || byte == kAddressSize || byte == kLockPrefix;
}

class Decoder {
 public:
  explicit Decoder(std::string_view code) : code_(code) {}

  std::optional<Instruction> decode() {
    read_prefixes();
    const uint8_t opcode = next();
    const char form = form_of(opcode);
    const bool has_operand = form == 'm' || form == 'B' || form == 'Z' || form == 'g';
    const uint8_t operand = has_operand ? next() : 0;
    const bool is_in_memory = has_operand && operand < 0xc0;
    const int extension = operand >> 3 & 7;
    // With another extension, the opcode of `pop` begins an instruction of AMD's XOP.
    if (form == 'x' || (is_locked_ && !is_in_memory) || (opcode == kPop && extension != 0)) return std::nullopt;
    if (is_in_memory) skip_address(operand);
    if (form == 'g' && extension < 2) at_ += immediate_size(opcode == kTestBytes ? 'b' : 'z');
    at_ += immediate_size(form);
    if (at_ > std::min(code_.size(), kInstructionSizeMax)) return std::nullopt;
    return Instruction{at_, is_in_memory && (is_locked_ || opcode == kExchange || opcode == kExchangeBytes)};
  }

 private:
  uint8_t peek() const { return at_ < code_.size() ? code_[at_] : 0; }

  uint8_t next() {
    const uint8_t byte = peek();
    ++at_;
    return byte;
  }

  void read_prefixes() {
    while (is_prefix(peek())) {
      const uint8_t prefix = next();
      is_locked_ |= prefix == kLockPrefix;
      is_16_bit_ |= prefix == kOperandSize;
      has_short_address_ |= prefix == kAddressSize;
    }
    if (peek() >> 4 == 4) is_64_bit_ = next() & 8;  // REX.W
  }

  // Reads the rest of the opcode, and returns its letter.
  char form_of(uint8_t first) {
    if (first == kVex2 || first == kVex3 || first == kEvex) return form_of_vector_instruction(first);
    if (first != kEscape) return kFirstMap[first];
    const uint8_t second = next();
    if (second != 0x38 && second != 0x3a) return kSecondMap[second];
    next();
    return second == 0x38 ? 'm' : 'B';
  }

  char form_of_vector_instruction(uint8_t first) {
    const int map = first == kVex2 ? 1 : peek() & (first == kVex3 ? 0x1f : 0x07);
    at_ += first == kVex2 ? 1 : first == kVex3 ? 2 : 3;
    const uint8_t opcode = next();
    switch (map) {
      case 1: return opcode == kZeroUpper || kSecondMap[opcode] == 'B' ? kSecondMap[opcode] : 'm';
      case 2: return 'm';
      case 3: return 'B';
      default: return 'x';
    }
  }

  void skip_address(uint8_t operand) {
    const int mode = operand >> 6, base = (operand & 7) == 4 ? next() & 7 : operand & 7;
    if (mode == 1) at_ += 1;
    if (mode == 2 || (mode == 0 && base == 5)) at_ += 4;
  }

  size_t immediate_size(char form) const {
    switch (form) {
      case 'b':
      case 'B': return 1;
      case 'w': return 2;
      case 'd': return 4;
      case 'z':
      case 'Z': return is_16_bit_ && !is_64_bit_ ? 2 : 4;
      case 'v': return is_64_bit_ ? 8 : immediate_size('z');
      case 'o': return has_short_address_ ? 4 : 8;
      default: return 0;
    }
  }

  std::string_view code_;
  size_t at_ = 0;
  bool is_locked_ = false, is_16_bit_ = false, is_64_bit_ = false, has_short_address_ = false;
};

}  // namespace

std::optional<Instruction> decode_instruction(std::string_view code) { return Decoder(code).decode(); }

}  // namespace gong
#endif
