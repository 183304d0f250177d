"""The storage stage: make records durable, and then release the messages that depend on them.

   driver ──Work──▶ storage stage ──(append, one fsync)──▶ release(envelopes), in order

If the disk has proved fast, records are saved inline, in the driver's turn. Otherwise a thread
saves them, and all work that is waiting when the disk becomes free shares one fsync (group commit).
A failure ends the saving task, and with it the replica, before any message that depends on the lost
bytes is released.

A journal that only saves space is written in the background: see `compaction`.

If the disk is full, all pending work waits for space. `has_space` becomes false well before that,
and callers should then start nothing new that needs the disk.

With Multi-Paxos, a replica goes on voting until it has used a quarter of the journal's reserve, and
for another quarter after a leader change, because reads wait for a new leader's first slots.
Otherwise it drops messages that would make the journal grow, which the protocol treats as message
loss. It keeps the last quarter for promises.

A vote is a message that is sent after its record is durable, including the leader's vote to itself.
The leader therefore counts its own vote like any other, a cluster of one needs no special case, and
a test can model a slow disk by delaying that message. The storage stage preserves order, because a
message also depends on all earlier records.
"""

import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from typing import Any, Final

import trio
from msgspec import Struct, structs

from gong.node.core.interface import Envelope
from gong.node.errors import NoSpace, StorageError
from gong.node.failpoints import failpoint
from gong.node.runtime.counters import Durations
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.nursery import bare_errors
from gong.node.runtime.persistence.compaction import Compaction
from gong.node.runtime.persistence.disk import KEPT_BYTES
from gong.node.runtime.persistence.journal import Journal, Successor
from gong.node.wire.codec import Codec

_log = logger("storage")

LOOK_AGAIN_S: Final = 0.5
"""How often to check for space while the disk is full."""

QUEUE_MAX: Final = 64
"""The number of queued work items at which the driver has to wait for the disk."""

GROUP_MAX: Final = 256
"""Work items per group. It exceeds QUEUE_MAX because one turn of the driver may submit many."""

QUICK_S: Final = 0.002
"""The longest average time for which saving inline may block the replica: a fraction of a tick."""

_GRANT_BYTES: Final = KEPT_BYTES // 4
"""How much of its reserve a full disk spends at a time. The last quarter is kept for promises."""


class Work(Struct, frozen=True):
    """The durable part of one `Ready`."""

    records: tuple[Any, ...]
    messages_after_persist: tuple[Envelope[Any], ...]
    journal: tuple[Any, ...] | None = None
    """If not None, the contents of a new journal. `records` are appended after them."""
    prepared: tuple[Successor, int] | None = None
    """A file that already holds the first records of `journal`, and their number."""

    @property
    def switches(self) -> bool:
        """Whether this work replaces the journal."""
        return self.journal is not None


Release = Callable[[Sequence[Envelope[Any]]], None]
"""Sends the messages whose records are now durable."""


