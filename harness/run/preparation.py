"""Turn a job into a run that can start: `Job` → `decide` → `RunSpec` → `bind` → `PreparedRun`.

Only `decide` draws options, fills in defaults and plans faults. `bind` decides nothing, so the
process under the supervisor calls it without `decide`. Both need the system, which `load_system`
creates from the user's code.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from msgspec import structs

from gong.checker import GuaranteeModel
from gong.checker.models.built_in import is_built_in
from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import CLIENTS_ROLE
from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.fault import Kind
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.plan import ACTIONS, Plan
from gong.harness.faults.selection import with_needs_of
from gong.harness.faults.strategies.old_plans import upgraded
from gong.harness.formatting.secret_values import Secrets
from gong.harness.planning.faults import registry_for, select_faults
from gong.harness.planning.options import OWN_OPTIONS, PartialOptions, RunOptions, partial_options
from gong.harness.planning.variation import varied
from gong.harness.run.checks.invariants import name_of
from gong.harness.run.declarations import Vocabulary
from gong.harness.run.factories.configuration import fault_names
from gong.harness.run.factories.from_options import load_system, load_test
from gong.harness.run.factories.images import with_image_ids
from gong.harness.run.facts import why_facts_are_unused
from gong.harness.run.job import Allowance, Job, RunSpec
from gong.harness.run.stored import secret_settings
from gong.harness.run.stored.changes import CHANGES, Changes, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.replay import replayed_options, replayed_plan
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.user_code import blaming_methods
from gong.harness.virtual.supervisor import why_not as why_no_virtual_time
from gong.harness.workloads.custom import model_of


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
    allowance: Allowance = field(default_factory=Allowance)

    @property
    def busy_limit_s(self) -> float:
        """For how long one thread may keep the run from going on."""
        return self.options.busy_limit_s or self.allowance.busy_s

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
    options = with_image_ids(system.configure(varied(given, system, job.experience)), system)
    system.apply(options)  # the faults that a system supports may depend on its options
    _refuse_unused_facts(given, system, options)
    if options.virtual_time:
        _refuse_virtual_time(system)
    elif options.start_time:
        raise InputError(
            "--start-time: gong sets the clock only in virtual time; pass --virtual-time"
        )
    faults = select_faults(
        options,
        system,
        network=given.get("network"),
        plan=job.plan,
        custom=system.test.own_faults,
        schedule=system.repertoire.schedule_of(options),
    )
    return RunSpec(
        options=faults.options,
        plan=faults.plan,
        kinds=tuple(faults.kinds),
        faults_skipped=faults.skipped if job.lists_skipped_faults else {},
    )


def bind(spec: RunSpec, system: SystemFactory) -> PreparedRun:
    """Find the kinds of fault by their names. Raises InputError.

    The caller or `decide` has already passed the options to the system's `apply`.
    """
    options = spec.options
    registry = registry_for(options, system.test.own_faults, system.topology)
    plan = upgraded(spec.plan, registry)
    registry = with_needs_of(plan, registry, options.nodes)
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
    with _naming_the_place_of(test), blaming_methods(System, "adapter", InputError):
        system, given = load_system(job.options, test, factory)
        run = bind(decide(job, system, given), system)
        if job.plan is None:  # a stored run must replay, whatever an earlier version has accepted
            _refuse_misspelt_failures(run)
    return replace(run, changes=job.changes, allowance=job.allowance)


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
        as_new_run = replace(job, replay=None, options=options, plan=plan, changes=None)
        prepared = prepare_job(as_new_run, test)
    if "known_failure" in job.options:
        _refuse_misspelt_failures(prepared)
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
        problem = f"{why.problem} (the test is defined in {test.place})"
        raise InputError(problem, where=why.where) from why


def as_replay(prepared: PreparedRun, run: Path, given: Mapping[str, Any]) -> PreparedRun:
    """Mark a run as the replay of a stored one. In virtual time, it may be an exact repetition."""
    prepared = replace(prepared, original=run.resolve())
    if not prepared.options.virtual_time:
        return prepared
    directory = RunDirectory(run.resolve())  # `latest` is about to name the new run
    stored = directory.read_options()
    settings = secret_settings.restored(stored.settings, prepared.options.settings)
    stored = replace(stored, settings=settings)
    prepared = replace(prepared, replayed=directory.path, is_repetition=False, changes=None)
    if not (directory.virtual_inputs.exists() and _keeps_options(stored, prepared.options, given)):
        return prepared
    changes = read_changes(directory.path) if (directory.path / CHANGES).exists() else None
    if directory.has_edited_plan():  # the edited plan replaces the faults that shrinking has kept
        return replace(prepared, changes=changes and structs.replace(changes, faults=None))
    options = replace(stored, out=prepared.options.out)
    return replace(prepared, options=options, is_repetition=True, changes=changes)


def _keeps_options(stored: RunOptions, options: RunOptions, given: Mapping[str, Any]) -> bool:
    """Return whether the options that a replay was given leave those of its run as they were."""
    compared = given.keys() - {"out", "test", "faults", "images"}
    return (
        all(getattr(options, name) == getattr(stored, name) for name in compared)
        and fault_names(given.get("faults", stored.faults)) == fault_names(stored.faults)
        and options.test == stored.test
        and options.image_ids == stored.image_ids
    )


def _refuse_misspelt_failures(run: PreparedRun) -> None:
    options, workload = run.options, run.test.own_workload
    if not options.known_failures:
        return
    model = model_of(workload) if workload else None
    layout = run.system.topology.layout(options.nodes)
    kinds = [*KINDS, *registry_for(options, run.test.own_faults, run.system.topology)]
    vocabulary = Vocabulary(
        faults=[*kinds, *(re.split("[:@]", each)[0] for each in kinds), *ACTIONS],
        places=[*layout.roles, *layout.names, *run.system.node_names(options), CLIENTS_ROLE],
        invariants=[*map(name_of, workload.invariants)] if workload else (),
        has_own_anomalies=isinstance(model, GuaranteeModel) and not is_built_in(model),
        is_open=options.test == PYTEST,
    )
    vocabulary.refuse_misspelt(options.known_failures)


def _refuse_unused_facts(given: PartialOptions, system: SystemFactory, options: RunOptions) -> None:
    """An adapter's own declaration, or a workload that a search has drawn, gets a note instead."""
    is_given = given.get("trust_stamps") or given.get("effect_within_s")
    is_drawn = options.vary and "workload" not in given
    if is_given and not is_drawn and (why := why_facts_are_unused(system, options)):
        raise InputError(why)


def _refuse_virtual_time(system: SystemFactory) -> None:
    if system.shares_servers:
        problem = "gong must start the servers itself, on this machine"
    else:
        problem = why_no_virtual_time()
    if problem:
        raise InputError(problem, where="--virtual-time")


def _refuse_misplaced(given: PartialOptions, system: SystemFactory) -> None:
    """Raise InputError for an option that would have no effect on this system."""
    for name in OWN_OPTIONS:
        if name in given and name not in system.own_options:
            raise InputError(f"--{name} is for gong's own replicas, not for {given['system']}")
    if given.get("commands") and given.get("workload") != "templates":
        raise InputError("--command is for the test templates of a Compose file")
    if given.get("transport") is not None and given.get("hosts") in (None, ()):
        raise InputError("--transport: name the machines with --hosts")
