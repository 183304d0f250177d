"""Order blocks when one value is written many times, as null is when keys are deleted.

Every other observed value is written once, so its operations form a block
(`gong.checker.linearizability.specialized.blocks`). It is unknown which write of the recurring value v
a read observed, but that does not matter: the read only needs v to be the current value. The object
therefore has two states, v and not v, and there are four kinds of block:

- WRITES leaves v, whatever the previous value: a delete, or a chain that ends in v.
- FINDS needs v and leaves v: a read, or a chain from v to v.
- TAKES needs v and leaves another value: a chain that starts with a link from v, such as the first
  append to a deleted key.
- OTHER leaves another value, whatever the previous value.

Timing. If no two blocks clash, an order of blocks respects real time iff each block can be given a
moment. A forward zone takes the whole interval from its first response to its last invocation,
which contains no other block's moment. A backward zone takes any point between its last invocation
and its first response that lies outside all such intervals. (Given an order, assign each block the
latest last invocation among the blocks up to it.) Each forward interval can thus be collapsed to
one moment. A block that is due inside it becomes due just before it, and a block that is invoked
inside it is invoked just after it.

Choices. Blocks need nothing except v, and only WRITES produces it, so the algorithm is greedy:

- Nothing is placed before a block is due, except blocks that cost nothing: FINDS while the value is
  v, and OTHER while it is not.
- When v must be replaced, or must be written while it is already current, the most urgent pending
  TAKES goes first, followed by all pending OTHER. They consume a v that is lost anyway.
- When v is needed, the most urgent pending WRITES writes it.

Any valid order can be transformed into this one by steps that each keep v current at least as long,
and leave at least as many WRITES pending with deadlines that are no earlier. So if a block that
needs v is due and no WRITES is pending, there is no linearization. A WRITES with unknown outcome is
the least urgent and may be omitted.

The cost is O(n log n). A property test compares the engine with brute force.
"""

from bisect import bisect_left
from collections.abc import Sequence
from enum import Enum
from heapq import heappop, heappush
from typing import Final

from msgspec import Struct

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.specialized.blocks import Block, find_conflict
lazy from gong.checker.linearizability.specialized.ranks import FOREVER

_TRIED_MAX: Final = 100
"""A counterexample with more blocks is not minimized, because that takes quadratic time."""


class BlockKind(Enum):
    """Whether a block needs and leaves the recurring value."""

    WRITES = 0
    FINDS = 1
    TAKES = 2
    OTHER = 3


class ClassifiedBlock(Struct, eq=False, gc=False):
    """A block and its kind."""

    kind: BlockKind
    block: Block


def schedule(parts: Sequence[ClassifiedBlock], *, is_there: bool) -> list[int] | int:
    """Return the blocks' positions in a valid order, or the position of a block that does not fit.

    The order omits optional WRITES that are not needed. `is_there` says whether v is the initial
    value. No two blocks may clash.
    """
    play = _BlockSweep(parts, is_there)
    for _, _, _, is_due, number in watched(_events(parts)):
        if not is_due:
            play.call(number)
        elif not play.is_done[number] and not play.settle(number):
            return number
    return play.order


def _events(parts: Sequence[ClassifiedBlock]) -> list[tuple[int, int, int, bool, int]]:
    """Return the times at which blocks become available and due, sorted.

    Each event is (collapsed rank, before/at/after that rank, true rank, whether due, block).
    """
    stretches = sorted(
        (part.block.first_return, part.block.last_call)
        for part in watched(parts)
        if part.block.first_return < part.block.last_call
    )
    firsts = [first for first, _ in stretches]

    def moment(rank: int, side: int) -> tuple[int, int, int]:
        at = bisect_left(firsts, rank) - 1
        is_inside = at >= 0 and rank < stretches[at][1]
        return (firsts[at], side, rank) if is_inside else (rank, 1, rank)

    events: list[tuple[int, int, int, bool, int]] = []
    for number, part in enumerate(watched(parts)):
        first, last = part.block.first_return, part.block.last_call
        if first < last:
            events += [(first, 1, 0, False, number), (first, 1, 1, True, number)]
            continue
        events.append((*moment(last, 2), False, number))
        if first != FOREVER:
            events.append((*moment(first, 0), True, number))
    events.sort()
    return events


