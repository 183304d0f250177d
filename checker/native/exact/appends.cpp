// The exact search for strings with appends and overwrites, where the same piece may be written several times.
//
// A read returns the whole string, so between two overwrites each observed string extends the previous one. An order
// therefore has a *visible* sequence of strings. Each of them results from an overwrite or an append, and is a prefix
// of a string that is read before the next overwrite. All other overwrites and appends are *hidden*: they are placed
// immediately before the next overwrite, where no read observes them. The search need not decide which of several equal
// operations produced a visible string. Given the sequence and its times, the appends of one piece must satisfy two
// conditions:
//
//   (1) Each place in the sequence needs its own append that was in flight at that time.
//   (2) Each append that was not in flight at any time when it could be hidden needs its own place.
//
// By the Mendelsohn-Dulmage theorem, if one matching covers all places and another covers all such appends, then some
// matching covers both. Each condition is therefore decided separately and greedily, by earliest return. An append that
// fills a place is *spent* (1). An append that still needs a place, or a chance to be hidden, is *owed* (2).
// `OrderBuilder` combines the two matchings at the end. Only condition (1) applies to overwrites, because each
// overwrite can hide all operations in flight.
//
// No operation takes effect before it must. When an operation is about to return, there are three cases:
//
// - A read needs its string now.
// - An owed operation needs a place, or else the string is *over*: no read observes it again, and everything is hidden
//   until the next overwrite.
// - An operation that is not owed takes the last place that it can have, or no place.
//
// A string that no read can observe any more is also over, so all such strings are one state. A configuration is pruned
// if the remaining appends and overwrites cannot produce some read's string before that read returns. The cost of a
// configuration counts the operations that are spent and those that the reads still need. The cheapest configurations
// are explored first (`exact/best_first.hpp`).
//
// In a part of a history, the initial string may be any prefix of a string that is read, and nothing is owed.
#include <algorithm>
#include <utility>

#include "exact/best_first.hpp"
#include "exact/timeline.hpp"

namespace gong::exact {

namespace {

constexpr Id OVER = NONE;
constexpr Id DROP = NONE;  // the move that gives the returning operation no place

// The look-ahead checks the waiting reads, and as many upcoming reads as there are operations in flight, up to this
// limit.
constexpr std::size_t AHEAD = 80;

constexpr Backtracking TEXT_PACE{.stretch = 32, .width = 3, .passes = 1};

// These costs were tuned by experiment. An operation costs the same whether it is spent or still needed, so only waste
// makes a difference. An operation that returns within `LIFE` returns costs less, because it would be of little use
// anyway.
constexpr int APPEND = 8, OVERWRITE = 16, CRASHED = 2, WAITING = 2;
constexpr Id LIFE = 64;

int cost_in_text(const Op& op) { return op.role == Role::overwrite ? OVERWRITE : APPEND; }

bool has(const Done& set, Id place) { return set[place / 64] >> (place % 64) & 1; }
void put(Done& set, Id place) { set[place / 64] |= std::uint64_t{1} << (place % 64); }
void drop(Done& set, Id place) { set[place / 64] &= ~(std::uint64_t{1} << (place % 64)); }

bool is_within(const Done& less, const Done& more) {
  for (std::size_t word = 0; word < less.size(); ++word)
    if (less[word] & ~more[word]) return false;
  return true;
}

struct TextConfiguration {
  Id event = 0, text = 0, used = 0;
  bool has_moved = false;  // since the last return
  Done spent{};
  Done owed{};  // includes the reads that have not observed their string yet
};

// Builds the order while the moves that lead to the goal are replayed.
class OrderBuilder {
 public:
  explicit OrderBuilder(Id size) : owner_(size, NONE) {}

