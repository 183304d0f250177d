"""`cluster.events`, with which a fault looks at events by itself."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager
from math import inf

from gong.harness.cluster.leadership import wait_leaders
from gong.harness.cluster.network.traffic import Held, traffic_of
from gong.harness.faults.interface import Target
from gong.harness.faults.moments.files import learn_crash_points
from gong.harness.faults.moments.logs import new_lines
from gong.harness.faults.moments.messages import take_large
from gong.harness.faults.moments.sources import watching
from gong.harness.faults.moments.watch import FILE, LEADER, LOG, RECEIVED, SENT, Event
from gong.harness.faults.plan import Moment, Source


class Events:
    """The events of a cluster. gong looks for them only while a fault waits."""

    def __init__(self, target: Target) -> None:
        self._target, self._cluster = target, target.cluster

    async def wait(
        self,
        accept: Callable[[Event], object],
        sources: Collection[Source] = (LOG, LEADER, SENT, RECEIVED),
    ) -> Event:
        """Return the next event of a running node for which `accept` returns true."""
        first, *also = sources
        async with watching(
            self._target, Moment(first), delay_s=lambda each: 0 if accept(each) else inf, also=also
        ) as watch:
            event = await watch.wait()
        assert event is not None
        return event

    async def wait_leaders(self, accept: Callable[[list[int]], object]) -> list[int]:
        """Return the nodes that claim to lead, as soon as `accept` returns true for them."""
        return await wait_leaders(self._cluster, accept)

    async def learn_crash_points(self) -> None:
        """Update `stats.crash_points` from the disks."""
        await learn_crash_points(self._target)

    def holding(self, kind: str) -> AbstractContextManager[Held]:
        """Hold back the messages of this type between nodes until the block ends."""
        if (traffic := traffic_of(self._cluster.network)) is None:
            raise TypeError("to hold messages back, the fault must have `needs = (Need.MESSAGES,)`")
        return traffic.holding(kind)

    @property
    def common_response(self) -> str | None:
        """The type of the responses that Maelstrom nodes have sent each other most, if any."""
        traffic = traffic_of(self._cluster.network)
        return traffic.responses.most_common(1)[0][0] if traffic and traffic.responses else None

    def learn(self) -> Counter[str]:
        """Add the log lines and typed messages since the last call to the statistics, and return them."""
        coverage = self._target.fault_stats.events
        new = Counter(event.signature for event in new_lines(self._target, coverage.log_offsets))
        if any(map(self._cluster.leads, self._cluster.nodes)):
            coverage.seen[LEADER] = 1
        if traffic := traffic_of(self._cluster.network):
            new += self._increase(SENT, traffic.sent)
        return coverage.add(new)

    def learn_sizes(self) -> Counter[str]:
        """Do the same for the large messages on slow links."""
        return self._target.fault_stats.events.add(take_large(self._target))

    async def learn_files(self) -> Counter[str]:
        """Do the same for the file operations on gong's disks."""
        await self.learn_crash_points()
        stats = self._target.fault_stats
        return stats.events.add(self._increase(FILE, stats.crash_points.seen))

    def _increase(self, source: Source, totals: Mapping[str, int]) -> Counter[str]:
        counts = Counter({f"{source}:{point}": total for point, total in totals.items()})
        return counts - self._target.fault_stats.events.seen
