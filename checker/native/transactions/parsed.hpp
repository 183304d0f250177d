// A history of transactions, read from columns, with the anomalies that its reads show.
// `checker/transactions/parsing.py` and `reads.py` are the reference.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "common/history.hpp"
#include "transactions/table.hpp"

namespace gong::transactions {

// Thrown for input that only Python can judge. If these transactions are malformed, they suffice to say how.
struct Declined {
  std::vector<Id> transactions;
};

struct MicroOperation {
  Id transaction, key;
  Id count;              // of the elements that a read returned, or kNobody for a write
  Id first;              // a write's index in `writes`, or where a read's elements start in `elements`
  Id version = kNobody;  // the transaction whose version a read returned, or kNobody for the initial version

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

// The total and the examples of one anomaly. An example has the fields of Python's `ReadAnomaly`.
struct ReadAnomalies {
  std::size_t total = 0;
  std::vector<std::tuple<std::vector<std::pair<Id, Id>>, Id, std::vector<Id>>> examples;
};

// A micro-operation as the history spells it.
struct Spelled {
  enum Name : std::uint8_t { kRead, kWrite, kDelete, kPredicate } name;
  std::string_view key;  // or the predicate
  std::string_view value;
  Id count;  // as in `MicroOperation`
};

class Parsed {
 public:
  Parsed(const Columns& columns, bool is_of_lists, const Poll& poll);

  Id size() const { return static_cast<Id>(committed.size()); }
  bool is_ok(Id transaction) const { return outcome(transaction) == Outcome::ok; }
  std::span<const MicroOperation> micros_of(Id transaction) const {
    return {micros.data() + first_micro_[transaction], micros.data() + first_micro_[transaction + 1]};
  }
  // The indices of a key's micro-operations, in order.
  std::span<const Id> accesses(Id key) const {
    return {by_key_.data() + first_access_[key], by_key_.data() + first_access_[key + 1]};
  }
  // With many keys, the accesses of one key are too far apart for the CPU's own prefetcher.
  void prefetch_accesses(Id key) const {
    if (key < std::ssize(keys))
      for (const Id at : accesses(key)) __builtin_prefetch(&micros[at]);
  }
  // The writes that a read returned.
  std::span<const Id> result(const MicroOperation& read) const {
    return std::span(elements_).subspan(read.first, read.count);
  }
  // Calls `visit` with the transaction of each of those writes. For a write, it does nothing.
  void for_each_writer(const MicroOperation& micro, auto visit) const {
    if (micro.count == 1) visit(micro.version);  // this saves two cache misses for each read of a register
    if (micro.count > 1)
      for (const Id write : result(micro)) visit(writer(write));
  }
  Id writer(Id write) const { return writes[write].transaction; }

  // The scans of a transaction, in order. This requires `rows`.
  std::span<const Scan> scans_of(Id transaction) const {
    if (!is_ok(transaction)) return {};
    return {scans_.data() + first_scan_[transaction], scans_.data() + first_scan_[transaction + 1]};
  }

  const bool has_lists;                // a read of a register is stored like a list of at most one element
  std::vector<MicroOperation> micros;  // without the reads of transactions that are not ok
  std::vector<Write> writes;
  std::vector<Key> keys;
  std::vector<std::uint8_t> committed;
  std::size_t known_committed = 0;  // the transactions that are ok, or whose writes were read
  std::map<std::string, ReadAnomalies> anomalies;
  // This is set if the history has deletes or predicate reads. Each read of nil is then a scan instead of a
  // `MicroOperation`, and each transaction with an unknown outcome counts as committed, because it may explain why a
  // row is absent.
  std::optional<Rows> rows;

 private:
  using Values = HashMap<Token, Id, Token::Hash>;

  Outcome outcome(Id transaction) const { return static_cast<Outcome>(columns_.outcome[transaction]); }
  bool parse(bool has_absences, const Poll& poll);
  Id key_number(std::string_view text);
  void add(Id transaction, const Spelled& step, bool has_absences);
  void add_scan(Id transaction, const Spelled& step);
  void compile_scans(const Poll& poll);
  Values number_writes(Id key);
  std::vector<Id> number_reads(Id key, Values& values);
  std::vector<Id> number_register_reads(Id key, Values& values);
  void number_elements(Id read, Values& values);
  Id number_value(Id read, const Token& token, Values& values);
  void examine_transactions(Id key);
  void examine_elements(Id read);
  void note(const char* name, std::initializer_list<Id> reads, Id element = kNobody, std::vector<Id> writers = {});

  const Columns& columns_;
  std::vector<Token> texts_;  // of each micro-operation: its value, or its list without brackets
  std::vector<Id> first_micro_, first_access_, by_key_, elements_;
  Values key_numbers_;
  std::vector<Scan> scans_;
  std::vector<Id> first_scan_;
  std::vector<Spelled> spelled_scans_;
};

}  // namespace gong::transactions
