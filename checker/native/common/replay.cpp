#include "common/replay.hpp"

#include <algorithm>
#include <memory>
#include <stdexcept>
#include <utility>
#include <vector>

#include "common/list_reader.hpp"

namespace gong {

namespace {

// One operation of the order.
struct Action {
  const History& history;
  std::size_t index;
  Verb verb = history.verb(index);
  Word value = history.value(index), output = history.output(index);
  bool is_known = history.outcome(index) == Outcome::ok;

  [[nodiscard]] bool may_return(Word word) const { return !is_known || output == word; }
  [[nodiscard]] bool may_change(bool changes) const { return !is_known || changes == (output != kFalse); }
  [[nodiscard]] bool may_reply(Reply reply) const { return !is_known || history.reply(index) == reply; }
};

// Each class below is the state of one key. `play` returns false if the action cannot have its result in this state.

// A queue, stack or priority queue.
class CollectionState {
 public:
  explicit CollectionState(const History&) {}

  bool play(const Action& action) {
    const Model model = action.history.model;
    if (action.verb == Verb::insert) {
      items_.push_back(action.value);
      // The words of numbers sort as the numbers do.
      if (model == Model::heap) std::push_heap(items_.begin(), items_.end());
      return true;
    }
    if (front_ == items_.size()) return action.may_return(kNull);
    const Word next = model == Model::stack ? items_.back() : items_[front_];
    if (action.verb == Verb::take && model == Model::queue) {
      ++front_;
    } else if (action.verb == Verb::take) {
      if (model == Model::heap) std::pop_heap(items_.begin(), items_.end());
      items_.pop_back();
    }
    return action.may_return(next);
  }

 private:
  std::vector<Word> items_;
  std::size_t front_ = 0;  // how many items have left a queue
};

class SetState {
 public:
  explicit SetState(const History& history) : reader_(history) {}

  bool play(const Action& action) {
    if (action.verb == Verb::read) return is_content(action.output);
    bool& is_there = elements_[number_of(action.value)].is_there;
    if (action.verb == Verb::contains) return action.may_return(is_there ? kTrue : kFalse);
    const bool was_there = std::exchange(is_there, action.verb == Verb::insert);
    size_ += is_there - was_there;
    return action.may_change(is_there != was_there);
  }

 private:
  struct Element {
    bool is_there = false;
    std::uint32_t read = 0;  // the last read that returned it
  };

  bool is_content(Word list) {
    if (!reader_.read(list) || std::ssize(reader_.words) != size_) return false;
    shown_.resize(reader_.kept);
    for (const Word word : std::span(reader_.words).subspan(reader_.kept)) shown_.push_back(number_of(word));
    ++reads_;
    return std::ranges::all_of(shown_, [&](std::size_t number) {
      return elements_[number].is_there && std::exchange(elements_[number].read, reads_) != reads_;
    });
  }

  std::size_t number_of(Word element) {
    const std::size_t number = numbers_.at(element, elements_.size());
    if (number == elements_.size()) elements_.emplace_back();
    return number;
  }

  ListReader reader_;
  HashMap<Word, std::size_t, HashWord> numbers_;
  std::vector<Element> elements_;
  std::vector<std::size_t> shown_;  // the elements that the last read returned
  std::uint32_t reads_ = 0;
  std::int64_t size_ = 0;
};

class MutexState {
 public:
  explicit MutexState(const History&) {}

  bool play(const Action& action) {
    const Word session = action.history.session(action.index);
    const bool acquires = action.verb == Verb::insert;
    const bool may_release = holder_ == kNull || session == kNull || holder_ == session;
    const bool is_possible = acquires ? !is_held_ : is_held_ && may_release;
    if (is_possible) {
      is_held_ = acquires;
      holder_ = session;
    }
    return action.may_change(is_possible);
  }

 private:
  Word holder_ = kNull;
  bool is_held_ = false;
};

class CounterState {
 public:
  explicit CounterState(const History&) {}

  bool play(const Action& action) {
    if (action.verb == Verb::read) return tag_of(action.output) == Tag::number && payload_of(action.output) == sum_;
    return !__builtin_add_overflow(sum_, payload_of(action.value), &sum_);
  }

 private:
  std::int64_t sum_ = 0;
};

class ListState {
 public:
  explicit ListState(const History& history) : reader_(history) {}

  bool play(const Action& action) {
    if (action.verb == Verb::append) {
      list_.push_back(action.value);
      return true;
    }
    return action.output == kNull ? list_.empty() : reader_.read(action.output) && reader_.words == list_;
  }