  void see(Id reader) { entries_.push_back({reader, reader}); }
  void place(Id spent, Id owed, bool is_overwrite) {
    if (is_overwrite) {
      hidden_at_ = entries_.size();
      is_over_ = false;
    }
    if (owed != NONE) owner_[owed] = static_cast<Id>(entries_.size());
    entries_.push_back({spent, owed});
  }
  void end() { is_over_ = true; }
  void leave(Id number) { hidden_.emplace_back(is_over_ ? entries_.size() : hidden_at_, number); }

  std::vector<Id> whole() {
    std::vector<Id> taken;
    for (const Entry& entry : entries_) taken.push_back(entry.owed);
    for (Id start = 0; start < entries_.size(); ++start)
      if (entries_[start].owed == NONE)
        for (Id at = start; at != NONE; at = owner_[entries_[at].spent]) taken[at] = entries_[at].spent;
    std::vector<bool> is_placed(owner_.size(), false);
    for (const Id number : taken) is_placed[number] = true;
    std::stable_sort(hidden_.begin(), hidden_.end(),
                     [](const auto& one, const auto& other) { return one.first < other.first; });
    std::vector<Id> all;
    auto next = hidden_.begin();
    for (std::size_t at = 0; at <= taken.size(); ++at) {
      for (; next != hidden_.end() && next->first == at; ++next)
        if (!is_placed[next->second]) all.push_back(next->second);
      if (at < taken.size()) all.push_back(taken[at]);
    }
    return all;
  }

 private:
  struct Entry {
    Id spent, owed;
  };
  std::vector<Entry> entries_;
  std::vector<Id> owner_;  // by operation: the entry that has it as owed
  std::vector<std::pair<std::size_t, Id>> hidden_;
  std::size_t hidden_at_ = 0;
  bool is_over_ = false;
};

class TextSearch {
 public:
  TextSearch(const std::vector<Op>& ops, const Texts& texts, Extent extent, const Poll& is_over)
      : timeline_(sorted(ops, [](const Op&) { return true; })),
        texts_(texts),
        candidates_(timeline_.size(), TEXT_PACE),
        extent_(extent),
        is_over_(is_over) {
    if (!timeline_.fits()) return;
    number_texts();
    number_operations(static_cast<Id>(ops.size()));
  }

  Result run() {
    if (!timeline_.fits()) return {};
    std::vector<Id> texts{extent_.is_part ? OVER : texts_.initial};
    if (extent_.is_part)
      for (Id text = 0; text < texts_.parents.size(); ++text) texts.push_back(text);
    for (const Id text : texts) {
      TextConfiguration first;
      first.text = text;
      if (timeline_.size() == 0 || begin(first, nullptr)) return {Status::found, order(NONE, DROP), NONE};
      if (!is_dead_end(first)) add(first, NONE, DROP);
    }
    while (true) {
      if (is_over_()) return {Status::stopped, {}, timeline_.name(candidates_.furthest())};
      if (kept_.size() > extent_.most) return {Status::step_limit, {}, timeline_.name(candidates_.furthest())};
      const Id next = candidates_.take();
      if (const Id last = candidates_.furthest(); next == NONE)
        return {Status::stuck, {}, timeline_.name(last), timeline_.name(std::max(last, foreseen_))};
      const auto [is_found, move] = explore(next);
      if (is_found) return {Status::found, order(next, move), NONE};
    }
  }

 private:
  struct Kept {
    TextConfiguration configuration;
    Id parent, move;
    Id next;  // the next configuration with the same event and string
  };

  void number_texts() {
    const auto count = static_cast<Id>(texts_.parents.size());
    std::vector<Id> sizes(count, 1), next(count, 0);
    for (Id text = count; text-- > 1;) {
      sizes[texts_.parents[text]] += sizes[text];
      longer_.at(pair_of(texts_.parents[text], texts_.pieces[text]), text);
    }
    first_.assign(count, 0);
    last_.assign(count, count);
    next[0] = 1;
    for (Id text = 1; text < count; ++text) {
      Id& at = next[texts_.parents[text]];
      first_[text] = at;
      next[text] = at + 1;
      at += sizes[text];
      last_[text] = at;
    }
    readers_.resize(count);
    tips_.assign(count, 0);
    passed_.assign(count, 0);
  }

