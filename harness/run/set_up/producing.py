"""Perform the run that sets an application up, and the trial that starts from its files.

A run that starts from the files restarts every service, so it lacks what `set_up` has left only in
memory. That must not look like a bug of the application. The files are therefore used only if a short
run without faults passes with them.
"""

import os
import shutil
import signal
import sysconfig
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import msgspec

from gong.findings import Kind
from gong.harness.files.scratch import is_of_a_search
from gong.harness.formatting.terminal import echo
from gong.harness.planning.options import RunOptions, Stage
from gong.harness.run.display import showing_phase
from gong.harness.run.monitoring import run_monitored
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import RunResult
from gong.harness.run.set_up import cache
from gong.harness.run.set_up.installing import supply_initial_data
from gong.harness.run.set_up.paths import ARCHIVE, WANTED
from gong.harness.run.set_up.sources import UsedFiles, digest_of, read_used_files, state_of
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised.child import FOLDER, Inputs
from gong.harness.run.supervised.parent import REPORT, run_virtually
from gong.harness.run.verdicts import judge
from gong.harness.virtual import listings, supervisor
from gong.harness.virtual.snapshot import Program
from gong.history import Outcome, load

SET_UP_PREFIX: Final = ".set-up-"
_SEED: Final = int.from_bytes(b"migrate")
"""No run has this seed, so none draws the identifiers that the set-up has drawn."""
_TRIAL_S, _TRIAL_RATE, _TRIAL_CLIENTS = 4.0, 5.0, 6


class Description(msgspec.Struct, kw_only=True):
    """What is known about an archive."""

    problem: str = ""
    """Why no run may start from it."""
    used: UsedFiles = UsedFiles()
    state: str = ""
    """The digest of the files on which it depends."""
    listings: bytes = b""
    """The entries of directories that the set-up has seen, and that its repetition must see."""
    is_lasting: bool = False
    """Whether later commands may rely on it."""
    why_unrepeatable: str | None = None
    crashes: list[str] = []
    """The crashes in the runs that have produced and tried it, which are not kept."""


class Interrupted(BaseException):
    """A signal has ended a run of the set-up."""

    def __init__(self, number: int) -> None:
        self.signal = signal.Signals(number)


def inputs_of_set_up(inputs: Inputs) -> Inputs:
    """Return only those inputs of a run on which its set-up may depend."""
    given = RunOptions.from_json(inputs.options)
    options = RunOptions(
        test=given.test,
        system=given.system,
        workload=given.workload,
        workload_file=given.workload_file,
        nodes=given.nodes,
        settings=given.settings,
        images=given.images,
        image_ids=given.image_ids,
        start_time=given.start_time,
        out=given.out,
        virtual_time=True,
        full_length=True,
        seed=_SEED,
        time_limit_s=_TRIAL_S,
        rate=_TRIAL_RATE,
        clients=_TRIAL_CLIENTS,
    )
    # The command `gong` has its own directory on the path, but the workers of a search do not.
    path = tuple(each for each in inputs.import_path if each != sysconfig.get_path("scripts"))
    return msgspec.structs.replace(
        inputs, options=options.as_json(), import_path=path, plan=(), kinds=()
    )


def supply(archive: int, directory: Path) -> None:
    """Put an archive where the run in this directory finds it."""
    (directory / ARCHIVE.name).touch(0o600)
    shutil.copyfile(f"/proc/self/fd/{archive}", directory / ARCHIVE.name)


