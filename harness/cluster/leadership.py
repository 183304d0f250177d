"""Wait until other nodes have taken over the lead."""

from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from typing import Final, Protocol

import trio

from gong.harness.cluster.network.traffic import taps_of
from gong.harness.cluster.polling import polling
from gong.harness.waiting import note_disturbance

_SILENCE_S: Final = 0.3
"""Heartbeats are usually more frequent than this, and a round of an election is usually shorter."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Leadership:
    """A snapshot of what some nodes lead."""

    ballot: str = ""
    """The ballot under which they lead, if the system has ballots."""
    details: Mapping[str, object] = field(default_factory=dict)
    """The fields that describe this leadership in annotations."""
    wait_successors: Callable[[], Awaitable[None]]
    """Waits until other nodes have taken over. The caller sets the deadline."""


class _Cluster(Protocol):
    @property
    def network(self) -> object: ...

    def log_of(self, node: int) -> Path: ...

    async def leaders(self) -> list[int]: ...


async def wait_leaders(
    cluster: _Cluster, accept: Callable[[list[int]], object], *, pause_s: float = 0.02
) -> list[int]:
    """Return the nodes that claim to lead, as soon as `accept` returns true for them.

    gong asks at once, and again after each sign of an election, but at most every `pause_s`.
    """
    leaders: list[int] = []
    with (
        polling(cluster.log_of(1).parent, pause_s, share=min(pause_s, 0.02)) as pauses,
        _noting_new_traffic(cluster.network, lambda: leaders),
    ):
        while not accept(leaders := await cluster.leaders()):
            await pauses.pause()
    return leaders


@contextmanager
def _noting_new_traffic(network: object, leaders: Callable[[], list[int]]) -> Iterator[None]:
    """Count the first messages on a link that has been silent as signs, where gong sees them.

    The links of the known `leaders` do not count, because a successor talks to other nodes too.
    """
    bursts: dict[tuple[int, int, str], tuple[float, float]] = {}

    def tap(source: int, target: int, kind: str) -> None:
        now = trio.current_time()
        first, last = bursts.get((source, target, kind), (now, -inf))
        first = now if now - last > _SILENCE_S else first
        bursts[source, target, kind] = first, now
        if now - first < _SILENCE_S and {source, target}.isdisjoint(leaders()):
            note_disturbance()

    if (taps := taps_of(network)) is None:
        taps = []
    taps.append(tap)
    try:
        yield
    finally:
        taps.remove(tap)
