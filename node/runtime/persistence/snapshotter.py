"""Take and install snapshots in the background, without blocking the replica for long.

   driver ──capture, when due──▶ snapshotter ── piece, piece, … ──▶ file ─▶ SnapshotSaved ─▶ inbox
   core ──received from a peer──▶     "      ── decode, piece by piece ──┘

The replica blocks only for the capture, a shallow copy of the map and the sessions, which takes a
few milliseconds for 100,000 keys. The rest is done a piece at a time, and other tasks run in
between. Only writing and syncing use a thread. Encoding in a thread would gain nothing: it needs
the GIL throughout, and would release it less often than once per piece. Forking a process with
threads is unsafe.
"""

import math
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import aclosing, suppress
from dataclasses import dataclass
from functools import partial
from threading import Lock  # noqa: TID251 - it is needed after Trio has ended
from typing import Any, Final

import trio

from gong.node.core.interface import Snapshot, SnapshotSaved
from gong.node.errors import NoSpace, NotEncodable, ProtocolViolation, WireError
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.persistence.disk import Disk
from gong.node.runtime.persistence.journal import Journal
from gong.node.runtime.persistence.snapshots import Policy, Writer, reads_of, save, with_members
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.state_machine.snapshot import Capture, State
from gong.node.wire.messages import Affiliation

_log = logger("snapshots")

_FIRST_PAUSE_S: Final = 0.5
_PAUSE_S_MAX: Final = 10.0
"""The pause before retrying a snapshot that did not fit doubles up to this. Each attempt briefly fills
the disk, but a deployment may be waiting for the snapshot.
"""

_WRITE_BYTES: Final = 1024 * 1024
"""Bytes per write. Each handoff to a thread costs as much as encoding a few hundred keys."""

_INSTALLED_BYTES_PER_S: Final = 5e6
"""A low estimate of how fast a peer installs a snapshot: a tenth of the usual speed."""


@dataclass(frozen=True, slots=True)
class _Take:
    capture: Capture


@dataclass(frozen=True, slots=True)
class _Install:
    snapshot: Snapshot


