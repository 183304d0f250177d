// Texts that are appended to and replaced, of pieces that are equal.
//
// Who reads a text sees all of it, so that between two overwrites the texts that are seen continue each other.
// What is *seen* is a sequence of texts: each begins with an overwrite or goes on with an append, and is the
// beginning of one that somebody reads before the next overwrite. All other overwrites and appends are *hidden*:
// they stand right before the next overwrite, where nobody looks. Which of equal operations made the text that
// was seen need not be decided on the way. Let the sequence and its moments be given, and look at the appends
// of one piece:
//
//   (1) each place in the sequence needs an append of its own that was under way then;
//   (2) each append that was under way at no hidden moment needs a place of its own.
//
// By the theorem of Mendelsohn and Dulmage, where one matching covers all places and another one all such
// appends, there is one that covers both. So each condition is decided alone, greedily, by who returns first: an
// append that a place took is *spent* (1), one that still needs a place or a hidden moment is *owed* (2). `Order`
// puts the two together in the end. Of overwrites there is only (1): each overwrite is a hidden moment for all
// that are under way.
//
// Nothing happens before it must. When an operation is about to return, then
//
// - somebody who reads needs his text now;
// - what is owed needs a place, or the text is *over*: nobody sees it any more, and until the next
//   overwrite everything is hidden;
// - what is not owed may have the last place that it can have, or none.
//
// A text that nobody can see any more is over as well, so that all of these are one. A configuration is given up
// when a reader cannot have his text in time, with all appends and overwrites that are left until he returns.
//
// In a part of a history the first text may be any that somebody reads, or begins to, and nothing is owed.
#include <algorithm>
#include <unordered_map>
#include <utility>

#include "collections_frontier.hpp"
#include "collections_timeline.hpp"

namespace gong::collections {

namespace {

constexpr Id OVER = NONE;
constexpr Id DROP = NONE;  // a move: the operation that returns has no place

// Readers who have not come yet and for whom there must be a way. Fewer among few clients, until there are detours.
constexpr std::size_t AHEAD = 64;

constexpr std::size_t PATIENCE = 10;

bool has(const Done& set, Id place) { return set[place / 64] >> (place % 64) & 1; }
void put(Done& set, Id place) { set[place / 64] |= std::uint64_t{1} << (place % 64); }
void drop(Done& set, Id place) { set[place / 64] &= ~(std::uint64_t{1} << (place % 64)); }

bool is_within(const Done& less, const Done& more) {
  for (std::size_t word = 0; word < less.size(); ++word)
    if (less[word] & ~more[word]) return false;
  return true;
}

struct Configuration {
  Id event = 0, text = 0, used = 0;
  bool has_moved = false;  // since the last return
  Done spent{};
  Done owed{};  // also readers that have not seen their text
};

// Hears what happens on the way to the goal.
class Order {
 public:
  explicit Order(Id size) : owner_(size, NONE) {}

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
  void leave(Id number) {
    hidden_.emplace_back(is_over_ ? entries_.size() : hidden_at_, number);
  }

  std::vector<Id> whole() {
    std::vector<Id> taken;
    for (const Entry& entry : entries_) taken.push_back(entry.owed);
    for (Id start = 0; start < entries_.size(); ++start)
      if (entries_[start].owed == NONE)
        for (Id at = start; at != NONE; at = owner_[entries_[at].spent])
          taken[at] = entries_[at].spent;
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
        frontier_(timeline_.size(), PATIENCE),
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
      Configuration first;
      first.text = text;
      if (timeline_.size() == 0 || begin(first, nullptr))
        return {Status::found, order(NONE, DROP), NONE, 0};
      if (!is_hopeless(first)) add(first, NONE, DROP);
    }
    while (true) {
      if (is_over_()) return {Status::stopped, {}, NONE, kept_.size()};
      if (kept_.size() > extent_.most) return {Status::tired, {}, timeline_.name(frontier_.furthest()), kept_.size()};
      const Id next = frontier_.take();
      if (next == NONE) return {Status::stuck, {}, timeline_.name(frontier_.furthest()), kept_.size()};
      const auto [is_found, move] = explore(next);
      if (is_found) return {Status::found, order(next, move), NONE, kept_.size()};
    }
  }

