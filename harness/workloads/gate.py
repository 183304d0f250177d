"""Hold clients back until many of them are ready to send, and then release them together.

Killing a leader while no request is in flight proves little.
"""

import trio

from gong.harness.workloads.steering import Steering


class Gate:
    """A barrier that is open except during `gather`. Only one `play` may use it at a time."""

    def __init__(self) -> None:
        self.steering = Steering()
        """What faults ask of a load that is `steered`."""
        self._size = 0
        self._waiting = 0
        self._gathered = trio.Event()
        self._opened: trio.Event | None = None

    @property
    def is_open(self) -> bool:
        """Whether clients pass without waiting."""
        return self._opened is None

    async def gather(self, size: int, *, timeout_s: float) -> None:
        """Hold clients until `size` are waiting or `timeout_s` passes, then release them."""
        assert self._opened is None, "only one call of gather() may run at a time"
        self._size, self._waiting = size, 0
        self._gathered = trio.Event()
        self._opened = trio.Event()
        try:
            with trio.move_on_after(timeout_s):
                await self._gathered.wait()
        finally:
            self.open()

    async def wait(self) -> None:
        """Pass immediately if the gate is open, and otherwise wait until it opens."""
        if self._opened is not None:
            self._waiting += 1
            if self._waiting >= self._size:
                self._gathered.set()
            await self._opened.wait()

    def open(self) -> None:
        """Release all waiting clients, and end any `gather` in progress."""
        if self._opened is not None:
            self._opened.set()
            self._gathered.set()
            self._opened = None
