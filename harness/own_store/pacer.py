"""Limit the rate of requests, and synchronize clients so that a fault hits operations in flight."""

from random import Random

import trio

from gong.harness.workloads.gate import Gate


class Pacer:
    """Gives clients turns at a total rate, with random gaps, and can release several at once.

    Clients run a closed loop: a client that waits for a response takes no turn, so the rate is an
    upper bound.
    """

    def __init__(self, *, rate: float | None, random: Random) -> None:
        self._gap_s = 1 / rate if rate else 0.0
        self._random = random
        self._next_at = trio.current_time()
        self._gate = Gate()
        self._closed = trio.Event()

    async def turn(self) -> bool:
        """Wait for this client's turn. Return False once the pacer has been closed."""
        now = trio.current_time()
        at = max(self._next_at, now)
        # Gaps are uniform between 0 and twice the mean, so that clients do not run in lockstep.
        self._next_at = at + self._gap_s * 2 * self._random.random()
        with trio.move_on_at(at):
            await self._closed.wait()
        await self._gate.wait()
        return not self._closed.is_set()

    def close(self) -> None:
        """Stop giving out turns, and wake the clients that are waiting for one."""
        self._closed.set()
        self._gate.open()

    async def gather(self, size: int, *, timeout_s: float) -> None:
        """Hold clients back until `size` of them are waiting, then release them all at once."""
        await self._gate.gather(size, timeout_s=timeout_s)
