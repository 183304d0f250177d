"""Compare the replicated object with PySyncObj: `python -m benchmarks.store.replicated [DIRECTORY]`.

Three local processes replicate a dictionary, with their data in DIRECTORY (default /var/tmp), which
should be on a real disk. Callers in the leader's process set 100-byte values under random 16-byte
keys, in closed loops. gong has its defaults, and syncs. PySyncObj has a journal and a dump file,
which it does not sync, and is called with callbacks. Tuned, it does not wait to batch messages.
With `open_log`, which has no leader, each member applies the chosen entries to its dictionary.

Each round starts a new cluster of each system, and the first table has the medians. A failover
lasts from a SIGKILL of the leader until a call in another member returns.

For the second table, 50 callers run until the leader has written two snapshots of the full
dictionary, and for at least `--seconds`. A pause is a time in which no call returns. The memory is
the highest peak of a member's resident set, without the child that PySyncObj forks for a snapshot.

`--catch-up MB` adds a table. The dictionary is filled with values of 5,000 bytes, and a follower loses
its data. Its catch-up lasts from its start until its first call returns. `--rounds 0` leaves out the
first table, and `--entries` without a value the second.
"""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from importlib.util import find_spec
from pathlib import Path
from random import Random
from statistics import median
from typing import Final

from benchmarks.store.replicated_member import GONG, LOG, PYSYNCOBJ, TIMEOUT_S
from benchmarks.tables import add_write_option, format_table, write_table
from gong.harness.cluster.network.ports import free_ports
from gong.harness.store.bench.meter import cpu_s, filesystem, fsync_ms

SPEED: Final = {
    "Calls/s, 50 callers": ",.0f",
    "CPU µs per call": ".0f",
    "Median ms, one caller": ".2f",
    "The same in a follower": ".2f",
    "Failover, s": ".2f",
}
"""The columns of the first table, with their formats."""
TITLES: Final = ("Replicated dictionary", "Entries in the dictionary", "MB in the dictionary")
LARGE_VALUE_BYTES: Final = 5000
SIZED: Final = ("gong, asyncio", "PySyncObj, tuned")


