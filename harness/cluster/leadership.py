"""Wait until other nodes have taken over the lead."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from typing import Final, Protocol, runtime_checkable

import trio

from gong.harness.cluster.network.traffic import taps_of
from gong.harness.cluster.polling import QUIET_S, polling
from gong.harness.concurrency.waiting import disturbances, move_on_when, note_disturbance
from gong.harness.files.watching import watching_files

_SILENCE_S: Final = 0.3
"""Heartbeats are usually more frequent than this, and a round of an election is usually shorter."""
_PAUSES_MAX: Final = 10
_LOG_QUIET_S: Final = 1.0
"""After this long, gong asks without a sign. `leads` may read a file that gong does not watch."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Leadership:
    """A snapshot of what some nodes lead."""

    ballot: str = ""
    """The ballot under which they lead, if the system has ballots."""
    shards: Sequence[str] = ()
    """The shards that they lead, if the system has several."""
    details: Mapping[str, object] = field(default_factory=dict)
    """The fields that describe this leadership in annotations."""
    has_successors: Callable[[], bool]
    """Returns whether gong has seen other nodes take over."""
    wait_successors: Callable[[], Awaitable[None]]
    """Waits until other nodes have taken over. The caller sets the deadline."""


class _Cluster(Protocol):
    @property
    def network(self) -> object: ...

    def log_of(self, node: int) -> Path: ...

    async def leaders(self) -> list[int]: ...


@runtime_checkable
class _AsksNodes(Protocol):
    """A cluster in which each node's answer costs a request."""

    @property
    def nodes(self) -> Sequence[int]: ...

    async def update_leaders(self, asked: Collection[int]) -> list[int]: ...


def reads_logs(cluster: object) -> bool:
    """Return whether a node's claim changes only with a log, or with what gong does to the node."""
    return getattr(cluster, "leads_by_log", False)


async def wait_leaders(
    cluster: _Cluster, accept: Callable[[list[int]], object], *, pause_s: float = 0.02
) -> list[int]:
    """Return the nodes that claim to lead, as soon as `accept` returns true for them.

    gong asks at once, and again after each sign of an election, but at most every `pause_s`.
    """
    if reads_logs(cluster):
        return await _wait_in_logs(cluster, accept, pause_s)
    if (taps := taps_of(cluster.network)) is None:
        taps = []
    election = _Election(cluster)
    taps.append(election.note_message)
    try:
        with polling(cluster.log_of(1).parent, pause_s, share=min(pause_s, 0.02)) as pauses:
            while not accept(leaders := await election.ask()):
                await pauses.pause()
        return leaders
    finally:
        taps.remove(election.note_message)


async def _wait_in_logs(
    cluster: _Cluster, accept: Callable[[list[int]], object], pause_s: float
) -> list[int]:
    """Ask only after a change, because here no sign precedes it, and messages are no sign."""

    def is_disturbed() -> bool:
        return disturbances() != seen

    with watching_files(cluster.log_of(1).parent) as logs:
        seen, began = disturbances(), trio.current_time()
        while not accept(leaders := await cluster.leaders()):
            # Some servers log all the time, and a long election needs no exact time.
            await trio.sleep(pause_s * max(1, min(trio.current_time() - began, _PAUSES_MAX)))
            with move_on_when(is_disturbed) as quiet:
                quiet.relative_deadline = _LOG_QUIET_S
                await logs.wait()
            seen = disturbances()
        return leaders


class _Election:
    """Follows which nodes have shown a sign of an election, so that mostly those are asked."""

    def __init__(self, cluster: _Cluster) -> None:
        self._cluster = cluster
        self._asks_nodes = cluster if isinstance(cluster, _AsksNodes) else None
        self._leaders: list[int] = []
        self._bursts: dict[tuple[int, int, str], tuple[float, float]] = {}
        """The times of the first and the latest message since each link was last silent."""
        self._log_sizes: dict[int, int] = {}
        self._active: set[int] = set()
        """The nodes that have shown a sign since the last question."""
        self._earlier: set[int] = set()
        """The nodes that did so before. They are asked again, because a sign may precede its change."""
        self._disturbances, self._asked_all_at = disturbances(), -inf

    def note_message(self, source: int, target: int, kind: str) -> None:
        """Count the first messages after a silence as signs, except on a known leader's links."""
        now = trio.current_time()
        first, last = self._bursts.get((source, target, kind), (now, -inf))
        first = now if now - last > _SILENCE_S else first
        self._bursts[source, target, kind] = first, now
        if now - first < _SILENCE_S and {source, target}.isdisjoint(self._leaders):
            self._active.add(source)
            self._disturbances += 1  # unlike other disturbances, this concerns only one node
            note_disturbance()

    async def ask(self) -> list[int]:
        if (cluster := self._asks_nodes) is None:
            self._leaders = await self._cluster.leaders()
        else:
            self._leaders = await cluster.update_leaders(self._worth_asking(cluster.nodes))
        return self._leaders

    def _worth_asking(self, nodes: Sequence[int]) -> Collection[int]:
        active, self._active = self._active, set()
        for node in nodes:
            with suppress(FileNotFoundError):  # gong has no log of a server that it does not start
                size = self._cluster.log_of(node).stat().st_size
                if size != self._log_sizes.get(node):
                    self._log_sizes[node] = size
                    active.add(node)
        if self._disturbances != disturbances():
            self._disturbances, active = disturbances(), {*nodes}
        asked, self._earlier = active | self._earlier, active or self._earlier
        if 0 < len(asked) < len(nodes) and trio.current_time() < self._asked_all_at + QUIET_S:
            return asked
        self._asked_all_at = trio.current_time()
        return nodes
