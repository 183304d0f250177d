"""Turn a job into a run that can start: `Job` → `decide` → `RunSpec` → `bind` → `PreparedRun`.

Only `decide` draws options, fills in defaults and plans faults. `bind` decides nothing, so the
process under the supervisor calls it without `decide`. Both need the system, which
`gong.harness.loading` creates from the user's code.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from gong.harness.errors import InputError
from gong.harness.faults.fault import Kind
from gong.harness.faults.plan import Plan
from gong.harness.faults.selection import with_needs_of
from gong.harness.faults.strategies.old_plans import upgraded
from gong.harness.formatting.secret_values import Secrets
from gong.harness.planning.faults import registry_for, select_faults
from gong.harness.planning.options import OWN_OPTIONS, PartialOptions, RunOptions
from gong.harness.planning.variation import varied
from gong.harness.run.factories.images import with_image_ids
from gong.harness.run.facts import why_facts_are_unused
from gong.harness.run.job import Allowance, Job, RunSpec
from gong.harness.run.stored.changes import Changes
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.definition import Test
from gong.harness.virtual.supervisor import why_not as why_no_virtual_time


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
