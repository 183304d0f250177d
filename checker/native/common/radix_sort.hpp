// A radix sort for times, which are small integers. It needs few passes and has no unpredictable branches.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>
#include <vector>

namespace gong {

// An insertion sort for nearly sorted input. Returns false as soon as the input turns out not to be nearly sorted.
template <typename T, typename Key>
bool insertion_sort(std::vector<T>& all, Key key_of) {
  std::size_t steps = 0;
  for (std::size_t next = 1; next < all.size(); ++next) {
    if (steps > next / 2 + 16) return false;
    for (std::size_t at = next; at > 0 && key_of(all[at]) < key_of(all[at - 1]); --at, ++steps)
      std::swap(all[at], all[at - 1]);
  }
  return true;
}

// A stable sort by `key_of`, which returns a 64-bit integer.
template <typename T, typename Key>
void radix_sort(std::vector<T>& all, Key key_of) {
  if (insertion_sort(all, key_of)) return;
  const auto [least, most] = std::ranges::minmax(all, {}, key_of);
  const auto distance = [&, first = static_cast<std::uint64_t>(key_of(least))](const T& one) {
    return static_cast<std::uint64_t>(key_of(one)) - first;
  };
  // Use no more counters than fit in the L1 cache, and not many more than there are elements.
  const int bits = std::bit_width(distance(most)), width_max = std::min<int>(12, std::bit_width(all.size()));
  const int passes = (bits + width_max - 1) / width_max, width = (bits + passes - 1) / passes;
  std::vector<T> sorted(all.size());
  std::vector<std::uint32_t> places(std::size_t{1} << width);
  for (int shift = 0; shift < bits; shift += width) {
    const auto digit = [&](const T& one) { return distance(one) >> shift & (places.size() - 1); };
    std::ranges::fill(places, 0);
    for (const T& one : all) ++places[digit(one)];
    std::uint32_t place = 0;
    for (std::uint32_t& count : places) place += std::exchange(count, place);
    for (const T& one : all) sorted[places[digit(one)]++] = one;
    all.swap(sorted);
  }
}

}  // namespace gong