 private:
  struct Kept {
    Configuration configuration;
    Id parent, move;
    Id next;  // of the same moment and text
  };

  void number_texts() {
    const auto count = static_cast<Id>(texts_.parents.size());
    std::vector<Id> sizes(count, 1), next(count, 0);
    for (Id text = count; text-- > 1;) {
      sizes[texts_.parents[text]] += sizes[text];
      longer_.emplace(std::uint64_t{texts_.parents[text]} << 32 | texts_.pieces[text], text);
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
    std::vector<Rank> ends;
    for (Id number = 0; number < live; ++number) ends.push_back(timeline_.op(number).end);
    kinds_ = timeline_.kinds();
    calls_.resize(kinds_);
    lost_.resize(kinds_);
    sample_.assign(kinds_, NONE);
    for (auto* counts : {&free_, &needed_}) counts->assign(kinds_, 0);
    for (Id number = 0; number < count; ++number) {
      const Op& op = timeline_.op(number);
      arrivals_.push_back(static_cast<Id>(
          std::lower_bound(ends.begin(), ends.end(), op.call) - ends.begin()));
      const Id kind = timeline_.kind(number);
      sample_[kind] = number;
      if (op.role == Role::look) {
        if (number >= live) continue;
        later_.push_back(number);
        for (Id text = static_cast<Id>(op.item);; text = texts_.parents[text]) {
          readers_[text].push_back(arrivals_[number]);
          if (text == 0) break;
        }
        continue;
      }
      calls_[kind].push_back(arrivals_[number]);
      if (number < live) continue;
      if (lost_[kind].empty()) lost_kinds_.push_back(kind);
      lost_[kind].push_back(number);
    }
    for (auto* all : {&readers_, &calls_})
      for (auto& arrivals : *all) std::sort(arrivals.begin(), arrivals.end());
    std::sort(later_.begin(), later_.end(),
              [&](Id one, Id other) { return arrivals_[one] < arrivals_[other]; });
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
        next_overwrite_[arrivals_[number] - 1] =
            std::min(next_overwrite_[arrivals_[number] - 1], number);
    for (Id event = live; event-- > 0;)
      next_overwrite_[event] = std::min(next_overwrite_[event], next_overwrite_[event + 1]);
    for (Id event = 0; event < live; ++event) {
      looks_.emplace_back();
      for (const Id number : timeline_.pending(event))
        if (timeline_.op(number).role == Role::look) put(looks_.back(), timeline_.place(number));
    }
  }

  [[nodiscard]] bool begins(Id text, Id longer) const {
    return first_[text] <= first_[longer] && first_[longer] < last_[text];
  }

  [[nodiscard]] Id longer(Id text, Item piece) const {
    const auto at = longer_.find(std::uint64_t{text} << 32 | static_cast<Id>(piece));
    return at == longer_.end() ? OVER : at->second;
  }

  // The text after an operation of this kind; OVER where nobody reads any that begins so.
  [[nodiscard]] Id after(Id text, Id kind) const {
    const Op& op = timeline_.op(sample_[kind]);
    if (op.role == Role::append) return text == OVER ? OVER : longer(text, op.item);
    return op.item == NOTHING ? 0 : longer(0, op.item);
  }

  // Whether somebody who is called later, but before the return of `until`, reads a text that begins so.
  [[nodiscard]] bool is_read_later(Id text, Id event, Id until) const {
    const auto& arrivals = readers_[text];
    const auto at = std::upper_bound(arrivals.begin(), arrivals.end(), event);
    return at != arrivals.end() && *at <= until;
  }

  // The operations of a configuration by kind: how many may still have a place, and what is owed.
  void note(const Configuration& here) {
    for (const Id kind : free_kinds_) free_[kind] = 0;
    free_kinds_.clear();
    waiting_.clear();
    until_ = next_overwrite_[here.event];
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
      if (!has(here.spent, place)) add_free(timeline_.kind(number), 1);
      if (op.role == Role::overwrite && has(here.owed, place)) until_ = std::min(until_, number);
    }
    for (const Id kind : lost_kinds_) {
      const Id used = sets_.count(here.used, kind);
      Id called = used;
      while (called < lost_[kind].size() && arrivals_[lost_[kind][called]] <= here.event) ++called;
      if (called > used) add_free(kind, called - used);
    }
  }

