"""Multi-Paxos mutants that change membership too early or incompletely."""

from gong.node.core.log import Members, Value
from gong.node.core.multipaxos import MultiPaxos
from gong.node.core.multipaxos.campaign import Campaign
from gong.node.core.multipaxos.leader import Leadership
from gong.node.core.multipaxos.membership import Membership
from gong.node.core.multipaxos.messages import Accept
from gong.node.core.multipaxos.replica import Parts
from gong.node.types import Configuration, ReplicaId


class _Settled(Membership):
    """A membership that never waits for the previous change to settle."""

    @property
    def is_settled(self) -> bool:
        return True


class _AtOnce(Leadership):
    def _advance_reconfiguration(self) -> None:
        self.has_chosen = True
        super()._advance_reconfiguration()

    def propose(self, value: Value) -> None:
        if isinstance(value, Members):
            slot = self.proposals.next_slot
            self._membership.adopt(Configuration(slot, value.replicas, value.removed))
            self.switch_members()
        super().propose(value)


class ReconfigureAtOnce(MultiPaxos):
    """A new leader lets the proposed members decide on their own membership change at once.

    This would be safe, and is what Raft does, if the leader first waited for a slot of its own
    ballot to be chosen.
    """

    parts = Parts(membership=_Settled, leadership=_AtOnce)

    def _knows_members(self, sender: ReplicaId, accept: Accept) -> bool:
        return True


class _Trusting(Leadership):
    @property
    def has_promises(self) -> bool:
        return True


class ForgetNewQuorum(MultiPaxos):
    """A leader collects promises only from the members at the time of its election."""

    parts = Parts(leadership=_Trusting)

    def _switch_members(self, campaign: Campaign) -> None:
        """Do not ask the new members for promises."""


class _CountsRemoved(Leadership):
    def propose(self, value: Value) -> None:
        super().propose(value)
        opened = self.proposals.open[self.proposals.next_slot - 1]
        opened.votes.members = (*self._membership.members, *self._removed)

    def _recipients(self) -> tuple[ReplicaId, ...]:
        reply = dict.fromkeys((*super()._recipients(), *self._removed))
        return tuple(each for each in sorted(reply) if each != self._membership.replica)

    @property
    def _removed(self) -> tuple[ReplicaId, ...]:
        return self._membership.configuration.removed


class RemovedKeepVoting(MultiPaxos):
    """A leader keeps sending proposals to removed replicas, and counts their votes."""

    parts = Parts(leadership=_CountsRemoved)


class _ForLife(Membership):
    """Once a member, always a member."""

    @property
    def is_member(self) -> bool:
        return super().is_member or self.is_removed


class RemovedKeepCampaigning(MultiPaxos):
    """A removed replica starts elections when it hears no leader, and is not rejected."""

    parts = Parts(membership=_ForLife)

    def _rejects_removed(self, sender: ReplicaId) -> bool:
        return False
