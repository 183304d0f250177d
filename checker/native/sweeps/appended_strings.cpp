// The sweep for strings with appends and overwrites. It splits them into pieces for the dive and `exact/appends.cpp`.
#include "sweeps/dive.hpp"

namespace gong::sweeps {

namespace {

class Pieces {
 public:
  // Collects the pieces. Returns false if one is empty or a prefix of another, since a string could then be split in
  // several ways.
  bool take(const History& history, const Object& object) {
    std::vector<bool> is_piece(object.words.size());
    for (const Op& op : object.ops) {
      if (op.role == Role::look || op.item == NOTHING) continue;
      are_distinct = are_distinct && !is_piece[op.item];
      if (!is_piece[op.item]) spelled_.push_back(history.characters(object.words[op.item]));
      is_piece[op.item] = true;
    }
    std::sort(spelled_.begin(), spelled_.end());
    texts = {{0}, {0}, static_cast<Id>(spelled_.size()), 0};
    is_seen.assign(spelled_.size(), false);
    const auto begins = [](auto one, auto other) { return other.starts_with(one); };
    return (spelled_.empty() || !spelled_[0].empty()) &&
           std::adjacent_find(spelled_.begin(), spelled_.end(), begins) == spelled_.end();
  }

  // The piece with which the string begins, or NONE.
  [[nodiscard]] Id first_of(std::string_view text) const {
    const auto after = std::upper_bound(spelled_.begin(), spelled_.end(), text);
    if (after == spelled_.begin() || !text.starts_with(after[-1])) return NONE;
    return static_cast<Id>(after - spelled_.begin() - 1);
  }

  // The string's number in `texts`, or NONE if it does not consist of pieces.
  Id text_of(std::string_view whole) {
    // Most strings share a prefix with the previous one.
    const std::size_t same = common_length(whole, std::exchange(last_, whole));
    while (way_.back().second > same) way_.pop_back();
    if (whole.empty()) return NONE;
    while (way_.back().second < whole.size()) {
      const auto [text, length] = way_.back();
      const Id piece = first_of(whole.substr(length)), fresh = static_cast<Id>(texts.parents.size());
      if (piece == NONE) return NONE;
      way_.emplace_back(longer_.at(Word{text} << 32 | piece, fresh), length + spelled_[piece].size());
      if (way_.back().first == fresh) add(text, piece);
    }
    return way_.back().first;
  }

  // The string extended by a piece, or UNSEEN if that is not a prefix of any string that is read.
  Id longer(Id text, Id piece) {
    const Id* found = text == UNSEEN ? nullptr : longer_.look(Word{text} << 32 | piece);
    return found ? *found : UNSEEN;
  }

  exact::Texts texts;
  std::vector<bool> is_seen;  // by piece
  bool are_distinct = true;

 private:
  void add(Id parent, Id piece) {
    texts.parents.push_back(parent);
    texts.pieces.push_back(piece);
    is_seen[piece] = true;
  }

  std::vector<std::string_view> spelled_;
  HashMap<Word, Id, HashWord> longer_;                   // by text and piece
  std::string_view last_;                                // the last string that was split
  std::vector<std::pair<Id, std::size_t>> way_{{0, 0}};  // its prefixes, with their lengths
};

// The state is the number of the string.
struct TextDiveRules {
  Pieces& pieces;

  [[nodiscard]] Value after(const Transition& act, Value text) const {
    return act.kind == Transition::WRITE ? act.effect : pieces.longer(text, act.effect);
  }
  static bool leads_on(Value, Value to, const Transition&) { return to != UNSEEN; }
  static bool leads_on_to_crashed(Value) { return false; }
};

// The items of `ops` are the numbers of strings and pieces.
std::optional<Order> dive_text(const Object& object, const std::vector<Op>& ops, Pieces& pieces, const Poll& is_over) {
  const auto act_of = [&](Id number) -> Transition {
    const Op& op = ops[number];
    const auto item = static_cast<Value>(op.item);
    if (op.role == Role::look) return {Transition::LOOK, Transition::ALL, item};
    if (op.role == Role::append) return {Transition::APPEND, 0, 0, item};
    return {Transition::WRITE, 0, 0, op.item == NOTHING ? 0 : pieces.longer(0, item)};
  };
  return dive(object, 0, TextDiveRules{pieces}, act_of, is_over);
}

}  // namespace

Swept sweep_text(const History& history, const Object& object, const Poll& is_over) {
  Pieces pieces;
  if (!pieces.take(history, object)) return {"", Status::declined};
  std::vector<Id> numbers_of[2];  // by item: its number as a piece, and as a string
  for (auto& numbers : numbers_of) numbers.assign(object.words.size(), NONE);
  std::vector<Op> all = object.ops;
  for (Op& op : all) {
    if (op.item == NOTHING) {
      if (op.role == Role::look) op.item = 0;
      continue;
    }
    Id& number = numbers_of[op.role == Role::look][op.item];
    if (number == NONE) {
      const std::string_view text = history.characters(object.words[op.item]);
      number = op.role == Role::look ? pieces.text_of(text) : pieces.first_of(text);
    }
    if (number == NONE) return {"", Status::stuck};
    op.item = static_cast<Item>(number);
  }
  const char* const engine = pieces.are_distinct ? "zones" : "equal-pieces";
  if (auto order = dive_text(object, all, pieces, is_over)) return {engine, Status::found, std::move(*order)};
  std::vector<Op> ops;
  std::vector<Id> numbers;
  for (Id number = 0; number < all.size(); ++number) {
    const Op& op = all[number];
    if (op.end == NEVER && op.item != NOTHING && !pieces.is_seen[op.item]) continue;
    ops.push_back(op);
    numbers.push_back(number);
  }
  const auto search = [&](const Poll& should_stop) { return exact::search_text(ops, pieces.texts, {}, should_stop); };
  // Distinct pieces have an engine that never backtracks, so the search gets very few steps for them.
  Swept swept = search_bounded(engine, object, is_over, search, pieces.are_distinct ? 2 : 100);
  for (Id& op : swept.order) op = numbers[op];
  if (swept.culprit != NONE) swept.culprit = numbers[swept.culprit];
  return swept;
}

}  // namespace gong::sweeps
