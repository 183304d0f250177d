"""The Multi-Paxos core of one replica, which ties the components together.

A replica is an acceptor and a learner in all three roles. The rules are those of "Paxos made
simple" (Lamport 2001), section 3, with two additions:

- A replica hears from its own acceptor as from any other, after its own fsync: see
  `gong.node.core.interface`.
- A follower applies `chosen_upto` only to entries of the leader's own ballot, and fetches all
  others, because an entry from an older ballot may hold a value that was not chosen.

The class below holds the state that must change together: which leader the replica follows, whether
it campaigns or leads, what it promises and accepts, and which slots are chosen. Everything else is
a component with its own state and no reference to this class:

    acceptor      Acceptor      promises, accepted values and the log        always
    membership    Membership    the members that this replica knows of       always
    elections     Elections     the election timeout and the pre-vote        always
    campaign      Campaign      the promises and reports received            while it campaigns
    leadership    Leadership    proposals, queries, transfers and changes    while it leads
    lost_disk     LostDisk      progress in rejoining                        after a lost disk
    catch_up      CatchUp       fetching and serving entries and snapshots   always
    _grant        Grant         the lease granted to the leader              always

Each component receives what it needs, such as the settings, log, clock and outbox, and never calls
back to change the replica's state. Three events affect several components, and each has one method
that notifies them in a fixed order: `_follow` for a new leader, `_become_follower` for the end of a
leadership or campaign, and `_adopt` for a membership change.

Anything that exists only so that a mutant (an injected bug) can replace it says so: see `Parts`.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from random import Random
from typing import ClassVar, assert_never

from gong.node.core.ballot import Ballot
from gong.node.core.interface import (
    Add,
    Chosen,
    Input,
    LeaderHint,
    Propose,
    Read,
    Ready,
    Received,
    Reconfigure,
    Refusal,
    Remove,
    Snapshot,
    SnapshotSaved,
    Status,
    Tick,
    Transfer,
    Withdraw,
)
from gong.node.core.log import Entry, Log, Members
from gong.node.core.multipaxos.acceptor import Acceptor
from gong.node.core.multipaxos.campaign import Campaign
from gong.node.core.multipaxos.catchup import CatchUp
from gong.node.core.multipaxos.clock import Clock
from gong.node.core.multipaxos.election import Elections
from gong.node.core.multipaxos.leader import Leadership
from gong.node.core.multipaxos.leases import Grant, granted_ns
from gong.node.core.multipaxos.lost_disk import LostDisk
from gong.node.core.multipaxos.membership import Membership
from gong.node.core.multipaxos.messages import (
    Accept,
    Accepted,
    ChosenRecord,
    Chunk,
    Declined,
    Fetch,
    FetchChunk,
    Heartbeat,
    HeartbeatReply,
    Learn,
    Message,
    Outdated,
    Prepare,
    PreVote,
    PreVoteReply,
    Promise,
    Record,
    Rejoin,
    RejoinReply,
    TransferLeadership,
    truncated_upto,
)
from gong.node.core.multipaxos.reconfiguration import named, obstacle
from gong.node.core.outbox import Outbox
from gong.node.core.records import RejoinedRecord
from gong.node.core.settings import Settings
from gong.node.marks import always, sometimes
from gong.node.types import (
    ClientId,
    Configuration,
    Query,
    ReplicaId,
    ReplicaInfo,
    RequestNumber,
    Role,
)

_LEADER_ASKED = sometimes("a pre-vote reaches a leader")
_CANDIDATE_ASKED = sometimes("a pre-vote reaches a candidate")
_ASKS_HIGHER = sometimes("a follower learns of a higher ballot during its pre-vote")
_HEARD_AFTER_ALL = sometimes("a follower hears a leader during its pre-vote")
_STRANGER_WAITS = sometimes("a replica that is not a member hears no leader")
_REMOVED_ASKS = sometimes("a removed replica asks for support, and is told that it is behind")
_BOUND_ITSELF = sometimes("a replica that would campaign has granted a lease")
_GRANT_LASTS = sometimes("a prepare reaches a replica that has granted a lease")
_PREPARE_DECLINED = sometimes("a prepare is declined")
_LEADER_PROMISES = sometimes("a leader promises a higher ballot")
_CAMPAIGN_FAILED = sometimes("a campaign ends without a quorum of promises")
_LAGS = sometimes("a candidate has its promises, and must catch up before it leads")
_QUORUM_PROMISED = always("a candidate leads with the promises of a quorum")
_CANDIDATE_DECLINED = sometimes("a candidate is declined")
_LEADER_DECLINED = sometimes("a leader is declined")
_LEADER_TOLD = sometimes("a leader of an older ballot is told what is promised")
_OLD_LEADER = sometimes("a message of an older leader arrives late, and is valid")
_HEARS_NO_QUORUM = sometimes("a leader hears no quorum and steps down")

_ACCEPTED_TWICE = sometimes("an accept comes twice")
_VOTES_FOR_TRUNCATED = sometimes("a vote in a slot that was truncated")
_VOTE_OF_OLD = sometimes("a vote reaches a replica that no longer leads that ballot")
_MAY_HAVE_LOST = sometimes("a follower holds another ballot's value where a slot is chosen")

_LEARNS_IN_PARTS = sometimes("catching up takes several parts")
_LEARNS_OF_HIGHER = sometimes("a leader or candidate learns what a higher ballot chose")
_OVERTAKEN = sometimes("a snapshot arrives when the log has overtaken it")
_SKIPS = sometimes("a replica skips the slots that a snapshot covers")
_LEADER_SKIPS = sometimes("a leader is overtaken by a snapshot and steps down")
_SKIPS_CHANGE = sometimes("a replica learns by a snapshot that the members have changed")

_QUERY_REFUSED = sometimes("a query reaches a replica that is not the leader")
_NOT_LEADING = sometimes("a replica that does not lead is asked to transfer its leadership")
_CAMPAIGNS = sometimes("a replica campaigns because the leader asks for it")
_LACKS = sometimes("the target of a leadership transfer has not caught up yet")

_CHANGES_NOTHING = sometimes("a replica that does not lead is asked to change the members")
_IN_THE_WAY = sometimes("an impossible membership change is requested")
_LACKS_MEMBERS = sometimes("a proposal arrives before the preceding membership change is known")
_CAMPAIGN_GOES_ON = sometimes("a candidate learns that the members have changed")
_REMOVED_MEANWHILE = sometimes("a candidate learns that it was removed")
_REMOVED = sometimes("a replica learns that it was removed")
_RETIRES = sometimes("a replica that was removed asks whether the others need it")

_SILENT = sometimes("a replica that lost its disk is asked for a promise")
_ASKED_BY_LOST = sometimes("a replica that lost its disk asks another one")
_ALL_ANSWERED = sometimes("a replica that lost its disk has heard from all others")
_ASKS_NEWCOMERS = sometimes("a replica that lost its disk learns of new members to ask")
_REJOINED = sometimes("a replica that lost its disk votes again")


@dataclass(frozen=True, slots=True, kw_only=True)
class Parts:
    """Factories for some components. They exist only so that a mutant can substitute a class."""

    outbox: Callable[[], Outbox[Message, Record]] = Outbox
    """A mutant may lose records, or send messages too early."""
    membership: type[Membership] = Membership
    """A mutant may be wrong about which replicas are members."""
    elections: type[Elections] = Elections
    """A mutant may campaign when it should not."""
    leadership: type[Leadership] = Leadership
    """A mutant may break the rules for leaders."""


class MultiPaxos:
    """One replica's core. Owned by one driver; deterministic given its random generator."""

    parts: ClassVar = Parts()

    def __init__(
        self,
        *,
        replica: ReplicaId,
        members: Iterable[ReplicaId | ReplicaInfo],
        settings: Settings,
        random: Random,
        records: Iterable[Record] = (),
        snapshot: Snapshot | None = None,
        neighbours: Iterable[ReplicaInfo] = (),
    ) -> None:
        """Start a new replica, or resume from the journal's `records`.

        `members` are the cluster's initial members, or empty for a replica that joins later; the
        records take precedence. `snapshot` is the newest durable snapshot, whose state the driver
        has loaded and executes from. `neighbours` are replicas outside this group to connect to.
        """
        self.replica = replica
        self.settings = settings
        records = tuple(records)
        executed = 0 if snapshot is None else snapshot.slot
        self.acceptor = Acceptor.restored(records, executed)
        began_with = self.acceptor.began_with
        self.membership = self.parts.membership(
            replica, self.log, members if began_with is None else began_with, neighbours
        )
        self.membership.restore(snapshot)
        self.role = Role.FOLLOWER
        self.leader: ReplicaId | None = None
        self.campaign: Campaign | None = None
        self.leadership: Leadership | None = None
        self.lost_disk: LostDisk | None = None
        """Set while this replica is rejoining after a lost disk, and may not vote."""
        if self.acceptor.is_rejoining:
            self.lost_disk = LostDisk(random.randrange(1 << 62), self.membership.peers)
        self._random = random
        self.clock = Clock()
        self.outbox = self.parts.outbox()
        self._grant = Grant(self._first_grant_ns())
        self.elections = self.parts.elections(
            settings=settings,
            clock=self.clock,
            membership=self.membership,
            outbox=self.outbox,
            draw_timeout=self._draw_timeout,
        )
        self.catch_up = CatchUp(
            log=self.log,
            settings=settings,
            clock=self.clock,
            outbox=self.outbox,
            snapshot=snapshot,
        )
        self._ballot_seen = self.acceptor.promised
        """The highest ballot seen in any message. The next campaign must use a higher one."""
        self._followed = self.acceptor.promised
        """The ballot of `leader`; if there is none, that of the last leader or a later
        candidate.
        """
        self._told_acquainted = self.membership.acquainted
        self._told_retired = False
        self._chosen_recorded = self.log.chosen_upto
        # If the replica crashed between saving a snapshot and switching the journal, switch it now,
        # so that new records do not follow a gap.
        self._has_gap = self._rewrites_journal = self.log.truncated_upto > truncated_upto(records)
        # The state machine is volatile, so after a restart it executes all chosen slots after the
        # snapshot again.
        self._hand_out_after(executed)
        self.elections.reset_timeout()

    def _hand_out_after(self, executed: int) -> None:
        for entry in self.log.entries(executed + 1, self.log.chosen_upto):
            self.outbox.chosen.append(_handed_out(entry))

    @property
    def log(self) -> Log:
        """This replica's entries."""
        return self.acceptor.log

    # ── What a driver calls ──────────────────────────────────────────────────────────────────

    def step(self, event: Received[Message] | Input, /) -> None:
        """Process one event."""
        match event:
            # The most frequent cases come first, and avoid field patterns, which are slow.
            case Propose() if self.leadership is not None:
                self.leadership.enqueue(event.command)
            case Received():
                self._on_message(event.sender, event.message)
            case Tick(clock):
                self.clock.note(clock)
                self._on_tick()
            case Propose(command):
                self.outbox.refuse(command, Refusal.NOT_LEADER)
            case Withdraw(requests):
                self._withdraw(requests)
            case Read(query, clock):
                self.clock.note(clock)
                self._on_query(query)
            case Transfer(to):
                self._on_transfer(to)
            case Reconfigure(change):
                self._on_reconfigure(change)
            case SnapshotSaved():
                self._on_snapshot_saved(event)
            case _:
                assert_never(event)

    def take_ready(self, *, more_comes: bool = False) -> Ready[Message, Record] | None:
        """Return all outstanding work, once. Waiting requests are batched into slots and rounds."""
        if self.leadership is not None:
            self.leadership.do_pending_work(more_comes=more_comes)
        self._report_members()
        chosen_upto = self.log.chosen_upto
        if self._rewrites_journal:
            # The new journal replaces all records so far, including those of this Ready.
            self.outbox.replace_journal(self.acceptor.records(), may_wait=not self._has_gap)
            self._has_gap = self._rewrites_journal = False
            self._chosen_recorded = chosen_upto
        elif chosen_upto > self._chosen_recorded and (self.outbox.records or self._heartbeat_due()):
            # This is only a hint. It never needs an fsync of its own.
            self._record_chosen()
        return self.outbox.take(LeaderHint(self.role, self._ballot_in_force(), self.leader))

    @property
    def waits_for_batch(self) -> bool:
        """Whether commands are held back for the next requests of the last slot's clients."""
        return self.leadership is not None and self.leadership.waits_for_batch

    @property
    def idle_ticks(self) -> int:
        """How many of the next ticks will cause no work. A subclass with timers overrides this."""
        if self.settings.lease_ticks:
            return 0  # a grant runs from the clock reading of the next tick
        interval = self.settings.heartbeat_ticks
        if self.leadership is not None:
            if not self.leadership.is_idle or self.log.chosen_upto > self._chosen_recorded:
                return 0
            return interval - 1 - self.clock.now % interval
        has_periodic_work = (
            self.leader is None
            or self.lost_disk is not None
            or self.membership.is_removed
            or self.log.chosen_upto > self._chosen_recorded
        )
        if has_periodic_work:
            return 0
        # The next heartbeat wakes a follower anyway. If it slept for much longer, it would count a
        # pause of its own process as the leader's silence.
        until_timeout = self.elections.timeout_at - self.clock.now - 1
        return max(0, min(until_timeout, interval + 1))

    def status(self) -> Status:
        """Return the replica's current status."""
        leadership, membership = self.leadership, self.membership
        if leadership is not None:
            change = leadership.reconfiguration.describe()
        else:
            change = (self.lost_disk or self.elections).describe()
        return Status(
            replica=self.replica,
            role=self.role,
            ballot=self.acceptor.promised,
            leader=self.leader,
            chosen_upto=self.log.chosen_upto,
            accepted_upto=self.log.accepted_upto,
            truncated_upto=self.log.truncated_upto,
            snapshot_slot=self.catch_up.snapshot_slot,
            is_rejoining=self.acceptor.is_rejoining,
            configuration=membership.configuration,
            is_settled=membership.is_settled,
            change=change,
            lag=self.catch_up.describe(),
            acquainted=membership.acquainted if leadership is None else leadership.acquainted,
        )

    def _report_members(self) -> None:
        """Tell the driver which replicas to connect to, and when this replica can retire."""
        leadership = self.leadership
        if leadership is None or leadership.is_steady:
            acquainted = self.membership.acquainted
        else:
            acquainted = leadership.acquainted
        if acquainted is not self._told_acquainted:
            if acquainted != self._told_acquainted:
                self.outbox.acquainted = acquainted
            self._told_acquainted = acquainted
        if self.membership.is_removed and not self._told_retired:
            self._told_retired = self.outbox.is_retired = self.membership.is_settled

    def _record_chosen(self) -> None:
        self._chosen_recorded = self.log.chosen_upto
        self.outbox.record(ChosenRecord(self._chosen_recorded))

    # ── Events ───────────────────────────────────────────────────────────────────────────────

    def _on_message(self, sender: ReplicaId, message: Message) -> None:  # noqa: PLR0912 - one each
        match message:
            case Accept():
                self._on_accept(sender, message)
            case Accepted():
                self._on_accepted(sender, message)
            case Prepare() | PreVote() | TransferLeadership() if self.acceptor.is_rejoining:
                # A rejoining replica knows neither what it has promised nor what it would have to
                # report, so it must not lead either.
                _SILENT.hit()
            case Prepare():
                self._on_prepare(sender, message)
            case Promise():
                self._on_promise(sender, message)
            case Declined():
                self._on_declined(message)
            case Heartbeat():
                self._on_heartbeat(sender, message)
            case Fetch():
                self.catch_up.on_fetch(sender, message)
            case Learn():
                self._on_learn(sender, message)
            case PreVote():
                self._on_pre_vote(sender, message)
            case PreVoteReply():
                self._on_pre_vote_reply(sender, message)
            case HeartbeatReply():
                self._on_heartbeat_reply(sender, message)
            case TransferLeadership():
                self._on_transfer_leadership(sender, message)
            case FetchChunk():
                self._on_fetch_chunk(sender, message)
            case Chunk():
                self.catch_up.on_chunk(sender, message)
            case Rejoin():
                self._on_rejoin(sender, message)
            case RejoinReply():
                self._on_rejoin_reply(sender, message)
            case Outdated():
                self._on_outdated(sender, message)
            case _:
                assert_never(message)

    def _on_tick(self) -> None:
        self.clock.now += 1
        self.log.free_some()
        self._grant.observe_clock(self.clock.shown_ns)
        if self.leadership is None:
            self._tick_election()
        elif self._heartbeat_due():
            self.elections.note_leader()
            if not self.leadership.heartbeat_and_check_quorum():
                # This leader cannot get anything chosen. Followers that still hear it would wait
                # forever, and its clients should try another replica.
                _HEARS_NO_QUORUM.hit()
                self._become_follower("lost contact with a quorum")
        if self._heartbeat_due():
            self._advance_retirement()
            if self.lost_disk is not None:
                self._advance_rejoin(self.lost_disk)

    def _heartbeat_due(self) -> bool:
        return self.clock.now % self.settings.heartbeat_ticks == 0

    # ── Changes of leader and of members ─────────────────────────────────────────────────────

    def _follow(self, sender: ReplicaId, ballot: Ballot) -> bool:
        """Recognise the leader of `ballot`. If the ballot is too low, decline and return False."""
        if ballot < self.acceptor.promised:
            _LEADER_TOLD.hit()
            self.outbox.send(sender, Declined(self.acceptor.promised))
            return False
        if self.role is not Role.FOLLOWER:
            self._become_follower(f"following the leader of ballot {ballot}")
        if ballot >= self._followed:
            if self.elections.pre_vote_round is not None:
                _HEARD_AFTER_ALL.hit()
            self._ballot_seen = max(self._ballot_seen, ballot)
            self._followed = ballot
            self.leader = ballot.replica
            self.elections.on_leader_contact()
        else:  # valid, but from an older leader, so it does not reset the election timeout
            _OLD_LEADER.hit()
        return True

    def _become_follower(self, reason: str) -> None:
        """Become a follower without a leader. Values already proposed may still be chosen."""
        if self.leadership is not None:
            self.on_stepping_down()
            self.leadership.end()
        if self.role is not Role.FOLLOWER:
            self.outbox.note(f"stepped down as {self.role.value}: {reason}")
        self._followed = max(self._followed, self._ballot_in_force())
        self.role = Role.FOLLOWER
        self.leader = None
        self.campaign = None
        self.leadership = None
        self.elections.reset_timeout()

    def _ballot_in_force(self) -> Ballot:
        """The ballot that this replica leads or campaigns with, or else follows."""
        if self.leadership is not None:
            return self.leadership.ballot
        return self.campaign.ballot if self.campaign is not None else self._followed

    def _adopt(self, configuration: Configuration) -> None:
        """Apply a chosen membership change. Work in progress continues with the new members."""
        was_member = self.membership.is_member
        self.membership.adopt(configuration)
        if self.elections.pre_vote_round is not None:
            self.elections.reset_timeout()
        if self.campaign is not None:
            if self.membership.is_member:
                _CAMPAIGN_GOES_ON.hit()
                self._switch_members(self.campaign)
            else:
                _REMOVED_MEANWHILE.hit()
                self._become_follower("no longer a member")
        if self.lost_disk is not None and self.lost_disk.set_peers(self.membership.peers):
            _ASKS_NEWCOMERS.hit()
        self.outbox.note(
            f"the members are {named(self.membership.members)} after slot {configuration.slot}"
        )
        # This record must precede any vote in a later slot: see `_knows_members`.
        self._record_chosen()
        if was_member and not self.membership.is_member:
            _REMOVED.hit()
        if self.leadership is not None:
            self.leadership.switch_members()

    def _switch_members(self, campaign: Campaign) -> None:
        """Make the campaign ask and count the members for the next slot.

        This is a method only so that a mutant can override it.
        """
        campaign.set_members(self.membership.members, self.log.chosen_upto + 1)

    # ── For a layer above the log ────────────────────────────────────────────────────────────

    def on_leading(self, leadership: Leadership) -> None:
        """Called when this replica has become the leader. It is a hook for subclasses."""

    def on_stepping_down(self) -> None:
        """Called before the leader steps down and refuses waiting requests; a subclass hook."""

    # ── Before a campaign ────────────────────────────────────────────────────────────────────

    def _tick_election(self) -> None:
        """Process one tick at a replica that is not the leader."""
        if self.elections.has_timed_out:
            self._time_out()
        elif self.campaign is None:
            self.elections.resend_pre_vote()
        elif self._heartbeat_due():
            self.campaign.send_prepares(self.membership.members, self.outbox)
            self._lead_when_caught_up()

    def _time_out(self) -> None:
        """Start a pre-vote, because the election timeout has expired."""
        if self.acceptor.is_rejoining:
            # A replica that may not vote may not campaign either.
            self.leader = None
            self.elections.reset_timeout()
            return
        self.elections.note_timeout()
        if self.campaign is not None:
            _CAMPAIGN_FAILED.hit()
            self._become_follower("no quorum promised in time")
        self.leader = None
        if self.membership.is_member:
            self._start_pre_vote()
        else:
            _STRANGER_WAITS.hit()
            self.elections.reset_timeout()

    def _start_pre_vote(self) -> None:
        if self.elections.start_pre_vote(self._next_ballot()):
            self._become_candidate()

    def _on_pre_vote(self, sender: ReplicaId, pre_vote: PreVote) -> None:
        if self._rejects_removed(sender):
            return
        if self.leadership is not None:
            # If this leader has lost its followers, it will soon notice that by itself.
            _LEADER_ASKED.hit()
        elif self.campaign is not None:
            _CANDIDATE_ASKED.hit()
        else:
            self.elections.on_pre_vote(sender, pre_vote, self.acceptor.promised)

    def _rejects_removed(self, sender: ReplicaId) -> bool:
        """If `sender` has been removed, tell it that it is behind, and return True.

        A removed replica that asks for support does not know of its removal. It would otherwise ask
        forever, and might depose leaders.
        """
        is_removed = sender in self.membership.configuration.removed
        if is_removed:
            _REMOVED_ASKS.hit()
            self.outbox.send(sender, Outdated(self.log.chosen_upto))
        return is_removed

    def _on_outdated(self, sender: ReplicaId, outdated: Outdated) -> None:
        if self.log.chosen_upto < outdated.chosen_upto:
            self.catch_up.fetch(sender)

    def _on_pre_vote_reply(self, sender: ReplicaId, reply: PreVoteReply) -> None:
        if self.elections.on_pre_vote_reply(sender, reply):
            self._become_candidate()

    def _draw_timeout(self) -> int:
        """Return a new random timeout in ticks, so that replicas rarely time out together."""
        shortest = self.settings.election_timeout_ticks
        return shortest + self._random.randrange(shortest)

    # ── Phase 1: campaigns and promises ──────────────────────────────────────────────────────

    def _next_ballot(self) -> Ballot:
        return max(self._ballot_seen, self.acceptor.promised).next_for(self.replica)

    def _become_candidate(self, released: Ballot | None = None) -> None:
        """Claim a ballot above all those seen, and ask every member, including self, to promise.

        `released` is the ballot of a leader that requested this campaign and gave up its lease.
        """
        if not self.membership.is_member:
            return
        if self._grant.forbids(self.replica, released, self.clock.shown_ns):
            _BOUND_ITSELF.hit()
            self.elections.reset_timeout()
            return
        ballot = self._next_ballot()
        self.role = Role.CANDIDATE
        self.leader = None
        self._ballot_seen = ballot
        members = self.membership.members
        self.campaign = Campaign(ballot, self.log.chosen_upto + 1, members, released)
        # Persist the ballot before any peer hears of it. After a crash it must not be reused for
        # another campaign, because the promises for the two could be confused.
        self.outbox.record(self.acceptor.promise(ballot))
        self.outbox.note(
            f"started a campaign with ballot {ballot} from slot {self.campaign.from_slot}"
        )
        self.campaign.send_prepares(members, self.outbox)
        self.elections.reset_campaign_timeout()

    def _on_prepare(self, sender: ReplicaId, prepare: Prepare) -> None:
        """Promise to accept nothing below `prepare.ballot` (phase 1b).

        The candidate need not be a known member, because it may know of a later configuration. It
        counts only the promises of members.
        """
        if self._rejects_removed(sender):
            return
        if prepare.ballot < self.acceptor.promised:
            _PREPARE_DECLINED.hit()
            self.outbox.send(sender, Declined(self.acceptor.promised))
            return
        if prepare.ballot > self.acceptor.promised:
            if self._grant.forbids(prepare.ballot.replica, prepare.released, self.clock.shown_ns):
                # A leader may be answering queries under its lease until the grant expires. The
                # candidate will repeat its request.
                _GRANT_LASTS.hit()
                return
            if self.leadership is not None:
                _LEADER_PROMISES.hit()
            self._become_follower(f"promised ballot {prepare.ballot}")
            self.outbox.record(self.acceptor.promise(prepare.ballot))
            self._followed = max(self._followed, prepare.ballot)
            self.elections.wait_for_candidate()
        self._ballot_seen = max(self._ballot_seen, prepare.ballot)
        part = self.acceptor.report(
            prepare.from_slot,
            entries_max=self.settings.report_entries_max,
            commands_bytes_max=self.settings.report_bytes_max,
        )
        self.outbox.send_after_persist(sender, part)

    def _first_grant_ns(self) -> int:
        """Return how long a replica that has just started supports no candidate.

        It may have granted a lease before it crashed, and grants are not stored on disk.

        This is a method only so that a mutant can override it.
        """
        return granted_ns(self.settings)

    def _on_promise(self, sender: ReplicaId, promise: Promise) -> None:
        campaign = self._active_campaign()
        if campaign is None or promise.ballot != campaign.ballot:
            return
        if not campaign.on_promise(sender, promise):
            return
        # What an acceptor knows to be chosen need not be proposed again.
        self._learn(entry for entry in promise.entries if entry.slot <= promise.chosen_upto)
        if self._active_campaign() is not campaign:
            return  # a learned entry had a higher ballot, or removed this replica
        next_slot = campaign.next_slot(sender)
        if campaign.promises.is_reached:
            self._lead_when_caught_up()
        elif next_slot is not None:
            self.outbox.send(sender, Prepare(campaign.ballot, next_slot, campaign.released))

    def _active_campaign(self) -> Campaign | None:
        """Return the campaign that needs promises: a candidate's, or a leader's after a change."""
        if self.leadership is None:
            return self.campaign
        campaign = self.leadership.campaign
        return None if campaign.promises.is_reached else campaign

    def _lead_when_caught_up(self) -> None:
        """Become leader once a quorum has promised and the slots it truncated have been learned.

        A truncated slot is chosen, but appears in no report. A leader that mistook it for a hole
        would propose a no-op there.
        """
        campaign = self.campaign
        if campaign is None or not campaign.promises.is_reached:
            return
        if campaign.truncated_upto <= self.log.chosen_upto:
            self._become_leader(campaign)
        else:
            _LAGS.hit()
            self.catch_up.fetch(campaign.most_up_to_date)

    def _become_leader(self, campaign: Campaign) -> None:
        """Begin to lead, with the promises and reports of `campaign`."""
        _QUORUM_PROMISED.check(campaign.promises.is_reached)
        self.campaign = None
        self.role = Role.LEADER
        self.leader = self.replica
        self.elections.note_leader()
        self.leadership = self.parts.leadership(
            campaign,
            acceptor=self.acceptor,
            membership=self.membership,
            settings=self.settings,
            clock=self.clock,
            outbox=self.outbox,
            fetch=self.catch_up.fetch,
        )
        self.leadership.begin()
        self.on_leading(self.leadership)

    def _on_declined(self, declined: Declined) -> None:
        self._ballot_seen = max(self._ballot_seen, declined.promised)
        pre_vote_round = self.elections.pre_vote_round
        if pre_vote_round is not None:
            if declined.promised > pre_vote_round.ballot:
                _ASKS_HIGHER.hit()
                self._start_pre_vote()
        elif self.role is not Role.FOLLOWER and declined.promised > self._ballot_in_force():
            (_CANDIDATE_DECLINED if self.leadership is None else _LEADER_DECLINED).hit()
            self._become_follower(f"a peer has promised the higher ballot {declined.promised}")
            self._followed = max(self._followed, declined.promised)
            self.elections.refuse_pre_votes()

    # ── Phase 2: following ───────────────────────────────────────────────────────────────────

    def _on_accept(self, sender: ReplicaId, accept: Accept) -> None:
        """Accept unless a higher ballot is promised (phase 2b)."""
        if not self._follow(sender, accept.ballot):
            return
        if self.acceptor.is_rejoining:
            self._on_chosen_upto(sender, accept.ballot, accept.chosen_upto)
            return
        if accept.slot > self.log.accepted_upto + self.settings.slots_ahead_max:
            self._on_chosen_upto(sender, accept.ballot, accept.chosen_upto)
            return
        if accept.slot <= self.log.truncated_upto:
            self._vote_for_truncated(sender, accept)
            return
        if not self._knows_members(sender, accept):
            return
        entry = Entry(accept.slot, accept.ballot, accept.value)
        if self.log.get(accept.slot) == entry:
            _ACCEPTED_TWICE.hit()  # already recorded
        else:
            self.outbox.record(self.acceptor.accept(entry))
        self.outbox.send_after_persist(sender, Accepted(accept.ballot, accept.slot))
        self._on_chosen_upto(sender, accept.ballot, accept.chosen_upto)

    def _vote_for_truncated(self, sender: ReplicaId, accept: Accept) -> None:
        """Vote in a truncated slot, which is known to be chosen but has no entry to compare.

        A ballot above the one that chose the slot carries the chosen value, and a lower ballot
        cannot choose any other ("Paxos made simple", P2c). A replica that asks later learns that
        the slot is chosen, which is more than the vote would tell it. Without this vote, a lagging
        leader might not reach a quorum.
        """
        _VOTES_FOR_TRUNCATED.hit()
        if accept.ballot > self.acceptor.promised:
            self.outbox.record(self.acceptor.promise(accept.ballot))
        self.outbox.send_after_persist(sender, Accepted(accept.ballot, accept.slot))
        self._on_chosen_upto(sender, accept.ballot, accept.chosen_upto)

    def _knows_members(self, sender: ReplicaId, accept: Accept) -> bool:
        """Whether this replica knows that the last membership change before the slot is chosen.

        That knowledge is persisted before any later vote. So once the new members have chosen a
        slot, a quorum of them durably knows the change, and the old members are no longer needed.
        """
        if self.membership.configuration.slot < accept.configured_in:
            self._on_chosen_upto(sender, accept.ballot, accept.chosen_upto)
        knows = self.membership.configuration.slot >= accept.configured_in
        if not knows:
            _LACKS_MEMBERS.hit()
        return knows

    def _on_heartbeat(self, sender: ReplicaId, heartbeat: Heartbeat) -> None:
        if self._follow(sender, heartbeat.ballot):
            if self._confirms(heartbeat.ballot):
                self._grant.renew(heartbeat.ballot, granted_ns(self.settings))
                reply = HeartbeatReply(heartbeat.ballot, heartbeat.round, self.log.chosen_upto)
                self.outbox.send(sender, reply)
            self._on_chosen_upto(sender, heartbeat.ballot, heartbeat.chosen_upto)

    def _confirms(self, ballot: Ballot) -> bool:
        """Whether to confirm that the leader of `ballot` still leads, and to grant it a lease.

        A replica that lost its disk must not, because it may have promised a higher ballot and
        helped to elect another leader.

        This is a method only so that a mutant can override it.
        """
        return ballot == self._followed and not self.acceptor.is_rejoining

    # ── Leading ──────────────────────────────────────────────────────────────────────────────

    def _withdraw(self, requests: tuple[tuple[ClientId, RequestNumber], ...]) -> None:
        if self.leadership is not None:
            self.leadership.withdraw(requests)

    def _on_query(self, query: Query) -> None:
        if self.leadership is None:
            _QUERY_REFUSED.hit()
            self.outbox.refuse(query, Refusal.NOT_LEADER)
        else:
            self.leadership.on_query(query)

    def _on_accepted(self, sender: ReplicaId, accepted: Accepted) -> None:
        leadership = self.leadership
        if leadership is None or accepted.ballot != leadership.ballot:
            _VOTE_OF_OLD.hit()  # the vote is for a ballot that this replica does not lead
        elif leadership.count_vote(sender, accepted.slot):
            self._choose_open_slots(leadership)

    def _on_heartbeat_reply(self, sender: ReplicaId, reply: HeartbeatReply) -> None:
        if self.leadership is not None:
            self.leadership.on_heartbeat_reply(sender, reply)

    def _on_transfer(self, to: ReplicaId | None) -> None:
        if self.leadership is None:
            _NOT_LEADING.hit()
        else:
            self.leadership.transfer_to(to)

    def _on_transfer_leadership(self, sender: ReplicaId, transfer: TransferLeadership) -> None:
        """Campaign without a pre-vote, because the leader itself has asked for it."""
        if not self._follow(sender, transfer.ballot) or transfer.ballot != self._followed:
            return
        self._on_chosen_upto(sender, transfer.ballot, transfer.chosen_upto)
        if self.log.chosen_upto < transfer.chosen_upto:
            _LACKS.hit()
        elif self.role is Role.FOLLOWER:
            _CAMPAIGNS.hit()
            self.outbox.note(f"replica {sender} asked this replica to take over as leader")
            self._become_candidate(transfer.ballot)

    def _on_reconfigure(self, change: Add | Remove) -> None:
        if self.leadership is None:
            _CHANGES_NOTHING.hit()
        elif problem := obstacle(self.status(), change):
            _IN_THE_WAY.hit()
            self.outbox.note(f"refused a membership change: {problem}")
        else:
            self.leadership.change_members(change)

    def _advance_retirement(self) -> None:
        """After removal, fetch until a later slot is known, which shows the change is settled."""
        membership = self.membership
        if membership.is_removed and not membership.is_settled and membership.peers:
            _RETIRES.hit()
            self.catch_up.fetch(membership.peers[self._random.randrange(len(membership.peers))])

    # ── What is chosen ───────────────────────────────────────────────────────────────────────

    def _choose_open_slots(self, leadership: Leadership) -> None:
        """Choose the slots that have a quorum, without a gap. Votes may arrive in any order."""
        while leadership.next_is_chosen():
            self._choose(self.log.chosen_upto + 1)

    def _on_chosen_upto(self, sender: ReplicaId, ballot: Ballot, chosen_upto: int) -> None:
        """Mark slots up to `chosen_upto` as chosen, or fetch them if the local entry may differ."""
        self.catch_up.goal = chosen_upto
        while self.log.chosen_upto < chosen_upto and self.catch_up.may_choose_next():
            slot = self.log.chosen_upto + 1
            entry = self.log.get(slot)
            if entry is None or entry.ballot != ballot:
                # The entry is missing, or is from an older ballot and may not be the chosen value.
                if entry is not None:
                    _MAY_HAVE_LOST.hit()
                self.catch_up.fetch(sender)
                return
            self._choose(slot)

    def _on_learn(self, sender: ReplicaId, learn: Learn) -> None:
        if self._learn(learn.entries):
            has_more = self.log.chosen_upto < learn.chosen_upto
            if has_more:
                _LEARNS_IN_PARTS.hit()
            self.catch_up.on_learned(sender, has_more=has_more)
        self._lead_when_caught_up()

    def _on_fetch_chunk(self, sender: ReplicaId, wanted: FetchChunk) -> None:
        chunk = self.catch_up.send_chunk(sender, wanted)
        if chunk is not None and self.leadership is not None:
            self.leadership.reconfiguration.record_chunk(sender, chunk)

    def _learn(self, entries: Iterable[Entry]) -> bool:
        """Apply the chosen entries that extend the chosen prefix. Return True if there were any."""
        before = self.log.chosen_upto
        for entry in entries:
            if entry.slot == self.log.chosen_upto + 1:
                if entry.ballot > self._ballot_in_force():
                    # This is a response to an old request, or the first sign of a higher ballot. A
                    # leader with a lower ballot must step down. Otherwise it would declare the slot
                    # chosen under its own ballot, and its followers would execute the value that it
                    # proposed there.
                    if self.role is not Role.FOLLOWER:
                        _LEARNS_OF_HIGHER.hit()
                    self._become_follower(f"learned a value chosen in ballot {entry.ballot}")
                    self._ballot_seen = max(self._ballot_seen, entry.ballot)
                    self._followed = entry.ballot
                record = self.acceptor.learn(entry)
                if record is not None:
                    self.outbox.record(record)
                self._choose(entry.slot)
        if self.leadership is not None:
            self._choose_open_slots(self.leadership)
        return self.log.chosen_upto > before

    def _choose(self, slot: int) -> None:
        entry = self.log.choose(slot)
        if self.leadership is not None:
            self.leadership.proposals.close_slot(slot, len(entry.value.commands))
        chosen = _handed_out(entry)
        self.outbox.chosen.append(chosen)
        if chosen.configuration is not None:
            self._adopt(chosen.configuration)

    def _on_snapshot_saved(self, saved: SnapshotSaved) -> None:
        """Truncate or skip the part of the log that a local or downloaded snapshot covers."""
        if not self.catch_up.keep(saved.snapshot):
            return
        if saved.snapshot.slot > self.log.chosen_upto:
            self._skip_to(saved)
        else:
            if saved.state is not None:
                _OVERTAKEN.hit()
            self.catch_up.truncate()
        self._rewrites_journal = True
        self._lead_when_caught_up()

    def _skip_to(self, saved: SnapshotSaved) -> None:
        slot = saved.snapshot.slot
        assert saved.state is not None, f"nothing to execute slot {slot + 1} on"
        _SKIPS.hit()
        if self.leadership is not None:
            # A higher ballot may have chosen some of these slots, while followers still hold this
            # leader's proposals for them. It must not declare them chosen under its own ballot.
            _LEADER_SKIPS.hit()
            self._become_follower(f"overtaken by a snapshot of slot {slot}")
        self.log.skip_to(slot)
        self._has_gap = True
        configuration = saved.snapshot.configuration
        if configuration is not None and configuration.slot > self.membership.configuration.slot:
            _SKIPS_CHANGE.hit()
            self._adopt(configuration)
        # The snapshot already includes the chosen slots that have not been handed out yet.
        self.outbox.chosen.clear()
        self.outbox.restored = saved
        self.outbox.note(f"installed a snapshot of slot {slot}")

    # ── After a lost disk ────────────────────────────────────────────────────────────────────

    def _advance_rejoin(self, lost_disk: LostDisk) -> None:
        """Advance the rejoin, repeating any request that has not been answered."""
        if lost_disk.wants_floor:
            self._promise_floor(lost_disk)
        else:
            for replica in lost_disk.peers_to_ask(self.leader, self._followed):
                self.outbox.send(replica, Rejoin(lost_disk.nonce))
        self._vote_again_when_caught_up(lost_disk)

    def _on_rejoin(self, sender: ReplicaId, rejoin: Rejoin) -> None:
        """Report this replica's promise, unless it has lost its own disk."""
        if self.acceptor.is_rejoining:
            if self.lost_disk is not None:
                self.lost_disk.on_rejoin(sender)
            return
        _ASKED_BY_LOST.hit()
        reply = RejoinReply(
            nonce=rejoin.nonce,
            promised=max(self.acceptor.promised, self._ballot_seen),
            leads=None if self.leadership is None else self.leadership.ballot,
            accepted_upto=self.log.accepted_upto,
        )
        self.outbox.send(sender, reply)

    def _on_rejoin_reply(self, sender: ReplicaId, reply: RejoinReply) -> None:
        lost_disk = self.lost_disk
        if lost_disk is None or reply.nonce != lost_disk.nonce:
            return
        if lost_disk.on_rejoin_reply(sender, reply):
            self.outbox.note(f"will vote again after catching up to slot {lost_disk.goal}")
        elif lost_disk.wants_floor:
            self._promise_floor(lost_disk)
        self._vote_again_when_caught_up(lost_disk)

    def _promise_floor(self, lost_disk: LostDisk) -> None:
        """Keep every forgotten promise by promising a ballot above all of them."""
        _ALL_ANSWERED.hit()
        floor = max(lost_disk.highest, self._ballot_seen).next_for(self.replica)
        lost_disk.floor = self._ballot_seen = floor
        self.outbox.record(self.acceptor.promise(floor))
        self.outbox.note(f"rejoining: all peers have responded; promised ballot {floor}")

    def _vote_again_when_caught_up(self, lost_disk: LostDisk) -> None:
        if not lost_disk.has_caught_up(self.log.chosen_upto):
            return
        _REJOINED.hit()
        # This record precedes the first vote in the journal, so a restart that finds a vote also
        # finds it.
        self.outbox.record(RejoinedRecord())
        self.acceptor.is_rejoining = False
        self.lost_disk = None
        self.outbox.note("finished rejoining after the lost disk, and votes again")


def _handed_out(entry: Entry) -> Chosen:
    """Convert an entry to the `Chosen` that the driver receives."""
    value = entry.value
    if isinstance(value, Members):
        return Chosen(entry.slot, (), Configuration(entry.slot, value.replicas, value.removed))
    return Chosen(entry.slot, value.commands)
