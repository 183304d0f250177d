"""The leader: the proposer's side of phase 2, and everything else that only a leader does.

    commands ──▶ Proposals ──▶ Accept ─────▶ all     chosen when a quorum has voted
    queries ───▶ Reads ──────▶ Heartbeat ──▶ all     answered when a quorum has confirmed
    LeadershipTransfer    hands over to another replica; no slot is opened meanwhile
    Reconfiguration       changes the members; no slot is opened until the change is chosen

All of this state is discarded when the leader steps down. The `replica` module decides what is
chosen and which replica leads.

See "Paxos made simple" (Lamport 2001), sections 2.2 and 3.
"""

from collections.abc import Callable, Sequence
from typing import Final

from gong.node.core.interface import Add, Refusal, Remove
from gong.node.core.log import Entry, Members, Noop, Value
from gong.node.core.multipaxos.acceptor import Acceptor
from gong.node.core.multipaxos.campaign import Campaign
from gong.node.core.multipaxos.clock import Clock
from gong.node.core.multipaxos.leadership_transfer import LeadershipTransfer
from gong.node.core.multipaxos.leases import Lease, held_ns
from gong.node.core.multipaxos.membership import Membership
from gong.node.core.multipaxos.messages import (
    Accept,
    Accepted,
    Heartbeat,
    HeartbeatReply,
    Message,
    Record,
    TransferLeadership,
)
from gong.node.core.multipaxos.proposals import OpenSlot, Proposals
from gong.node.core.multipaxos.reading import Reads
from gong.node.core.multipaxos.reconfiguration import Reconfiguration
from gong.node.core.outbox import Outbox
from gong.node.core.settings import Settings
from gong.node.marks import always, sometimes
from gong.node.types import (
    ClientId,
    Command,
    Query,
    ReplicaId,
    ReplicaInfo,
    RequestNumber,
    majority,
)

_FILLS_A_HOLE = sometimes("a new leader fills a hole with a no-op")
_PROPOSES_AGAIN = sometimes("a new leader proposes a recovered value")
_OVERLOADED = sometimes("a leader refuses a command because too many wait")
_WITHDRAWN = sometimes("a withdrawn command is dropped before it has a slot")
_SLOTS_IN_FLIGHT = sometimes("commands wait because too many slots are open")
_SENT_AGAIN = sometimes("a proposal is sent again")
_VOTES_OVERTAKE = sometimes("a slot has a quorum of votes before the previous slot")
_OWN_VALUE = always("a leader chooses only what it accepted under its own ballot")
_WHAT_WAITS = sometimes("a leader that steps down refuses a waiting command")
_QUERIES_OVERLOAD = sometimes("a leader refuses a query because too many wait")
_BY_LEASE = sometimes("a query is answered by a lease")
_ROUND_AT_ONCE = sometimes("a query begins a round at once")
_WAITS_FOR_RECOVERY = sometimes(
    "a confirmed query waits until what a new leader recovers is chosen"
)
_QUERY_WAITS = sometimes("a leader that steps down refuses a query that waits")
_TRANSFERS = sometimes("a leader transfers its leadership")
_IN_VAIN = sometimes("a transfer ends without another leader")
_SETTLES = sometimes("the first slot of new members is opened")
_ASKS_NEW_MEMBERS = sometimes("a leader asks new members for their promise before it goes on")
_LAGS_BEHIND_NEW = sometimes("a leader must catch up with a new member")
_REMOVED_LEADS = sometimes("a leader that was removed transfers its leadership")