  // Those below use what was noted last.
  [[nodiscard]] bool is_waited_for(Id text) const {
    return std::any_of(waiting_.begin(), waiting_.end(), [&](Id number) {
      return begins(text, static_cast<Id>(timeline_.op(number).item));
    });
  }

  [[nodiscard]] Id supply(Id kind, Id event, Id until) const {
    if (kind == NONE) return 0;
    const auto& calls = calls_[kind];
    const auto from = std::upper_bound(calls.begin(), calls.end(), event);
    const auto to = std::upper_bound(from, calls.end(), until);
    return free_[kind] + static_cast<Id>(to - from);
  }

  // Whether there are too few operations left to make in time all texts that somebody must still see.
  //
  // Of these, one that another one begins with is made on the way to that. All others need an overwrite each,
  // and all their pieces; only one of them can go on from the present text. `tips_` are the texts that need no more
  // than what was counted so far.
  bool is_hopeless(const Configuration& here) {
    note(here);
    const bool is_easy = kept_.size() < AHEAD + 2 * std::size_t{frontier_.furthest()};
    const std::size_t ahead = is_easy ? std::min(AHEAD, 2 * timeline_.pending(here.event).size()) : AHEAD;
    auto next = std::upper_bound(later_.begin(), later_.end(), here.event,
                                 [&](Id event, Id one) { return event < arrivals_[one]; });
    const auto last = std::min<std::ptrdiff_t>(ahead, later_.end() - next);
    waiting_.insert(waiting_.end(), next, next + last);
    std::sort(waiting_.begin(), waiting_.end());
    ++stamp_;
    for (const Id kind : needed_kinds_) needed_[kind] = 0;
    needed_kinds_.clear();
    begun_.clear();
    if (here.text != OVER && here.text != 0) tips_[here.text] = passed_[here.text] = stamp_;
    return std::any_of(waiting_.begin(), waiting_.end(),
                       [&](Id reader) { return !may_see(here, reader); });
  }

  bool may_see(const Configuration& here, Id reader) {
    const auto text = static_cast<Id>(timeline_.op(reader).item);
    if (text == 0) return here.text == 0 || supply(overwrites_[0], here.event, reader) > 0;
    if (passed_[text] == stamp_) return true;
    Id at = text;
    for (; at != 0 && tips_[at] != stamp_; at = texts_.parents[at]) {
      passed_[at] = stamp_;
      if (texts_.parents[at] == 0) break;
      const Id kind = appends_[texts_.pieces[at]];
      if (kind == NONE) return false;
      if (needed_[kind] == 0) needed_kinds_.push_back(kind);
      if (++needed_[kind] > supply(kind, here.event, reader)) return false;
    }
    const bool is_new = tips_[at] != stamp_;
    tips_[at] = 0;
    tips_[text] = stamp_;
    return !is_new || may_begin(here, texts_.pieces[at], reader);
  }

