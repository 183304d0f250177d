"""The EPaxos core: every replica serves its own clients, and only conflicting commands are ordered.

    coordinator.py   commits its own clients' commands, in one or two round trips
    acceptor.py      votes in instances
    voting.py        phase 2 of Paxos, for coordinators and recoveries
    recovery.py      finishes instances whose coordinator is silent
    execution.py     executes conflicting commands in the same order everywhere
    reading.py       queries
    catchup.py       lagging replicas
    lost_disk.py     rejoining after a lost disk

The class below ties these together, and implements `gong.node.core.interface`.
docs/internals/epaxos.md explains why the protocol is correct.
"""

from collections.abc import Callable, Iterable
from random import Random
from typing import Any, Final

from gong.node.core.ballot import NO_BALLOT
from gong.node.core.batching import Batching
from gong.node.core.epaxos.acceptor import Acceptor
from gong.node.core.epaxos.catchup import CatchUp
from gong.node.core.epaxos.context import Context, Machine
from gong.node.core.epaxos.coordinator import Coordinator
from gong.node.core.epaxos.execution import Execution
from gong.node.core.epaxos.log import Entry, Log, Phase
from gong.node.core.epaxos.lost_disk import LostDisk
from gong.node.core.epaxos.messages import (
    Accept,
    Accepted,
    Commands,
    Commit,
    CommitRecord,
    Declined,
    Fetch,
    FloorRecord,
    Heartbeat,
    Message,
    PreAccept,
    PreAccepted,
    RaiseFloor,
    RaiseFloorReply,
    Recover,
    RecoverReply,
    Rejoin,
    RejoinReply,
    TruncatedRecord,
    Validate,
    Validated,
    Waiting,
    numbers_in,
)
from gong.node.core.epaxos.reading import Reading
from gong.node.core.epaxos.recovery import Recoveries
from gong.node.core.epaxos.voting import Voting
from gong.node.core.group_context import NOBODY_LEADS
from gong.node.core.interface import (
    Input,
    Propose,
    Read,
    Ready,
    Received,
    Refusal,
    Snapshot,
    SnapshotSaved,
    Status,
    Tick,
    Withdraw,
)
from gong.node.core.multipaxos.messages import Chunk, FetchChunk
from gong.node.core.outbox import Outbox
from gong.node.core.quorum_reads import Numbers, QuorumRead, QuorumReadReply
from gong.node.core.records import BeginRecord, RejoinedRecord, RejoinRecord
from gong.node.core.settings import Settings
from gong.node.core.timeouts import CoordinatorTimeout
from gong.node.errors import ProtocolViolation
from gong.node.instances import CHECKPOINT, InstanceSet, instance_at, number_of, row_of, text_of
from gong.node.marks import sometimes
from gong.node.types import ReplicaId, ReplicaInfo, Role

_ASKED_AGAIN = sometimes("commands whose instance ended as a no-op get another one")
_RESTORED = sometimes("a snapshot replaces the executed instances")
_TRUNCATES = sometimes("instances before a checkpoint are truncated")
_REJOINED = sometimes("a replica that lost its instances votes again")


KEYS_MAX: Final = 100_000
"""A conflict table with more keys than this triggers a checkpoint, which empties it."""

CHECKPOINT_TICKS: Final = 1000
"""Replicas can compare their states only at checkpoints, so one is proposed after this many ticks
if anything was executed.
"""

AWAITED_MAX: Final = 256
"""Instances of a row that get a recovery timer at once when something waits for them. This is more than a dead
coordinator leaves open, and it keeps the cost of a heartbeat independent of how far a replica lags."""


_Handler = Callable[[ReplicaId, Any], None]


