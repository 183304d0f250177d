"""Notice that a node has changed its role, and count the messages that it then receives.

gong recognizes no message and no log line. A Maelstrom node has changed its role when it sends a type
of message that it has not sent for several heartbeats. Any other server has done so when the
adapter's `leads` becomes true, or when it logs a line that it has not logged for a while.
"""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from math import inf
from typing import Final

import trio

from gong.harness.cluster.network.traffic import Tap, taps_of, traffic_of
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.moments.events import LEADER, LOG, SENT, Event

_POLL_S: Final = 0.01
_IDLE_POLL_S: Final = 0.25
"""A new leader announces itself, so gong seldom needs to ask while it sees no traffic."""
_PROMPT_POLLS_MAX: Final = 30
"""An election takes fewer messages than this. Further traffic has another cause, perhaps the polls."""
_BUSY_POLL_S: Final = 0.05
"""The pause before each later poll."""
_LOG_SILENCE_S: Final = 1.0
_MESSAGE_S: Final = 0.03
"""The time that stands for one message on a network whose traffic gong does not see."""
_MESSAGE_MAX_S: Final = 0.3
"""A node may receive nothing more, so the wait for each message is limited."""


class RoleChanges:
    """The changes of role during one fault."""

    def __init__(self, cluster: ClusterControl) -> None:
        self._cluster = cluster
        self._traffic, self._taps = traffic_of(cluster.network), taps_of(cluster.network)
        self._logged_at: dict[tuple[int, str], float] = {}

    async def wait(self, ignored: Collection[int], *, only_leaders: bool) -> Event:
        """Return the next change of role of a node that is not among the `ignored`.

        If gong cannot tell which node leads, `only_leaders` has no effect.
        """
        only_leaders &= self._cluster.has_leaders
        if self._traffic is not None:
            return await self._wait_type(ignored, only_leaders=only_leaders)
        if only_leaders:
            return await self._wait_leader(ignored)
        return await self._cluster.events.wait(
            lambda event: self._is_new_line(event) and event.node not in ignored, (LOG,)
        )

    async def wait_messages(self, node: int, count: int, ignored: Collection[int]) -> None:
        """Return while the `count`th message from the other nodes is on its way to `node`."""
        if self._taps is None or not count:
            await trio.sleep(count * _MESSAGE_S)
            return

        def tap(source: int, target: int, _: str) -> None:
            nonlocal count
            count -= target == node and source not in ignored
            if count <= 0:
                waiting.cancel()

        with trio.move_on_after(count * _MESSAGE_MAX_S) as waiting, self._tapping(tap):
            await trio.sleep(inf)

    async def _wait_type(self, ignored: Collection[int], *, only_leaders: bool) -> Event:
        traffic, found = self._traffic, list[Event]()
        assert traffic is not None

        def tap(source: int, _: int, kind: str) -> None:
            is_wanted = kind == traffic.leader_type or not only_leaders
            if is_wanted and source not in ignored and traffic.is_new(source, kind):
                is_leader = kind == traffic.leader_type
                found.append(Event(LEADER, source) if is_leader else Event(SENT, source, kind))
                waiting.cancel()

        with trio.CancelScope() as waiting, self._tapping(tap):
            await trio.sleep(inf)
        return found[0]

    async def _wait_leader(self, ignored: Collection[int]) -> Event:
        cluster, has_traffic = self._cluster, trio.Event()
        known, polls = await cluster.leaders(), 0

        def tap(source: int, *_: object) -> None:
            if source not in ignored and source not in known:
                has_traffic.set()

        with self._tapping(tap):
            while True:
                polls += 1
                if polls > _PROMPT_POLLS_MAX and self._taps is not None:
                    await trio.sleep(_BUSY_POLL_S)
                with trio.move_on_after(_POLL_S if self._taps is None else _IDLE_POLL_S):
                    await has_traffic.wait()
                has_traffic, leaders = trio.Event(), await cluster.leaders()
                for node in leaders:
                    if node not in known and cluster.host_of(node) not in ignored:
                        return Event(LEADER, cluster.host_of(node))
                known = leaders

    def _is_new_line(self, event: Event) -> bool:
        key, now = (event.node, event.signature), trio.current_time()
        before, self._logged_at[key] = self._logged_at.get(key, -inf), now
        return now - before > _LOG_SILENCE_S

    @contextmanager
    def _tapping(self, tap: Tap) -> Iterator[None]:
        taps = [] if self._taps is None else self._taps
        taps.append(tap)
        try:
            yield
        finally:
            taps.remove(tap)
