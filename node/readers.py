"""Read from many connections in one task.

   connection's task ── read(stream, take) ── parked ──────────▶ enough data, or end of stream
                               │                            ▲
   reading task             epoll ── for each ready socket: take(data)

With plain Trio, each chunk costs an epoll_ctl call and a turn of the scheduler, which is more than
the work for a small request. Here a connection stays registered for as long as its data can be
handled without waiting. When it has to wait for something, its own task takes over. That task also
does the reading on systems without epoll, and for streams that are not sockets, such as the
simulator's.
"""

import os
import select
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final

import outcome
import trio

from gong.node.nonblocking import descriptor_teller, receive_some
from gong.node.tls.stream import TlsStream

HAS_EPOLL: Final = hasattr(select, "epoll")

CHUNK_BYTES: Final = 64 * 1024

ROUNDS_MAX: Final = 4
"""Rounds of reading before other tasks run. A busy replica finds more data after each round, and
every wait that it avoids saves one turn of Trio's loop with its two system calls.
"""

PAUSE_S: Final = 0.00005
"""How long to wait for more data while a batch may grow; about 0.1 ms with the kernel's slack. The
thread sleeps during the pause, which is shorter than an fsync on the same thread.
"""

BATCH_WAIT_S: Final = 0.02
"""The longest wait for a batch even if data keeps arriving, so that other tasks get to run."""

Take = Callable[[bytes], bool]
"""Consumes at least one byte without blocking. It returns False to stop reading for now."""

_Ending = bool | BaseException | None
"""Why a read ends. True: `take` has had enough. False: the other side has closed. An exception:
the read raises it. None: the socket is closed, or the read was cancelled while `take` ran.
"""

After = Callable[[bool], bool]
"""Ends a round. It is told whether it may wait for more data, and returns whether it is waiting. If
it is, it is called again soon.
"""


def _nothing() -> None:
    pass


def _no_wait(_may_wait: bool) -> bool:
    return False


@dataclass(slots=True)
class _Reader:
    descriptor_now: Callable[[], int]
    take: Take
    task: trio.lowlevel.Task
    """The task that is parked until the read ends."""
    is_taking: bool = False
    """Whether `take` is running. It may cancel its own read or close its own socket."""
    raise_cancel: trio.lowlevel.RaiseCancelT | None = None
    """Set if the read was cancelled while `take` ran. It is raised after `take` returns."""

    def is_closed(self, descriptor: int) -> bool:
        """Return whether the socket was closed. Another socket may now have its descriptor."""
        return self.descriptor_now() != descriptor

    def pass_on(self, data: bytes) -> _Ending:
        """Call `take`, and return None if it wants more."""
        self.is_taking = True
        try:
            return None if self.take(data) else True
        except BaseException as error:  # it is raised in the task that waits for this read
            return error
        finally:
            self.is_taking = False