class EPaxos:
    """One replica. Implements `gong.node.core.interface.Core`."""

    # Mutants substitute their own classes.
    acceptor_class: type[Acceptor] = Acceptor
    coordinator_class: type[Coordinator] = Coordinator
    execution_class: type[Execution] = Execution
    log_class: type[Log] = Log
    reading_class: type[Reading] = Reading
    recoveries_class: type[Recoveries] = Recoveries

    def __init__(
        self,
        *,
        replica: ReplicaId,
        members: Iterable[ReplicaId | ReplicaInfo],
        settings: Settings,
        random: Random,
        machine: Machine,
        records: Iterable[object] = (),
        snapshot: Snapshot | None = None,
    ) -> None:
        """`machine` executes what this core hands out, and has the state of `snapshot`."""
        records = tuple(records)
        self._begun = next((r for r in records if isinstance(r, BeginRecord)), None)
        if self._begun is not None and self._begun.members:
            members = self._begun.members  # the journal overrides the configuration file
        numbers = tuple(sorted(m.replica if isinstance(m, ReplicaInfo) else m for m in members))
        self._outbox: Outbox[Message, object] = Outbox()
        slot = 0 if snapshot is None else snapshot.slot
        self.log: Final = self.log_class(
            len(numbers), machine.touched, machine.executed.copy(), machine.before.copy(), slot
        )
        self.log.checkpoint = machine.checkpoint
        self._context: Final = Context(
            me=replica, members=numbers, settings=settings, random=random, machine=machine,
            log=self.log, outbox=self._outbox, commit=self.learn,
            timeout=CoordinatorTimeout(settings.election_timeout_ticks, len(numbers), random),
        )  # fmt: skip
        self._settings: Final = settings
        self._slot_of_checkpoint = 0
        """The position of the last checkpoint in this replica's execution order."""
        self._own: dict[int, Commands] = {}
        """This replica's own instances that have not been executed."""
        self._batching: Final = Batching(0)
        self._wants_checkpoint = False
        self._checkpoint_due = CHECKPOINT_TICKS
        self._truncated_upto = 0
        self._replay(records)
        context = self._context
        self.acceptor: Final = self.acceptor_class(context)
        self.voting: Final = Voting(context, self.acceptor)
        self.coordinator: Final = self.coordinator_class(context, self.voting)
        self.recoveries: Final = self.recoveries_class(context, self.voting)
        self.reading: Final = self.reading_class(context)
        self.catch_up: Final = CatchUp(context, snapshot)
        self._lost_disk = LostDisk(context) if context.is_rejoining else None
        self.execution: Final = self.execution_class(
            self.log, self._outbox, slot, context.get_or_create, self._on_executed
        )
        self._requests: Final = self._request_handlers()
        self._handlers: Final = self._message_handlers()
        # An earlier incarnation may have promised to recover these instances.
        self._need_upto(tuple(self.log.conflicts.highest))
        self._start_timers()
        self._own.update({each: () for each in self.log.open if row_of(each) == context.row})
        self.execution.execute_all_ready()

    def _request_handlers(self) -> dict[type, _Handler]:
        return {
            PreAccept: self.acceptor.on_pre_accept,
            Accept: self.acceptor.on_accept,
            Recover: self.acceptor.on_recover,
            Validate: self.acceptor.on_validate,
        }

    def _message_handlers(self) -> dict[type, _Handler]:
        return {
            **dict.fromkeys(self._requests, self._on_request),
            PreAccepted: self.coordinator.on_pre_accepted,
            Accepted: self.voting.on_accepted,
            Commit: self._on_commit,
            RecoverReply: self.recoveries.on_recover_reply,
            Validated: self.recoveries.on_validated,
            Waiting: self._on_waiting,
            Declined: self._on_declined,
            QuorumRead: self._on_quorum_read,
            QuorumReadReply: self.reading.on_quorum_read_reply,
            Heartbeat: self.catch_up.on_heartbeat,
            Fetch: self.catch_up.on_fetch,
            FetchChunk: self.catch_up.snapshots.send,
            Chunk: self._on_chunk,
            **dict.fromkeys((Rejoin, RaiseFloor, RejoinReply, RaiseFloorReply), self._on_rejoining),
        }

    def _replay(self, records: Iterable[object]) -> None:
        for record in records:
            match record:
                case RejoinRecord():
                    self._context.is_rejoining = True
                case RejoinedRecord():
                    self._context.is_rejoining = False
                case FloorRecord(floor):
                    self.log.conflicts.raise_floor(floor)
                case TruncatedRecord(upto):
                    self._truncated_upto = upto
                case _:
                    self.log.replay(record)
        for instance, entry in self.log.open.items():
            # Recover its own instances immediately, since only this replica knows that they were
            # abandoned.
            is_own = row_of(instance) == self._context.row
            entry.due = 1 if is_own else self._context.recovery_deadline(instance)

    # ── What a driver calls ──────────────────────────────────────────────────────────────────

    def step(self, event: Received[Message] | Input, /) -> None:
        """Process one event."""
        match event:
            case Received(sender, message):
                if sender == self._context.me or self._is_near(message):
                    self._handlers[type(message)](sender, message)
            case Propose(command):
                if len(self._batching.pending) >= self._settings.pending_max:
                    self._outbox.refuse(command, Refusal.OVERLOADED)
                else:
                    self._batching.add(command, self._context.now)
            case Read(query):
                self.reading.on_query(query)
            case Withdraw(requests):
                for command in self._batching.withdraw(requests):
                    self._outbox.refuse(command, Refusal.WITHDRAWN)
                self.reading.withdraw(frozenset(requests))
            case SnapshotSaved():
                self._on_snapshot_saved(event)
            case Tick():
                self._on_tick()
            case _:
                pass  # there is no leader, and the membership is fixed

    def take_ready(self, *, more_comes: bool = False) -> Ready[Message, object] | None:
        """Return all outstanding work."""
        if not self._context.is_rejoining and not (more_comes and self.waits_for_batch):
            self._begin_instances()
        self.reading.begin()
        self.reading.answer()
        return self._outbox.take(NOBODY_LEADS)

    @property
    def waits_for_batch(self) -> bool:
        """Whether commands are held back for the next requests of the last instance's clients."""
        return not self._own and self._batching.is_smaller_than_expected(self._settings)

    def status(self) -> Status:
        """Return the replica's current status."""
        return Status(
            replica=self._context.me,
            role=Role.EQUAL,
            ballot=NO_BALLOT,
            leader=None,
            chosen_upto=self.execution.slot,
            accepted_upto=self.execution.slot + len(self.log.open),
            noted_upto=tuple(self.log.conflicts.highest),
            truncated_upto=self._truncated_upto,
            snapshot_slot=self.catch_up.snapshots.store.slot,
            is_rejoining=self._context.is_rejoining,
            change="" if self._lost_disk is None else self._lost_disk.describe(),
            lag=self.catch_up.describe(),
        )

    # ── Commands ─────────────────────────────────────────────────────────────────────────────

    def _begin_instances(self) -> None:
        settings, batching = self._settings, self._batching
        if self._wants_checkpoint and len(self._own) < settings.slots_in_flight_max:
            self._wants_checkpoint = False
            self._begin((CHECKPOINT,))
        # Open instances are bounded. Under constant conflicts, each could otherwise depend on a
        # later one, and none would ever be executed.
        while batching.may_propose(settings, self._context.now, others=len(self._own)):
            self._begin(
                batching.take(
                    commands_max=settings.batch_commands_max, bytes_max=settings.batch_bytes_max
                )
            )

    def _begin(self, commands: Commands) -> None:
        self._own[self.coordinator.begin(commands)] = commands

    def learn(self, instance: int, commands: Commands | None, deps: Numbers) -> None:
        """Record the committed commands and dependencies of an instance."""
        if self.log.is_truncated(instance):
            return
        entry = self._context.get_or_create(instance)
        if entry.is_committed:
            assert deps == entry.deps, (instance, deps, entry.deps)
            assert commands in {None, entry.commands}, (instance, commands, entry.commands)
            return
        if commands is None and entry.first_commands is None:
            entry.due = self._context.now  # the commands never arrived, so recover them
            return
        was_known = entry.phase is not Phase.UNKNOWN
        self.log.commit(instance, entry, commands, deps)
        is_recorded = was_known and entry.commands == entry.first_commands
        self._outbox.record(CommitRecord(instance, None if is_recorded else entry.commands, deps))
        self.coordinator.attempts.pop(instance, None)
        self.voting.drop(instance)
        self.recoveries.settle(instance)
        if entry.is_saved:
            self.execution.execute_ready(instance)

    def _on_saved(self, instance: int) -> None:
        """Execute a fast-committed instance, now that its commit is durable."""
        entry = self.log.entries.get(instance)
        if entry is not None and not entry.is_saved:
            entry.is_saved = True
            self.execution.execute_ready(instance)

    def _on_executed(self, instance: int, entry: Entry) -> None:
        commands = self._own.pop(instance, None)
        if commands is not None:
            self._batching.on_answered(len(commands))
            if not entry.commands:
                self._propose_again(commands)
        if entry.commands and entry.touched is None:
            self._slot_of_checkpoint = entry.executed_at
            self._checkpoint_due = self._context.now + CHECKPOINT_TICKS
            self.log.pass_checkpoint(instance)

    def _propose_again(self, commands: Commands) -> None:
        """Propose commands again, usually because a recovery made their instance a no-op.

        Sessions ensure that they are not executed twice.
        """
        _ASKED_AGAIN.hit()
        for command in commands:
            if command != CHECKPOINT:
                self._batching.add(command, self._context.now)

    def _is_near(self, message: Message) -> bool:
        """Whether the instances in a message are close enough to the known ones to process it.

        An instance number must not determine how much memory is allocated.

        Raises:
            ProtocolViolation: the message cannot come from a member of this group.
        """
        highest, ahead = self.log.conflicts.highest, self._settings.slots_ahead_max
        instance = getattr(message, "instance", None)
        if instance is not None:
            row, number = row_of(instance), number_of(instance)
            if row >= len(highest) or not number:
                raise ProtocolViolation(f"instance {text_of(instance)} cannot exist: {message}")
            if number > highest[row] + ahead:
                return False
        for numbers in numbers_in(message):
            if len(numbers) != len(highest):
                raise ProtocolViolation(
                    f"expected {len(highest)} numbers, one per row, got {len(numbers)}: {message}"
                )
            if isinstance(message, Heartbeat):
                continue  # a replica that lags far must still learn that it does
            for number, known in zip(numbers, highest, strict=True):
                if number > known + ahead:
                    return False
        return True

    # ── Messages ─────────────────────────────────────────────────────────────────────────────

    def _on_request(
        self, sender: ReplicaId, message: PreAccept | Accept | Recover | Validate
    ) -> None:
        # Ignore truncated instances, because a snapshot per request would be too many. The next
        # heartbeat tells the sender that it lags, and it then asks.
        if not (self.log.is_truncated(message.instance) or self._context.is_rejoining):
            self._requests[type(message)](sender, message)

    def _on_commit(self, sender: ReplicaId, commit: Commit) -> None:
        if sender == self._context.me:
            self._on_saved(commit.instance)
        else:
            self.learn(commit.instance, commit.commands, commit.deps)

    def _on_quorum_read(self, sender: ReplicaId, look: QuorumRead) -> None:
        if not self._context.is_rejoining:
            self.reading.on_quorum_read(sender, look)

    def _on_waiting(self, _: ReplicaId, waiting: Waiting) -> None:
        self.recoveries.on_waiting(waiting)

    def _on_declined(self, _: ReplicaId, declined: Declined) -> None:
        self.recoveries.on_declined(declined)

    def _on_chunk(self, sender: ReplicaId, chunk: Chunk) -> None:
        self.catch_up.snapshots.on_chunk(sender, chunk, self.execution.slot)

    # ── Time ─────────────────────────────────────────────────────────────────────────────────

    def _on_tick(self) -> None:
        context = self._context
        context.now += 1
        if context.now % self._settings.heartbeat_ticks:
            return
        context.timeout.relax(context.now)
        self.catch_up.send_heartbeat(self.execution.slot)
        self.coordinator.retransmit()
        self.voting.retransmit()
        self.reading.retransmit()
        self.recoveries.retransmit()
        if self._lost_disk is not None:
            self._advance_rejoin(self._lost_disk)
            return
        for deps in self.reading.needed:
            self._need_upto(deps)
        self._start_timers()
        for instance, entry in list(self.log.open.items()):
            if entry.due <= context.now and instance not in self.recoveries.running:
                self._recover_if_needed(instance)
        is_due = (
            context.machine.is_crowded
            or len(self.log.conflicts) > KEYS_MAX
            or (
                context.now >= self._checkpoint_due
                and self.execution.slot > self._slot_of_checkpoint
            )
        )
        if is_due and not context.random.randrange(len(context.members)):
            self._wants_checkpoint = True  # one replica's checkpoint serves them all

    def _recover_if_needed(self, instance: int) -> None:
        """Recover an instance that was not decided in time."""
        if instance in self.coordinator.attempts or instance in self.voting.proposals:
            return  # still in progress, and retried on every heartbeat
        if not self.catch_up.expects(instance):
            self.recoveries.begin(instance)

    def _need_upto(self, numbers: Numbers) -> None:
        """Note that something is waiting for all of these instances to be executed."""
        for row, number in enumerate(numbers):
            self.log.await_upto(instance_at(row, number))

    def _start_timers(self) -> None:
        """Start recovery timers for the next awaited instances."""
        for instance in self.log.awaited(AWAITED_MAX):
            self._context.get_or_create(instance)

    # ── Snapshots ────────────────────────────────────────────────────────────────────────────

    def _on_snapshot_saved(self, saved: SnapshotSaved) -> None:
        self.catch_up.snapshots.keep(saved.snapshot, is_received=saved.state is not None)
        if saved.state is not None:
            if saved.snapshot.slot > self.execution.slot:
                self._restore(saved)
            return
        if self._slot_of_checkpoint <= saved.snapshot.slot:
            self._truncate(self._slot_of_checkpoint)

    def _truncate(self, upto: int) -> None:
        """Truncate up to the last checkpoint, and request a new one if too much remains."""
        if upto > self._truncated_upto:
            _TRUNCATES.hit()
            self._truncated_upto = upto
            self.log.truncate()
            self.recoveries.forget_truncated()
            self._rewrite_journal(may_wait=True)
        kept = self.execution.slot - upto
        if kept > max(self._settings.log_slots_kept, len(self._context.members)):
            self._wants_checkpoint = True

    def _rewrite_journal(self, *, may_wait: bool = False) -> None:
        records: list[object] = [] if self._begun is None else [self._begun]
        if self._context.is_rejoining:
            records.append(RejoinRecord())
        records.append(FloorRecord(tuple(self.log.conflicts.floor)))
        records.append(TruncatedRecord(self._truncated_upto))
        records += self.log.records()
        self._outbox.replace_journal(records, may_wait=may_wait)

    def _restore(self, saved: SnapshotSaved) -> None:
        """Continue from a peer's snapshot, which includes everything executed here."""
        _RESTORED.hit()
        (piece, *_) = saved.state.order
        log, slot = self.log, saved.snapshot.slot
        log.executed.upto[:] = piece.upto
        log.executed.beyond.clear()
        log.executed.beyond.update(dict.fromkeys(piece.beyond))
        log.before = InstanceSet(piece.before_upto, piece.before_beyond)
        log.snapshot_slot = slot
        log.conflicts.raise_floor(log.before.highest())
        log.checkpoint, log.checkpoint_deps = piece.checkpoint, ()
        self._slot_of_checkpoint = slot
        for row, number in enumerate(log.executed.highest()):
            log.conflicts.note(instance_at(row, number))
        for instance, entry in list(log.entries.items()):
            if instance not in log.executed:
                entry.executed_at = 0
                log.pending[instance] = entry
                if not entry.is_committed:
                    log.open[instance] = entry
            elif not entry.executed_at:
                entry.executed_at = slot
                log.open.pop(instance, None)
                log.pending.pop(instance, None)
                self.recoveries.settle(instance)
                self.voting.drop(instance)
                self.coordinator.attempts.pop(instance, None)
        for instance in [each for each in self._own if each in log.executed]:
            self._propose_again(self._own.pop(instance))  # the sessions hold the results
        self._outbox.restored = saved
        # Instances that the peer had not executed are executed again, on top of its state.
        self._outbox.chosen.clear()
        self.catch_up.on_restored()
        self.execution.slot = slot
        self.execution.execute_all_ready()

    # ── A lost disk ──────────────────────────────────────────────────────────────────────────

    def _on_rejoining(
        self, sender: ReplicaId, message: Rejoin | RaiseFloor | RejoinReply | RaiseFloorReply
    ) -> None:
        log, outbox = self.log, self._outbox
        match message:
            case Rejoin(nonce) if not self._context.is_rejoining:
                outbox.send(sender, RejoinReply(nonce, tuple(log.conflicts.highest)))
            case RaiseFloor(nonce, floor) if not self._context.is_rejoining:
                self._need_upto(floor)  # the rejoining sender may not recover them itself
                log.conflicts.raise_floor(floor)
                outbox.record(FloorRecord(floor))
                outbox.send_after_persist(
                    sender, RaiseFloorReply(nonce, tuple(log.conflicts.highest))
                )
            case Rejoin() if self._lost_disk is not None:
                self._lost_disk.on_rejoin(sender)
            case RejoinReply() if self._lost_disk is not None:
                self._lost_disk.on_rejoin_reply(sender, message)
            case RaiseFloorReply() if self._lost_disk is not None:
                self._lost_disk.on_raise_floor_reply(sender, message)

    def _advance_rejoin(self, lost: LostDisk) -> None:
        """Advance the rejoin, and resume voting when it is complete."""
        if lost.goal is None:
            lost.retransmit()
        elif not self.log.executed.covers(lost.goal):
            return
        elif unknown := self.log.unknown_upto(lost.goal):
            # These came in a snapshot, so their values are unknown here. Fetch them, because this
            # replica must not tell a recovery that it knows nothing about them.
            self._context.broadcast(Fetch(tuple(unknown[: self._settings.report_entries_max])))
        else:
            _REJOINED.hit()
            self.log.conflicts.raise_floor(lost.goal)
            self._outbox.record(FloorRecord(lost.goal))
            self._outbox.record(RejoinedRecord())
            self._context.is_rejoining = False
            self._lost_disk = None
            self._outbox.note("finished rejoining after the lost disk, and votes again")


def truncated_upto(records: Iterable[object]) -> int:
    """Return the position that a snapshot must reach to cover what this journal has truncated."""
    return max((r.upto for r in records if isinstance(r, TruncatedRecord)), default=0)
