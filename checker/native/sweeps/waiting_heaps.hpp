// Many heaps of waiting operations, each ordered by earliest return.
//
// An object may need a heap for each of its items. These are pairing heaps whose links are stored by operation, so no
// heap allocates memory of its own.
#pragma once

#include "sweeps/sweeps.hpp"

namespace gong::sweeps {

class Urgent {
 public:
  Urgent(const Object& object, std::size_t heaps) : ops_(object.ops), tops_(heaps, NONE), links_(object.size()) {}

  // Each operation may be pushed only once.
  void push(std::size_t heap, Id op) { tops_[heap] = tops_[heap] == NONE ? op : meld(tops_[heap], op); }

  // Returns NONE if the heap is empty.
  Id pop(std::size_t heap) {
    const Id top = tops_[heap];
    if (top == NONE) return NONE;
    Id pairs = NONE;  // a list of the melded pairs, in reverse order
    for (Id next = links_[top].child; next != NONE;) {
      Id pair = std::exchange(next, Id{links_[next].sibling});
      if (next != NONE) pair = meld(pair, std::exchange(next, Id{links_[next].sibling}));
      links_[pair].sibling = std::exchange(pairs, pair);
    }
    for (tops_[heap] = NONE; pairs != NONE;) push(heap, std::exchange(pairs, Id{links_[pairs].sibling}));
    return top;
  }

 private:
  struct Links {
    Id child = NONE, sibling = NONE;
  };

  // Those that never returned are used in the order of their numbers.
  Id meld(Id one, Id other) {
    if (std::pair(ops_[other].end, other) < std::pair(ops_[one].end, one)) std::swap(one, other);
    links_[other].sibling = std::exchange(links_[one].child, other);
    return one;
  }

  const std::vector<Op>& ops_;
  std::vector<Id> tops_;
  std::vector<Links> links_;
};

}  // namespace gong::sweeps