class Readers:
    """Reads for all registered connections while `open()` is active. It can be opened once."""

    def __init__(self) -> None:
        self._epoll: select.epoll | None = None
        self._readers: dict[int, _Reader] = {}
        """By file descriptor."""

    @asynccontextmanager
    async def open(
        self, before: Callable[[], None] = _nothing, after: After = _no_wait
    ) -> AsyncIterator[None]:
        """Run the reading task during the block. All reads must have ended when the block ends.

        Data that arrived together is handed over between a call of `before` and a call of `after`.
        """
        if not HAS_EPOLL:
            yield
            return
        with select.epoll() as self._epoll:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._run, self._epoll, before, after)
                yield
                nursery.cancel_scope.cancel()
        assert not self._readers
        self._epoll = None

    async def _run(self, epoll: select.epoll, before: Callable[[], None], after: After) -> None:
        while True:
            await trio.lowlevel.wait_readable(epoll.fileno())
            no_wait_at = trio.current_time() + BATCH_WAIT_S
            rounds, waits = 0, False
            ready = epoll.poll(0)
            while ready:
                rounds += 1
                before()
                self._read_all(ready)
                # An awaited batch trickles in, and a call of `after` costs more than a read.
                for _ in range(ROUNDS_MAX if waits else 0):
                    if not (ready := epoll.poll(0)):
                        break
                    self._read_all(ready)
                if waits := after(trio.current_time() < no_wait_at):
                    ready = _pause(epoll)
                    if not ready:
                        before()
                        after(False)
                elif rounds < ROUNDS_MAX:
                    ready = epoll.poll(0)
                else:
                    break

    def _read_all(self, ready: list[tuple[int, int]]) -> None:
        """Read one chunk from each descriptor that epoll has reported, and pass it on."""
        for descriptor, _ in ready:
            reader = self._readers.get(descriptor)
            if reader is None:
                continue  # an earlier reader in this round has ended this read
            if reader.is_closed(descriptor):
                self._end(descriptor, None)
                continue
            try:
                data = os.read(descriptor, CHUNK_BYTES)
            except BlockingIOError:
                continue  # spurious wake-up: epoll reported data, but there is none
            except OSError as error:
                broken = trio.BrokenResourceError(f"socket connection broken: {error}")
                broken.__cause__ = error
                self._end(descriptor, broken)
                continue
            ending = reader.pass_on(data) if data else False
            if ending is not None or reader.raise_cancel or reader.is_closed(descriptor):
                self._end(descriptor, ending)

    async def read(self, stream: trio.abc.Stream, take: Take) -> bool:
        """Pass each chunk from `stream` to `take`, and return True when `take` has had enough.

        Returns False if the other side closes. Raises BrokenResourceError and whatever `take`
        raises. `take` may close `stream`, and may cancel this or any other read, which then ends as
        cancelled. No other code may close `stream` during the read; cancel the read instead.
        """
        if self._epoll is None or not isinstance(stream, trio.SocketStream):
            if isinstance(stream, TlsStream):
                return await self._read_sealed(stream, take)
            while data := await receive_some(stream, CHUNK_BYTES):
                if not take(data):
                    await trio.lowlevel.checkpoint_if_cancelled()
                    return True
            return False
        descriptor = stream.socket.fileno()
        if descriptor < 0:
            raise trio.ClosedResourceError("this stream was closed")
        self._make_place(descriptor)
        self._epoll.register(descriptor, select.EPOLLIN)
        reader = _Reader(descriptor_teller(stream), take, task=trio.lowlevel.current_task())
        self._readers[descriptor] = reader

        def abort(raise_cancel: trio.lowlevel.RaiseCancelT) -> trio.lowlevel.Abort:
            if reader.is_taking:
                reader.raise_cancel = raise_cancel
                return trio.lowlevel.Abort.FAILED
            self._leave(descriptor)
            return trio.lowlevel.Abort.SUCCEEDED

        goes_on: bool = await trio.lowlevel.wait_task_rescheduled(abort)
        return goes_on

    async def _read_sealed(self, stream: TlsStream, take: Take) -> bool:
        has_enough = False

        def take_opened(sealed: bytes) -> bool:
            nonlocal has_enough
            data = stream.open(sealed)
            has_enough = bool(data) and not take(data)
            return not (has_enough or stream.has_ended)

        if take_opened(b""):  # decrypted data may be left over from an earlier read
            await self.read(stream.transport_stream, take_opened)
        else:
            await trio.lowlevel.checkpoint()
        return has_enough

    def _make_place(self, descriptor: int) -> None:
        """Remove a stale reader of `descriptor`. Raises BusyResourceError for an active one."""
        reader = self._readers.get(descriptor)
        if reader is None:
            return
        if not reader.is_closed(descriptor):
            raise trio.BusyResourceError("another task is reading from this stream")
        self._end(descriptor, None)

    def _end(self, descriptor: int, ending: _Ending) -> None:
        reader = self._readers[descriptor]
        result: outcome.Value[bool] | outcome.Error
        if isinstance(ending, BaseException):
            result = outcome.Error(ending)
        elif reader.raise_cancel is not None:
            result = outcome.capture(reader.raise_cancel)
        elif ending is None:
            result = outcome.Error(trio.ClosedResourceError("this stream was closed"))
        else:
            result = outcome.Value(ending)
        self._leave(descriptor)
        trio.lowlevel.reschedule(reader.task, result)

    def _leave(self, descriptor: int) -> None:
        assert self._epoll is not None
        if not self._readers.pop(descriptor).is_closed(descriptor):
            self._epoll.unregister(descriptor)  # the kernel unregisters closed sockets itself


def _pause(epoll: select.epoll) -> list[tuple[int, int]]:
    """Return the ready descriptors, pausing briefly if there are none yet."""
    ready = epoll.poll(0)
    if not ready:
        time.sleep(PAUSE_S)
        ready = epoll.poll(0)
    return ready
