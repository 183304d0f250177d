"""A protocol of one's own: no leader, and no two replicas need execute in the same order.

Each slot is decided for itself ("Paxos made simple", section 2). There is one message, a replica's vote in a slot, and
who hears of a newer one votes likewise. docs/internals/a-new-protocol.md goes through it.
"""

from collections.abc import Iterable
from random import Random
from typing import Any, Final

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.group_context import NOBODY_LEADS
from gong.node.core.interface import Chosen, Input, Propose, Read, Ready, Received, Status, Tick
from gong.node.core.outbox import Outbox
from gong.node.protocols import Protocol
from gong.node.protocols.parts import ReplicaParts
from gong.node.types import (
    OPEN_SESSION,
    Command,
    Query,
    ReplicaId,
    ReplicaInfo,
    Role,
    WireStruct,
    majority,
)
from gong.node.wire.kv import decode_operation

DECIDED: Final = Ballot(2**62, ReplicaId(0))
"""Above all others: nobody can change a vote in it."""


class Vote(WireStruct, frozen=True, tag=1):
    """What a replica has promised and accepted in a slot: a message, and the record behind it."""

    slot: int
    promised: Ballot = NO_BALLOT
    accepted_in: Ballot = NO_BALLOT
    value: Command | int | None = None
    """A command, or a number that marks the place of a question."""


class ToyPaxos:
    """Implements `gong.node.core.interface.Core`."""

    waits_for_batch: Final = False

    def __init__(
        self, *, replica: ReplicaId, members: Iterable[ReplicaId | ReplicaInfo], random: Random,
        records: Iterable[Any] = (), **_: Any,  # noqa: ANN401 - settings and a snapshot, not needed
    ) -> None:  # fmt: skip
        self._me, self._random = replica, random
        self._members = [m.replica if isinstance(m, ReplicaInfo) else m for m in members]
        self._votes = {vote.slot: vote for vote in records if isinstance(vote, Vote)}
        self._heard: dict[ReplicaId, Vote] = {}
        self._wanted: list[Command | int] = []
        self._queries: dict[Command | int | None, Query] = {}
        self._next, self._ticks_left = 1, 0
        self._outbox = Outbox[Vote, Vote]()
        self._execute()

    def step(self, event: Received[Vote] | Input, /) -> None:
        match event:
            case Propose(command):
                self._wanted.append(command)
            case Read(query):  # whatever was decided before the question stands before its mark
                self._queries[mark := self._random.getrandbits(62)] = query
                self._wanted.append(mark)
            case Received(sender, vote):
                self._hear(sender, vote)
            case Tick():
                self._ticks_left -= 1
                if self._random.random() < 0.1:  # what was missed comes as an answer
                    self._outbox.send(self._random.choice(self._members), Vote(self._next))
            case _:
                pass  # nobody leads, and a command that nobody waits for may be executed all the same
        if self._wanted and self._ticks_left <= 0:  # phase 1
            self._ticks_left = self._random.randint(2, 20)
            mine = self._vote_in(self._next)
            ballot = mine.promised.next_for(self._me)
            self._tell(Vote(mine.slot, ballot, mine.accepted_in, mine.value))

    def take_ready(self, *, more_comes: bool = False) -> Ready[Vote, Vote] | None:
        del more_comes
        return self._outbox.take(NOBODY_LEADS)

    def status(self) -> Status:
        return Status(
            replica=self._me, role=Role.EQUAL, ballot=NO_BALLOT, leader=None,
            chosen_upto=self._next - 1, accepted_upto=max(self._votes, default=0),
        )  # fmt: skip

    def _vote_in(self, slot: int) -> Vote:
        return self._votes.get(slot, Vote(slot))

    def _vote(self, vote: Vote) -> None:
        if vote != self._vote_in(vote.slot):
            self._votes[vote.slot] = vote
            self._outbox.record(vote)
            self._execute()

    def _tell(self, vote: Vote) -> None:
        self._vote(vote)  # or a later life would use the same ballot for something else
        for member in self._members:
            self._outbox.send_after_persist(member, vote)

    def _hear(self, sender: ReplicaId, vote: Vote) -> None:
        mine = self._vote_in(vote.slot)
        if vote.promised < mine.promised:
            for slot in range(vote.slot, max(vote.slot + 1, self._next))[:50]:
                self._outbox.send_after_persist(sender, self._vote_in(slot))
            return
        accepted = vote if vote.accepted_in == vote.promised else mine
        mine = Vote(vote.slot, vote.promised, accepted.accepted_in, accepted.value)
        self._vote(mine)
        if vote.promised.replica == self._me:
            self._heard[sender] = vote
            self._count(mine)
        elif vote.promised.replica == sender:
            self._outbox.send_after_persist(sender, mine)

    def _count(self, mine: Vote) -> None:
        ballot, needed = mine.promised, majority(self._members)
        heard = [v for v in self._heard.values() if (v.slot, v.promised) == (mine.slot, ballot)]
        if sum(vote.accepted_in == ballot for vote in heard) >= needed:
            self._tell(Vote(mine.slot, DECIDED, DECIDED, mine.value))
        elif len(heard) >= needed and mine.accepted_in != ballot:  # phase 2
            value = max(heard, key=lambda vote: vote.accepted_in).value
            wanted = self._wanted[0] if self._wanted else 0
            self._tell(Vote(mine.slot, ballot, ballot, wanted if value is None else value))

    def _execute(self) -> None:
        first, news = self._next, list[Vote]()
        while (vote := self._vote_in(self._next)).promised == DECIDED:
            news.append(vote)
            self._next += 1
            self._ticks_left = 0
        if self._me % 2 and len(news) > 1 and not self.conflict(news[0].value, news[1].value):
            news[:2] = news[1], news[0]  # as if it had heard of them the other way round
        for place, vote in enumerate(news, first):
            commands = (vote.value,) if isinstance(vote.value, Command) else ()
            self._outbox.chosen.append(Chosen(place, commands, name=vote.slot))
            self._wanted = [value for value in self._wanted if value != vote.value]
            if vote.value in self._queries:
                self._outbox.reads.append(self._queries.pop(vote.value))

    @staticmethod
    def conflict(one: Command | int | None, other: Command | int | None) -> bool:
        """Whether anybody could tell which was first."""
        if not (isinstance(one, Command) and isinstance(other, Command)):
            return False
        if one.client == other.client or OPEN_SESSION in {one.number, other.number}:
            return True  # the other one may be of that session
        return decode_operation(one.body).key == decode_operation(other.body).key


PARTS: Final = ReplicaParts(
    core=ToyPaxos, messages={1: Vote}, records={1: Vote}, values={},
    takes_snapshots=False, may_rejoin=False,
)  # fmt: skip
TOY: Final = Protocol(
    name="toy", replica="tests.support.node.toy_protocol:PARTS",
    testing="tests.support.node.toy_bugs:SIMULATED", has_leader=False,
)  # fmt: skip
