"""Tell an outage from the errors of one node while the others serve.

If requests are rare, the pause between two successes can be longer than an outage needs to be. An
error in that pause then looks like an outage, although it only comes from a node that is down. Such a
request is set aside if another request began and succeeded while it waited, or between two failures of
its node. In a history that names no nodes, each client stands for its node, as it does in Jepsen.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import accumulate, compress
from math import inf

from gong.history import Outcome
from gong.history.analysis import Timings, Wait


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
    """Shortens or drops the waits of some operations."""

    def __init__(
        self,
        timings: Timings,
        nodes: Sequence[Hashable],
        clients: Sequence[Hashable] | Mapping[int, Hashable],
    ) -> None:
        """`nodes` and `clients` are indexed by the operations' positions in the history."""
        self._timings, self._clients = timings, [*map(clients.__getitem__, timings.positions)]
        named = zip(map(nodes.__getitem__, timings.positions), self._clients, strict=True)
        self._sources = [client if node is None else node for node, client in named]
        self._is_ok = is_ok = timings.has(Outcome.OK)
        self._ok_calls = [*compress(timings.calls, is_ok)]
        returns = [*compress(timings.returns, is_ok)]
        self._earliest_return = [*accumulate(reversed(returns), min, initial=inf)][::-1]
        """For each success, the earliest return of it and of all that were called later."""
        self._places = defaultdict[Hashable, list[int]](list)
        for place, source in enumerate(self._sources):
            self._places[source].append(place)
        self._streaks: dict[int, tuple[float, float]] = {}

    def without(self, waits: Sequence[Wait], threshold: float) -> Iterator[Wait]:
        """Yield the waits that remain longer than `threshold`, from their first request that counts."""
        calls, returns = self._timings.calls, self._timings.returns
        waiting: list[int] = []
        seen = 0
        for wait in waits:
            called = bisect_right(calls, wait.end)
            later = zip(range(seen, called), returns[seen:called], strict=True)
            waiting = [place for place in waiting if returns[place] > wait.start]
            waiting += [place for place, end in later if end >= wait.start]
            seen = called
            last = next((p for p in waiting if self._is_ok[p] and returns[p] == wait.end), None)
            troubled = [
                p for p in waiting if not self._is_ok[p] or returns[p] - calls[p] > threshold
            ]
            counting = (
                place
                for place in troubled
                if not self._is_alone(place, inf)
                or (len(troubled) > 1 and last is not None and self._shares(place, last, wait))
            )
            first = next(counting, None)
            if (
                first is not None
                and wait.end - (start := max(wait.start, calls[first])) > threshold
            ):
                yield wait._replace(start=start)

    def _shares(self, place: int, last: int, wait: Wait) -> bool:
        """Return whether a request shows that the success which ended a wait was overdue.

        Nodes fail and recover one after another, so in a real outage each may seem to be alone.
        """
        if self._sources[place] == self._sources[last]:
            return True
        return self._clients[place] == self._clients[last] and not self._is_alone(place, wait.start)

    def _is_alone(self, place: int, until: float) -> bool:
        """Return whether, by `until`, another request was served while this one's node was not."""
        start, end = self._streak(place)
        served = self._earliest_return[bisect_right(self._ok_calls, start)]
        return served < min(end, until)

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
