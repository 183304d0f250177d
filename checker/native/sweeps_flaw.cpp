// An order is believed when this finds no flaw in it. It knows the columns and nothing that a sweep has made of
// them. The rules are those of `checker/witness.py` and `checker/models`.
#include <algorithm>
#include <deque>
#include <optional>

#include "sweeps_history.hpp"

namespace gong::sweeps {

namespace {

struct Action {
  Verb verb;
  Word value, output, session;
  bool is_known;

  [[nodiscard]] bool may_return(Word word) const { return !is_known || output == word; }
  [[nodiscard]] bool may_change(bool changes) const {
    return !is_known || changes == (output != kFalse);
  }
};

// One object of any model.
class Running {
 public:
  explicit Running(const History& history) : history_(history) {}

  // False when the action, with its result, is impossible now.
  bool play(const Action& action) {
    if (action.verb == Verb::read && !action.is_known) return true;
    switch (history_.model) {
      case Model::set: return on_set(action);
      case Model::mutex: return on_mutex(action);
      case Model::counter: return on_counter(action);
      case Model::list: return on_list(action);
      case Model::text: return on_text(action);
      case Model::register_: return on_register(action);
      default: return on_collection(action);
    }
  }

 private:
  bool on_collection(const Action& action) {
    const Model model = history_.model;
    if (action.verb == Verb::insert) {
      model == Model::stack ? items_.push_front(action.value) : items_.push_back(action.value);
      // Words of numbers are in the order of the numbers.
      if (model == Model::heap) std::push_heap(items_.begin(), items_.end());
      return true;
    }
    if (items_.empty()) return action.may_return(kNull);
    const Word next = items_.front();
    if (action.verb == Verb::take && model == Model::heap) {
      std::pop_heap(items_.begin(), items_.end());
      items_.pop_back();
    } else if (action.verb == Verb::take) {
      items_.pop_front();
    }
    return action.may_return(next);
  }

  bool on_set(const Action& action) {
    if (action.verb == Verb::read) return is_content(action.output);
    bool& is_there = elements_.at(action.value, {}).is_there;
    if (action.verb == Verb::contains) return action.may_return(is_there ? kTrue : kFalse);
    const bool was_there = std::exchange(is_there, action.verb == Verb::insert);
    number_ += is_there - was_there;
    return action.may_change(is_there != was_there);
  }

  bool is_content(Word list) {
    std::int64_t length = 0, right = 0;
    ++reads_;
    const bool is_list = history_.each(list, [&](Word word) {
      Element* element = elements_.look(word);
      ++length;
      right += element && element->is_there && std::exchange(element->read, reads_) != reads_;
    });
    return is_list && length == number_ && right == number_;
  }

  bool on_mutex(const Action& action) {
    const bool acquires = action.verb == Verb::insert;
    const bool may_release = word_ == kNull || action.session == kNull || word_ == action.session;
    const bool is_possible = acquires ? !is_held_ : is_held_ && may_release;
    if (is_possible) {
      is_held_ = acquires;
      word_ = action.session;
    }
    return action.may_change(is_possible);
  }

  bool on_counter(const Action& action) {
    if (action.verb == Verb::read)
      return tag_of(action.output) == Tag::number && payload_of(action.output) == number_;
    return !__builtin_add_overflow(number_, payload_of(action.value), &number_);
  }

  bool on_list(const Action& action) {
    if (action.verb == Verb::append) {
      items_.push_back(action.value);
      return true;
    }
    if (action.output == kNull) return items_.empty();
    auto next = items_.begin();
    bool is_right = true;
    const bool is_list = history_.each(action.output, [&](Word word) {
      is_right = is_right && next != items_.end() && *next++ == word;
    });
    return is_list && is_right && next == items_.end();
  }

  bool on_text(const Action& action) {
    if (action.verb == Verb::read) {
      if (!text_) return action.output == kNull;
      return history_.is_string(action.output) && history_.characters(action.output) == *text_;
    }
    if (action.verb == Verb::erase)
      return !std::exchange(text_, std::nullopt) || action.may_change(true);
    if (!history_.is_string(action.value)) return false;
    if (action.verb == Verb::write || !text_) text_.emplace();
    text_->append(history_.characters(action.value));
    return true;
  }

  bool on_register(const Action& action) {
    if (action.verb == Verb::read) return action.output == word_;
    if (action.verb == Verb::erase)
      return std::exchange(word_, kNull) == kNull || action.may_change(true);
    if (action.verb == Verb::write) {
      word_ = action.value;
      return true;
    }
    if (tag_of(action.value) != Tag::pair) return false;
    const bool fits = word_ == history_.first(action.value);
    if (fits) word_ = history_.second(action.value);
    return action.may_change(fits);
  }

  struct Element {
    bool is_there = false;
    std::uint32_t read = 0;  // the last one that showed it
  };

  const History& history_;
  std::deque<Word> items_;
  HashMap<Word, Element, HashWord> elements_;
  std::uint32_t reads_ = 0;
  std::int64_t number_ = 0;  // a sum, or the size of a set
  Word word_ = kNull;        // a value, or who holds a lock
  bool is_held_ = false;
  std::optional<std::string> text_;
};

std::string flaw_of(std::size_t i, const char* what) {
  return "operation " + std::to_string(i) + " " + what;
}

}  // namespace

std::string flaw(const History& history, std::span<const std::uint32_t> members,
                 std::span<const std::uint32_t> order) {
  std::vector<bool> is_placed(members.size());
  Running running(history);
  std::int32_t latest_call = -1;
  for (const std::uint32_t i : order) {
    const auto member = std::lower_bound(members.begin(), members.end(), i);
    if (member == members.end() || *member != i) return flaw_of(i, "is not of this object");
    if (is_placed[member - members.begin()]) return flaw_of(i, "stands in it twice");
    is_placed[member - members.begin()] = true;
    if (history.outcome(i) == Outcome::failed) return flaw_of(i, "did not happen");
    const bool is_known = history.outcome(i) == Outcome::ok;
    latest_call = std::max(latest_call, history.calls[i]);
    if (is_known && history.returns[i] < latest_call)
      return flaw_of(i, "returned before one was called that it stands behind");
    const Action action{history.verb(i), history.value(i), history.output(i), history.session(i),
                        is_known};
    if (!running.play(action)) return flaw_of(i, "is impossible in the state that it meets");
  }
  for (std::size_t place = 0; place < members.size(); ++place)
    if (!is_placed[place] && history.outcome(members[place]) == Outcome::ok)
      return flaw_of(members[place], "completed and is not in it");
  return {};
}

}  // namespace gong::sweeps