class Leadership:
    """The state of a replica while it leads under one ballot."""

    def __init__(
        self,
        campaign: Campaign,
        *,
        acceptor: Acceptor,
        membership: Membership,
        settings: Settings,
        clock: Clock,
        outbox: Outbox[Message, Record],
        fetch: Callable[[ReplicaId], None],
    ) -> None:
        """`campaign` has a quorum of promises. `fetch` requests chosen slots from a peer."""
        self._acceptor: Final = acceptor
        self._log: Final = acceptor.log
        self._membership: Final = membership
        self._settings: Final = settings
        self._clock: Final = clock
        self._outbox: Final = outbox
        self._fetch: Final = fetch
        self.ballot: Final = campaign.ballot
        self.campaign: Final = campaign
        """The promises that this leadership relies on. A membership change requires more."""
        self.recovers_upto: Final = max(campaign.chosen_upto, campaign.reported_upto)
        """Lower ballots may have chosen values up to this slot, and never will above it."""
        self.has_chosen = False
        """Whether a slot was chosen in this ballot."""
        self.is_steady = False
        """Whether recovery is complete, no membership change is planned or in progress, and a
        quorum has promised. It is cached so that it need not be checked for every slot.
        """
        leader, members = self.ballot.replica, membership.members
        self.followers: Final = Followers(leader, members, clock.now)
        self.proposals: Final = Proposals(members, self._log.chosen_upto + 1, clock.now)
        self.reads: Final = Reads(leader, members, Lease(self._lease_held_ns()))
        self.transfer: LeadershipTransfer | None = None
        """The leadership transfer in progress, during which no slot is opened."""
        self.reconfiguration: Final = Reconfiguration(settings=settings, clock=clock, outbox=outbox)

    # ── Calls from the replica ───────────────────────────────────────────────────────────────

    def begin(self) -> None:
        """Propose every value that may have been chosen again, fill holes, and start serving."""
        first, last = self.proposals.next_slot, self.campaign.reported_upto
        recovery = f"recovering slots {first} to {last}" if first <= last else "nothing to recover"
        self._outbox.note(f"now leads with ballot {self.ballot}; {recovery}")
        self._advance_recovery()
        self.send_heartbeats()

    def heartbeat_and_check_quorum(self) -> bool:
        """Send a heartbeat. Return False instead if the leader no longer hears a quorum."""
        timeout = self._settings.election_timeout_ticks
        if not self.followers.has_active_quorum(self._clock.now, timeout):
            return False
        self.send_heartbeats()
        self._repeat_proposals()
        self.proposals.ask_all()
        if self._membership.is_member and not self.campaign.promises.is_reached:
            self.send_prepares()
        return True

    def do_pending_work(self, *, more_comes: bool) -> None:
        """Do the pending work before a `Ready` is taken; `Core.take_ready` defines `more_comes`."""
        self._advance_transfer()
        if not self.is_steady:
            self._advance_recovery()
            self._advance_reconfiguration()
        if self.proposals.pending and not (more_comes and self.waits_for_batch):
            self._propose_pending()
        if self.reads:
            self._advance_reads()

    @property
    def is_idle(self) -> bool:
        """Whether `do_pending_work` has nothing to do, however much time passes."""
        has_requests = bool(self.proposals.pending or self.reads)
        return self.is_steady and self.transfer is None and not has_requests

    def switch_members(self) -> None:
        """Switch every quorum to the new members, keeping what is known about those that stay."""
        members = self._membership.members
        self.is_steady = False
        self.reconfiguration.end()
        self.proposals.members = members
        self.followers.set_members(members, self._clock.now)
        self.campaign.set_members(members, self._log.chosen_upto + 1)
        self.reads.set_members(members)
        # Send immediately, so that the members learn of the change and can vote in the next slot.
        self.send_heartbeats()
        if self._membership.is_member and not self.campaign.promises.is_reached:
            _ASKS_NEW_MEMBERS.hit()
            self.send_prepares()

    def end(self) -> None:
        """Refuse the waiting commands and queries. Proposed commands may still be chosen."""
        for command in self.proposals.pending:
            _WHAT_WAITS.hit()
            self._outbox.refuse(command, Refusal.NOT_LEADER)
        for query in self.reads.take_all():
            _QUERY_WAITS.hit()
            self._outbox.refuse(query, Refusal.NOT_LEADER)

    # ── Commands ─────────────────────────────────────────────────────────────────────────────

    def enqueue(self, command: Command) -> None:
        """Queue a command for a slot, or refuse it if too many are waiting."""
        if len(self.proposals.pending) >= self._settings.pending_max:
            _OVERLOADED.hit()
            self._outbox.refuse(command, Refusal.OVERLOADED)
        else:
            self.proposals.add(command, self._clock.now)

    def enqueue_own(self, command: Command) -> None:
        """Queue one of the leader's own commands, regardless of how many are waiting."""
        self.proposals.add(command, self._clock.now)

    def withdraw(self, requests: tuple[tuple[ClientId, RequestNumber], ...]) -> None:
        """Drop the withdrawn commands that have not been proposed. The rest may still be chosen."""
        for command in self.proposals.withdraw(requests):
            _WITHDRAWN.hit()
            self._outbox.refuse(command, Refusal.WITHDRAWN)

    @property
    def waits_for_batch(self) -> bool:
        """Whether commands are held back for the next requests of the last slot's clients."""
        return self.proposals.waits_for_batch(self._settings) and self._takes_new

    @property
    def _takes_new(self) -> bool:
        """Whether new commands can be given slots now."""
        if self.is_steady:
            return self.transfer is None
        plan = self.reconfiguration.plan
        return (
            self.transfer is None
            and (plan is None or not plan.has_caught_up)
            and self._may_open_next
        )

    def _propose_pending(self) -> None:
        if not self._takes_new:
            return
        proposals, settings = self.proposals, self._settings
        while proposals.may_open(settings, self._clock.now):
            self.propose(
                proposals.next_batch(
                    commands_max=settings.batch_commands_max, bytes_max=settings.batch_bytes_max
                )
            )
        if len(proposals.open) >= settings.slots_in_flight_max and proposals.pending:
            _SLOTS_IN_FLIGHT.hit()

    # ── Recovery ─────────────────────────────────────────────────────────────────────────────

    def _advance_recovery(self) -> None:
        """Propose the reported slots again, pausing at an unchosen membership change."""
        while self.proposals.next_slot <= self.campaign.reported_upto and self._may_open_next:
            self.propose(self._value_to_recover(self.proposals.next_slot))

    def _value_to_recover(self, slot: int) -> Value:
        """The only value that may have been chosen in `slot`, or a no-op when none was."""
        reported = self.campaign.reported.get(slot)
        if reported is None:
            # No acceptor in the quorum has a value for this slot, so none was chosen. Later slots
            # may be chosen, and cannot be executed past a hole, so propose a no-op ("Paxos made
            # simple", section 3).
            _FILLS_A_HOLE.hit()
            return Noop()
        _PROPOSES_AGAIN.hit()
        return reported.value

    # ── Phase 2 ──────────────────────────────────────────────────────────────────────────────

    @property
    def _may_open_next(self) -> bool:
        """Whether the members for the next slot are known, and a quorum of them has promised."""
        return (
            not self.reconfiguration.slot
            and self._membership.is_member
            and self.has_promises
            and self.campaign.truncated_upto <= self._log.chosen_upto
        )

    @property
    def has_promises(self) -> bool:
        """Whether a quorum of the members for the next slot has promised this ballot."""
        return self.campaign.promises.is_reached

    def send_prepares(self) -> None:
        """Send `Prepare` to the members that have not promised this ballot."""
        self.campaign.send_prepares(self._membership.members, self._outbox)

    def propose(self, value: Value) -> None:
        """Phase 2a. The local acceptor accepts immediately, and its vote counts once durable."""
        quorum = self.proposals.likely_quorum(self._settings, self._clock.now)
        slot = self.proposals.open_slot(value, self._clock.now)
        if isinstance(value, Members):
            self.reconfiguration.note_proposal(slot, value)
            self.is_steady = False
        # `Accept` may be sent before the local record is durable. It makes no claim about this
        # disk, and after a crash this replica never proposes under this ballot again.
        accept = self._accept(slot, value)
        for peer in self._recipients():
            may_wait = self.is_steady and quorum is not None and not quorum.has(peer)
            self._outbox.send(peer, accept, may_wait=may_wait)
        self._outbox.record(self._acceptor.accept(Entry(slot, self.ballot, value)))
        self._outbox.send_after_persist(self._membership.replica, Accepted(self.ballot, slot))

    def _accept(self, slot: int, value: Value) -> Accept:
        configured_in = self._membership.configuration.slot
        return Accept(self.ballot, slot, value, self._log.chosen_upto, configured_in)

    def _repeat_proposals(self) -> None:
        now, timeout = self._clock.now, 2 * self._settings.heartbeat_ticks
        for slot in self.proposals.overdue(now, timeout, self._settings.slots_in_flight_max):
            open_slot = self.proposals.open[slot]
            open_slot.proposed_at = now
            for peer in self._membership.peers:
                if not open_slot.votes.has(peer):
                    _SENT_AGAIN.hit()
                    self._outbox.send(peer, self._accept(slot, open_slot.value))

    def count_vote(self, voter: ReplicaId, slot: int) -> bool:
        """Count a vote for this ballot. Return False if the slot is no longer open."""
        self.followers.record_contact(voter, self._clock.now)
        open_slot = self.proposals.open.get(slot)
        if open_slot is None:
            return False
        open_slot.votes.add(voter)
        if open_slot.votes.is_reached and slot > self._log.chosen_upto + 1:
            _VOTES_OVERTAKE.hit()
        return True

    def next_is_chosen(self) -> bool:
        """Whether the next slot of the log has a quorum of votes. Votes arrive in any order."""
        slot = self._log.chosen_upto + 1
        open_slot = self.proposals.open.get(slot)
        if open_slot is None or not self.is_chosen(open_slot):
            return False
        entry = self._log.get(slot)
        _OWN_VALUE.check(entry is not None and entry.ballot == self.ballot)
        self.has_chosen = True
        return True

    def is_chosen(self, open_slot: OpenSlot) -> bool:
        """Whether a quorum has durably accepted this value under this ballot.

        This is a method only so that a mutant can override it.
        """
        return open_slot.votes.is_reached

    # ── Queries ──────────────────────────────────────────────────────────────────────────────

    def on_query(self, query: Query) -> None:
        """Answer a query immediately if the lease was valid after it arrived, or else queue it."""
        if self.reads.lease.holds(self._lease_clock_ns()) and self.has_recovered:
            _BY_LEASE.hit()
            self._outbox.reads.append(query)
        elif len(self.reads) >= self._settings.pending_max:
            _QUERIES_OVERLOAD.hit()
            self._outbox.refuse(query, Refusal.OVERLOADED)
        else:
            self.reads.add(query, self._round_for_query())

    def _advance_reads(self) -> None:
        """Start a heartbeat round if a query needs one, and answer the confirmed queries."""
        if self.reads.wants_round:
            _ROUND_AT_ONCE.hit()
            self.send_heartbeats()
        if self.has_recovered:
            self._outbox.reads += self.reads.take()
        else:
            _WAITS_FOR_RECOVERY.hit()

    @property
    def has_recovered(self) -> bool:
        """Whether this replica has executed everything that lower ballots may have chosen.

        Until then, its state may lack a write that the previous leader acknowledged.
        """
        return self.has_promises and self._log.chosen_upto >= self.recovers_upto

    def _round_for_query(self) -> int:
        """Return the round that must confirm a query that arrives now: the next one to begin.

        A confirmation of an earlier round may have been sent before the query, and the leader may
        have been replaced since.

        This is a method only so that a mutant can override it.
        """
        return self.reads.round + 1

    def send_heartbeats(self) -> None:
        """Start a heartbeat round."""
        number = self.reads.begin_round(self._lease_clock_ns())
        heartbeat = Heartbeat(self.ballot, self._log.chosen_upto, number)
        for peer in self._recipients():
            self._outbox.send(peer, heartbeat)

    def on_heartbeat_reply(self, follower: ReplicaId, reply: HeartbeatReply) -> None:
        """Process the acknowledgement of a heartbeat."""
        if reply.ballot == self.ballot:
            self.followers.record_contact(follower, self._clock.now)
            self.reads.record_ack(follower, reply.round)
        self.reconfiguration.record_slot(follower, reply.chosen_upto, of=self._log.chosen_upto)

    def _lease_clock_ns(self) -> int:
        """Read the clock that times the lease. It must keep running while the replica is paused.

        This is a method only so that a mutant can override it.
        """
        return self._clock.shown_ns

    def _lease_held_ns(self) -> int:
        """Return how long a lease is held from the start of its round: less than it is granted.

        This is a method only so that a mutant can override it.
        """
        return held_ns(self._settings)

    # ── Leadership transfer ──────────────────────────────────────────────────────────────────

    def transfer_to(self, to: ReplicaId | None) -> None:
        """Transfer leadership to `to`, or if that is None to the follower heard most recently."""
        target = to if to is not None else self.followers.most_recently_active
        if target not in self._membership.peers:
            return  # the target is this replica, is not a member, or does not exist
        _TRANSFERS.hit()
        self._outbox.note(f"transferring leadership to replica {target}")
        self._begin_transfer(target)

    def _begin_transfer(self, to: ReplicaId) -> None:
        self._end_lease()
        ends_at = self._clock.now + self._settings.election_timeout_ticks
        self.transfer = LeadershipTransfer(to, ends_at)

    def _end_lease(self) -> None:
        """End the lease for the rest of this ballot, so that queries need a quorum again.

        The target's campaign names this ballot, which overrides all grants made to it. That
        campaign may start late, long after the transfer has timed out.

        This is a method only so that a mutant can override it.
        """
        self.reads.lease.end()

    def _advance_transfer(self) -> None:
        """Once all open slots are chosen, ask the target to take over, at most once per tick."""
        transfer = self.transfer
        if transfer is None:
            return
        if transfer.has_timed_out(self._clock.now):
            _IN_VAIN.hit()
            self._outbox.note(
                f"leadership transfer failed: replica {transfer.to} did not take over"
            )
            self.transfer = None
        elif not self.proposals.open and transfer.is_request_due(self._clock.now):
            self._outbox.send(transfer.to, TransferLeadership(self.ballot, self._log.chosen_upto))

    # ── Membership changes ───────────────────────────────────────────────────────────────────

    def change_members(self, change: Add | Remove) -> None:
        """Begin a change for which there is no `obstacle`."""
        self.is_steady = False
        self.reconfiguration.begin(change, self._membership.configuration)
        if isinstance(change, Add):
            self.send_heartbeats()

    def _advance_reconfiguration(self) -> None:
        """Advance a membership change that is planned or has just been chosen."""
        if not self._membership.is_member:
            self._leave()
        elif not self._may_open_next:
            self._catch_up_with_new()
        elif not self._membership.is_settled:
            if not self.proposals.open:
                # Settle the change with a no-op, instead of waiting for the next command.
                _SETTLES.hit()
                self.propose(Noop())
        elif self.reconfiguration.plan is None:
            self.is_steady = self.proposals.next_slot > self.campaign.reported_upto
        elif self.transfer is None:
            value = self.reconfiguration.next_value(
                self.reconfiguration.plan,
                has_open=bool(self.proposals.open),
                has_chosen=self.has_chosen,
            )
            if value is not None:
                self.propose(value)
            if isinstance(value, Members):
                words = self.reconfiguration.describe()
                self._outbox.note(f"proposed a membership change: {words}")

    def _catch_up_with_new(self) -> None:
        """Fetch slots that new members have truncated; they may be past a recovered change."""
        if self.campaign.truncated_upto > self._log.chosen_upto:
            _LAGS_BEHIND_NEW.hit()
            self._fetch(self.campaign.most_up_to_date)

    def _leave(self) -> None:
        """Transfer leadership after this leader's removal. It opens no more slots."""
        target = self.followers.most_recently_active
        if self.transfer is None and target is not None:
            _REMOVED_LEADS.hit()
            self._begin_transfer(target)
            self._outbox.note(f"was removed; transferring leadership to replica {target}")

    def _recipients(self) -> tuple[ReplicaId, ...]:
        """Return the replicas that receive this leader's proposals and heartbeats."""
        if self.is_steady or (
            self._membership.is_settled and not self.reconfiguration.is_in_progress
        ):
            return self._membership.peers
        replica = self._membership.replica
        return tuple(info.replica for info in self.acquainted if info.replica != replica)

    @property
    def acquainted(self) -> tuple[ReplicaInfo, ...]:
        """The replicas to connect to, including any that is being added."""
        newcomers = self.reconfiguration.newcomers
        if not newcomers:
            return self._membership.acquainted
        known = {info.replica: info for info in (*self._membership.acquainted, *newcomers)}
        return tuple(known[replica] for replica in sorted(known))


