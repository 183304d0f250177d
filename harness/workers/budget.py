"""A limit on the real time and the CPU time of a command, which its stages spend one after another."""

import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from math import inf

import trio

from gong.harness.concurrency.futures import processors
from gong.harness.errors import InputError
from gong.harness.workers.cpu_meter import CpuMeter
from gong.node.runtime.nursery import bare_errors

_POLL_S, _TICK_S = 0.25, 0.001


@dataclass(slots=True)
class Budget:
    """It counts from its creation, and is spent when either limit is reached."""

    seconds: float = inf
    cpu_s: float = inf
    clock: Callable[[], float] = time.monotonic
    meter: CpuMeter = field(default_factory=CpuMeter)
    _began: float = field(init=False)

    def __post_init__(self) -> None:
        self._began = self.clock()

    def __str__(self) -> str:
        limits = ((self.seconds, "s"), (self.cpu_s, "CPU s"))
        return " or ".join(f"{limit:g} {unit}" for limit, unit in limits if limit < inf)

    @property
    def used(self) -> float:
        """The share that is spent."""
        return max(self._of_time, self._of_cpu)

    @property
    def is_bound_by_cpu(self) -> bool:
        """Whether the CPU time runs out before the real time."""
        return self._of_cpu > self._of_time

    @property
    def _of_time(self) -> float:
        return (self.clock() - self._began) / self.seconds

    @property
    def _of_cpu(self) -> float:
        return self.meter.total_s() / self.cpu_s if self.cpu_s < inf else 0.0

    @asynccontextmanager
    async def until_spent(
        self, reserve: Callable[[], float] = lambda: 0.0
    ) -> AsyncIterator[trio.CancelScope]:
        """Cancel the block when only the share that `reserve` returns is left."""

        async def watch() -> None:
            while (rest := 1 - reserve() - self.used) > 0:
                # The reserve may grow meanwhile, so look again well before the earliest end.
                earliest_s = rest * min(self.seconds, self.cpu_s / processors())
                await trio.sleep(max(earliest_s / 4, min(_POLL_S, rest * self.seconds), _TICK_S))
            scope.cancel()

        with bare_errors(InputError), trio.CancelScope() as scope:
            async with trio.open_nursery() as watching:
                watching.start_soon(watch)
                yield scope
                watching.cancel_scope.cancel()
