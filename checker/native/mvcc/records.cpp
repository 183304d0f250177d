#include "mvcc/records.hpp"

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>

#include "common/json_cursor.hpp"

namespace gong::mvcc {

namespace {

// Until the keys are sorted, a range has the numbers of its bounds in the order of their appearance, or one of these.
constexpr Key kOpen = -1, kOneKey = -2;

struct Query {
  Range range{kOpen, kOpen};
  std::int64_t limit = 0;  // zero means that the member is not given
  Revision revision = 0;
};

class Reader {
 public:
  explicit Reader(const Input& input) : input_(input), history_(input.history) {}

  Records read(const Poll& poll) {
    for (at_ = 0; at_ < std::ssize(history_.calls); ++at_) {
      if (at_ % 1024 == 0) poll();
      read_operation(input_.names[history_.names[at_]]);
      expect(records_.shown.size() + records_.steps.size() < INT32_MAX / 2);
    }
    sort_keys();
    poll();
    sort_changes();
    return std::move(records_);
  }

 private:
  [[nodiscard]] bool is_ok() const { return history_.outcome(at_) == Outcome::ok; }
  [[nodiscard]] bool has_key() const { return history_.key(at_) != kNull; }
  [[nodiscard]] Time call() const { return history_.calls[at_]; }
  // The events of a watch with unknown outcome may have arrived at any time after its call.
  [[nodiscard]] Time end() const {
    return history_.outcome(at_) == Outcome::unknown ? INT32_MAX : std::max(call(), history_.returns[at_]);
  }

  std::string_view json_of(Word word) {
    if (tag_of(word) == Tag::text) return history_.json(word);
    if (tag_of(word) == Tag::constant) return word == kNull ? "null" : word == kTrue ? "true" : "false";
    if (tag_of(word) == Tag::number) return records_.spellings.emplace_back(std::to_string(payload_of(word)));
    std::string pair = "[";
    pair.append(json_of(history_.first(word))).append(",").append(json_of(history_.second(word))).append("]");
    return records_.spellings.emplace_back(std::move(pair));
  }

  Key number_of(std::string_view key) {
    const Key number = key_numbers_.at(key, static_cast<Key>(keys_.size()));
    if (number == std::ssize(keys_)) keys_.push_back(SortableKey::of(key));
    return number;
  }

  Key own_key() {
    Key& number = numbers_of_words_.at(history_.key(at_), kOpen);
    if (number == kOpen) number = number_of(json_of(history_.key(at_)));
    return number;
  }

  void read_operation(std::string_view f) {
    if (has_key()) own_key();  // even the keys that are ignored must have the type of the others
    if (f == "put" || f == "set")
      read_put();
    else if (f == "write-many")
      read_write_many();
    else if (f == "delete" || f == "delete-range")
      read_delete(f == "delete" ? Query{{own_key(), kOneKey}} : read_query());
    else if (f == "get" || f == "range")
      read_read(f == "get" ? Query{{own_key(), kOneKey}} : read_query());
    else if (f == "watch")
      read_watch(read_query());
    else
      expect(f == "compact");
  }

  static std::int64_t at_least(std::int64_t least, JsonCursor& json) {
    const std::int64_t number = json.integer();
    expect(number >= least);
    return number;
  }

  static Value value_in(JsonCursor& json) { return json.take("null") ? Value() : json.value(); }

  Query read_query() {
    Query query;
    JsonCursor json(history_.value(at_) == kNull ? "{}" : json_of(history_.value(at_)));
    const auto bound = [&] { return json.take("null") ? kOpen : number_of(json.value()); };
    const auto number = [&] { return json.take("null") ? 0 : at_least(0, json); };
    for (json.skip("{"); !json.take("}"); json.take(",")) {
      if (json.take("\"start\":"))
        query.range.start = bound();
      else if (json.take("\"end\":"))
        expect(!json.take("\"\"")), query.range.end = bound();
      else if (json.take("\"limit\":"))
        query.limit = number();
      else if (json.take("\"revision\":"))
        query.revision = number();
      else
        expect(json.take("\"initial\":false") || json.take("\"initial\":null"));
    }
    if (has_key()) {
      expect(query.range.start == kOpen && query.range.end == kOpen);
      query.range = {own_key(), kOneKey};
    }
    return query;
  }

  void add_step(Write& write, Key key, Value value) {
    if (write.steps.size++ == 0) write.steps.first = static_cast<Id>(records_.steps.size());
    records_.steps.push_back({key, 0, value, 0});
  }

  void read_put() {
    expect(history_.value(at_) != kNull);
    Write write = new_write();
    add_step(write, own_key(), json_of(history_.value(at_)));
    add_write(write);
  }

