"""Rejoining: how a replica that lost its disk becomes able to vote again.

The replica may have made promises and cast votes that it no longer remembers. If it acted as a new
replica, it would in effect retract them, and two values could be chosen for one slot. It therefore
takes these steps before it votes:

1. It sends `Rejoin` to every other member, and waits for `RejoinReply` from all of them, so that the
   responses cover any ballot that it may have promised.
2. It promises a ballot F above all those reported, and declines any leader with a lower ballot.
3. The other members elect a leader with a ballot above F, without its help. It asks that leader for
   the last slot of its log.
4. It learns all slots up to that one, from the log or a snapshot, and resumes voting.

Until then, it neither votes nor confirms a leader. This is safe for two reasons.

Its lost promises are kept. The candidate of any ballot that it promised had recorded that ballot
first, and has reported at least as much in step 1. A quorum of responses would not do, because that
candidate may be the only member that knows the ballot. A forgotten ballot of its own is harmless
too: if it had proposed anything in that ballot, a quorum would have promised and reported it.

Its lost votes are recovered. The quorum that elected the leader above F did not include this
replica, so it shares a member with an intact disk with every quorum that counted a lost vote or
lease. That leader has therefore recovered every value chosen with a lost vote, and the slot of
step 3 covers them all.

"Paxos made live" (Chandra et al. 2007, section 5.1) lets such a replica vote once it has seen one
instance begin and end. That is not sufficient when one promise covers the whole log: a candidate
that holds the old promise could become leader later, and recover without the votes cast since.
"""

from collections.abc import Sequence

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.multipaxos.messages import RejoinReply
from gong.node.types import LOST_DISK, ReplicaId


class LostDisk:
    """A replica's progress in rejoining. It is volatile, because a restart can ask again."""

    def __init__(self, nonce: int, peers: Sequence[ReplicaId]) -> None:
        self.nonce = nonce
        """Identifies this incarnation. A response to an earlier one may predate a promise."""
        self._unheard = dict.fromkeys(peers)
        """The peers that have not responded."""
        self._heard: dict[ReplicaId, None] = {}
        self._also_lost: dict[ReplicaId, None] = {}
        """The peers that have sent `Rejoin` themselves, and so cannot respond."""
        self.highest = NO_BALLOT
        """The highest ballot that any peer has promised, used or heard of."""
        self.floor: Ballot | None = None
        """The ballot F, promised once all peers have responded. Any leader above it was elected
        without this replica.
        """
        self.goal: int | None = None
        """The slot up to which everything must be learned."""

    @property
    def wants_floor(self) -> bool:
        """Whether all peers have responded, and F has not been promised yet."""
        return self.floor is None and not self._unheard

    def peers_to_ask(self, leader: ReplicaId | None, followed: Ballot) -> Sequence[ReplicaId]:
        """Return the peers that have not responded, or after that the leader above F."""
        if self.floor is None:
            return tuple(self._unheard)
        if self.goal is None and leader is not None and followed > self.floor:
            return (leader,)
        return ()

    def on_rejoin_reply(self, peer: ReplicaId, reply: RejoinReply) -> bool:
        """Process a response. Return True if it gives the slot to catch up to."""
        self._unheard.pop(peer, None)
        self._heard[peer] = None
        self.highest = max(self.highest, reply.promised)
        if self.floor is None or self.goal is not None:
            return False
        if reply.leads is None or reply.leads <= self.floor:
            return False
        self.goal = reply.accepted_upto
        return True

    def on_rejoin(self, peer: ReplicaId) -> None:
        """Note that `peer` has lost its disk too."""
        self._also_lost[peer] = None

    def describe(self) -> str:
        """Describe what this replica is waiting for."""
        if self.floor is not None:
            goal = "the next leader" if self.goal is None else f"slot {self.goal}"
            return f"{LOST_DISK}, and votes again once it has caught up with {goal}"
        unheard = ", ".join(map(str, self._unheard))
        words = (
            f"{LOST_DISK}, and votes again only after all peers have responded; "
            f"no response yet from {unheard}"
        )
        if blocking := [peer for peer in self._unheard if peer in self._also_lost]:
            words += (
                f"; replica {blocking[0]} has also lost its disk and cannot respond: remove it "
                f"(gong admin remove {blocking[0]}) and add a new replica, or, if no majority is "
                "left, save the remaining replicas' data (gong admin rescue)"
            )
        return words

    def has_caught_up(self, chosen_upto: int) -> bool:
        """Whether the replica has learned every slot that its lost votes may have helped choose."""
        return self.goal is not None and chosen_upto >= self.goal

    def set_peers(self, peers: Sequence[ReplicaId]) -> bool:
        """Switch to a new set of peers. Return True if any of them has yet to respond."""
        self._unheard = {peer: None for peer in peers if peer not in self._heard}
        if self._unheard:
            # A new peer may have campaigned with a higher ballot than any reported so far.
            self.floor = self.goal = None
        return bool(self._unheard)
