// Reads the EDN of Jepsen histories one line at a time, and converts its values to JSON.
//
// Like json.hpp, and for the same reason, it gives up (returns false) on anything invalid or merely rare. json.hpp then
// parses the JSON, so both formats share one definition of a value.
//
// Every line must end with a newline. No loop advances past it, so none needs to check for the end of the buffer.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace gong {

// JSON has no integer keys, so such a key becomes a string of this character and the digits. A string key that begins
// with this character is left to Python. `_INTEGER_KEY` in history/formats/jepsen_edn.py must be the same.
inline constexpr char kIntegerKey = '\x7f';

class Edn {
 public:
  void begin(const char* line) { p_ = line; }
  const char* position() const { return p_; }
  void skip_blanks() {
    while (*p_ == ' ' || *p_ == ',' || *p_ == '\t' || *p_ == '\r') ++p_;
  }
  // Consumes `c` if it comes next.
  bool take(char c) {
    skip_blanks();
    if (*p_ != c) return false;
    ++p_;
    return true;
  }
  // Reads a keyword, and returns it without its colon.
  bool keyword(std::string_view& name);
  // Reads an integer of up to 18 digits in its canonical spelling.
  bool number(std::int64_t& number);
  // Skips a tag such as `#jepsen.history.Op`, which has no meaning for gong.
  bool tag();
  // Appends the next value to `json` as JSON. Fractions, tagged values and other rare forms are not supported. Sets may
  // contain only integers, and map keys must be strings, keywords, symbols or integers.
  bool value(std::string& json) {
    has_integer_keys_ = false;
    return value(json, 0);
  }
  // Whether a map in the latest value has an integer key.
  bool has_integer_keys() const { return has_integer_keys_; }
  // Whether a symbol, or a string that begins with a colon, has been read since the previous call. In JSON these look
  // like a string and a keyword, so only the Python reader can notice if a history has both.
  bool take_look_alikes() { return std::exchange(has_look_alikes_, false); }
  // Skips any value without validating its content. The caller must have Python validate it.
  bool skip();

 private:
  bool value(std::string& json, int depth);
  bool list(std::string& json, char close, int depth);
  bool map(std::string& json, int depth);
  bool key(std::string& json, int depth);
  bool set(std::string& json);
  bool string();
  bool word(std::string_view& word);

  const char* p_ = nullptr;
  bool has_integer_keys_ = false;
  bool has_look_alikes_ = false;
};

}  // namespace gong
