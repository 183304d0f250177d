"""The fast path of a proxy: one task relays all connections that have no fault.

Waking a Trio task costs more than the system calls that forward a request. Here, one wake-up serves
all connections that have data to forward.
"""

import select
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final, NamedTuple, Protocol

import outcome
import trio

_CHUNK_BYTES: Final = 64 * 1024


class Condition(Protocol):
    """The state of a link, as far as the fast path needs it."""

    @property
    def is_sound(self) -> bool:
        """Whether the link has no fault."""


class _Way(NamedTuple):
    source: socket.socket
    target: socket.socket
    link: Condition
    fail: Callable[[], None]
    task: trio.lowlevel.Task


class Mover:
    """Relays data for many connections through one epoll instance. Created by `open_mover`."""

    def __init__(self) -> None:
        self._ready = select.epoll()
        self._ways: dict[int, _Way] = {}
        self._buffer = memoryview(bytearray(_CHUNK_BYTES))

    async def move(
        self,
        source: socket.socket,
        target: socket.socket,
        link: Condition,
        *,
        fail: Callable[[], None],
    ) -> bytes | None:
        """Relay what `source` sends until the caller has to take over.

        Returns the bytes that could not be sent without blocking, `b""` if `source` has finished,
        or None if data has arrived while the link has a fault. If the connection breaks, `fail`
        must cancel both of its directions immediately: the kernel reports an error only once, so
        the other direction would see a normal EOF.
        """
        descriptor = source.fileno()
        self._ways[descriptor] = _Way(source, target, link, fail, trio.lowlevel.current_task())
        self._ready.register(descriptor, select.EPOLLIN)

        def stop(_: object) -> trio.lowlevel.Abort:
            self._forget(descriptor)
            return trio.lowlevel.Abort.SUCCEEDED

        rest: bytes | None = await trio.lowlevel.wait_task_rescheduled(stop)
        return rest

    async def run(self) -> None:
        """Relay data until cancelled."""
        try:
            while True:
                await trio.lowlevel.wait_readable(self._ready)
                for descriptor, _ in self._ready.poll(0):
                    self._move_some(descriptor)
        finally:
            self._ready.close()

    def _move_some(self, descriptor: int) -> None:
        way = self._ways.get(descriptor)
        if way is None:  # the connection has just failed
            return
        if not way.link.is_sound:
            self._wake(descriptor, way, None)
            return
        received = sent = 0
        try:
            received = way.source.recv_into(self._buffer)
            if received:
                sent = way.target.send(self._buffer[:received])
        except BlockingIOError:
            if not received:
                return
        except OSError:
            way.fail()
            return
        if sent < received or not received:
            self._wake(descriptor, way, bytes(self._buffer[sent:received]))

    def _wake(self, descriptor: int, way: _Way, rest: bytes | None) -> None:
        self._forget(descriptor)
        trio.lowlevel.reschedule(way.task, outcome.Value(rest))

    def _forget(self, descriptor: int) -> None:
        del self._ways[descriptor]
        self._ready.unregister(descriptor)


@asynccontextmanager
async def open_mover() -> AsyncIterator[Mover]:
    """Run a `Mover` during the block. A `move` that outlives the block would wait forever."""
    mover = Mover()
    async with trio.open_nursery() as running:
        running.start_soon(mover.run)
        yield mover
        running.cancel_scope.cancel()
