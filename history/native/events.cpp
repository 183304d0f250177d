#include "events.hpp"

namespace gong {

bool EventReader::line() {
  Event event{};
  event.key = event.value = event.argument = event.output = kAbsent;
  event.seq = kNoNumber;
  unsigned seen = 0;
  if (!members(seen, [&](const Spelling& field) { return member(field, event); })) return false;
  if (event.type == Type::none || event.process == kNull) return false;
  if (event.type == Type::invoke && event.argument != kAbsent) {
    if (event.value != kAbsent && event.value != kNull) return false;
    event.value = event.argument;
  }
  return place(event);
}

bool EventReader::member(const Spelling& field, Event& event) {
  switch (field.part) {
    case kIndex: return optional_number(event.has_index, event.index);
    case kTime: return event_time(field, event);
    case kType: return type(event);
    case kProcess: return name_or_number(event.process);
    case kF:
      if (*json_.position() == 'n') return json_.null();
      event.has_f = true;
      return json_.plain_string(event.f);
    case kKey: return key(field, event.key);
    case kValue: return json_.value(event.value);
    case kArgument: return argument(field, event.argument);
    case kOutput: return json_.value(event.output);
    case kSession: return name_or_number(event.session);
    case kSeq: return *json_.position() == 'n' ? json_.null() : json_.number(event.seq);
    case kNode: return node(event.node);
    case kError: return json_.value(event.error);
    case kStamp: return stamp(event.stamp);
    default: return false;
  }
}

bool EventReader::event_time(const Spelling& field, Event& event) {
  Time found;
  if (!time(field, found)) return false;
  if (found.form == Time::Form::null) return true;
  if (found.form == Time::Form::real && !in_seconds_ && !count_seconds()) return false;
  if (in_seconds_ && !found.scale(kSecondNs)) return false;
  event.has_time = true;
  event.time = found.integer;
  return true;
}

// Once a time has a fraction, all times count seconds, including the earlier ones.
bool EventReader::count_seconds() {
  const auto scale = [](std::int64_t& time) { return !__builtin_mul_overflow(time, kSecondNs, &time); };
  in_seconds_ = true;
  return columns.convert_times(scale) && std::ranges::all_of(annotation_times, scale) && scale(first_time_) &&
         (time_ == kNoNumber || scale(time_));
}

bool EventReader::type(Event& event) {
  std::string_view word;
  if (!json_.plain_string(word)) return false;
  event.type = spellings_.type(word);
  return event.type != Type::none;
}

bool EventReader::optional_number(bool& has, std::int64_t& number) {
  json_.skip_blanks();
  if (*json_.position() == 'n') return json_.null();
  has = true;
  return json_.number(number);
}

// Checks the event's index and time against those of earlier events, and then pairs it.
bool EventReader::place(const Event& event) {
  const std::int64_t position = columns.position_count++;
  if (position == 0) is_indexed_ = event.has_index;
  if (event.has_index != is_indexed_) return false;
  if (is_indexed_ && (has_header_ ? event.index != position : event.index <= index_)) return false;
  index_ = event.index;
  // An annotation without a time would separate events with equal times, so this rule covers annotations too.
  if (is_timed_ < 0) is_timed_ = event.has_time;
  if (is_timed_ != (event.has_time ? 1 : 0)) return false;
  if (event.has_time) {
    if (time_ != kNoNumber && event.time <= time_) {
      if (event.time < time_) return false;
      columns.has_ties = true;
    }
    time_ = event.time;
  }
  if (tag_of(event.process) == Tag::text && is_annotation(event)) {
    annotations.emplace_back(std::string(begin_, end_), line_number);
    if (event.has_time) annotation_times.push_back(event.time);
    return true;
  }
  if (!event.has_time) columns.has_times = false;
  if (columns.size() == 0) first_time_ = event.time;
  is_one_time_ = is_one_time_ && event.time == first_time_;
  return event.type == Type::invoke ? call(event) : respond(event);
}

bool EventReader::has_order() const { return !columns.has_times || !is_one_time_ || columns.size() < 2; }

// Whether a named process's event is an annotation: any event of the nemesis, or an info of a name that never invokes.
bool EventReader::is_annotation(const Event& event) {
  if (columns.values.content(static_cast<std::size_t>(payload_of(event.process))) == "\"nemesis\"") return true;
  if (event.type != Type::info) return false;
  return processes_.at(event.process, kCommentator) == kCommentator;
}

bool EventReader::call(const Event& event) {
  Columns& c = columns;
  const auto number = static_cast<std::int32_t>(c.size());
  const std::string_view name = event.has_f ? event.f : implied_name(event.value);
  if (!event.has_f && name.empty()) return false;
  std::int32_t& open = processes_.at(event.process, kFree);
  if (open == kRetired || open == kCommentator) return false;
  if (event.session != kNull && retired_sessions_.look(event.session) != nullptr) return false;
  if (!c.values.is_scalar(event.key)) return false;
  if (event.session != kNull && event.seq != kNoNumber) {
    const std::size_t used = seqs_.size();
    seqs_.at({event.session, event.seq}, number);
    if (seqs_.size() == used) return false;
  } else {
    if (open != kFree) return false;
    open = number;
  }
  const int f = c.name_number(name);
  if (f < 0 || (event.value == kAbsent && needs_argument(c.lower_names[static_cast<std::size_t>(f)]))) return false;
  c.call_time.push(event.has_time ? event.time : c.position_count - 1);
  c.return_time.push(kNoNumber);
  c.call_position.push(static_cast<std::int32_t>(c.position_count - 1));
  c.return_position.push(kNowhere);
  c.outcome.push(static_cast<std::uint8_t>(Outcome::unknown));
  c.process.push(event.process);
  c.f.push(static_cast<std::uint8_t>(f));
  c.value.push(event.value == kAbsent ? kNull : event.value);
  c.output.push(kNull);
  c.line.push(static_cast<std::int32_t>(line_number));
  const auto i = static_cast<std::size_t>(number);
  c.key.set(i, event.key);
  c.session.set(i, event.session);
  c.seq.set(i, event.seq);
  c.node.set(i, event.node);
  return true;
}

// The result in a response. Where a recorder separates the argument from the result, the field that
// holds the argument must repeat it (`_argument_and_result` in history/schema/dialects.py, `output_of` in pairing.py).
bool EventReader::result(const Event& event, Word argument, Word& answer) const {
  answer = event.output == kAbsent ? event.value : event.output;
  if (event.argument == kAbsent && event.output == kAbsent) return true;
  if (event.argument != kAbsent && event.output != kAbsent && event.value != kAbsent) return false;
  const Word repeated = event.argument == kAbsent ? event.value : event.argument;
  return repeated == kAbsent || repeated == kNull || columns.values.are_same(repeated, argument) ||
         columns.values.are_same(repeated, answer);
}

// Whether the result of an ok cas says only that the cas succeeded.
bool EventReader::is_taken(Word answer, Word argument) const {
  if (answer == kFalse) return false;
  return answer == kAbsent || answer == kNull || answer == kTrue || columns.values.are_same(answer, argument);
}

bool EventReader::respond(const Event& event) {
  Columns& c = columns;
  const bool by_seq = event.session != kNull && event.seq != kNoNumber;
  std::int32_t* open = by_seq ? seqs_.look({event.session, event.seq}) : processes_.look(event.process);
  if (open == nullptr || *open < 0) return false;
  const std::int32_t number = *open;
  const auto i = static_cast<std::size_t>(number);
  const std::string& asked_f = c.names[c.f[i]];
  const bool is_cas = c.lower_names[c.f[i]] == "cas";
  *open = by_seq ? kRetired : kFree;
  if (event.has_f && event.f != asked_f) return false;
  if (event.key != kAbsent && event.key != c.key.get(i)) return false;
  if (event.process != c.process[i]) return false;

  Word answer = kAbsent;
  if (!result(event, c.value[i], answer)) return false;
  if (event.type != Type::ok && !has_requested_writes(answer, c.value[i])) return false;
  if (event.type == Type::ok && event.error != kNull) return false;  // Python warns about this contradiction
  const bool is_mismatch = is_cas && event.type == Type::fail && c.values.is_string(event.error) &&
                           c.values.content(static_cast<std::size_t>(payload_of(event.error))) == "\"mismatch\"";
  c.return_time[i] = event.has_time ? event.time : c.position_count - 1;
  c.error.set(i, event.error);
  if (event.node != kNull) c.node.set(i, event.node);
  if (event.type == Type::info) {
    std::int32_t& process = processes_.at(event.process, kFree);
    if (process >= 0) return false;  // the process has another operation open; leave that to Python
    process = kRetired;
  } else {
    const bool is_version = tag_of(answer) == Tag::number && tag_of(c.value[i]) == Tag::pair;
    if (is_cas && event.type == Type::ok && !is_version && !is_taken(answer, c.value[i])) return false;
    c.return_position[i] = static_cast<std::int32_t>(c.position_count - 1);
    const bool happened = event.type == Type::ok || is_mismatch;
    c.outcome[i] = static_cast<std::uint8_t>(happened ? Outcome::ok : Outcome::failed);
    if (happened) c.stamp.set(i, event.stamp);
    if (is_mismatch)
      c.output[i] = kFalse;
    else if (event.type == Type::ok)
      c.output[i] = is_cas && !is_version ? kTrue : answer == kAbsent ? kNull : answer;
  }
  if (is_cas || event.type != Type::ok) c.values.forget(answer);
  if (c.session.get(i) != kNull && event.type != Type::ok && !is_mismatch) retired_sessions_.at(c.session.get(i), true);
  return true;
}

}  // namespace gong