class Snapshotter:
    """Takes the snapshots of one replica, one at a time. The driver asks; `run` is its task."""

    def __init__(
        self,
        *,
        disk: Disk,
        journal: Journal,
        policy: Policy,
        machine: SessionedStateMachine,
        inbox: Inbox[Any],
        newest: Snapshot | None,
        origin: Callable[[], Affiliation | None] = lambda: None,
    ) -> None:
        """`origin` says which cluster a snapshot is marked with."""
        self._origin = origin
        self._disk = disk
        self._journal = journal
        self._directory = journal.path.parent
        self._policy = policy
        self._machine = machine
        self._inbox = inbox
        self._newest = newest
        self._reads = reads_of(newest)
        self._is_sent_until = -math.inf
        """The time by which the last peer that read the newest snapshot should have installed it."""
        self._outstanding = 0
        # The senders bound this queue: one snapshot is taken at a time, and a core waits for the
        # snapshot that it received.
        self._sender, self._receiver = trio.open_memory_channel[_Take | _Install](math.inf)
        self._thread = trio.CapacityLimiter(1)
        """A dedicated thread, like the storage stage's: without snapshots the journal keeps
        growing.
        """
        self._writing = Lock()
        """Held during each step of that thread, which may outlive Trio; see `save_last`."""
        self._lifetime = trio.CancelScope()
        self._shortages = Sparingly()
        self.lacks_space = False
        """Whether the last attempt to save a snapshot found no space."""

    def consider(self) -> None:
        """Capture the executed state if a snapshot is due. Costs a comparison otherwise."""
        if self._outstanding or not self._machine.may_capture():
            return
        if self._newest is not None and (reads := reads_of(self._newest)) != self._reads:
            self._reads = reads
            install_s = len(self._newest.image) / _INSTALLED_BYTES_PER_S
            self._is_sent_until = trio.current_time() + install_s
        grown = self._journal.length - self._journal.switched_length
        executed_upto = self._machine.executed_upto
        is_due = partial(
            self._policy.is_due,
            executed_upto=executed_upto,
            newest=self._newest,
            journal_bytes=grown,
        )
        is_long = is_due() and is_due(is_being_sent=trio.current_time() < self._is_sent_until)
        if is_long or self._machine.is_replay_slow():
            with suppress(NotEncodable):  # the machine has raised its alarm, and the log stays
                self._post(_Take(self._machine.capture()))

    def save_last(self) -> bool:
        """Save the state of a replica that has stopped, and return whether a snapshot now has it.

        This blocks, and raises NotEncodable or StorageError.
        """
        if not self._machine.may_capture():
            return False
        slot = self._machine.executed_upto
        if slot > (0 if self._newest is None else self._newest.slot):
            parts = self._machine.encode(self._machine.capture())
            # At the interpreter's exit, the thread may still be writing an earlier snapshot.
            with self._writing:
                save(self._disk, self._directory, slot, parts, self._origin())
        return True

    def install(self, snapshot: Snapshot) -> None:
        """Decode and persist a snapshot that a peer has sent."""
        self._post(_Install(snapshot))

    def stop(self) -> None:
        """End `run`, abandoning any unfinished snapshot."""
        self._lifetime.cancel()

    async def run(self) -> None:
        """Serve until `stop`."""
        with self._lifetime:
            async for job in self._receiver:
                saved = await self._carry_out(job)
                self._newest, self.lacks_space = saved.snapshot, False
                self._reads, self._is_sent_until = 0, -math.inf
                self._outstanding -= 1
                self._inbox.post(saved)
                del job, saved  # each is as large as the state, and the next job may be far off

    async def _carry_out(self, job: _Take | _Install) -> SnapshotSaved:
        """Carry out a job, retrying while the disk is full."""
        pause_s = _FIRST_PAUSE_S
        while True:
            try:
                if isinstance(job, _Install):
                    return await self._take_over(job.snapshot)
                parts = self._machine.encode(job.capture)
                return SnapshotSaved(await self._save(job.capture.slot, parts))
            except NoSpace as error:
                self.lacks_space = True
                self._shortages.log(_log, "%s; retrying until there is space", error)
            await trio.sleep(pause_s)
            pause_s = min(2 * pause_s, _PAUSE_S_MAX)

    def _post(self, job: _Take | _Install) -> None:
        self._outstanding += 1
        self._sender.send_nowait(job)

    async def _take_over(self, received: Snapshot) -> SnapshotSaved:
        image = received.image
        state: State | None = None
        try:
            for state in self._machine.decode(image):  # noqa: B007 - the last one is the state
                await trio.lowlevel.checkpoint()
        except WireError as error:
            # The sender's checksum matched, so the sender itself holds an invalid snapshot.
            raise ProtocolViolation(
                f"a peer sent a snapshot that cannot be read: {error}"
            ) from error
        if state is None or state.slot != received.slot:
            raise ProtocolViolation(
                f"a peer sent a snapshot for slot {received.slot} that holds another state: {state}"
            )
        parts = (image[at : at + _WRITE_BYTES] for at in range(0, len(image), _WRITE_BYTES))
        saved = await self._save(received.slot, parts)
        return SnapshotSaved(with_members(saved, state), state)

    async def _in_thread[T](self, step: Callable[..., T], *arguments: object) -> T:
        def locked() -> T:
            with self._writing:
                return step(*arguments)

        return await trio.to_thread.run_sync(locked, limiter=self._thread)

    async def _save(self, slot: int, parts: Iterable[bytes]) -> Snapshot:
        began = trio.current_time()
        writer = await self._in_thread(Writer, self._disk, self._directory, slot)
        try:
            async with aclosing(_in_turns(parts)) as pieces:
                async for data in pieces:
                    await self._in_thread(writer.append, data)
            snapshot = await self._in_thread(writer.finish, self._origin())
        except NoSpace:
            await self._in_thread(writer.discard)
            raise
        except BaseException:
            writer.abandon()
            raise
        _log.info(
            "saved a snapshot of slot %d, %d bytes, in %.3f s",
            slot,
            len(snapshot.image),
            trio.current_time() - began,
        )
        return snapshot


async def _in_turns(parts: Iterable[bytes]) -> AsyncGenerator[bytes]:
    """Join the parts into larger chunks, and let other tasks run after each part."""
    waiting: list[bytes] = []
    size = 0
    for part in parts:
        waiting.append(part)
        size += len(part)
        if size >= _WRITE_BYTES:
            yield b"".join(waiting)
            waiting, size = [], 0
        await trio.lowlevel.checkpoint()
    if waiting:
        yield b"".join(waiting)