class StorageStage:
    """The only writer of the journal while a replica runs."""

    def __init__(
        self,
        journal: Journal,
        codec: Codec[Any],
        syncs: Durations,
        release: Release,
        *,
        gives_way: bool = False,
    ) -> None:
        """`codec` encodes records, and `syncs` receives the duration of each fsync.

        With `gives_way`, the other replicas of this process handle their pending messages before
        this replica blocks on the disk.
        """
        self._gives_way = gives_way
        self._journal = journal
        self._codec = codec
        self._release = release
        self._syncs = syncs
        self._works: deque[Work] = deque()
        self._is_saving = False
        self._is_closed = False
        self._arrived = trio.Event()
        self._taken = trio.Event()
        self._thread = trio.CapacityLimiter(1)
        """A dedicated thread, because all shared threads may be blocked on a slow name server."""
        self._pace = _Pace()
        self._was_short = False
        self._shortages = Sparingly()
        self._full_at: int | None = None
        """The length of the journal when the disk became full."""
        self._granted_at = 0
        self._switches = 0
        """The number of submitted works that switch the journal and are not saved yet."""
        self._compaction: Compaction | None = None
        self._new_file = trio.Lock()
        """Held by the task that writes a new journal, because they all have the same name."""
        self._tasks: trio.Nursery | None = None

    @property
    def has_space(self) -> bool:
        """Whether the disk has room for more than the writes in flight."""
        return self._journal.has_space()

    @property
    def may_grow(self) -> bool:
        """Whether the disk has space, or the journal has not used up the reserve it was granted.

        Reads wait until certain slots are chosen, such as the first ones of a new leader. So a
        replica goes on voting for a while after its disk has filled up, and after `grant_reserve`.
        """
        if self._journal.has_space():
            self._full_at = None
            return True
        length = self._journal.length
        if self._full_at is None:
            self._full_at = self._granted_at = length
        return length < min(self._granted_at, self._full_at + 2 * _GRANT_BYTES) + _GRANT_BYTES

    def grant_reserve(self) -> None:
        """Let the journal grow further into its reserve, if the disk is full."""
        self._granted_at = self._journal.length

    @property
    def is_switching(self) -> bool:
        """Whether the journal is about to be replaced, so that its length means nothing."""
        return self._switches > 0 or self._compaction is not None

    @property
    def has_room(self) -> bool:
        """Whether more may be submitted."""
        return len(self._works) < QUEUE_MAX

    async def wait_room(self) -> None:
        """Wait until the disk has caught up; the driver calls this before it steps on."""
        while not self.has_room:
            await self._taken.wait()

    def submit(self, work: Work) -> None:
        """Save `work` after all earlier work, inline if the disk is fast. Raises StorageError."""
        self._switches += work.switches
        if (compaction := self._compaction) is not None:
            compaction.records += work.records
            compaction.is_obsolete |= work.switches
        is_free = not (self._is_saving or self._works or self._gives_way)
        if self._pace.is_quick and is_free and not work.switches and self._save_now(work):
            return
        self._works.append(work)
        self._arrived.set()

    def compact(self, work: Work, superseded: tuple[Any, ...]) -> None:
        """Like `submit`, but switch the journal in the background; see `Ready.superseded`."""
        assert work.journal is not None
        if self._tasks is None or self.is_switching or not self.has_space:
            self.submit(work)
            return
        self.submit(Work((*superseded, *work.records), work.messages_after_persist))
        self._compaction = Compaction(self._journal, self._codec, (*work.journal, *work.records))
        self._tasks.start_soon(self._compact, self._compaction)

    async def _compact(self, compaction: Compaction) -> None:
        async with self._new_file:
            successor = None if compaction.is_obsolete else await compaction.write()
            self._compaction = None
            if not compaction.is_obsolete:
                # Without a successor, the disk is too full unless the journal gives up its reserve.
                prepared = None if successor is None else (successor, compaction.written)
                self.submit(Work((), (), tuple(compaction.records), prepared))
        self._arrived.set()

    def _save_now(self, work: Work) -> bool:
        """Save `work` inline, blocking the replica. Return False if the disk is full."""
        self._begin()
        try:
            self._save([work])
        except NoSpace:
            return False
        self._saved([work])
        if self._journal.has_space() is self._was_short:
            self._arrived.set()  # `run` handles the change in free space
        return True

    def close(self) -> None:
        """Nothing more will be submitted: `run` ends when all is durable."""
        self._is_closed = True
        self._arrived.set()

    async def run(self) -> None:
        """Save queued work until `close`. Everything is durable on return. Raises StorageError."""
        with bare_errors(StorageError):
            async with trio.open_nursery() as tasks:
                self._tasks = tasks
                try:
                    await self._save_all()
                finally:
                    self._tasks = None  # a cancelled driver may still take one more turn
        await trio.to_thread.run_sync(self._journal.sync, limiter=self._thread)

    async def _save_all(self) -> None:
        while self._works or not self._is_closed or self._compaction is not None:
            self._report_space()
            if not self._works:
                await self._wait_for_work()
                continue
            group = [self._works.popleft() for _ in range(min(len(self._works), GROUP_MAX))]
            self._is_saving = True
            self._taken.set()
            self._taken = trio.Event()
            self._begin()
            switches = sum(work.switches for work in group)
            async with self._new_file if switches else nullcontext():
                await self._save_when_there_is_space(group)
            self._switches -= switches
            self._is_saving = False
            self._saved(group)

    async def _wait_for_work(self) -> None:
        """Wait until there may be work, or until it is time to check for space again."""
        if not self._journal.has_space():
            with trio.move_on_after(LOOK_AGAIN_S):
                await self._arrived.wait()
            self._is_saving = True
            await trio.to_thread.run_sync(self._journal.make_room, limiter=self._thread)
            self._is_saving = False
        else:
            await self._arrived.wait()
        self._arrived = trio.Event()

    async def _save_when_there_is_space(self, group: Sequence[Work]) -> None:
        """Save `group`, waiting for space. Raises NoSpace if the replica stops first."""
        while True:
            try:
                if self._gives_way and self._pace.is_quick and not any(w.switches for w in group):
                    self._save(group)
                else:
                    await trio.to_thread.run_sync(self._save, group, limiter=self._thread)
            except NoSpace:
                self._report_space()
                if self._is_closed:
                    raise
                # A prepared file has been either switched to or removed.
                group = [structs.replace(work, prepared=None) for work in group]
            else:
                return
            await trio.sleep(LOOK_AGAIN_S)

    def _report_space(self) -> None:
        is_short = not self._journal.has_space()
        if is_short and not self._was_short:
            line = "the disk is full: writes to %s are suspended until there is space"
            self._shortages.log(_log, line, self._journal.path)
        elif self._was_short and not is_short:
            _log.info("there is space on the disk again")
        self._was_short = is_short

    def _begin(self) -> None:
        failpoint("before-save")

    def _save(self, group: Sequence[Work]) -> None:
        """Append the group's records; fsync if anything is waiting for them. It blocks."""
        records = write_journal(self._journal, self._codec, group)
        # Exclude the journal switch from the timing: it is slower and says nothing about fsync.
        began = time.perf_counter()
        if records:
            self._journal.append(records)
        if any(work.messages_after_persist for work in group):
            failpoint("before-sync")
            started = time.perf_counter()
            self._journal.sync()
            self._syncs.add(time.perf_counter() - started)
        self._pace.note(time.perf_counter() - began)

    def _saved(self, group: Sequence[Work]) -> None:
        failpoint("after-save")
        for work in group:
            if work.messages_after_persist:
                self._release(work.messages_after_persist)


