// Reads Jepsen's history.edn, pairing events in file order as they are read.
//
// history/formats/jepsen*.py and history/pairing.py define and explain the rules. On anything that breaks a rule, or
// might, this reader gives up and the Python reader takes over.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "edn.hpp"
#include "hash_map.hpp"
#include "reader.hpp"

namespace gong {

// Detects concatenated per-process files: the numbers restart, and each process occurs in only one part.
class Parts {
 public:
  void take(std::int64_t process, std::int64_t number) {
    if (is_mixed_) return;
    if (number < last_) ++part_;
    last_ = number;
    is_mixed_ = parts_.at(process, part_) != part_;
  }
  bool are_joined() const { return part_ > 0 && !is_mixed_; }

 private:
  HashMap<std::int64_t, std::int32_t, HashWord> parts_;  // the part of each process
  std::int64_t last_ = INT64_MIN;
  std::int32_t part_ = 0;
  bool is_mixed_ = false;
};

class EdnReader final : public Reader {
 public:
  bool finish() override;

  // What Python must parse, with its line: the maps of the nemesis, those with skipped fields, and some comments.
  std::vector<std::pair<std::string, std::int64_t>> unread;

  // The names of the fields that were ignored.
  std::vector<std::string> others;

  // Whether a client's value or error has a map with integer keys, which Python must restore; see `kIntegerKey`.
  bool has_integer_keys = false;

 private:
  enum class Type { none, invoke, ok, fail, info };

  struct Event {
    Type type;
    bool is_nemesis, has_process, has_time, has_index;
    bool has_skipped, has_skipped_value;  // fields that only Python can read
    std::int64_t process, time, index;
    std::int32_t column;
    std::string_view f;
    Word key, value, error;
  };

  bool line() override;
  bool map();
  std::int32_t column_of_map(const char* begin);
  bool member(std::string_view name, Event& event, unsigned& seen);
  bool type(Event& event);
  bool process(Event& event);
  bool plain_value();
  bool value(Word& word);
  bool error(Word& word);
  bool call(const Event& event);
  bool respond(const Event& event);
  Word reason_in(Word value, Word asked);
  bool repeats_argument(Word told, Word asked) const;

  static constexpr std::int32_t kFree = -1, kRetired = -2;
  Edn edn_;
  std::string json_text_;
  HashMap<Word, std::int32_t, HashWord> processes_;  // the open operation, kFree or kRetired
  char close_ = '\0';                                // closes the list around all events, if any
  bool has_begun_ = false, has_ended_ = false;
  bool event_has_integer_keys_ = false;
  // The previous map of this line: where it began, its column, and the number of operations before it.
  const char* previous_ = nullptr;
  std::int32_t previous_column_ = 0;
  std::size_t previous_size_ = 0;
  Parts by_index_, by_time_;
  std::int64_t position_ = 0;
  std::int32_t rank_ = 0;
};

}  // namespace gong
