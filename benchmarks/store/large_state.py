"""Compare pauses, restarts and state transfers with etcd's, with a million keys and 500 MB.

    python -m benchmarks.store.large_state [--keys 1000000] [--system gong] [--directory DIR]

Three members run on this machine. Each key and its value take 500 bytes. The phases are:

1. All keys are written, as fast as possible.
2. A follower is killed and restarted, until gong's `/ready` or a read from etcd succeeds.
3. Clients write 2,000 puts a second, while all of gong's replicas take a snapshot at the same time.
   gong is restarted first with a setting that makes them do so. etcd has no such work.
4. A fourth member is added under the same load.
5. For gong, a fifth member is added over a round trip of 80 ms, in place of the fourth.

A pause is the slowest response of a founding member to a status request, which is sent every 10 ms.
It includes any wait for a processor. The benchmark needs about 8 GB of memory and as much disk space.
"""

import argparse
import os
import re
import sys
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from random import Random
from typing import Final

import trio

from benchmarks.store.large_state_systems import (
    FAR,
    FOUNDERS,
    NEAR,
    ROUND_TRIP_MS,
    TIMEOUT_S,
    Etcd,
    Gong,
    Pairs,
    Unavailable,
)
from gong.harness.store.bench.meter import cpu_s, peak_rss_mb

System = Gong | Etcd

PAIR_BYTES: Final = 500
FILL_BATCH: Final = 500
STEADY_BATCH, STEADY_EVERY_S = 40, 0.02
STEADY_S: Final = 5.0
"""How long the load lasts after the snapshots, so that it includes the switch of the journals."""


def pairs(numbers: range | list[int]) -> Pairs:
    return [(f"key/{n:012d}", f"{n:x}".ljust(PAIR_BYTES - 16, "v")) for n in numbers]


async def eventually(attempt: Callable[[int], Awaitable[None]], member: int) -> None:
    with trio.fail_after(TIMEOUT_S):
        while True:
            with suppress(Unavailable):
                return await attempt(member)
            await trio.sleep(0.05)