  // Whether there are overwrites enough for one more text that begins with this piece.
  bool may_begin(const Configuration& here, Id piece, Id reader) {
    begun_.push_back(piece);
    std::sort(begun_.begin(), begun_.end());
    Id missing = 0;
    for (auto from = begun_.begin(); from != begun_.end();) {
      const auto to = std::upper_bound(from, begun_.end(), *from);
      const auto count = static_cast<Id>(to - from);
      missing += count - std::min(count, supply(overwrites_[*from + 1], here.event, reader));
      from = to;
    }
    const Id deletes = supply(overwrites_[0], here.event, reader) + (here.text == 0 ? 1 : 0);
    return missing <= deletes;
  }

  void end(Configuration& here, Order* order) {
    here.text = OVER;
    for (std::size_t word = 0; word < here.owed.size(); ++word)
      here.owed[word] &= looks_[here.event][word];
    if (order != nullptr) order->end();
  }

  // Ends a text that nobody can see any more.
  void end_unseen(Configuration& here, Order* order) {
    if (here.text == OVER) return;
    Id until = next_overwrite_[here.event];
    for (const Id number : timeline_.pending(here.event)) {
      const Op& op = timeline_.op(number);
      if (!has(here.owed, timeline_.place(number))) continue;
      if (op.role == Role::look && begins(here.text, static_cast<Id>(op.item))) return;
      if (op.role == Role::overwrite) until = std::min(until, number);
    }
    if (is_read_later(here.text, here.event, until)) return;
    // What returns now was owed until here, so that it need not have a place.
    if (has(here.owed, timeline_.place(here.event))) here.has_moved = false;
    end(here, order);
  }

  // Whether that is the end.
  bool begin(Configuration& here, Order* order) {
    arrive(here, order);
    return settle(here, order);
  }

  void arrive(Configuration& here, Order* order) {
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

  bool leave(Configuration& here, Order* order) {
    const Id place = timeline_.place(here.event);
    if (order != nullptr && timeline_.op(here.event).role != Role::look) order->leave(here.event);
    drop(here.owed, place);
    drop(here.spent, place);
    here.has_moved = false;
    if (++here.event == timeline_.size()) return true;
    arrive(here, order);
    return false;
  }

  // On to the next return that asks for something.
  bool settle(Configuration& here, Order* order) {
    while (true) {
      end_unseen(here, order);
      const Id place = timeline_.place(here.event);
      if (has(here.owed, place)) return false;
      if (timeline_.op(here.event).role != Role::look && !has(here.spent, place)) return false;
      if (leave(here, order)) return true;
    }
  }

  // Makes a move, and says whether that is the end.
  bool apply(Configuration& here, Id move, Order* order) {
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
      spent = lost_[move][sets_.count(here.used, move)];
      here.used = sets_.with(here.used, move);
    }
    const bool is_overwrite = timeline_.op(spent).role == Role::overwrite;
    here.text = after(here.text, move);
    if (is_overwrite) {
      owed = NONE;
      for (std::size_t word = 0; word < here.owed.size(); ++word)
        here.owed[word] &= looks_[here.event][word];
    } else if (owed != NONE) {
      drop(here.owed, timeline_.place(owed));
    }
    if (order != nullptr) order->place(spent, owed, is_overwrite);
    for (const Id number : timeline_.pending(here.event)) {
      const Op& op = timeline_.op(number);
      const Id place = timeline_.place(number);
      if (op.role != Role::look || static_cast<Id>(op.item) != here.text || !has(here.owed, place))
        continue;
      drop(here.owed, place);
      if (order != nullptr) order->see(number);
    }
    here.has_moved = true;
    return settle(here, order);
  }

  // The most promising move comes last.
  void find_moves(const Configuration& here) {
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
      const bool is_due =
          is_look ? begins(text, static_cast<Id>(due.item)) : kind == timeline_.kind(here.event);
      moves_.emplace_back((is_due ? 3 : 1) + (is_overwrite ? 0 : 1), kind);
    }
    if (!is_look && !is_owed && !here.has_moved) moves_.emplace_back(5, DROP);
    std::stable_sort(moves_.begin(), moves_.end(),
                     [](const auto& one, const auto& other) { return one.first < other.first; });
  }

