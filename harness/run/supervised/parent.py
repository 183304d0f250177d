"""Perform a run in virtual time: start `child` under the supervisor, and describe the result.

The caller then checks the history as for any other run, outside the supervisor. A system that has
containers needs the same child and the same namespaces in real time.
"""

import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import asdict, replace
from datetime import date
from functools import partial
from pathlib import Path
from typing import BinaryIO, Final

import click
import msgspec
import trio

from gong.harness.cluster.network.listeners import listening_ports, open_table
from gong.harness.concurrency.interrupts import until_signal
from gong.harness.containers.images import cache as image_cache
from gong.harness.faults.fault import Need
from gong.harness.files.full_disk import require_space
from gong.harness.files.stored_json import read_json
from gong.harness.formatting.secret_values import Secrets
from gong.harness.run.display import REFRESH_S
from gong.harness.run.observations import Observed, Progress
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import FindingKind, VirtualTime
from gong.harness.run.stored import secret_settings
from gong.harness.run.stored.changes import CHANGES, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.masking import mask_files
from gong.harness.run.supervised import child
from gong.harness.virtual import listings, supervisor
from gong.harness.virtual.fingerprint import (
    Fingerprint,
    changed,
    evicted_pages,
    fingerprint_of,
    has_code_changed,
    how_logs_differ,
    only_logs_differ,
    what_is_known,
    what_was_hidden,
    where_runs_differ,
    with_paths,
)
from gong.harness.virtual.shell import Restored, Shell, restored, shell_of
from gong.harness.virtual.snapshot import Program, preloaded
from gong.harness.virtual.usage import cpu_seconds

_TRACE, _REPORT, _OUTPUT, _FINGERPRINT = "trace", "report.json", "output.txt", "fingerprint.json"
SHELL: Final = Path(child.FOLDER, "shell.json")
_EXPECTED: Final = "a run directory as gong writes it"
_STOP_TIMEOUT_S: Final = 60.0
"""The real time that an interrupted run has for stopping its servers."""


def preloaded_runner(run: PreparedRun) -> AbstractContextManager[Program]:
    """Prepare the child with the modules of gong that this kind of system needs.

    The user's modules are left out, because they may open files or draw random numbers.
    """
    parts = (run.system, getattr(run.system, "adapter", None))
    used = {kind.__module__ for part in parts for kind in type(part).__mro__}
    modules = [child.__name__, *sorted(name for name in used if name.startswith("gong."))]
    name = "runner, with the clients and the adapter"
    return preloaded(
        modules,
        name=name,
        day=_day_of(run),
        variables=_environment(run).variables,
        surroundings=_surroundings(run),
    )


def _sources(run: PreparedRun) -> list[str]:
    """Return the files that the options name. The first is the test, if there is one."""
    options = run.options
    names = (options.test, options.system, options.workload_file, *options.fault_files)
    return [name.rpartition(":")[0] or name for name in names if name]


def _surroundings(run: PreparedRun) -> listings.Surroundings:
    """A replay sees the files that the stored run saw, unless changed code may need new ones."""
    test = next((path.resolve() for path in map(Path, _sources(run)) if path.is_file()), None)
    if run.replayed is None:
        return listings.Surroundings(test)
    earlier = _original_fingerprint(run)
    if earlier is not None and has_code_changed(earlier):
        return listings.Surroundings(test)
    return listings.Surroundings(test, run.replayed / child.FOLDER)


def _stored_shell(run: PreparedRun) -> Shell | None:
    """Return the environment of the run that this one repeats, if it is to be restored."""
    if run.replayed is None or not run.is_repetition or run.has_own_environment:
        return None
    return read_shell(run.replayed)


def read_shell(run: Path) -> Shell | None:
    """Return the environment of a stored run, if it has recorded that. Raises InputError."""
    if not (run / SHELL).exists():
        return None
    shell = read_json(run / SHELL, Shell, expected=_EXPECTED)
    files = map(RunDirectory(run).relocation().path, shell.files)
    return msgspec.structs.replace(shell, files=[*files])


def _environment(run: PreparedRun) -> Restored:
    shell, own = _stored_shell(run), supervisor.environment()
    environment = Restored(own) if shell is None else restored(shell, own)
    if run.options.image_ids:  # a replay may have restored another HOME
        environment.variables.update(image_cache.variables_to_share(environment.variables))
    return environment


def import_path_of(run: Path) -> list[str]:
    """Return the directories of the project that a run had on `sys.path`, as pytest adds them."""
    directory = RunDirectory(run)
    if not directory.virtual_inputs.exists():
        return []
    moved = directory.relocation()
    entries = read_json(directory.virtual_inputs, child.Dated, expected=_EXPECTED).import_path
    return [moved.path(each) for each in entries if Path(each).is_relative_to(moved.old)]


