"""Perform a run in virtual time: start `child` under the supervisor, and describe the result.

The caller then checks the history as for any other run, outside the supervisor. A system that has
containers needs the same child and the same namespaces in real time.
"""

import shutil
import signal
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from gong.findings import Kind
from gong.harness.cluster.network.listeners import listening_ports, open_table
from gong.harness.faults.fault import Need
from gong.harness.files.full_disk import require_space
from gong.harness.run.job import Allowance
from gong.harness.run.observations import Busy, Observed, Progress, Remarks, Setting
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.stored.changes import CHANGES, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised import child
from gong.harness.run.supervised.busy_threads import BusyWatch
from gong.harness.run.supervised.comparison import describe
from gong.harness.run.supervised.inputs import environment_of, inputs_of, surroundings_of
from gong.harness.run.supervised.process import last_output, run_child
from gong.harness.virtual import listings, supervisor
from gong.harness.virtual.fingerprint import (
    evicted_pages,
    what_was_hidden,
)
from gong.harness.virtual.shell import Restored
from gong.harness.virtual.snapshot import Program

_TRACE: Final = "trace"
REPORT: Final = "report.json"
_UNCOMPILED_BYTES_MAX: Final = 100_000
"""Compiling less than this costs little compared with the start of an interpreter."""


async def run_virtually(
    run: PreparedRun,
    directory: RunDirectory,
    progress: Progress,
    test: bytes | None,
    runner: Program,
    *,
    inputs: bytes | None = None,
    files: Mapping[str, Path | None] = {},
) -> Observed:
    """Like `run_cluster`, but in virtual time. `test` is the result of `pickled_test`.

    `inputs` replaces those of the run, and `files` has further options of the supervisor.
    """
    folder = directory.virtual_inputs.parent
    folder.mkdir()
    directory.virtual_inputs.write_bytes(inputs or inputs_of(run, runner.day))
    # Opening a file reads the clock, so a run must open this one too to equal its branches.
    (directory.path / CHANGES).write_bytes(msgspec.json.encode(run.changes or {}))
    if test is not None:
        (folder / child.TEST).write_bytes(test)
    evicted_before = evicted_pages()
    watch = BusyWatch(directory.path, run.busy_limit_s, run.allowance)
    signals = await _supervise(run, runner, folder, progress, watch, files=files)
    require_space(folder)
    has_disks = any(Need.DISK in kind.needs for kind in run.kinds.values())
    had_evictions = has_disks and evicted_pages() > evicted_before
    if run.changes is None:
        (directory.path / CHANGES).unlink(missing_ok=True)
    for name in (child.TEST, child.PROGRESS):
        (folder / name).unlink(missing_ok=True)

    report = supervisor.read_report(folder / REPORT)
    ending = child.read_ending(directory.path)
    observed = ending or Observed(remarks=_unfinished(report, folder))
    remarks, environment, virtual_time = observed.remarks, environment_of(run), None
    is_spent = watch.is_spent and _note_cost(remarks, ending, run.allowance)
    is_mistaken = _note_mistake(remarks, ending, progress)
    is_hung = _note_busy_thread(remarks, watch.longest)
    _prepare_for_checks(run, directory, ending, remarks, signals)
    _remark_on_inputs(remarks, folder, environment, runner)
    if report is not None:
        _note_outside_connections(observed, report)
        _note_missing_bytecode(remarks, report)
        if report.why_unrepeatable:
            remarks.hint(report.why_unrepeatable)
        virtual_time = describe(
            run,
            directory,
            report,
            environment,
            was_interrupted=bool(signals) or is_hung or is_spent or is_mistaken,
            had_evictions=had_evictions,
        )
    withheld = [*supervisor.job_variables()]
    spin = report.spin if report else None
    setting = Setting(
        virtual_time=virtual_time, busy=watch.longest, spin=spin, job_variables=withheld
    )
    return replace(observed, setting=setting)


def _note_missing_bytecode(remarks: Remarks, report: supervisor.Report) -> None:
    if report.uncompiled_bytes > _UNCOMPILED_BYTES_MAX:
        remarks.note(
            f"The nodes compile {report.uncompiled_bytes // 1000:,} kB of Python at each start, "
            "because it has no bytecode. For faster runs, use `python -m compileall` on your code "
            "and its packages."
        )


def _note_cost(remarks: Remarks, ending: Observed | None, allowance: Allowance) -> bool:
    """Return whether gong has ended the run for its cost. It may have finished just in time."""
    if ending is not None and remarks.signal is None:
        return False
    remarks.problem = (
        f"costly run: gong ended it after {allowance.run_s:.0f} CPU seconds, to leave time for the "
        "other runs of the search. A replay has no such limit"
    )
    remarks.problem_kind, remarks.signal = Kind.COSTLY_RUN, None
    return True


def _note_mistake(remarks: Remarks, ending: Observed | None, progress: Progress) -> bool:
    """Return whether gong has ended the run for a mistake in the test. It may have finished first."""
    if progress.mistake is None or (ending is not None and remarks.signal is None):
        return False
    remarks.problem, remarks.problem_kind, remarks.signal = progress.mistake, Kind.MISTAKE, None
    return True


def _note_busy_thread(remarks: Remarks, busy: Busy | None) -> bool:
    """Return whether gong has ended the run, which the child has taken for an interruption."""
    if busy is None or not busy.is_hung:
        return False
    remarks.problem = (
        f"hung run: {busy}, so gong ended the run. If this is a long computation and not an "
        "endless loop, raise --busy-limit"
    )
    remarks.problem_kind, remarks.signal = Kind.HUNG_RUN, None
    if busy.needs_real_time:
        remarks.problem, remarks.problem_kind = str(busy), Kind.NEEDS_REAL_TIME
    return True


