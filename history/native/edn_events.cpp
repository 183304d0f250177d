#include "edn_events.hpp"

#include <algorithm>

namespace gong {

namespace {

constexpr unsigned kOther = 0, kNotForUs = ~0U;

unsigned member_of(std::string_view name) {
  if (name == "f") return kF;
  if (name == "type") return kType;
  if (name == "time") return kTime;
  if (name == "index") return kIndex;
  if (name == "value") return kValue;
  if (name == "process") return kProcess;
  if (name == "key") return kKey;
  if (name == "error") return kError;
  return name == "session" || name == "keyspace" ? kNotForUs : kOther;
}

// More unknown fields than a recorder uses, and few enough for a linear search.
constexpr std::size_t kOthersMax = 64;

// Operations whose response repeats the argument; see _WRITES in history/formats/jepsen.py.
bool is_write(std::string_view f) { return f == "write" || f == "put" || f == "cas" || f == "add" || f == "enqueue"; }

bool is_boolean(Word word) { return word == kTrue || word == kFalse; }

}  // namespace

bool EdnReader::line() {
  edn_.begin(begin_);
  previous_ = nullptr;
  for (;;) {
    edn_.skip_blanks();
    const char next = *edn_.position();
    if (next == '\n') break;
    if (next == ';') {  // a comment, whose encoding Python validates unless it is ASCII
      if (std::any_of(edn_.position(), end_, [](char c) { return (c & 0x80) != 0; }))
        unread.emplace_back(std::string(edn_.position(), end_), line_number);
      edn_.begin(end_);
      break;
    }
    if (has_ended_) return false;
    if (!has_begun_ && (next == '[' || next == '(')) {
      close_ = next == '[' ? ']' : ')';
      edn_.take(next);
    } else if (close_ != '\0' && next == close_) {
      edn_.take(next);
      has_ended_ = true;
    } else if (!map()) {
      return false;
    }
    has_begun_ = true;
  }
  json_.begin(edn_.position());
  return edn_.position() == end_;
}

bool EdnReader::finish() {
  columns.position_count = rank_;
  columns.is_ranked = true;
  if (by_index_.are_joined() || by_time_.are_joined()) return false;  // the Python reader reorders them
  return Reader::finish() && (close_ == '\0' || has_ended_);
}

// The column of the map at `begin`, in characters, or 0 for the first map of a line. That map gets its
// column when a second one follows.
std::int32_t EdnReader::column_of_map(const char* begin) {
  const bool is_first = previous_ == nullptr;
  if (!is_first && columns.size() > previous_size_) columns.column.set(previous_size_, previous_column_);
  const auto characters = std::count_if(is_first ? begin_ : previous_, begin,
                                        [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; });
  previous_column_ = (is_first ? 1 : previous_column_) + static_cast<std::int32_t>(characters);
  previous_ = begin;
  previous_size_ = columns.size();
  return is_first ? 0 : previous_column_;
}

bool EdnReader::map() {
  const char* begin = edn_.position();
  if (*begin == '#' && !edn_.tag()) return false;
  Event event{};
  edn_.skip_blanks();
  event.column = column_of_map(edn_.position());
  if (!edn_.take('{')) return false;
  event.key = kAbsent;
  event.value = kAbsent;
  event_has_integer_keys_ = false;
  unsigned seen = 0;
  while (!edn_.take('}')) {
    std::string_view name;
    if (!edn_.keyword(name) || !member(name, event, seen)) return false;
  }
  if (event.type == Type::none || !event.has_process) return false;
  if (event.is_nemesis || event.has_skipped) unread.emplace_back(std::string(begin, edn_.position()), line_number);
  const std::int64_t position = position_++;
  if (event.is_nemesis) {
    columns.values.forget(event.value);
    return true;
  }
  if (event.has_skipped_value || rank_ == INT32_MAX) return false;
  has_integer_keys |= event_has_integer_keys_;
  if (event.has_index) by_index_.take(event.process, event.index);
  if (event.has_time) by_time_.take(event.process, event.time);
  if (!event.has_time) {
    columns.has_times = false;
    event.time = position;
  }
  return event.type == Type::invoke ? call(event) : respond(event);
}

bool EdnReader::member(std::string_view name, Event& event, unsigned& seen) {
  const unsigned which = member_of(name);
  if (which == kNotForUs || (seen & which) != 0) return false;
  seen |= which;
  edn_.skip_blanks();
  edn_.take_look_alikes();  // those of other fields do not matter
  const char* begin = edn_.position();
  switch (which) {
    case kIndex: return event.has_index = edn_.number(event.index);
    case kTime:
      if (!edn_.number(event.time)) return false;
      event.has_time = event.time >= 0;
      return true;
    case kType: return type(event);
    case kProcess: return process(event);
    case kF:
      if (edn_.keyword(event.f)) return true;
      event.has_skipped_value = true;  // the :f of a nemesis may be a vector
      break;
    case kKey:
      return value(event.key) && !edn_.take_look_alikes() && columns.values.is_scalar(event.key) && event.key != kNull;
    case kValue:
      if (value(event.value) && !edn_.take_look_alikes()) return true;
      event.has_skipped_value = true;  // the :value of a nemesis may be anything
      break;
    case kError: return error(event.error);
    default:
      if (std::find(others.begin(), others.end(), name) == others.end()) {
        if (others.size() == kOthersMax) return false;
        others.emplace_back(name);
      }
      if (plain_value() && json_.skip() && json_.at_end()) return true;
  }
  event.has_skipped = true;
  edn_.begin(begin);
  return edn_.skip();
}

bool EdnReader::type(Event& event) {
  std::string_view word;
  if (!edn_.keyword(word)) return false;
  event.type = word == "invoke" ? Type::invoke
               : word == "ok"   ? Type::ok
               : word == "fail" ? Type::fail
               : word == "info" ? Type::info
                                : Type::none;
  return event.type != Type::none;
}

bool EdnReader::process(Event& event) {
  event.has_process = true;
  if (*edn_.position() != ':') return edn_.number(event.process);
  std::string_view name;
  event.is_nemesis = edn_.keyword(name) && name == "nemesis";
  return event.is_nemesis;
}

// Converts the next value to JSON, and points `json_` at it.
bool EdnReader::plain_value() {
  json_text_.clear();
  if (!edn_.value(json_text_)) return false;
  json_text_ += '\n';
  json_.begin(json_text_.data());
  return true;
}

bool EdnReader::value(Word& word) {
  const char first = *edn_.position();
  if (first == '-' || (first >= '0' && first <= '9')) {
    std::int64_t number = 0;
    if (!edn_.number(number)) return false;
    word = tagged(number, Tag::number);
    return true;
  }
  if (!plain_value()) return false;
  event_has_integer_keys_ |= edn_.has_integer_keys();
  return json_.value(word) && json_.at_end();
}

// Reads an error. A keyword becomes its name, without the colon.
bool EdnReader::error(Word& word) {
  std::string_view name;
  const char* begin = edn_.position();
  if (*begin != ':') return (*begin != '"' || begin[1] != ':') && value(word);
  if (!edn_.keyword(name)) return false;
  json_text_.assign(1, '"').append(name).push_back('"');
  word = columns.values.text(json_text_, TextKind::string);
  return true;
}

bool EdnReader::call(const Event& event) {
  Columns& c = columns;
  const auto number = static_cast<std::int32_t>(c.size());
  const Word process = tagged(event.process, Tag::number);
  std::int32_t& open = processes_.at(process, kFree);
  const std::string_view name = event.f.empty() ? implied_name(event.value) : event.f;
  if (open != kFree || name.empty()) return false;
  open = number;
  const int f = c.name_number(name);
  if (f < 0 || (event.value == kAbsent && needs_argument(c.lower_names[static_cast<std::size_t>(f)]))) return false;
  c.call_time.push(event.time);
  c.return_time.push(kNoNumber);
  c.call_position.push(rank_++);
  c.return_position.push(kNowhere);
  c.outcome.push(static_cast<std::uint8_t>(Outcome::unknown));
  c.process.push(process);
  c.f.push(static_cast<std::uint8_t>(f));
  c.value.push(event.value == kAbsent ? kNull : event.value);
  c.output.push(kNull);
  c.line.push(static_cast<std::int32_t>(line_number));
  c.key.set(static_cast<std::size_t>(number), event.key);
  c.column.set(static_cast<std::size_t>(number), event.column);
  return true;
}

bool EdnReader::respond(const Event& event) {
  Columns& c = columns;
  std::int32_t* open = processes_.look(tagged(event.process, Tag::number));
  if (open == nullptr || *open < 0) return false;
  const auto i = static_cast<std::size_t>(*open);
  *open = event.type == Type::info ? kRetired : kFree;
  const std::string& asked_f = c.lower_names[c.f[i]];
  if (!event.f.empty() && event.f != c.names[c.f[i]]) return false;
  if (event.key != kAbsent && event.key != c.key.get(i)) return false;
  const bool is_cas = asked_f == "cas", is_ok = event.type == Type::ok;
  if (is_ok && is_write(asked_f) && !repeats_argument(event.value, c.value[i])) return false;
  if (is_ok && is_cas && event.value == kFalse) return false;
  if (!is_ok && !has_requested_writes(event.value, c.value[i])) return false;
  const bool is_mismatch = is_cas && event.type == Type::fail && c.values.is_string(event.error) &&
                           c.values.content(static_cast<std::size_t>(payload_of(event.error))) == "\"mismatch\"";
  c.return_time[i] = event.time;
  c.error.set(i, event.type == Type::fail && event.error == kNull ? reason_in(event.value, c.value[i]) : event.error);
  if (event.type != Type::info) {
    c.return_position[i] = rank_++;
    c.outcome[i] = static_cast<std::uint8_t>(is_ok || is_mismatch ? Outcome::ok : Outcome::failed);
  }
  if (is_mismatch)
    c.output[i] = kFalse;
  else if (is_ok)
    c.output[i] = is_cas ? kTrue : event.value == kAbsent ? kNull : event.value;
  if (is_cas || !is_ok) c.values.forget(event.value);
  return true;
}

// As `with_reason` in history/formats/jepsen.py: the name of a keyword that replaces a nil argument.
Word EdnReader::reason_in(Word value, Word asked) {
  if (asked != kNull || !columns.values.is_string(value)) return kNull;
  const std::string_view text = columns.values.content(static_cast<std::size_t>(payload_of(value)));
  if (!text.starts_with("\":")) return kNull;
  json_text_.assign(1, '"').append(text.substr(2));
  return columns.values.text(json_text_, TextKind::string);
}

// Whether a response leaves the argument unchanged. If it does not, the Python reader interprets it.
bool EdnReader::repeats_argument(Word told, Word asked) const {
  if (told == kAbsent || told == kNull || told == asked) return true;
  const auto& pairs = columns.values.pairs;
  if (tag_of(asked) != Tag::pair) return is_boolean(told) && tag_of(asked) == Tag::number;
  const auto place = 2 * static_cast<std::size_t>(payload_of(asked));
  if (tag_of(told) != Tag::pair) return is_boolean(told) && !is_boolean(pairs[place + 1]);
  const auto other = 2 * static_cast<std::size_t>(payload_of(told));
  return pairs[place] == pairs[other] && pairs[place + 1] == pairs[other + 1];
}

}  // namespace gong
