"""Find the runs, searches and suites below a directory, reading only their small JSON files."""

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct

from gong.findings import Kind
from gong.harness.errors import InputError
from gong.harness.files.stored_json import read_json
from gong.harness.formatting.plurals import count_of
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.internal_errors import INTERNAL_ERRORS_FILE
from gong.harness.search.record.contents import PAGE_FILE, RECORD_FILE, SearchEntry, read_record
from gong.harness.search.record.page import matrices_of
from gong.harness.suite.results import SuiteResult
from gong.harness.suite.store import STATE_FILE, SuiteDirectory

_DEPTH_MAX: Final = 5
_RUN_NAME: Final = re.compile(r"(?!suite-|search-).+-\d{8}T\d{6}Z-\d+(-\d+)?")
_SHRINK_NAME: Final = re.compile(r"shrink-\d{8}T\d{6}Z-\w+")
_LINKED: Final = {
    "report.html": "report",
    "history.jsonl": "history",
    "result.json": "result",
    INTERNAL_ERRORS_FILE: "traceback",
}
SEARCH_FILES: Final = {PAGE_FILE: "page", RECORD_FILE: "record"}


class _Options(Struct):
    system: str = "gong"
    protocol: str = ""
    workload: str = ""
    nemesis: tuple[str, ...] = ()
    seed: int | None = None


class _Description(Struct):
    options: _Options
    started: str = ""


class _Shrinking(Struct):
    run: str
    anomaly: str
    attempts: int
    replay: str | None
    """The command that replays the smallest failing attempt, if any attempt failed."""


class Run(Struct, kw_only=True):
    """One row of the table of runs."""

    path: str
    """The run's directory, relative to the overview's."""
    outcome: str = "damaged"
    """"passed", "failed", "undecided", "unfinished", "damaged", or "shrink" for a `gong shrink`."""
    details: str = ""
    started: str = ""
    system: str = ""
    workload: str = ""
    faults: str = ""
    seed: int | None = None
    operations: int | None = None
    seconds: float | None = None
    files: dict[str, str] = {}
    """The label of each file to link to, by its path in the run's directory."""
    logs: list[str] = []


class Search(Struct, kw_only=True):
    """One row of the table of searches."""

    path: str
    files: dict[str, str]
    details: str
    latest: SearchEntry | None = None
    """The last search of the record, or None if the record is damaged."""
    test: str = ""
    runs: int = 0
    last_new: int | None = None
    """The number of the last run that has reached something new."""
    coverage: str = ""


class Overview(Struct):
    """The runs, the suites and the searches, newest first."""

    runs: list[Run]
    suites: dict[str, SuiteResult]
    """By their directories, relative to the overview's."""
    searches: list[Search] = []


def scan(root: Path) -> Overview:
    """Read everything below `root`, without following links. What is damaged becomes a row."""
    overview = Overview([], {})
    for path, files in _directories(root, _DEPTH_MAX):
        relative = path.relative_to(root).as_posix()
        try:
            if isinstance(files, OSError):
                raise InputError(f"cannot list the directory: {files.strerror}")  # noqa: TRY301
            if STATE_FILE in files:
                overview.suites[relative] = SuiteDirectory.read(path).result
            elif RECORD_FILE in files and "run.json" not in files:
                overview.searches.append(_read_search(path, relative, files))
            elif _is_shrinking(path.name, files):
                overview.runs.append(_read_shrinking(path, relative, files))
            else:
                overview.runs.append(_read_run(path, relative, files))
        except InputError as error:
            overview.runs.append(Run(path=relative, details=str(error).removeprefix(f"{path}/")))
    overview.runs.sort(key=lambda run: (run.started, run.path), reverse=True)
    overview.suites = dict(sorted(overview.suites.items(), reverse=True))
    overview.searches.sort(
        key=lambda each: (str(each.latest.started) if each.latest else "", each.path), reverse=True
    )
    return overview


def is_run_or_suite(directory: Path) -> bool:
    """Whether the overview would show this directory."""
    files = _list(directory)[0]
    return STATE_FILE in files or _is_run(directory.name, files)


def _is_run(name: str, files: set[str]) -> bool:
    """Whether a directory with this name and these files is, or once was, that of a run."""
    if STATE_FILE in files:
        return False
    return "run.json" in files or bool(_RUN_NAME.fullmatch(name))


def _is_shrinking(name: str, files: set[str]) -> bool:
    """Whether a directory holds the attempts of `gong shrink`, which are meant to fail."""
    return "run.json" not in files and bool("shrink.json" in files or _SHRINK_NAME.fullmatch(name))