  void number_operations(Id count) {
    const Id live = timeline_.size();
    kinds_ = timeline_.kinds();
    calls_.resize(kinds_);
    crashed_.resize(kinds_);
    sample_.assign(kinds_, NONE);
    for (auto* counts : {&free_, &needed_}) counts->assign(kinds_, 0);
    for (Id number = 0; number < count; ++number) {
      const Op& op = timeline_.op(number);
      const Id kind = timeline_.kind(number);
      sample_[kind] = number;
      returned_readers_.push_back(static_cast<Id>(looking_.size()));
      if (number < live && op.role == Role::look) looking_.push_back(number);
      if (number < live || op.role == Role::look) continue;
      if (crashed_[kind].empty()) crashed_kinds_.push_back(kind);
      crashed_[kind].push_back(number);
    }
    note_arrivals();
    next_calls_.assign(kinds_, {NONE, {}});
    begun_.assign(texts_.piece_count, 0);
    appends_.assign(texts_.piece_count, NONE);
    overwrites_.assign(texts_.piece_count + 1, NONE);
    for (Id kind = 0; kind < kinds_; ++kind) {
      const Op& op = timeline_.op(sample_[kind]);
      if (op.role == Role::append) appends_[static_cast<Id>(op.item)] = kind;
      if (op.role == Role::overwrite) overwrites_[static_cast<Id>(op.item + 1)] = kind;
    }
    next_overwrite_.assign(live + 1, live);
    for (Id number = 0; number < live; ++number)
      if (timeline_.op(number).role == Role::overwrite && arrivals_[number] > 0)
        next_overwrite_[arrivals_[number] - 1] = std::min(next_overwrite_[arrivals_[number] - 1], number);
    for (Id event = live; event-- > 0;)
      next_overwrite_[event] = std::min(next_overwrite_[event], next_overwrite_[event + 1]);
    for (Id event = 0; event < live; ++event) {
      looks_.emplace_back();
      for (const Id number : timeline_.pending(event))
        if (timeline_.op(number).role == Role::look) put(looks_.back(), timeline_.place(number));
    }
  }

  void note_arrivals() {
    std::vector<std::pair<Rank, Id>> by_call;
    for (Id number = 0; number < timeline_.count(); ++number) by_call.emplace_back(timeline_.op(number).call, number);
    radix_sort(by_call, [](const auto& one) { return one.first; });
    arrivals_.resize(by_call.size());
    Id event = 0;
    for (const auto& [call, number] : by_call) {
      while (event < timeline_.size() && timeline_.op(event).end < call) ++event;
      arrivals_[number] = event;
      const Op& op = timeline_.op(number);
      if (op.role != Role::look) calls_[timeline_.kind(number)].push_back(event);
      if (op.role != Role::look || op.end == NEVER) continue;
      for (Id text = static_cast<Id>(op.item);; text = texts_.parents[text]) {
        if (readers_[text].empty() || readers_[text].back() != event) readers_[text].push_back(event);
        if (text == 0) break;
      }
    }
  }

  [[nodiscard]] bool begins(Id text, Id longer) const {
    return first_[text] <= first_[longer] && first_[longer] < last_[text];
  }

  [[nodiscard]] Id longer(Id text, Item piece) {
    const Id* found = longer_.look(pair_of(text, static_cast<Id>(piece)));
    return found == nullptr ? OVER : *found;
  }

  // The string after an operation of this kind, or OVER if it is not a prefix of any string that is read.
  [[nodiscard]] Id after(Id text, Id kind) {
    const Op& op = timeline_.op(sample_[kind]);
    if (op.role == Role::append) return text == OVER ? OVER : longer(text, op.item);
    return op.item == NOTHING ? 0 : longer(0, op.item);
  }