class Measurement:
    """The phases for one system. `figures` has the rows of the table."""

    def __init__(self, system: System, keys: int) -> None:
        self._system = system
        self._keys = keys
        self._leader = FOUNDERS[0]
        self.figures: dict[str, str] = {}

    def _note(self, row: str, figure: str) -> None:
        self.figures[row] = figure
        print(f"{self._system.name}: {row}: {figure}", file=sys.stderr, flush=True)

    async def run(self) -> None:
        system = self._system
        await self._start_founders()
        await self._fill()
        await self._restart()
        due = await self._schedule_snapshots(system) if isinstance(system, Gong) else {}
        async with self._under_load("Snapshots"):
            for member, count in due.items():
                await self._wait_snapshot(member, count)
            await trio.sleep(STEADY_S)
        async with self._under_load("Adding a member"):
            await self._add(NEAR, "Adding a member: time, s")
        if isinstance(system, Gong):
            system.kill(NEAR)
            await self._add_far()

    async def run_catch_up(self) -> None:
        """Only fill the cluster, and add an empty member without any load."""
        await self._start_founders()
        await self._fill()
        if isinstance(self._system, Gong):
            self._system.configure(range(1, NEAR + 1))
        await self._add(NEAR, "Adding a member to an idle cluster: time, s")

    async def _schedule_snapshots(self, system: Gong) -> dict[int, int]:
        """Make a snapshot due after a little more load. Return each replica's count with it."""
        statuses = [await system.status(member) for member in FOUNDERS]
        slots = max(status.executed_upto - status.snapshot_slot for status in statuses) + 100
        system.close()
        system.configure(range(1, FAR + 1), f"[snapshots]\nslots = {slots}")
        counts = {member: self._log(member).count("saved a snapshot") + 1 for member in FOUNDERS}
        await self._start_founders()
        return counts

    async def _start_founders(self) -> None:
        for member in FOUNDERS:
            self._system.start(member)
        for member in FOUNDERS:
            await eventually(self._system.check_ready, member)
        await self._find_leader()

    async def _find_leader(self) -> int:
        """Wait for a leader, and return its term."""
        while True:
            for member in FOUNDERS:
                term, leads = await self._system.term(member)
                if leads:
                    self._leader = member
                    return term
            await trio.sleep(0.05)

    async def _write(self, some: Pairs) -> None:
        with trio.fail_after(TIMEOUT_S):
            while True:
                with suppress(Unavailable):
                    return await self._system.write(self._leader, some)
                await self._find_leader()

    async def _fill(self) -> None:
        firsts = iter(range(0, self._keys, FILL_BATCH))

        async def write() -> None:
            for first in firsts:
                await self._write(pairs(range(first, min(first + FILL_BATCH, self._keys))))

        term, began = await self._find_leader(), trio.current_time()
        async with trio.open_nursery() as writers:
            for _ in range(2):
                writers.start_soon(write)
        self._note("Filling: puts per second", f"{self._keys / (trio.current_time() - began):,.0f}")
        self._note("Filling: elections", str(await self._find_leader() - term))
        peak_mb = max(peak_rss_mb(each.pid) for each in self._system.processes.values())
        self._note("Filling: peak memory, MB", f"{peak_mb:,.0f}")

    async def _restart(self) -> None:
        follower = next(member for member in FOUNDERS if member != self._leader)
        self._system.kill(follower)
        began = trio.current_time()
        self._system.start(follower)
        await eventually(self._system.check_ready, follower)
        pid = self._system.processes[follower].pid
        self._note("Restart: time, s", f"{trio.current_time() - began:.1f}")
        self._note("Restart: CPU time, s", f"{cpu_s(pid):.1f}")
        self._note("Restart: peak memory, MB", f"{peak_rss_mb(pid):,.0f}")

    @asynccontextmanager
    async def _under_load(self, phase: str) -> AsyncIterator[None]:
        """Write and probe during a block, and note the pauses and elections."""
        probes_s: list[float] = []
        writes_s: list[float] = []
        random = Random(1)

        async def repeat(
            request: Callable[[], Awaitable[object]], every_s: float, took_s: list[float]
        ) -> None:
            while True:
                began = trio.current_time()
                with trio.CancelScope(shield=True):  # the slowest request must not be left out
                    await request()
                took_s.append(trio.current_time() - began)
                await trio.sleep_until(began + every_s)

        def write() -> Awaitable[None]:
            return self._write(pairs([random.randrange(self._keys) for _ in range(STEADY_BATCH)]))

        term = await self._find_leader()
        async with trio.open_nursery() as load:
            load.start_soon(repeat, write, STEADY_EVERY_S, writes_s)
            for member in FOUNDERS:
                load.start_soon(repeat, partial(self._system.term, member), 0.01, probes_s)
            with trio.fail_after(TIMEOUT_S):
                yield
            load.cancel_scope.cancel()
        self._note(f"{phase}: longest pause, ms", f"{1000 * max(probes_s):.0f}")
        self._note(f"{phase}: slowest write, ms", f"{1000 * max(writes_s):.0f}")
        self._note(f"{phase}: elections", str(await self._find_leader() - term))

    def _log(self, member: int) -> str:
        return (self._system.directory / f"{member}.log").read_text()

    async def _wait_snapshot(self, member: int, count: int) -> None:
        while self._log(member).count("saved a snapshot") < count:  # noqa: ASYNC110 - a file
            await trio.sleep(0.2)

    async def _add(self, member: int, row: str) -> None:
        began = trio.current_time()
        await self._system.add(member, self._leader)
        self._note(row, f"{trio.current_time() - began:.1f}")

    async def _add_far(self) -> None:
        phase = f"Adding a member over {ROUND_TRIP_MS} ms"
        async with self._under_load(phase):
            await self._add(FAR, f"{phase}: time, s")
        planned = re.findall(rf"(?m)^(.{{23}}) .*planned a .* replica {FAR} has", self._logs())
        received = re.findall(r"(?m)^(.{23}) .*received a snapshot .* (\d+) bytes", self._log(FAR))
        took = datetime.fromisoformat(received[0][0]) - datetime.fromisoformat(min(planned))
        rate = int(received[0][1]) / 1e6 / took.total_seconds()
        self._note(f"{phase}: download, MB/s", f"{rate:.1f}")

    def _logs(self) -> str:
        return "".join(map(self._log, FOUNDERS))


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--system", action="append", choices=["gong", "etcd"])
    parser.add_argument("--catch-up", action="store_true", help="only fill, and add a member")
    parser.add_argument("--directory", type=Path, help="where the data is kept during the run")
    options = parser.parse_args()
    print(f"load average {os.getloadavg()[0]:.1f}, {os.cpu_count()} processors")
    columns = {}
    for name in options.system or ("gong", "etcd"):
        with tempfile.TemporaryDirectory(prefix="gong-large-", dir=options.directory) as directory:
            system = Gong(Path(directory)) if name == "gong" else Etcd(Path(directory))
            with closing(system):
                measurement = Measurement(system, options.keys)
                trio.run(measurement.run_catch_up if options.catch_up else measurement.run)
        columns[name] = measurement.figures
    print(f"| {options.keys:,} keys | {' | '.join(columns)} |\n|---|{'---:|' * len(columns)}")
    for row in dict.fromkeys(row for figures in columns.values() for row in figures):
        print(f"| {row} | {' | '.join(each.get(row, '') for each in columns.values())} |")


if __name__ == "__main__":
    main()
