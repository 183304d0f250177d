// Collects the evidence when there is no order: a few operations whose times and values contradict each other. The
// comment on each rule lists their roles. `checker/linearizability/excerpts/contradiction.py` confirms and explains the
// violation.
#include <algorithm>

#include "zones/blocks.hpp"

namespace gong::zones {

Zones::Step Zones::decline(const char* reason) {
  finding_.answer = Answer::declined;
  finding_.rule = reason;
  return Step::end;
}

void Zones::decline_object(std::int32_t object, const char* reason) {
  objects_[static_cast<std::size_t>(object)].is_declined = true;
  declined_ = reason;
}

Zones::Step Zones::refute(const char* rule, std::vector<std::int32_t> operations) {
  // For each operation that never returned, add the operations that prove that it took effect.
  for (std::size_t k = 0, count = operations.size(); k < count; ++k) {
    if (operations[k] == kNone || !is_pending(operations[k])) continue;
    const auto i = static_cast<std::size_t>(operations[k]);
    const Word value = in_.value(i);
    const Word made = in_.verb(i) == Verb::cas ? in_.second(value) : value;
    add_existence(value_of(object_of(i), made), operations);
  }
  finding_.has_origins = add_origins(operations);
  finding_.answer = Answer::refuted;
  finding_.rule = rule;
  finding_.operations = std::move(operations);
  return Step::end;
}

// Adds the writes of the values that each cas found, back to a plain write, so that all other operations can be
// dropped. Returns false if there are too many of them, or if one of the values was written more than once.
bool Zones::add_origins(std::vector<std::int32_t>& found) {
  constexpr std::size_t most = 200;
  for (std::size_t k = 0; k < found.size(); ++k) {
    if (found[k] == kNone) continue;
    const auto i = static_cast<std::size_t>(found[k]);
    if (in_.verb(i) != Verb::cas) continue;
    if (found.size() > most) return false;
    const Word old = in_.first(in_.value(i));
    const Value& source = values_[static_cast<std::size_t>(value_of(object_of(i), old))];
    if (source.is_recurring) return false;
    if (std::find(found.begin(), found.end(), source.producer) == found.end()) found.push_back(source.producer);
  }
  return true;
}

// Roles: `early`, `late`, and then the writes of their values and of all values between. `early` returned before `late`
// was called, but the chain requires it to come after `late`.
Zones::Step Zones::refute_inversion(std::int32_t early, std::int32_t early_value, std::int32_t late,
                                    std::int32_t late_value) {
  std::vector<std::int32_t> found{early, late};
  add_links(late_value, early_value, found);
  return refute(late_value == early_value ? "read before its write" : "inverted chain", found);
}

// Roles: for `a` and then for `b`, the operation that returned first and the one that was called last, each preceded by
// the write of its value. The writes that link those values follow. `a` may be the block of the initial value.
Zones::Step Zones::refute_pair(const Block& a, const Block& b) {
  std::vector<std::int32_t> found;
  std::vector<std::int32_t> links;
  for (const Block* block : {&a, &b}) {
    std::int32_t returned_value = block->head, called_value = block->head;
    const std::int32_t returned = returning_at(*block, returned_value);
    const std::int32_t called = called_at(*block, called_value);
    found.push_back(values_[static_cast<std::size_t>(returned_value)].producer);
    found.push_back(returned);
    found.push_back(values_[static_cast<std::size_t>(called_value)].producer);
    found.push_back(called);
    // One of the two values precedes the other, and only the walk that starts there adds anything.
    add_links(returned_value, called_value, links);
    add_links(called_value, returned_value, links);
  }
  found.insert(found.end(), links.begin(), links.end());
  return refute("colliding zones", found);
}

// Adds the writes of the values from `from` to `to`, if `to` follows `from` in their chain.
void Zones::add_links(std::int32_t from, std::int32_t to, std::vector<std::int32_t>& found) const {
  std::vector<std::int32_t> producers;
  for (std::int32_t v = from; v != kNone; v = values_[static_cast<std::size_t>(v)].next) {
    const std::int32_t producer = values_[static_cast<std::size_t>(v)].producer;
    if (producer != kNone) producers.push_back(producer);
    if (v != to) continue;
    found.insert(found.end(), producers.begin(), producers.end());
    return;
  }
}

// Adds the write of a value, and the proof that it took effect: its own return, a read, or the cas that replaced it.
void Zones::add_existence(std::int32_t value, std::vector<std::int32_t>& found) const {
  std::size_t steps = 0;
  for (std::int32_t v = value; v != kNone; v = values_[static_cast<std::size_t>(v)].next) {
    const Value& shown = values_[static_cast<std::size_t>(v)];
    if (steps++ > values_.size()) return;  // the chain is a cycle
    if (shown.producer != kNone) found.push_back(shown.producer);
    if (shown.producer == kNone || !is_pending(shown.producer)) return;
    if (shown.first_read != kNone) {
      found.push_back(first_returned(v));
      return;
    }
  }
}

// The read of `value` that returned first.
std::int32_t Zones::first_returned(std::int32_t value) const {
  const Value& of = values_[static_cast<std::size_t>(value)];
  std::int32_t r = of.first_read;
  while (return_of(r) != of.min_return) r = next_read_[static_cast<std::size_t>(r)];
  return r;
}

// The operation on `value` that was called last.
std::int32_t Zones::last_called(std::int32_t value) const {
  const Value& of = values_[static_cast<std::size_t>(value)];
  if (of.last_read == kNone) return of.producer;
  if (of.producer == kNone || in_.calls[of.producer] < in_.calls[of.last_read]) return of.last_read;
  return of.producer;
}

std::int32_t Zones::returning_at(const Block& block, std::int32_t& value) const {
  if (block.first < 0) return kNone;  // the initial value precedes everything
  for (std::int32_t v = block.head; v != kNone; v = values_[static_cast<std::size_t>(v)].next) {
    const Value& of = values_[static_cast<std::size_t>(v)];
    value = v;
    if (of.producer != kNone && return_of(of.producer) == block.first) return of.producer;
    if (of.first_read != kNone && of.min_return == block.first) return first_returned(v);
  }
  return kNone;
}

std::int32_t Zones::called_at(const Block& block, std::int32_t& value) const {
  for (std::int32_t v = block.head; v != kNone; v = values_[static_cast<std::size_t>(v)].next) {
    value = v;
    const std::int32_t called = last_called(v);
    if (called != kNone && in_.calls[called] == block.last) return called;
  }
  return kNone;
}

}  // namespace gong::zones
