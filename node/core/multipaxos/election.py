"""Leader election: the election timeout, and the pre-vote that precedes a campaign.

    follower ──timeout──▶ pre-vote ──quorum granted──▶ candidate ──quorum promised──▶ leader
       ▲                     │ hears a leader              │                            │
       └─────────────────────┴────── a higher ballot ──────┴──── or hears no quorum ────┘

This is phase 1 of "Paxos made simple" (Lamport 2001), section 3. The following rules go beyond the
paper. They affect only liveness, and cannot cause two values to be chosen:

- The timeout is chosen at random from [n, 2n) ticks each time, so that campaigns rarely collide.
- Before a campaign takes a ballot, a quorum must report that it hears no leader: see `pre_vote`.
- A leader steps down if it hears from less than a quorum for n ticks.

Elections terminate for every set of one-way link failures. Assume that from some time onwards each
directed link either works or does not, and that messages and disks are fast enough for the
timeouts. Call a replica *connected* if it can exchange messages in both directions with a quorum.

1. A connected leader remains the leader. Its quorum hears it and overlaps every other quorum, so no
   pre-vote succeeds. Only a replica that had already promised a higher ballot can depose it, and
   only once.
2. A leader that is not connected steps down, because it gets too few acknowledgements.
3. Every new candidate is connected, because a quorum has received and answered its pre-vote.
4. If a connected replica exists, one is elected. Otherwise, by 2, eventually no leader is heard,
   and pre-votes succeed. By 3, only connected replicas compete, and their random timeouts
   eventually let one of them win.

If no replica is connected, nothing can be chosen anyway, and by 3 no ballot increases.
"""

from collections.abc import Callable
from typing import Final

from gong.node.core.ballot import Ballot
from gong.node.core.multipaxos.clock import Clock
from gong.node.core.multipaxos.election_backoff import ElectionBackoff
from gong.node.core.multipaxos.membership import Membership
from gong.node.core.multipaxos.messages import (
    Declined,
    Message,
    PreVote,
    PreVoteReply,
    Record,
)
from gong.node.core.multipaxos.pre_vote import PreVoteRound
from gong.node.core.outbox import Outbox
from gong.node.core.settings import Settings
from gong.node.marks import reachable, sometimes
from gong.node.types import ReplicaId

_ASKS_AROUND = reachable("a follower without a leader starts a pre-vote")
_LEADER_HEARD = sometimes("a pre-vote reaches a replica that hears a leader")
_PRE_VOTE_TOO_LOW = sometimes("a pre-vote has too low a ballot")
_REPLY_TOO_LATE = sometimes("an answer to a pre-vote comes too late")


