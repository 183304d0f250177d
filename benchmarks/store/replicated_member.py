"""Run one member of a replicated dictionary and its callers, for `benchmarks.store.replicated`.

Each line of its input describes a `Load` in JSON. It performs that, and prints the figures.
"""

# ruff: noqa: ANN401, TID251 - PySyncObj has no types, and the callers use asyncio and threads

import asyncio
import json
import logging
import sys
import threading
import time
from array import array
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from itertools import pairwise
from random import Random
from statistics import median
from typing import Any, Final

import gong

TIMEOUT_S: Final = 30.0


class Table:
    def __init__(self) -> None:
        self.entries: dict[str, str] = {}

    def set(self, key: str, value: str) -> None:
        self.entries[key] = value

    def update(self, entries: dict[str, str]) -> None:
        self.entries.update(entries)


class Load:
    """Calls in closed loops, until either the number of calls or the time is used up."""

    def __init__(
        self,
        *,
        callers: int,
        entries: int,
        value_bytes: int,
        calls: int,
        seconds: float,
        fills: bool,
    ) -> None:
        self._value_bytes = value_bytes
        self.callers, self.method = callers, "update" if fills else "set"
        self._entries, self._left, self._fills = entries, calls, fills
        self._random = Random(1)
        self._latencies = array("d")
        self._ends = array("d", [time.perf_counter()])
        self._deadline = self._ends[0] + seconds

    def requests(self) -> Iterator[tuple[Any, ...]]:
        """Yield the arguments of one caller's calls. A call lasts until the next is requested."""
        while self._left > 0 and (began := time.perf_counter()) < self._deadline:
            self._left -= 1
            if self._fills:
                yield (dict(map(self._entry, range(self._left * 100, self._left * 100 + 100))),)
            else:
                yield self._entry(self._random.randrange(self._entries))
            self._ends.append(now := time.perf_counter())
            self._latencies.append(now - began)

    def _entry(self, number: int) -> tuple[str, str]:
        """Return a key of 16 bytes and its value."""
        return f"{number:016d}", f"{number:0{self._value_bytes}d}"

    def figures(self) -> dict[str, float]:
        return {
            "calls": len(self._latencies),
            "seconds": self._ends[-1] - self._ends[0],
            "median_ms": median(self._latencies) * 1000,
            "pause_ms": max(b - a for a, b in pairwise(self._ends)) * 1000,
        }


def obey(leader: Callable[[], int | None], perform: Callable[[Load], object]) -> None:
    for line in sys.stdin:
        perform(load := Load(**json.loads(line)))
        print(json.dumps({**load.figures(), "leader": leader()}), flush=True)


async def keep_calling(replica: Any, load: Load) -> None:
    method = getattr(replica.object, load.method)
    for arguments in load.requests():
        await method(*arguments)


def on_trio(opening: Any) -> None:
    import trio  # noqa: PLC0415 - it must not count as PySyncObj's memory

    async def perform(replica: Any, load: Load) -> None:
        async with trio.open_nursery() as callers:
            for _ in range(load.callers):
                callers.start_soon(keep_calling, replica, load)

    async def run() -> None:
        async with opening as replica:
            await trio.to_thread.run_sync(
                obey,
                lambda: replica.leader,
                lambda load: trio.from_thread.run(perform, replica, load),
            )

    trio.run(run)


def on_asyncio(opening: Any) -> None:
    async def perform(load: Load) -> None:
        await asyncio.gather(*(keep_calling(replica, load) for _ in range(load.callers)))

    with asyncio.Runner() as runner:
        replica = runner.run(opening.__aenter__())  # the process ends by a kill
        obey(lambda: replica.leader, lambda load: runner.run(perform(load)))


def on_threads(opening: Any) -> None:
    def call(load: Load) -> None:
        method = getattr(replica.object, load.method)
        for arguments in load.requests():
            method(*arguments)

    def perform(load: Load) -> None:
        with ThreadPoolExecutor(load.callers) as pool:
            list(pool.map(call, [load] * load.callers))

    with opening as replica:
        obey(lambda: replica.leader, perform)


def on_log(opening: Any) -> None:
    """Propose the arguments of each call, and apply all chosen entries to a dictionary."""
    import trio  # noqa: PLC0415 - it must not count as PySyncObj's memory

    async def propose(log: Any, load: Load) -> None:
        for arguments in load.requests():
            await log.propose(json.dumps([load.method, *arguments]).encode())

    async def perform(log: Any, load: Load) -> None:
        async with trio.open_nursery() as callers:
            for _ in range(load.callers):
                callers.start_soon(propose, log, load)

    async def apply(log: Any, table: Table) -> None:
        async for chosen in log.chosen():
            method, *arguments = json.loads(chosen.value)
            getattr(table, method)(*arguments)

    async def run() -> None:
        async with opening as log, trio.open_nursery() as reader:
            reader.start_soon(apply, log, Table())
            await trio.to_thread.run_sync(
                obey, lambda: None, lambda load: trio.from_thread.run(perform, log, load)
            )

    trio.run(run)


def on_pysyncobj(members: list[str], me: int, directory: str, **settings: object) -> None:
    library: Any = import_module("pysyncobj")
    table = import_module("pysyncobj.batteries").ReplDict()
    files = {"journalFile": f"{directory}/journal-{me}", "fullDumpFile": f"{directory}/dump-{me}"}
    others = [address for address in members if address != members[me - 1]]
    conf = library.SyncObjConf(**files, **settings)
    system = library.SyncObj(members[me - 1], others, consumers=[table], conf=conf)
    finished = threading.Semaphore(0)

    def call(method: Any, requests: Iterator[Any], arguments: Any) -> None:
        def answered(_result: object, error: int) -> None:
            # It does not repeat a call after a change of leader, so its user has to.
            call(method, requests, arguments if error else next(requests, None))

        if arguments is None:
            finished.release()
        else:
            method(*arguments, callback=answered)

    def perform(load: Load) -> None:
        for requests in [load.requests() for _ in range(load.callers)]:
            call(getattr(table, load.method), requests, next(requests, None))
        for _ in range(load.callers):
            if not finished.acquire(timeout=2 * TIMEOUT_S):
                raise SystemExit("PySyncObj did not answer a call")

    numbers = {address: number for number, address in enumerate(members, start=1)}
    obey(lambda: numbers.get(str(system.getStatus()["leader"])), perform)


GONG: Final = {"gong, Trio": on_trio, "gong, asyncio": on_asyncio, "gong, threads": on_threads}
LOG: Final = "gong, open_log"
PYSYNCOBJ: Final[dict[str, dict[str, object]]] = {
    "PySyncObj": {},
    "PySyncObj, tuned": {"autoTickPeriod": 0.001, "appendEntriesUseBatch": False},
}


def main(system: str, me: str, directory: str, *members: str) -> None:
    logging.getLogger("gong.node.cluster").setLevel(logging.ERROR)  # every cluster is new
    numbered = dict(enumerate(members, start=1))
    if system == LOG:
        on_log(gong.open_log(numbered, me=int(me), directory=directory))
    elif system in PYSYNCOBJ:
        on_pysyncobj([*members], int(me), directory, **PYSYNCOBJ[system])
    else:
        GONG[system](
            gong.open_replicated(
                Table, numbered, me=int(me), directory=directory, timeout_s=TIMEOUT_S
            )
        )


if __name__ == "__main__":
    main(*sys.argv[1:])
