// The view of a history that all native engines and the replay read: its columns, its model and its initial value.
// `history/native/values.hpp` explains how values are encoded as words. `common/bindings.cpp` builds the view.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>

#include "../../../history/native/columns.hpp"

namespace gong {

// `heap` is the priority queue. `text` is `kv` with appends, and `register_` is any other register.
enum class Model : std::uint8_t { unknown, queue, stack, heap, set, mutex, counter, list, text, register_ };

// What an operation does. Acquiring a lock is `insert` and releasing it is `take`. The model rejects `unknown`.
enum class Verb : std::uint8_t { unknown, insert, take, peek, contains, read, append, write, erase, cas };

// What the response to a write, append or cas says: it took effect, it found another value, or neither is certain.
enum class Reply : std::uint8_t { done, missed, unclear };

// Stands for a value that has no word: an initial value or a string in a list that no operation mentions by itself.
inline constexpr Word kUnmentioned = 16;

class History {
 public:
  Model model = Model::unknown;
  Word initial = kNull;                          // the initial value of registers; all other objects start empty
  std::array<Verb, 256> verbs{};                 // by the number of the operation's name
  std::span<const std::int32_t> calls, returns;  // distinct points in time; a missing return is negative
  std::size_t points = 0;                        // every call and return is less than this
  std::span<const std::uint8_t> outcomes, names, text_kinds;
  std::span<const Word> keys, sessions;  // empty if no operation has one
  std::span<const Word> values, outputs, pairs;
  std::span<const std::int64_t> text_ends;
  std::string_view text_bytes;

  [[nodiscard]] std::size_t size() const { return calls.size(); }
  [[nodiscard]] Verb verb(std::size_t i) const { return verbs[names[i]]; }
  [[nodiscard]] Outcome outcome(std::size_t i) const { return static_cast<Outcome>(outcomes[i]); }
  [[nodiscard]] Word key(std::size_t i) const { return keys.empty() ? kNull : or_null(keys[i]); }
  [[nodiscard]] Word session(std::size_t i) const { return sessions.empty() ? kNull : or_null(sessions[i]); }
  [[nodiscard]] Word value(std::size_t i) const { return or_null(values[i]); }
  [[nodiscard]] Word output(std::size_t i) const { return or_null(outputs[i]); }

  // The rules are those of `checker/answers.py`. Python compares values instead of words, so it may understand a
  // response that is unclear here; otherwise it reports an input error.
  [[nodiscard]] Reply reply(std::size_t i) const {
    const Word response = output(i), argument = value(i);
    if (response == kTrue || response == kNull || response == argument) return Reply::done;
    const bool is_cas = verb(i) == Verb::cas;
    if (response == kFalse) return is_cas ? Reply::missed : Reply::unclear;
    if (!is_cas) return Reply::done;
    if (tag_of(argument) != Tag::pair) return Reply::unclear;
    if (tag_of(response) != Tag::pair) return response == first(argument) ? Reply::done : Reply::unclear;
    return first(response) == first(argument) && second(response) == second(argument) ? Reply::done : Reply::unclear;
  }

  // With many keys, the operations of one key are too far apart for the CPU's own prefetcher.
  void prefetch(std::span<const std::uint32_t> coming) const {
    constexpr std::size_t AHEAD = 4;
    if (coming.size() <= 3 * AHEAD) return;
    const std::uint32_t later = coming[3 * AHEAD];
    __builtin_prefetch(&calls[later]), __builtin_prefetch(&returns[later]);
    __builtin_prefetch(&values[later]), __builtin_prefetch(&outputs[later]);
    __builtin_prefetch(&names[later]), __builtin_prefetch(&outcomes[later]);
    if (const Word word = outputs[coming[2 * AHEAD]]; tag_of(word) == Tag::text)
      __builtin_prefetch(&text_ends[payload_of(word)]), __builtin_prefetch(&text_kinds[payload_of(word)]);
    for (const Word word : {values[coming[AHEAD]], outputs[coming[AHEAD]]})
      if (tag_of(word) == Tag::text) gong::prefetch(inside(payload_of(word)).data(), inside(payload_of(word)).size());
  }

  [[nodiscard]] bool is_string(Word word) const { return is_text(word, TextKind::string); }
  // Whether the word equals another exactly when the values are equal. That is false for pairs and JSON objects.
  [[nodiscard]] bool is_comparable(Word word) const {
    return tag_of(word) != Tag::pair && !is_text(word, TextKind::has_object);
  }
  [[nodiscard]] bool is_scalar(Word word) const {
    return tag_of(word) == Tag::constant || tag_of(word) == Tag::number || is_string(word);
  }
  // The characters of a string, with JSON's escapes.
  [[nodiscard]] std::string_view characters(Word word) const { return inside(payload_of(word)); }
  // A string, list or object as JSON.
  [[nodiscard]] std::string_view json(Word text) const {
    const std::string_view content = inside(payload_of(text));
    return {content.data() - 1, content.size() + 2};
  }
  [[nodiscard]] Word first(Word pair) const { return pairs[2 * payload_of(pair)]; }
  [[nodiscard]] Word second(Word pair) const { return pairs[2 * payload_of(pair) + 1]; }

  // The elements of a list as JSON, or nothing if the word is not a list.
  [[nodiscard]] std::optional<std::string_view> elements(Word word) const {
    return is_text(word, TextKind::list) ? std::optional(inside(payload_of(word))) : std::nullopt;
  }

  // The word of a string in a list.
  Word string_of(std::string_view spelled) const {
    for (; indexed_ < text_ends.size(); ++indexed_) {
      const Word word = tagged(static_cast<std::int64_t>(indexed_), Tag::text);
      if (is_string(word)) strings_.emplace(characters(word), word);
    }
    const auto found = strings_.find(spelled);
    return found == strings_.end() ? kUnmentioned : found->second;
  }

 private:
  static Word or_null(Word word) { return word == kAbsent ? kNull : word; }

  [[nodiscard]] bool is_text(Word word, TextKind kind) const {
    return tag_of(word) == Tag::text && static_cast<TextKind>(text_kinds[payload_of(word)]) == kind;
  }

  // A text without its quotes or brackets.
  [[nodiscard]] std::string_view inside(std::size_t text) const {
    const std::size_t begin = text == 0 ? 0 : text_ends[text - 1];
    return text_bytes.substr(begin + 1, text_ends[text] - begin - 2);
  }

  mutable std::unordered_map<std::string_view, Word> strings_;  // built when a list first contains a string
  mutable std::size_t indexed_ = 0;
};

}  // namespace gong
