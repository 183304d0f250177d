"""Determine the identity of replicas that have no journal.

This mirrors `gong.node.runtime.bootstrap.founding` with single messages. The replica asks every
other replica in its configuration, each replies that it has no journal either or lists the members,
and `judge` evaluates the replies.
"""

from collections.abc import Callable, Mapping
from typing import Final

from gong.harness.simulation.programs.rates import MS, SECOND
from gong.harness.store.mutants.mutant import Mutant
from gong.harness.store.simulation.cores.introductions import settings_of
from gong.harness.store.simulation.cores.loop import Loop
from gong.harness.store.simulation.cores.replica import Replica
from gong.harness.store.simulation.faults.links import Links
from gong.node.runtime.identity import Founder, LostItsDisk, Stranger, is_witness, tell
from gong.node.types import ReplicaId
from gong.node.wire.messages import IdentityReply

_ASKS_EVERY: Final = 40 * MS

_WAITS: Final = SECOND
"""How long a replica that is told it is not a member waits for other replies, which may know that
it was added.
"""


class Founding:
    """Exchanges identity requests and replies for all replicas of a run."""

    def __init__(
        self,
        replicas: Mapping[ReplicaId, Replica],
        loop: Loop,
        links: Links,
        mutant: Mutant,
        *,
        on_known: Callable[[Replica, Founder | LostItsDisk], None],
        on_turned_away: Callable[[Replica, str], None],
    ) -> None:
        self._replicas = replicas
        self._loop = loop
        self._links = links
        self._judge = mutant.judge
        self._compare = mutant.compare
        self._on_known = on_known
        self._on_turned_away = on_turned_away
        self._replies: dict[ReplicaId, dict[ReplicaId, IdentityReply]] = {}
        self.tokens: tuple[int, ...] = ()
        """The directory ids with which the first replica began; the cluster id is made of them."""

    def begin(self, replica: Replica) -> None:
        """Start asking for a replica that has opened an empty journal."""
        self._replies[replica.number] = {}
        self._ask(replica, replica.incarnation, self._loop.now + _WAITS)

    def _ask(self, replica: Replica, incarnation: int, patient_until: int) -> None:
        if not replica.is_asking or replica.incarnation != incarnation:
            return
        self._decide(replica, is_patient=self._loop.now < patient_until)
        for other in replica.named:
            if other != replica.number and not self._has_witness_reply(replica, other):
                for delay in self._links.delays(replica.number, other):
                    self._loop.after(delay, self._answer, replica, incarnation, other)
        self._loop.after(_ASKS_EVERY, self._ask, replica, incarnation, patient_until)

    def _has_witness_reply(self, replica: Replica, other: ReplicaId) -> bool:
        reply = self._replies[replica.number].get(other)
        return reply is not None and is_witness(reply)

    def _answer(self, asks: Replica, incarnation: int, other: ReplicaId) -> None:
        if asks.incarnation != incarnation:
            return
        answers = self._replicas[other]
        if self._compare(settings_of(answers), asks.number, settings_of(asks)):
            return
        if answers.is_asking:
            self._on_identity_reply(answers, answers.incarnation, _without_journal(asks))
            reply = _without_journal(answers)
        elif answers.core is not None:
            known = answers.directory_ids.get(asks.number, 0)
            reply = tell(answers.core.status(), answers.began_with, known)
        else:
            return
        for delay in self._links.delays(other, asks.number):
            self._loop.after(delay, self._on_identity_reply, asks, incarnation, reply)

    def _on_identity_reply(self, replica: Replica, incarnation: int, reply: IdentityReply) -> None:
        if not replica.is_asking or replica.incarnation != incarnation:
            return
        if not self._has_witness_reply(replica, reply.replica):
            self._replies[replica.number][reply.replica] = reply
            self._decide(replica, is_patient=True)

    def _decide(self, replica: Replica, *, is_patient: bool) -> None:
        replies = self._replies[replica.number]
        identity = self._judge(replica.number, replica.directory_id, replica.named, replies)
        if isinstance(identity, Founder) and not self.tokens:
            self.tokens = (replica.directory_id, *(token for _, token in identity.directory_ids))
        if isinstance(identity, Founder | LostItsDisk):
            self._on_known(replica, identity)
        elif isinstance(identity, Stranger) and not (
            is_patient and len(replies) < len(replica.named) - 1
        ):
            self._on_turned_away(replica, identity.reason)


def _without_journal(replica: Replica) -> IdentityReply:
    members = replica.infos if replica.directory_id else ()
    return IdentityReply(replica.number, replica.directory_id, members, 0, (), 0, False)
