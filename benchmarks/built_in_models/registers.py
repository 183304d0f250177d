"""Measure how loading and checking scale for registers with distinct values.

    python -m benchmarks.built_in_models.registers                    10^3 to 10^6 operations
    python -m benchmarks.built_in_models.registers --operations 10000000 --processes 20
    python -m benchmarks.built_in_models.registers --whole-command --operations 1000000 --processes 20 [--write PAGE]

Each file is a history of an atomic register: at every step, a random process starts an operation,
applies it or completes it. In an altered history, one read returns a value that was overwritten
long before. Each measurement runs in its own process, so that it starts with cold memory and has
its own peak. The figures are medians of five runs, or of three from 10^7 operations on.

"load" ends when the columns are in memory. "check" is everything after that: ranks, interning,
partitioning, zones, and either the witness and its replay or the counterexample and its
explanation. "cpu" is the CPU time of the check, which is more reliable on a busy machine.
`--whole-command` instead times `gong check` on the valid histories, including its start.
"""

import argparse
import json
import random
import statistics
import subprocess
import sys
import tempfile
import time
from itertools import product
from pathlib import Path
from typing import TextIO

from benchmarks.cpu_time import children_cpu_s
from benchmarks.tables import add_write_option, format_table, write_table
from gong.checker import find_model, peak_resident_mb
from gong.checker.formal import check
from gong.history import load

COLUMNS = ("Register operations", "Processes", "CPU time of `gong check`")
REPETITIONS = 5
LARGEST = 10_000_000
STALE_BY = 1000
"""The number of writes between an altered read and the write of the value that it returns."""


class Client:
    """A simulated client: idle, or in an operation that may have taken effect."""

    def __init__(self, name: int) -> None:
        self.name = name
        self.call = ""
        """The JSON fields shared by the events of its current operation; empty while it is idle."""
        self.key = 0
        self.value: int | None = None
        """What it writes; None for a read."""
        self.output: int | None = None
        self.crashes = False
        self.took_effect = False


class Author:
    """Writes a history of `count` operations in gong's format."""

    def __init__(
        self,
        file: TextIO,
        count: int,
        *,
        processes: int,
        keys: int = 1,
        crashed: float = 0.0,
        altered: bool = False,
        seed: int = 1,
    ) -> None:
        self._file = file
        self._count = count
        self._crashed = crashed
        self._is_to_alter = altered
        self._random = random.Random(seed).random
        self._clients = [Client(number) for number in range(processes)]
        self._next_name = processes
        self._state: list[int | None] = [None] * keys
        self._invoked = self._written = self._index = self._busy = 0

    def write(self) -> None:
        """Write the whole history."""
        self._file.write('{"history": 1, "model": "register"}\n')
        while self._invoked < self._count or self._busy:
            client = self._clients[int(self._random() * len(self._clients))]
            if not client.call:
                self._invoke(client)
            elif not client.took_effect:
                self._take_effect(client)
            else:
                self._respond(client)

    def _invoke(self, client: Client) -> None:
        if self._invoked == self._count:
            return
        self._invoked += 1
        self._busy += 1
        client.key = int(self._random() * len(self._state))
        client.value = None
        if self._random() < 0.5:
            self._written += 1
            client.value = self._written
        client.crashes = self._random() < self._crashed
        client.took_effect = False
        f = "read" if client.value is None else "write"
        key = f',"key":{client.key}' if len(self._state) > 1 else ""
        client.call = f'"process":{client.name},"f":"{f}"{key}'
        self._event("invoke", client, None if client.value is None else str(client.value))

    def _take_effect(self, client: Client) -> None:
        client.took_effect = True
        if client.value is None:
            client.output = self._state[client.key]
        elif not client.crashes or self._random() < 0.5:
            self._state[client.key] = client.value

    def _respond(self, client: Client) -> None:
        self._busy -= 1
        if client.crashes:
            self._event("info", client, None)
            client.name, self._next_name = self._next_name, self._next_name + 1
        elif client.value is not None:
            self._event("ok", client, str(client.value))
        else:
            output = self._altered(client.output)
            self._event("ok", client, "null" if output is None else str(output))
        client.call = ""

    def _altered(self, output: int | None) -> int | None:
        """Replace one result, halfway through, with a value that was written long before."""
        if self._is_to_alter and output is not None and self._invoked > self._count // 2:
            self._is_to_alter = False
            return max(1, output - STALE_BY)
        return output

    def _event(self, kind: str, client: Client, value: str | None) -> None:
        shown = "" if value is None else f',"value":{value}'
        self._file.write(
            f'{{"index":{self._index},"time":{1000 + 137 * self._index},"type":"{kind}",'
            f"{client.call}{shown}}}\n"
        )
        self._index += 1


