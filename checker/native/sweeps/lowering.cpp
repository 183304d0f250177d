// Converts the columns of one key to roles, items and times. `checker/answers.py` defines what responses mean.
#include "sweeps/sweeps.hpp"

namespace gong::sweeps {

namespace {

class Lowering {
 public:
  Lowering(const History& history, std::size_t size) : history_(history), lists_(history) {
    object_.ops.reserve(size);
    object_.indices.reserve(size);
  }

  // Returns false if the operation is not plain (see docs/internals/engines.md).
  bool take(Id index) {
    index_ = index;
    verb_ = history_.verb(index);
    if (verb_ == Verb::unknown) return false;
    value_ = history_.value(index);
    is_crashed_ = history_.outcome(index) == Outcome::unknown;
    output_ = is_crashed_ ? kNull : history_.output(index);
    const bool only_looks = verb_ == Verb::read || verb_ == Verb::peek || verb_ == Verb::contains;
    if (is_crashed_ && only_looks) return true;
    switch (history_.model) {
      case Model::set: return of_set();
      case Model::mutex: return of_toggle(history_.session(index));
      case Model::counter: return of_counter();
      case Model::list: return of_list();
      case Model::text: return of_text();
      case Model::register_: return of_register();
      default: return of_collection();
    }
  }

  Object finish() {
    std::vector<Id>& events = object_.events = is_dense() ? by_scattering() : by_sorting();
    constexpr Rank Op::* times[] = {&Op::call, &Op::end};
    for (Rank now = 0; now < object_.horizon(); ++now) {
      object_.ops[events[now] / 2].*times[events[now] % 2] = now;
      events[now] /= 2;
    }
    return std::move(object_);
  }

 private:
  // Calls `use(point, event)` for each call and return. `event` is twice the operation, plus one for a return.
  template <typename Use>
  void each_event(Use use) const {
    for (Id op = 0; op < object_.size(); ++op) {
      use(object_.ops[op].call, 2 * op);
      if (object_.ops[op].end != NEVER) use(object_.ops[op].end, 2 * op + 1);
    }
  }

  [[nodiscard]] bool is_dense() const { return history_.points / 4 <= object_.size(); }

  [[nodiscard]] std::vector<Id> by_scattering() const {
    std::vector<Id> events(history_.points, NONE);
    each_event([&](Rank point, Id event) { events.at(point) = event; });
    std::erase(events, NONE);
    return events;
  }

  [[nodiscard]] std::vector<Id> by_sorting() const {
    std::vector<std::pair<std::int32_t, Id>> timed;
    timed.reserve(2 * object_.size());
    each_event([&](Rank point, Id event) { timed.emplace_back(point, event); });
    return by_moment(std::move(timed));
  }

  bool of_collection() {
    const Word word = verb_ == Verb::insert ? value_ : output_;
    if (history_.model == Model::heap && word != kNull && tag_of(word) != Tag::number) return false;
    if (verb_ == Verb::insert) return word != kNull && is_done() && add_word(Role::insert, word);
    const Role role = verb_ == Verb::take ? Role::take : Role::look;
    return word == kNull ? add(role, is_crashed_ ? ANYTHING : NOTHING) : add_word(role, word);
  }

  bool of_set() {
    if (verb_ == Verb::read) return output_ != kNull && add_list(Role::read, output_);
    if (verb_ != Verb::contains) return of_toggle(value_);
    if (output_ != kTrue && output_ != kFalse) return false;
    return add_word(output_ == kTrue ? Role::look : Role::miss, value_);
  }

  bool of_toggle(Word thing) {
    if (output_ == tagged(0, Tag::number) && output_ != value_) return false;
    if (verb_ == Verb::insert) return add_word(is_done() ? Role::insert : Role::look, thing);
    return add_word(is_done() ? Role::take : Role::miss, thing);
  }

  bool of_counter() {
    if (verb_ == Verb::read) return tag_of(output_) == Tag::number && add_word(Role::look, output_);
    const bool returns_sum = tag_of(output_) == Tag::number && output_ != value_;
    return tag_of(value_) == Tag::number && is_done() && !returns_sum && add_word(Role::insert, value_);
  }

  bool of_list() {
    if (verb_ == Verb::read) return add_list(Role::read, output_);
    return is_done() && add_word(Role::append, value_);
  }

  bool of_text() {
    if (verb_ == Verb::erase) return add(is_done() ? Role::overwrite : Role::look, NOTHING);
    if (verb_ == Verb::read && output_ == kNull) return add(Role::look, NOTHING);
    if (verb_ == Verb::read) return history_.is_string(output_) && add_word(Role::look, output_);
    if (verb_ == Verb::cas || !history_.is_string(value_) || !is_done()) return false;
    return add_word(verb_ == Verb::append ? Role::append : Role::overwrite, value_);
  }

  // A cas that changes the value has the role `take`.
  bool of_register() {
    if (verb_ == Verb::read) return add_word(Role::look, output_);
    if (verb_ == Verb::erase) return add_word(is_done() ? Role::overwrite : Role::look, kNull);
    if (verb_ == Verb::write) return is_done() && add_word(Role::overwrite, value_);
    if (tag_of(value_) != Tag::pair || tag_of(output_) != Tag::constant) return false;
    if (!is_done()) return add_word(Role::miss, history_.first(value_));
    if (history_.first(value_) != history_.second(value_)) return add_list(Role::take, value_);
    return is_crashed_ || add_word(Role::look, history_.first(value_));
  }

  [[nodiscard]] bool is_done() const { return output_ != kFalse; }

  Item item_of(Word word) {
    const auto fresh = static_cast<Item>(object_.words.size());
    const Item item = items_.at(word, fresh);
    if (item == fresh) object_.words.push_back(word);
    return item;
  }

  bool add(Role role, Item item) {
    const Rank end = is_crashed_ ? NEVER : history_.returns[index_];
    object_.ops.push_back({role, item, history_.calls[index_], end});
    object_.indices.push_back(index_);
    return true;
  }

  bool add_word(Role role, Word word) { return history_.is_scalar(word) && add(role, item_of(word)); }

  bool add_list(Role role, Word list) {
    if (list == kNull) return add(role, object_.lists.push({}));
    if (!lists_.read(list)) return false;
    shown_.resize(lists_.kept);
    for (const Word word : std::span(lists_.words).subspan(lists_.kept)) shown_.push_back(item_of(word));
    return add(role, object_.lists.push(shown_, lists_.kept));
  }

  const History& history_;
  Object object_;
  HashMap<Word, Item, HashWord> items_;
  ListReader lists_;
  std::vector<Item> shown_;  // the items of the last list
  // The current operation.
  Id index_ = 0;
  Verb verb_ = Verb::read;
  Word value_ = kNull, output_ = kNull;
  bool is_crashed_ = false;
};

}  // namespace

std::optional<Object> lower(const History& history, std::span<const Id> members, const Poll& is_over) {
  Lowering lowering(history, members.size());
  constexpr std::size_t BETWEEN_LOOKS = 64;
  for (std::size_t at = 0; at < members.size(); ++at) {
    history.prefetch(members.subspan(at));
    if ((at % BETWEEN_LOOKS == 0 && is_over()) || !lowering.take(members[at])) return std::nullopt;
  }
  return lowering.finish();
}

}  // namespace gong::sweeps
