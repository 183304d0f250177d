"""Keep the report of a large history small: select the operations to embed, and summarise all.

The page embeds the counterexample, the operations on its key that are closest to it, and a stretch
of the history around each anchor. The anchors are the operations of the counterexample, which get half
of the room, and the times at which faults and outages begin and end. The charts of everything else are
drawn from totals over short intervals.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import compress, islice
from typing import Any, Final

from gong.harness.report.assembly import data_block
from gong.harness.report.columns import Strings, columns, processes
from gong.harness.report.latency import Series
from gong.harness.timeline.successes import operations_at
from gong.history import Operation, Outcome
from gong.history.analysis import Timings
from gong.history.columns import OUTCOMES, OperationsView

OPERATIONS_MAX: Final = 50_000
BYTES_MAX: Final = 5_000_000
"""The limit for the embedded operations. It takes effect if they have long values."""
ANCHORS_MAX: Final = 10
"""The number of operations of a counterexample that get a stretch of their own."""
_STRETCH_MIN: Final = 100
"""If there are too many anchors for stretches of this length, some of them are left out."""
INTERVALS: Final = 2_000
"""More than the page has pixels across."""
_TRIAL: Final = 500
"""The number of operations from which the size of all is estimated."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """The operations that a page embeds."""

    data: dict[str, Any]
    """Their part of the page's data."""
    indices: list[int]
    is_complete: bool
    """Whether these are all operations that were asked for."""
    stretches: list[tuple[float, float]]
    """The time ranges in which every operation that was called is included."""


def select(
    operations: Sequence[Operation],
    timings: Timings,
    ranks: Sequence[int],
    *,
    suspects: Sequence[int],
    moments: Sequence[float],
    origin: float,
) -> Selection:
    """Select as many operations as the limits allow, from those at the positions `ranks` of `timings`.

    `suspects` are the indices of a counterexample, starting with the most important. `moments` are the
    times of the other anchors, also starting with the most important.
    """

    def anchors(times: Iterable[float]) -> list[int]:
        """Return the places in `ranks` of the times that lie within them."""
        first, last = timings.calls[ranks[0]], timings.calls[ranks[-1]]
        key = timings.calls.__getitem__
        return [bisect_left(ranks, time, key=key) for time in times if first <= time <= last]

    is_whole = len(ranks) == len(operations)
    same_key = _on_the_key_of(operations, suspects[0]) if suspects and is_whole else []

    def selection(count: int) -> tuple[Selection, int]:
        chosen = {*suspects[: max(count // 4, ANCHORS_MAX)]}
        if count >= len(ranks):
            ranges = [range(len(ranks))]
        else:
            chosen.update(same_key[: count // 4])
            room, total = max(count - len(chosen), 0), len(ranks)
            near = anchors(operations[index].call_time for index in suspects[:ANCHORS_MAX])
            ranges = _around(near, room // 2, total)
            room -= sum(map(len, ranges))
            others = [*anchors(moments), 0, total, *(total * n // 4 for n in (2, 1, 3))]
            ranges += _around(others[: max(room // _STRETCH_MIN, 1)], room, total)
        ranges = _merged(ranges)
        chosen.update(timings.positions[ranks[place]] for places in ranges for place in places)
        indices = sorted(chosen)
        data = _encoded(operations_at(operations, indices), origin)
        stretches = [(timings.calls[ranks[r[0]]], timings.calls[ranks[r[-1]]]) for r in ranges]
        selected = Selection(
            data=data, indices=indices, is_complete=count >= len(ranks), stretches=stretches
        )
        return selected, len(data_block(data))

    count = min(len(ranks), OPERATIONS_MAX)
    if count > _TRIAL:
        count = min(count, _TRIAL * BYTES_MAX // selection(_TRIAL)[1])
    while True:
        selected, size = selection(count)
        if size <= BYTES_MAX or not count:
            return selected
        count = int(count * 0.9 * BYTES_MAX / size)


def evenly[T](items: Sequence[T], count: int) -> Sequence[T]:
    """Return at most `count` items that are spread over the sequence."""
    return items[:: max(-(-len(items) // count), 1)]


def _on_the_key_of(operations: Sequence[Operation], index: int) -> list[int]:
    """Return the indices of the operations on the key of this one, starting with the closest."""
    keys: Sequence[object]
    if isinstance(operations, OperationsView):
        keys = operations.columns.native.key or ()
    else:
        keys = [operation.key for operation in operations]
    if not keys or operations[index].key is None:
        return []
    key = keys[index]
    found = [
        other
        for others in (range(index, -1, -1), range(index + 1, len(keys)))
        for other in islice((i for i in others if keys[i] == key), OPERATIONS_MAX // 8)
    ]
    return sorted(found, key=lambda other: abs(other - index))


def _around(anchors: Sequence[int], count: int, total: int) -> list[range]:
    """Return ranges around the anchors, with at most `count` members together."""
    distinct: list[int] = []
    for anchor in sorted(anchors):
        if not distinct or anchor - distinct[-1] > count // (4 * len(anchors)):
            distinct.append(anchor)
    width = count // max(len(distinct), 1)
    begins = (max(min(anchor - width // 2, total - width), 0) for anchor in distinct)
    return _merged(range(begin, begin + width) for begin in begins)


def _merged(ranges: Iterable[range]) -> list[range]:
    """Return disjoint ranges in ascending order, without empty ones."""
    merged: list[range] = []
    for each in sorted(filter(None, ranges), key=lambda each: each.start):
        if merged and each.start <= merged[-1].stop:
            merged[-1] = range(merged[-1].start, max(merged[-1].stop, each.stop))
        else:
            merged.append(each)
    return merged


def _encoded(operations: Sequence[Operation], origin: float) -> dict[str, Any]:
    strings = Strings()
    names, column = processes(operations)
    return {
        "processes": names,
        "operations": columns(operations, strings, origin) | {"process": column},
        "strings": strings.table,
    }


def totals(
    timings: Timings, origin: float, end: float, series: Sequence[Series] = ()
) -> dict[str, Any]:
    """Summarise all operations over `INTERVALS` equal intervals, as `static/summary.js` reads them.

    `ended` has, for each outcome, the number of operations that had ended by each boundary.
    `latency` has, for each of the `series`, the p50, the p99 and the maximum in each interval.
    """
    width = max(end - origin, 1) / INTERVALS
    bounds = [origin + number * width for number in range(1, INTERVALS)]
    ended = []
    for outcome in OUTCOMES:
        times = timings.ok_returns
        if outcome is not Outcome.OK:
            pairs = compress(zip(timings.calls, timings.returns, strict=True), timings.has(outcome))
            times = sorted(call if return_ > end else return_ for call, return_ in pairs)
        ended.append([0, *(bisect_left(times, bound) for bound in bounds), len(times)])
    latency = [each.by_interval(bounds) for each in series]
    return {"count": len(timings.calls), "width": width, "ended": ended, "latency": latency}
