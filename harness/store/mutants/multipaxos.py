"""Injected bugs for Multi-Paxos.

Each class overrides one component or step of the core. The core knows nothing about mutants, so the
code that is tested without a mutant is exactly the production code.
"""

from gong.node.core.log import Noop, Value
from gong.node.core.multipaxos import Message, MultiPaxos, Record
from gong.node.core.multipaxos.election import Elections
from gong.node.core.multipaxos.leader import Leadership
from gong.node.core.multipaxos.proposals import OpenSlot
from gong.node.core.multipaxos.replica import Parts
from gong.node.core.outbox import Outbox
from gong.node.types import ReplicaId


class _Alone(Leadership):
    def is_chosen(self, open_slot: OpenSlot) -> bool:
        return open_slot.votes.has(self._membership.replica)


class ReplyBeforeQuorum(MultiPaxos):
    """The leader counts its own vote as a quorum, and so executes and answers at once."""

    parts = Parts(leadership=_Alone)


class _Ignorant(Leadership):
    def _value_to_recover(self, slot: int) -> Value:
        return Noop()


class IgnoreAccepted(MultiPaxos):
    """A new leader fills every open slot with a no-op, whatever the acceptors reported."""

    parts = Parts(leadership=_Ignorant)


class _Hasty(Outbox[Message, Record]):
    def send_after_persist(self, to: ReplicaId, message: Message) -> None:
        self.send(to, message)


class SendBeforeSync(MultiPaxos):
    """Promises and votes are sent before they are durable, so a crash can lose them."""

    parts = Parts(outbox=_Hasty)


class _Impatient(Elections):
    def note_timeout(self) -> None:
        """Do not back off after a failed election."""


class ElectionLivelock(MultiPaxos):
    """Elections have no pre-vote, no randomised timeout and no backoff (M24).

    A replica that cannot receive messages deposes every leader. Even without that fault, replicas
    that time out together collide forever. The cluster never gives a wrong response, but it is
    unavailable.
    """

    parts = Parts(elections=_Impatient)

    def _start_pre_vote(self) -> None:
        self._become_candidate()

    def _draw_timeout(self) -> int:
        return self.settings.election_timeout_ticks
