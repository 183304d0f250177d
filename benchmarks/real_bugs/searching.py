"""Perform one search with a budget of CPU time, and note when each of its failures appeared."""

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct

_POLL_S: Final = 0.5
_WALL_FACTOR: Final = 20
"""A search in real time may be almost idle, so it also ends after this multiple of its budget."""


class Failure(Struct):
    """A run that failed, and what the search had spent by then."""

    description: str
    runs: int
    cpu_s: float


class Record(Struct):
    """A search that has ended."""

    version: str
    budget_s: float
    cpu_s: float = 0.0
    runs: int = 0
    undecided: int = 0
    failures: list[Failure] = []


def describe(run: Path) -> str | None:
    """Describe the conditions and the findings of a run, if it failed."""
    result = json.loads((run / "result.json").read_text())
    if result["outcome"] != "failed":
        return None
    options = json.loads((run / "run.json").read_text())["options"]
    lines = [
        f"run: {run.name}",
        f"nodes: {options['replicas']}",
        f"workload: {options['workload']}",
        f"maintenance: {' '.join(options['maintenance'])}",
        f"faults: {' '.join(result['faults'])}",
        *result["failures"],
    ]
    if found := result["counterexample"]:
        lines += [f"violation: {found['anomaly']}", found["explanation"]]
    return "\n".join(lines)


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of a process and its descendants, including those that have ended."""
    total = 0.0
    with suppress(FileNotFoundError, ProcessLookupError):  # its parent has its time by now
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        total = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        for task in Path(f"/proc/{pid}/task").iterdir():
            total += sum(cpu_seconds(int(each)) for each in (task / "children").read_text().split())
    return total


def search(
    record: Record,
    arguments: Sequence[str],
    *,
    environment: Mapping[str, str],
    seed: int,
    out: Path,
    is_done: Callable[[Record], bool],
) -> None:
    """Fill in the record, until its budget is spent or `is_done`. Raises RuntimeError."""
    shutil.rmtree(out, ignore_errors=True)
    command = [sys.executable, "-m", "gong", "run", *arguments, f"--seed={seed}", f"--out={out}"]
    command += [f"--search={_WALL_FACTOR * record.budget_s}", "--keep-going", "--jobs=1", "--json"]
    seen: set[str] = set()

    def note_failures() -> None:
        # The search deletes most runs, and may be writing the result of another.
        with suppress(FileNotFoundError, json.JSONDecodeError):
            for file in (*out.glob("*-*/result.json"), *out.glob(".*/*-*/result.json")):
                if (name := file.parent.name) not in seen and (text := describe(file.parent)):
                    runs = int(name.rpartition("-")[2]) - seed + 1
                    record.failures.append(Failure(text, runs, record.cpu_s))
                seen.add(name)

    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE) as process:  # noqa: S603
        try:
            while process.poll() is None and record.cpu_s < record.budget_s and not is_done(record):
                with suppress(subprocess.TimeoutExpired):
                    process.communicate(timeout=_POLL_S)
                record.cpu_s = max(record.cpu_s, cpu_seconds(process.pid))
                note_failures()
        finally:
            process.send_signal(signal.SIGTERM)
            output = process.communicate()[0]
    if not output:
        raise RuntimeError(f"gong exited with status {process.returncode}")
    note_failures()
    searched = json.loads(output)["search"]
    record.runs, record.undecided = searched["runs"], searched["undecided"]
