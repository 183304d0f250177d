#include "plume.hpp"

namespace gong {

namespace {

class PlumeReader {
 public:
  explicit PlumeReader(std::string_view text) : rest_(text) {}

  std::unique_ptr<Columns> read() {
    for (std::int32_t line = 1; !rest_.empty(); ++line) {
      if (line > INT32_MAX / 2) return nullptr;  // ranks are 32 bits wide
      if (!take('\n') && !read_line(line)) return nullptr;
    }
    auto columns = std::make_unique<Columns>();
    for (const Transaction& transaction : transactions_) {
      if (!spell(transaction)) return nullptr;
      if (!json_.empty()) add(transaction, *columns);
    }
    columns->close();
    return columns->size() == 0 ? nullptr : std::move(columns);
  }

 private:
  static constexpr std::int64_t kAborted = -1;
  static constexpr std::int32_t kAbortedLinesMax = 1000;  // as in `_RUN` of the Python reader
  static constexpr std::size_t kDigitsMax = 18;           // as in a word

  struct Micro {
    std::string_view key_and_value;
    std::int32_t next;  // the next one of its transaction, or `kNowhere`
    bool is_write;
  };

  struct Transaction {
    std::int64_t session, number;
    std::int32_t line, first, last;  // its first line, and its first and last entry of `micros_`
  };

  bool take(char expected) {
    if (!rest_.starts_with(expected)) return false;
    rest_.remove_prefix(1);
    return true;
  }

  // Reads an integer without leading zeros, and the character after it.
  bool take_number(std::int64_t& number, char after) {
    const bool is_negative = take('-');
    std::size_t digits = 0;
    for (number = 0; digits < kDigitsMax && rest_[digits] >= '0' && rest_[digits] <= '9'; ++digits)
      number = 10 * number + (rest_[digits] - '0');
    if (digits == 0 || (rest_[0] == '0' && (digits > 1 || is_negative))) return false;
    if (is_negative) number = -number;
    rest_.remove_prefix(digits);
    return take(after);
  }

  bool read_line(std::int32_t line) {
    const bool is_write = take('w');
    if ((!is_write && !take('r')) || !take('(')) return false;
    std::int64_t key = 0, value = 0, session = 0, number = 0;
    const char* const begin = rest_.data();
    if (!take_number(key, ',') || !take_number(value, ',')) return false;
    const std::string_view key_and_value(begin, rest_.data() - 1);
    if (!take_number(session, ',') || !take_number(number, ')') || !take('\n')) return false;
    const auto micro = static_cast<std::int32_t>(micros_.size());
    micros_.push_back({key_and_value, kNowhere, is_write});
    const std::size_t place = place_of(session, number, line);
    if (place == transactions_.size()) {
      transactions_.push_back({session, number, line, micro, micro});
      return true;
    }
    Transaction& known = transactions_[place];
    micros_[known.last].next = micro;
    known.last = micro;
    return known.session == session;
  }

  // Returns the place of a line's transaction in `transactions_`, which is their number if it is new. Aborted
  // transactions have no numbers, so each consists of successive lines of one session.
  std::size_t place_of(std::int64_t session, std::int64_t number, std::int32_t line) {
    const std::size_t count = transactions_.size();
    if (number != kAborted) return places_.at(number, count);
    if (count == 0) return count;
    const Transaction& latest = transactions_.back();
    const std::int32_t lines = latest.last - latest.first + 1;
    const bool continues = latest.number == kAborted && latest.session == session && latest.line + lines == line;
    return continues && lines < kAbortedLinesMax ? count - 1 : count;
  }

  // Fills `json_`, which stays empty if the transaction has only initial writes. Returns false at a later write of 0.
  bool spell(const Transaction& transaction) {
    const bool is_committed = transaction.number != kAborted;
    bool& has_started = started_.at(transaction.session, false);
    json_.clear();
    for (std::int32_t at = transaction.first; at != kNowhere; at = micros_[at].next) {
      const auto [key_and_value, next, is_write] = micros_[at];
      const bool is_zero = key_and_value.ends_with(",0");
      if (is_zero && is_write && is_committed) {
        if (has_started) return false;
        continue;
      }
      has_started = has_started || is_committed;
      json_ += json_.empty() ? '[' : ',';
      json_ += is_write ? "[\"w\"," : "[\"r\",";
      if (is_zero && !is_write)
        json_.append(key_and_value.substr(0, key_and_value.size() - 1)).append("null");
      else
        json_ += key_and_value;
      json_ += ']';
    }
    if (!json_.empty()) json_ += ']';
    return true;
  }

  void add(const Transaction& transaction, Columns& columns) const {
    const bool is_committed = transaction.number != kAborted;
    const auto call = static_cast<std::int64_t>(2 * columns.size());
    const Word micros = columns.values.text(json_, TextKind::list);
    columns.call_time.push(call);
    columns.return_time.push(call + 1);
    columns.outcome.push(static_cast<std::uint8_t>(is_committed ? Outcome::ok : Outcome::failed));
    columns.process.push(tagged(transaction.session, Tag::number));
    columns.f.push(static_cast<std::uint8_t>(columns.name_number("txn")));
    columns.value.push(micros);
    columns.output.push(is_committed ? micros : kNull);
    columns.line.push(transaction.line);
  }

  std::string_view rest_;
  std::vector<Micro> micros_;
  std::vector<Transaction> transactions_;                // in the order of their first lines
  HashMap<std::int64_t, std::size_t, HashWord> places_;  // by number
  HashMap<std::int64_t, bool, HashWord> started_;        // whether a session has committed more than initial writes
  std::string json_;
};

}  // namespace

std::unique_ptr<Columns> read_plume(std::string_view text) {
  return text.ends_with('\n') ? PlumeReader(text).read() : nullptr;
}

}  // namespace gong