async def run_virtually(
    run: PreparedRun,
    directory: RunDirectory,
    progress: Progress,
    test: bytes | None,
    runner: Program,
) -> Observed:
    """Like `run_cluster`, but in virtual time. `test` is the result of `pickled_test`."""
    folder = directory.virtual_inputs.parent
    folder.mkdir()
    directory.virtual_inputs.write_bytes(inputs_of(run, runner.day))
    # Opening a file reads the clock, so a run must open this one too to equal its branches.
    (directory.path / CHANGES).write_bytes(msgspec.json.encode(run.changes or {}))
    if test is not None:
        (folder / child.TEST).write_bytes(test)
    evicted_before = evicted_pages()
    signals = await _supervise(run, runner, folder, progress)
    require_space(folder)
    has_disks = any(Need.DISK in kind.needs for kind in run.kinds.values())
    had_evictions = has_disks and evicted_pages() > evicted_before
    if run.changes is None:
        (directory.path / CHANGES).unlink(missing_ok=True)
    for name in (child.TEST, child.PROGRESS):
        (folder / name).unlink(missing_ok=True)

    report, ending = supervisor.read_report(folder / _REPORT), child.read_ending(directory.path)
    observed = _unfinished(report, folder) if ending is None else ending.observed
    _take_over(run, directory, ending, observed, signals)
    if (environment := _environment(run)).changes:
        (folder / "variables.txt").write_text(f"{environment.remark()}\n", errors="replace")
        observed.notes.append(f"Variables {environment.remark(3)} (see --own-environment).")
    if hidden := listings.hidden_entries(folder):
        observed.notes.append(what_was_hidden(hidden))
    if runner.why_no_snapshot:
        observed.warnings.append(
            "each run starts slowly, because gong cannot take a snapshot of its Python process: "
            + runner.why_no_snapshot
        )
    if report is not None:
        _note_outside_connections(observed, report)
        if report.why_unrepeatable:
            observed.warnings.append(report.why_unrepeatable)
        observed.virtual_time = _describe(
            run,
            directory,
            report,
            environment,
            was_interrupted=bool(signals),
            had_evictions=had_evictions,
        )
    return observed


async def run_in_sandbox(
    run: PreparedRun, directory: RunDirectory, progress: Progress, test: bytes | None
) -> Observed:
    """Like `run_virtually`, but in real time."""
    folder = directory.virtual_inputs.parent
    folder.mkdir()
    directory.virtual_inputs.write_bytes(inputs_of(run, supervisor.next_date()))
    if test is not None:
        (folder / child.TEST).write_bytes(test)
    program = f"import {child.__name__} as child; child.main()"
    start = partial(
        supervisor.start_in_real_time, supervisor.python_command(program, name="runner")
    )
    signals = await _run_child(start, folder, progress, run.secrets)
    require_space(folder)
    if ending := child.read_ending(directory.path):
        observed = ending.observed
    else:
        observed = Observed(problem=f"gong's runner ended unexpectedly{_last_words(folder)}")
    _take_over(run, directory, ending, observed, signals)
    shutil.rmtree(folder)  # it would mark a run that can be repeated exactly
    return observed


def _take_over(
    run: PreparedRun,
    directory: RunDirectory,
    ending: child.Ending | None,
    observed: Observed,
    signals: list[int],
) -> None:
    """Prepare for the checks, however the child has ended."""
    if ending is None or not directory.history.exists():
        _repair(directory, run)
    else:
        run.system.restore_state(ending.system_state)
    if signals:
        observed.problem = f"interrupted by {signal.Signals(signals[0]).name}"
        observed.signal = signals[0]


def inputs_of(run: PreparedRun, day: date) -> bytes:
    """Return the `Inputs` of the child as JSON."""
    if run.is_repetition:
        assert run.replayed is not None
        stored = _repeated_inputs(RunDirectory(run.replayed), _original_fingerprint(run))
        return secret_settings.restored_in(stored, run.options.settings)
    has_own_code = run.options.test is not None
    inputs = child.Inputs(
        options=replace(run.options, out=supervisor.MOUNT_POINT),
        day=day,
        plan=run.plan,
        kinds=tuple(run.kinds),
        import_path=tuple(dict.fromkeys(str(Path(p).absolute()) for p in sys.path if has_own_code)),
    )
    return msgspec.json.encode(inputs, enc_hook=str)


