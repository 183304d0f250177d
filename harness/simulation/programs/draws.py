"""Counter-based random numbers: the n-th draw depends only on the seed, the stream's name and n.

Removing a fault from a run therefore does not change what any other stream draws, which makes it
possible to shrink a failing run. Streams are named, as in `draws.stream("link", 1, 2)`.

The generator is SplitMix64 (Steele, Lea, Flood, "Fast splittable pseudorandom number generators",
OOPSLA 2014). It uses only integer arithmetic, so its results are the same on every machine and in
every version of Python, which `random.Random` does not guarantee.
"""

from collections.abc import Sequence
from hashlib import blake2b
from random import Random
from typing import Final

MILLION: Final = 1_000_000
"""Probabilities are given in parts per million."""

_MASK: Final = (1 << 64) - 1
_GAMMA: Final = 0x9E3779B97F4A7C15


def mixed(number: int) -> int:
    """Scramble `number` with a permutation of the 64-bit integers."""
    number = (number ^ (number >> 30)) * 0xBF58476D1CE4E5B9 & _MASK
    number = (number ^ (number >> 27)) * 0x94D049BB133111EB & _MASK
    return number ^ (number >> 31)


class Draws:
    """All the streams of one seed."""

    def __init__(self, seed: int) -> None:
        self.seed: Final = seed

    def stream(self, *name: str | int) -> Stream:
        """Return the named stream, at its beginning. Equal names give equal streams."""
        text = repr((self.seed, *name)).encode()
        return Stream(int.from_bytes(blake2b(text, digest_size=8).digest(), "big"))


class Stream:
    """One sequence of draws."""

    __slots__ = ("_key", "count")

    def __init__(self, key: int) -> None:
        self._key = key
        self.count = 0
        """The number of draws so far. Set it to give each message its own range of draws."""

    def rekey(self, salt: int) -> None:
        """Change all later draws, so that a run continues differently from the same past."""
        self._key = mixed(self._key ^ mixed(salt))

    def bits(self) -> int:
        """Return 64 random bits."""
        self.count += 1
        return mixed((self._key + self.count * _GAMMA) & _MASK)

    def below(self, end: int) -> int:
        """Return an integer in `range(end)`. The bias, at most end / 2**64, is negligible."""
        return self.bits() * end >> 64

    def between(self, first: int, last: int) -> int:
        """Return an integer from `first` to `last`, inclusive."""
        return first + self.below(last - first + 1)

    def chance(self, parts: int) -> bool:
        """Return True with a probability of `parts` per million. This always uses one draw."""
        return self.below(MILLION) < parts

    def choice[T](self, items: Sequence[T]) -> T:
        """Return a random item."""
        return items[self.below(len(items))]

    def weighted[T](self, weights: Sequence[tuple[T, int]]) -> T:
        """Return a random item, with a probability proportional to its weight."""
        left = self.below(sum(weight for _, weight in weights))
        for item, weight in weights:
            left -= weight
            if left < 0:
                return item
        raise AssertionError("the weights changed during the draw")

    def shuffled[T](self, items: Sequence[T]) -> list[T]:
        """Return the items in random order (a Fisher-Yates shuffle)."""
        left, order = list(items), []
        while left:
            order.append(left.pop(self.below(len(left))))
        return order

    def sample[T](self, items: Sequence[T], count: int) -> list[T]:
        """Return `count` of the items, in random order."""
        return self.shuffled(items)[:count]

    def exponential(self, mean: int) -> int:
        """Return an approximately exponentially distributed integer with the given `mean`.

        Floating-point logarithms differ between machines, so they are not used. The position of the
        first set bit gives the integer part of the binary logarithm, and the bits after it
        approximate the fraction linearly. That approximation is slightly high, so the factor is 2/3
        instead of ln 2.
        """
        word = self.bits() | 1
        whole = 64 - word.bit_length()
        rest = ((word << (whole + 1)) & _MASK) >> 44  # the 20 bits after the first set bit
        return mean * ((whole << 20) + (1 << 20) - rest) * 2 // (3 << 20)


class StreamRandom(Random):
    """Adapts a stream for code that takes a `random.Random`, such as a protocol core."""

    def __init__(self, stream: Stream) -> None:
        self.stream = stream
        super().__init__(0)

    def seed(self, *_: object, **__: object) -> None:
        """Do nothing, because the stream is already seeded."""

    def random(self) -> float:
        """As in `random.Random`."""
        return (self.stream.bits() >> 11) * (1.0 / (1 << 53))

    def getrandbits(self, k: int, /) -> int:
        """As in `random.Random`."""
        found = 0
        for _ in range((k + 63) // 64):
            found = found << 64 | self.stream.bits()
        return found >> (-k % 64)