def measure(path: str) -> None:
    """Load and check one file, and print the figures as JSON."""
    model = find_model("register")
    started = time.perf_counter()
    history = load(path)
    loaded, cpu = time.perf_counter(), time.process_time()
    verdict = check(history, model)
    ended, cpu_end = time.perf_counter(), time.process_time()
    figures = {
        "operations": len(history.operations),
        "verdict": verdict.kind.value,
        "engines": verdict.statistics.engines,
        "load": loaded - started,
        "check": ended - loaded,
        "cpu": cpu_end - cpu,
        "total": ended - started,
        "peak": peak_resident_mb(),
    }
    print(json.dumps(figures))


def measured(path: Path, repetitions: int) -> dict[str, float]:
    """Measure the file in separate processes, and return the medians."""
    command = [sys.executable, "-m", "benchmarks.built_in_models.registers", "--measure", str(path)]
    runs = [
        json.loads(subprocess.run(command, capture_output=True, check=True).stdout)  # noqa: S603
        for _ in range(repetitions)
    ]
    assert runs[0]["engines"].keys() == {"zones"}, runs[0]
    is_altered = "altered" in path.name
    assert all((run["verdict"] == "not-linearizable") == is_altered for run in runs), path
    fields = ("operations", "load", "check", "cpu", "total", "peak")
    return {field: statistics.median(run[field] for run in runs) for field in fields}


def print_row(name: str, found: dict[str, float]) -> None:
    count = found["operations"]
    print(
        f"{name:42} {found['load']:8.3f} {count / found['load'] / 1e6:7.2f} "
        f"{found['check']:8.4f} {count / found['check'] / 1e6:7.2f} "
        f"{found['cpu']:8.4f} {count / found['cpu'] / 1e6:7.2f} "
        f"{found['total']:8.3f} {count / found['total'] / 1e6:7.2f} {found['peak']:7.0f}",
        flush=True,
    )


def time_command(count: int, processes: int, keys: int) -> list[str]:
    """Return the row with the median CPU time of `gong check` on a valid history."""
    times = []
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "valid.jsonl")
        with path.open("w") as file:
            Author(file, count, processes=processes, keys=keys).write()
        command = [sys.executable, "-m", "gong", "check", "--json", str(path)]
        for _ in range(REPETITIONS):
            before = children_cpu_s()
            subprocess.run(command, capture_output=True, check=True)  # noqa: S603
            times.append(children_cpu_s() - before)
    return [f"{count:,}", str(processes), f"{statistics.median(times):.1f} s"]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--operations", type=int, nargs="+", default=[10**3, 10**4, 10**5, 10**6])
    parser.add_argument("--processes", type=int, nargs="+", default=[5, 10, 20, 50])
    parser.add_argument("--keys", type=int, default=1)
    parser.add_argument("--whole-command", action="store_true", help="time `gong check` instead")
    add_write_option(parser, COLUMNS[0])
    parser.add_argument("--measure", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.measure:
        measure(options.measure)
        return
    if options.whole_command:
        sizes = product(options.operations, options.processes)
        print(table := format_table(COLUMNS, [time_command(*size, options.keys) for size in sizes]))
        if options.write:
            write_table(options.write, table)
        return
    if options.write:
        parser.error("--write needs --whole-command")
    print(f"{'':42} {'load s':>8} {'M/s':>7} {'check s':>8} {'M/s':>7} "
          f"{'cpu s':>8} {'M/s':>7} {'total s':>8} {'M/s':>7} {'peak MB':>7}")  # fmt: skip
    for count in options.operations:
        for processes in options.processes:
            for crashed in (0.0, 0.02):
                for altered in (False, True):
                    name = f"{count} ops, {processes} processes, {crashed:.0%} crashed"
                    name += ", altered" if altered else ""
                    with tempfile.TemporaryDirectory() as folder:
                        path = Path(folder, "altered.jsonl" if altered else "valid.jsonl")
                        with path.open("w") as file:
                            Author(
                                file,
                                count,
                                processes=processes,
                                keys=options.keys,
                                crashed=crashed,
                                altered=altered,
                            ).write()
                        is_large = count >= LARGEST
                        found = measured(path, 3 if is_large else REPETITIONS)
                        print_row(name, found)


if __name__ == "__main__":
    main()
