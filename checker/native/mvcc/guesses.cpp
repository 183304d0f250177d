// Decides which writes with unknown outcome took effect, and at which revisions.
//
// This is a simpler form of `checker/mvcc/guesses.py`. It tries only the likeliest options, and assumes that the
// store respects real time, because giving up is harmless here.
#include <algorithm>
#include <utility>

#include "mvcc/log.hpp"

namespace gong::mvcc {

namespace {

// The number of unused revisions that are tried for a repair, and of the writes of each kind that are tried at each.
constexpr int kOptionsMax = 16;

// The search gives up after this many comparisons. Without guesses, it makes one for each statement.
constexpr std::int64_t kStepsMin = 10'000, kStepsPerStatement = 3;

class LogSearch {
 public:
  LogSearch(const Records& records, const Poll& poll)
      : records_(records), poll_(poll), frontier_(records.reached, true), is_used_(records.writes.size()) {}

  std::optional<Log> run() {
    index_writes();
    const std::vector<Change> awaited = place_unique_writes();
    Replay replay(records_, log_, awaited);
    const auto statements = std::ssize(awaited) + std::ssize(records_.snapshots) + std::ssize(records_.segments);
    while (const auto mismatch = replay.advance(poll_)) {
      poll_();
      if (replay.steps > kStepsMin + kStepsPerStatement * statements) return std::nullopt;
      guesses_.push_back({options_for(*mismatch), mismatch->cause});
      if (!take_next_option(replay)) return std::nullopt;
    }
    return std::move(log_);
  }

 private:
  struct Option {
    Revision revision;
    Id write;
  };
  struct Guess {
    std::vector<Option> options;
    Revision cause;
    std::size_t tried = 0;

    [[nodiscard]] const Option& current() const { return options[tried - 1]; }
  };

  void index_writes() {
    std::vector<Id> unknown;
    for (Id at = 0; at < std::ssize(records_.writes); ++at) {
      if (at % 1024 == 0) poll_();
      const Write& write = records_.writes[at];
      if (write.is_certain)
        log_.emplace_hint(log_.end(), write.returned, at);
      else if (write.returned > 0)
        claims_.emplace(write.returned, at);
      else
        unknown.push_back(at);
    }
    std::ranges::sort(unknown, {}, [&](Id at) { return records_.writes[at].call; });
    for (const Id at : unknown) {
      if (records_.writes[at].steps.size == 0) clearing_.push_back(at);
      for (const Change& step : records_.steps_of(records_.writes[at])) {
        making_[{step.key, step.value}].push_back(at);
        if (!step.value.empty()) making_[{step.key, std::nullopt}].push_back(at);
      }
    }
  }

  // Places each write that is the only source of a value that a client saw. Returns the changes that still lack one.
  std::vector<Change> place_unique_writes() {
    std::vector<Change> awaited;
    for (std::size_t at = 0; at < records_.shown.size(); ++at) {
      if (at % 1024 == 0) poll_();
      if (!log_.contains(records_.shown[at].revision)) awaited.push_back(records_.shown[at]);
    }
    for (const Change& change : awaited) {
      const auto sources = making_.find({change.key, change.value});
      if (change.value.empty() || sources == making_.end() || sources->second.size() > 1) continue;
      if (!is_used_[sources->second[0]] && !log_.contains(change.revision))
        place({change.revision, sources->second[0]});
    }
    std::erase_if(awaited, [&](const Change& change) { return log_.contains(change.revision); });
    return awaited;
  }

  [[nodiscard]] std::vector<Option> options_for(const Mismatch& mismatch) const {
    std::vector<Option> options;
    const auto [first, last] = claims_.equal_range(mismatch.revision);
    for (auto claim = first; claim != last && !log_.contains(mismatch.revision); ++claim)
      if (records_.writes[claim->second].call < frontier_.deadline(mismatch.revision))
        options.push_back({mismatch.revision, claim->second});
    for (const Repair& repair : mismatch.repairs) {
      int left = kOptionsMax;
      for (Revision revision = repair.high; revision > repair.low && left > 0; --revision) {
        if (log_.contains(revision)) continue;
        add_options(repair, revision, options);
        --left;
      }
    }
    return options;
  }

  // Adds the unused writes that can make the repair at this revision, beginning with the one that started last.
  void add_options(const Repair& repair, Revision revision, std::vector<Option>& options) const {
    const auto call = [&](Id at) { return records_.writes[at].call; };
    const auto add_latest = [&](const std::vector<Id>& writes) {
      int left = kOptionsMax;
      auto next = std::ranges::lower_bound(writes, frontier_.deadline(revision), {}, call);
      while (next != writes.begin() && left > 0) {
        const Id at = *--next;
        if (is_used_[at] || (repair.value && !records_.makes(records_.writes[at], repair.key, *repair.value))) continue;
        options.push_back({revision, at});
        --left;
      }
    };
    const std::size_t known = options.size();
    if (const auto found = making_.find({repair.key, repair.value}); found != making_.end()) add_latest(found->second);
    if (repair.value == Value()) add_latest(clearing_);
    std::ranges::sort(std::span(options).subspan(known), std::greater(), [&](Option one) { return call(one.write); });
  }

  // Takes the next option of the latest guess. Without one, it returns to the guess that caused the mismatch, or else
  // to the previous guess. Returns false if none is left.
  bool take_next_option(Replay& replay) {
    while (guesses_.back().tried == guesses_.back().options.size()) {
      const Revision cause = guesses_.back().cause;
      guesses_.pop_back();
      if (guesses_.empty()) return false;
      const auto is_cause = [&](const Guess& guess) { return guess.current().revision == cause; };
      const bool is_guessed = std::any_of(guesses_.rbegin(), guesses_.rend(), is_cause);
      for (; is_guessed && !is_cause(guesses_.back()); guesses_.pop_back()) undo(guesses_.back().current(), replay);
      undo(guesses_.back().current(), replay);
    }
    ++guesses_.back().tried;
    replay.rewind(guesses_.back().current().revision);
    place(guesses_.back().current());
    return true;
  }

  void place(Option option) {
    log_.emplace(option.revision, option.write);
    is_used_[option.write] = true;
  }

  void undo(Option option, Replay& replay) {
    replay.rewind(option.revision);
    log_.erase(option.revision);
    is_used_[option.write] = false;
  }

  const Records& records_;
  const Poll& poll_;
  const RevisionFrontier frontier_;
  Log log_;
  std::vector<Guess> guesses_;
  std::vector<bool> is_used_;
  std::multimap<Revision, Id> claims_;  // the deletes that returned only a revision
  // The writes with unknown outcome in the order of their calls: by each of their changes, and those of a range.
  std::map<std::pair<Key, std::optional<Value>>, std::vector<Id>> making_;
  std::vector<Id> clearing_;
};

}  // namespace

std::optional<Log> find_log(const Records& records, const Poll& poll) { return LogSearch(records, poll).run(); }

}  // namespace gong::mvcc
