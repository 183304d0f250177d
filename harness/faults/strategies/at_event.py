"""Faults that choose an event by themselves, preferring those that the run has not tried yet.

The interesting events belong to elections and recoveries, which a healthy cluster does not have.
These faults therefore cause a failover, and strike at one of the events that follow.
"""

from collections.abc import Iterator
from contextlib import ExitStack
from random import Random
from typing import Final

import trio

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.traffic import Held
from gong.harness.errors import InputError
from gong.harness.faults.actions.partition_steps import isolate
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Actions, Fault, Need, Placement, Strategy
from gong.harness.faults.moments.watch import LEADER, LOG, SENT, Choice
from gong.harness.faults.plan import Moment, Step

_WAIT_S: Final = 4.0
"""How long a fault waits for its event."""
PROVOKING_S: Final = _WAIT_S / 2
"""How long the first node is out."""
ELECTIONS_MAX: Final = 4
_FAILOVER_S: Final = 2.0
_MOMENT_S: Final = 0.3
"""A time that is long enough for some requests, and too short for most election timeouts."""
SUCCESSOR: Final = Moment(LEADER, nodes="others", within_s=_FAILOVER_S)


class AtEvent(Strategy):
    """Takes out one node and brings it back, and meanwhile takes out the node that has an event."""

    affects = "nodes at an event"
    placement, in_all = (Placement.EVERY_OTHER_ROUND,), False
    chooses_moment = True
    action: str
    out_s = 0.0
    """How long the node that had the event stays out."""

    @property
    def actions(self) -> Actions:
        """A partition whose traffic does not count as the fault's effect."""
        return {"isolate": isolate}

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps, and note the events that have been seen and tried."""
        cluster.events.learn()
        events = await cluster.perform(self.propose(cluster, random))
        cluster.stats.events.offer(self.variant_of, LOG, SENT, LEADER)
        for event in events:
            cluster.stats.events.note_fault(self.variant_of, event.signature)
        cluster.count_effect(len(events))
        cluster.events.learn()

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step | Choice]:
        """Provoke events, and strike at one of them."""
        coverage = cluster.stats.events
        if not coverage.seen:
            cluster.stats.not_injected[self.name] = "the nodes have no leader and log nothing"
            return
        # A single node also has events, such as a compaction, that a restart would only put off.
        if (has_peers := len(cluster.nodes) > 1) or random.random() < 0.5:
            length_s = PROVOKING_S if has_peers else 0.0
            yield Step(kind=self.action, target="leader-or-any", length_s=length_s)
        spared = coverage.chooser(random)
        yield Choice(
            Moment(LOG, within_s=_WAIT_S),
            lambda _: Step(kind=self.action, length_s=self.out_s),
            lambda event: _WAIT_S * spared(event.signature),
            also=(SENT, LEADER) if LEADER in coverage.seen else (SENT,),
        )


class KillAtEvent(AtEvent):
    """Kills a node at an event, and restarts it at once."""

    action = variant_of = "kill"
    needs, family = (Need.KILL,), "crash"


class PartitionAtEvent(AtEvent):
    """Isolates a node at an event, and reconnects the node that was isolated before."""

    action, out_s = "isolate", _FAILOVER_S
    variant_of, nodes_min = "partition", 3
    needs = (Ability.CUT,)
    is_confined = splits_replicas = True


class Hold(Strategy):
    """Holds back the messages of one type, and delivers them when the situation has changed.

    They arrive either just after the leader has been isolated, or when it has been elected again.
    """

    nodes_min, affects = 2, "messages"
    needs = (Need.MESSAGES, Ability.CUT)
    # A background fault would only delay its failovers.
    placement, in_all = (Placement.EVERY_ROUND, Placement.ALONE), False
    chooses_moment = True

    @classmethod
    def at_event(cls, source: str, text: str) -> Fault:
        """Return the fault that holds back the messages of the type that is sent."""
        if source != SENT:
            raise InputError("hold needs the event `sent` with the type of the messages")
        return HoldType(text)

    @property
    def actions(self) -> Actions:
        """The actions share the messages that are held."""
        return {"hold": self._hold, "depose": self._depose, "deliver": self._deliver}

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps. The messages are delivered at the end at the latest."""
        cluster.events.learn()
        self._held, self._first, self._isolated = Held(""), 0, list[int]()
        with ExitStack() as self._holding:
            await super().inject(cluster, random)
        cluster.count_effect(len(self._held.deliveries))
        if self._held.deliveries:
            cluster.stats.events.note_fault(self.name, f"{SENT}:{self._held.type}")

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """Choose a type, and isolate leaders while it is held back."""
        spans_elections = random.random() < 0.5
        if not (signature := self._choose(cluster, random)):
            cluster.stats.not_injected[self.name] = "the nodes sent each other no messages"
            return
        options = {"message": signature.partition(":")[2]}
        yield Step(kind="hold", target="leader-or-any", options=options, stays=True)
        for _ in range(ELECTIONS_MAX if spans_elections or not self._held.deliveries else 0):
            isolated = self._isolated
            yield Step(kind="depose", at=SUCCESSOR, stays=True)
            if self._isolated == isolated:
                break
        yield Step(kind="deliver")

    async def _hold(self, cluster: ClusterControl, random: Random, *, message: str) -> None:
        self._held = self._holding.enter_context(cluster.events.holding(message))
        self._first, self._isolated = min(cluster.targets, default=0), cluster.targets
        cluster.begin(details={"event": f"{message} was delivered late"})
        await cluster.sleep(_MOMENT_S / 2)
        await isolate(cluster, random)
        await cluster.sleep(2 * _MOMENT_S)

    async def _depose(self, cluster: ClusterControl, random: Random) -> None:
        """Let the former leader catch up, and isolate its successor, unless that is the first one."""
        if self._first not in cluster.targets:
            await cluster.undo()
            await cluster.sleep(2 * _MOMENT_S)
            with trio.move_on_after(_FAILOVER_S / 2):
                shards = max(1, len(cluster.leadership(*cluster.nodes).shards))
                await cluster.events.wait_leaders(lambda leaders: 0 < len(leaders) <= shards)
            cluster.event = None  # an explanation should name the late message instead
            await isolate(cluster, random)
            self._isolated = cluster.targets
        cluster.targets = self._isolated

    async def _deliver(self, cluster: ClusterControl, _random: Random) -> None:
        """Deliver the messages, and let a leader that is not isolated serve."""
        self._holding.close()
        with trio.move_on_at(min(cluster.deadline, trio.current_time() + _FAILOVER_S)):
            await cluster.events.wait_leaders(lambda leaders: {*leaders} - {*self._isolated})
        await cluster.sleep(2 * _MOMENT_S)

    def _choose(self, cluster: ClusterControl, random: Random) -> str | None:
        """Return the signature of the most common response, or of a type that was tried least.

        The most common response usually acknowledges replicated data, so it gets half of the turns.
        """
        coverage, response = cluster.stats.events, cluster.events.common_response
        if response is not None and cluster.stats.faults.get(self.name, 0) % 2 == 0:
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
