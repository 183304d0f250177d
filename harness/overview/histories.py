"""Find the histories for which an argument of `gong check` or `gong stats` stands."""

import filecmp
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from gong.harness.stats.sources import Skipped, Source
from gong.history.files.directories import history_in
from gong.history.formats.jepsen_store import RUN_FILES, why_no_history
lazy from gong.harness.overview.scan import scan

_LINKS: Final = ("latest", "current")
"""Jepsen's links to a run. They become copies if a store is copied."""


def sources_of(argument: str) -> list[Source | Skipped]:
    """Return the runs below a suite, a directory of runs or a Jepsen store, or else the argument."""
    root = Path(argument)
    if argument == "-" or not root.is_dir() or history_in(root) is not None:
        return [Source(name=argument)]
    found = [*_own_runs(root), *_without_copies([*_other_runs(root)])]
    has_history = any(isinstance(each, Source) for each in found)
    return found if has_history else [Source(name=argument)]  # loading it says what it lacks


def _other_runs(directory: Path) -> Iterator[Source | Skipped]:
    """Yield the runs that gong has not recorded. The folders within a run hold only parts of it."""
    try:
        entries = sorted(directory.iterdir())
    except OSError as error:
        yield Skipped(str(directory), error.strerror or "it cannot be listed", has_history=True)
        return
    names = {entry.name for entry in entries}
    if "run.json" in names:
        return
    if history_in(directory) is not None:
        yield Source(name=str(directory), is_found=True)
    elif names & RUN_FILES:
        yield Skipped(str(directory), why_no_history(directory))
    else:
        for entry in entries:
            if entry.is_dir() and not entry.is_symlink():
                yield from _other_runs(entry)


def _without_copies(runs: list[Source | Skipped]) -> Iterator[Source | Skipped]:
    files = {run.name: file for run in runs if (file := history_in(Path(run.name)))}
    kept = [name for name in files if Path(name).name not in _LINKS]
    for run in runs:
        if run.name in files and run.name not in kept:
            same = (n for n in kept if filecmp.cmp(files[n], files[run.name], shallow=False))
            if original := next(same, None):
                yield Skipped(run.name, f"it is a copy of {original}")
                continue
            kept.append(run.name)
        yield run


def _own_runs(root: Path) -> list[Source | Skipped]:
    overview = scan(root)
    cells = {
        Path(path, f"cell-{number}"): cell.name
        for path, suite in overview.suites.items()
        for number, cell in enumerate(suite.cells, start=1)
    }
    order = {directory: place for place, directory in enumerate(cells)}
    paths = [Path(run.path) for run in reversed(overview.runs) if run.outcome != "shrink"]
    paths.sort(key=lambda path: order.get(path.parent, -1))
    return [
        Source(name=str(root / path), cell=cells.get(path.parent), is_found=True)
        if history_in(root / path)
        else Skipped(str(root / path), "it has no history")
        for path in paths
    ]