  // Whether `text` is a prefix of the result of a read that is called after `event`, but before `until` returns.
  [[nodiscard]] bool is_read_later(Id text, Id event, Id until) const {
    const auto& arrivals = readers_[text];
    const auto at = std::upper_bound(arrivals.begin(), arrivals.end(), event);
    return at != arrivals.end() && *at <= until;
  }

  // Counts the available operations of each kind in a configuration, and records its waiting reads and its cost.
  void note(const TextConfiguration& here) {
    for (const Id kind : free_kinds_) free_[kind] = 0;
    free_kinds_.clear();
    waiting_.clear();
    until_ = next_overwrite_[here.event];
    cost_ = 0;
    const auto add_free = [&](Id kind, Id count) {
      if (free_[kind] == 0) free_kinds_.push_back(kind);
      free_[kind] += count;
    };
    for (const Id number : timeline_.pending(here.event)) {
      const Id place = timeline_.place(number);
      const Op& op = timeline_.op(number);
      if (op.role == Role::look) {
        if (has(here.owed, place)) waiting_.push_back(number);
        continue;
      }
      if (has(here.spent, place))
        cost_ += cost_in_text(op) * std::min(LIFE, number - here.event + LIFE / 4) / LIFE;
      else
        add_free(timeline_.kind(number), 1);
      if (op.role == Role::overwrite && has(here.owed, place)) until_ = std::min(until_, number);
    }
    cost_ += WAITING * static_cast<int>(waiting_.size());
    for (const Id kind : crashed_kinds_) {
      const Id used = sets_.count(here.used, kind);
      cost_ += CRASHED * used * cost_in_text(timeline_.op(sample_[kind]));
      Id called = used;
      while (called < crashed_[kind].size() && arrivals_[crashed_[kind][called]] <= here.event) ++called;
      if (called > used) add_free(kind, called - used);
    }
  }

  // This method and the following ones use the results of the last call of `note`.
  [[nodiscard]] bool is_waited_for(Id text) const {
    return std::any_of(waiting_.begin(), waiting_.end(),
                       [&](Id number) { return begins(text, static_cast<Id>(timeline_.op(number).item)); });
  }

  // The first operation of this kind that is called after the return `event`.
  std::vector<Id>::const_iterator next_call(Id kind, Id event) {
    const auto& calls = calls_[kind];
    auto& [when, next] = next_calls_[kind];
    if (std::exchange(when, event) != event) next = std::ranges::upper_bound(calls, event);
    return next;
  }

  // The shortfall: how many of `wanted` operations are neither available now nor called before `until` returns.
  Id shortfall(Id kind, Id wanted, Id event, Id until) {
    if (kind == NONE) return wanted;
    if (wanted <= free_[kind]) return 0;
    const auto next = next_call(kind, event);
    Id called = std::min<Id>(wanted - free_[kind], calls_[kind].cend() - next);
    while (called > 0 && next[called - 1] > until) --called;
    return wanted - free_[kind] - called;
  }

  // Whether too few operations remain to produce, in time, all strings that must still be read.
  //
  // A string that is a prefix of another one is produced on the way to it. Every other string needs an overwrite and
  // all its pieces, except that one of them can extend the current string. `tips_` marks the strings that need no more
  // operations than have been counted so far.
  bool is_dead_end(const TextConfiguration& here) {
    note(here);
    ++stamp_;
    for (const Id kind : needed_kinds_) needed_[kind] = 0;
    needed_kinds_.clear();
    for (const Id piece : first_pieces_) begun_[piece] = 0;
    first_pieces_.clear();
    if (here.text != OVER && here.text != 0) tips_[here.text] = passed_[here.text] = stamp_;
    const Id first = returned_readers_[here.event];
    const std::size_t ahead = std::min(AHEAD, timeline_.pending(here.event).size());
    const auto is_left_out = [&](Id reader) {
      if (may_see(here, reader)) return false;
      foreseen_ = std::max(foreseen_, reader);
      return true;
    };
    Id reader = 0;
    for (Id at = first; at < std::min(first + ahead, looking_.size()); ++at) {
      reader = looking_[at];
      const bool has_seen = arrivals_[reader] <= here.event && !has(here.owed, timeline_.place(reader));
      if (!has_seen && is_left_out(reader)) return true;
    }
    return std::ranges::any_of(waiting_, [&](Id other) { return other > reader && is_left_out(other); });
  }

