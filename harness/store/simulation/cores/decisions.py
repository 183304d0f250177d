"""Make mdl leaders lose decisions that they have already reported to other shards.

    hold       the leader's messages to other shards are held, so operations pile up
    strike     they are released, but the leader's followers no longer hear it; it gets replies,
               makes decisions and confirms them, although its shard never learns of them
    succeed    the next leader takes over and asks the other shards what they were told

Random faults hardly ever lose several reported decisions, because the reports must be sent in the
few milliseconds before a quorum votes. `Manner` selects variations that affect what other shards
believe and what clients see.
"""

from collections.abc import Callable, Sequence
from typing import Final

from gong.harness.simulation.programs.rates import MS, SECOND
from gong.harness.store.simulation.cores.cluster import Cluster
from gong.harness.store.simulation.cores.holds import Hold, Stops
from gong.harness.store.simulation.cores.replica import Replica
from gong.harness.store.simulation.faults.injector import TIMEOUT
from gong.harness.store.simulation.faults.leaders import LOOK_EVERY
from gong.harness.store.simulation.group import Group
from gong.harness.store.simulation.worlds.world import Fault, Manner
from gong.node.core.mdl.messages import Coordinated, StampsRequest, Tag
from gong.node.core.mdl.pending_operations import PendingOperations
from gong.node.core.multipaxos.messages import Accept
from gong.node.types import ReplicaId, RequestNumber

_PILING: Final = 200 * MS
"""How long a step waits while sessions are stalled, instead of `TIMEOUT`."""

_RETURN: Final = 300 * MS
"""The time that clients need to find the next leader."""

_ELECTION: Final = SECOND
"""How long to wait for a new leader."""


class Decisions:
    """Injects these faults, one at a time. `crash` crashes a leader and one of its clients."""

    def __init__(self, cluster: Cluster, crash: Callable[[Fault, Replica], None]) -> None:
        self.cluster: Final = cluster
        self.crash: Final = crash
        self.in_flight: Final[list[_Loss]] = []

    def strike(self, shares: Sequence[tuple[Group, Fault]]) -> None:
        """Start a fault that is due, given as one share for each affected shard.

        Leaders decide nothing while they recover, so the fault waits for an earlier one to end.
        """

        def begin() -> None:
            if self.in_flight:
                return
            for group, share in shares:
                leader = group.leader
                if leader is not None and self.may_decide(leader):
                    _Loss(self, group, share, leader).pile_up()

        self.when(
            lambda: not self.in_flight and all(self.may_decide(g.leader) for g, _ in shares),
            TIMEOUT,
            begin,
        )

    def when(
        self,
        is_time: Callable[[], bool],
        timeout: int,
        then: Callable[[], None],
        not_before: int = 0,
    ) -> None:
        """Call `then` once `is_time()` or after `timeout`, unless the fault phase has ended."""
        loop = self.cluster.loop
        earliest = loop.now + not_before
        latest = earliest + timeout

        def look() -> None:
            if self.cluster.is_healed or self.cluster.failure is not None:
                return
            if loop.now >= latest or (loop.now >= earliest and is_time()):
                then()
            else:
                loop.after(LOOK_EVERY, look)

        look()

    def pending_operations(self, leader: ReplicaId | None) -> PendingOperations | None:
        """Return the pending operations of a leader whose term has begun."""
        core = None if leader is None else self.cluster.replicas[leader].core
        if leader is None or core is None:
            return None
        found: PendingOperations | None = self.cluster.group_of(leader).pending_operations(core)
        return found if found is not None and found.has_begun else None

    def may_decide(self, leader: ReplicaId | None) -> bool:
        """Whether a leader has nothing to recover."""
        pending_operations = self.pending_operations(leader)
        return pending_operations is not None and pending_operations.may_decide


