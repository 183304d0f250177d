"""Turn a job into a run that can start: `Job` → `decide` → `RunSpec` → `bind` → `PreparedRun`.

Only `decide` draws options, fills in defaults and plans faults. `bind` decides nothing, so the
process under the supervisor calls it without `decide`. Both need the system, which `load_system`
creates from the user's code.
"""

import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from msgspec import structs

from gong.checker import Model
from gong.harness.adapters.catalogue import MAELSTROM, MAELSTROM_TEST, OWN, UnknownSystem
from gong.harness.adapters.maelstrom.workloads import WORKLOADS as MAELSTROM_WORKLOADS
from gong.harness.errors import InputError, UserCodeError, as_input_error
from gong.harness.faults.fault import Fault, Kind
from gong.harness.faults.plan import Plan
from gong.harness.faults.selection import with_needs_of
from gong.harness.faults.strategies.old_plans import upgraded
from gong.harness.formatting.secret_values import Secrets
from gong.harness.planning.faults import registry_for, select_faults
from gong.harness.planning.options import OWN_OPTIONS, PartialOptions, RunOptions, partial_options
from gong.harness.planning.variation import varied
from gong.harness.run.factories.assembly import assembly_for
from gong.harness.run.factories.configuration import fault_names
from gong.harness.run.factories.images import images_chosen_by, with_image_ids
from gong.harness.run.job import Job, RunSpec
from gong.harness.run.stored import secret_settings
from gong.harness.run.stored.changes import CHANGES, Changes, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.replay import replayed_options, replayed_plan
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.definition import Test, adapter_of
from gong.harness.run.user_tests.pickling import unpickled_test
from gong.harness.run.user_tests.references import (
    PYTEST,
    UNNAMED,
    is_compose_file,
    is_reference,
    load_reference,
)
from gong.harness.virtual.supervisor import why_not as why_no_virtual_time
from gong.harness.workloads import Workload

_FACTORIES: Final = {
    OWN: ("gong.harness.store.system", "OwnReplicas"),
    MAELSTROM_TEST: ("gong.harness.run.maelstrom.exercise", "Exercise"),
}
"""The systems that are not adapters, by the part of their names before any colon."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PreparedRun:
    """Everything that `gong.harness.run.launch.launch` needs to perform one run."""

    test: Test
    """The test, with the system, the workload and the faults that the options have named."""
    options: RunOptions
    system: SystemFactory
    plan: Plan = ()
    kinds: Mapping[str, Kind] = field(default_factory=dict)
    """The kinds of fault that the run has chosen."""
    faults_skipped: Mapping[str, str] = field(default_factory=dict)
    original: Path | None = None
    """The stored run that this one replays, unless the job has changed its course."""
    replayed: Path | None = None
    """The stored run that this one follows step by step, which needs virtual time."""
    has_own_environment: bool = False
    """Whether a repetition gets the variables of this process instead of those of its run."""
    is_repetition: bool = False
    """Whether it is in virtual time, and has exactly the options and the plan of the stored run."""
    changes: Changes | None = None
    """How the replayed run departs from its original, if it was shrunk or is a branch."""
    stop_at: int | None = None
    """The time on the history's clock at which a run in virtual time is killed."""

    @property
    def shares_servers(self) -> bool:
        """Whether no other run may use the servers or their hosts meanwhile."""
        return self.system.shares_servers

    @property
    def secrets(self) -> Secrets:
        """The values that the run must neither store nor print."""
        return self.system.secrets(self.options)

    @property
    def model(self) -> str:
        """The name of the model that checks the history."""
        return str(self.system.header(self.options)["model"])


def decide(job: Job, system: SystemFactory, given: PartialOptions) -> RunSpec:
    """Complete and validate the options, and generate a plan unless the job has one.

    `system` and `given` are what `load_system` has returned for the job. Raises InputError.
    """
    _refuse_misplaced(given, system)
    options = with_image_ids(system.configure(varied(given, system, job.experience)), system.images)
    system.apply(options)  # the faults that a system supports may depend on its options
    if options.virtual_time:
        _refuse_virtual_time(system)
    elif options.start_time:
        raise InputError(
            "--start-time: gong sets the clock only in virtual time; pass --virtual-time"
        )
    faults = select_faults(
        options, system, network=given.get("network"), plan=job.plan, custom=system.test.own_faults
    )
    return RunSpec(
        options=faults.options,
        plan=faults.plan,
        kinds=tuple(faults.kinds),
        faults_skipped=faults.skipped if job.lists_skipped_faults else {},
    )