  bool may_see(const TextConfiguration& here, Id reader) {
    const auto text = static_cast<Id>(timeline_.op(reader).item);
    if (passed_[text] == stamp_) return true;
    if (text == 0) {
      passed_[0] = stamp_;
      cost_ += here.text == 0 ? 0 : OVERWRITE;
      return here.text == 0 || shortfall(overwrites_[0], 1, here.event, reader) == 0;
    }
    Id at = text;
    for (; at != 0 && tips_[at] != stamp_; at = texts_.parents[at]) {
      passed_[at] = stamp_;
      if (texts_.parents[at] == 0) break;
      const Id kind = appends_[texts_.pieces[at]];
      if (kind == NONE) return false;
      cost_ += APPEND;
      if (needed_[kind] == 0) needed_kinds_.push_back(kind);
      if (shortfall(kind, ++needed_[kind], here.event, reader) > 0) return false;
    }
    const bool is_new = tips_[at] != stamp_;
    tips_[at] = 0;
    tips_[text] = stamp_;
    cost_ += is_new ? OVERWRITE : 0;
    return !is_new || may_begin(here, texts_.pieces[at], reader);
  }

  // Whether there are enough overwrites for one more string that begins with this piece.
  bool may_begin(const TextConfiguration& here, Id piece, Id reader) {
    if (begun_[piece]++ == 0) first_pieces_.push_back(piece);
    Id missing = 0;
    for (const Id first : first_pieces_)
      missing += shortfall(overwrites_[first + 1], begun_[first], here.event, reader);
    if (here.text == 0 && missing > 0) --missing;
    return shortfall(overwrites_[0], missing, here.event, reader) == 0;
  }

  void end(TextConfiguration& here, OrderBuilder* order) {
    here.text = OVER;
    for (std::size_t word = 0; word < here.owed.size(); ++word) here.owed[word] &= looks_[here.event][word];
    if (order != nullptr) order->end();
  }

  // Marks the string as over if no read can observe it any more.
  void end_unseen(TextConfiguration& here, OrderBuilder* order) {
    if (here.text == OVER) return;
    Id until = next_overwrite_[here.event];
    for (const Id number : timeline_.pending(here.event)) {
      const Op& op = timeline_.op(number);
      if (!has(here.owed, timeline_.place(number))) continue;
      if (op.role == Role::look && begins(here.text, static_cast<Id>(op.item))) return;
      if (op.role == Role::overwrite) until = std::min(until, number);
    }
    if (is_read_later(here.text, here.event, until)) return;
    // The returning operation was owed until now, so it must remain possible to give it no place.
    if (has(here.owed, timeline_.place(here.event))) here.has_moved = false;
    end(here, order);
  }

  // Returns whether the end of the history has been reached.
  bool begin(TextConfiguration& here, OrderBuilder* order) {
    arrive(here, order);
    return settle(here, order);
  }

  void arrive(TextConfiguration& here, OrderBuilder* order) {
    for (const Id number : timeline_.pending(here.event)) {
      if (arrivals_[number] != here.event) continue;
      const Op& op = timeline_.op(number);
      if (op.role == Role::look && static_cast<Id>(op.item) == here.text) {
        if (order != nullptr) order->see(number);
      } else if (op.role == Role::look || here.text != OVER) {
        put(here.owed, timeline_.place(number));
      }
    }
  }

