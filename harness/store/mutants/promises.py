"""Multi-Paxos mutants that forget or break promises, or share ballots."""

from gong.node.core.ballot import Ballot
from gong.node.core.multipaxos import Message, MultiPaxos, Record
from gong.node.core.multipaxos.leader import Leadership
from gong.node.core.multipaxos.messages import Accept, Prepare, PromiseRecord
from gong.node.core.multipaxos.replica import Parts
from gong.node.core.outbox import Outbox
from gong.node.types import ReplicaId, Role


class _Forgetful(Outbox[Message, Record]):
    def record(self, record: Record) -> None:
        if not isinstance(record, PromiseRecord):
            super().record(record)


class PromiseNotDurable(MultiPaxos):
    """A promise is kept in memory only: after a restart the acceptor may break it."""

    parts = Parts(outbox=_Forgetful)


class AcceptLowerBallot(MultiPaxos):
    """A follower accepts every proposal, even one below its promise."""

    def _on_accept(self, sender: ReplicaId, accept: Accept) -> None:
        promised = self.acceptor.promised
        if self.role is Role.FOLLOWER:
            self.acceptor.promised = min(promised, accept.ballot)
        super()._on_accept(sender, accept)
        self.acceptor.promised = max(self.acceptor.promised, promised)


class PromiseLower(MultiPaxos):
    """An acceptor promises the latest ballot that it receives, even if it promised a higher one."""

    def _on_prepare(self, sender: ReplicaId, prepare: Prepare) -> None:
        self.acceptor.promised = min(self.acceptor.promised, prepare.ballot)
        super()._on_prepare(sender, prepare)


class _HearsItself(Leadership):
    def heartbeat_and_check_quorum(self) -> bool:
        self.followers.record_contact(self._membership.replica, self._clock.now)
        return super().heartbeat_and_check_quorum()


class SharedBallots(MultiPaxos):
    """A ballot omits the replica that owns it, so two leaders can have the same ballot."""

    parts = Parts(leadership=_HearsItself)

    def _next_ballot(self) -> Ballot:
        return Ballot(super()._next_ballot().round, ReplicaId(0))

    # The ballot no longer identifies the leader. Supply the leader separately, so that only the
    # removed rule causes harm.

    def _follow(self, sender: ReplicaId, ballot: Ballot) -> bool:
        follows = super()._follow(sender, ballot)
        if follows:
            self.leader = sender
        return follows
