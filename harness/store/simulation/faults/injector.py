"""Inject the scheduled faults of a scenario. Each simulator adds those that only it can inject.

A fault without a target, such as a crash of a replica that is down, does nothing and is not counted
as having taken effect.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from gong.harness.simulation.programs.draws import MILLION, Stream
from gong.harness.simulation.programs.rates import MS
from gong.harness.store.simulation.cluster import SimulatedCluster
from gong.harness.store.simulation.faults.leaders import LOOK_EVERY, LeaderFaults
from gong.harness.store.simulation.faults.links import links_between, links_of
from gong.harness.store.simulation.faults.members import Operator
from gong.harness.store.simulation.group import Group, shares
from gong.harness.store.simulation.worlds.world import FIRST_CLIENT, Fault, Host, Kind
from gong.node import failpoints
from gong.node.core.interface import Add, Remove
from gong.node.types import ReplicaId, ReplicaInfo

STROBE: Final = 20 * MS

TIMEOUT: Final = 500 * MS
"""How long a fault waits for the situation that it targets."""


class Injector[ClusterT: SimulatedCluster](ABC):
    """Injects the faults of one scenario. `end` heals those that are still active."""

    def __init__(self, cluster: ClusterT, spares: Iterable[ReplicaInfo], draws: Stream) -> None:
        """`spares` are the replicas that the operator may add, and `draws` time its retries."""
        self._cluster: Final = cluster
        self._agenda: Final = cluster.agenda
        self._armed: dict[int, Fault] = {}
        """The faults that are waiting for their failpoint, by number."""
        # Membership changes only in single-shard scenarios.
        self._operator: Final = Operator(
            invariants=cluster.groups[0].invariants,
            atlas=cluster.groups[0].atlas,
            draws=draws,
            spares=spares,
            effects=cluster.effects,
            after=cluster.later,
            ask=self._ask_leaders,
            note=partial(cluster.note, "world", "operator"),
        )
        for fault in cluster.world.faults:
            self._agenda.at(fault.at, partial(self._begin, fault))

    @property
    def configurations(self) -> list[tuple[ReplicaId, ...]]:
        """The configurations, of all shards, that each need a quorum for pending work to finish."""
        others = [group.members for group in self._cluster.groups[1:]]
        return self._operator.configurations + others

    def end(self) -> None:
        """Stop injecting faults, for the liveness phase. Subclasses heal the active ones."""
        self._cluster.is_healed = True
        self._armed.clear()

    @abstractmethod
    def _serving(self) -> Iterable[ReplicaId]:
        """Return the replicas that an operator's request can reach, in a reproducible order."""

    @abstractmethod
    def _reconfigure(self, leader: ReplicaId, change: Add | Remove) -> None:
        """Ask a leader to change the membership."""

    @abstractmethod
    def _waiting_at(self, group: Group, leader: ReplicaId) -> int:
        """Count the operations at a leader that wait for other shards."""

    @abstractmethod
    def _slow(self, member: Host, amount: int) -> None:
        """Make a replica take `amount` ns for each event. 0 is full speed."""

    def _lose_disk_briefly(self, fault: Fault, member: Host) -> bool:
        """Restart a replica shortly with an empty disk. Return False if that is not allowed."""
        return False

    def _begin(self, fault: Fault) -> None:
        if not self._cluster.is_healed and self._cluster.failure is None:
            self._cluster.note("world", "fault", fault.trace_text)
            self._strike(fault)

    def _strike(self, fault: Fault) -> None:
        """Inject a fault that is due. Subclasses handle their own kinds first."""
        groups = self._cluster.groups
        match fault.kind:
            case Kind.CRASH:
                self._crash(fault, fault.target)
            case Kind.CRASH_LEADER:
                for leader in [group.leader for group, _ in shares(fault, groups)]:
                    if leader is not None:
                        self._crash(fault, leader)
            case Kind.CRASH_AT_FAILPOINT:
                self._armed[fault.number] = fault
            case Kind.CUT | Kind.CUT_BOTH | Kind.ISOLATE | Kind.RING | Kind.CUT_SHARDS:
                self._cut(fault)
            case Kind.CLOCK_STEP:
                self._turn_clock(fault, fault.amount)
            case Kind.CLOCK_STROBE:
                self._strobe(fault, fault.amount)
            case Kind.TRANSFER:
                self._transfer(fault)
            case Kind.ADD_REPLICA | Kind.REMOVE_REPLICA:
                self._operator.wish(fault)
            case Kind.PAUSE | Kind.SLOW | Kind.CLOCK_RATE:
                self._hold_up(fault)
            case _:
                self._inject_into_leaders(fault)

    def _crash(self, fault: Fault, member: Host) -> None:
        if self._cluster.is_up(member):
            self._cut_power(fault, member)
            self._agenda.at(fault.until, partial(self._cluster.restart, member))

    def _cut_power(self, fault: Fault, member: Host) -> None:
        self._cluster.crash(member, fault.kind.value)

    def _cut(self, fault: Fault) -> None:
        # The fault takes effect when it blocks a message, which the network counts.
        cluster = self._cluster
        members = cluster.groups[fault.shard].hosts if fault.kind is Kind.RING else cluster.members
        clients = range(FIRST_CLIENT, FIRST_CLIENT + cluster.world.clients)
        if fault.kind is Kind.CUT_SHARDS:
            cluster.cut(fault, links_between(fault, [group.hosts for group in cluster.groups]))
        else:
            cluster.cut(fault, links_of(fault, members, clients))
        self._agenda.at(fault.until, partial(cluster.mend, fault))

    def _inject_into_leaders(self, fault: Fault) -> None:
        for group, share in shares(fault, self._cluster.groups):
            if fault.kind is Kind.HIDE_LEADER:
                self._hide(share, group, self._agenda.now + TIMEOUT)
            else:
                LeaderFaults(self._cluster, group, self._lose_disk_briefly).strike(share)

    def _hide(self, fault: Fault, group: Group, latest: int) -> None:
        """Cut the leader off once it has `fault.other` waiting operations, if that is soon."""
        leader = group.leader
        if leader is not None and self._waiting_at(group, leader) >= fault.other:
            out: list[tuple[Host, Host]] = [(leader, m) for m in group.hosts if m != leader]
            back = [(other, one) for one, other in out]
            self._cluster.cut(fault, (out, out + back, back)[fault.amount])
            self._agenda.after(fault.until - fault.at, partial(self._cluster.mend, fault))
        elif self._agenda.now < latest:
            self._cluster.later(LOOK_EVERY, partial(self._hide, fault, group, latest))

    def _believes_to_lead(self, member: ReplicaId) -> bool:
        status = self._cluster.status(member)
        return status is not None and status.leader == member

    def _transfer(self, fault: Fault) -> None:
        shard = self._cluster.group_of(fault.target).hosts
        for member in self._serving():
            if member in shard and self._believes_to_lead(member) and member != fault.target:
                self._cluster.count_effect(fault)
                self._cluster.transfer(member, fault.target)

    def _ask_leaders(self, change: Add | Remove) -> None:
        if self._cluster.failure is None:
            for member in filter(self._believes_to_lead, self._serving()):
                self._reconfigure(member, change)

    def _hold_up(self, fault: Fault) -> None:
        member, clock = fault.target, self._cluster.clock(fault.target)
        if not self._cluster.is_up(member):
            return
        self._cluster.count_effect(fault)
        match fault.kind:
            case Kind.PAUSE:
                self._cluster.pause(fault, member)
            case Kind.SLOW:
                self._slow(member, fault.amount)
                self._agenda.at(fault.until, partial(self._slow, member, 0))
            case _:
                clock.set_rate(self._agenda.now, fault.amount)
                self._agenda.at(fault.until, lambda: clock.set_rate(self._agenda.now, MILLION))

    def _damage(self, fault: Fault, flips: Stream) -> bool:
        """Damage a disk, or make its next use fail. Return False if there is nothing to damage."""
        disk = self._cluster.disk(fault.target)
        match fault.kind:
            case Kind.FLIP_BIT:
                return disk.flip_bit(flips) is not None
            case Kind.FAIL_READ:
                disk.fail_next_read()
            case _:
                disk.fail_next_sync()
        return True

    def _turn_clock(self, fault: Fault, amount: int) -> None:
        # The fault takes effect when the wall clock is read, which only logging should do.
        self._cluster.clock(fault.target).wall_clock.turn(amount, fault.kind.value)

    def _strobe(self, fault: Fault, amount: int) -> None:
        self._turn_clock(fault, amount)
        if self._agenda.now + STROBE < fault.until:
            self._agenda.after(STROBE, partial(self._strobe, fault, -amount))


@contextmanager
def failpoints_heard(listener: Callable[[str], None]) -> Iterator[None]:
    """Call `listener` at every failpoint."""
    failpoints.listen(listener)
    try:
        yield
    finally:
        failpoints.listen(None)
