"""Network faults: partitions, delays, resets, and packet loss, duplication and reordering."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import permutations
from random import Random
from typing import ClassVar, Final

import trio

from gong.harness.cluster.network.interface import CLIENTS, Ability, Network
from gong.harness.cluster.network.partitions import SHAPES, Cut
from gong.harness.faults.fault import Fault
from gong.harness.faults.interface import Target
from gong.harness.faults.plan import Aim
from gong.harness.faults.process import wait_in_flight

SLOW_S: Final = 0.15
"""Half the election timeout of gong's replicas, and about a third of etcd's. Messages still arrive,
but timeouts become likely."""
JITTER_S: Final = 0.1
LAG_MAX_S: Final = 3.0
_LAG_STEP_S: Final = 0.04
"""A lag grows in steps that are much shorter than any election timeout."""
SHARE: Final = 0.2
"""The share of packets that are lost, duplicated or reordered. TCP still works at this rate, at a
tenth of its speed."""


def reset_links(target: Target) -> None:
    """Restore all links, and then apply the effects that the active faults have on them."""
    network = target.cluster.network
    assert network is not None, "the system has no links"
    network.heal()
    for fault in target.active:
        if fault.set_links is not None:
            fault.set_links(network)


class Links(Fault):
    """The base class of network faults."""

    ability: ClassVar[Ability]
    """The ability that the network must have."""

    async def strike(self) -> None:
        """Inject the fault for its planned length."""
        await self._disturb(())

    async def _disturb(self, nodes: Sequence[int], *, causes_failover: bool = False) -> None:
        network = self._network
        before, details = network.hits, self._inject(network)
        fault = self._begin(nodes)
        fault.set_links, fault.causes_failover = self._set_links, causes_failover
        await self._target.cluster.settle()
        self._annotate_start(self.name, nodes, details)
        await self._hold()
        await self._target.cluster.settle()  # remote hosts report their hits only when asked
        self._target.fault_stats.count_effect(self.name, network.hits - before)
        await self.heal()

    async def heal(self) -> None:
        """Restore the links, except for the effects of other faults that are still active."""
        await trio.lowlevel.checkpoint()
        if self._fault is None:
            return
        self._fault.set_links = None
        reset_links(self._target)
        await self._target.cluster.settle()
        self._annotate_end(f"heal-{self.name}")
        self._end()

    @property
    def _network(self) -> Network:
        network = self._target.cluster.network
        assert network is not None, f"{self.name} needs a network"
        return network

    def _inject(self, network: Network) -> Mapping[str, object]:
        """Inject the fault, and return the details for its annotation."""
        raise NotImplementedError

    def _set_links(self, network: Network) -> None:
        self._inject(network)

    def _pairs(self) -> Iterable[tuple[int, int]]:
        """Return all directed links between nodes."""
        return permutations(self._target.hosts, 2)


class _Partition(Links):
    ability = Ability.CUT
    shapes: ClassVar[tuple[str, ...]]

    async def strike(self) -> None:
        """Cut the links of one shape for the planned length."""
        target = self._target
        self._shape = target.random.choice(self.shapes)
        if self._aim is not None:
            chosen = [target.host_of(node) for node in await self._choose()]
            if not chosen:
                return
            self._cuts = _context(self._shape, chosen[0], target.hosts, target.random)
        else:
            nodes = target.hosts
            if self._shape == "clients":
                # Clients may send everything to a leader, and not notice another node's absence.
                nodes = [node for node in nodes if target.cluster.leads(node)] or nodes
            self._cuts = SHAPES[self._shape](nodes, target.random)
        hit = _worst_hit(self._cuts)
        has_majority = self._shape in {"one", "half"} and 2 * len(hit) < len(target.hosts)
        await self._disturb(hit, causes_failover=has_majority)

    def _inject(self, network: Network) -> Mapping[str, object]:
        for source, end in self._cuts:
            network.cut(source, end)
        return describe_cuts(self._target, self._shape, self._cuts)


def describe_cuts(target: Target, shape: str, cuts: Iterable[Cut]) -> dict[str, object]:
    """Return the details for the annotation of a partition."""

    def name(end: int) -> object:
        return "clients" if end == CLIENTS else target.cluster.named(end).get("node", f"n{end}")

    return {"shape": shape, "cut": [f"{name(source)}→{name(end)}" for source, end in cuts]}


def partition(name: str, *shapes: str) -> type[_Partition]:
    """Return a nemesis class that partitions the network in one of these shapes."""
    return type("Partition", (_Partition,), {"name": name, "shapes": shapes})


class PartitionLeader(_Partition):
    """Isolates the leader from the other nodes. Clients can still reach it."""

    name = "partition-leader"
    shapes: ClassVar[tuple[str, ...]] = ("one",)
    default_aim: ClassVar[Aim] = "leader"


def _context(shape: str, node: int, nodes: Sequence[int], random: Random) -> list[Cut]:
    """Return the cuts of a shape in which `node` is among the nodes that are hit worst."""
    cuts = SHAPES[shape](nodes, random)
    hit = _worst_hit(cuts)
    swapped = {hit[0]: node, node: hit[0]} if hit else {}
    return sorted((swapped.get(source, source), swapped.get(end, end)) for source, end in cuts)


def _worst_hit(cuts: Sequence[Cut]) -> list[int]:
    """Return the nodes that lose the most links, such as the smaller side of a partition."""
    lost = Counter(end for cut in cuts for end in cut if end != CLIENTS)
    return sorted(node for node, links in lost.items() if links == max(lost.values()))


class Slow(Links):
    """Adds delay and jitter to all links between nodes."""

    name = "slow"
    ability = Ability.SLOW

    def _inject(self, network: Network) -> Mapping[str, object]:
        for source, end in self._pairs():
            network.slow(source, end, delay_s=SLOW_S, jitter_s=JITTER_S)
        return {"delay_ms": SLOW_S * 1000, "jitter_ms": JITTER_S * 1000}


class Lag(Links):
    """Delays what one node receives from the others, by a time that keeps growing.

    Heartbeats keep arriving, so the node starts no election, and the others serve at full speed.
    The node falls behind, and resends the requests whose responses are late.
    """

    name = "lag"
    ability = Ability.SLOW

    async def strike(self) -> None:
        """Let the target, by default a follower, fall behind for the planned length."""
        target = self._target
        if self._aim is None:
            shuffled = target.random.sample(target.hosts, len(target.hosts))
            self._nodes = [min(shuffled, key=target.cluster.leads)]  # the first follower
        else:
            self._nodes = [target.host_of(node) for node in await self._choose()]
        self._began = trio.current_time()
        if self._nodes:
            async with trio.open_nursery() as growing:
                growing.start_soon(self._grow)
                await self._disturb(self._nodes)
                growing.cancel_scope.cancel()

    async def _grow(self) -> None:
        while True:
            await trio.sleep(_LAG_STEP_S)
            if self._fault is not None and self._fault.set_links is not None:
                self._inject(self._network)

    def _inject(self, network: Network) -> Mapping[str, object]:
        delay_s = min(trio.current_time() - self._began, LAG_MAX_S)
        for source, end in self._pairs():
            if end in self._nodes:
                network.slow(source, end, delay_s=delay_s)
        return {}


class Break(Links):
    """Resets all open connections, including those of clients. New connections succeed."""

    name = "break"
    ability = Ability.BREAK

    async def strike(self) -> None:
        """Reset the connections while many operations are in flight, so that clients retry."""
        await wait_in_flight(self._target)
        await super().strike()

    def _inject(self, network: Network) -> Mapping[str, object]:
        for source, end in self._pairs():
            network.break_connections(source, end)
        for node in self._target.hosts:
            network.break_connections(CLIENTS, node)
        return {}

    def _set_links(self, network: Network) -> None:
        """Do nothing, because a reset leaves no lasting state in the links."""


class _Packets(Links):
    shares: ClassVar[dict[str, float]]

    def _inject(self, network: Network) -> Mapping[str, object]:
        for source, end in self._pairs():
            network.disturb(source, end, **self.shares)
        return dict(self.shares)


class Lose(_Packets):
    """Drops some packets."""

    name = "lose"
    ability = Ability.LOSE
    shares: ClassVar = {"lose": SHARE}


class Duplicate(_Packets):
    """Delivers some packets twice."""

    name = "duplicate"
    ability = Ability.DUPLICATE
    shares: ClassVar = {"duplicate": SHARE}


class Reorder(_Packets):
    """Delays some packets so that later ones overtake them."""

    name = "reorder"
    ability = Ability.REORDER
    shares: ClassVar = {"reorder": SHARE}
