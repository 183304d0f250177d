"""Insert mismatched cas operations into a linearization of the other operations.

A mismatch changes no state, so if the history is not linearizable without the mismatches, it is not
linearizable with them. Otherwise each is inserted at the earliest position that real time and the
values allow. The other operations may have other linearizations, so a failure here proves nothing.

Gap g is the position before the g-th operation of the order. An operation may be placed there if it
precedes no earlier operation in real time, and no later operation precedes it.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.linearizability.specialized.registers.chains import ChainOrder
lazy from gong.history import Operation


def insert(
    arranged: ChainOrder, misses: list[tuple[Operation, Hashable]]
) -> list[Operation] | None:
    """Return the order with all `misses` inserted, or None if one of them does not fit.

    Each miss is an operation and the value that it expected but did not find.
    """
    order = arranged.order()
    if not misses:
        return order
    calls, returns = _bounds(order)
    values, ends = _values(arranged)
    misses = sorted(misses, key=lambda miss: miss[0].call)
    by_return = sorted(range(len(misses)), key=lambda number: end(misses[number][0]))
    gaps = [0] * len(misses)
    passed = earliest = 0
    for number, (operation, value) in enumerate(watched(misses)):
        while end(misses[by_return[passed]][0]) < operation.call:
            earliest = max(earliest, gaps[by_return[passed]])
            passed += 1
        gap = max(earliest, bisect_right(returns, operation.call))
        latest = bisect_left(calls, end(operation)) - 1
        while gap <= latest and values[gap] == value:
            gap = ends[gap]
        if gap > latest:
            return None
        gaps[number] = gap
    return _interleaved(order, misses, gaps)


def _bounds(order: list[Operation]) -> tuple[list[int], list[int]]:
    """For each gap, return the latest invocation before it and the earliest response after it."""
    calls, returns = [-1], [FOREVER]
    for operation in watched(order):
        calls.append(max(calls[-1], operation.call))
    for operation in watched(reversed(order)):
        returns.append(min(returns[-1], end(operation)))
    returns.reverse()
    return calls, returns


def _values(arranged: ChainOrder) -> tuple[list[Hashable], list[int]]:
    """For each gap, return the current value and the first gap of the next value."""
    values: list[Hashable] = []
    ends: list[int] = []
    for node in watched(arranged.nodes):
        # A value's first gap follows its writer. For the initial value, it is gap zero.
        count = len(node.reads) + 1
        if node.write is None and values:
            continue
        values += [node.value] * count
        ends += [len(values)] * count
    return values, ends


def _interleaved(
    order: list[Operation], misses: list[tuple[Operation, Hashable]], gaps: list[int]
) -> list[Operation]:
    woven: list[Operation] = []
    numbers = sorted(range(len(misses)), key=lambda number: (gaps[number], number))
    done = 0
    for number in watched(numbers):
        woven += order[done : gaps[number]]
        done = gaps[number]
        woven.append(misses[number][0])
    return woven + order[done:]