  bool leave(TextConfiguration& here, OrderBuilder* order) {
    const Id place = timeline_.place(here.event);
    if (order != nullptr && timeline_.op(here.event).role != Role::look) order->leave(here.event);
    drop(here.owed, place);
    drop(here.spent, place);
    here.has_moved = false;
    if (++here.event == timeline_.size()) return true;
    arrive(here, order);
    return false;
  }

  // Advances to the next return that needs a move. Returns whether the end of the history has been reached.
  bool settle(TextConfiguration& here, OrderBuilder* order) {
    while (true) {
      end_unseen(here, order);
      const Id place = timeline_.place(here.event);
      if (has(here.owed, place)) return false;
      if (timeline_.op(here.event).role != Role::look && !has(here.spent, place)) return false;
      if (leave(here, order)) return true;
    }
  }

  // Makes a move. Returns whether the end of the history has been reached.
  bool apply(TextConfiguration& here, Id move, OrderBuilder* order) {
    if (move == DROP) {
      if (has(here.owed, timeline_.place(here.event))) end(here, order);
      return leave(here, order) || settle(here, order);
    }
    Id spent = NONE, owed = NONE;
    for (const Id number : timeline_.pending(here.event)) {
      if (timeline_.kind(number) != move) continue;
      const Id place = timeline_.place(number);
      if (spent == NONE && !has(here.spent, place)) spent = number;
      if (owed == NONE && has(here.owed, place)) owed = number;
    }
    if (spent != NONE) {
      put(here.spent, timeline_.place(spent));
    } else {
      spent = crashed_[move][sets_.count(here.used, move)];
      here.used = sets_.with(here.used, move);
    }
    const bool is_overwrite = timeline_.op(spent).role == Role::overwrite;
    here.text = after(here.text, move);
    if (is_overwrite) {
      owed = NONE;
      for (std::size_t word = 0; word < here.owed.size(); ++word) here.owed[word] &= looks_[here.event][word];
    } else if (owed != NONE) {
      drop(here.owed, timeline_.place(owed));
    }
    if (order != nullptr) order->place(spent, owed, is_overwrite);
    for (const Id number : timeline_.pending(here.event)) {
      const Op& op = timeline_.op(number);
      const Id place = timeline_.place(number);
      if (op.role != Role::look || static_cast<Id>(op.item) != here.text || !has(here.owed, place)) continue;
      drop(here.owed, place);
      if (order != nullptr) order->see(number);
    }
    here.has_moved = true;
    return settle(here, order);
  }

  // The most promising move comes last.
  void find_moves(const TextConfiguration& here) {
    note(here);
    moves_.clear();
    const Op& due = timeline_.op(here.event);
    const bool is_owed = has(here.owed, timeline_.place(here.event));
    const bool is_look = due.role == Role::look;
    if (!is_look && is_owed) moves_.emplace_back(0, DROP);
    for (const Id kind : free_kinds_) {
      const Id text = after(here.text, kind);
      if (text == OVER) continue;
      const bool is_overwrite = timeline_.op(sample_[kind]).role == Role::overwrite;
      const Id until = is_overwrite ? next_overwrite_[here.event] : until_;
      if (!is_waited_for(text) && (is_look || !is_read_later(text, here.event, until))) continue;
      const bool is_due = is_look ? begins(text, static_cast<Id>(due.item)) : kind == timeline_.kind(here.event);
      moves_.emplace_back((is_due ? 3 : 1) + (is_overwrite ? 0 : 1), kind);
    }
    if (!is_look && !is_owed && !here.has_moved) moves_.emplace_back(5, DROP);
    std::ranges::sort(moves_);
  }

  std::pair<bool, Id> explore(Id id) {
    const TextConfiguration here = kept_[id].configuration;
    find_moves(here);
    for (const auto& [_, move] : moves_) {
      TextConfiguration next = here;
      if (apply(next, move, nullptr)) return {true, move};
      if (!is_dead_end(next)) add(next, id, move);
    }
    return {false, DROP};
  }