  void read_write_many() {
    Write write = new_write();
    JsonCursor json(json_of(history_.value(at_)));
    json.for_each_item([&] {
      json.skip("[");
      const Key key = number_of(json.value());
      json.skip(",");
      add_step(write, key, value_in(json));
      json.skip("]");
    });
    add_write(write);
  }

  [[nodiscard]] Write new_write() const { return {call(), {}, {}}; }

  // Adds a write that returned at most a revision.
  void add_write(Write write) {
    if (history_.outcome(at_) == Outcome::failed) return;
    const auto steps = records_.steps_of(write);
    const bool puts = std::ranges::any_of(steps, [](const Change& step) { return !step.value.empty(); });
    if (is_ok()) {
      const Word output = history_.output(at_);
      if (output == kFalse && !puts) return;
      expect(tag_of(output) == Tag::number && payload_of(output) > 0);
      write.returned = payload_of(output);
      write.is_certain = puts;
      reach(write.returned, /*is_current=*/!puts);
    }
    if (is_ok() && !puts) {  // whether or not this delete made its revision, it left nothing to delete
      if (steps.empty()) records_.snapshots.push_back({write.returned, write.cleared, {}});
      for (const Change& step : steps) records_.snapshots.push_back({write.returned, {step.key, kOneKey}, {}});
    }
    ++(is_ok() ? records_.coverage.acknowledged : records_.coverage.without_revision);
    records_.writes.push_back(write);
  }

  void read_delete(const Query& query) {
    expect(query.limit == 0 && query.revision == 0);
    Write write = new_write();
    if (has_key())
      add_step(write, own_key(), {});
    else
      write.cleared = query.range;
    if (!is_ok() || tag_of(history_.output(at_)) != Tag::text) return add_write(write);
    JsonCursor json(json_of(history_.output(at_)));
    Snapshot before = read_result(json, query.range);
    json.skip("]");
    const bool has_deleted = before.rows.size > 0;
    reach(before.revision, /*is_current=*/!has_deleted);
    if (has_deleted) {
      expect(before.revision > 0);
      write.returned = before.revision--;
      write.is_certain = true;
      records_.writes.push_back(write);
      ++records_.coverage.acknowledged;
    }
    records_.snapshots.push_back(before);
  }

  void read_read(const Query& query) {
    if (!is_ok()) return;
    JsonCursor json(json_of(history_.output(at_)));
    Snapshot snapshot = read_result(json, query.range);
    if (json.take(",")) snapshot.count = at_least(0, json);
    json.skip("]");
    expect(query.revision <= snapshot.revision);
    reach(snapshot.revision, /*is_current=*/query.revision == 0);
    if (query.revision > 0) snapshot.revision = query.revision;
    if (query.limit > 0) snapshot.limit = query.limit;
    records_.snapshots.push_back(snapshot);
  }

  // Reads `[revision, rows` without the closing bracket.
  Snapshot read_result(JsonCursor& json, Range range) {
    json.skip("[");
    Snapshot snapshot{at_least(0, json), range, {}};
    json.skip(",");
    json.for_each_item([&] {
      show(snapshot.rows, read_change(json));
      json.skip("]");
    });
    ++records_.coverage.snapshots;
    records_.coverage.rows += snapshot.rows.size;
    return snapshot;
  }

  // Reads `[key, value, revision` without the closing bracket.
  Change read_change(JsonCursor& json) {
    json.skip("[");
    const Key key = number_of(json.value());
    json.skip(",");
    return read_version(json, key);
  }

  Change read_version(JsonCursor& json, Key key) {
    const Value value = value_in(json);
    json.skip(",");
    return {key, end(), value, at_least(1, json)};
  }

  void show(Slice& slice, const Change& change) {
    if (slice.size++ == 0) slice.first = static_cast<Id>(records_.shown.size());
    records_.shown.push_back(change);
  }

  void reach(Revision revision, bool is_current) {
    records_.reached.push_back({call(), end(), revision, /*is_watch=*/false, is_current});
  }

