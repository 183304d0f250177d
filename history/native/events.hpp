// Reads gong's own history format, pairing events as they are read.
//
// history/pairing.py defines and explains the rules. On anything that breaks a rule, or might, this reader gives up,
// and the Python reader reports the error.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "hash_map.hpp"
#include "reader.hpp"

namespace gong {

class EventReader final : public Reader {
 public:
  // `lines_before` is the number of lines before the first one that is fed. With a header, indices may have no gaps.
  EventReader(std::int64_t lines_before, bool has_header, Spellings spellings)
      : Reader(std::move(spellings)), has_header_(has_header) {
    line_number = lines_before;
  }

  // The lines that hold annotations, with their numbers, for Python to parse.
  std::vector<std::pair<std::string, std::int64_t>> annotations;
  // Their times in nanoseconds; empty in a history without times.
  std::vector<std::int64_t> annotation_times;

 private:
  using Type = EventType;

  struct Event {
    Type type;
    bool has_index, has_time, has_f;
    std::int64_t index, time;
    std::string_view f;
    Word process, key, value, argument, output, session, node, error, stamp;
    std::int64_t seq;
  };

  struct SessionSeq {
    Word session;
    std::int64_t seq;
    bool operator==(const SessionSeq& other) const { return session == other.session && seq == other.seq; }
  };
  struct HashSessionSeq {
    std::size_t operator()(const SessionSeq& key) const {
      return mixed(static_cast<std::uint64_t>(key.session) * 0x9e3779b97f4a7c15ULL ^
                   static_cast<std::uint64_t>(key.seq));
    }
  };

  bool line() override;
  bool has_order() const override;
  bool member(const Spelling& field, Event& event);
  bool event_time(const Spelling& field, Event& event);
  bool count_seconds();
  bool type(Event& event);
  bool optional_number(bool& has, std::int64_t& number);
  bool place(const Event& event);
  bool is_annotation(const Event& event);
  bool call(const Event& event);
  bool respond(const Event& event);
  bool result(const Event& event, Word argument, Word& answer) const;
  bool is_taken(Word answer, Word argument) const;

  static constexpr std::int32_t kFree = -1, kRetired = -2, kCommentator = -3;
  HashMap<Word, std::int32_t, HashWord> processes_;         // the open operation, or one of the constants above
  HashMap<SessionSeq, std::int32_t, HashSessionSeq> seqs_;  // the open operation, or kRetired
  HashMap<Word, bool, HashWord> retired_sessions_;
  bool has_header_;
  bool in_seconds_ = false;  // a time without a unit had a fraction
  bool is_indexed_ = false;
  std::int64_t index_ = -1;
  std::int64_t first_time_ = 0;  // the time of the first client event
  bool is_one_time_ = true;
  int is_timed_ = -1;  // -1 until the first event has been read
  std::int64_t time_ = kNoNumber;
};

}  // namespace gong