class _BlockSweep:
    def __init__(self, parts: Sequence[ClassifiedBlock], is_there: bool) -> None:
        self.order: list[int] = []
        self.is_done = [False] * len(parts)
        self._parts = parts
        self._is_there = is_there
        self._makes: list[tuple[int, int]] = []
        self._takes: list[tuple[int, int]] = []
        """This and `_makes` are heaps of the pending blocks, by deadline."""
        self._finds: list[int] = []
        self._others: list[int] = []
        """Pending blocks. FINDS wait only while the value is not v, and OTHER only while it is."""

    def call(self, number: int) -> None:
        part = self._parts[number]
        match part.kind:
            case BlockKind.WRITES:
                heappush(self._makes, (part.block.first_return, number))
            case BlockKind.TAKES:
                heappush(self._takes, (part.block.first_return, number))
            case BlockKind.FINDS if not self._is_there:
                self._finds.append(number)
            case BlockKind.OTHER if self._is_there:
                self._others.append(number)
            case _:
                self._do(number)

    def settle(self, number: int) -> bool:
        """Place a block that is due, or return False if that is impossible."""
        match self._parts[number].kind:
            case BlockKind.WRITES:
                if self._is_there:
                    self._use_up()
                return self._write()
            case BlockKind.FINDS:
                return self._write()
            case BlockKind.TAKES:
                if not self._is_there and not self._write():
                    return False
                self._use_up()
            case BlockKind.OTHER:
                self._use_up()
        return True

    def _write(self) -> bool:
        """Write v with the most urgent pending WRITES, or return False if there is none."""
        while self._makes and self.is_done[self._makes[0][1]]:
            heappop(self._makes)
        if not self._makes:
            return False
        self._do(heappop(self._makes)[1])
        self._is_there = True
        for number in self._finds:
            self._do(number)
        self._finds.clear()
        return True

    def _use_up(self) -> None:
        """Give up v: place the most urgent pending TAKES, and then all pending OTHER."""
        if self._takes:
            self._do(heappop(self._takes)[1])
            self._is_there = False
        if self._others:
            self._is_there = False
        for number in self._others:
            self._do(number)
        self._others.clear()

    def _do(self, number: int) -> None:
        self.is_done[number] = True
        self.order.append(number)


def contradictory(parts: Sequence[ClassifiedBlock], culprit: int, *, is_there: bool) -> list[int]:
    """Return the positions of a few blocks that have no valid order, whatever the others do.

    Removing a block that does not write v cannot create a violation, but removing a WRITES can. A
    WRITES is therefore removed only together with all blocks that were due before some moment, and
    the value is then assumed to be v at that moment.
    """
    due = parts[culprit].block.first_return
    crashed: list[int] = []
    near: list[int] = []
    for number, part in enumerate(watched(parts)):
        if min(part.block.last_call, part.block.first_return) <= due:
            (crashed if part.block.first_return == FOREVER else near).append(number)
    near.sort(key=lambda number: -parts[number].block.first_return)

    def has_order(some: list[int], *, is_there: bool = True) -> bool:
        return _has_order([parts[number] for number in (*some, *crashed)], is_there=is_there)

    size = len(near)
    if not has_order(near):
        is_there = True
        low, size = 0, 8
        while size < len(near) and has_order(near[:size]):
            low, size = size, 2 * size
        size = min(size, len(near))
        while size - low > 1:
            middle = (low + size) // 2
            low, size = (middle, size) if has_order(near[:middle]) else (low, middle)
    found = near[:size]
    if size <= _TRIED_MAX:
        for number in near[:size]:
            rest = [other for other in found if other != number]
            if parts[number].kind is not BlockKind.WRITES and not has_order(
                rest, is_there=is_there
            ):
                found = rest
    return found


def _has_order(parts: Sequence[ClassifiedBlock], *, is_there: bool) -> bool:
    if find_conflict([part.block for part in parts]) is not None:
        return False
    return isinstance(schedule(parts, is_there=is_there), list)