@dataclass(frozen=True, slots=True, kw_only=True)
class Producer:
    """Creates the archives for one run. Its methods raise Interrupted."""

    run: PreparedRun
    inputs: Inputs
    """The result of `inputs_of_set_up`."""
    runner: Program
    test: bytes | None
    relist: Path | None
    """The listings of the set-up that a replay repeats. That set-up has passed its trial."""
    shows_progress: bool

    def is_current(self, description: Description) -> bool:
        """Return whether the files on which an archive depends are unchanged."""
        return digest_of(self._state(description.used)) == description.state

    def produce(self, stage: Stage, archive: int) -> Description:
        """Replace the contents of `archive` by the application's files at this stage."""
        if self.shows_progress:
            echo(f"performing the {stage} for this run and for later ones", err=True)
        description = self._set_up(stage, archive)
        if stage == "set-up" and not description.problem and self.relist is None:
            phase = "trying the application after a restart"
            with showing_phase(phase) if self.shows_progress else nullcontext():
                description.problem = replace(self, shows_progress=False)._try(archive, description)  # noqa: SLF001
            if not self.is_current(description):
                description.problem = "files of the project changed while it was running"
        if description.problem:
            os.ftruncate(archive, 0)
        return description

    def _state(self, used: UsedFiles) -> dict[str, tuple[int, int]]:
        sources = self.run.system.reusable_set_up().sources
        return state_of(sources, self.run.options.out.resolve(), used)

    def _set_up(self, stage: Stage, archive: int) -> Description:
        began_ns = time.time_ns()
        with self._scratch_run(_SEED) as (run, directory):
            path, log = directory.path, directory.path.with_name("used-files")
            (path / WANTED.name).write_text(stage)
            installed = supply_initial_data(self.run, self.runner, path, [])
            result = self._perform(run, directory, relist=self.relist, used=log)
            report = supervisor.read_report(path / FOLDER / REPORT)
            if report is None or report.status or report.problem:
                return Description(problem=_reason_of(result))
            has_only_images = run.system.reusable_set_up().has_only_images
            programs = [each for each in report.programs if path.name not in each]
            used = read_used_files(log, programs, skips_containers=has_only_images)
            for each in installed:
                used |= each
            state = self._state(used)
            changed = {name for name, (_, at_ns) in state.items() if at_ns >= began_ns}
            description = Description(
                used=used,
                state=digest_of(state),
                listings=(path / FOLDER / listings.OF_THE_RUN).read_bytes(),
                # The set-up may have read a file before the user edited it.
                is_lasting=changed <= {*map(os.fsdecode, used.written)},
                why_unrepeatable=report.why_unrepeatable,
                crashes=_crashes_in(result),
            )
            if result.failures:  # the outcome does not show them, because the run has no load
                description.problem = result.failures[0].partition("\n")[0]
            elif result.outcome == "failed" or not (path / ARCHIVE.name).exists():
                description.problem = _reason_of(result)
            else:
                shutil.copyfile(path / ARCHIVE.name, f"/proc/self/fd/{archive}")
            return description

    def _try(self, archive: int, description: Description) -> str:
        """Return what goes wrong in a run that starts from the archive, or ""."""
        with self._scratch_run(_SEED + 1) as (run, directory):
            supply(archive, directory.path)
            result = self._perform(run, directory)
            operations = load(directory.history).operations
        description.crashes += _crashes_in(result)
        if result.outcome != "passed":
            return f"a run without faults did not pass after a restart ({_reason_of(result)})"
        served = {each.f for each in operations if each.outcome is Outcome.OK}
        if unserved := sorted({each.f for each in operations} - served):
            return f"{unserved[0]} never succeeded after a restart"
        return ""

    @contextmanager
    def _scratch_run(self, seed: int) -> Iterator[tuple[PreparedRun, RunDirectory]]:
        with cache.scratch_directory() as out:
            options = replace(
                RunOptions.from_json(self.inputs.options),
                seed=seed,
                out=out,
                consistency=self.run.options.consistency,
                known_failure=self.run.options.known_failure,
                busy_limit_s=self.run.options.busy_limit_s,
            )
            run = PreparedRun(
                test=self.run.test,
                options=options,
                system=self.run.system,
                allowance=self.run.allowance,
            )
            directory = RunDirectory.create(options, model=run.model)
            with _shown_to_search(directory.path, self.run.options.out):
                yield run, directory

    def _perform(
        self, run: PreparedRun, directory: RunDirectory, **files: Path | None
    ) -> RunResult:
        inputs = msgspec.json.encode(self.inputs, enc_hook=str)
        observed = run_monitored(
            lambda progress, _: run_virtually(
                run, directory, progress, self.test, self.runner, inputs=inputs, files=files
            ),
            directory,
            shows_progress=self.shows_progress,
        )
        if observed.remarks.signal is not None:
            raise Interrupted(observed.remarks.signal)
        return judge(run, directory, observed)


@contextmanager
def _shown_to_search(run: Path, out: Path) -> Iterator[None]:
    """Link a run into the directory of a search, whose progress line follows it."""
    with ExitStack() as undo:
        if is_of_a_search(out):
            (link := out / f"{SET_UP_PREFIX}{os.getpid()}").symlink_to(run)
            undo.callback(link.unlink, missing_ok=True)
        yield


def _crashes_in(result: RunResult) -> list[str]:
    kinds = {Kind.CRASH, Kind.SANITIZER, Kind.SERVER_EXITED}
    return [each.text for each in result.findings_of("failure") if each.kind in kinds]


def _reason_of(result: RunResult) -> str:
    return (result.reason or result.anomaly or result.outcome).partition("\n")[0]
