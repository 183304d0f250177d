// The columns of a history, as the sweeps and their replay read them. `history/columns.py` explains the words.
#pragma once

#include <charconv>
#include <span>
#include <string>
#include <unordered_map>

#include "../../history/native/columns.hpp"

namespace gong::sweeps {

enum class Model : std::uint8_t { queue, stack, heap, set, mutex, counter, list, text, register_ };

// As in `checker/columnar/sweeps.py`.
enum class Verb : std::uint8_t { insert, take, peek, contains, read, append, write, erase, cas };

// No word of a history: a string in a list that no operation has by itself.
inline constexpr Word kStranger = 16;

class History {
 public:
  Model model = Model::queue;
  std::span<const std::int32_t> calls, returns;
  std::span<const std::uint8_t> outcomes, names, text_kinds;
  std::span<const Word> keys, sessions, values, outputs, pairs;  // the first two may be empty
  std::span<const std::int64_t> text_ends;
  std::string_view verbs;  // by name
  std::string_view text_bytes;

  [[nodiscard]] std::size_t size() const { return calls.size(); }
  [[nodiscard]] Verb verb(std::size_t i) const { return static_cast<Verb>(verbs[names[i]]); }
  [[nodiscard]] Outcome outcome(std::size_t i) const { return static_cast<Outcome>(outcomes[i]); }
  [[nodiscard]] Word key(std::size_t i) const { return at(keys, i); }
  [[nodiscard]] Word session(std::size_t i) const { return at(sessions, i); }
  [[nodiscard]] Word value(std::size_t i) const { return at(values, i); }
  [[nodiscard]] Word output(std::size_t i) const { return at(outputs, i); }

  [[nodiscard]] bool is_string(Word word) const { return is_text(word, TextKind::string); }
  // Such words are equal exactly when the values are.
  [[nodiscard]] bool is_scalar(Word word) const {
    return tag_of(word) == Tag::constant || tag_of(word) == Tag::number || is_string(word);
  }
  // Of a string, as JSON spells them.
  [[nodiscard]] std::string_view characters(Word word) const { return inside(payload_of(word)); }
  [[nodiscard]] Word first(Word pair) const { return pairs[2 * payload_of(pair)]; }
  [[nodiscard]] Word second(Word pair) const { return pairs[2 * payload_of(pair) + 1]; }

  // Calls `use` with each element. False where it is no list of whole numbers and strings.
  template <typename Use>
  bool each(Word list, Use use) const {
    if (tag_of(list) == Tag::pair) {
      if (!is_scalar(first(list)) || !is_scalar(second(list))) return false;
      use(first(list));
      use(second(list));
      return true;
    }
    if (!is_text(list, TextKind::list)) return false;
    const std::string_view json = inside(payload_of(list));
    const char* const end = json.data() + json.size();
    for (const char* at = json.data(); at < end; ++at) {
      if (*at == '"') {
        const char* const begin = ++at;
        while (*at != '"') at += *at == '\\' ? 2 : 1;
        use(string_of({begin, at++}));
      } else {
        std::int64_t number = 0;
        const auto read = std::from_chars(at, end, number);
        const Word word = tagged(number, Tag::number);
        if (read.ec != std::errc{} || payload_of(word) != number) return false;
        use(word);
        at = read.ptr;
      }
      if (at < end && *at != ',') return false;
    }
    return true;
  }

 private:
  static Word at(std::span<const Word> column, std::size_t i) {
    return column.empty() || column[i] == kAbsent ? kNull : column[i];
  }

  [[nodiscard]] bool is_text(Word word, TextKind kind) const {
    return tag_of(word) == Tag::text && static_cast<TextKind>(text_kinds[payload_of(word)]) == kind;
  }

  // Without its quotes or brackets.
  [[nodiscard]] std::string_view inside(std::size_t text) const {
    const std::size_t begin = text == 0 ? 0 : text_ends[text - 1];
    return text_bytes.substr(begin + 1, text_ends[text] - begin - 2);
  }

  Word string_of(std::string_view spelled) const {
    for (; indexed_ < text_ends.size(); ++indexed_) {
      const Word word = tagged(static_cast<std::int64_t>(indexed_), Tag::text);
      if (is_string(word)) strings_.emplace(characters(word), word);
    }
    const auto found = strings_.find(spelled);
    return found == strings_.end() ? kStranger : found->second;
  }

  mutable std::unordered_map<std::string_view, Word> strings_;  // made when a list has one
  mutable std::size_t indexed_ = 0;
};

// Why `order` is no linearization of the operations `members`, which are all of one object; else empty.
std::string flaw(const History& history, std::span<const std::uint32_t> members,
                 std::span<const std::uint32_t> order);

}  // namespace gong::sweeps
