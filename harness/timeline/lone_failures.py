"""Tell an outage from the errors of one node while the others serve.

If requests are rare, the pause between two successes can be longer than an outage needs to be. An
error in that pause then looks like an outage, although it only comes from a node that is down. Such a
request is set aside if its node was already failing when an earlier request began and succeeded. A later
success shows only that the outage has ended, so it clears no more than a single request. In a history
that names no nodes, each client stands for its node, as it does in Jepsen.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import compress
from math import inf
from typing import TypeAlias

from gong.history import Outcome
from gong.history.analysis import Timings, Wait

Sources: TypeAlias = Sequence[Hashable] | Mapping[int, Hashable]
"""The node of each operation, or else its client, by its position in the history."""


def clients_of(
    processes: Sequence[Hashable], is_unknown: bytes, concurrency: object
) -> list[Hashable]:
    """Return the client of each operation. The operations are in the order of their calls.

    After an unknown outcome, a client continues as the process whose number is greater by the number
    of clients. Jepsen does not record that number, so it is the smallest that fits all processes.
    """
    numbers = {each for each in processes if isinstance(each, int)}
    if not (isinstance(concurrency, int) and concurrency > 0):
        crashed = {*compress(processes, is_unknown)}
        early = numbers.intersection(processes[: is_unknown.find(1) + 1])
        fitting = (
            count
            for count in range(
                max(early, default=0) + 1, min(max(numbers, default=0), len(numbers)) + 1
            )
            if all(number < count or number - count in crashed for number in numbers)
        )
        concurrency = next(fitting, 0) if crashed else 0
    client = {number: number % concurrency for number in numbers} if concurrency else {}
    return [client.get(each, each) if isinstance(each, int) else each for each in processes]


class LoneFailures:
    """Drops the waits that have only such errors. It shortens none, because they may be a part of it."""

    def __init__(self, timings: Timings, sources: Sources) -> None:
        self._timings = timings
        self._sources = [*map(sources.__getitem__, timings.positions)]
        self._is_ok = timings.has(Outcome.OK)
        self._ok_calls = [*compress(timings.calls, self._is_ok)]
        self._ok_returns = [*compress(timings.returns, self._is_ok)]
        self._places = defaultdict[Hashable, list[int]](list)
        for place, source in enumerate(self._sources):
            self._places[source].append(place)
        self._streaks: dict[int, tuple[float, float]] = {}

    def without(self, waits: Sequence[Wait], threshold: float) -> Iterator[tuple[Wait, float]]:
        """Yield the waits that are outages, from their first failed or slow request.

        Each comes with the last time at which a request was known to be unserved.
        """
        calls, returns, is_ok = self._timings.calls, self._timings.returns, self._is_ok
        waiting: list[int] = []
        seen = 0
        for wait in waits:
            called = bisect_right(calls, wait.end)
            later = zip(range(seen, called), returns[seen:called], strict=True)
            waiting += [place for place, end in later if end >= wait.start]
            waiting = [place for place in waiting if self._is_waiting(place, wait.start)]
            seen = called
            troubled = [p for p in waiting if not is_ok[p] or returns[p] - calls[p] > threshold]
            ending = [p for p in waiting if is_ok[p] and returns[p] == wait.end]
            if not self._is_outage(troubled, ending, wait):
                continue
            start = max(wait.start, calls[troubled[0]])
            if wait.end - start > threshold:
                yield wait._replace(start=start), min(wait.end, max(returns[p] for p in troubled))

    def _is_waiting(self, place: int, time: float) -> bool:
        """A request without a response is given up once it is alone, or they would pile up."""
        end = self._timings.returns[place]
        if end == inf:
            return not self._is_alone(place, time)
        return end > time or self._timings.calls[place] >= time

    def _is_outage(self, troubled: Sequence[int], ending: Sequence[int], wait: Wait) -> bool:
        """Return whether a failed or slow request shows more than the trouble of its node."""
        if len(troubled) == 1 and self._is_alone(troubled[0], inf):
            return False
        # Nodes fail and recover one after another, so in a real outage each may seem to be alone.
        # The errors of the node that ends the wait show that its success was overdue.
        overdue = [self._sources[place] for place in ending]
        return any(
            self._sources[place] in overdue or not self._is_alone(place, wait.start)
            for place in troubled
        )

    def _is_alone(self, place: int, until: float) -> bool:
        """Return whether, by `until`, another request was served while this one's node was not."""
        start, end = self._streak(place)
        served = self._earliest_return(start)
        return served < end and served <= until

    def _earliest_return(self, start: float) -> float:
        """Return when the first request succeeded that was called after `start`.

        This looks only at requests that are in flight together, so it does not grow with the history.
        """
        calls, earliest = self._ok_calls, inf
        for number in range(bisect_right(calls, start), len(calls)):
            if calls[number] >= earliest:
                break
            earliest = min(earliest, self._ok_returns[number])
        return earliest

    def _streak(self, place: int) -> tuple[float, float]:
        """Return the period of a success, or that of all the consecutive failures of a node."""
        calls, returns = self._timings.calls, self._timings.returns
        if self._is_ok[place]:
            return calls[place], returns[place]
        if place not in self._streaks:
            places = self._places[self._sources[place]]
            first = last = bisect_left(places, place)
            while first and not self._is_ok[places[first - 1]]:
                first -= 1
            while last + 1 < len(places) and not self._is_ok[places[last + 1]]:
                last += 1
            streak = places[first : last + 1]
            period = calls[streak[0]], max(map(returns.__getitem__, streak))
            self._streaks.update(dict.fromkeys(streak, period))
        return self._streaks[place]
