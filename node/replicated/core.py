"""Extend Multi-Paxos so that every member can make calls, over the links that it already has.

    update   follower ── Forward ──▶ leader ── Accept … Commit ──▶ all members execute it
    read     follower ── Confirm ──▶ leader, which checks with a quorum that it still leads
                      ◀─ Confirmed ─ the follower reads its own object once it has reached that slot

So a member takes every result from its own object, and follows a new leader as soon as it knows of it.
Any of these messages may be lost, because `caller` repeats its requests. For the reads, see Ongaro,
"Consensus: bridging theory and practice" (2014), section 6.4.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, Final

from gong.node.core.ballot import Ballot
from gong.node.core.batching import Batching
from gong.node.core.interface import LeaderHint, Propose, Ready, SnapshotSaved, Tick
from gong.node.core.multipaxos.leader import Leadership
from gong.node.core.multipaxos.messages import Chunk
from gong.node.core.multipaxos.replica import MultiPaxos, Parts
from gong.node.marks import sometimes
from gong.node.protocols import Protocol
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.replicated.machine import ObjectMachine
from gong.node.settings import Snapshots
from gong.node.types import ClientId, Command, Query, ReplicaId, RequestNumber

_OUTDATED_TRUNCATES = sometimes("an outdated member replaces its log with a snapshot")


@dataclass(frozen=True, slots=True)
class Forward:
    """Asks the leader to propose commands."""

    commands: tuple[Command, ...]


@dataclass(frozen=True, slots=True)
class Commit:
    """Announces chosen slots without waiting for the next heartbeat.

    It leaves before the leader executes them. A slow method therefore pauses all members
    at once, and none of them mistakes the pause for a failure of the leader.
    """

    ballot: Ballot
    chosen_upto: int


@dataclass(frozen=True, slots=True)
class Confirm:
    """Asks the leader which slots a read must see."""

    client: ClientId
    number: RequestNumber


@dataclass(frozen=True, slots=True)
class Confirmed:
    """The response to `Confirm`."""

    client: ClientId
    number: RequestNumber
    chosen_upto: int


@dataclass(frozen=True, slots=True)
class Busy:
    """Announces that the sender may be silent for this long, because it is encoding a large object.

    Otherwise each snapshot could cause an election. The sender's next message ends the allowance.
    """

    milliseconds: int


@dataclass(frozen=True, slots=True)
class Behind:
    """Asks for a snapshot that includes this slot, whose calls the sender's release must not execute."""

    slot: int


@dataclass(frozen=True, slots=True)
class Serving:
    """Says that the sender has the release that is in force, and could replace an outdated leader."""


class _Leadership(Leadership):
    _announced = 0

    def do_pending_work(self, *, more_comes: bool) -> None:
        outbox: Any = self._outbox
        chosen_upto = self._log.chosen_upto
        if chosen_upto > self._announced:
            self._announced = chosen_upto
            commit = Commit(self.ballot, chosen_upto)
            for peer in self._recipients():
                outbox.send(peer, commit)
        super().do_pending_work(more_comes=more_comes)
        confirmed = outbox.reads
        outbox.reads = []
        for query in confirmed:
            if not query.body.isdigit():  # the member's own query, or a client's encoded call
                outbox.reads.append(query)
            else:  # it names the follower that has asked
                outbox.send(int(query.body), Confirmed(query.client, query.number, chosen_upto))


