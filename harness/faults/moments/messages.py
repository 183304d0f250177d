"""The first messages after a change in the cluster, and large messages, as a source of events.

gong cannot read a server's protocol. But the first messages of a node that has returned are those of
its catch-up, and the first between the followers of a lost leader are those of an election. Their
positions therefore name the same steps of the protocol in most runs. Likewise, a message
that is much larger than the others belongs to a catch-up or to the transfer of a snapshot.

Each tapped message wakes this process, so only a storm numbers messages, and only until a series ends.
The proxies count the sizes, and report only the messages of a size for which a step waits.
"""

from collections import Counter
from collections.abc import Callable, Container, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import Final

import trio

from gong.harness.cluster.network.sizes import sizes_of
from gong.harness.cluster.network.traffic import Tap
from gong.harness.faults.coverage.events import EventCoverage
from gong.harness.faults.interface import Target
from gong.harness.faults.moments.traffic import added
from gong.harness.faults.moments.watch import MESSAGE, OR_MORE, RETURNING, Event, Watch

_POSITIONS: Final = (1, 2, 3, 5)
"""A search has time for few kinds of event, and the later messages of a series resemble each other."""
_TO, _FROM, _ELECTION = f"to {RETURNING}", f"from {RETURNING}", "after the loss of the leader"
_SIZES: Final = {"256 B": 256, "2 KiB": 2048, "16 KiB": 16_384}
"""Each class begins just above a length of a storm's values, so its messages mostly carry several.
It includes the larger classes, because a transfer may be longer when its cause is repeated."""


async def watch_opaque_messages(watch: Watch, *, task_status: trio.TaskStatus[None]) -> None:
    """Offer the large and the numbered messages that the moment names, while they are in flight.

    A large message is an event of its receiver. The moment's `skip` counts only such messages.
    """
    run, sizes = watch.run, sizes_of(watch.run.cluster.network)

    def offer_numbered(node: int, peer: int, text: str) -> None:
        watch.offer(Event(MESSAGE, node, text, peer=peer))

    def offer_large(point: str, source: int, target: int) -> None:
        returning = _still_returning(run.fault_stats.events)
        if point.partition(OR_MORE)[2] in _directions(source, target, _leaders(run), returning):
            watch.offer(Event(MESSAGE, target, point, peer=source))

    with ExitStack() as listening:
        points = watch.moment.points_of(MESSAGE)
        large = {p: _SIZES[size] for p in points if (size := p.partition(OR_MORE)[0]) in _SIZES}
        for point, bytes_min in large.items():
            if sizes:
                listening.enter_context(sizes.listening(bytes_min, partial(offer_large, point)))
        if not points or large.keys() != {*points}:
            listening.enter_context(added(offer_numbered, run.fault_stats.events.listeners))
        task_status.started()
        await trio.sleep_forever()


def take_large(run: Target) -> Counter[str]:
    """Return the signatures of the large messages since the last call.

    The counts have no times, so a node counts as the leader if it leads now or did at the last call.
    """
    events, found = run.fault_stats.events, Counter[str]()
    if (sizes := sizes_of(run.cluster.network)) is None:
        return found
    earlier, events.leaders = events.leaders, _leaders(run)
    for (source, target, size), count in sizes.take().items():
        for direction in _directions(source, target, earlier | events.leaders, events.returning):
            found.update(dict.fromkeys(_large_signatures(direction, size), count))
    events.returning = _still_returning(events)
    return found


def _large_signatures(direction: str, size: float = inf) -> list[str]:
    classes = (name for name, bytes_min in _SIZES.items() if size >= bytes_min)
    return [f"{MESSAGE}:{name}{OR_MORE}{direction}" for name in classes]


def _leaders(run: Target) -> set[int]:
    """With shards, a host counts as a leader if it leads any of them."""
    return {run.host_of(node) for node in run.cluster.nodes if run.cluster.leads(node)}


def _still_returning(events: EventCoverage) -> dict[int, float]:
    return {node: end for node, end in events.returning.items() if end > trio.current_time()}


def _directions(
    source: int, target: int, leaders: Container[int], returning: Container[int]
) -> Iterator[str]:
    if source in leaders:
        yield "from the leader"
    else:
        yield "to the leader" if target in leaders else "between followers"
    if target in returning:
        yield _TO


@dataclass(slots=True)
class _Series:
    counts: dict[str, int]
    """The messages so far, by the ending of their names."""
    scope: trio.CancelScope = field(default_factory=trio.CancelScope)


class Numbering:
    """Numbers the messages that follow the changes of one trial."""

    def __init__(
        self,
        taps: list[Tap] | None,
        coverage: EventCoverage,
        nursery: trio.Nursery,
        arrives: Callable[[int, int], bool],
    ) -> None:
        """`arrives` says whether a node's messages reach another. Without `taps`, there are no events."""
        self._taps, self._coverage, self._nursery, self._arrives = taps, coverage, nursery, arrives
        self._series: dict[int, _Series] = {}
        """The series of each node. The next change of that node ends it."""

    def note_return(self, node: int, within_s: float) -> None:
        """Number the messages of a node that has been restarted, resumed or reconnected."""
        self._coverage.returning[node] = trio.current_time() + within_s
        self._begin(node, _Series({_TO: 0, _FROM: 0}), within_s)

    def note_loss(self, leader: int, within_s: float) -> None:
        """Number the messages between the other nodes."""
        self._begin(leader, _Series({_ELECTION: 0}), within_s)

    def note_absence(self, node: int) -> None:
        """End the series of a node."""
        if series := self._series.pop(node, None):
            series.scope.cancel()

    def expected(self) -> list[str]:
        """Return the signatures of the numbered messages that are yet to come."""
        return [*dict.fromkeys(self._expected())]

    def large(self) -> list[str]:
        """Return the signatures of the large messages that a node which is far behind may get."""
        coverage, signatures = self._coverage, _large_signatures(_TO)
        return [s for s in signatures if coverage.seen[s] or coverage.tries(s)] or signatures[:1]

    def _expected(self) -> Iterator[str]:
        for series in self._series.values():
            for name, count in series.counts.items():
                yield from (f"{MESSAGE}:{each} {name}" for each in _POSITIONS if each > count)

    def _begin(self, node: int, series: _Series, within_s: float) -> None:
        self.note_absence(node)
        if self._taps is not None:
            series.scope.relative_deadline = within_s
            self._series[node] = series
            self._nursery.start_soon(self._follow, node, series, self._taps)

    async def _follow(self, node: int, series: _Series, taps: list[Tap]) -> None:
        def tap(source: int, target: int, _: str) -> None:
            name = _TO if target == node else _FROM if source == node else _ELECTION
            if name not in series.counts or not self._arrives(source, target):
                return
            series.counts[name] += 1
            if series.counts[name] in _POSITIONS:
                ends = (target, source) if name == _TO else (source, target)
                self._announce(*ends, f"{series.counts[name]} {name}")
            if min(series.counts.values()) >= _POSITIONS[-1]:
                series.scope.cancel()

        with series.scope, added(tap, taps):
            await trio.sleep_forever()
        if self._series.get(node) is series:
            del self._series[node]

    def _announce(self, node: int, peer: int, text: str) -> None:
        self._coverage.seen[f"{MESSAGE}:{text}"] += 1
        for listener in self._coverage.listeners:
            listener(node, peer, text)
