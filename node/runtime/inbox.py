"""The driver's inbox: any task may post without waiting, and the driver takes all events at once.

A wake-up costs the driver one checkpoint regardless of the number of events, and events that arrive
together share a batch and an fsync. A task that posts many events can hold the inbox and then run
the driver's turn itself, which avoids the wake-up. For backpressure, a connection waits for room
*before* it reads more, so the sender is slowed down through its socket.
"""

from typing import Final

import trio

ROOMY: Final = 4096
"""The number of events at which connections stop reading. It is not tuned: some hundred batches."""
ROOMY_BYTES: Final = 16 * 1024 * 1024
"""The same limit in bytes, because a single event can hold a megabyte."""


class Inbox[EventT]:
    """Events in order of arrival."""

    def __init__(self) -> None:
        self._events: list[EventT] = []
        self._bytes = 0
        self.has_room = True
        """Whether connections may continue to read."""
        self._is_held = False
        self._arrived = trio.Event()
        self._taken = trio.Event()

    def __len__(self) -> int:
        return len(self._events)

    def post(self, event: EventT, size: int = 0) -> None:
        """Add one event, which came in a frame of `size` bytes; never waits."""
        self._events.append(event)
        self._bytes += size
        if len(self._events) >= ROOMY or self._bytes >= ROOMY_BYTES:
            self.has_room = False
        if not self._is_held:
            self._arrived.set()

    def hold(self) -> None:
        """Suppress wake-ups. The caller must call `release` before any other task can run."""
        self._is_held = True

    def release(self) -> None:
        """Allow wake-ups again, and wake the driver if events are pending."""
        self._is_held = False
        if self._events:
            self._arrived.set()

    async def wait_room(self) -> None:
        """Wait until the driver has caught up. Connections call this before they read more."""
        while not self.has_room:
            await self._taken.wait()

    def has_any(self, kind: type) -> bool:
        """Return whether an event of this kind is pending."""
        return any(isinstance(event, kind) for event in self._events)

    async def wait(self) -> None:
        """Wait until there are events. Only the driver may call this."""
        await self._arrived.wait()
        self._arrived = trio.Event()

    def take_all(self) -> list[EventT]:
        """Remove and return all pending events."""
        events, self._events, self._bytes = self._events, [], 0
        if not self.has_room:
            self.has_room = True
            self._taken.set()
            self._taken = trio.Event()
        return events