def _repeated_inputs(directory: RunDirectory, earlier: Fingerprint | None) -> bytes:
    """With the same code, the strategies propose the same steps again. Otherwise they are given."""
    moved = directory.relocation()
    recorded = {(f.kind, f.seed): f.steps for f in directory.read_plan() or () if f.steps}
    if not (recorded and earlier and has_code_changed(earlier)):
        recorded = {}
    if moved.old == moved.new == Path.cwd() and not recorded:
        return directory.virtual_inputs.read_bytes()
    inputs = read_json(directory.virtual_inputs, child.Inputs, expected=_EXPECTED)
    options, path = moved.options(inputs.options), tuple(map(moved.path, inputs.import_path))
    plan = tuple(
        msgspec.structs.replace(fault, steps=recorded.get((fault.kind, fault.seed), fault.steps))
        for fault in inputs.plan
    )
    inputs = msgspec.structs.replace(inputs, options=options, import_path=path, plan=plan)
    return msgspec.json.encode(inputs, enc_hook=str)


def _original_fingerprint(run: PreparedRun) -> Fingerprint | None:
    """Return the fingerprint that a replay is expected to have."""
    if run.original is None:
        return None
    directory = RunDirectory(run.original)
    if not (path := directory.path / child.FOLDER / _FINGERPRINT).exists():
        return None
    return with_paths(read_json(path, Fingerprint, expected=_EXPECTED), directory.relocation().path)


def _day_of(run: PreparedRun) -> date:
    """Return the day on which the replayed run started, or else that of a new run."""
    if run.replayed is None or not (inputs := RunDirectory(run.replayed).virtual_inputs).exists():
        return supervisor.next_date(run.options.start_time)
    return read_json(inputs, child.Dated, expected=_EXPECTED).day


async def _supervise(
    run: PreparedRun, runner: Program, folder: Path, progress: Progress
) -> list[int]:
    """Run the child to its end, and return the signals that have interrupted it."""
    earlier = None if run.replayed is None else run.replayed / child.FOLDER / _TRACE
    surroundings = _surroundings(run)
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
        report=folder / _REPORT,
        trace=folder / _TRACE,
        compare=earlier if earlier is not None and earlier.exists() else None,
        listings=folder / listings.OF_THE_RUN,
        relist=surroundings.earlier_file(listings.OF_THE_RUN),
        test=surroundings.test,
    )
    return await _run_child(start, folder, progress, run.secrets)


async def _run_child(
    start: Callable[..., subprocess.Popen[bytes]],
    folder: Path,
    progress: Progress,
    secrets: Secrets,
) -> list[int]:
    signals: list[int] = []
    with (folder / _OUTPUT).open("ab") as output, (folder / _OUTPUT).open("rb") as printed:
        # This does not use Trio, whose thread would end, and take the supervisor with it.
        process = start(output=output.fileno(), directory=folder.parent)

        def interrupt(number: int) -> None:
            signals.append(number)
            process.send_signal(number)

        try:
            async with until_signal(interrupt):
                try:
                    await _follow(process, folder, printed, progress, secrets)
                finally:
                    with trio.move_on_after(_STOP_TIMEOUT_S if signals else 0, shield=True):
                        await _follow(process, folder, printed, progress, secrets)
        finally:
            process.kill()
            process.wait()
    return signals


async def _follow(
    process: subprocess.Popen[bytes],
    folder: Path,
    printed: BinaryIO,
    progress: Progress,
    secrets: Secrets,
) -> None:
    """Pass on the child's progress and output until the supervisor has ended."""
    if process.poll() is None:
        async with trio.open_nursery() as showing:
            showing.start_soon(_show, folder, printed, progress, secrets)
            await trio.to_thread.run_sync(process.wait, abandon_on_cancel=True)
            showing.cancel_scope.cancel()
    _pass_on(printed, secrets)


def _pass_on(printed: BinaryIO, secrets: Secrets) -> None:
    if text := printed.read():
        click.echo(secrets.masked(text).decode(errors="replace"), err=True, nl=False)


async def _show(folder: Path, printed: BinaryIO, progress: Progress, secrets: Secrets) -> None:
    while True:
        _pass_on(printed, secrets)
        if shown := child.read_progress(folder.parent):
            for name, value in shown.figures.items():
                setattr(progress, name, value)
            progress.fault_stats.faults.update(shown.faults)
            if shown.loaded_s is not None:
                progress.started_at = trio.current_time() - shown.loaded_s
        await trio.sleep(REFRESH_S)