class Elections:
    """A replica's election timeout, its pre-votes, and its responses to those of its peers."""

    def __init__(
        self,
        *,
        settings: Settings,
        clock: Clock,
        membership: Membership,
        outbox: Outbox[Message, Record],
        draw_timeout: Callable[[], int],
    ) -> None:
        """`draw_timeout` returns the number of ticks for the next election timeout."""
        self._settings: Final = settings
        self._clock: Final = clock
        self._membership: Final = membership
        self._outbox: Final = outbox
        self._draw_timeout: Final = draw_timeout
        self.pre_vote_round: PreVoteRound | None = None
        """The pre-vote that this replica is holding, if it is a follower without a leader."""
        self.timeout_at = 0
        """The tick at which the replica stops waiting for a leader or for promises."""
        self._backoff: Final = ElectionBackoff(settings.election_timeout_ticks)
        self._refuses_pre_votes_until = settings.election_timeout_ticks
        """Until this tick, the replica does not help to replace a leader. This is one election
        timeout after it last heard a leader or started: a replica that was down may not have heard
        from the current leader yet.
        """

    # ── Time ─────────────────────────────────────────────────────────────────────────────────

    @property
    def has_timed_out(self) -> bool:
        """Whether the election timeout has expired."""
        return self._clock.now >= self.timeout_at

    def reset_timeout(self) -> None:
        """End any pre-vote, and restart the election timeout with a new random length."""
        self.pre_vote_round = None
        self.timeout_at = self._clock.now + self._draw_timeout()

    def reset_campaign_timeout(self) -> None:
        """Restart the timeout for this replica's own campaign."""
        self.reset_timeout()
        self._extend_timeout()

    def wait_for_candidate(self) -> None:
        """After a promise, give the candidate time to finish, since a quorum supported it."""
        self._extend_timeout()
        self._refuses_pre_votes_until = self._clock.now + self._backoff.ticks

    def _extend_timeout(self) -> None:
        """Extend the timeout by the backoff factor, because a campaign has to wait for disks."""
        now = self._clock.now
        self._backoff.begin(now)
        self.timeout_at = now + self._backoff.factor * (self.timeout_at - now)

    def on_leader_contact(self) -> None:
        """Note a message from the leader."""
        self.refuse_pre_votes()
        self.note_leader()
        self.reset_timeout()

    def refuse_pre_votes(self) -> None:
        """Support no candidate for one timeout, because there is or may be a leader."""
        self._refuses_pre_votes_until = self._clock.now + self._settings.election_timeout_ticks

    def note_leader(self) -> None:
        """Note that there is a leader, so the time limit for campaigns may shrink."""
        if self._backoff.lead(self._clock.now):
            self._note_backoff("a leader is established")

    def note_timeout(self) -> None:
        """Note that the timeout has expired, so any campaign in progress has failed."""
        if self._backoff.fail():
            self._note_backoff("the last campaign elected no leader")

    def _note_backoff(self, why: str) -> None:
        self._outbox.note(f"{why}; a campaign may now take {self._describe_backoff()}")

    def _describe_backoff(self) -> str:
        ticks = self._backoff.ticks
        return f"{ticks} ticks ({ticks * self._settings.tick_ns / 1e9:g} s)"

    def describe(self) -> str:
        """Describe unusually slow elections, or return an empty string."""
        if self._backoff.factor == 1:
            return ""
        return f"elections are slow: a campaign may take {self._describe_backoff()}"

    # ── The pre-vote ─────────────────────────────────────────────────────────────────────────

    def start_pre_vote(self, ballot: Ballot) -> bool:
        """Start a pre-vote for `ballot`. Return True if this replica is a quorum on its own."""
        self.reset_timeout()
        pre_vote_round = PreVoteRound(ballot, self._clock.now, self._membership.members)
        self.pre_vote_round = pre_vote_round
        if pre_vote_round.grants.is_reached:  # alone in the cluster
            return True
        _ASKS_AROUND.hit()
        self._outbox.note(f"started a pre-vote for ballot {ballot}")
        self._send_pre_vote(pre_vote_round)
        return False

    def resend_pre_vote(self) -> None:
        """Repeat the pre-vote to peers that have not responded, if it is due. Called every tick."""
        pre_vote_round = self.pre_vote_round
        if pre_vote_round is not None and pre_vote_round.is_resend_due(
            self._clock.now, self._settings.heartbeat_ticks
        ):
            self._send_pre_vote(pre_vote_round)

    def _send_pre_vote(self, pre_vote_round: PreVoteRound) -> None:
        for peer in self._membership.peers:
            if not pre_vote_round.grants.has(peer):
                self._outbox.send(peer, PreVote(pre_vote_round.ballot, pre_vote_round.asked_at))

    def on_pre_vote_reply(self, sender: ReplicaId, reply: PreVoteReply) -> bool:
        """Count a response. Return True if a quorum has granted the pre-vote."""
        pre_vote_round = self.pre_vote_round
        if pre_vote_round is None or (reply.ballot, reply.asked_at) != (
            pre_vote_round.ballot,
            pre_vote_round.asked_at,
        ):
            _REPLY_TOO_LATE.hit()
            return False
        pre_vote_round.grants.add(sender)
        return pre_vote_round.grants.is_reached

    def on_pre_vote(self, sender: ReplicaId, pre_vote: PreVote, promised: Ballot) -> None:
        """Respond to a pre-vote. This changes no state, so the response waits for no fsync."""
        if self._clock.now < self._refuses_pre_votes_until:
            _LEADER_HEARD.hit()
        elif pre_vote.ballot < promised:
            _PRE_VOTE_TOO_LOW.hit()
            self._outbox.send(sender, Declined(promised))
        else:
            self._outbox.send(sender, PreVoteReply(pre_vote.ballot, pre_vote.asked_at))
