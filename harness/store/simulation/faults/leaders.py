"""Faults that target the current leader, for both simulators.

    cut-leaders       each leader is cut off from the other replicas, until all are healed at once
    strand-leader     the leader starts a leadership transfer and then receives nothing
    suspend-leader    the leader is paused, and messages from other replicas are lost
    usurp-leader      one successor takes over, and then loses its followers to a second one
    turn-back         a successor takes over; followers lose their disks and rejoin the old leader

In all of them, clients keep sending requests to a leader that may have been deposed, which could
serve stale reads. A deposed leader with a lease is wrong only until the lease expires, so random
faults would hardly ever cut it off at the right time.
"""

from collections.abc import Callable
from typing import Final

from msgspec import structs

from gong.harness.simulation.programs.rates import MS
from gong.harness.store.simulation.cluster import SimulatedCluster
from gong.harness.store.simulation.faults.links import links_of
from gong.harness.store.simulation.group import Group
from gong.harness.store.simulation.worlds.world import Fault, Host, Kind
from gong.node.types import Role

LOOK_EVERY: Final = 1 * MS


class LeaderFaults:
    """Injects leader faults. Each one waits until there is a leader to target."""

    def __init__(
        self, cluster: SimulatedCluster, group: Group, lose_disk: Callable[[Fault, Host], bool]
    ) -> None:
        """`lose_disk` restarts a replica with an empty disk, or returns False if it may not."""
        self._cluster = cluster
        self._group = group
        self._lose_disk = lose_disk

    def strike(self, fault: Fault) -> None:
        """Start a fault that is due."""
        if fault.kind is Kind.CUT_LEADERS:
            self._cluster.later(fault.until - fault.at, lambda: self._cluster.mend(fault))
            self._cut_leaders(fault)
        elif len(self._group.hosts) > 2:  # otherwise every quorum needs the old leader
            self._await_leader(fault)

    def _until(self, fault: Fault, is_time: Callable[[], bool], then: Callable[[], None]) -> None:
        """Poll until `is_time()` and call `then`, unless the fault ends first."""
        if is_time():
            then()
        elif self._cluster.agenda.now < fault.until:
            self._cluster.later(LOOK_EVERY, lambda: self._until(fault, is_time, then))

    def _cut_leaders(self, fault: Fault) -> None:
        if self._cluster.agenda.now < fault.until:
            leader = self._group.leader
            if leader is not None:
                cut_off(self._cluster, fault, leader)
            self._cluster.later(fault.amount, lambda: self._cut_leaders(fault))

    def _await_leader(self, fault: Fault) -> None:
        group = self._group

        def is_time() -> bool:
            leader = group.leader
            return leader is not None and is_idle(self._cluster, leader)

        def begin() -> None:
            leader = group.leader
            assert leader is not None
            length = fault.until - fault.at
            self._cluster.later(length, lambda: self._cluster.mend(fault))
            self._inject_into(
                structs.replace(fault, until=self._cluster.agenda.now + length), leader
            )

        self._until(fault, is_time, begin)

    def _inject_into(self, fault: Fault, leader: Host) -> None:
        members = self._group.hosts
        heirs = [m for m in (*members[fault.target - 1 :], *members) if m != leader]
        match fault.kind:
            case Kind.STRAND_LEADER:
                self._strand(fault, leader, heirs[0])
            case Kind.TURN_BACK:
                self._turn_back(fault, leader, heirs[0])
            case Kind.SUSPEND_LEADER:
                cut_off(self._cluster, fault, leader)
                self._cluster.pause(fault, leader)
            case Kind.USURP_LEADER:
                # The rival needs the higher ballot, or it would follow the first.
                first, rival = sorted(heirs[:2])
                self._replace_leader(fault, leader, first, rival)
            case _:
                raise AssertionError(fault.kind)

    def _strand(self, fault: Fault, leader: Host, heir: Host) -> None:
        self._cluster.transfer(leader, heir)
        self._cluster.cut(fault, [(m, leader) for m in self._group.hosts if m != leader])

    def _turn_back(self, fault: Fault, leader: Host, heir: Host) -> None:
        group = self._group

        def turn() -> None:
            self._cluster.mend(fault)
            if self._cluster.agenda.now < fault.until:
                cut_off(self._cluster, fault, heir)
                for member in group.hosts:
                    if member not in {leader, heir} and not self._lose_disk(fault, member):
                        # A replica that knows the new leader would tell the old one.
                        self._cluster.cut(fault, [(member, leader)])

        self._strand(fault, leader, heir)
        known = self._chosen_upto(leader)
        self._until(fault, lambda: group.leader == heir and self._chosen_upto(heir) > known, turn)

    def _replace_leader(self, fault: Fault, leader: Host, first: Host, rival: Host) -> None:
        group = self._group

        def change_sides() -> None:
            self._cluster.mend(fault)
            if self._cluster.agenda.now < fault.until:
                cut_off(self._cluster, fault, first)
                for member in group.hosts:
                    if member not in {first, rival}:
                        self._cluster.blink(fault, member)

        def have_first_lead() -> None:
            self._cluster.transfer(leader, first)
            self._until(
                fault,
                lambda: group.leader == first,
                lambda: self._cluster.later(fault.amount, change_sides),
            )

        self._cluster.cut(fault, [(rival, member) for member in group.hosts if member != rival])
        self._cluster.transfer(leader, rival)
        self._until(fault, lambda: self._is_candidate(rival), have_first_lead)

    def _is_candidate(self, member: Host) -> bool:
        status = self._cluster.status(member)
        return status is not None and status.role is Role.CANDIDATE

    def _chosen_upto(self, member: Host) -> int:
        """Return the end of a replica's chosen prefix, or 0 if it is down."""
        status = self._cluster.status(member)
        return 0 if status is None else status.chosen_upto


def is_idle(cluster: SimulatedCluster, member: Host) -> bool:
    """Whether all that a replica has accepted is chosen, so a transfer can start at once."""
    status = cluster.status(member)
    return status is not None and status.chosen_upto == status.accepted_upto


def cut_off(cluster: SimulatedCluster, fault: Fault, member: Host) -> None:
    """Cut a replica off from the other replicas of its shard, but not from clients."""
    isolated = structs.replace(fault, kind=Kind.ISOLATE, target=member)
    cluster.cut(fault, links_of(isolated, cluster.group_of(member).hosts, ()))
