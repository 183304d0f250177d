"""The pre-vote: before it campaigns, a follower asks whether a quorum would support it.

    follower ── PreVote 2.3 ───────▶ all
             ◀── PreVoteReply 2.3 ── a replica that hears no leader, and has promised nothing higher
             ◀── Declined 5.1 ────── a replica that hears no leader, but has promised a higher ballot
                                     a replica that hears a leader does not respond

A campaign is disruptive, because a replica that promises its ballot then declines the current
leader. A pre-vote is not binding and writes nothing, so a replica with broken links may repeat it
indefinitely.

This follows Ongaro, "Consensus: bridging theory and practice" (2014), section 9.6. Unlike in Raft,
logs are not compared: a Paxos candidate with an outdated log recovers the missing entries from its
quorum.

A replica is unwilling while it leads or supports a campaign, and for one election timeout after it
hears a leader, is deposed or starts.
"""

from collections.abc import Sequence

from gong.node.core.ballot import Ballot
from gong.node.core.quorum import Tally
from gong.node.types import ReplicaId


class PreVoteRound:
    """One round of a pre-vote, and the replicas that have granted it so far."""

    def __init__(self, ballot: Ballot, asked_at: int, members: Sequence[ReplicaId]) -> None:
        self.ballot = ballot
        """The ballot is not claimed yet. The campaign uses one that is at least as high."""
        self.asked_at = asked_at
        self.grants = Tally(members)
        # This replica hears no leader, so it grants its own pre-vote.
        self.grants.add(ballot.replica)

    def is_resend_due(self, now: int, heartbeat_ticks: int) -> bool:
        """Whether it is time to repeat the request to the replicas that have not responded.

        The first replica to time out asks shortly before the others time out, and they may grant
        the pre-vote a tick or two later. So it asks on every tick at first, and then once per
        heartbeat interval.
        """
        age = now - self.asked_at
        return age < heartbeat_ticks or age % heartbeat_ticks == 0
