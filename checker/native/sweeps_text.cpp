// Texts that are appended to and replaced: taken apart into their pieces for `collections_text.cpp`.
#include "sweeps.hpp"

namespace gong::sweeps {

namespace {

class Pieces {
 public:
  // False where one is the beginning of another one, so that a text could be taken apart in several ways.
  bool take(const History& history, const Object& object) {
    for (const Op& op : object.ops)
      if (op.role != Role::look && op.item != NOTHING)
        spelled_.push_back(history.characters(object.words[op.item]));
    std::sort(spelled_.begin(), spelled_.end());
    const std::size_t writes = spelled_.size();
    spelled_.erase(std::unique(spelled_.begin(), spelled_.end()), spelled_.end());
    are_distinct = writes == spelled_.size();
    texts = {{0}, {0}, static_cast<Id>(spelled_.size()), 0};
    is_seen.assign(spelled_.size(), false);
    const auto begins = [](auto one, auto other) { return other.starts_with(one); };
    return (spelled_.empty() || !spelled_[0].empty()) &&
           std::adjacent_find(spelled_.begin(), spelled_.end(), begins) == spelled_.end();
  }

  // The piece with which it begins.
  [[nodiscard]] Id first_of(std::string_view text) const {
    const auto after = std::upper_bound(spelled_.begin(), spelled_.end(), text);
    if (after == spelled_.begin() || !text.starts_with(after[-1])) return NONE;
    return static_cast<Id>(after - spelled_.begin() - 1);
  }

  // Its number among `texts`; NONE where it is not made of pieces.
  Id text_of(std::string_view rest) {
    Id text = 0;
    do {
      Id& longer = last_longer_[text];
      if (longer == NONE || !rest.starts_with(spelled_[texts.pieces[longer]])) {
        const Id piece = first_of(rest), fresh = static_cast<Id>(texts.parents.size());
        if (piece == NONE) return NONE;
        longer = longer_.at(Word{text} << 32 | piece, fresh);
        if (longer == fresh) add(text, piece);
      }
      text = last_longer_[text];
      rest.remove_prefix(spelled_[texts.pieces[text]].size());
    } while (!rest.empty());
    return text;
  }

  collections::Texts texts;
  std::vector<bool> is_seen;  // by piece
  bool are_distinct = true;

 private:
  void add(Id parent, Id piece) {
    texts.parents.push_back(parent);
    texts.pieces.push_back(piece);
    last_longer_.push_back(NONE);
    is_seen[piece] = true;
  }

  std::vector<std::string_view> spelled_;
  HashMap<Word, Id, HashWord> longer_;  // by text and piece
  std::vector<Id> last_longer_{NONE};   // by text: most reads go on as the last one did
};

}  // namespace

Swept sweep_text(const History& history, const Object& object, const Poll& is_over) {
  Pieces pieces;
  if (!pieces.take(history, object)) return {"", Status::declined};
  std::vector<Op> all = object.ops;
  for (Op& op : all) {
    if (op.item == NOTHING) {
      if (op.role == Role::look) op.item = 0;
      continue;
    }
    const std::string_view text = history.characters(object.words[op.item]);
    const Id number = op.role == Role::look ? pieces.text_of(text) : pieces.first_of(text);
    if (number == NONE) return {"", Status::stuck};
    op.item = static_cast<Item>(number);
  }
  std::vector<Op> ops;
  std::vector<Id> numbers;
  for (Id number = 0; number < all.size(); ++number) {
    const Op& op = all[number];
    if (op.end == NEVER && op.item != NOTHING && !pieces.is_seen[op.item]) continue;
    ops.push_back(op);
    numbers.push_back(number);
  }
  const auto search = [&](const Poll& is_tired) {
    return collections::search_text(ops, pieces.texts, {}, is_tired);
  };
  // Distinct pieces have an engine that never goes astray, so they are worth no detour.
  Swept swept = pieces.are_distinct ? while_easy("zones", object, is_over, search, 2)
                                    : while_easy("equal-pieces", object, is_over, search, 100);
  for (Id& op : swept.order) op = numbers[op];
  if (swept.culprit != NONE) swept.culprit = numbers[swept.culprit];
  return swept;
}

}  // namespace gong::sweeps
