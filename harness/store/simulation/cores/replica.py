"""A replica made of a core, a state machine and a journal on a simulated disk.

    inbox ──▶ core ──Ready──▶ records ─▶ storage stage ─▶ journal, fsync ─▶ dependent messages
                              messages ─▶ links
                              chosen ─▶ state machine ─▶ responses

The steps run in the same order as in the real driver and storage stage of `gong.node.runtime`,
including group commit. Only the disk survives a crash.
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

from gong.harness.simulation.programs.clocks import HostClock
from gong.harness.simulation.programs.draws import Draws, StreamRandom
from gong.harness.simulation.programs.durability import SimulatedDisk
from gong.harness.simulation.programs.rates import sync_time
from gong.harness.store.simulation.cluster import SimulatedCluster
from gong.harness.store.simulation.cores.loop import Loop
from gong.harness.store.simulation.cores.parts import Parts
from gong.harness.store.simulation.judging.watching import (
    COMPARED,
    POINTS_EVERY,
    Event,
    Violation,
)
from gong.node.core.interface import Core, Envelope, Ready, Received, Snapshot, SnapshotSaved, Tick
from gong.node.core.records import BeginRecord
from gong.node.errors import StorageError
from gong.node.failpoints import failpoint
from gong.node.runtime.bootstrap.recovery import begin, begin_rejoining, take_directory_ids
from gong.node.runtime.comparison import Comparison
from gong.node.runtime.identity import Founder, LostItsDisk
from gong.node.runtime.network.heard_states import hard_state_of
from gong.node.runtime.network.replies import RequestId
from gong.node.runtime.persistence.journal import Journal
from gong.node.runtime.persistence.snapshots import recover, save, slots_in, with_members
from gong.node.runtime.persistence.storage import GROUP_MAX, Work, write_journal
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId, ReplicaInfo, RequestNumber, Role
from gong.node.wire.messages import Answer, HardState, Interrupted, NotExecuted, StateDigest

JOURNAL: Final = Path("/replica/journal")


class Died(BaseException):
    """A failpoint or a disk error has ended this incarnation."""


class Replica:
    """One member of the cluster, up or down."""

    is_mistyped = False
    """Whether its configuration names the wrong protocol."""
    lease_factor = 1
    """The factor by which its configured leases are longer than those of the others."""
    is_asking = False
    """Whether it has no journal and is asking its peers for its identity."""
    directory_id = 0
    """The id of its directory while it is asking: see `gong.node.runtime.identity`."""
    directory_ids: dict[ReplicaId, int]
    """The directory ids that its peers had when it bootstrapped."""
    began_with: tuple[ReplicaInfo, ...] = ()
    """The initial members according to its journal."""
    hard_state: HardState | None = None
    """Its promises and votes at the start of this incarnation."""
    _random: StreamRandom
    _records: list[Any]

    def __init__(
        self,
        number: ReplicaId,
        cluster: SimulatedCluster,
        *,
        loop: Loop,
        parts: Parts,
        send: Callable[[ReplicaId, ReplicaId, Any], None],
        answer: Callable[[ReplicaId, int, Answer], None],
        send_digest: Callable[[ReplicaId, StateDigest], None],
        guard: Callable[[Replica, Callable[[], None]], None],
    ) -> None:
        """`guard` runs a call, and cleans up if it raises `Died` or a violation."""
        self.number: Final = number
        draws = Draws(cluster.world.seed)
        self.disk: Final = SimulatedDisk(draws.stream("disk", number))
        self.incarnation = 0
        self.core: Core[Any, Any] | None = None
        self.machine: SessionedStateMachine | None = None
        self.comparison: Comparison | None = None
        self.store = parts.store(number)
        self.refuses = ""
        self.stopped_by = ""
        """The disk error that made it stop by itself, if any."""
        self.has_lost_disk = False
        """Whether it has a new disk and has not yet relearned what it lost."""
        self.named: tuple[ReplicaId, ...] = cluster.group_of(number).members
        """The members according to its configuration."""
        self.is_frozen = False
        self.paused_until = 0
        self.slow_by = 0
        self.clock: Final = HostClock(cluster.effects)
        self.waiting: dict[RequestId, int] = {}
        self._loop = loop
        self._parts = parts
        self.rates = cluster.world.rates
        self._sync_draws = draws.stream("sync", number)
        self._send = send
        self._answer = answer
        self._send_digest = send_digest
        self._cluster = cluster
        self._watcher = cluster.group_of(number).invariants
        self._guard = guard
        self._journal: Journal | None = None
        self._newest: Snapshot | None = None
        self._inbox: deque[Event] = deque()
        self._works: deque[Work] = deque()
        self._is_opening = self._is_saving = self._is_capturing = False
        self._is_stepping = self._leads = False
        self._busy_until = 0

    @property
    def is_up(self) -> bool:
        """Whether the replica's process is running."""
        return self.core is not None or self._is_opening or self.is_asking

    # Starting and stopping.

    def start(self, random: StreamRandom) -> None:
        """Start from the contents of the disk, or refuse to start if they are damaged."""
        assert self.core is None
        self.incarnation += 1
        self.stopped_by = self.refuses = ""
        self._is_opening = True
        self.store = self._parts.store(self.number)
        self.machine = self._parts.machine(self.store)
        self._random = random
        try:
            frames = self._open_journal()
            if not self.is_asking:
                self._recover(frames, self.machine)
        except StorageError as why:
            if self._journal is not None:
                self._journal.close()
            self._forget()
            self.refuses = str(why)
            return
        self._is_opening = False
        if not self.is_asking:
            self._begin()

    def become(self, identity: Founder | LostItsDisk) -> None:
        """Continue starting, now that the peers have determined its identity."""
        assert self._journal is not None
        assert self.machine is not None
        self.is_asking = False
        self._is_opening = True
        with self._stopping_on_disk_error():
            if isinstance(identity, LostItsDisk):
                frames = begin_rejoining(self._journal, [], identity.members)
            else:
                frames = begin(self._journal, [], self.infos, identity.directory_ids)
            self._recover(frames, self.machine)
        self._is_opening = False
        self._begin()

    @property
    def infos(self) -> tuple[ReplicaInfo, ...]:
        """The members in its configuration, without addresses, which are not needed here."""
        return tuple(ReplicaInfo(member, "", "") for member in self.named)

    def _begin(self) -> None:
        assert self.machine is not None
        self.core = self._parts.core(
            self.number,
            self._random,
            self._records,
            self._newest,
            self.machine,
            named=self.named,
            lease_factor=self.lease_factor,
        )
        self.hard_state = hard_state_of(self.core.status())
        if self._parts.replica.has_common_states:
            self.comparison = self._compare(self.machine)
        self._watcher.on_started(self)
        if self._newest is not None:
            self._watcher.on_restored(self, self._newest.slot)
        self._guard(self, self._run)

    def _compare(self, machine: SessionedStateMachine) -> Comparison:
        tell = partial(self._send_digest, self.number)
        return Comparison(
            self.number, machine, self._members, tell=tell, on_doubt=_complain, every=POINTS_EVERY
        )

    def _members(self) -> Sequence[ReplicaId]:
        assert self.core is not None
        initial = self._cluster.group_of(self.number).members
        return self.core.status().configuration.members or initial

    def _open_journal(self) -> list[bytes]:
        """Return the journal's frames, or none if the replica must first ask for its identity."""
        disk, parts = self._parts.mutant.disk(self.disk), self._parts
        owner = "simulated (mistyped)" if self.is_mistyped else "simulated"
        self._journal, frames = parts.mutant.journal(disk, JOURNAL, owner, self.number)
        if self._cluster.world.is_founded:
            if not frames and parts.mutant.admits_loss:
                self.is_asking = True
                self.directory_id = (
                    0 if slots_in(disk, JOURNAL.parent) else self._journal.directory_id
                )
                return []
            return begin(self._journal, frames, self.infos)
        if self.has_lost_disk and parts.mutant.admits_loss:
            return begin_rejoining(self._journal, frames)
        if self.number not in self.named:
            return begin(self._journal, frames, ())
        return frames

    def _recover(self, frames: list[bytes], machine: SessionedStateMachine) -> None:
        """Decode the journal's records, and restore `machine` from the newest snapshot."""
        disk, protocol = self._parts.mutant.disk(self.disk), self._parts.replica
        records = [protocol.record_codec.decode(frame) for frame in frames]
        self.directory_ids = take_directory_ids(records)
        began = [record for record in records if isinstance(record, BeginRecord)]
        self.began_with = began[0].members if began else ()
        found = recover(disk, JOURNAL.parent, protocol.truncated_upto(records), machine.decode)
        if found is not None:
            self._newest, state = found
            machine.restore(state)
        self._records = records

    def crash(self, *, tear: int, survive: int) -> None:
        """Lose all volatile state, as in a power failure."""
        self.disk.crash(tear=tear, survive=survive)
        self._forget()

    def lose_disk(self, *, leaves_snapshots: bool = False) -> None:
        """Lose the whole disk, or only the journal."""
        if leaves_snapshots:
            self.disk.crash()
            self.disk.empty(JOURNAL.name)
        else:
            self.disk.wipe()
        self.has_lost_disk = True
        self._watcher.on_disk_lost(self)
        self._forget()

    def put_back(self, image: dict[Path, bytes]) -> None:
        """Restore an old copy of the directory while the replica is down."""
        self.disk.put_back(image)
        self._watcher.on_disk_lost(self)

    def end(self) -> None:
        """End the process but not the machine, so that even unsynced writes stay readable."""
        assert self._journal is not None
        self._journal.close()
        self._forget()

    def freeze(self) -> None:
        """Stop permanently."""
        self.is_frozen = True
        self._forget()

    def _forget(self) -> None:
        self.core = self.machine = self.comparison = self._journal = self._newest = None
        self._is_capturing = False
        self.waiting.clear()
        self._inbox.clear()
        self._works.clear()
        self._is_opening = self._is_saving = self._is_stepping = self._leads = False
        self.is_asking = False
        self._records = []
        self.paused_until = 0
        self._busy_until = 0

    # ── Events ───────────────────────────────────────────────────────────────────────────────

    def post(self, event: Event) -> None:
        """Queue an event. The core handles it now, or later if the replica is paused or slow."""
        if self.core is None:
            return
        self._inbox.append(event)
        if self._is_stepping:
            return
        now = self._loop.now
        if self.slow_by:
            self._busy_until = max(now, self._busy_until) + self.slow_by
        ready_at = max(self.paused_until, self._busy_until)
        if ready_at > now:
            self._loop.at(ready_at, self._wake, self.incarnation)
        else:
            self._guard(self, self._run)

    def _wake(self, incarnation: int) -> None:
        if incarnation != self.incarnation or self.core is None or not self._inbox:
            return
        if self._loop.now >= self.paused_until:
            self._guard(self, self._run)
        else:
            self._loop.at(self.paused_until, self._wake, incarnation)

    def _run(self) -> None:
        """Drive the core until it has no more work."""
        core = self.core
        assert core is not None
        self._is_stepping = True
        while True:
            while self._inbox:
                event = self._inbox.popleft()
                self._watcher.on_event(self, event)
                if self.comparison is not None and isinstance(event, Tick):
                    self.comparison.on_tick()
                core.step(event)
            ready = core.take_ready()
            if ready is None and not self._inbox:
                break
            if ready is not None:
                self._watcher.on_ready(self, ready)
                self._carry_out(ready)
        self._is_stepping = False
        self._note_rejoined(core)
        self._watcher.on_stepped(self)

    def _note_rejoined(self, core: Core[Any, Any]) -> None:
        """Report a completed rejoin once it is durable, since a crash would otherwise undo it."""
        if not self.has_lost_disk or self._works or self._is_saving or core.status().is_rejoining:
            return
        if self._journal is not None and self._journal.is_durable:
            self.has_lost_disk = False
            self._cluster.effects["rejoined"] += 1
            self._cluster.note(f"replica {self.number}", "rejoined")
            self._cluster.group_of(self.number).atlas.made_good(self.number)

    def _carry_out(self, ready: Ready[Any, Any]) -> None:
        if ready.records or ready.messages_after_persist or ready.journal is not None:
            self._works.append(Work(ready.records, ready.messages_after_persist, ready.journal))
            if not self._is_saving:
                self._save()
        self._deliver(ready.messages)
        assert self.machine is not None
        if ready.received is not None:
            self._save_snapshot(ready.received.slot, ready.received.image[:], is_received=True)
        if ready.restored is not None:
            self.machine.restore(ready.restored.state)
            self._watcher.on_restored(self, ready.restored.snapshot.slot)
            if self.comparison is not None:
                self.comparison.on_replaced()
        for chosen in ready.chosen:
            failpoint("before-execute")
            answers = self.machine.execute_slot(
                chosen.slot, chosen.commands, chosen.configuration, chosen.name
            )
            self._watcher.on_executed(self, chosen.slot, chosen.commands, answers)
            failpoint("after-execute")
            for answer in answers:
                self.reply(answer)
            if self.comparison is not None:
                self.comparison.on_executed()
        self._consider_snapshot()
        self._answer_clients(ready)
        for note in ready.notes:
            stamp = self.clock.wall_clock.read(self._loop.now)
            self._cluster.note(f"replica {self.number}", "note", f"{stamp} {note}")

    def _answer_clients(self, ready: Ready[Any, Any]) -> None:
        assert self.machine is not None
        for query in ready.reads:
            self._watcher.on_read(self, query, self.machine.executed_upto)
            self.reply(self.machine.read(query))
        for answer in ready.answers:
            self.reply(answer)
        leader = self.leader() if ready.refused or ready.leader_hint is not None else None
        for refused in ready.refused:
            self.reply(NotExecuted(refused.client, refused.number, refused.why.value, leader, None))
        if ready.leader_hint is not None:
            if self._leads:
                for client, number in list(self.waiting):
                    self.reply(Interrupted(client, number, leader, None))
            self._leads = ready.leader_hint.role is Role.LEADER

    def leader(self) -> ReplicaId | None:
        """Return the replica that this replica believes to be the leader."""
        return None if self.core is None else self.core.status().leader

    def reply(self, answer: Answer) -> None:
        """Send a response to the client that is waiting for it at this replica, if any."""
        number = getattr(answer, "number", RequestNumber(0))  # `Opened` answers request 0
        client = self.waiting.pop((answer.client, number), None)
        if client is not None:
            self._answer(self.number, client, answer)

    def _deliver(self, envelopes: Sequence[Envelope[Any]]) -> None:
        if not envelopes:
            return
        failpoint("before-send")
        for envelope in envelopes:
            self._watcher.on_sent(self, envelope)
            if envelope.to == self.number:
                self._inbox.append(Received(self.number, envelope.message))
            else:
                self._send(self.number, envelope.to, envelope.message)
        failpoint("after-send")

    def receive_digest(self, sender: ReplicaId, digest: StateDigest) -> None:
        """Handle a state digest from a peer."""
        if self.comparison is not None:
            self._guard(self, partial(self.comparison.on_told, sender, digest))

    # ── The storage stage ────────────────────────────────────────────────────────────────────

    def _save(self) -> None:
        """Write the waiting records as one group, and schedule the end of the fsync."""
        group = [self._works.popleft() for _ in range(min(len(self._works), GROUP_MAX))]
        self._is_saving = True
        failpoint("before-save")
        assert self._journal is not None
        with self._stopping_on_disk_error():
            records = write_journal(self._journal, self._parts.replica.record_codec, group)
            if records:
                self._journal.append(records)
        must_sync = any(work.messages_after_persist for work in group)
        delay = 0
        if must_sync:
            failpoint("before-sync")
            delay, stalls = sync_time(self._sync_draws, self.rates)
            if stalls:
                self.disk.effects["sync-stall"] += 1
        release = partial(self._release, group, must_sync=must_sync)
        self._loop.after(delay, self._resume, self.incarnation, release)

    def _resume(self, incarnation: int, call: Callable[[], None]) -> None:
        """Continue after the disk's work: not after a crash, and only when a pause has ended."""
        if incarnation != self.incarnation or self.core is None:
            return
        if self._loop.now < self.paused_until:
            self._loop.at(self.paused_until, self._resume, incarnation, call)
        else:
            self._guard(self, call)

    def _release(self, group: list[Work], *, must_sync: bool) -> None:
        assert self._journal is not None
        if must_sync:
            with self._stopping_on_disk_error():
                self._journal.sync()
        failpoint("after-save")
        self._is_saving = False
        for work in group:
            self._deliver(work.messages_after_persist)
        if self._works and not self._is_saving:
            self._save()
        if not self._is_stepping and self.core is not None:
            self._run()

    # ── The snapshotter ──────────────────────────────────────────────────────────────────────

    def _consider_snapshot(self) -> None:
        assert self.machine is not None
        if not self._is_capturing and self._parts.policy.is_due(
            executed_upto=self.machine.executed_upto, newest=self._newest, journal_bytes=0
        ):
            capture = self.machine.capture()
            image = b"".join(self.machine.encode(capture))
            self._watcher.on_captured(self, capture.slot, image)
            self._save_snapshot(capture.slot, image, is_received=False)

    def _save_snapshot(self, slot: int, image: bytes, *, is_received: bool) -> None:
        """Save a snapshot in the background. It becomes durable after a delay."""
        self._is_capturing = True
        delay = 3 * self._sync_draws.exponential(self.rates.sync_mean)
        finish = partial(self._finish_snapshot, slot, image, is_received=is_received)
        self._loop.after(delay, self._resume, self.incarnation, finish)

    def _finish_snapshot(self, slot: int, image: bytes, *, is_received: bool) -> None:
        machine = self.machine
        assert machine is not None
        state = list(machine.decode(image))[-1] if is_received else None
        with self._stopping_on_disk_error():
            disk = self._parts.mutant.disk(self.disk)
            self._newest = save(disk, JOURNAL.parent, slot, [image])
        self._is_capturing = False
        saved = self._newest if state is None else with_members(self._newest, state)
        self.post(SnapshotSaved(saved, state))

    @contextmanager
    def _stopping_on_disk_error(self) -> Iterator[None]:
        """Stop the replica before it sends anything that depends on the lost bytes."""
        try:
            yield
        except StorageError as why:
            self.stopped_by = str(why)
            raise Died from why


def _complain(doubt: str) -> None:
    raise Violation(COMPARED, doubt)