def _unfinished(report: supervisor.Report | None, folder: Path) -> Observed:
    if report is not None and report.problem is not None:
        problem = f"the run cannot go on in virtual time: {report.problem}"
        return Observed(problem=problem, problem_kind=FindingKind.NEEDS_REAL_TIME)
    who = "the supervisor" if report is None else f"gong's runner (status {report.status})"
    return Observed(problem=f"{who} ended unexpectedly in virtual time{_last_words(folder)}")


def _last_words(folder: Path) -> str:
    # The traceback of an exception group ends with the frame that Python draws around it.
    printed = (folder / _OUTPUT).read_text(errors="replace").rstrip("+- \n")
    last = printed.rpartition("\n")[2].lstrip("| ")
    return f": {last}" if last else ""


def _repair(directory: RunDirectory, run: PreparedRun) -> None:
    """Give the directory of an unfinished run the files that the checks and the report read."""
    for name in ("logs", "data"):
        (directory.path / name).mkdir(exist_ok=True)
    written = directory.history.read_bytes() if directory.history.exists() else b""
    header = msgspec.json.encode({"history": 1, **run.system.header(run.options)}) + b"\n"
    directory.history.write_bytes(written[: written.rfind(b"\n") + 1] or header)
    if directory.read_plan() is None:
        directory.write_plan(run.plan)


def _note_outside_connections(observed: Observed, report: supervisor.Report) -> None:
    if observed.problem or observed.stuck or observed.unexpected_ends:
        observed.add_problems(list(_outside_connections(report)))
    elif report.unanswered_ports:
        observed.warnings += _outside_connections(report)


def _outside_connections(report: supervisor.Report) -> Iterator[str]:
    """The run has its own loopback interface, on which the machine's servers do not listen."""
    with open_table() as table:
        listening = listening_ports(table, "127.0.0.1")
    for port in sorted(listening & report.unanswered_ports.keys()):
        yield (
            f"{report.unanswered_ports[port]} connects to port {port}, on which only a program "
            "outside the run listens. In virtual time, programs can only reach programs that the "
            "run has started"
        )


def _describe(
    run: PreparedRun,
    directory: RunDirectory,
    report: supervisor.Report,
    environment: Restored,
    *,
    was_interrupted: bool,
    had_evictions: bool,
) -> VirtualTime:
    """Store the run's fingerprint, and compare it with that of the run that it replays."""
    sources = _sources(run)
    variables = {n: v for n, v in environment.variables.items() if n not in environment.fillers}
    own = fingerprint_of(
        directory.path, report, sources, was_interrupted=was_interrupted, variables=variables
    )
    hidden = listings.hidden_entries(directory.path / child.FOLDER)
    own = msgspec.structs.replace(own, had_evictions=had_evictions, hidden=hidden)
    (directory.path / child.FOLDER / _FINGERPRINT).write_bytes(msgspec.json.encode(own))
    modules = (
        f"{d}/{n}" for d, names in own.directories.items() for n in names if n.endswith(".py")
    )
    shell = _stored_shell(run) or shell_of(variables, [*own.files, *modules])
    (directory.path / SHELL).write_bytes(msgspec.json.encode(shell))
    described = VirtualTime(
        digest=own.digest,
        seconds=round(report.elapsed_ns / 1e9, 3),
        steps=report.steps,
        cpu_s=cpu_seconds(report),
    )
    if run.replayed is None or not (earlier := _original_fingerprint(run)):
        return described
    if earlier.digest == own.digest:
        return msgspec.structs.replace(described, replay="identical")
    outputs = changed(earlier.outputs, own.outputs)
    mask_files(directory.path, run.secrets)  # as in the earlier run, or they would differ in masks
    if is_in_logs := only_logs_differ(earlier, own, report):
        where = how_logs_differ(run.replayed, directory.path, outputs)
    else:
        where = where_runs_differ(run.replayed, directory.path, report, outputs)
    difference = f"{where}. {what_is_known(earlier, own, list(_changed_inputs(run)))}"
    return msgspec.structs.replace(
        described, replay="diverged", difference=difference, only_logs_differ=is_in_logs
    )


def _changed_inputs(run: PreparedRun) -> Iterator[str]:
    if run.is_repetition or run.replayed is None:
        return
    stored = RunDirectory(run.replayed)
    before = asdict(replace(stored.read_options(), out=run.options.out))
    before["settings"] = secret_settings.restored(before["settings"], run.options.settings)
    if names := changed(before, asdict(run.options)):
        yield f"the options differ in {', '.join(names)}"
    elif stored.virtual_inputs.exists():
        inputs = read_json(stored.virtual_inputs, child.Inputs, expected="the inputs of a run")
        if inputs.plan != run.plan:
            yield "the plan of faults differs"
