"""Compute the latency, throughput and availability that a report shows for a history.

These are pure functions of operations whose times are nanoseconds (`History.has_times`).
Percentiles are nearest-rank: the smallest latency that at least p percent of the latencies do not
exceed, so each is a value that was measured. A cas mismatch counts as OK because it completed.
"""

from bisect import bisect_right
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress, count
from math import inf
from operator import gt, sub
from typing import Final, NamedTuple, Self

lazy from gong.history.columns import NO_NUMBER, OUTCOMES, OperationsView
lazy from gong.history.operation import Operation, Outcome

NS_PER_S: Final = 1_000_000_000
NS_PER_MS: Final = 1_000_000

UNAVAILABLE_S: Final = 0.2
"""The shortest gap that counts as an outage. This is a guess: far above a round trip on one
machine, and below the time to elect a new leader (0.3 s or more with our replicas' default
timeouts).
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Latency:
    """Milliseconds from call to return, over operations that are OK."""

    p50: float
    p90: float
    p99: float
    max: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Counts:
    """The number of operations with each outcome."""

    ok: int = 0
    fail: int = 0
    unknown: int = 0

    @property
    def total(self) -> int:
        """The number of operations, whatever their outcome."""
        return self.ok + self.fail + self.unknown


@dataclass(frozen=True, slots=True, kw_only=True)
class Second:
    """The number of operations that ended within one second of the run, by outcome."""

    second: int
    """0 is the second that begins with the first call."""
    ok: int
    fail: int
    unknown: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Outage:
    """A period in which requests were outstanding but none completed OK.

    Times are seconds since the first call.
    """

    begin_s: float
    end_s: float

    @property
    def seconds(self) -> float:
        """The duration of the outage."""
        return self.end_s - self.begin_s


class Wait(NamedTuple):
    """An outage with the history's own times."""

    start: float
    end: float
    has_ended: bool
    """Whether a success ended it, and not the end of the history."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Unavailability:
    """The outages of a run, with their total and longest duration."""

    windows: tuple[Outage, ...]
    total_s: float
    longest_s: float

    @classmethod
    def of(
        cls,
        waits: Iterable[Wait],
        *,
        origin: float,
        within: tuple[float, float],
        threshold_s: float,
    ) -> Self:
        """Keep the part of each wait that lies `within` two times, if it exceeds the threshold."""
        parts = ((max(wait.start, within[0]), min(wait.end, within[1])) for wait in waits)
        windows = tuple(
            Outage(begin_s=(start - origin) / NS_PER_S, end_s=(end - origin) / NS_PER_S)
            for start, end in parts
            if end - start > threshold_s * NS_PER_S
        )
        seconds = [window.seconds for window in windows]
        return cls(windows=windows, total_s=sum(seconds, 0.0), longest_s=max(seconds, default=0.0))


class Timings:
    """The times and outcomes of operations, as parallel lists that are sorted by call time.

    A history that is stored as columns is read without creating an object for each operation.
    """

    def __init__(self, operations: Iterable[Operation]) -> None:
        calls: list[float]
        returns: list[float]
        if isinstance(operations, OperationsView):
            columns, native = operations.columns, operations.columns.native
            calls = list(columns.times(native.call_time))
            returns = list(columns.times(native.return_time))
            outcomes = bytes(native.outcome)
            if (unknown := OUTCOMES.index(Outcome.UNKNOWN)) in outcomes:
                stored = native.return_time
                for index in compress(count(), map(unknown.__eq__, outcomes)):
                    if stored[index] == NO_NUMBER:
                        returns[index] = inf
        else:
            listed = list(operations)
            calls = [operation.call_time for operation in listed]
            returns = [inf if o.return_time is None else o.return_time for o in listed]
            outcomes = bytes(OUTCOMES.index(operation.outcome) for operation in listed)
        self.positions: Sequence[int] = range(len(calls))
        """The position of each operation in the given sequence."""
        if any(map(gt, calls, calls[1:])):
            self.positions = sorted(self.positions, key=calls.__getitem__)
            calls = [calls[position] for position in self.positions]
            returns = [returns[position] for position in self.positions]
            outcomes = bytes(outcomes[position] for position in self.positions)
        self.calls = calls
        self.returns = returns
        """Infinity stands for no response."""
        self.outcomes = outcomes
        """Indices into `OUTCOMES`."""

    def chosen(self, is_chosen: bytes) -> Timings:
        """Return the timings of the operations whose bytes are not 0. Missing bytes count as 0."""
        part = Timings(())
        part.positions = list(compress(self.positions, is_chosen))
        part.calls = list(compress(self.calls, is_chosen))
        part.returns = list(compress(self.returns, is_chosen))
        part.outcomes = bytes(compress(self.outcomes, is_chosen))
        return part

    def at(self, places: Sequence[int]) -> Timings:
        """Return the timings of the operations at these places, which are in ascending order."""
        part = Timings(())
        part.positions = list(map(self.positions.__getitem__, places))
        part.calls = list(map(self.calls.__getitem__, places))
        part.returns = list(map(self.returns.__getitem__, places))
        part.outcomes = bytes(map(self.outcomes.__getitem__, places))
        return part

    def with_outcome(self, outcome: Outcome, places: Iterable[int]) -> Timings:
        """Return the same timings, in which the operations at these places have another outcome."""
        outcomes, changed = bytearray(self.outcomes), Timings(())
        for place in places:
            outcomes[place] = OUTCOMES.index(outcome)
        changed.positions, changed.calls, changed.returns = self.positions, self.calls, self.returns
        changed.outcomes = bytes(outcomes)
        return changed

    def places_of(self, positions: Collection[int]) -> Iterable[int]:
        """Return where the operations with these positions in the given sequence are in the lists."""
        if isinstance(self.positions, range):
            return positions
        return compress(count(), map({*positions}.__contains__, self.positions))

    def has(self, outcome: Outcome) -> bytes:
        """Return one byte for each operation, which is 1 if the operation has this outcome."""
        return self.outcomes.translate(bytes(o is outcome for o in OUTCOMES).ljust(256, b"\0"))

    @cached_property
    def end(self) -> float:
        """The time of the last call or response. There must be an operation."""
        last = max(self.returns)
        if last == inf:
            last = max(filter(inf.__ne__, self.returns), default=-inf)
        return max(self.calls[-1], last)

    @cached_property
    def ok_returns(self) -> list[float]:
        """The times at which operations completed OK, in ascending order."""
        return sorted(compress(self.returns, self.has(Outcome.OK)))


def _timings(operations: Iterable[Operation] | Timings) -> Timings:
    return operations if isinstance(operations, Timings) else Timings(operations)


def latency(operations: Iterable[Operation] | Timings) -> Latency | None:
    """Return latency percentiles in milliseconds, or `None` if no operation completed OK."""
    timings = _timings(operations)
    is_ok = timings.has(Outcome.OK)
    return latency_of(sorted(compress(map(sub, timings.returns, timings.calls), is_ok)))


def latency_of(ascending: Sequence[float]) -> Latency | None:
    """Return the percentiles of some latencies in nanoseconds, or `None` if there are none."""
    if not ascending:
        return None
    p50, p90, p99, longest = (nearest_rank(ascending, p) / NS_PER_MS for p in (50, 90, 99, 100))
    return Latency(p50=p50, p90=p90, p99=p99, max=longest)


def nearest_rank(ascending: Sequence[float], percent: float) -> float:
    """Return the smallest value that `percent` of all values do not exceed."""
    assert ascending
    assert 0 < percent <= 100
    return ascending[int(-(-len(ascending) * percent // 100)) - 1]


def counts(operations: Iterable[Operation] | Timings) -> Counts:
    """Count operations by outcome."""
    ok, fail, unknown = map(_timings(operations).outcomes.count, range(len(OUTCOMES)))
    return Counts(ok=ok, fail=fail, unknown=unknown)


def throughput(operations: Iterable[Operation]) -> list[Second]:
    """Count the operations that ended in each second, including seconds in which none did.

    An operation without a response counts in the second of its call.
    """
    operations = list(operations)
    begin = _begin(operations)
    tallies: dict[int, dict[Outcome, int]] = {}
    for operation in operations:
        ended = operation.call_time if operation.return_time is None else operation.return_time
        tally = tallies.setdefault(int((ended - begin) // NS_PER_S), dict.fromkeys(Outcome, 0))
        tally[operation.outcome] += 1
    nothing = dict.fromkeys(Outcome, 0)
    return [
        Second(
            second=second,
            ok=tally[Outcome.OK],
            fail=tally[Outcome.FAILED],
            unknown=tally[Outcome.UNKNOWN],
        )
        for second in range(max(tallies, default=-1) + 1)
        for tally in [tallies.get(second, nothing)]
    ]


def unavailability(
    operations: Iterable[Operation] | Timings,
    *,
    threshold_s: float = UNAVAILABLE_S,
    within: tuple[float, float] = (-inf, inf),
) -> Unavailability:
    """Find the periods longer than `threshold_s` in which clients waited and nothing completed OK.

    Between two successive OK returns (or the first call, or the last event), a window begins when
    an operation is first outstanding and ends with the next OK return. Idle time without requests
    is therefore not an outage, and a system that only returns errors is unavailable. Only the
    part of a window that lies between the two times of `within` counts.

        ok ──────── quiet ──────── call ── call fails ── call ───── ok
                                     └────────── window ─────────────┘
    """
    timings = _timings(operations)
    origin = timings.calls[0] if timings.calls else 0
    waits = waits_of(timings, threshold_s=threshold_s)
    return Unavailability.of(waits, origin=origin, within=within, threshold_s=threshold_s)


def waits_of(timings: Timings, *, threshold_s: float, end: float = -inf) -> list[Wait]:
    """Find the windows that `unavailability` describes.

    The last may lack a success. It then lasts until the last call or response, or until `end` if that
    is later and one of the operations never got a response.
    """
    calls, returns, threshold = timings.calls, timings.returns, threshold_s * NS_PER_S
    if not calls:
        return []
    successes, waits = timings.ok_returns, []
    left, seen, latest_end = calls[0], 0, -inf
    while True:
        # Skip all successes within the threshold at once, so that a dense history costs little.
        following = bisect_right(successes, left + threshold)
        if following and successes[following - 1] > left:
            left = successes[following - 1]
            continue
        asked = bisect_right(calls, left)  # the number of operations called by `left`
        latest_end, seen = max(latest_end, max(returns[seen:asked], default=-inf)), asked
        since = left if latest_end > left else calls[asked] if asked < len(calls) else inf
        has_ended = following < len(successes)
        if has_ended:
            right = successes[following]
        else:
            is_waiting = latest_end == inf or inf in returns[asked:]
            right = max(timings.end, end) if is_waiting else timings.end
        if right - since > threshold:
            waits.append(Wait(since, right, has_ended))
        if not has_ended:
            return waits
        left = right


def _begin(operations: list[Operation]) -> int | float:
    return min((operation.call_time for operation in operations), default=0)
