"""Faults that choose an event by themselves, preferring those that the run has not tried yet.

The interesting events belong to elections and recoveries, which a healthy cluster does not have.
These faults therefore cause a failover, and strike at one of the events that follow.
"""

from random import Random
from typing import Final

import trio

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.partitions import alone
from gong.harness.errors import InputError
from gong.harness.faults.actions.partition_steps import partition_step
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Need, Placement
from gong.harness.faults.moments.events import LEADER, LOG, SENT, Event

_WAIT_S: Final = 4.0
"""How long a fault waits for its event. The first node is out for half of this time."""
_REPLAY_WAIT_S: Final = 15.0
_ELECTIONS_MAX: Final = 4
_FAILOVER_S: Final = 2.0
_MOMENT_S: Final = 0.3
"""A time that is long enough for some requests, and too short for most election timeouts."""
_LOOK_AGAIN_S: Final = 0.02


class AtEvent(Fault):
    """Takes out one node and brings it back, and meanwhile takes out the node that has an event."""

    affects = "nodes at an event"
    placement, in_all = (Placement.EVERY_OTHER_ROUND,), False
    marks_start = is_momentary = chooses_moment = True
    out_s = 0.0
    """How long the node that had the event stays out."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Provoke events, and strike at one of them."""
        cluster.events.learn()
        coverage, stored = cluster.stats.events, _stored_event(cluster)
        if not (coverage.seen or stored):
            cluster.stats.not_injected[self.name] = "the nodes have no leader and log nothing"
            return
        first = await _leader_or_any(cluster, random)
        # A single node also has events, such as a compaction, that a restart would only put off.
        provokes = len(cluster.nodes) > 1 or random.random() < 0.5
        absence = trio.CancelScope()
        async with trio.open_nursery() as provoking:
            if provokes:
                await self._take_out(cluster, first, {})
                provoking.start_soon(self._bring_back_after, absence, cluster)
            if event := await self._wait_for_event(cluster, random):
                absence.cancel()
                details = {"event": event.describe(cluster.name_of(event.node))}
                await self._take_out(cluster, event.node, details)
                coverage.tried[event.signature] += 1
            elif stored:
                _note_missed(cluster, stored)
            cluster.count_effect(int(event is not None))
            cluster.store_event(event.signature if event else stored or "")
            if event:
                await cluster.sleep(self.out_s)
                await self._bring_back(cluster)
        cluster.events.learn()

    async def _wait_for_event(self, cluster: ClusterControl, random: Random) -> Event | None:
        stored, began = _stored_event(cluster), trio.current_time()
        is_wanted = cluster.stats.events.chooser(random)

        def accept(event: Event) -> bool:
            if stored is not None:
                return event.signature == stored
            return is_wanted(event.signature, (trio.current_time() - began) / _WAIT_S)

        sources = (LOG, SENT, LEADER) if LEADER in cluster.stats.events.seen else (LOG, SENT)
        with trio.move_on_at(
            min(cluster.deadline, began + (_REPLAY_WAIT_S if stored else _WAIT_S))
        ):
            return await cluster.events.wait(accept, sources)
        return None

    async def _bring_back_after(self, absence: trio.CancelScope, cluster: ClusterControl) -> None:
        with absence:
            await cluster.sleep(_WAIT_S / 2 if len(cluster.nodes) > 1 else 0)
        if not absence.cancel_called:
            await self._bring_back(cluster)

    async def _take_out(self, cluster: ClusterControl, node: int, details: dict[str, str]) -> None:
        raise NotImplementedError

    async def _bring_back(self, cluster: ClusterControl) -> None:
        raise NotImplementedError


class KillAtEvent(AtEvent):
    """Kills a node at an event, and restarts it at once."""

    variant_of, family = "kill", "crash"
    needs = (Need.KILL,)

    async def _take_out(self, cluster: ClusterControl, node: int, details: dict[str, str]) -> None:
        await cluster.kill(*cluster.colocated(node), details=details)

    async def _bring_back(self, cluster: ClusterControl) -> None:
        await cluster.start(*cluster.colocated(*cluster.affected))


class PartitionAtEvent(AtEvent):
    """Isolates a node at an event, and reconnects the node that was isolated before."""

    variant_of, nodes_min = "partition", 3
    needs = (Ability.CUT,)
    is_confined = True
    out_s = _FAILOVER_S
    splits_replicas = True

    async def _take_out(self, cluster: ClusterControl, node: int, details: dict[str, str]) -> None:
        await _isolate(cluster, node, details)

    async def _bring_back(self, cluster: ClusterControl) -> None:
        await _reconnect(cluster)


