// A history of transactions, read from columns, with the anomalies that its reads show.
// `checker/transactions/parsing.py` and `reads.py` are the reference.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "../../../history/native/hash_map.hpp"
#include "common/history.hpp"
#include "transactions/graph.hpp"

namespace gong::transactions {

// Thrown for input that only Python can judge. If these transactions are malformed, they suffice to say how.
struct Declined {
  std::vector<Id> transactions;
};

struct Micro {
  Id transaction, key;
  Id count;  // of the elements that a read returned, or kNobody for a write
  Id first;  // a write's index in `writes`, or where a read's elements start in `elements`

  bool is_write() const { return count == kNobody; }
};

struct Write {
  Id transaction;  // kNobody for a value that was read but never written
  Id ordinal;      // among the writes of its transaction to its key
  bool is_last;
};

struct Key {
  std::string_view text;
  Id longest = kNobody;  // the index of its longest read
  Id first_write = 0, end_write = 0;
  bool is_unreliable = false, is_contradictory = false;
};

// The total and the examples of one anomaly. An example has the fields of Python's `Sighting`.
struct Sightings {
  std::size_t total = 0;
  std::vector<std::tuple<std::vector<std::pair<Id, Id>>, Id, std::vector<Id>>> examples;
};

class Parsed {
 public:
  Parsed(const Columns& columns, bool is_of_lists, const Poll& poll);

  Id size() const { return static_cast<Id>(committed.size()); }
  bool is_ok(Id transaction) const { return outcome(transaction) == Outcome::ok; }
  std::span<const Micro> micros_of(Id transaction) const {
    return {micros.data() + first_micro_[transaction], micros.data() + first_micro_[transaction + 1]};
  }
  // The indices of a key's micro-operations, in order.
  std::span<const Id> accesses(Id key) const {
    return {by_key_.data() + first_access_[key], by_key_.data() + first_access_[key + 1]};
  }
  // The writes that a read returned.
  std::span<const Id> result(const Micro& read) const { return std::span(elements_).subspan(read.first, read.count); }
  Id writer(Id write) const { return writes[write].transaction; }
  // The transaction whose version a read returned, or kNobody for the initial version.
  Id version(const Micro& read) const { return read.count == 0 ? kNobody : writer(result(read).back()); }

  const bool has_lists;       // a read of a register is stored like a list of at most one element
  std::vector<Micro> micros;  // without the reads of transactions that are not ok
  std::vector<Write> writes;
  std::vector<Key> keys;
  std::vector<std::uint8_t> committed;
  std::map<std::string, Sightings> anomalies;

 private:
  using Values = HashMap<std::string_view, Id, std::hash<std::string_view>>;

  Outcome outcome(Id transaction) const { return static_cast<Outcome>(columns_.outcome[transaction]); }
  void parse(const Poll& poll);
  Values number_writes(Id key);
  std::vector<Id> number_reads(Id key, Values& values);
  std::vector<Id> number_register_reads(Id key, Values& values);
  void number_elements(Id read, Values& values);
  void examine_transactions(Id key);
  void examine_elements(Id read);
  void note(const char* name, std::initializer_list<Id> reads, Id element = kNobody, std::vector<Id> writers = {});

  const Columns& columns_;
  std::vector<std::string_view> texts_;  // of each micro-operation: its value, or its list without brackets
  std::vector<Id> first_micro_, first_access_, by_key_, elements_;
};

}  // namespace gong::transactions