def _remark_on_inputs(
    remarks: Remarks, folder: Path, environment: Restored, runner: Program
) -> None:
    """Tell the user about restored variables, hidden files, and a start without a snapshot."""
    if environment.changes:
        (folder / "variables.txt").write_text(f"{environment.remark()}\n", errors="replace")
        remarks.note(f"Variables {environment.remark(3)} (see --own-environment).")
    if hidden := listings.hidden_entries(folder):
        remarks.note(what_was_hidden(hidden))
    if runner.why_no_snapshot:
        remarks.hint(
            "each run starts slowly, because gong cannot take a snapshot of its Python process: "
            + runner.why_no_snapshot
        )


async def run_in_sandbox(
    run: PreparedRun, directory: RunDirectory, progress: Progress, test: bytes | None
) -> Observed:
    """Like `run_virtually`, but in real time."""
    folder = directory.virtual_inputs.parent
    folder.mkdir()
    directory.virtual_inputs.write_bytes(inputs_of(run, supervisor.next_date()))
    if test is not None:
        (folder / child.TEST).write_bytes(test)
    program = f"import {child.PROGRAM} as child; child.main()"
    start = partial(
        supervisor.start_in_real_time, supervisor.python_command(program, name="runner")
    )
    signals = await run_child(start, folder, progress, run.secrets)
    require_space(folder)
    ending = child.read_ending(directory.path)
    problem = f"gong's runner ended unexpectedly{last_output(folder)}"
    observed = ending or Observed(remarks=Remarks(problem))
    _note_mistake(observed.remarks, ending, progress)
    _prepare_for_checks(run, directory, ending, observed.remarks, signals)
    shutil.rmtree(folder)  # it would mark a run that can be repeated exactly
    return observed


def _prepare_for_checks(
    run: PreparedRun,
    directory: RunDirectory,
    ending: Observed | None,
    remarks: Remarks,
    signals: list[int],
) -> None:
    """Repair the directory of an unfinished run, and note an interruption."""
    if ending is None or not directory.history.exists():
        _repair(directory, run)
    if signals:
        remarks.problem = f"interrupted by {signal.Signals(signals[0]).name}"
        remarks.signal = signals[0]


async def _supervise(
    run: PreparedRun,
    runner: Program,
    folder: Path,
    progress: Progress,
    watch: BusyWatch,
    *,
    files: Mapping[str, Path | None],
) -> list[int]:
    """Run the child to its end, and return the signals that have interrupted it."""
    earlier = None if run.replayed is None else run.replayed / child.FOLDER / _TRACE
    surroundings = surroundings_of(run)
    (folder / listings.OF_THE_SNAPSHOT).write_bytes(runner.listings)
    start = partial(
        supervisor.start,
        runner.command,
        restore=runner.snapshot,
        seed=run.options.seed,
        day=runner.day,
        start_time=run.options.start_time,
        variables=runner.variables,
        branches=[(each.at, each.seed) for each in read_changes(folder.parent).branches],
        stop_at=run.stop_at,
        report=folder / REPORT,
        trace=folder / _TRACE,
        compare=earlier if earlier is not None and earlier.exists() else None,
        listings=folder / listings.OF_THE_RUN,
        relist=surroundings.earlier_file(listings.OF_THE_RUN),
        test=surroundings.test,
    )
    return await run_child(partial(start, **files), folder, progress, run.secrets, watch)


def _unfinished(report: supervisor.Report | None, folder: Path) -> Remarks:
    if report is not None and report.is_hung:
        return Remarks(problem=f"hung run: {report.problem}", problem_kind=Kind.HUNG_RUN)
    if report is not None and report.problem is not None:
        problem = f"the run cannot go on in virtual time: {report.problem}"
        return Remarks(problem=problem, problem_kind=Kind.NEEDS_REAL_TIME)
    who = "the supervisor" if report is None else f"gong's runner (status {report.status})"
    return Remarks(problem=f"{who} ended unexpectedly in virtual time{last_output(folder)}")


def _repair(directory: RunDirectory, run: PreparedRun) -> None:
    """Give the directory of an unfinished run the files that the checks and the report read."""
    for name in ("logs", "data"):
        (directory.path / name).mkdir(exist_ok=True)
    written = directory.history.read_bytes() if directory.history.exists() else b""
    header = msgspec.json.encode({"history": 1, **run.system.header(run.options)}) + b"\n"
    whole_lines = written[: written.rfind(b"\n") + 1]
    directory.history.write_bytes(whole_lines or header)
    if directory.read_plan() is None:
        directory.write_plan(run.plan)


def _note_outside_connections(observed: Observed, report: supervisor.Report) -> None:
    if observed.problem or observed.healing.stuck or observed.ends.unexpected_ends:
        observed.remarks.add_problems(list(_outside_connections(report)))
    elif report.unanswered_ports:
        observed.remarks.hint(*_outside_connections(report))


def _outside_connections(report: supervisor.Report) -> Iterator[str]:
    """Describe the attempts to reach the machine's servers, which the run's own loopback lacks."""
    with open_table() as table:
        listening = listening_ports(table, "127.0.0.1")
    for port in sorted(listening & report.unanswered_ports.keys()):
        yield (
            f"{report.unanswered_ports[port]} connects to port {port}, on which only a program "
            "outside the run listens. In virtual time, programs can only reach programs that the "
            "run has started"
        )