class ObjectCore(MultiPaxos):
    """The core of one member. The member has at most one query at a time."""

    parts = Parts(leadership=_Leadership)

    def __init__(
        self,
        *,
        on_leader: Callable[[LeaderHint], None] = lambda _hint: None,
        may_add: Callable[[ReplicaId], bool] = lambda _newcomer: True,
        **named: Any,  # noqa: ANN401 - what cores are made of
    ) -> None:
        super().__init__(**named)
        self._report_leader = on_leader
        """Called when the leader or its ballot has changed."""
        self._may_add = may_add
        """Whether a newcomer has executed the log. A member that cannot would weaken the quorum."""
        self._forwarded = Batching(0)
        self._excused: dict[ReplicaId | None, int] = {}
        """The ticks that do not count towards the election timeout, if that member leads."""
        self._query: Query | None = None
        self._query_slot: int | None = None
        """The slot that `_query` must see, once the leader has named it."""

    def step(self, event: Any, /) -> None:  # noqa: ANN401 - any input or message
        """Process one event."""
        if self.leadership is None and type(event) is Propose:
            self._forwarded.add(event.command, 0)
        elif type(event) is Tick and self._excused.get(self.leader):
            self._excused[self.leader] -= 1
        else:
            super().step(event)

    def take_ready(self, *, more_comes: bool = False) -> Ready[Any, Any] | None:
        """Return all outstanding work. Calls arrive in batches, so a slot never waits for more."""
        while self._forwarded.pending:
            commands = self._forwarded.take(
                commands_max=self.settings.batch_commands_max,
                bytes_max=self.settings.batch_bytes_max,
            )
            self._send_to_leader(Forward(commands))
        if self._query_slot is not None and self._query_slot <= self.log.chosen_upto:
            assert self._query is not None
            self.outbox.reads.append(self._query)
            self._query = self._query_slot = None
        plan = None if self.leadership is None else self.leadership.reconfiguration.plan
        if plan is not None and plan.newcomer is not None:
            plan.has_caught_up &= self._may_add(plan.newcomer.replica)
        ready = super().take_ready()
        if ready is not None and ready.leader_hint is not None:
            self._report_leader(ready.leader_hint)
        return ready

    def is_recent(self, slot: int) -> bool:
        """Whether a member that keeps up with the leader could be executing this slot."""
        newest = max(self.log.chosen_upto, self.catch_up.goal)
        return newest - slot <= self.settings.slots_in_flight_max

    def silent_followers(self) -> list[ReplicaId]:
        """Return the members that are probably down, if this one leads."""
        if self.leadership is None:
            return []
        # A leader that is itself cut off steps down after one timeout.
        timeout = 2 * self.settings.election_timeout_ticks
        return self.leadership.followers.silent(self.clock.now, timeout)

    def _send_to_leader(self, message: Any) -> None:  # noqa: ANN401 - not one of Multi-Paxos
        if self.leader is not None:
            self.outbox.send(self.leader, message)

    def _on_query(self, query: Query) -> None:
        if self.leadership is not None or query.body:  # only a leader reads for a client
            super()._on_query(query)
            return
        if query != self._query:
            self._query = query
            self._query_slot = None
        self._send_to_leader(Confirm(query.client, query.number))

    def _on_message(self, sender: ReplicaId, message: Any) -> None:  # noqa: ANN401 - of either kind
        kind = type(message)
        leadership = self.leadership
        self._excused.pop(sender, None)
        if kind is Busy:
            self._on_busy(sender, message.milliseconds * 1_000_000 // self.settings.tick_ns)
        elif kind is Commit:
            if self._follow(sender, message.ballot):
                self._on_chosen_upto(sender, message.ballot, message.chosen_upto)
        elif kind is Forward:
            if leadership is not None:
                for command in message.commands:
                    leadership.enqueue(command)
        elif kind is Confirm:
            if leadership is not None:
                leadership.on_query(Query(message.client, message.number, b"%d" % sender))
        elif kind is Confirmed:
            is_awaited = self._query == Query(message.client, message.number, b"")
            if is_awaited and self._query_slot is None:
                self._query_slot = message.chosen_upto
        else:
            super()._on_message(sender, message)

    def _on_busy(self, sender: ReplicaId, ticks: int) -> None:
        if self.leadership is None:
            self._excused[sender] = ticks
        else:
            self.leadership.followers.record_contact(sender, self.clock.now + ticks)


class MemberCore(ObjectCore):
    """Adds what a change of the application's release needs: see `releases`."""

    def __init__(self, *, machine: ObjectMachine, limits: Snapshots, **named: Any) -> None:  # noqa: ANN401 - as above
        super().__init__(**named)
        self._machine = machine
        self._limits = limits
        self._source = self.replica
        """The peer from which a snapshot is being downloaded."""
        self.is_stopping = False

    def take_ready(self, *, more_comes: bool = False) -> Ready[Any, Any] | None:
        """Return all outstanding work."""
        if self.is_stopping and self.log.chosen_upto > self._chosen_recorded:
            self._record_chosen()  # so that a restart checks all calls before its block begins
        return super().take_ready(more_comes=more_comes)

    def _on_tick(self) -> None:
        super()._on_tick()
        catch_up = self.catch_up
        catch_up.unusable_from = self._snapshot_needed_from()
        if not catch_up.unusable_from or catch_up.is_saving or not self._heartbeat_due():
            return
        is_downloading = catch_up.downloader.download is not None
        if is_downloading:
            catch_up.fetch(self._source)
        peers = self.membership.peers
        # A process that joins has no other link, and another outdated member has no newer snapshot.
        needs_leader = not self.membership.is_member or self._machine.releases.is_outdated
        if needs_leader and self.leader not in (None, self.replica):
            assert self.leader is not None
            peers = (self.leader,)
        if peers and (not is_downloading or catch_up.downloader.is_stalled(self.clock.now)):
            turn = self.clock.now // self.settings.heartbeat_ticks
            request: Any = Behind(catch_up.unusable_from)
            self.outbox.send(peers[turn % len(peers)], request)

    def _snapshot_needed_from(self) -> int:
        """Return a slot that this member cannot execute, and now needs a peer's snapshot for, or 0."""
        machine = self._machine
        if not machine.is_log_long(self._limits):
            return machine.releases.behind_at
        slot = max(machine.executed_upto, self.catch_up.snapshot_slot) + 1
        return slot if slot <= self.log.chosen_upto else 0

    def _on_message(self, sender: ReplicaId, message: Any) -> None:  # noqa: ANN401 - of any kind
        kind = type(message)
        if kind is Behind:
            if self.catch_up.snapshot_slot >= message.slot:
                self.catch_up.send_chunk(sender, None)
            else:
                self._machine.want_snapshot(message.slot)
        elif kind is Serving:
            is_idle_leader = self.leadership is not None and self.leadership.transfer is None
            if is_idle_leader and self._machine.releases.is_outdated:
                self._on_transfer(sender)
        else:
            super()._on_message(sender, message)
        download = self.catch_up.downloader.download
        if kind is Chunk and download is not None and download.includes(message):
            self._source = sender

    def _on_snapshot_saved(self, saved: SnapshotSaved) -> None:
        slot = saved.snapshot.slot
        if slot <= self.catch_up.snapshot_slot:
            super()._on_snapshot_saved(saved)
            return
        releases = self._machine.releases
        skipped_from = releases.behind_at
        if releases.is_outdated:
            skipped_from = skipped_from or self._machine.executed_upto + 1
        has_skipped_calls = 0 < skipped_from <= slot <= self.log.chosen_upto
        super()._on_snapshot_saved(saved)
        if has_skipped_calls:
            if releases.is_outdated:
                _OUTDATED_TRUNCATES.hit()
            self.outbox.restored = saved
            self.outbox.chosen.clear()
            self._hand_out_after(slot)
        self.catch_up.unusable_from = 0  # the next tick asks the machine again
        sealed_upto = min(slot, self._machine.sealed_upto)
        if sealed_upto > self.log.truncated_upto:
            self.log.truncate(sealed_upto)


PARTS: Final = replace(
    MULTIPAXOS,
    core=ObjectCore,
    messages={
        **MULTIPAXOS.messages,
        57: Serving,
        58: Behind,
        59: Busy,
        60: Forward,
        61: Commit,
        62: Confirm,
        63: Confirmed,
    },
    filling=replace(MULTIPAXOS.filling, lost=(*MULTIPAXOS.filling.lost, Forward)),
    starting_over="take a backup, and pass it to the members of a new cluster as `restore`",
    rescuing=(
        "stop all members, run `gong admin rescue FILE --directory DIR --id ID` for one that has"
        " its data, and start all members with empty directories and restore=FILE"
    ),
)
PROTOCOL: Final = Protocol(name="object", replica="gong.node.replicated.core:PARTS")