def _directories(path: Path, depth: int) -> Iterator[tuple[Path, set[str] | OSError]]:
    """Yield each run, search and suite with the names of its regular files."""
    try:
        files, inside = _list(path)
    except OSError as error:
        yield path, error
        return
    if _is_run(path.name, files) or (depth < _DEPTH_MAX and _is_shrinking(path.name, files)):
        yield path, files
        return
    if STATE_FILE in files or RECORD_FILE in files:
        yield path, files
    for name in inside if depth else ():
        if not name.startswith("."):
            yield from _directories(path / name, depth - 1)


def _list(path: Path) -> tuple[set[str], list[str]]:
    with os.scandir(path) as found:
        entries = list(found)
    files = {entry.name for entry in entries if entry.is_file(follow_symlinks=False)}
    return files, [entry.name for entry in entries if entry.is_dir(follow_symlinks=False)]


def _read_run(path: Path, relative: str, files: set[str]) -> Run:
    run = Run(path=relative, files={name: word for name, word in _LINKED.items() if name in files})
    try:
        if not (logs := path / "logs").is_symlink() and logs.is_dir():
            run.logs = sorted(_list(logs)[0])
        description = _decode(path, "run.json", files, _Description)
        options = description.options
        is_own = options.system == "gong" and options.protocol
        run.system = f"gong {options.protocol}" if is_own else options.system
        run.started = description.started[:19].replace("T", " ")
        run.workload, run.faults = options.workload, ", ".join(options.nemesis)
        run.seed = options.seed
        if "result.json" not in files:
            run.outcome, run.details = "unfinished", "it is still running, or was killed"
            return run
        result = RunDirectory(path).read_result()
    except InputError as error:
        run.details = str(error).removeprefix(f"{path}/")
        return run
    except OSError as error:
        run.details = f"{Path(error.filename or '').name}: {error.strerror}"
        return run
    run.outcome, anomaly = result.outcome, result.anomaly if result.counterexample else None
    run.details = anomaly or result.reason or _caveats(result)
    bugs = [each.text for each in result.findings if each.kind == Kind.INTERNAL_ERROR]
    run.details = "; ".join(filter(None, dict.fromkeys([run.details, *bugs[:1]])))
    run.operations, run.seconds = result.operations, result.seconds
    return run


def _read_search(path: Path, relative: str, files: set[str]) -> Search:
    linked = {name: word for name, word in SEARCH_FILES.items() if name in files}
    try:
        record = read_record(path)
    except InputError as error:
        return Search(path=relative, files=linked, details=str(error).removeprefix(f"{path}/"))
    tables = (f"{each.subject} {each.tried:,}/{each.possible:,}" for each in matrices_of(record))
    return Search(
        path=relative,
        files=linked,
        details=record.latest.details,
        latest=record.latest,
        test=record.test,
        runs=record.total_runs,
        last_new=record.last_new.number if record.last_new else None,
        coverage=", ".join(tables),
    )


def _caveats(result: RunResult) -> str:
    """Only releases up to 0.10.0 have stored warnings with a pass."""
    caveats = [count_of(len(result.warnings), "warning")] if result.warnings else []
    if result.faults_skipped:
        caveats.append(f"{count_of(len(result.faults_skipped), 'kind')} of fault not tested")
    return "; ".join(caveats)


def _read_shrinking(path: Path, relative: str, files: set[str]) -> Run:
    """Return one row for all attempts, which links to the smallest one that failed."""
    run = Run(path=relative, outcome="shrink", details="it is still running, or was killed")
    if "shrink.json" not in files:
        return run
    done = _decode(path, "shrink.json", files, _Shrinking)
    smallest = Path((done.replay or "").rstrip("'")).name
    for attempt, inside in _directories(path, _DEPTH_MAX):
        if attempt.name == smallest and not isinstance(inside, OSError):
            run = _read_run(attempt, f"{relative}/{smallest}", inside)
    found = "the smallest" if done.replay else "no"
    attempts = count_of(done.attempts, "attempt")
    details = f"{found} reproduction of {Path(done.run).name} ({done.anomaly}) in {attempts}"
    return msgspec.structs.replace(run, outcome="shrink", details=details)


def _decode[T](directory: Path, name: str, files: set[str], kind: type[T]) -> T:
    if name not in files:
        raise InputError(f"{name} is missing")
    return read_json(directory / name, kind, expected="a file that gong wrote")
