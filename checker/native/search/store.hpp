// Stores the configurations that the search has reached and that are not dominated, and tracks which of them remain to
// be explored.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "search/used_operations.hpp"
#include "search/window.hpp"

namespace gong::search {

using Id = std::uint32_t;

// A configuration of the search. `event` is the next return of an operation that has not taken effect.
struct Config {
  Event event = 0;
  State state = 0;
  UsedSets::Id used = UsedSets::EMPTY;
  std::vector<Word> pending;  // slots of live operations that have not taken effect
  std::vector<Word> excused;  // the pending operations that may be hidden by an earlier overwrite
};

// The step from a configuration to its child: a live operation, a crashed group, or an excuse.
struct Move {
  static constexpr std::uint32_t EXCUSE = NONE;
  std::uint32_t what;  // a live operation, or Problem::live_count plus a group, or EXCUSE
  State after;
};

// An array whose items are never moved or copied. Growing it allocates one block instead of a second array.
template <typename Item>
class Blocks {
 public:
  // Most searches need only one block, which is small enough for the allocator to supply without mapping new pages.
  static constexpr std::size_t BLOCK = std::size_t{1} << 11;

  explicit Blocks(std::size_t width = 1) : width_(width) {}

  // Returns uninitialized memory, which the caller must fill.
  Item* add() {
    if (size_ % BLOCK == 0) blocks_.push_back(std::make_unique_for_overwrite<Item[]>(BLOCK * width_));
    return (*this)[size_++];
  }
  Item* operator[](std::size_t index) { return &blocks_[index / BLOCK][index % BLOCK * width_]; }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  std::size_t width_;
  std::size_t size_ = 0;
  std::vector<std::unique_ptr<Item[]>> blocks_;
};

class Store {
 public:
  explicit Store(const Problem& problem, UsedSets& used);

  // Keeps a configuration unless another one dominates it, and returns whether it was kept. `window` must be at its
  // event.
  bool add(const Config& config, const Window& window, Id parent, std::uint32_t move);

  void load(Id id, Config& config);

  // These take an open configuration off its list, or return NONE if there is none. `take_deepest` takes the newest one
  // of the latest event up to `ceiling`, and `take_shallowest` the oldest one of the earliest event. `reopen` puts a
  // configuration back.
  Id take_deepest(Event ceiling);
  Id take_shallowest();
  void reopen(Id id);

  [[nodiscard]] bool was_begun(Id id) { return notes_[id]->begun; }
  void begin(Id id) { notes_[id]->begun = true; }
  [[nodiscard]] Id parent(Id id) { return notes_[id]->parent; }
  [[nodiscard]] std::uint32_t move(Id id) { return notes_[id]->move; }
  [[nodiscard]] std::size_t size() const { return notes_.size(); }
  [[nodiscard]] Event furthest() const { return furthest_; }
  // How often `add` has compared two configurations.
  [[nodiscard]] std::uint64_t comparisons() const { return comparisons_; }
  // The states of all configurations kept, or of those at one event; sorted.
  std::vector<State> states();
  std::vector<State> states_at(Event event);

 private:
  struct Note {
    Id parent;
    std::uint32_t move;
    Id next_equal;  // the next one with the same event, state, and pending mutators that cannot be excused
    Id newer, older;
    bool begun, open;
  };
  struct List {
    Id newest = NONE, oldest = NONE;
  };
  // The hash table is split into parts that double one at a time, which avoids spikes in memory use.
  struct Entry {
    std::uint32_t hash;
    Id head;
  };
  struct Part {
    std::vector<Entry> entries;
    std::size_t filled = 0;
  };
  static constexpr std::size_t PARTS = 64;

  static std::vector<State> distinct(std::vector<State> states);
  [[nodiscard]] std::uint64_t hash(const Word* words, const Word* others) const;
  [[nodiscard]] bool same_key(const Word* a, const Word* b, const Word* others) const;
  [[nodiscard]] bool dominates(const Word* a, const Word* b, const Window& window) const;
  Id& head_of(const Word* words, const Window& window);
  static void grow(Part& part);
  void open(Id id);
  void close(Id id);

  const Problem& problem_;
  UsedSets& used_;
  std::size_t sets_;  // the number of words in one set of slots
  Blocks<Word> words_;
  Blocks<Note> notes_;
  std::vector<Part> parts_;
  std::vector<List> lists_;  // by event
  std::vector<Word> probe_;
  Event furthest_ = 0;
  std::uint64_t comparisons_ = 0;
  std::int64_t deepest_ = -1;
  Event shallowest_ = 0;
};

}  // namespace gong::search