  // Whether `less` dominates `more`: it has at least the same operations left, and owes no others.
  [[nodiscard]] bool is_better(const TextConfiguration& less, const TextConfiguration& more) const {
    return is_within(less.owed, more.owed) && is_within(less.spent, more.spent) && sets_.within(less.used, more.used);
  }

  void add(const TextConfiguration& found, Id parent, Id move) {
    Id& head = heads_.at(pair_of(found.event, found.text << 1 | (found.has_moved ? 1 : 0)), NONE);
    for (Id* link = &head; *link != NONE;) {
      Kept& known = kept_[*link];
      if (is_better(known.configuration, found)) return;
      if (is_better(found, known.configuration)) {
        candidates_.drop(*link);
        *link = known.next;
      } else {
        link = &known.next;
      }
    }
    const auto id = static_cast<Id>(kept_.size());
    kept_.push_back({found, parent, move, head});
    head = id;
    candidates_.add(id, found.event, cost_);
  }

  std::vector<Id> order(Id last, Id move) {
    if (extent_.is_part) return {};
    std::vector<Id> moves;
    if (last != NONE) {
      moves.push_back(move);
      for (Id at = last; kept_[at].parent != NONE; at = kept_[at].parent) moves.push_back(kept_[at].move);
    }
    OrderBuilder order(static_cast<Id>(arrivals_.size()));
    TextConfiguration here;
    here.text = texts_.initial;
    if (timeline_.size() > 0) begin(here, &order);
    for (auto next = moves.rbegin(); next != moves.rend(); ++next) apply(here, *next, &order);
    std::vector<Id> names;
    for (const Id number : order.whole()) names.push_back(timeline_.name(number));
    return names;
  }

  Timeline timeline_;
  const Texts& texts_;
  BestFirstQueue candidates_;
  const Extent extent_;
  const Poll& is_over_;

  ByPair longer_;                         // by string and piece: the extended string
  std::vector<Id> first_, last_;          // by string: the range of preorder numbers of its extensions
  std::vector<std::vector<Id>> readers_;  // by string: the arrivals of the reads of it or of an extension

  Id kinds_ = 0;
  std::vector<Id> arrivals_;              // by operation: the first return after its call
  std::vector<Id> sample_;                // by kind: one of its operations
  std::vector<std::vector<Id>> calls_;    // by kind: the arrivals
  std::vector<std::vector<Id>> crashed_;  // by kind: operations that never returned, by call
  std::vector<Id> crashed_kinds_;
  std::vector<Id> appends_, overwrites_;  // by piece: the kind; `overwrites_` starts with that of deletes
  std::vector<Id> looking_;               // the reads, by return
  std::vector<Id> returned_readers_;      // by event: how many reads return before it
  std::vector<std::pair<Id, std::vector<Id>::const_iterator>> next_calls_;  // by kind: caches `next_call`
  std::vector<Id> next_overwrite_;  // by event: the earliest return among the overwrites called later
  std::vector<Done> looks_;         // by event: the places of the pending reads

  search::UsedSets sets_;
  std::vector<Id> free_, free_kinds_, waiting_;
  std::vector<Id> needed_, needed_kinds_, begun_, first_pieces_, tips_, passed_;
  Id foreseen_ = 0;  // the latest read for which the look-ahead pruned a configuration
  Id stamp_ = 0;
  int cost_ = 0;  // the cost of the last noted configuration, including what its reads need
  Id until_ = 0;  // the earliest return of an overwrite that is owed or is called later
  std::vector<std::pair<int, Id>> moves_;

  std::vector<Kept> kept_;
  ByPair heads_;
};

}  // namespace

Result search_text(const std::vector<Op>& ops, const Texts& texts, Extent extent, const Poll& is_over) {
  return TextSearch(ops, texts, extent, is_over).run();
}

}  // namespace gong::exact
