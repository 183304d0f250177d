#include "finished.hpp"

#include <bit>

namespace gong {

namespace {

// See history/operation.py.
bool takes_nothing(std::string_view f) {
  return f == "read" || f == "get" || f == "dequeue" || f == "pop" || f == "poll" || f == "peek";
}

// Replace an integer by the bits of the equal double; false if there is none, or it is negative.
bool make_real(std::int64_t& time) {
  if (time < 0 || time > std::int64_t{1} << 53) return false;
  time = std::bit_cast<std::int64_t>(static_cast<double>(time));
  return true;
}

}  // namespace

bool OperationReader::has_order() const { return has_times_ || returned_ < 2; }

// If no read has an output, the values of the reads are their results.
bool OperationReader::finish() {
  Columns& c = columns;
  if (has_read_value_ && !has_read_output_)
    for (std::size_t i = 0; i < c.size(); ++i)
      if (c.return_time[i] != kNoNumber && takes_nothing(c.lower_names[c.f[i]]))
        c.output[i] = std::exchange(c.value[i], kNull);
  return Reader::finish();
}

bool OperationReader::line() {
  Line line{};
  line.key = line.output = kAbsent;
  line.seq = kNoNumber;
  unsigned seen = 0;
  if (!members(seen, [&](const Spelling& field) { return member(field, line); })) return false;
  if ((seen & kF) == 0 || (seen & kReturn) == 0) return false;
  if (line.call.form == Time::Form::null || line.process == kNull) return false;
  if ((seen & kArgument) != 0) {  // as `_argument_and_result` in history/schema/dialects.py
    if (line.output != kAbsent && line.value != kNull) return false;
    if (line.output == kAbsent) line.output = line.value;
    line.value = line.argument;
  }
  return unify(line.call, line.return_) && add(line);
}

bool OperationReader::member(const Spelling& field, Line& line) {
  switch (field.part) {
    case kIndex: return json_.skip();
    case kProcess: return name_or_number(line.process);
    case kF: return json_.plain_string(line.f);
    case kCall: return time(field, line.call);
    case kReturn:
      if (!take_never(json_)) return time(field, line.return_);
      numbers_ |= kReturn;
      return (dates_ & kReturn) == 0;
    case kKey: return key(field, line.key);
    case kValue: return json_.value(line.value);
    case kArgument: return argument(field, line.argument);
    case kOutput: return json_.value(line.output);
    case kSession: return name_or_number(line.session);
    case kSeq: return *json_.position() == 'n' ? json_.null() : json_.number(line.seq);
    case kNode: return node(line.node);
    case kError: return json_.value(line.error);
    case kStamp: return stamp(line.stamp);
    default: return false;
  }
}

// Leave in `integer` what the columns store. Once a time without a unit has a fraction, all are doubles.
bool OperationReader::unify(Time& call, Time& return_) {
  if (!columns.has_real_times) {
    if (call.form != Time::Form::real && return_.form != Time::Form::real) return true;
    columns.has_real_times = true;
    if (!columns.convert_times(make_real) || (time_ != kNoNumber && !make_real(time_))) return false;
  }
  for (Time* time : {&call, &return_}) {
    if (time->form == Time::Form::real)
      time->integer = std::bit_cast<std::int64_t>(time->real);
    else if (!make_real(time->integer))
      return false;
  }
  return true;
}

bool OperationReader::is_mismatch(Word error) const {
  return columns.values.is_string(error) &&
         columns.values.content(static_cast<std::size_t>(payload_of(error))) == "\"mismatch\"";
}

bool OperationReader::add(const Line& line) {
  Columns& c = columns;
  if (!c.values.is_scalar(line.key)) return false;
  const int f = c.name_number(line.f);
  if (f < 0) return false;
  const std::string& name = c.lower_names[static_cast<std::size_t>(f)];
  const bool is_cas = name == "cas", has_return = line.return_.form != Time::Form::null;
  const std::int64_t call = line.call.integer, return_ = line.return_.integer;
  if (!has_return && !has_requested_writes(line.output, line.value)) return false;
  if (has_return) {
    if (return_ < call) return false;
    const bool is_version = tag_of(line.output) == Tag::number && tag_of(line.value) == Tag::pair;
    if (is_cas && line.output != kTrue && line.output != kFalse && !is_version) return false;
    // The Python reader decides what an error in addition to a result means.
    if (line.error != kNull && !(is_cas && line.output == kFalse && is_mismatch(line.error))) return false;
    if (!has_read_output_ && takes_nothing(name)) {
      has_read_output_ = line.output != kAbsent;
      has_read_value_ = has_read_value_ || line.value != kNull;
    }
  }
  const std::size_t i = c.size();
  if (time_ == kNoNumber) time_ = call;
  returned_ += has_return;
  has_times_ = has_times_ || call != time_ || (has_return && return_ != time_);
  c.call_time.push(call);
  c.return_time.push(has_return ? return_ : kNoNumber);
  c.outcome.push(static_cast<std::uint8_t>(has_return ? Outcome::ok : Outcome::unknown));
  c.process.push(line.process);
  c.f.push(static_cast<std::uint8_t>(f));
  c.value.push(line.value);
  const Word output = line.output == kAbsent || !has_return ? kNull : line.output;
  c.output.push(output);
  c.line.push(static_cast<std::int32_t>(line_number));
  c.key.set(i, line.key);
  c.session.set(i, line.session);
  c.seq.set(i, line.seq);
  c.node.set(i, line.node);
  if (has_return) c.stamp.set(i, line.stamp);
  c.error.set(i, is_cas && output == kFalse ? c.values.text("\"mismatch\"", TextKind::string) : line.error);
  return true;
}

}  // namespace gong