class Cluster:
    def __init__(self, system: str, data: Path, stack: ExitStack, size: dict[str, int]) -> None:
        self._system, self._data, self._stack, self._size = system, data, stack, size
        self._addresses = [f"127.0.0.1:{port}" for port in free_ports(3, Random())]
        self.members: dict[int, subprocess.Popen[str]] = {}
        self.leader = 1
        for member in (1, 2, 3):
            self.start(member)
        for member in self.members:
            self.load(member, calls=1)
        self.load(self.leader, callers=4, calls=size["entries"] // 100, fills=True)

    def start(self, me: int) -> None:
        """Start a member in its own session, because Linux shares CPU time by session."""
        module = ["-m", "benchmarks.store.replicated_member"]
        command = [
            sys.executable,
            *module,
            self._system,
            str(me),
            str(self._data),
            *self._addresses,
        ]
        self.members[me] = subprocess.Popen(  # noqa: S603 - ours
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
        self._stack.enter_context(self.members[me])
        self._stack.callback(os.killpg, self.members[me].pid, signal.SIGKILL)

    def wipe(self, member: int) -> None:
        """Kill a member, and delete its data."""
        pid = self.members[member].pid
        os.killpg(pid, signal.SIGKILL)
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)  # its id must stay taken
        for path in self._data.glob(f"*-{member}*"):
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def load(self, member: int, **options: float) -> dict[str, float]:
        """Let a member perform a `Load`, and return its figures."""
        process = self.members[member]
        assert process.stdout is not None
        usual = {"callers": 1, "calls": sys.maxsize, "seconds": 4 * TIMEOUT_S, "fills": False}
        load = {**usual, **self._size, **options}
        print(json.dumps(load), file=process.stdin, flush=True)
        if not (line := process.stdout.readline()):
            raise SystemExit(f"member {member} has ended")
        figures: dict[str, float] = json.loads(line)
        self.leader = int(figures["leader"] or self.leader)
        return figures

    @property
    def follower(self) -> int:
        return self.leader % 3 + 1

    def cpu_s(self) -> float:
        return sum(cpu_s(process.pid) for process in self.members.values())

    def peak_mb(self) -> float:
        texts = (Path(f"/proc/{each.pid}/status").read_text() for each in self.members.values())
        return max(map(int, re.findall(r"VmHWM:\s*(\d+)", "".join(texts)))) / 1024

    def snapshots(self, member: int) -> set[int]:
        """Return the modification times of a member's finished snapshots."""
        times = set()
        for path in (
            self._data / f"dump-{member}",
            *self._data.glob(f"replica-{member}/snapshot*"),
        ):
            with suppress(FileNotFoundError):
                if not path.suffix:
                    times.add(path.stat().st_mtime_ns)
        return times


@contextmanager
def open_cluster(
    system: str, directory: Path, entries: int, value_bytes: int = 100
) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(dir=directory) as data, ExitStack() as stack:
        yield Cluster(system, Path(data), stack, {"entries": entries, "value_bytes": value_bytes})


def speed(system: str, directory: Path, seconds: float) -> list[float]:
    """Return the figures of `SPEED`."""
    with open_cluster(system, directory, 1000) as cluster:
        latencies = [
            cluster.load(member, seconds=seconds / 4)["median_ms"]
            for member in (cluster.leader, cluster.follower)
        ]
        before = cluster.cpu_s()
        busy = cluster.load(cluster.leader, callers=50, seconds=seconds)
        cpu_us = (cluster.cpu_s() - before) / busy["calls"] * 1e6
        cluster.members[cluster.leader].kill()
        killed = time.perf_counter()
        cluster.load(cluster.follower, calls=1)
        return [busy["calls"] / busy["seconds"], cpu_us, *latencies, time.perf_counter() - killed]


def size(system: str, directory: Path, seconds: float, entries: int) -> list[str]:
    """Return a row of the second table."""
    with open_cluster(system, directory, entries) as cluster:
        watched = cluster.leader
        old, new = cluster.snapshots(watched), set[int]()
        parts: list[dict[str, float]] = []
        while len(new) < 2:
            if len(parts) * seconds > 4 * TIMEOUT_S:
                raise SystemExit(f"{system} took fewer than two snapshots")
            parts.append(cluster.load(cluster.leader, callers=50, seconds=seconds))
            new |= cluster.snapshots(watched) - old
        rate = sum(part["calls"] for part in parts) / sum(part["seconds"] for part in parts)
        figures = (rate, max(part["pause_ms"] for part in parts), cluster.peak_mb())
        return [f"{entries:,}", system, *(f"{figure:,.0f}" for figure in figures)]


def catch_up(system: str, directory: Path, megabytes: int) -> list[str]:
    """Return a row of the third table."""
    entries = megabytes * 10**6 // LARGE_VALUE_BYTES
    with open_cluster(system, directory, entries, LARGE_VALUE_BYTES) as cluster:
        member = cluster.follower
        cluster.wipe(member)
        began = time.perf_counter()
        cluster.start(member)
        cluster.load(member, calls=1)
        seconds, spent = time.perf_counter() - began, cpu_s(cluster.members[member].pid)
        return [str(megabytes), system, f"{seconds:.1f}", f"{spent:.1f}"]


def tables(options: argparse.Namespace) -> Iterator[str]:
    systems = options.system or [*GONG, LOG, *PYSYNCOBJ]
    sized = [system for system in options.system or SIZED if system != LOG]
    where = (options.directory, options.seconds)
    if options.rounds:
        rounds = [[speed(system, *where) for system in systems] for _ in range(options.rounds)]
        rows = [
            [system, *map(format, map(median, zip(*seen, strict=True)), SPEED.values())]
            for system, *seen in zip(systems, *rounds, strict=True)
        ]
        yield format_table([TITLES[0], *SPEED], rows)
    if rows := [size(system, *where, entries) for entries in options.entries for system in sized]:
        columns = [TITLES[1], "System", "Calls/s", "Longest pause, ms", "Memory, MB"]
        yield format_table(columns, rows)
    if rows := [catch_up(each, options.directory, mb) for mb in options.catch_up for each in sized]:
        yield format_table([TITLES[2], "System", "Catch-up, s", "CPU s of that member"], rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("directory", type=Path, nargs="?", default=Path("/var/tmp"))  # noqa: S108
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2.0)
    parser.add_argument("--entries", type=int, nargs="*", default=[10_000, 100_000])
    parser.add_argument("--catch-up", type=int, nargs="*", default=[], metavar="MB")
    parser.add_argument("--system", action="append", choices=[*GONG, LOG, *PYSYNCOBJ])
    add_write_option(parser, *TITLES)
    options = parser.parse_args()
    if PYSYNCOBJ.keys() & (options.system or PYSYNCOBJ) and not find_spec("pysyncobj"):
        parser.error("pip install pysyncobj==0.3.17, or choose another --system")
    print(f"{filesystem(options.directory)}, fsync {fsync_ms(options.directory):.3f} ms")
    for table in tables(options):
        print(f"\n{table}", flush=True)
        if options.write:
            write_table(options.write, table)


if __name__ == "__main__":
    main()
