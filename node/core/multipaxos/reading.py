"""Reads without the log: the leader answers once a quorum has confirmed that it still leads.

    client ── Query ────▶ leader    waits for the next round
                          leader ── Heartbeat, round 8 ───────▶ all
                          leader ◀── HeartbeatReply, round 8 ── replicas that promised nothing higher
    client ◀─ response ── leader    when a quorum, including itself, has confirmed

All waiting queries share a round, and every heartbeat is a round, so under load a read needs no
messages of its own. A query starts a round only if none is in flight; a regular heartbeat always
starts one.

A confirmation is not a promise, and is not durable. It states that at some moment after the round
began, its sender had promised no ballot above this leader's. So no higher ballot had chosen
anything before the round began, and phase 1 found everything that lower ballots chose.

This is the "read index" of Ongaro, "Consensus: bridging theory and practice" (2014), section 6.4.
Unlike in Raft, the leader does not need to commit an entry of its own term first, because a Paxos
leader recovers everything that lower ballots have chosen or will choose.

To see why a read is never stale, suppose that a query arrives at time t at the leader of ballot b,
and that a client observed a write, chosen in ballot c, before t.

1. c > b is impossible. A quorum promised c before t, and one of its members would have had to send
   `HeartbeatReply` for b after t.
2. If c = b, the leader was the first to know that the write was chosen, and executed it in the same
   step.
3. If c < b, a quorum accepted the write before it promised b, so the campaign reported its slot.
   The leader answers no query until it has executed all reported slots.

A replica that lost its disk has forgotten its promises, so it confirms nothing until it votes
again.
"""

from collections import deque
from collections.abc import Sequence
from typing import Final

from gong.node.core.multipaxos.leases import Lease
from gong.node.types import Query, ReplicaId, majority


class Reads:
    """A leader's waiting queries, its heartbeat rounds, and its lease."""

    def __init__(
        self, leader: ReplicaId, members: Sequence[ReplicaId], lease: Lease | None = None
    ) -> None:
        self.round = 0
        """The number of the latest round."""
        self._leader = leader
        self._quorum = majority(members)
        self._confirmed = dict.fromkeys(members, 0)
        """For each member, the latest round that it has confirmed."""
        self._waiting: deque[tuple[int, Query]] = deque()
        """The waiting queries, each with the first round that begins after its arrival."""
        self.lease: Final = lease or Lease(0)

    def set_members(self, members: Sequence[ReplicaId]) -> None:
        """Switch to new members, whose confirmations count from now on."""
        self.lease.reset()
        before = self._confirmed
        self._quorum = majority(members)
        self._confirmed = {member: before.get(member, 0) for member in members}

    def __len__(self) -> int:
        return len(self._waiting)

    def add(self, query: Query, number: int) -> None:
        """Let `query` wait for round `number`."""
        self._waiting.append((number, query))

    def begin_round(self, clock_ns: int = 0) -> int:
        """Return the number of the next heartbeat. `clock_ns` was read now or earlier."""
        self.round += 1
        self.confirm(self._leader, self.round)
        # An outdated clock reading makes the lease end too early, never too late.
        self.lease.begin_round(self.round, clock_ns)
        return self.round

    def record_ack(self, follower: ReplicaId, number: int) -> None:
        """Note that `follower` has acknowledged the heartbeat of round `number`."""
        self.confirm(follower, number)
        self.lease.confirm(self.confirmed_upto)

    def confirm(self, follower: ReplicaId, number: int) -> None:
        """Count a confirmation of round `number`, which also confirms all earlier rounds."""
        if follower in self._confirmed and self._confirmed[follower] < number <= self.round:
            self._confirmed[follower] = number

    @property
    def confirmed_upto(self) -> int:
        """The latest round that a quorum has confirmed."""
        return sorted(self._confirmed.values(), reverse=True)[self._quorum - 1]

    @property
    def wants_round(self) -> bool:
        """Whether a query is waiting for a new round, and no round is in flight."""
        if not self._waiting:
            return False
        newest, _ = self._waiting[-1]
        return newest > self.round and self.confirmed_upto == self.round

    def take(self) -> list[Query]:
        """Remove and return the queries that a quorum has confirmed, in arrival order."""
        if not self._waiting:
            return []
        confirmed_upto = self.confirmed_upto
        taken = []
        while self._waiting and self._waiting[0][0] <= confirmed_upto:
            taken.append(self._waiting.popleft()[1])
        return taken

    def take_all(self) -> list[Query]:
        """Remove and return all waiting queries, so that they can be refused."""
        taken = [query for _, query in self._waiting]
        self._waiting.clear()
        return taken
