"""What the child starts from: its options and plan, its day, its variables and the files it sees.

A new run takes these from the present, and a replay from the run that it repeats.
"""

import sys
from contextlib import AbstractContextManager
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import Final

import msgspec

from gong.harness.files.stored_json import read_json
from gong.harness.files.upgrade import EXPECTED
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.stored import secret_settings
from gong.harness.run.stored.directory import RunDirectory, stored_options
from gong.harness.run.supervised import child
from gong.harness.virtual import listings, supervisor
from gong.harness.virtual.fingerprint import (
    Fingerprint,
    has_code_changed,
    is_of_another_release,
    with_paths,
)
from gong.harness.virtual.shell import Restored, Shell, restored, shell_of
from gong.harness.virtual.snapshot import Program, preloaded
from gong.user_directories import variables_to_share

FINGERPRINT: Final = Path(child.FOLDER, "fingerprint.json")
SHELL: Final = Path(child.FOLDER, "shell.json")


def preloaded_runner(run: PreparedRun) -> AbstractContextManager[Program]:
    """Prepare the child with the modules of gong that this kind of system needs.

    The user's modules are left out, because they may open files or draw random numbers.
    """
    parts = (run.system, getattr(run.system, "adapter", None))
    used = {kind.__module__ for part in parts for kind in type(part).__mro__}
    if run.system.images:
        used.add("gong.harness.containers.nodes")
    modules = [child.PROGRAM, *sorted(name for name in used if name.startswith("gong."))]
    return preloaded(
        modules,
        name="runner, with the clients and the adapter",
        day=_day_of(run),
        variables=environment_of(run).variables,
        surroundings=surroundings_of(run),
    )


def inputs_of(run: PreparedRun, day: date) -> bytes:
    """Return the `Inputs` of the child as JSON."""
    if run.is_repetition:
        assert run.replayed is not None
        stored = _repeated_inputs(RunDirectory(run.replayed), original_fingerprint(run))
        return secret_settings.restored_in(stored, run.options.settings)
    import_path = sys.path if run.options.test is not None else []  # only a user's code needs it
    inputs = child.Inputs(
        options=replace(run.options, out=supervisor.MOUNT_POINT).as_json(),
        day=day,
        plan=run.plan,
        kinds=tuple(run.kinds),
        import_path=tuple(dict.fromkeys(str(Path(entry).absolute()) for entry in import_path)),
    )
    return msgspec.json.encode(inputs, enc_hook=str)


def _repeated_inputs(directory: RunDirectory, earlier: Fingerprint | None) -> bytes:
    """Return the stored inputs, with the present paths of their files.

    The same code chooses the same steps of faults again, but changed code gets the recorded ones. So
    does another version of gong.
    """
    moved = directory.relocation()
    stored_plan = directory.read_plan() or ()
    recorded = {(fault.kind, fault.seed): fault.choices for fault in stored_plan if fault.choices}
    if not (recorded and earlier and (is_of_another_release(earlier) or has_code_changed(earlier))):
        recorded = {}
    if moved.old == moved.new == Path.cwd() and not recorded:
        return directory.virtual_inputs.read_bytes()
    inputs = read_json(directory.virtual_inputs, child.Inputs, expected=EXPECTED)
    options = moved.options(stored_options(inputs.options, directory.virtual_inputs)).as_json()
    path = tuple(map(moved.path, inputs.import_path))
    plan = tuple(
        msgspec.structs.replace(fault, **recorded.get((fault.kind, fault.seed), {}))
        for fault in inputs.plan
    )
    inputs = msgspec.structs.replace(inputs, options=options, import_path=path, plan=plan)
    return msgspec.json.encode(inputs, enc_hook=str)


def _day_of(run: PreparedRun) -> date:
    """Return the day on which the replayed run started, or else that of a new run."""
    if run.replayed is None or not (inputs := RunDirectory(run.replayed).virtual_inputs).exists():
        return supervisor.next_date(run.options.start_time)
    return read_json(inputs, child.KeptInputs, expected=EXPECTED).day


def environment_of(run: PreparedRun) -> Restored:
    """Return the variables of the child, which are those of the stored run in a repetition."""
    shell = stored_shell(run)
    own = supervisor.environment()
    environment = Restored(own) if shell is None else restored(shell, own)
    if run.options.image_ids:  # a replay may have restored another HOME
        environment.variables.update(variables_to_share(environment.variables))
    return environment


def stored_shell(run: PreparedRun) -> Shell | None:
    """Return the environment of the run that this one repeats, if it is to be restored."""
    if run.replayed is None or not run.is_repetition or run.has_own_environment:
        return None
    return read_shell(run.replayed)


def store_real_shell(run: Path) -> None:
    """Record which variables a run in real time had. The check of a fix needs them too."""
    shell = shell_of(supervisor.environment(), ())
    (run / Path(SHELL).name).write_bytes(msgspec.json.encode(shell))


def read_shell(run: Path) -> Shell | None:
    """Return the environment of a stored run, if it has recorded that. Raises InputError."""
    path = next(filter(Path.exists, (run / SHELL, run / Path(SHELL).name)), None)
    if path is None:
        return None
    shell = read_json(path, Shell, expected=EXPECTED)
    files = map(RunDirectory(run).relocation().path, shell.files)
    return msgspec.structs.replace(shell, files=[*files])


def surroundings_of(run: PreparedRun) -> listings.Surroundings:
    """Return which files the child sees: those of the replayed run, unless the code has changed."""
    test = next((path.resolve() for path in map(Path, named_files(run)) if path.is_file()), None)
    if run.replayed is None:
        return listings.Surroundings(test)
    earlier = original_fingerprint(run)
    if earlier is not None and has_code_changed(earlier):
        return listings.Surroundings(test)
    return listings.Surroundings(test, run.replayed / child.FOLDER)


def named_files(run: PreparedRun) -> list[str]:
    """Return the files that the options name. The first is the test, if there is one."""
    options = run.options
    names = (options.test, options.system, options.workload_file, *options.fault_files)
    return [name.rpartition(":")[0] or name for name in names if name]


def import_path_of(run: Path) -> list[str]:
    """Return the directories of the project that a run had on `sys.path`, as pytest adds them."""
    directory = RunDirectory(run)
    if not directory.virtual_inputs.exists():
        return []
    moved = directory.relocation()
    entries = read_json(directory.virtual_inputs, child.KeptInputs, expected=EXPECTED).import_path
    return [moved.path(each) for each in entries if Path(each).is_relative_to(moved.old)]


def original_fingerprint(run: PreparedRun) -> Fingerprint | None:
    """Return the fingerprint that a replay is expected to have."""
    if run.original is None:
        return None
    directory = RunDirectory(run.original)
    path = directory.path / FINGERPRINT
    if not path.exists():
        return None
    return with_paths(read_json(path, Fingerprint, expected=EXPECTED), directory.relocation().path)
