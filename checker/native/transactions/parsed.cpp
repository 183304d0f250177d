#include "transactions/parsed.hpp"

#include <algorithm>
#include <numeric>

namespace gong::transactions {

namespace {

using Text = std::string_view;

// Removes one JSON value from the front of `text`, which is valid and has no blanks, objects or escapes. Returns the
// value, and counts the commas between its own elements.
Text take_value(Text& text, Id& commas) {
  std::size_t at = 0;
  if (text.starts_with('[')) {  // usually a list of numbers, for which these loops are vectorized
    const Text inside = text.substr(1, text.find(']') - 1);
    unsigned separators = 0, nested = 0;
    for (const char c : inside) separators += c == ',', nested += (c == '[') | (c == '"');
    if (nested == 0) commas = separators, at = inside.size() + 2;
  }
  for (int depth = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') at = text.find('"', at + 1);
    if (depth == 0 && (c == ',' || c == ']')) break;
    commas += depth == 1 && c == ',';
    depth += (c == '[') - (c == ']');
  }
  const Text value = text.substr(0, at);
  text.remove_prefix(at);
  return value;
}

bool take(Text& text, Text prefix) { return text.starts_with(prefix) && (text.remove_prefix(prefix.size()), true); }

// Removes the name of a micro-operation, with its closing quote and the comma.
std::optional<Spelled::Name> take_name(Text& text, bool has_lists) {
  take(text, ":");
  if (take(text, "r\",")) return Spelled::kRead;
  if (has_lists) return take(text, "append\",") ? std::optional(Spelled::kWrite) : std::nullopt;
  if (take(text, "w\",") || take(text, "insert\",")) return Spelled::kWrite;
  if (take(text, "delete\",")) return Spelled::kDelete;
  if (take(text, "rp\",")) return Spelled::kPredicate;
  return std::nullopt;
}

// False if the word is not a list of well-formed micro-operations in the usual spelling.
bool parse_word(const Values& values, Word word, bool has_lists, std::vector<Spelled>& found) {
  found.clear();
  if (tag_of(word) != Tag::text || values.kind(word) != TextKind::list) return false;
  Text text = values.content(payload_of(word)).substr(1);
  if (text.find('\\') != Text::npos) return false;
  for (; !take(text, "]"); take(text, ",")) {
    const auto name = take(text, "[\"") ? take_name(text, has_lists) : std::nullopt;
    if (!name) return false;
    Id ignored = 0, commas = 0;
    const Text key = take_value(text, ignored), value = take(text, ",") ? take_value(text, commas) : "null";
    if (!take(text, "]") || key == "null") return false;
    const bool is_read = name == Spelled::kRead;
    if (name == Spelled::kPredicate)
      found.push_back({*name, key, value, 0});
    else if (name == Spelled::kDelete && value == "null")
      found.push_back({*name, key, {}, kNobody});
    else if (name == Spelled::kWrite && value != "null")
      found.push_back({*name, key, value, kNobody});
    else if (is_read && (value == "null" || (has_lists && value == "[]")))
      found.push_back({*name, key, {}, 0});
    else if (is_read && !has_lists)
      found.push_back({*name, key, value, 1});
    else if (is_read && value[0] == '[')
      found.push_back({*name, key, value.substr(1, value.size() - 2), commas + 1});
    else
      return false;
  }
  return true;
}

bool is_completion_of(const Spelled& request, const Spelled& response) {
  if (request.key != response.key || request.name != response.name) return false;
  return request.name != Spelled::kWrite || request.value == response.value;
}

}  // namespace

Parsed::Parsed(const Columns& columns, bool is_of_lists, const Poll& poll)
    : has_lists(is_of_lists), committed(columns.size()), columns_(columns) {
  const bool has_absences = !parse(/*has_absences=*/false, poll);
  if (has_absences) parse(/*has_absences=*/true, poll);
  first_access_.assign(keys.size() + 2, 0);
  for (const MicroOperation& micro : micros) ++first_access_[micro.key + 2];
  std::partial_sum(first_access_.begin(), first_access_.end(), first_access_.begin());
  by_key_.resize(micros.size());
  for (Id at = 0; at < std::ssize(micros); ++at) by_key_[first_access_[micros[at].key + 1]++] = at;
  for (Id key = 0; key < std::ssize(keys); ++key) {
    poll();
    prefetch_accesses(key + 1);
    for (const Id at : accesses(key)) __builtin_prefetch(&texts_[at]);
    Values values = number_writes(key);
    for (const Id read : has_lists ? number_reads(key, values) : number_register_reads(key, values))
      examine_elements(read);
    examine_transactions(key);
  }
  known_committed = std::ranges::count(committed, 1);
  if (has_absences) {
    compile_scans(poll);
    for (Id at = 0; at < size(); ++at) committed[at] = outcome(at) != Outcome::failed;
  }
  texts_ = std::vector<Token>();
  key_numbers_ = {};
}

// Unless `has_absences`, this returns false at the first delete or predicate read.
bool Parsed::parse(bool has_absences, const Poll& poll) {
  micros.clear(), texts_.clear(), first_micro_.clear();
  std::vector<Spelled> requests, responses;
  for (Id at = 0; at < size(); ++at) {
    if (at % 1024 == 0) poll();
    committed[at] = is_ok(at);
    first_micro_.push_back(static_cast<Id>(micros.size()));
    if (has_absences) first_scan_.push_back(static_cast<Id>(scans_.size()));
    if (!parse_word(columns_.values, columns_.value[at], has_lists, requests)) throw Declined{{at}};
    const bool has_response = is_ok(at) && columns_.output[at] != columns_.value[at];
    if (has_response && !(parse_word(columns_.values, columns_.output[at], has_lists, responses) &&
                          std::ranges::equal(requests, responses, is_completion_of)))
      throw Declined{{at}};
    for (const Spelled& step : has_response ? responses : requests) {
      if (!has_absences && (step.name == Spelled::kDelete || step.name == Spelled::kPredicate)) return false;
      add(at, step, has_absences);
    }
    if (micros.size() > INT32_MAX / 8) throw Declined{};  // the numbers of edges would overflow
  }
  first_micro_.push_back(static_cast<Id>(micros.size()));
  first_scan_.push_back(static_cast<Id>(scans_.size()));
  return true;
}

Id Parsed::key_number(Text text) {
  const Id key = key_numbers_.at(text, static_cast<Id>(keys.size()));
  if (key == std::ssize(keys)) keys.push_back({text});
  return key;
}

void Parsed::add(Id transaction, const Spelled& step, bool has_absences) {
  if (step.name == Spelled::kPredicate) return add_scan(transaction, step);
  const Id key = key_number(step.key);
  if (step.name == Spelled::kRead && !is_ok(transaction)) return;
  if (has_absences && step.count == 0) return add_scan(transaction, step);
  micros.push_back({transaction, key, step.count, 0});
  texts_.push_back(step.value);
}

// Each row also becomes a read of its key. Unless the transaction is ok, the scan only has its predicate validated.
void Parsed::add_scan(Id transaction, const Spelled& step) {
  Scan scan{transaction, static_cast<Id>(micros.size()) - first_micro_[transaction], 0};
  if (step.name == Spelled::kPredicate && is_ok(transaction)) {
    JsonCursor json(step.value);
    json.for_each_item([&] {
      json.skip("[");
      const Text key = json.value();
      json.skip(",");
      const Text value = json.value();
      json.skip("]");
      expect(key != "null" && value != "null");
      micros.push_back({transaction, key_number(key), 1, 0});
      texts_.push_back(value);
      ++scan.rows;
    });
  }
  scans_.push_back(scan);
  spelled_scans_.push_back(step);
}

void Parsed::compile_scans(const Poll& poll) {
  std::vector<Row> written(writes.size());
  for (Id at = 0; at < std::ssize(micros); ++at)
    if (micros[at].is_write()) written[micros[at].first] = {micros[at].key, texts_[at].text};
  std::vector<Text> key_texts;
  for (const Key& key : keys) key_texts.push_back(key.text);
  rows.emplace(std::move(written), key_texts);
  for (std::size_t at = 0; at < scans_.size(); ++at) {
    if (at % 1024 == 0) poll();
    if (spelled_scans_[at].name == Spelled::kPredicate) {
      JsonCursor predicate(spelled_scans_[at].key);
      rows->narrow(scans_[at], predicate);
    } else {
      scans_[at].first_rank = rows->rank(key_number(spelled_scans_[at].key));
      scans_[at].end_rank = scans_[at].first_rank + 1;
    }
  }
  spelled_scans_ = std::vector<Spelled>();
}

// Numbers a key's writes, and returns the number of each value.
Parsed::Values Parsed::number_writes(Id key) {
  Values values;
  const Id first = keys[key].first_write = static_cast<Id>(writes.size());
  for (const Id at : accesses(key)) {
    MicroOperation& micro = micros[at];
    if (!micro.is_write()) continue;
    micro.first = static_cast<Id>(writes.size());
    const Id same =
        texts_[at].text.empty() ? micro.first : values.at(texts_[at], micro.first);  // a delete has no value
    if (same != micro.first) throw Declined{{writer(same), micro.transaction}};
    const bool continues = micro.first > first && writes.back().transaction == micro.transaction;
    if (continues) writes.back().is_last = false;
    writes.push_back({micro.transaction, continues ? writes.back().ordinal + 1 : 0, true});
  }
  keys[key].end_write = static_cast<Id>(writes.size());
  return values;
}

// Parses a key's longest read and each different read that contradicts it, and returns those. All other reads share
// their elements, which a comparison of the texts establishes.
std::vector<Id> Parsed::number_reads(Id key, Values& values) {
  Id& longest = keys[key].longest;
  for (const Id at : accesses(key))
    if (micros[at].count > (longest == kNobody ? kNobody : micros[longest].count)) longest = at;
  if (longest == kNobody) return {};
  number_elements(longest, values);
  std::vector<Id> parsed{longest};
  Values contradicting;
  const Text whole = texts_[longest].text;
  for (const Id at : accesses(key)) {
    if (micros[at].is_write()) continue;
    const Text text = texts_[at].text;
    const bool is_prefix = text.empty() || text == whole || (whole.starts_with(text) && whole[text.size()] == ',');
    const Id same = is_prefix ? longest : contradicting.at(text, at);
    micros[at].first = micros[same].first;
    if (same != at || is_prefix) continue;
    number_elements(at, values);
    parsed.push_back(at);
  }
  keys[key].is_contradictory = parsed.size() > 1;
  if (parsed.size() > 1) note("incompatible-order", {parsed[1], longest});
  return parsed;
}

// Parses the first read of each of a register's values, and returns those. The other reads share their elements.
std::vector<Id> Parsed::number_register_reads(Id key, Values& values) {
  std::vector<Id> parsed;
  std::vector<Id> elements;  // for each write of the key, its place in `elements_` once it has been read
  for (const Id at : accesses(key)) {
    if (micros[at].count != 1) continue;
    const Id write = number_value(at, texts_[at], values);
    elements.resize(writes.size() - keys[key].first_write, kNobody);
    Id& element = elements[write - keys[key].first_write];
    if (element == kNobody) {
      element = static_cast<Id>(elements_.size());
      elements_.push_back(write);
      parsed.push_back(at);
    }
    micros[at].first = element;
  }
  return parsed;
}

void Parsed::number_elements(Id read, Values& values) {
  if (elements_.size() > INT32_MAX / 2) throw Declined{};
  micros[read].first = static_cast<Id>(elements_.size());
  for (Text rest = texts_[read].text; !rest.empty(); take(rest, ",")) {
    Id ignored = 0;
    elements_.push_back(number_value(read, take_value(rest, ignored), values));
  }
}

// Returns the write of a value that was read. If there is none, it adds one without a transaction.
Id Parsed::number_value(Id read, const Token& token, Values& values) {
  const Id write = values.at(token, static_cast<Id>(writes.size()));
  if (write < std::ssize(writes)) return write;
  writes.push_back({kNobody, 0, true});
  // "1" in place of 1, or the reverse, is a mistake of the client.
  const Text value = token.text;
  const std::string quoted = '"' + std::string(value) + '"';
  const Id* other = values.look(value[0] == '"' ? value.substr(1, value.size() - 2) : Text(quoted));
  if (other != nullptr && writer(*other) != kNobody) throw Declined{{writer(*other), micros[read].transaction}};
  return write;
}

void Parsed::examine_elements(Id read) {
  std::map<Text, std::pair<Id, std::vector<Id>>> found;
  std::unordered_map<Id, Id> shown;
  Key& key = keys[micros[read].key];
  std::vector<bool> is_seen(has_lists ? key.end_write - key.first_write : 0);
  Id element = kNobody, failed = kNobody;
  const auto first = [&](Text name, std::vector<Id> writers) { found.try_emplace(name, element, std::move(writers)); };
  for (const Id write : result(micros[read])) {
    ++element;
    const Id transaction = writer(write);
    if (transaction == kNobody || (has_lists && is_seen[write - key.first_write])) {
      first(transaction == kNobody ? "garbage-read" : "duplicate-elements", {});
      key.is_unreliable = true;
      continue;
    }
    if (has_lists) is_seen[write - key.first_write] = true;
    const bool is_only = writes[write].ordinal == 0 && writes[write].is_last;
    if (has_lists && !is_only && shown[transaction]++ != writes[write].ordinal)
      first("misordered-appends", {transaction});
    if (outcome(transaction) == Outcome::failed) {
      first("G1a", {transaction});
      failed = failed == kNobody ? transaction : failed;
    } else {
      committed[transaction] = true;
      if (is_ok(transaction) && failed != kNobody) first("dirty-update", {failed, transaction});
    }
  }
  for (const auto& [name, where] : found) note(name.data(), {read}, where.first, where.second);
}

// Compares each read of a key with the other micro-operations of its transaction, and notes its version.
void Parsed::examine_transactions(Id key) {
  std::map<std::pair<Id, Id>, Id> updaters;  // by the place and the length of the result
  std::vector<Id> expected;
  Id transaction = kNobody, next_write = keys[key].first_write;
  bool is_exact = false, has_written = false;
  for (const Id at : accesses(key)) {
    const MicroOperation& micro = micros[at];
    if (micro.transaction != transaction) expected.clear(), is_exact = has_written = false;
    transaction = micro.transaction;
    if (micro.is_write()) {
      if (!has_lists) expected.clear();
      expected.push_back(next_write++);
      has_written = true;
      continue;
    }
    const auto values = result(micro);
    if (!values.empty()) micros[at].version = writer(values.back());
    if (!std::ranges::equal(is_exact ? values : values.last(std::min(values.size(), expected.size())), expected))
      note("internal", {at});
    expected.assign(values.begin(), values.end());
    is_exact = true;
    if (next_write < keys[key].end_write && writer(next_write) == transaction) {
      const auto future =
          std::ranges::find_if(values, [&](Id v) { return v >= next_write && writer(v) == transaction; });
      if (future != values.end()) note("future-read", {at}, static_cast<Id>(future - values.begin()));
      const Id first = has_written ? at : updaters.try_emplace({micro.first, micro.count}, at).first->second;
      if (micros[first].transaction != transaction) note("lost-update", {first, at});
    }
    if (!values.empty() && !writes[values.back()].is_last && writer(values.back()) != transaction)
      note("G1b", {at}, micro.count - 1, {writer(values.back())});
  }
}

void Parsed::note(const char* name, std::initializer_list<Id> reads, Id element, std::vector<Id> writers) {
  ReadAnomalies& sightings = anomalies[name];
  if (++sightings.total > kExamplesMax) return;
  std::vector<std::pair<Id, Id>> places;
  for (const Id at : reads) places.emplace_back(micros[at].transaction, at - first_micro_[micros[at].transaction]);
  sightings.examples.emplace_back(std::move(places), element, std::move(writers));
}

}  // namespace gong::transactions