class _Loss:
    """The course of the fault for one leader and its successors."""

    def __init__(self, stage: Decisions, group: Group, fault: Fault, leader: ReplicaId) -> None:
        self._stage = stage
        self._cluster = stage.cluster
        self._group = group
        self._fault = fault
        self._manner = Manner(fault.amount)
        self._length = fault.until - fault.at
        self._leader = leader
        self._holds: list[Hold] = []
        self._late: Hold | None = None
        """The leader's last messages, which are held back with `Manner.LATE`."""
        stage.in_flight.append(self)

    def pile_up(self, at_least: int = 0) -> None:
        """Hold the leader's messages, so that its operations wait for other shards."""
        self._hold_words()
        self._stage.when(
            lambda: self._is_replaced or self._is_ripe,
            _PILING,
            self._lose,
            not_before=at_least + self._length,
        )

    def _lose(self) -> None:
        self._release()
        if self._is_replaced:
            self._end()
            return
        leader = self._leader
        followers = [host for host in self._group.hosts if host != leader]
        replica = self._cluster.replicas[leader]
        if Manner.HOLES in self._manner:
            self._hold(
                lambda sender, _, message: (
                    sender == leader and isinstance(message, Accept) and message.slot % 2 == 0
                )
            )
            self._stage.when(
                lambda: self._is_replaced,
                self._length,
                lambda: self._stage.crash(self._fault, replica),
            )
        else:
            self._cluster.cut(self._fault, [(leader, follower) for follower in followers])
        if Manner.LATE in self._manner:
            self._late = self._hold_words()
        if Manner.UNANSWERED in self._manner:
            self._hold(lambda _, to, each: to in followers and isinstance(each, Coordinated))
        if Manner.AGAIN in self._manner:
            self._hold(
                lambda sender, _, each: sender in followers and isinstance(each, StampsRequest)
            )
        if Manner.CRASH in self._manner:
            self._stage.when(
                lambda: self._has_vouched or self._is_replaced,
                TIMEOUT,
                lambda: self._stage.crash(self._fault, replica),
            )
        self._stage.when(lambda: self._is_replaced, _ELECTION, self._succeed)

    def _succeed(self) -> None:
        heir = self._group.leader
        if heir is None or not self._is_replaced:
            self._end()
        elif Manner.AGAIN in self._manner:
            self._manner &= ~Manner.AGAIN
            self._cluster.mend(self._fault)
            self._leader = heir
            self.pile_up(_RETURN)
        else:
            self._stage.when(lambda: self._stage.may_decide(heir), TIMEOUT, self._release_messages)

    def _release_messages(self) -> None:
        """Release the old leader's messages, and later the replies to the new leader."""
        if self._late is not None:
            self._cluster.release(self._late)
        length = self._length
        if Manner.UNANSWERED in self._manner:
            length += _RETURN
        self._cluster.loop.after(length, self._end)

    def _end(self) -> None:
        self._release()
        self._cluster.mend(self._fault)
        self._stage.in_flight.remove(self)

    def _hold_words(self) -> Hold:
        """Hold the leader's messages to other shards."""
        leader, hosts = self._leader, self._group.hosts
        return self._hold(lambda sender, to, _: sender == leader and to not in hosts)

    def _hold(self, stops: Stops) -> Hold:
        self._holds.append(self._cluster.hold(stops))
        return self._holds[-1]

    def _release(self) -> None:
        for hold in self._holds:
            self._cluster.release(hold)
        self._holds.clear()

    @property
    def _is_replaced(self) -> bool:
        """Whether another leader has begun."""
        leader = self._group.leader
        return leader != self._leader and self._stage.pending_operations(leader) is not None

    @property
    def _is_ripe(self) -> bool:
        """Whether other shards await enough operations here that are themselves waiting.

        At a recovering leader all operations wait, so the condition there is one operation that may
        be lost, followed by one that another shard awaits.
        """
        pending_operations = self._stage.pending_operations(self._leader)
        if pending_operations is None:
            return False
        asked = [
            each
            for each in pending_operations
            if each.is_announced
            and each.waits
            and Tag(each.token, each.seq) in pending_operations.askers
        ]
        if pending_operations.may_decide:
            return len(asked) >= self._fault.other
        before = [
            pending_operations.get(each.client, RequestNumber(each.seq - 1)) for each in asked
        ]
        return any(each is not None and not each.is_announced for each in before)

    @property
    def _has_vouched(self) -> bool:
        """Whether the leader has confirmed an operation that has not been executed."""
        pending_operations = self._stage.pending_operations(self._leader)
        machine = self._cluster.replicas[self._leader].machine
        return pending_operations is not None and pending_operations.vouched_upto > getattr(
            machine, "decisions", 0
        )