class _Pace:
    """Decides whether the disk is fast enough to save inline instead of in a thread.

    A round trip to a thread costs two context switches and a GIL handoff, about as much as an fsync
    on a good disk. But an inline save blocks the whole replica. So a disk must first prove to be
    fast, and after a stall it must prove that again over many saves.

    Only the disk's own time is measured. The round trip to a thread is slowest under CPU load, so
    counting it would keep the thread in use exactly when it costs the most.
    """

    def __init__(self) -> None:
        self._average_s = 5 * QUICK_S

    @property
    def is_quick(self) -> bool:
        return self._average_s < QUICK_S

    def note(self, took_s: float) -> None:
        """Record the time that saving one group took."""
        self._average_s += (took_s - self._average_s) / 16


def write_journal(journal: Journal, codec: Codec[Any], group: Sequence[Work]) -> list[bytes]:
    """Perform the group's journal switches, and return the records still to be appended."""
    records: list[bytes] = []
    for work in group:
        if work.journal is not None:
            # The new journal includes the state of all earlier records.
            if work.prepared is None:
                journal.switch([codec.encode(record) for record in work.journal])
            else:
                successor, written = work.prepared
                successor.extend([codec.encode(record) for record in work.journal[written:]])
                journal.switch_to(successor)
            failpoint("after-truncation")
            records.clear()
        records += [codec.encode(record) for record in work.records]
    return records
