// Turns operations into blocks: groups them by value, drops those that cannot matter, and links cas operations into
// chains.
//
// Each value is written once, so its write and its reads are adjacent in any linearization, and so are the operations
// on a chain of values linked by cas. They form a block. zones/order.cpp decides whether the blocks can be ordered.
#include <algorithm>

#include "zones/blocks.hpp"

#include "common/replay.hpp"

namespace gong::zones {

namespace {

constexpr std::size_t kBatch = 32;           // operations whose hash slots are prefetched together
constexpr std::size_t kPollEvery = 1 << 16;  // operations between two checks of the clock: about 5 ms

std::size_t producer_count(const History& in) {
  std::array<std::size_t, 256> counts{};
  for (std::size_t i = 0; i < in.size(); ++i) ++counts[in.names[i]];
  std::size_t sum = 0;
  for (std::size_t f = 0; f < counts.size(); ++f)
    if (in.verbs[f] == Verb::write || in.verbs[f] == Verb::cas) sum += counts[f];
  return sum;
}

}  // namespace

Finding decide(const History& history, Clock::time_point deadline) {
  Finding finding = Zones(history, deadline).decide();
  if (finding.answer == Answer::accepted) require_valid("zones", history, finding.order);
  return finding;
}

Zones::Zones(const History& history, Clock::time_point deadline)
    : in_(history), deadline_(deadline), index_(producer_count(history)) {
  values_.reserve(producer_count(history) + 1);
}

Finding Zones::decide() {
  const bool ended = gather() == Step::end || keep() == Step::end || (has_cas_ && link() == Step::end) ||
                     form_blocks() == Step::end || arrange() == Step::end ||
                     (declined_ == nullptr && !misses_.empty() && place_misses() == Step::end);
  if (!ended) {
    if (declined_ != nullptr) {
      decline(declined_);
    } else {
      write_order();
      finding_.answer = Answer::accepted;
    }
  }
  finding_.objects = static_cast<std::int64_t>(objects_.size());
  return std::move(finding_);
}

bool Zones::is_late(std::size_t i) {
  if (i % kPollEvery != 0 || Clock::now() < deadline_) return false;
  finding_.answer = Answer::stopped;
  return true;
}

// Assigns every operation to its object and value, in the order of the calls.
Zones::Step Zones::gather() {
  order_by_call();
  next_read_.resize(in_.size(), kNone);
  std::array<std::size_t, kBatch> number{};
  std::array<std::int32_t, kBatch> object{};
  for (std::size_t begin = 0; begin < in_.size(); begin += kBatch) {
    if (is_late(begin)) return Step::end;
    const std::size_t count = std::min(kBatch, in_.size() - begin);
    for (std::size_t k = 0; k < count; ++k) {
      const std::size_t i = number[k] = by_call_.empty() ? begin + k : static_cast<std::size_t>(by_call_[begin + k]);
      if (in_.outcome(i) == Outcome::failed) continue;
      object[k] = object_of(i);
      const Verb verb = in_.verb(i);
      const Word word = verb == Verb::read ? in_.output(i) : in_.value(i);
      if (verb == Verb::cas && tag_of(word) == Tag::pair) {
        index_.prefetch(ValueIndex::hash(object[k], in_.first(word)));
        index_.prefetch(ValueIndex::hash(object[k], in_.second(word)));
      } else {
        index_.prefetch(ValueIndex::hash(object[k], word));
      }
    }
    for (std::size_t k = 0; k < count; ++k)
      if (in_.outcome(number[k]) != Outcome::failed && take(number[k], object[k]) == Step::end) return Step::end;
  }
  return Step::next;
}

void Zones::order_by_call() {
  if (std::ranges::is_sorted(in_.calls)) return;
  order_events();
  for (std::size_t point = 0; point < events_.size(); ++point)
    if (events_[point] >= 0 && events_[point] % 2 == 0) by_call_.push(events_[point] / 2);
}

void Zones::order_events() {
  if (!events_.empty()) return;
  events_.resize(in_.points, kNone);
  for (std::size_t i = 0; i < in_.size(); ++i) {
    const auto number = static_cast<std::int32_t>(2 * i);
    events_[static_cast<std::size_t>(in_.calls[i])] = number;
    if (in_.returns[i] >= 0) events_[static_cast<std::size_t>(in_.returns[i])] = number + 1;
  }
}

std::int32_t Zones::object_of(std::size_t i) {
  const auto number = static_cast<std::int32_t>(number_of_key_(in_.key(i)));
  if (static_cast<std::size_t>(number) == objects_.size()) {
    objects_.push(Object{});
    const std::int32_t initial = value_of(number, in_.initial);
    objects_[static_cast<std::size_t>(number)].initial = initial;
    values_[static_cast<std::size_t>(initial)].is_initial = true;
  }
  return number;
}

std::int32_t Zones::value_of(std::int32_t object, Word word) {
  const auto fresh = static_cast<std::int32_t>(values_.size());
  const std::int32_t number = index_.at(object, word, ValueIndex::hash(object, word), fresh);
  if (number == fresh) {
    Value value;
    value.object = object;
    values_.push(value);
  }
  return number;
}

Zones::Step Zones::take(std::size_t i, std::int32_t object) {
  const auto number = static_cast<std::int32_t>(i);
  const bool is_known = in_.outcome(i) == Outcome::ok;
  switch (in_.verb(i)) {
    case Verb::append: decline_object(object, "an operation is neither read, write nor cas"); return Step::next;
    case Verb::erase:  // deletes write null repeatedly
      recur(value_of(object, kNull));
      return Step::next;
    case Verb::read:
      if (!is_known) return Step::next;  // a read with unknown outcome constrains nothing
      if (!in_.is_comparable(in_.output(i))) return decline("values cannot be compared as words");
      take_read(number, value_of(object, in_.output(i)));
      return Step::next;
    case Verb::write:
      if (is_known && in_.reply(i) != Reply::done) return decline("an answer is unclear");
      if (!in_.is_comparable(in_.value(i))) return decline("values cannot be compared as words");
      take_producer(number, value_of(object, in_.value(i)));
      return Step::next;
    case Verb::cas: break;
    default: return decline("an operation does not fit the model");
  }
  if (tag_of(in_.value(i)) != Tag::pair) return decline("an operation does not fit the model");
  has_cas_ = true;
  const Word pair[] = {in_.first(in_.value(i)), in_.second(in_.value(i))};
  const std::int32_t old = value_of(object, pair[0]);
  const Reply reply = is_known ? in_.reply(i) : Reply::done;
  if (reply == Reply::unclear) return decline("an answer is unclear");
  if (reply == Reply::missed) {
    misses_.push(Miss{number, old, object, 0});
    return Step::next;
  }
  if (pair[0] == pair[1]) {  // acts as a read, and is ignored if its outcome is unknown
    if (is_known) take_read(number, old);
    return Step::next;
  }
  const std::int32_t made = value_of(object, pair[1]);
  take_producer(number, made);
  Value& value = values_[static_cast<std::size_t>(made)];
  if (value.producer == number) value.source = old;
  return Step::next;
}

void Zones::take_read(std::int32_t i, std::int32_t number) {
  Value& value = values_[static_cast<std::size_t>(number)];
  value.min_return = std::min(value.min_return, return_of(i));
  if (value.last_read == kNone)
    value.first_read = i;
  else
    next_read_[static_cast<std::size_t>(value.last_read)] = i;
  value.last_read = i;
}

void Zones::take_producer(std::int32_t i, std::int32_t number) {
  Value& value = values_[static_cast<std::size_t>(number)];
  if (value.is_initial || value.producer != kNone)
    recur(number);
  else
    value.producer = i;
}

// A read of this value could come from several writes, so zones cannot find an order. Operations on other values
// can still contradict each other, whatever lies between them.
void Zones::recur(std::int32_t number) {
  values_[static_cast<std::size_t>(number)].is_recurring = true;
  declined_ = "a value is written twice";
}

// Keeps the writes that must take effect: those that returned, those that were read, and those whose value a kept cas
// replaced. Other writes of unknown outcome are dropped. Except for failed cas operations, dropping an unobserved
// write never invalidates an order.
Zones::Step Zones::keep() {
  for (std::size_t v = 0; v < values_.size(); ++v) {
    if (is_late(v)) return Step::end;
    Value& value = values_[v];
    const bool is_read = value.first_read != kNone;
    if (objects_[static_cast<std::size_t>(value.object)].is_declined) continue;
    if (value.is_recurring) continue;
    if (value.producer == kNone) {
      if (is_read && !value.is_initial)
        return refute("unwritten value", {first_returned(static_cast<std::int32_t>(v))});
      continue;
    }
    if (is_pending(value.producer) && !is_read) continue;
    value.is_kept = true;
    for (std::int32_t u = value.source; u != kNone;) {
      Value& needed = values_[static_cast<std::size_t>(u)];
      if (needed.producer == kNone || needed.is_kept || !is_pending(needed.producer)) break;
      if (needed.is_recurring) break;
      needed.is_kept = true;
      u = needed.source;
    }
  }
  return Step::next;
}

// Links the values into chains. At most one cas can replace a value, because the value is never written again.
Zones::Step Zones::link() {
  std::int32_t twice = kNone, unwritten = kNone;
  for (std::size_t v = 0; v < values_.size(); ++v) {
    const Value& value = values_[v];
    if (!value.is_kept || value.source == kNone) continue;
    if (objects_[static_cast<std::size_t>(value.object)].is_declined) continue;
    const auto number = static_cast<std::int32_t>(v);
    Value& source = values_[static_cast<std::size_t>(value.source)];
    if (source.is_recurring) continue;
    if (source.producer == kNone && !source.is_initial && unwritten == kNone) unwritten = number;
    if (source.next != kNone && twice == kNone)
      twice = number;
    else if (source.next == kNone)
      source.next = number;
  }
  const auto producer = [this](std::int32_t v) { return values_[static_cast<std::size_t>(v)].producer; };
  if (unwritten != kNone) return refute("unwritten value", {producer(unwritten)});
  if (twice != kNone) {
    const std::int32_t source = values_[static_cast<std::size_t>(twice)].source;
    const std::int32_t other = values_[static_cast<std::size_t>(source)].next;
    return refute("value taken twice", {producer(twice), producer(other), producer(source)});
  }
  return Step::next;
}

Zones::Step Zones::form_blocks() {
  blocks_.reserve(values_.size());
  for (std::size_t v = 0; v < values_.size(); ++v) {
    if (is_late(v)) return Step::end;
    const Value& value = values_[v];
    if (objects_[static_cast<std::size_t>(value.object)].is_declined) continue;
    if (value.is_recurring) continue;
    // A chain that starts from a repeated value is a block too, whichever write it follows.
    const bool is_first = value.source == kNone || values_[static_cast<std::size_t>(value.source)].is_recurring;
    const bool is_head = value.is_initial || (value.is_kept && is_first);
    if (is_head && close_chain(static_cast<std::int32_t>(v)) == Step::end) return Step::end;
  }
  for (std::size_t v = 0; has_cas_ && v < values_.size(); ++v) {
    const Value& value = values_[v];
    if (!value.is_kept || value.is_chained) continue;
    if (objects_[static_cast<std::size_t>(value.object)].is_declined) continue;
    // Its sources lead to no head, so they form a cycle.
    std::int32_t u = static_cast<std::int32_t>(v);
    for (std::size_t steps = 0; steps < values_.size(); ++steps) u = values_[static_cast<std::size_t>(u)].source;
    std::vector<std::int32_t> found;
    const std::int32_t begin = u;
    do {
      found.push_back(values_[static_cast<std::size_t>(u)].producer);
      u = values_[static_cast<std::size_t>(u)].source;
    } while (u != begin);
    return refute("circle of cas", found);
  }
  return Step::next;
}

// Builds the block of a chain. No operation may return before an earlier one in the chain was called.
Zones::Step Zones::close_chain(std::int32_t head) {
  Block block{head, kNever, kNone, values_[static_cast<std::size_t>(head)].object};
  std::int32_t latest = head;  // the value and the operation with the latest call so far
  std::int32_t caller = kNone;
  for (std::int32_t v = head; v != kNone; v = values_[static_cast<std::size_t>(v)].next) {
    Value& value = values_[static_cast<std::size_t>(v)];
    value.is_chained = true;
    if (value.producer != kNone) {
      const std::int32_t end = return_of(value.producer);
      if (end < block.last) return refute_inversion(value.producer, v, caller, latest);
      block.first = std::min(block.first, end);
      const std::int32_t call = in_.calls[value.producer];
      if (call > block.last) block.last = call, latest = v, caller = value.producer;
    }
    if (value.first_read == kNone) continue;
    if (value.min_return < block.last) return refute_inversion(first_returned(v), v, caller, latest);
    block.first = std::min(block.first, value.min_return);
    const std::int32_t call = in_.calls[value.last_read];
    if (call > block.last) block.last = call, latest = v, caller = value.last_read;
  }
  if (block.last == kNone) return Step::next;  // an initial value that no operation observed
  if (values_[static_cast<std::size_t>(head)].is_initial) block.first = -1;
  blocks_.push(block);
  return Step::next;
}

}  // namespace gong::zones