  void read_watch(const Query& query) {
    expect(query.limit == 0);
    const auto partial = input_.partial.find(at_);
    if (!is_ok() && partial == input_.partial.end()) return;
    JsonCursor json(is_ok() ? json_of(history_.output(at_)) : std::string_view(partial->second));
    Coverage& coverage = records_.coverage;
    Revision next = query.revision;  // zero until the first batch shows where the watch began
    std::optional<Revision> reached;
    json.for_each_item([&] {
      Segment segment{next, 0, query.range, {}};
      if (!json.is_at('[')) {
        segment.last = at_least(reached.value_or(0), json);
        if (next == 0) segment.first = segment.last + 1;
        ++coverage.progress_notifications;
      } else {
        segment.events = read_batch(json, std::max(next, reached.value_or(0) + 1));
        if (segment.events.size == 0) return;
        segment.last = records_.changes(segment.events).back().revision;
        if (next == 0) segment.first = records_.changes(segment.events).front().revision;
      }
      reached = segment.last;
      next = std::max(segment.first, segment.last + 1);
      if (segment.first > segment.last) return;
      records_.segments.push_back(segment);
      coverage.has_resumed |= query.revision > 0;
    });
    if (reached) records_.reached.push_back({call(), end(), *reached, /*is_watch=*/true, /*is_current=*/false});
    ++coverage.watches;
    coverage.unanchored += query.revision == 0;
  }

  // Reads events whose revisions begin at `least` or above, and never decrease.
  Slice read_batch(JsonCursor& json, Revision least) {
    events_.clear();
    json.for_each_item([&] {
      const Change event = read_change(json);
      expect(event.revision >= std::exchange(least, event.revision));
      if (json.take(",") && !json.take("null")) read_previous(json, event);
      json.skip("]");
      events_.push_back(event);
    });
    Slice batch;
    for (const Change& event : events_) show(batch, event);
    records_.coverage.events += events_.size();
    return batch;
  }

  // What an event says about the previous value is a snapshot of its key.
  void read_previous(JsonCursor& json, const Change& event) {
    Snapshot before{event.revision - 1, {event.key, kOneKey}, {}};
    if (json.take("true")) {
      before.limit = 0;
      before.count = 1;
    } else if (!json.take("false")) {
      json.skip("[");
      show(before.rows, read_version(json, event.key));
      json.skip("]");
    }
    records_.snapshots.push_back(before);
  }

  // Replaces the number of each key with its rank.
  void sort_keys() {
    for (const SortableKey& key : keys_) {
      expect(key.is_string == keys_[0].is_string);
      expect(!key.characters.starts_with('\xf4'));  // in Python, an open end is a string of the highest characters
    }
    std::vector<Key> sorted(keys_.size()), ranks(keys_.size());
    std::iota(sorted.begin(), sorted.end(), 0);
    std::ranges::sort(sorted, {}, [&](Key number) { return keys_[number]; });
    const Key count = records_.key_count = static_cast<Key>(keys_.size());
    for (Key rank = 0; rank < count; ++rank) ranks[sorted[rank]] = rank;
    const auto rank_range = [&](Range& range) {
      if (range.start == range.end && range.start != kOpen) return;  // it is empty
      range.start = range.start == kOpen ? 0 : ranks[range.start];
      range.end = range.end == kOpen ? count : range.end == kOneKey ? range.start + 1 : ranks[range.end];
    };
    for (Change& step : records_.steps) step.key = ranks[step.key];
    for (Change& change : records_.shown) change.key = ranks[change.key];
    for (Write& write : records_.writes) rank_range(write.cleared);
    for (Snapshot& snapshot : records_.snapshots) rank_range(snapshot.range);
    for (Segment& segment : records_.segments) rank_range(segment.range);
  }

  void sort_changes() {
    const auto sort_distinct = [](std::vector<Change>& all, Slice slice) {
      const auto place = [](const Change& change) { return std::pair(change.revision, change.key); };
      const auto changes = std::span(all).subspan(slice.first, slice.size);
      std::ranges::sort(changes, {}, place);
      expect(std::ranges::adjacent_find(changes, {}, place) == changes.end());
    };
    for (const Write& write : records_.writes) sort_distinct(records_.steps, write.steps);
    for (const Segment& segment : records_.segments) {
      sort_distinct(records_.shown, segment.events);
      for (const Change& event : records_.changes(segment.events)) expect(segment.range.contains(event.key));
    }
  }

  const Input& input_;
  const History& history_;
  Id at_ = 0;  // the operation that is being read
  Records records_;
  std::vector<SortableKey> keys_;
  HashMap<Token, Key, Token::Hash> key_numbers_;
  HashMap<Word, Key, HashWord> numbers_of_words_;
  std::vector<Change> events_;  // of the batch that is being read
};

}  // namespace

bool Records::makes(const Write& write, Key key, Value value) const {
  if (write.cleared.contains(key)) return value.empty();
  const auto all = steps_of(write);
  const auto step = std::ranges::lower_bound(all, key, {}, &Change::key);
  return step != all.end() && step->key == key && step->value == value;
}

Records read_records(const Input& input, const Poll& poll) { return Reader(input).read(poll); }

}  // namespace gong::mvcc
