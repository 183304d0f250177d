"""Keep the report of a large history small: select the operations to embed, and summarise all.

The page embeds the counterexample, the operations on its key that are closest to it, and a stretch
of the history around each of a few anchors. The anchors are the operations of the counterexample
or, if there is none, the start of the history and its faults. The charts of everything else are
drawn from totals over short intervals.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import compress, groupby, islice
from typing import Any, Final, TypeVar

from gong.harness.report.assembly import data_block
from gong.harness.report.columns import Strings, columns, processes
from gong.harness.report.latency import Series
from gong.history import Operation, Outcome
from gong.history.analysis import Timings
from gong.history.columns import OUTCOMES, OperationsView

T = TypeVar("T")

OPERATIONS_MAX: Final = 50_000
BYTES_MAX: Final = 5_000_000
"""The limit for the embedded operations. It takes effect if they have long values."""
ANCHORS_MAX: Final = 10
INTERVALS: Final = 2_000
"""More than the page has pixels across."""
_TRIAL: Final = 500
"""The number of operations from which the size of all is estimated."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """The operations that a page embeds."""

    data: dict[str, Any]
    """Their part of the page's data."""
    count: int
    stretches: list[tuple[float, float]]
    """The time ranges in which every operation that was called is included."""


def select(
    operations: Sequence[Operation],
    timings: Timings,
    *,
    suspects: Sequence[int],
    moments: Sequence[float],
    origin: float,
) -> Selection:
    """Select as many operations as the limits allow.

    `suspects` are the indices of a counterexample, starting with the most important. `moments` are
    the times to use as anchors if there are no suspects.
    """
    if suspects:
        moments = [operations[index].call_time for index in suspects[:ANCHORS_MAX]]
    anchors = [bisect_left(timings.calls, time) for time in evenly(moments, ANCHORS_MAX)]
    same_key = _on_the_key_of(operations, suspects[0]) if suspects else []

    def selection(count: int) -> tuple[Selection, int]:
        if count >= len(operations):
            ranges, chosen = [range(len(operations))], set(range(len(operations)))
        else:
            chosen = {*suspects[: max(count // 4, 1)], *same_key[: count // 4]}
            ranges = _around(anchors, count - len(chosen), len(operations))
            chosen.update(timings.positions[rank] for ranks in ranges for rank in ranks)
        data = _encoded(_at(operations, sorted(chosen)), origin)
        stretches = [(timings.calls[r[0]], timings.calls[r[-1]]) for r in ranges if r]
        return Selection(data=data, count=len(chosen), stretches=stretches), len(data_block(data))

    count = min(len(operations), OPERATIONS_MAX)
    if count > _TRIAL:
        count = min(count, _TRIAL * BYTES_MAX // selection(_TRIAL)[1])
    while True:
        selected, size = selection(count)
        if size <= BYTES_MAX:
            return selected
        count = int(count * 0.9 * BYTES_MAX / size)


def evenly(items: Sequence[T], count: int) -> Sequence[T]:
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
    """Return disjoint ranges around the anchors, with at most `count` members together."""
    distinct: list[int] = []
    for anchor in sorted(anchors):
        if not distinct or anchor - distinct[-1] > count // (4 * len(anchors)):
            distinct.append(anchor)
    width = count // len(distinct)
    ranges: list[range] = []
    for anchor in distinct:
        begin = max(min(anchor - width // 2, total - width), 0)
        end = begin + width
        if ranges and begin <= ranges[-1].stop:
            begin = ranges.pop().start
        ranges.append(range(begin, end))
    return ranges


def _at(operations: Sequence[Operation], indices: Iterable[int]) -> list[Operation]:
    """Return the operations at ascending indices. Columns decode consecutive ones faster."""
    if not isinstance(operations, OperationsView):
        return [operations[index] for index in indices]
    found: list[Operation] = []
    for _, pairs in groupby(enumerate(indices), key=lambda pair: pair[1] - pair[0]):
        run = [index for _, index in pairs]
        found += operations.columns.operations(run[0], run[-1] + 1)
    return found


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
