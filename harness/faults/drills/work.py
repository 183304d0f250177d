"""The work with which a drill makes a server flush, compact and take its snapshots."""

from collections.abc import Awaitable, Callable, Collection
from random import Random
from typing import Final

import trio

from gong.harness.errors import StartError
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.ledger import Ledger
from gong.harness.faults.moments.watch import Watch

WRITES: Final = "many writes"
READS: Final = "many reads"
IDLE: Final = "idle time"
"""The kinds of work other than the adapter's methods of maintenance, whose names have no spaces."""
BATCH: Final = 12
"""So many writes give a checkpoint something to do, and a crash something to lose."""
WRITES_PER_STEP: Final = 200
"""A drill reads in between, because the next write of a key hides that a compaction has damaged it."""
BULK_WRITES: Final = 2000
"""They amount to about 15 MB. A search chooses its own number."""
_CLIENTS: Final = 3
"""While the server syncs one request, two more can form a batch. Each crash leaves that many outcomes
unknown, which makes the history harder to check."""
_LOAD_SHARE: Final = 0.2
"""The load has the operations that the ledger lacks."""
_NEW_KEY_SHARE: Final = 0.15
"""After the first batch, most writes replace a value, because a compaction needs something to discard."""


class Work:
    """Sends requests to the node that serves, and calls maintenance on the victim."""

    def __init__(self, cluster: ClusterControl, ledger: Ledger, victim: int) -> None:
        self._cluster, self._ledger = cluster, ledger
        self.victim = self.server = victim
        self.served_writes = 0

    async def find_server(
        self, random: Random, *, outside: Collection[int] = (), is_read: bool = False
    ) -> bool:
        """Wait for a failover, and return whether a node serves. In some systems, only the leader does."""
        if not self._cluster.running(self.victim):
            return False
        server = await self._ledger.find_server(self.majority(outside), random, is_read=is_read)
        self.server = server or self.victim
        return server is not None

    def majority(self, outside: Collection[int]) -> list[int]:
        """Return the nodes that are not `outside`, beginning with the victim."""
        others = (node for node in self._cluster.nodes if node not in (self.victim, *outside))
        return [self.victim, *others]

    async def perform(self, work: str, amount: float, random: Random) -> None:
        """Send so many requests, wait for so many seconds, or call a method of maintenance once."""
        cluster = self._cluster
        if work == WRITES:
            await self.write(round(amount), random)
        elif work == READS:
            await self.read(round(amount), random)
        elif work == IDLE:
            await cluster.sleep(amount)
        elif work in cluster.stats.survey.maintenance:  # the adapter may have changed since
            try:
                await cluster.maintain(work, self.victim)
                cluster.stats.survey.maintained.add(work)
            except StartError as error:
                cluster.stats.survey.maintenance_errors[work] = str(error)
                cluster.note("maintenance-failed", self.victim, reason=str(error))

    async def write(self, count: int, random: Random) -> None:
        """Write mostly large values, which fill a log soonest. Stop if the node no longer serves."""
        ledger, numbers = self._ledger, iter(range(count))
        longest, failures = ledger.keys.value_bytes_max, 0

        async def write_some() -> None:
            nonlocal failures
            for number in numbers:
                self._cluster.stats.survey.writes += 1
                size = random.choice((0, random.randint(0, longest), longest, longest))
                if random.random() < _LOAD_SHARE:
                    is_served = await ledger.write_from_load(self.server)
                elif number < BATCH or random.random() < _NEW_KEY_SHARE:
                    is_served = await ledger.write(self.server, random, size=size)
                else:
                    is_served = await ledger.overwrite(self.server, random, size=size)
                self.served_writes += is_served
                failures = 0 if is_served else failures + 1
                # After a restart, each client may fail once on its old connection.
                if failures > 2 * _CLIENTS or (failures and not self._cluster.running(self.server)):
                    writing.cancel_scope.cancel()

        async with trio.open_nursery() as writing:
            for _ in range(_CLIENTS):
                writing.start_soon(write_some)

    async def read(self, count: int, random: Random) -> None:
        """Read about so many new and old keys."""
        keys = self._ledger.sample(random, count)
        async with trio.open_nursery() as reading:
            for first in range(min(_CLIENTS, len(keys))):
                reading.start_soon(self._ledger.read, self.server, keys[first::_CLIENTS], random)


class Background:
    """A task that leads a server to the crash point for which the next step waits.

    It starts when that step has aimed the disk, and the wait ends with it.
    """

    def __init__(self, cluster: ClusterControl, task: Callable[[], Awaitable[None]]) -> None:
        self._cluster, self._task = cluster, task
        self._scope, self._has_ended = trio.CancelScope(), trio.Event()
        cluster.on_watch = self._start

    def _start(self, watch: Watch | None = None) -> None:
        self._cluster.on_watch = None
        self._cluster.background.start_soon(self._run, watch)

    async def _run(self, watch: Watch | None) -> None:
        with self._scope:
            await self._task()
        self._has_ended.set()
        if watch:
            watch.is_over.set()

    async def finish(self) -> None:
        """Wait for the task. It also runs if no step has waited for a point."""
        if self._cluster.on_watch:
            self._start()
        await self._has_ended.wait()

    def cancel(self) -> None:
        """End the task early."""
        self._scope.cancel()
