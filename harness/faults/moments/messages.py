"""The first messages after a change in the cluster, as a source of events.

gong cannot read a server's protocol. But the first messages of a node that has returned are those of
its catch-up, and the first between the followers of a lost leader are those of an election. Their
positions therefore name the same steps of the protocol in most runs.

Each tapped message wakes this process, so only a storm numbers messages, and only until a series ends.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Final

import trio

from gong.harness.cluster.network.traffic import Tap
from gong.harness.faults.coverage.events import EventCoverage
from gong.harness.faults.moments.traffic import added
from gong.harness.faults.moments.watch import MESSAGE, RETURNING, Event, Watch

_POSITIONS: Final = (1, 2, 3, 5)
"""A search has time for few kinds of event, and the later messages of a series resemble each other."""
_TO, _FROM, _ELECTION = f"to {RETURNING}", f"from {RETURNING}", "after the loss of the leader"


async def watch_numbered(watch: Watch, *, task_status: trio.TaskStatus[None]) -> None:
    """Offer each message that has one of the positions, while it is on its way."""

    def listen(node: int, peer: int, text: str) -> None:
        watch.offer(Event(MESSAGE, node, text, peer=peer))

    with added(listen, watch.run.fault_stats.events.listeners):
        task_status.started()
        await trio.sleep_forever()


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
        self._begin(node, _Series({_TO: 0, _FROM: 0}), within_s)

    def note_loss(self, leader: int, within_s: float) -> None:
        """Number the messages between the other nodes."""
        self._begin(leader, _Series({_ELECTION: 0}), within_s)

    def note_absence(self, node: int) -> None:
        """End the series of a node."""
        if series := self._series.pop(node, None):
            series.scope.cancel()

    def expected(self) -> list[str]:
        """Return the signatures of the events that are yet to come."""
        return [*dict.fromkeys(self._expected())]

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