class Followers:
    """When the leader last heard from each member."""

    def __init__(self, leader: ReplicaId, members: Sequence[ReplicaId], now: int) -> None:
        self._leader: Final = leader
        # A new leader has just received promises from a quorum.
        self._heard_at = dict.fromkeys(members, now)

    def set_members(self, members: Sequence[ReplicaId], now: int) -> None:
        """Switch to new members."""
        self._heard_at = {member: self._heard_at.get(member, now) for member in members}

    def record_contact(self, follower: ReplicaId, now: int) -> None:
        """Note that a message from `follower` has shown that it follows this leader."""
        if follower in self._heard_at:
            self._heard_at[follower] = now

    def silent(self, now: int, timeout: int) -> list[ReplicaId]:
        """Return the followers that were not heard within `timeout` ticks."""
        return [
            member
            for member, at in self._heard_at.items()
            if member != self._leader and now - at >= timeout
        ]

    def has_active_quorum(self, now: int, timeout: int) -> bool:
        """Whether a quorum, the leader included, was heard within `timeout` ticks."""
        active = len(self._heard_at) - len(self.silent(now, timeout))
        return active >= majority(tuple(self._heard_at))

    @property
    def most_recently_active(self) -> ReplicaId | None:
        """The follower heard most recently (the lowest ID in a tie), or None if there is none."""
        others = [member for member in self._heard_at if member != self._leader]
        return max(others, key=lambda member: self._heard_at[member], default=None)