class Hold(Fault):
    """Holds back the messages of one type, and delivers them when the situation has changed.

    They arrive either just after the leader has been isolated, or when it has been elected again.
    """

    nodes_min, affects = 2, "messages"
    needs = (Need.MESSAGES, Ability.CUT)
    # A background fault would only delay its failovers.
    placement, in_all = (Placement.EVERY_ROUND, Placement.ALONE), False
    marks_start = is_momentary = chooses_moment = True

    @classmethod
    def at_event(cls, source: str, text: str) -> Fault:
        """Return the fault that holds back the messages of the type that is sent."""
        if source != SENT:
            raise InputError("hold needs the event `sent` with the type of the messages")
        return HoldType(text)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Choose a type, and isolate leaders while it is held back."""
        spans_elections = random.random() < 0.5
        leader = await _leader_or_any(cluster, random)
        if not (signature := _stored_event(cluster) or self._choose(cluster, random)):
            cluster.stats.not_injected[self.name] = "the nodes sent each other no messages"
            return
        cluster.store_event(signature)
        kind = signature.partition(":")[2]
        details = {"event": f"{kind} was delivered late"}
        with cluster.events.holding(kind) as held:
            cluster.begin(details=details)
            await cluster.sleep(_MOMENT_S / 2)
            await _isolate(cluster, leader)
            await cluster.sleep(2 * _MOMENT_S)
            if spans_elections or not held.deliveries:
                leader = await self._reelect(cluster, leader)
        cluster.count_effect(len(held.deliveries))
        if held.deliveries:
            cluster.stats.events.tried[signature] += 1
        elif _stored_event(cluster):
            _note_missed(cluster, signature)
        await _successor(cluster, leader)
        await cluster.sleep(2 * _MOMENT_S)

    @staticmethod
    async def _reelect(cluster: ClusterControl, first: int) -> int:
        """Isolate each new leader until the first one leads again, and return the isolated node."""
        isolated = first
        for _ in range(_ELECTIONS_MAX):
            successor = await _successor(cluster, isolated)
            if successor is None or successor == first:
                break
            await _reconnect(cluster)
            await cluster.sleep(2 * _MOMENT_S)
            await _settled_leaders(cluster)
            await _isolate(cluster, isolated := successor)
        return isolated

    @staticmethod
    def _choose(cluster: ClusterControl, random: Random) -> str | None:
        """Return the signature of the most common response, or of a type that was tried least.

        The most common response usually acknowledges replicated data, so it gets half of the turns.
        """
        cluster.events.learn()
        coverage, response = cluster.stats.events, cluster.events.common_response
        if response is not None and cluster.stats.faults.get(Hold.name, 0) % 2 == 0:
            return f"{SENT}:{response}"
        known = sorted(each for each in coverage.seen if each.startswith(f"{SENT}:"))
        random.shuffle(known)
        return min(known, key=coverage.tried.__getitem__, default=None)


class HoldType(Fault):
    """Holds back the messages of one type, from the next one until the end of the fault."""

    name, nodes_min = Hold.name, 2
    marks_start = chooses_moment = True

    def __init__(self, kind: str) -> None:
        self._kind = kind

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Wait for a message, and deliver it and its successors late."""
        with trio.move_on_at(cluster.deadline), cluster.events.holding(self._kind) as held:
            await held.has_message.wait()
            cluster.begin()
            await trio.sleep(cluster.length_s)


def _stored_event(cluster: ClusterControl) -> str | None:
    event = cluster.planned.event if cluster.planned else None
    return event if isinstance(event, str) else None


def _note_missed(cluster: ClusterControl, signature: str) -> None:
    warning = f'the event "{signature}" of the stored plan did not occur'
    cluster.stats.caveats[warning] = warning


async def _leader_or_any(cluster: ClusterControl, random: Random) -> int:
    leaders = await _settled_leaders(cluster) if any(map(cluster.leads, cluster.nodes)) else []
    return max(random.sample(cluster.nodes, len(cluster.nodes)), key=leaders.__contains__)


async def _settled_leaders(cluster: ClusterControl) -> list[int]:
    """Return the leaders, after giving one that has been replaced a moment to step down."""
    leaders: list[int] = []
    with trio.move_on_after(_FAILOVER_S / 2):
        while len(leaders := await cluster.leaders()) != 1:  # noqa: ASYNC110 - must be polled
            await trio.sleep(_LOOK_AGAIN_S)
    return leaders


async def _successor(cluster: ClusterControl, leader: int) -> int | None:
    """Wait for a short time until another node leads, and return it."""
    with trio.move_on_at(min(cluster.deadline, trio.current_time() + _FAILOVER_S)):
        while True:
            if others := [node for node in await cluster.leaders() if node != leader]:
                return others[0]
            await trio.sleep(_LOOK_AGAIN_S)
    return None


async def _isolate(
    cluster: ClusterControl, node: int, details: dict[str, str] | None = None
) -> None:
    node = cluster.host_of(node)
    await partition_step(cluster, "one", [node], alone(node, cluster.nodes), details)


async def _reconnect(cluster: ClusterControl) -> None:
    cluster.end()
    await cluster.set_links(None)
