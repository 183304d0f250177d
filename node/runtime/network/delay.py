"""Add an artificial delay to a connection, for measurements.

   socket ──▶ held for delay_s ──▶ receive_some        send_all ──▶ held for delay_s ──▶ socket

Only latency is added: the held data has no size limit, so bandwidth is unchanged. If the other end
does not accept data that is due, the sender blocks, as on any connection. A link between replicas
carries messages in one direction and is delayed at the sender. A client's connection is delayed at
the replica, in both directions. Every message is therefore delayed exactly once.
"""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from math import inf
from typing import Final

import trio

from gong.node.nonblocking import descriptor_of, send_now
from gong.node.runtime.alarm import Later

_CHUNK_BYTES: Final = 64 * 1024
_END: Final = b""


def delayed(
    stream: trio.abc.Stream, delay_s: float, later: Later
) -> AbstractAsyncContextManager[trio.abc.Stream]:
    """Delay `stream` in both directions. Leaving the block closes it and drops any held data."""
    slow = _SlowStream(stream, delay_s, later)
    return _pumped(slow, slow.receive_all, slow.send_rest)


def sent_late(
    stream: trio.abc.Stream, delay_s: float, later: Later
) -> AbstractAsyncContextManager[trio.abc.Stream]:
    """Like `delayed`, but delay only the data that is sent."""
    slow = _SlowSending(stream, delay_s, later)
    return _pumped(slow, slow.send_rest)


@asynccontextmanager
async def _pumped(
    slow: trio.abc.Stream, *pumps: Callable[[], Awaitable[None]]
) -> AsyncIterator[trio.abc.Stream]:
    async with slow, trio.open_nursery() as running:
        for pump in pumps:
            running.start_soon(pump)
        yield slow
        running.cancel_scope.cancel()


class _SlowSending(trio.abc.Stream):
    """Delays outgoing data on `stream`, which it owns. `send_rest` must run while it is in use."""

    def __init__(self, stream: trio.abc.Stream, delay_s: float, later: Later) -> None:
        self._stream = stream
        self._delay_s = delay_s
        self._later = later
        self._rest = bytearray()
        """Data that is due but could not be sent immediately."""
        self._has_rest = trio.Event()
        self._has_moved = trio.Event()
        self._is_sending = False
        self._is_broken = False

    async def send_rest(self) -> None:
        """Send the data that the other end did not accept at once, until the connection breaks."""
        while not self._is_broken:
            await self._has_rest.wait()
            self._has_rest = trio.Event()
            data, self._rest = self._rest, bytearray()
            self._is_sending = True
            try:
                await self._stream.send_all(data)
            except trio.BrokenResourceError, trio.ClosedResourceError:
                self._is_broken = True
            self._is_sending = False
            self._has_moved.set()

    @property
    def descriptor(self) -> int | None:
        """The descriptor of the underlying connection; see `node/nonblocking.py`."""
        return descriptor_of(self._stream)

    def send_now(self, data: bytes) -> int:
        """Schedule all of `data` or none, and return the byte count; see `node/nonblocking.py`."""
        if self._is_broken or self._is_stuck:
            return 0
        self._later.call(self._due(), partial(self._send, data))
        return len(data)

    async def send_all(self, data: bytes | bytearray | memoryview) -> None:
        """Schedule `data` for sending, once the other end has accepted the data that is due."""
        await trio.lowlevel.checkpoint()
        while self._is_stuck and not self._is_broken:
            self._has_moved = trio.Event()
            await self._has_moved.wait()
        if self._is_broken:
            raise trio.BrokenResourceError("the connection broke")
        self.send_now(bytes(data))

    async def receive_some(self, max_bytes: int | None = None) -> bytes:
        """Receive data without a delay."""
        return bytes(await self._stream.receive_some(max_bytes))

    async def wait_send_all_might_not_block(self) -> None:
        """Return after a checkpoint."""
        await trio.lowlevel.checkpoint()

    async def aclose(self) -> None:
        """Close the connection, now."""
        self._is_broken = True
        self._has_moved.set()
        await self._stream.aclose()

    @property
    def _is_stuck(self) -> bool:
        """Whether data that is due is still waiting for the other end."""
        return self._is_sending or bool(self._rest)

    def _send(self, data: bytes) -> None:
        if self._is_broken:
            return
        sent = 0 if self._is_stuck else send_now(self._stream, data)
        if sent < len(data):
            self._rest += data[sent:]
            self._has_rest.set()

    def _due(self) -> float:
        return trio.current_time() + self._delay_s


class _SlowStream(_SlowSending):
    """Also delays incoming data. `receive_all` runs concurrently with `send_rest`."""

    def __init__(self, stream: trio.abc.Stream, delay_s: float, later: Later) -> None:
        super().__init__(stream, delay_s, later)
        self._to_receive, self._received = trio.open_memory_channel[bytes](inf)
        self._unread = b""
        self._has_ended = False

    async def receive_all(self) -> None:
        """Take in bytes as they come."""
        data = b"to begin with"
        while data != _END:
            try:
                data = bytes(await self._stream.receive_some(_CHUNK_BYTES))
            except trio.BrokenResourceError, trio.ClosedResourceError:
                self._is_broken, data = True, _END
            self._later.call(self._due(), partial(self._to_receive.send_nowait, data))

    async def receive_some(self, max_bytes: int | None = None) -> bytes:
        """Receive data whose delay has passed."""
        await trio.lowlevel.checkpoint()
        if not self._unread and not self._has_ended:
            self._unread = await self._received.receive()
            self._has_ended = self._unread == _END
        if self._has_ended and self._is_broken:
            raise trio.BrokenResourceError("the connection broke")
        data, self._unread = self._unread[:max_bytes], self._unread[len(self._unread[:max_bytes]) :]
        return data
