"""A suite's directory, which is brought up to date after every run.

runs/suite-<utc time>/
    suite.json       the definition and the finished runs, from which the suite resumes
    result.json      what `gong suite --json` prints
    summary.md       the same as Markdown
    junit.xml        and as JUnit XML
    cell-<n>/        the run directories of one cell
"""

import fcntl
import os
import shutil
from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from random import SystemRandom
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from gong.harness.errors import InputError
from gong.harness.files.stored_json import read_json
from gong.harness.suite.definition import Definition
from gong.harness.suite.formats import as_junit, as_markdown
from gong.harness.suite.results import RunRecord, SuiteResult, summarize

STATE_FILE: Final = "suite.json"


class SuiteState(Struct, kw_only=True):
    """The contents of `suite.json`."""

    suite: int = 1
    """The version of this format."""
    definition: Definition
    seeds: tuple[int, ...]
    """The seeds of the definition, or else one that was chosen at random."""
    is_complete: bool = False
    seconds: float = 0.0
    """The time that the suite has run, without interruptions."""
    runs: list[RunRecord] = []
    """In the order in which they finished."""


class SuiteDirectory:
    """One suite's files."""

    def __init__(self, path: Path, state: SuiteState) -> None:
        self.path = path
        self.state = state

    @classmethod
    def read(cls, path: Path) -> SuiteDirectory:
        """Read a stored suite. Raises InputError."""
        file = path / STATE_FILE
        state = read_json(file, SuiteState, expected="the state of a suite")
        cells = range(len(state.definition.cells))
        if not cells or not state.seeds or any(run.cell not in cells for run in state.runs):
            raise InputError(f"{file}: the runs do not belong to the cells and seeds of the suite")
        return cls(path, state)

    @property
    def result(self) -> SuiteResult:
        """The result of the runs so far."""
        state = self.state
        return summarize(
            state.definition.cells,
            state.runs,
            suite=str(self.path),
            is_complete=state.is_complete,
            seconds=state.seconds,
        )

    def runs_of(self, cell: int) -> Path:
        """Return the directory that holds the runs of a cell."""
        return self.path / f"cell-{cell + 1}"

    def save(self) -> None:
        """Write all files. Each is replaced in one step."""
        result = self.result
        for name, data in (
            (STATE_FILE, msgspec.json.format(msgspec.json.encode(self.state)) + b"\n"),
            ("result.json", msgspec.json.format(msgspec.json.encode(result)) + b"\n"),
            ("summary.md", as_markdown(result).encode()),
            ("junit.xml", as_junit(result)),
        ):
            fresh = self.path / f".{name}"
            fresh.write_bytes(data)
            fresh.replace(self.path / name)

    def prune(self, keep: int) -> int:
        """Delete the directories of passed runs, except the newest. Return how many are left."""
        runs = self.state.runs
        passed = [n for n, run in enumerate(runs) if run.outcome == "passed" and run.run]
        old = passed[: max(0, len(passed) - keep)]
        for number in old:
            place = self.runs_of(runs[number].cell) / Path(runs[number].run or "").name
            if (place / "run.json").is_file() and not place.is_symlink() and place.name != "..":
                shutil.rmtree(place)
            if not (latest := place.with_name("latest")).exists():
                latest.unlink(missing_ok=True)
            runs[number] = replace(runs[number], run=None, replay=None)
        if old:
            self.save()
        return len(passed) - len(old)


@contextmanager
def open_suite(out: Path, definition: Definition, *, resumes: bool) -> Iterator[SuiteDirectory]:
    """Continue the newest suite in `out` with this definition if it is unfinished, or start one.

    The directory has the definition without its secrets.
    """
    definition = definition.masked()
    if resumes:
        with closing(_idle_suites(out)) as suites:
            same = (each for each in suites if each.state.definition.masked() == definition)
            suite = next(same, None)
            if suite is not None and not suite.state.is_complete:
                suite.state.definition = definition  # version 0.4.0 stored the secrets
                yield suite
                return
    seeds = definition.seeds or (SystemRandom().randrange(1_000_000),)
    suite = SuiteDirectory(_new_directory(out), SuiteState(definition=definition, seeds=seeds))
    with _lock(suite.path, wait=True):
        suite.save()
        yield suite


def prune_suites(out: Path, keep: int) -> None:
    """Delete the passed runs of the suites in `out` that are not running, except the newest."""
    for suite in _idle_suites(out):
        keep -= suite.prune(keep)


def _idle_suites(out: Path) -> Generator[SuiteDirectory]:
    """Yield the suites that are not running, newest first. Each is locked while it is in use."""
    for file in sorted(out.glob(f"suite-*/{STATE_FILE}"), key=_age, reverse=True):
        with _lock(file.parent, wait=False) as is_locked:
            if is_locked:
                try:
                    suite = SuiteDirectory.read(file.parent)
                except InputError:
                    continue  # a damaged suite is left alone; `gong serve` shows its error
                yield suite


def _age(file: Path) -> tuple[str, int, str]:
    """Order `suite-TIME`, `suite-TIME-2` and `suite-TIME-10`."""
    name = file.parent.name
    return name.split("-")[1], len(name), name


def _new_directory(out: Path) -> Path:
    name = f"suite-{datetime.now(UTC):%Y%m%dT%H%M%SZ}"
    try:
        out.mkdir(parents=True, exist_ok=True)
        for number in count(1):
            path = out / (name if number == 1 else f"{name}-{number}")
            with suppress(FileExistsError):
                path.mkdir()
                return path
    except OSError as error:
        raise InputError(f"--out: {error.filename}: {error.strerror}") from error
    raise AssertionError


@contextmanager
def _lock(directory: Path, *, wait: bool) -> Iterator[bool]:
    """Lock a directory against other processes, and yield whether that succeeded."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
        except BlockingIOError:
            is_locked = False
        else:
            is_locked = True
        yield is_locked
    finally:
        os.close(descriptor)