  std::pair<bool, Id> explore(Id id) {
    const Configuration here = kept_[id].configuration;
    find_moves(here);
    const auto moves = moves_;
    for (const auto& [_, move] : moves) {
      Configuration next = here;
      if (apply(next, move, nullptr)) return {true, move};
      if (!is_hopeless(next)) add(next, id, move);
    }
    return {false, DROP};
  }

  // What can go on from `more` can go on from `less`, which has more operations left and owes no more.
  [[nodiscard]] bool is_better(const Configuration& less, const Configuration& more) const {
    return is_within(less.owed, more.owed) && is_within(less.spent, more.spent) &&
           sets_.within(less.used, more.used);
  }

  void add(const Configuration& found, Id parent, Id move) {
    const std::uint64_t key =
        std::uint64_t{found.event} << 32 | (found.text << 1 | (found.has_moved ? 1 : 0));
    Id& head = heads_.try_emplace(key, NONE).first->second;
    for (Id* link = &head; *link != NONE;) {
      Kept& known = kept_[*link];
      if (is_better(known.configuration, found)) return;
      if (is_better(found, known.configuration)) {
        frontier_.drop(*link);
        *link = known.next;
      } else {
        link = &known.next;
      }
    }
    const auto id = static_cast<Id>(kept_.size());
    kept_.push_back({found, parent, move, head});
    head = id;
    frontier_.add(id, found.event);
  }

  std::vector<Id> order(Id last, Id move) {
    if (extent_.is_part) return {};
    std::vector<Id> moves;
    if (last != NONE) {
      moves.push_back(move);
      for (Id at = last; kept_[at].parent != NONE; at = kept_[at].parent)
        moves.push_back(kept_[at].move);
    }
    Order order(static_cast<Id>(arrivals_.size()));
    Configuration here;
    here.text = texts_.initial;
    if (timeline_.size() > 0) begin(here, &order);
    for (auto next = moves.rbegin(); next != moves.rend(); ++next) apply(here, *next, &order);
    std::vector<Id> names;
    for (const Id number : order.whole()) names.push_back(timeline_.name(number));
    return names;
  }

  Timeline timeline_;
  const Texts& texts_;
  Frontier frontier_;
  const Extent extent_;
  const Poll& is_over_;

  std::unordered_map<std::uint64_t, Id> longer_;  // by text and piece
  std::vector<Id> first_, last_;        // the texts that begin with one have numbers between these
  std::vector<std::vector<Id>> readers_;  // by text: arrivals of all who read one that begins so

  Id kinds_ = 0;
  std::vector<Id> arrivals_;            // by operation: the first return after its call
  std::vector<Id> sample_;              // by kind: one of its operations
  std::vector<std::vector<Id>> calls_;  // by kind: the arrivals
  std::vector<std::vector<Id>> lost_;   // by kind: operations that never returned, by call
  std::vector<Id> lost_kinds_;
  std::vector<Id> appends_, overwrites_;  // by piece: their kind; overwrites from that with nothing on
  std::vector<Id> later_;               // readers by arrival
  std::vector<Id> next_overwrite_;      // by event: who returns first of all overwrites called later
  std::vector<Done> looks_;             // by event: places of readers

  search::UsedSets sets_;
  std::vector<Id> free_, free_kinds_, waiting_;
  std::vector<Id> needed_, needed_kinds_, begun_, tips_, passed_;
  Id stamp_ = 0;
  Id until_ = 0;  // who must be hidden first
  std::vector<std::pair<int, Id>> moves_;

  std::vector<Kept> kept_;
  std::unordered_map<std::uint64_t, Id> heads_;
};

}  // namespace

Result search_text(const std::vector<Op>& ops, const Texts& texts, Extent extent,
                   const Poll& is_over) {
  return TextSearch(ops, texts, extent, is_over).run();
}

}  // namespace gong::collections
