"""Perform one search with a budget of CPU time, and note when each of its failures appeared."""

import json
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

import msgspec
from msgspec import Struct

from benchmarks.real_bugs import logged_search
from benchmarks.real_bugs.describing import describe

_POLL_S: Final = 1.0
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

    @property
    def outcome(self) -> str:
        """Whether the search has failed or passed, or is undecided."""
        if self.failures:
            return "failed"
        return "passed" if self.runs and 2 * self.undecided <= self.runs else "undecided"

    @classmethod
    def read(cls, file: Path) -> Self:
        """Return the record that `write` has stored."""
        return msgspec.json.decode(file.read_bytes(), type=cls)

    @classmethod
    def all_in(cls, folder: Path) -> list[Self]:
        """Return the records in a directory."""
        return [*map(cls.read, sorted(folder.glob("*.json")))]

    def write(self, file: Path) -> None:
        """Store the record atomically."""
        (partial := file.with_suffix(".part")).write_bytes(msgspec.json.encode(self))
        partial.replace(file)


def search(
    record: Record,
    arguments: Sequence[str],
    *,
    environment: Mapping[str, str],
    seed: int,
    out: Path,
    is_done: Callable[[Record], bool],
    python: str = sys.executable,
    subcommand: Sequence[str] = ("run",),
) -> None:
    """Fill in the record, until its budget is spent or `is_done`. Raises RuntimeError."""
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    (log := out / "runs.jsonl").touch()
    command = [python, "-P", logged_search.__file__, str(log), *subcommand, *arguments]
    command += [f"--seed={seed}", f"--out={out}", f"--search={_WALL_FACTOR * record.budget_s}"]
    command += ["--jobs=1"]
    with (
        (summary := out / "summary.txt").open("w") as output,
        subprocess.Popen(command, env=environment, stdout=output) as process,  # noqa: S603
    ):
        try:
            while process.poll() is None and record.cpu_s < record.budget_s and not is_done(record):
                with suppress(subprocess.TimeoutExpired):
                    process.wait(_POLL_S)
                record.cpu_s = max(record.cpu_s, logged_search.cpu_seconds(process.pid))
                _add_new_runs(record, log)
        finally:
            process.send_signal(signal.SIGTERM)
    # The signal may arrive while a search that has just failed is writing its report.
    if not summary.stat().st_size and not is_done(record):
        raise RuntimeError(f"gong exited with status {process.returncode}")


def _add_new_runs(record: Record, log: Path) -> None:
    for run in map(json.loads, log.read_bytes().split(b"\n")[record.runs : -1]):
        record.runs += 1
        record.undecided += run["outcome"] == "undecided"
        if run["outcome"] == "failed":
            record.failures.append(Failure(describe(Path(run["run"])), record.runs, run["cpu_s"]))
