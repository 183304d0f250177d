"""Limit the number of connections, the bytes that they buffer, and the time that they may stall.

Each limit is counted where the memory is held. A client that exceeds its own limit bears the
consequence. If all clients together exceed a limit, the one that holds the most is closed.

    requests in flight     `clientport`         refused with Overloaded, certainly not executed
    connections            `Connections`        closed with a reason, except for a few operators
    descriptors            `Connections`        closed with a reason: see `descriptors`
    partial frames         `Held`               the largest holder is closed
    unread responses       `Held`               the largest holder is closed
    stalled transfers      `Connections.watch`  closed
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, Protocol

import trio

from gong.node.errors import (
    DoesNotRead,
    TooManyConnections,
    TooManyFiles,
    TooMuchHeld,
    TooSlow,
    WireError,
)
from gong.node.runtime.descriptors import clients_below, operators_below
from gong.node.settings import Limits

LOOK_EVERY_S: Final = 1.0
"""How often connections are checked for progress."""

FREE_BYTES: Final = 64 * 1024
"""How much a connection may buffer without being counted: the size of one read. Small requests and
responses then need no bookkeeping, and `connections_max` bounds the uncounted total.
"""


RESERVED: Final = 16
"""The connections beyond the limit that operators may use, to find out why it has been reached."""


class Holder(Protocol):
    """The parts of a connection that the limits use."""

    @property
    def descriptor(self) -> int | None:
        """The descriptor of its socket, or None if it has none."""

    @property
    def is_greeted(self) -> bool:
        """Whether the other side has sent a valid hello."""

    @property
    def frames(self) -> int:
        """The number of frames received and consumed."""

    @property
    def half_frame_bytes(self) -> int:
        """The size of the partial frame that a reader is waiting to complete, or 0."""

    @property
    def sent_bytes(self) -> int:
        """The number of bytes that the kernel has accepted so far."""

    @property
    def unsent_bytes(self) -> int:
        """Bytes that wait to be sent."""

    def close_because(self, error: WireError) -> None:
        """Close at once, without waiting for anything."""


class Held:
    """Counts the bytes that all connections buffer, and closes the largest holder at the limit."""

    def __init__(self, what: str, bytes_max: int) -> None:
        self._what = what
        self._bytes_max = bytes_max
        self._by: dict[Holder, int] = {}
        self.total = 0
        """The total over the connections that hold more than `FREE_BYTES`."""

    def update(self, holder: Holder, held: int) -> None:
        """Record that `holder` now buffers `held` bytes. Amounts up to `FREE_BYTES` count as 0."""
        before = self._by.pop(holder, 0)
        self.total -= before
        if held <= FREE_BYTES:
            return
        self._by[holder] = held
        self.total += held
        while self.total > self._bytes_max:
            worst = max(self._by, key=self._by.__getitem__)
            most = self._by.pop(worst)
            self.total -= most
            worst.close_because(
                TooMuchHeld(
                    f"{self._what} of all connections exceed {self._bytes_max} bytes, and this"
                    f" connection holds the most ({most} bytes)"
                )
            )


class Connections:
    """The open connections of one port."""

    def __init__(
        self,
        limits: Limits,
        connections_max: int,
        descriptors_below: Callable[[], int] = clients_below,
        *,
        reserved: int = 0,
    ) -> None:
        """`descriptors_below` returns the lowest descriptor that this port may not use.

        `reserved` connections of operators may exceed both that and `connections_max`.
        """
        self._reserved_max = reserved
        self._reserved: dict[Holder, TooManyConnections] = {}
        """The open connections beyond the limit, each with the error for a client."""
        self._limits = limits
        self._descriptors_below = descriptors_below
        self._connections_max = connections_max
        self._open: dict[Holder, tuple[int, int, float, float]] = {}
        """For each connection: frames in and bytes out at the last check, and when each changed."""
        self.output = Held("unread responses", limits.output_total_bytes_max)
        self.input = Held("partly received frames", limits.input_total_bytes_max)

    def __len__(self) -> int:
        return len(self._open)

    @contextmanager
    def admitted(self, holder: Holder) -> Iterator[None]:
        """Count `holder` for the duration of a block. Raises TooManyConnections.

        At the limit, the oldest connection without a hello is closed to make room, so that silent
        connections cannot lock out real clients. If there is none, `holder` gets a reserved place
        until its preface shows whether it is an operator's.
        """
        descriptor = holder.descriptor or 0
        if descriptor >= (below := self._descriptors_below()):
            full = TooManyFiles(
                f"{below} files are open, and the remaining descriptors are reserved; try later"
            )
            self._make_room(full)  # for the next connection; this one has a reserved descriptor
            if descriptor >= operators_below():
                raise full
            self._reserve(holder, full)
        elif len(self._open) - len(self._reserved) >= self._connections_max:
            why = TooManyConnections(f"{self._connections_max} connections are open; try later")
            if not self._make_room(why):
                self._reserve(holder, why)
        now = trio.current_time()
        self._open[holder] = (0, 0, now, now)
        try:
            yield
        finally:
            self._drop(holder)

    def check_is_within_limit(self, holder: Holder) -> None:
        """Raise TooManyConnections if `holder` has a place that is reserved for operators."""
        if holder in self._reserved:
            raise self._reserved[holder]

    def _make_room(self, why: TooManyConnections) -> bool:
        """Close the oldest connection without a hello, and return whether there was one."""
        stranger = next(
            (one for one in self._open if not one.is_greeted and one not in self._reserved), None
        )
        if stranger is not None:
            self._drop(stranger)
            stranger.close_because(why)
        return stranger is not None

    def _reserve(self, holder: Holder, why: TooManyConnections) -> None:
        """Give `holder` a reserved place: if necessary that of a silent or of the oldest holder."""
        if not self._reserved_max:
            raise why
        if len(self._reserved) == self._reserved_max:
            evicted = min(self._reserved, key=lambda one: one.is_greeted)
            evicted.close_because(self._reserved[evicted])
            self._drop(evicted)
        self._reserved[holder] = why

    def _drop(self, holder: Holder) -> None:
        self._open.pop(holder, None)
        self._reserved.pop(holder, None)
        self.output.update(holder, 0)
        self.input.update(holder, 0)

    async def watch(self) -> None:
        """Close connections whose input or output has stalled for too long, until cancelled."""
        while True:
            await trio.sleep(LOOK_EVERY_S)
            now = trio.current_time()
            for holder, seen in list(self._open.items()):
                self._open[holder] = self._look(holder, seen, now)

    def _look(
        self, holder: Holder, seen: tuple[int, int, float, float], now: float
    ) -> tuple[int, int, float, float]:
        frames, sent, arrived_at, sent_at = seen
        if holder.frames != frames or holder.half_frame_bytes == 0:
            arrived_at = now
        elif now - arrived_at > self._limits.frame_timeout_s:
            holder.close_because(
                TooSlow(
                    f"a frame has not arrived within {self._limits.frame_timeout_s} s: only"
                    f" {holder.half_frame_bytes} bytes of it were received"
                )
            )
        if holder.sent_bytes != sent or holder.unsent_bytes == 0:
            sent_at = now
        elif now - sent_at > self._limits.read_timeout_s:
            holder.close_because(
                DoesNotRead(
                    f"the other side has read nothing for {self._limits.read_timeout_s} s, and"
                    f" {holder.unsent_bytes} bytes are queued for it"
                )
            )
        return holder.frames, holder.sent_bytes, arrived_at, sent_at
