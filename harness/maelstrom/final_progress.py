"""The end of a varied lin-kv test, in which every connected majority must make progress.

The faults of the load prove nothing about progress. They overlap, they cut links in one direction,
and their delays may exceed a node's timeouts. This phase therefore has its own conditions, under
which every correct consensus protocol is live: all links but those of a minority work in both
directions, messages take about a millisecond, and the nodes get a long time.

Each majority also reads every key, because a replica that has diverged may show it only as a leader.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import count, cycle
from typing import Any, Final

import trio

from gong.harness.cluster.network.partitions import apart
from gong.harness.faults.actions.partition_steps import partition_step
from gong.harness.faults.control import ClusterControl
from gong.harness.maelstrom.clients import Client
from gong.harness.run.observations import Progress
from gong.harness.workloads import Request
from gong.history import Ok

_BOUND_S: Final = 60.0
"""More than ten elections of a node with a timeout of several seconds."""
_REPAIR_S: Final = 0.5
"""The additional time for each entry of the log. Some leaders repair one entry per heartbeat."""
_BOUND_MAX_S: Final = 600.0
_PAUSES_S: Final = (0.1, 2.0)
"""The shortest and the longest pause between two writes."""
_READING_S: Final = 2.0
_SPARE_KEY: Final = "k1000000000"
"""The writes must not repair a key of the load."""
_FAILOVERS: Final = 2


def bound_for(load: Progress) -> float:
    """Return the seconds within which a majority must serve after this load."""
    entries = load.ok + load.unknown if load.ok else 0  # faults start only after a success
    return min(_BOUND_MAX_S, round(_BOUND_S + _REPAIR_S * entries))


class FinalProgress:
    """Writes and reads through the whole cluster, and then through majorities without the leader."""

    def __init__(
        self,
        cluster: ClusterControl,
        client_of: Callable[[int], Client],
        keys: Sequence[Any],
        bound_s: float,
    ) -> None:
        """`client_of` returns a new client of a node."""
        self._cluster, self._client_of, self._keys = cluster, client_of, keys
        self._bound_s = bound_s
        self._values = count()

    async def require(self, *, may_partition: bool) -> str | None:
        """Return a description of the first majority that serves no write, if there is one."""
        cluster, nodes = self._cluster, self._cluster.nodes
        if (leader := await self._serve(nodes)) is None:
            return self._stall("every node was up and connected")
        former: list[int] = []
        try:
            for _ in range(_FAILOVERS if may_partition and len(nodes) > 2 else 0):
                former.insert(0, leader)
                minority = [*dict.fromkeys([*former, *nodes])][: (len(nodes) - 1) // 2]
                majority = [node for node in nodes if node not in minority]
                shape = "one" if len(minority) == 1 else "half"
                await partition_step(cluster, shape, minority, apart(minority, majority))
                if (leader := await self._serve(majority)) is None:
                    names = ", ".join(map(cluster.name_of, majority))
                    return self._stall(f"{names} were up and connected, and are a majority")
        finally:
            await cluster.restore()
        return None

    def _stall(self, condition: str) -> str:
        return f"no write succeeded for {self._bound_s:g} s after the load, although {condition}"

    async def _serve(self, nodes: Sequence[int]) -> int | None:
        """Wait for a write, and read the keys. Return the node that leads or else has served."""
        if (served := await self._write(nodes)) is None:
            return None
        leader = next((node for node in await self._cluster.leaders() if node in nodes), served)
        with trio.move_on_after(_READING_S):
            async with trio.open_nursery() as reading:
                for key in self._keys:
                    reading.start_soon(self._client_of(leader).perform, Request("read", key))
        return leader

    async def _write(self, nodes: Sequence[int]) -> int | None:
        """Write to the nodes in turn until one responds, however late, and return that node."""
        served: list[int] = []

        async def write(node: int) -> None:
            request = Request("write", _SPARE_KEY, next(self._values))
            if isinstance(await self._client_of(node).perform(request, is_patient=True), Ok):
                served.append(node)
                writing.cancel_scope.cancel()

        with trio.move_on_after(self._bound_s):
            async with trio.open_nursery() as writing:
                for node, pause_s in zip(cycle(nodes), _pauses_s(), strict=False):
                    writing.start_soon(write, node)
                    await trio.sleep(pause_s)
        return served[0] if served else None


def _pauses_s() -> Iterator[float]:
    """The pauses grow, because each write lengthens the log that a leader may be repairing."""
    pause_s, longest_s = _PAUSES_S
    while True:
        yield pause_s
        pause_s = min(1.2 * pause_s, longest_s)
