"""The process that performs a run under the supervisor, and what it exchanges with its parent.

It binds the run that `Inputs` describes, calls the ordinary runner, and leaves what it has observed in
the run directory. Everything that it reads can change the course of the run, so it reads nothing
that differs between a run and its replay.
"""

import json
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from datetime import date
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec
import trio

from gong.harness.concurrency.own_pauses import PauseAwareClock
from gong.harness.concurrency.quick_exit import quick_exit
from gong.harness.concurrency.waiting import move_on_when
from gong.harness.errors import InputError
from gong.harness.faults.plan import Plan
from gong.harness.files.full_disk import full_disk_error
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.run.job import RunSpec
from gong.harness.run.observations import Observed, Progress, Remarks
from gong.harness.run.preparation import PreparedRun, bind
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored import observations
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.pickling import unpickled_test
from gong.harness.run.user_tests.references import UNNAMED
from gong.harness.virtual.supervisor import MOUNT_POINT, is_supervised
from gong.harness.virtual.usage import create_mark
from gong.node.runtime.descriptors import raise_limit

type _Load = Callable[[PartialOptions, Test | None], tuple[SystemFactory, PartialOptions]]

PROGRAM: Final = "gong.harness.loading.child"
"""The module whose `main` the process runs. It knows every kind of system."""
_DIRECTORY: Final = RunDirectory(MOUNT_POINT)
FOLDER: Final = _DIRECTORY.virtual_inputs.parent.name
"""The folder of a run directory that has the inputs and the following files."""
TEST: Final = "test.pickle"
"""A test that has no name under which it could be loaded."""
PROGRESS: Final = "progress.json"
ENDING: Final = "ending.json"
SECRETS: Final = "secrets.jsonl"
"""Those that the parent cannot know. It removes the file when the process has ended."""

_PROGRESS_EVERY_S: Final = 0.5
_PROGRESS_PAUSE_MAX_S: Final = 20.0
_PROGRESS_SHARE: Final = 0.05
"""The pause grows by this share of the elapsed time, so that long waits stay cheap."""
_PROGRESS_BYTES: Final = 4096
"""The file is padded and overwritten, because truncating it makes ext4 write it to the disk."""


class KeptInputs(msgspec.Struct, frozen=True, kw_only=True):
    """The part of `Inputs` that a replay keeps even if it has other options."""

    day: date = date(2027, 1, 1)
    """The day on which the wall clock starts. Earlier versions always used the default."""
    import_path: tuple[str, ...] = ()
    """The further entries of `sys.path` that the user's code may need."""


class Inputs(KeptInputs, frozen=True, kw_only=True):
    """What decides the course of a run, apart from programs, files and the environment."""

    options: dict[str, Any]
    """See `RunOptions.as_json`."""
    plan: Plan
    """The plan as it was at the start. The run may lengthen the faults in `plan.json`."""
    kinds: tuple[str, ...]


class PublishedProgress(msgspec.Struct, frozen=True, kw_only=True):
    """The part of `Progress` that the parent displays."""

    elapsed_s: float = 0.0
    loaded_s: float | None
    faults: dict[str, int]
    figures: dict[str, Any]


def read_progress(directory: Path) -> PublishedProgress | None:
    """Return how far a run has come, or None if it has not begun or has ended."""
    with suppress(FileNotFoundError, msgspec.DecodeError):  # the process may be writing it
        return msgspec.json.decode(
            (directory / FOLDER / PROGRESS).read_bytes(), type=PublishedProgress
        )
    return None


def read_ending(directory: Path) -> Observed | None:
    """Return and remove what the process has observed, or return None if it did not get that far."""
    path = directory / FOLDER / ENDING
    if not path.exists():
        return None
    # The run directory has another path for the parent. A command may use it after a `cd`.
    text = path.read_text().replace(str(MOUNT_POINT), json.dumps(str(directory.absolute()))[1:-1])
    path.unlink()
    return observations.from_json(json.loads(text))


def read_secrets(folder: Path) -> list[str]:
    """Return the secrets that the process has given to its servers so far."""
    if not (folder / SECRETS).exists():
        return []
    *lines, _torn = (folder / SECRETS).read_text().split("\n")
    return [secret for line in lines for secret in json.loads(line)]


def _pass_on_secrets(folder: Path, secrets: list[str]) -> None:
    """This cannot wait for the end, because the parent masks the files of a killed process too."""
    (folder / SECRETS).touch(0o600)
    with (folder / SECRETS).open("a") as file:
        file.write(f"{json.dumps(secrets)}\n")


def _bind(folder: Path, load_system: _Load) -> PreparedRun:
    inputs = msgspec.json.decode(
        _DIRECTORY.virtual_inputs.read_bytes(), type=Inputs, dec_hook=lambda kind, text: kind(text)
    )
    sys.path += [entry for entry in inputs.import_path if entry not in sys.path]
    spec = RunSpec(
        options=RunOptions.from_json(inputs.options), plan=inputs.plan, kinds=inputs.kinds
    )
    test = unpickled_test((folder / TEST).read_bytes()) if spec.options.test == UNNAMED else None
    system, _ = load_system(spec.options.as_partial(), test)
    system.apply(spec.options)
    return bind(spec, system)


async def _run(run: PreparedRun, folder: Path) -> Observed:
    progress = Progress()

    def waits_for_other_than(published: str) -> bool:
        """A step of the start may take long without any virtual time passing."""
        return progress.waits_for != published

    async def publish(file: int) -> None:
        names = ("phase", "waits_for", "ok", "failed", "unknown", "leader", "methods")
        began = trio.current_time()
        while True:
            shown = PublishedProgress(
                elapsed_s=trio.current_time() - began,
                loaded_s=trio.current_time() - progress.started_at if progress.started_at else None,
                faults=progress.fault_stats.faults,
                figures={name: getattr(progress, name) for name in names},
            )
            os.pwrite(file, msgspec.json.encode(shown).ljust(_PROGRESS_BYTES), 0)
            pause_s = _PROGRESS_EVERY_S + _PROGRESS_SHARE * (trio.current_time() - began)
            with move_on_when(partial(waits_for_other_than, progress.waits_for)):
                await trio.sleep(min(pause_s, _PROGRESS_PAUSE_MAX_S))

    with (folder / PROGRESS).open("wb") as published:
        async with trio.open_nursery() as publishing:
            publishing.start_soon(publish, published.fileno())
            observed = await run_cluster(run, _DIRECTORY, progress)
            publishing.cancel_scope.cancel()
    return observed


def perform(load_system: _Load) -> None:
    """Perform the run whose directory is at `MOUNT_POINT`."""
    try:
        _perform(load_system)
    except Exception as error:
        if not full_disk_error(error):
            raise
        quick_exit(1)  # the parent finds the disk full too, and reports that


def _perform(load_system: _Load) -> None:
    raise_limit()
    create_mark()
    folder = MOUNT_POINT / FOLDER
    try:
        run = _bind(folder, load_system)
    except InputError as why:
        where = "virtual time" if is_supervised() else "its own namespaces"
        observed = Observed(remarks=Remarks(f"the run cannot start in {where}: {why}"))
    else:
        # If a client's import wrote bytecode, servers would see a new file, but not in a replay.
        sys.dont_write_bytecode = True
        run.secrets.on_added = partial(_pass_on_secrets, folder)
        observed = trio.run(_run, run, folder, clock=None if is_supervised() else PauseAwareClock())
    unfinished = folder / f"{ENDING}.new"
    unfinished.write_text(json.dumps(observations.as_json(observed)))
    unfinished.replace(folder / ENDING)
    quick_exit(0)