def bind(spec: RunSpec, system: SystemFactory) -> PreparedRun:
    """Find the kinds of fault by their names. Raises InputError.

    The system already has the options, either from `decide` or from its method `apply`.
    """
    options = spec.options
    registry = registry_for(options, system.test.own_faults, system.topology)
    plan = upgraded(spec.plan, registry)
    registry = with_needs_of(plan, registry, options.replicas)
    return PreparedRun(
        test=system.test,
        options=options,
        system=system,
        plan=plan,
        kinds={name: registry[name] for name in spec.kinds},
        faults_skipped=spec.faults_skipped,
    )


def prepare_job(
    job: Job, test: Test | None = None, factory: type[SystemFactory] | None = None
) -> PreparedRun:
    """Load, decide and bind a job. Raises InputError.

    `test` is the job's test, if this process already has it. By default, its system determines the
    `factory`.
    """
    if job.replay is not None:
        return _prepare_replay(job, job.replay, test)
    test = test or load_test(job)
    with _naming_the_place_of(test):
        system, given = load_system(job.options, test, factory)
        run = bind(decide(job, system, given), system)
    return replace(run, changes=job.changes)


def prepare(
    given: Mapping[str, object],
    *,
    plan: Plan | None = None,
    test: Test | None = None,
    factory: type[SystemFactory] | None = None,
) -> PreparedRun:
    """Prepare a job that has only options, and perhaps a plan. Raises InputError."""
    return prepare_job(Job(options=partial_options(given), plan=plan), test, factory)


def prepare_replay(
    run: Path, given: Mapping[str, object], *, plan: Plan | None = None, test: Test | None = None
) -> PreparedRun:
    """Prepare to repeat a stored run, next to it. The other arguments replace what it stored.

    A run that has no stored plan gets a new one from its options. Raises InputError.
    """
    return prepare_job(Job(replay=run, options=partial_options(given), plan=plan), test)


def _prepare_replay(job: Job, run: Path, test: Test | None) -> PreparedRun:
    options = replayed_options(run, job.options)
    plan = replayed_plan(run, options, job.plan)
    with as_input_error(InputError, where=f"cannot replay {run}"):
        restatement = replace(job, replay=None, options=options, plan=plan, changes=None)
        prepared = prepare_job(restatement, test)
    if job.plan is not None:
        return prepared
    prepared = as_replay(prepared, run, job.options)
    if job.changes is not None and prepared.is_repetition:
        prepared = replace(prepared, changes=job.changes, original=None)
    return replace(prepared, has_own_environment=job.has_own_environment)


@contextmanager
def _naming_the_place_of(test: Test) -> Iterator[None]:
    try:
        yield
    except InputError as why:
        if not test.place:
            raise
        raise InputError(f"{why} (the test is defined in {test.place})") from why


def as_replay(prepared: PreparedRun, run: Path, given: Mapping[str, Any]) -> PreparedRun:
    """Mark a run as the replay of a stored one. In virtual time, it may be an exact repetition."""
    prepared = replace(prepared, original=run.resolve())
    if not prepared.options.virtual_time:
        return prepared
    directory = RunDirectory(run.resolve())  # `latest` is about to name the new run
    stored, options = directory.read_options(), prepared.options
    stored = replace(stored, settings=secret_settings.restored(stored.settings, options.settings))
    compared = given.keys() - {"out", "test", "nemesis", "images"}
    is_exact = (
        directory.virtual_inputs.exists()
        and all(getattr(options, name) == getattr(stored, name) for name in compared)
        and fault_names(given.get("nemesis", stored.nemesis)) == fault_names(stored.nemesis)
        and options.test == stored.test
        and options.image_ids == stored.image_ids
    )
    changes = (
        read_changes(directory.path) if is_exact and (directory.path / CHANGES).exists() else None
    )
    if is_exact and directory.has_edited_plan():
        is_exact, changes = False, changes and structs.replace(changes, faults=None)
    if is_exact:
        prepared = replace(prepared, options=replace(stored, out=options.out))
    return replace(prepared, replayed=directory.path, is_repetition=is_exact, changes=changes)


def _refuse_virtual_time(system: SystemFactory) -> None:
    if system.shares_servers:
        problem = "gong must start the servers itself, on this machine"
    else:
        problem = why_no_virtual_time()
    if problem:
        raise InputError(f"--virtual-time: {problem}")


