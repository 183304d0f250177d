"""The driver: the single owner of the protocol core.

   inbox ──events──▶ core.step* ──▶ take_ready ──▶ storage stage, peers, state machine, clients

The driver's task waits only for events and for the disk. Peers and clients never block it: when
their queues are full, messages are dropped or connections are closed. A turn never awaits, so two
turns cannot overlap.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import trio

from gong.node.core.interface import (
    Chosen,
    Core,
    Envelope,
    Input,
    LeaderHint,
    Propose,
    Ready,
    Received,
    SnapshotSaved,
    Tick,
)
from gong.node.errors import Removed
from gong.node.failpoints import failpoint
from gong.node.marks import sometimes
from gong.node.protocols.parts import Filling
from gong.node.runtime.comparison import Comparison
from gong.node.runtime.counters import Counters
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.logs import logger
from gong.node.runtime.network.outbox import PeerOutbox
from gong.node.runtime.network.replies import Replies
from gong.node.runtime.persistence.snapshotter import Snapshotter
from gong.node.runtime.persistence.storage import Release, StorageStage, Work
from gong.node.runtime.ticker import Ticker
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId, ReplicaInfo, Role
from gong.node.wire.codec import Codec
from gong.node.wire.framing import frame
from gong.node.wire.messages import FRAME_BYTES_MAX

_log = logger("driver")

LOOK_FOR_STOP_S: Final = 0.2
"""How often to check for `Stop` while the disk blocks the driver and all incoming events."""

STRAGGLERS_S: Final = 0.002
"""After this long, a batch keeps waiting only while it grows. A slow machine needs longer than this
to read fifty requests, and can least afford to spread them over three slots.
"""

WAITING_BYTES_MAX: Final = 256 * 1024
"""The most bytes of deferred messages for one peer. A larger amount is worth an fsync."""

REPLAYED_SLOTS: Final = 16
"""The slots that are executed at a time after a restart. Full slots take about 3 ms each."""

_NO_WAY = sometimes("a message to somebody who is no peer")


@dataclass(frozen=True, slots=True)
class Stop:
    """The last event. The driver takes a final `Ready`, closes the storage stage and ends."""


Event = Received[Any] | Input | Stop


class Driver:
    """Carries out a core's work. It owns the core and the state machine, but no file or socket."""

    def __init__(
        self,
        *,
        replica: ReplicaId,
        core: Core[Any, Any],
        codec: Codec[Any],
        machine: SessionedStateMachine,
        inbox: Inbox[Event],
        storage: Callable[[Release], StorageStage],
        outboxes: Mapping[ReplicaId, PeerOutbox],
        replies: Replies,
        counters: Counters,
        snapshots: Snapshotter,
        turn_to: Callable[[tuple[ReplicaInfo, ...]], None],
        ticker: Ticker,
        filling: Filling,
        comparison: Comparison | None,
        on_own: Callable[[object], None],
        on_said: Callable[[object], None] | None,
    ) -> None:
        """`codec` encodes the core's messages to peers.

        `turn_to` opens and closes `outboxes` when the set of peers changes. `filling` lists the kinds
        of message that are dropped while the disk is full. `on_said` is called with every message
        that this replica sends, and `on_own` with those that it sends to itself.
        """
        self._replica = replica
        self._core = core
        self._codec = codec
        self._machine = machine
        self._inbox = inbox
        self.storage = storage(self.deliver)
        self._outboxes = outboxes
        self._replies = replies
        self._counters = counters
        self._snapshots = snapshots
        self._turn_to = turn_to
        self._ticker = ticker
        self._filling = filling
        self._comparison = comparison
        self._on_own = on_own
        self._on_said = on_said
        self._may_be_idle = False
        """Whether to ask the core for its idle ticks. Under load, this saves time in each turn."""
        self._hint: LeaderHint | None = None
        self._encoded: tuple[object, bytes] = (None, b"")
        self._waiting: dict[ReplicaId, PeerOutbox] = {}
        """Outboxes that hold deferred messages."""
        self._slots_at_tick = 0
        self._is_stopping = False
        self._proposals = 0
        """The number of proposals at the end of the last round of reading."""
        self._waits_until = math.inf

    async def replay(self) -> None:
        """Execute the slots that the journal has after the snapshot. Call this before `run`.

        There may be a million commands, so other tasks run in between.
        """
        ready = self._core.take_ready()
        while ready is not None:
            for first in range(0, len(ready.chosen), REPLAYED_SLOTS):
                self._execute(ready.chosen[first : first + REPLAYED_SLOTS])
                await trio.lowlevel.checkpoint()
            self._carry_out(replace(ready, chosen=()))
            ready = self._core.take_ready() if ready.looks_again else None

    async def run(self) -> None:
        """Run until `Stop`; closes the storage stage at the end."""
        while not self._is_stopping:
            await self._inbox.wait()
            self.turn()
            if not self.storage.has_room:
                await self._wait_room()
                self.turn()
        self._snapshots.stop()
        self.storage.close()

    async def _wait_room(self) -> None:
        """Wait until the disk has caught up, or until the replica stops while the disk is full.

        The disk may stay full indefinitely. Pending events are then dropped, which is safe because
        nothing depends on them yet.
        """
        while not self.storage.has_room:
            if not self.storage.has_space and self._inbox.has_any(Stop):
                self._is_stopping = True
                return
            with trio.move_on_after(LOOK_FOR_STOP_S):
                await self.storage.wait_room()

    def turn(self, *, more_comes: bool = False) -> None:
        """Step the core with all pending events, and carry out the resulting work.

        This never awaits. A task that has posted events may call it directly, to avoid waking the
        driver. After a call with `more_comes`, it must be called again soon.
        """
        while self.storage.has_room and not self._is_stopping:
            events = self._inbox.take_all()
            if self._ticker.idle_ticks:
                events[:0] = self._ticker.slept()
            tick = self._ticker.due()
            if tick is not None:
                # The tick goes last, because the events may include a heartbeat from the leader.
                events.append(tick)
            if not events and (more_comes or not self._core.waits_for_batch):
                return
            for event in events:
                if type(event) is Propose:  # the common case, which does not need `_step`
                    self._core.step(event)
                else:
                    self._step(event)
            ready = self._core.take_ready(more_comes=more_comes)
            while ready is not None:
                self._carry_out(ready)
                if not ready.looks_again:
                    break
                ready = self._core.take_ready(more_comes=more_comes)
            if self._may_be_idle:
                self._sleep_if_idle()

    def _sleep_if_idle(self) -> None:
        """Tell the ticker which ticks need no alarm. Deferred messages wait for the next one."""
        ticks = 0 if self._waiting else getattr(self._core, "idle_ticks", 0)
        self._ticker.sleep_through(ticks)
        self._may_be_idle = ticks > 0

    def _step(self, event: Event) -> None:
        if isinstance(event, Stop):
            self._is_stopping = True
            self._send_what_waits()
            return
        if not self.storage.may_grow and self._is_filling(event):
            return  # the sender treats it as lost and sends it again
        self._core.step(event)
        if isinstance(event, Tick) and self._stands_still():
            self._send_what_waits()
            self._may_be_idle = True

    def _stands_still(self) -> bool:
        """Return whether nothing was executed since the previous tick.

        If something was, deferred messages can leave with the next heartbeat.
        """
        before, self._slots_at_tick = self._slots_at_tick, self._counters.slots
        return before == self._counters.slots

    def _send_what_waits(self) -> None:
        for outbox in self._waiting.values():
            outbox.flush()
        self._waiting.clear()

    def _is_filling(self, event: Event) -> bool:
        return isinstance(event, Received) and isinstance(event.message, self._filling.lost)

    def _wanted(self, envelopes: Sequence[Envelope[Any]]) -> Sequence[Envelope[Any]]:
        """If the disk is full, drop requests whose responses need space. The core repeats them."""
        if self.storage.may_grow:
            return envelopes
        return [each for each in envelopes if not isinstance(each.message, self._filling.asking)]

    def take_batch(self, may_wait: bool) -> bool:
        """Run a turn for the reader that holds the inbox, once it has posted all available events.

        Returns True if `may_wait` is true and the core wants a larger batch. Another call must then
        follow soon, even if it has no events and may not wait.
        """
        if self._proposals != self._counters.proposals:
            self._proposals = self._counters.proposals
        elif self._waits_until < math.inf and trio.current_time() >= self._waits_until:
            may_wait = False
        self.turn(more_comes=may_wait)
        self._inbox.release()
        waits = may_wait and self._core.waits_for_batch
        if not waits:
            self._waits_until = math.inf
        elif self._waits_until == math.inf:
            self._waits_until = trio.current_time() + STRAGGLERS_S
        return waits

    def deliver(self, envelopes: Sequence[Envelope[Any]]) -> None:
        """Deliver messages to the peers' outboxes, or to this replica's own inbox."""
        if not envelopes:
            return
        failpoint("before-send")
        written: dict[ReplicaId, PeerOutbox] = {}
        for envelope in envelopes:
            if self._on_said is not None:
                self._on_said(envelope.message)
            if envelope.to == self._replica:
                self._on_own(envelope.message)
                self._inbox.post(Received(self._replica, envelope.message))
            else:
                outbox = self._outboxes.get(envelope.to)
                if outbox is None:
                    # The recipient was just removed, or its address is unknown. Drop the message.
                    _NO_WAY.hit()
                    continue
                outbox.put(self._encode(envelope.message))
                if not envelope.may_wait or outbox.queued_bytes > WAITING_BYTES_MAX:
                    written[envelope.to] = outbox
                else:
                    self._waiting[envelope.to] = outbox
        for outbox in written.values():
            outbox.flush()
        failpoint("after-send")

    def _carry_out(self, ready: Ready[Any, Any]) -> None:
        """Carry out each field of `ready`, in nearly the order in which `Ready` lists them."""
        if ready.acquainted is not None:
            self._turn_to(ready.acquainted)
        # Send these first, so that the peers' disks work in parallel with this one.
        if ready.messages:
            self.deliver(self._wanted(ready.messages))
        if ready.records or ready.messages_after_persist or ready.journal is not None:
            self._save(ready)
        if ready.received is not None:
            self._snapshots.install(ready.received)
        if ready.restored is not None:
            self._restore(ready.restored)
        self._execute(ready.chosen)
        if not self.storage.is_switching:
            self._snapshots.consider()
        for query in ready.reads:
            self._replies.answer(self._machine.read(query))
        for answer in ready.answers:
            self._replies.answer(answer)
        for refused in ready.refused:
            self._counters.refused_requests[refused.why.value] += 1
            self._replies.refuse(refused, self._leader(ready.leader_hint))
        if ready.leader_hint is not None:
            self._on_leader_hint(ready.leader_hint)
        self._replies.flush()
        for note in ready.notes:
            _log.info("%s", note)
        if ready.is_retired:
            raise Removed(
                f"replica {self._replica} was removed from the cluster and is no longer needed"
            )

    def _save(self, ready: Ready[Any, Any]) -> None:
        work = Work(ready.records, ready.messages_after_persist, ready.journal)
        if ready.superseded is None:
            self.storage.submit(work)
        else:
            self.storage.compact(work, ready.superseded)

    def _restore(self, saved: SnapshotSaved) -> None:
        self._machine.restore(saved.state)
        # The snapshot may contain a waiting request, and may have evicted its session since. An
        # `Evicted` would then make the client believe that the request had no effect.
        self._replies.interrupt_all(self._leader(None))
        if self._comparison is not None:
            self._comparison.on_replaced()

    def _execute(self, slots: Sequence[Chosen]) -> None:
        for chosen in slots:
            failpoint("before-execute")
            self._machine.execute_and_tell(
                chosen.slot,
                chosen.commands,
                self._replies.answer,
                chosen.configuration,
                chosen.name,
            )
            failpoint("after-execute")
            if self._comparison is not None:
                self._comparison.on_executed()
            self._counters.slots += 1
            self._counters.commands += len(chosen.commands)

    def _on_leader_hint(self, hint: LeaderHint) -> None:
        led = self._hint is not None and self._hint.role is Role.LEADER
        self._hint = hint
        self.storage.grant_reserve()
        if hint.role is Role.LEADER:
            self._counters.leaderships += 1
        if led:
            # What this replica proposed under the old ballot may or may not be chosen by others.
            self._replies.interrupt_all(hint.leader)

    def _leader(self, hint: LeaderHint | None) -> ReplicaId | None:
        current = hint or self._hint
        return None if current is None else current.leader

    def _encode(self, message: object) -> bytes:
        """Encode a message, reusing the bytes if the same message goes to several peers."""
        if self._encoded[0] is not message:
            self._encoded = (message, frame(self._codec.encode(message), FRAME_BYTES_MAX))
        return self._encoded[1]
