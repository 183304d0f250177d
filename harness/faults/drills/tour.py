"""Read the state of each replica before a restart or a later write repairs it.

In many systems a replica shows its state only while it leads. A tour therefore hands the lead from
node to node. The next majority consists of the nodes that have missed the last write, and of one node
that has it. Only that node can win the election:

    n1 leads    n1 n2 | n3
    n2 leads    n1 | n2 n3
    n3 leads    n2 | n3 n1

No node restarts, and each hand-over also tests that a node catches up.
"""

from collections.abc import Collection, Iterator, Sequence
from random import Random
from typing import Any, Final

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.ledger import Ledger
from gong.harness.faults.plan import Step

HAND_OVER: Final = "hand-over"


class Tour:
    """The visits of one trial. Its drill cuts the links, because it knows which others are cut."""

    def __init__(self, cluster: ClusterControl, ledger: Ledger) -> None:
        self._cluster, self._ledger = cluster, ledger
        self.visited: list[int] = []
        """The nodes that have been read while they led, as far as gong can tell."""
        self._is_stuck = False

    @property
    def is_complete(self) -> bool:
        """Whether each of several nodes has been read."""
        return len({*self.visited}) == len(self._cluster.nodes) > 1

    def steps(self, **options: object) -> Iterator[Step]:
        """Propose hand-overs until each node has led. An election may have another winner once."""
        for _ in range(len(self._cluster.nodes) + 1):
            if self._is_stuck or self.is_complete:
                break
            yield Step(kind=HAND_OVER, options=options, stays=True)

    def next_majority(self, behind: Collection[int], random: Random) -> list[int] | None:
        """Return the nodes to keep together, with the next leader first.

        The nodes that are `behind` have missed the last write. None means that the system cannot do
        without the rest, which ends the tour.
        """
        cluster = self._cluster
        nodes = random.sample(cluster.nodes, len(cluster.nodes))
        current = [node for node in nodes if node not in behind]
        # A leader that has not been visited stays in office, which saves an election.
        current.sort(key=lambda node: (node in self.visited, not cluster.leads(node)))
        others = sorted(current[1:], key=lambda node: (cluster.leads(node), node in self.visited))
        ordered = [*current[:1], *(node for node in nodes if node in behind), *others]
        size = len(nodes) // 2 + 1
        self._is_stuck = len(nodes) == size or not self._ledger.hold.can_do_without(ordered[size:])
        return None if self._is_stuck else ordered[:size]

    async def visit(
        self,
        majority: Sequence[int],
        random: Random,
        *,
        witness: int | None = None,
        keys: Sequence[Any] | None = None,
    ) -> int | None:
        """Read through the leader of these connected nodes, and ask for a write.

        The `witness` is read instead if it serves reads. The `keys` are by default those that the trial
        has written. Return the node that was read, or None if none has served.
        """
        cluster, ledger = self._cluster, self._ledger
        order = sorted(majority, key=lambda node: node != witness)
        # Reads come first, because a write may replace the evidence.
        reader = await ledger.find_server(order, random, is_read=True)
        leader = await self._leader_among(majority) if reader else None
        # A client that follows redirects may have been served by the old leader.
        is_early = reader is not None and leader is None and cluster.has_leaders
        if is_early:
            await ledger.find_server(order, random, is_read=False)
            leader = await self._leader_among(majority)
        if reader is None:
            self._is_stuck = True
            return None
        if reader != witness:
            reader = leader or reader
        await ledger.read_keys(reader, ledger.written if keys is None else keys, random)
        await ledger.observe_by_cas(reader, random)
        self.visited.append(leader or order[0])
        if not is_early:
            order.sort(key=lambda node: node != (leader or reader))
            self._is_stuck |= await ledger.find_server(order, random, is_read=False) is None
        return reader

    async def read_in_place(self, node: int, random: Random) -> None:
        """Read the trial's keys through a node if it serves reads, whether or not it leads."""
        if await self._ledger.read_from_load(node):
            await self._ledger.read_keys(node, self._ledger.written, random)

    async def _leader_among(self, majority: Sequence[int]) -> int | None:
        """If there are shards, several nodes may lead. The first of them is returned."""
        cluster = self._cluster
        leaders = [*map(cluster.host_of, await cluster.leaders())] if cluster.has_leaders else []
        return next((node for node in majority if node in leaders), None)
