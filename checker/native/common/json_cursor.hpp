// Takes apart the JSON texts of columns, which are valid, have no blanks, and contain no numbers but integers.
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>

#include "../../../history/native/hash_map.hpp"

namespace gong {

// Thrown for input that does not have the expected form. Python then reads it, and words the error if there is one.
struct UnusualInput {};

inline void expect(bool is_usual) {
  if (!is_usual) throw UnusualInput{};
}

class JsonCursor {
 public:
  explicit JsonCursor(std::string_view text) : rest_(text) {}

  [[nodiscard]] bool is_at(char next) const { return rest_.starts_with(next); }

  // Consumes `prefix` if it comes next.
  bool take(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  void skip(std::string_view prefix) { expect(take(prefix)); }

  // Calls `read_item` at each item of a list.
  void for_each_item(auto read_item) {
    for (skip("["); !take("]"); take(",")) read_item();
  }

  // Consumes an integer that is small enough for arithmetic without overflow.
  std::int64_t integer() {
    std::int64_t number = 0;
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), number);
    expect(error == std::errc{} && -kIntegerMax <= number && number <= kIntegerMax);
    rest_.remove_prefix(end - rest_.data());
    return number;
  }

  // Consumes any value, and returns its text.
  std::string_view value() {
    std::size_t at = 0;
    for (int depth = 0; at < rest_.size(); ++at) {
      const char c = rest_[at];
      if (c == '"') at = closing_quote(at);
      if (depth == 0 && (c == ',' || c == ']' || c == '}')) break;
      depth += (c == '[' || c == '{') - (c == ']' || c == '}');
    }
    expect(at > 0);
    const std::string_view text = rest_.substr(0, at);
    rest_.remove_prefix(at);
    return text;
  }

 private:
  static constexpr std::int64_t kIntegerMax = INT64_MAX / 2;

  [[nodiscard]] std::size_t closing_quote(std::size_t at) const {
    for (++at; rest_[at] != '"';) at += rest_[at] == '\\' ? 2 : 1;
    return at;
  }

  std::string_view rest_;
};

// A JSON text as the key of a hash table. Most are short, and are then compared without a visit to their memory.
struct Token {
  Token() = default;
  Token(std::string_view json) : text(json) {
    for (const char c : json.substr(0, sizeof head)) head = head << 8 | static_cast<unsigned char>(c);
  }

  [[nodiscard]] bool is_short() const { return text.size() <= sizeof head; }
  bool operator==(const Token& other) const {
    return head == other.head && text.size() == other.text.size() && (is_short() || text == other.text);
  }

  struct Hash {
    std::size_t operator()(const Token& token) const {
      return token.is_short() ? mixed(token.head) : std::hash<std::string_view>{}(token.text);
    }
  };

  std::string_view text;
  std::uint64_t head = 0;  // the first eight bytes
};

// An integer or a string that is used as a key. Keys of one type sort as they do in Python.
struct SortableKey {
  bool is_string;
  std::int64_t number;
  std::string_view characters;

  static SortableKey of(std::string_view json) {
    if (!json.starts_with('"')) return {false, JsonCursor(json).integer(), {}};
    expect(json.find('\\') == std::string_view::npos);  // an escape does not sort as its character does
    return {true, 0, json.substr(1, json.size() - 2)};
  }

  auto operator<=>(const SortableKey&) const = default;
};

}  // namespace gong
