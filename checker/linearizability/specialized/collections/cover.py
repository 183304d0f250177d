"""Count the items that cover each moment while items are removed one by one.

The counts are a flat array, divided into blocks of about the square root of its length. Removing an
item rewrites the blocks at its two ends and one offset for each block in between. Finding an
uncovered moment in a short interval is a scan of one block by `list.index`.
"""

from typing import Final

lazy from gong.checker.limits import watched

_BLOCK: Final = 512
"""About the square root of a long history (200,000 moments). The measured optimum is flat."""


class Cover:
    """The number of items that cover each moment."""

    def __init__(self, length: int, intervals: list[tuple[int, int]]) -> None:
        steps = [0] * (length + 1)
        for first, last in watched(intervals):
            steps[first] += 1
            steps[last] -= 1
        self._counts: list[int] = []
        count = 0
        for step in watched(steps[:length]):
            count += step
            self._counts.append(count)
        self._length = length
        starts = range(0, length, _BLOCK)
        self._least = [min(self._counts[at : at + _BLOCK]) for at in starts]
        self._lifted = [0] * len(self._least)
        """For each block, an offset to subtract from all of its counts."""

    def lift(self, first: int, last: int) -> None:
        """Decrement the count of each moment in [first, last)."""
        block, final = first // _BLOCK, (last - 1) // _BLOCK
        if block == final:
            self._lift_within(block, first, last)
            return
        self._lift_within(block, first, (block + 1) * _BLOCK)
        for whole in range(block + 1, final):
            self._lifted[whole] += 1
        self._lift_within(final, final * _BLOCK, last)

    def _lift_within(self, block: int, first: int, last: int) -> None:
        counts = self._counts
        counts[first:last] = [count - 1 for count in counts[first:last]]
        at = block * _BLOCK
        self._least[block] = min(counts[at : at + _BLOCK])

    def first(self, first: int, last: int, wanted: int = 0) -> int | None:
        """The first moment in [first, last) that exactly `wanted` items cover."""
        last = min(last, self._length)
        while first < last:
            block = first // _BLOCK
            stop = min(last, (block + 1) * _BLOCK)
            stored = wanted + self._lifted[block]
            if self._least[block] <= stored:
                try:
                    return self._counts.index(stored, first, stop)
                except ValueError:
                    pass
            first = stop
        return None

    def last(self, first: int, last: int) -> int | None:
        """The last moment in [first, last) that nothing covers."""
        last = min(last, self._length)
        while first < last:
            block = (last - 1) // _BLOCK
            start = max(first, block * _BLOCK)
            stored = self._lifted[block]
            if self._least[block] <= stored:
                for moment in range(last - 1, start - 1, -1):
                    if self._counts[moment] == stored:
                        return moment
            last = start
        return None