 private:
  ListReader reader_;
  std::vector<Word> list_;
};

// A register, or one key of `kv`.
class RegisterState {
 public:
  explicit RegisterState(const History& history) : word_(history.initial) {}

  bool play(const Action& action) {
    const History& history = action.history;
    switch (action.verb) {
      case Verb::read: return holds(history, action.output);
      case Verb::write: set(action.value); return action.may_reply(Reply::done);
      case Verb::append: return append(history, action.value) && action.may_reply(Reply::done);
      case Verb::erase: {
        const bool was_absent = holds(history, kNull);
        set(kNull);
        return was_absent || action.may_change(true);
      }
      case Verb::cas: {
        if (tag_of(action.value) != Tag::pair) return false;
        const bool fits = holds(history, history.first(action.value));
        if (fits) set(history.second(action.value));
        return action.may_reply(fits ? Reply::done : Reply::missed);
      }
      default: return false;
    }
  }

 private:
  [[nodiscard]] bool holds(const History& history, Word word) const {
    return appended_ ? history.is_string(word) && history.characters(word) == *appended_ : word == word_;
  }

  void set(Word word) {
    word_ = word;
    appended_.reset();
  }

  bool append(const History& history, Word piece) {
    if (!history.is_string(piece) || (word_ != kNull && !history.is_string(word_))) return false;
    if (!appended_) appended_ = std::make_unique<std::string>(word_ == kNull ? "" : history.characters(word_));
    appended_->append(history.characters(piece));
    return true;
  }

  Word word_;                              // the value that was written last
  std::unique_ptr<std::string> appended_;  // the whole string, if there were appends since then
};

std::string reason(std::int64_t operation, const char* what) {
  return "operation " + std::to_string(operation) + " " + what;
}

template <typename State>
std::string replay_on(const History& history, std::span<const std::int32_t> order,
                      std::span<const std::uint32_t> undecided) {
  enum class Mark : std::uint8_t { expected, placed, undecided };
  std::vector<Mark> marks(history.size());
  for (const std::uint32_t i : undecided) marks[i] = Mark::undecided;
  HashMap<Word, std::uint32_t, HashWord> numbers;  // by key
  std::vector<State> states;
  std::int32_t latest_call = -1;
  for (const std::int32_t i : order) {
    if (i < 0 || i >= std::ssize(marks) || marks[i] == Mark::undecided) return reason(i, "is not in the history");
    if (std::exchange(marks[i], Mark::placed) == Mark::placed) return reason(i, "occurs twice");
    if (history.outcome(i) == Outcome::failed) return reason(i, "failed, so it did not take effect");
    latest_call = std::max(latest_call, history.calls[i]);
    if (history.returns[i] >= 0 && history.returns[i] < latest_call)
      return reason(i, "is placed after an operation that started after it had completed");
    const Action action{history, static_cast<std::size_t>(i)};
    if (action.verb == Verb::unknown) return reason(i, "is not an operation of the model");
    if (action.verb == Verb::read && !action.is_known) continue;
    const std::uint32_t number = history.keys.empty() ? 0 : numbers.at(history.key(i), states.size());
    if (number == states.size()) states.emplace_back(history);
    if (!states[number].play(action)) return reason(i, "cannot have had its result at its place in the order");
  }
  for (std::size_t i = 0; i < history.size(); ++i)
    if (marks[i] == Mark::expected && history.outcome(i) == Outcome::ok)
      return reason(i, "completed, but is missing from the order");
  return {};
}

}  // namespace

std::string replay(const History& history, std::span<const std::int32_t> order,
                   std::span<const std::uint32_t> undecided) {
  switch (history.model) {
    case Model::queue:
    case Model::stack:
    case Model::heap: return replay_on<CollectionState>(history, order, undecided);
    case Model::set: return replay_on<SetState>(history, order, undecided);
    case Model::mutex: return replay_on<MutexState>(history, order, undecided);
    case Model::counter: return replay_on<CounterState>(history, order, undecided);
    case Model::list: return replay_on<ListState>(history, order, undecided);
    case Model::text:
    case Model::register_: return replay_on<RegisterState>(history, order, undecided);
    case Model::unknown: break;
  }
  throw std::invalid_argument("the native replay does not know this model");
}

void require_valid(const char* engine, const History& history, const Column<std::int32_t>& order,
                   std::span<const std::uint32_t> undecided) {
  const std::string why = replay(history, {order.data(), order.size()}, undecided);
  if (!why.empty()) throw std::logic_error(std::string(engine) + " returned an invalid order: " + why);
}

}  // namespace gong