def _refuse_misplaced(given: PartialOptions, system: SystemFactory) -> None:
    for name in OWN_OPTIONS:
        if name in given and name not in system.own_options:
            raise InputError(f"--{name} is for gong's own replicas, not for {given['system']}")
    if given.get("commands") and given.get("workload") != "templates":
        raise InputError("--command is for the test templates of a Compose file")
    if given.get("transport") is not None and given.get("hosts") in (None, ()):
        raise InputError("--transport: name the machines with --hosts")


def load_test(job: Job) -> Test:
    """Load the test of a job, without what the job has cleared. Raises InputError."""
    sys.path += [entry for entry in job.import_path if entry not in sys.path]
    if job.pickled_test is not None:
        return unpickled_test(job.pickled_test)
    test = named_test(job.options)
    changes: dict[str, Any] = dict.fromkeys(job.cleared)
    if job.removed_faults and "faults" not in changes:
        changes["faults"] = [f for f in test.own_faults if f.name not in job.removed_faults]
    return replace(test, **changes) if changes else test


def load_system(
    given: PartialOptions, test: Test | None, factory: type[SystemFactory] | None = None
) -> tuple[SystemFactory, PartialOptions]:
    """Create the system that the options name, or else that of the test. Raises InputError.

    The second result has the options of the test and `given`, with the names that a run stores.
    """
    test = test or named_test(given)
    if given.get("settings"):
        known = test.options.get("settings", ())
        given = given | {"settings": secret_settings.restored(given["settings"], known)}
    with images_chosen_by(given):
        resolved, given = _resolve(test, test.options | given)
        return factory(resolved) if factory else _system_of(given["system"], resolved), given


def named_test(given: PartialOptions) -> Test:
    """Load the test that the option `test` names. Raises InputError."""
    reference = given.get("test")
    if reference == PYTEST:
        raise InputError("pytest made this run; use the command under `replay` in its result.json")
    if reference == UNNAMED:
        raise InputError(
            "the test was not a global variable of a file, so gong cannot load it; name it with "
            "--test FILE.py:NAME, or call gong.run(test, replay=RUN)"
        )
    with images_chosen_by(given):
        if reference is not None and is_compose_file(reference):
            test: Test = import_module("gong.harness.templates.definition").test_of_file(reference)
            return test
        return Test() if reference is None else load_reference(reference, Test)


def _resolve(test: Test, given: PartialOptions) -> tuple[Test, PartialOptions]:
    """Return the test with the parts that `given` names, and `given` with their stored names.

    A stored run names the objects of its test, which are kept. FILE.py:NAME is loaded.
    """
    workload = test.workload
    name = str(given.get("workload"))
    if file := (name if is_reference(name) else given.get("workload_file")):
        workload = load_reference(file, Workload)
        given |= {"workload": workload.name, "workload_file": file}
    elif given.get("workload") != test.options.get("workload"):
        workload = name
    if workload == "lin-kv":  # Maelstrom's name
        given["workload"] = workload = "kv"

    names = fault_names(given.get("nemesis", ()))
    files = dict.fromkeys((*given.get("fault_files", ()), *filter(is_reference, names)))
    loaded = {file: load_reference(file, Fault) for file in files}
    if loaded:
        given["nemesis"] = tuple(loaded[name].name if name in loaded else name for name in names)
        given["fault_files"] = tuple(files)
    replaced = {fault.name for fault in loaded.values()}
    faults = [*(f for f in test.own_faults if f.name not in replaced), *loaded.values()]

    given["system"] = _variant(given)
    system = test.system if given["system"] == test.options["system"] else given["system"]
    return replace(test, system=system, workload=workload, faults=faults), given


def _variant(given: PartialOptions) -> str:
    """Return the name of the system's variant that runs what the options ask for."""
    system, workload = str(given["system"]), given.get("workload")
    if system.startswith(f"{MAELSTROM}:") and workload in MAELSTROM_WORKLOADS:
        return MAELSTROM_TEST + system.removeprefix(MAELSTROM)
    is_level = given.get("consistency") not in (None, *Model.guarantees)
    asks_for_level = is_level or given.get("isolation") is not None
    has_transactions = asks_for_level if workload is None else str(workload).startswith("txn-")
    return "postgres:transactions" if system == "postgres" and has_transactions else system


def _system_of(name: str, test: Test) -> SystemFactory:
    if place := _FACTORIES.get(name.partition(":")[0]):
        return _imported(*place)(test)
    with as_input_error(UnknownSystem, UserCodeError, where="--system"):
        adapter = adapter_of(test.system)
    return _imported(*assembly_for(adapter).factory)(test, adapter)


def _imported(module: str, name: str) -> Callable[..., SystemFactory]:
    factory: type[SystemFactory] = getattr(import_module(module), name)
    return factory
