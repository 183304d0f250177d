"""Link a stored failure to the directory of its run, whose replay is the surest way to find it again."""

import os
from contextlib import suppress
from dataclasses import fields, replace
from pathlib import Path
from typing import Final

from gong.harness.errors import InputError
from gong.harness.planning.options import RunOptions
from gong.harness.run.job import Job
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.relocation import with_absolute_paths
from gong.harness.run.stored.replay import has_failed, project_of
from gong.harness.run.user_tests.references import PYTEST, UNNAMED

_OF_THE_SEARCH: Final = ("out", "already_tried", "handover", "choices", "vary", "fault_files")
"""These options say how a run was planned, and not what is tested or how it is judged."""


def link_to(run: Path, folder: Path) -> str | None:
    """Return the path of a run as seen from the folder of the failures, unless it leaves the project."""
    run, folder = run.resolve(), folder.resolve()
    is_near = any(
        run.is_relative_to(top) and folder.is_relative_to(top)
        for top in (Path.cwd(), folder.parent)
    )
    is_exact = RunDirectory(run).virtual_inputs.exists()
    return os.path.relpath(run, folder) if is_near and is_exact else None


def exact_replay(run: Path, today: RunOptions) -> Job | None:
    """Return the replay of a failed run, if it exists and tests what a run with `today`'s options does.

    A replay has the stored options. If those differ, it could undo a fix, or start another program.
    """
    if today.test in {UNNAMED, PYTEST} or not (today.virtual_time and has_failed(run)):
        return None
    with suppress(InputError):  # the steps of the file do not need the directory
        stored, today = _spelled_alike(RunDirectory(run).read_options()), _spelled_alike(today)
        names = (each.name for each in fields(stored) if each.name not in _OF_THE_SEARCH)
        is_same = all(getattr(stored, name) == getattr(today, name) for name in names)
        if is_same and project_of(run, {}) is None:
            return Job(replay=run, has_own_environment=True)
    return None


def _spelled_alike(options: RunOptions) -> RunOptions:
    """A search from Python names its test by the whole path and the variable, unlike a command."""
    test = options.test and options.test.removesuffix(":test")
    keys = options.write_once_keys or 0  # a scenario stores None as 0
    return with_absolute_paths(replace(options, test=test, write_once_keys=keys))
