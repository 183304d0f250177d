"""A stack as the system of a run: its default options, its network and the faults that it allows."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from gong.findings import Finding, Kind as FindingKind, Level
from gong.harness.applications.recipes import FOR_STACKS
from gong.harness.applications.run.application import Application
from gong.harness.applications.run.checks import check_refusals, check_roles, check_services
from gong.harness.applications.run.phases import StackRun
from gong.harness.applications.stack.given_values import variables_of
from gong.harness.applications.stack.stack import Stack
from gong.harness.cluster.network.opening import Kind
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.containers.images import are_chosen
from gong.harness.errors import InputError, StartError, as_input_error
from gong.harness.faults.fault import Lacks, Need
from gong.harness.formatting.secret_values import Variable
from gong.harness.planning.faults import OF_PACKETS
from gong.harness.planning.options import PartialOptions, RunOptions, Stage
from gong.harness.run.checks.calls import check_calls
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.factories.adapter import Adapted
from gong.harness.run.result import RunResult
from gong.harness.run.system_under_test import ReusableSetUp, RunContext, SystemUnderTest
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.references import PYTEST, UNNAMED
from gong.harness.virtual import supervisor
from gong.harness.workloads.effects import Effects

_REFUSED: Final = {
    "hosts": "--hosts: a stack runs on this machine",
    "progress_within_s": "--progress-within: a stack has no majority; use --max-unavailable",
}
_NOT_IN_STACKS: Final[Lacks] = {
    Need.LEADER: "a stack has no leader; aim at a role, as in kill:ROLE",
    Need.MEMBERSHIP: "the nodes of a stack are fixed",
    Need.VERSIONS: "a stack has only one version",
}
_NOT_WITH_CONTAINERS_IN_REAL_TIME: Final[Lacks] = {
    each: f"the links between containers cannot {each.value}" for each in OF_PACKETS
}


class Stacked(Adapted):
    """The system of a test that has a `gong.Stack`."""

    def __init__(self, test: Test, adapter: Stack) -> None:
        read_again = adapter._gong_read_again  # noqa: SLF001 - subclasses own all other names
        if read_again and not are_chosen(adapter.images):  # it was defined before the replay began
            adapter = read_again()
        super().__init__(test, adapter, Application(adapter))
        self.stack = adapter
        self.images = adapter.images
        self.needs_sandbox = adapter.has_containers
        self.repertoire = FOR_STACKS
        self.checks = (
            check_refusals,
            _check_stand_ins,
            check_services,
            check_roles,
            check_calls,
            _remark_on_disks,
            _remark_on_real_time,
            self._remark_on_images,
        )

    def configure(self, given: PartialOptions) -> RunOptions:
        """Refuse the options of replicated systems, and choose virtual time if the stack needs it."""
        for name, problem in _REFUSED.items():
            if given.get(name):
                raise InputError(problem)
        if given.get("nodes", self.adapter.nodes) != self.adapter.nodes:
            raise InputError("--nodes: the `count` of each service decides the size of a stack")
        # Only the user knows whether the services keep all that their set-up has done on disk.
        given = PartialOptions(start_from="migrations") | given
        if self.needs_sandbox:
            if problem := supervisor.why_no_sandbox():
                raise InputError(f"containers need namespaces of their own, but {problem}")
            return super().configure(PartialOptions(virtual_time=not supervisor.why_not()) | given)
        problem = self.stack.why_not_in_real_time()
        if problem and not given.get("virtual_time", True):
            raise InputError(problem)
        return super().configure(given | {"virtual_time": True} if problem else given)

    def _running(self, cluster: SystemCluster, context: RunContext) -> SystemUnderTest:
        return StackRun(cluster, context, self.topology)

    def _remark_on_images(self, _run: EndedRun) -> Iterator[Finding]:
        deployment = self.stack.deployment
        if deployment.roles and (differences := deployment.substitutions()):
            yield Finding(Level.NOTE, differences)

    def complete(self, run: EndedRun, result: RunResult) -> RunResult:
        """Add the differences from the Compose file."""
        differences = self.stack.deployment.differences()
        return replace(super().complete(run, result), differences=differences)

    def lacks(self, options: RunOptions, wanted: Kind | None, needs: Collection[object]) -> Lacks:
        """Return what a stack does not have, and what its network cannot do."""
        if self.needs_sandbox and not options.virtual_time:
            if wanted == "namespaces":
                raise InputError("--network namespaces: containers have a network of their own")
            lacks = super().lacks(options, wanted or "proxies", needs)
            return {**lacks, **_NOT_IN_STACKS, **_NOT_WITH_CONTAINERS_IN_REAL_TIME}
        network = wanted or (None if options.virtual_time else self.network(needs))
        return {**super().lacks(options, network, needs), **_NOT_IN_STACKS}

    def network(self, needs: Collection[object]) -> Kind:
        """Prefer proxies, because each service gets its addresses from gong."""
        has_packet_faults = any(each in needs for each in OF_PACKETS)
        return "namespaces" if has_packet_faults and not self.needs_sandbox else "proxies"

    def variables(self) -> Iterable[Variable]:
        """Return the variables, the commands and the accounts of all roles."""
        return variables_of(self.stack)

    def reusable_set_up(self) -> ReusableSetUp:
        """Return the stages that the stack allows, and the files on which they may depend."""
        stack = self.stack
        stages: dict[Stage, bool] = {
            "set-up": stack._reuses_set_up,  # noqa: SLF001 - subclasses own the public names
            "migrations": stack._reuses_dependencies,  # noqa: SLF001
        }
        return ReusableSetUp(
            stages=[stage for stage, is_reused in stages.items() if is_reused],
            sources=stack.migration_sources(),
            has_only_images=stack.deployment.has_only_images,
        )

    def fill_caches(self) -> None:
        """Let the dependencies prepare their data."""
        with as_input_error(StartError, where="cannot set up a dependency"):
            self.stack.fill_caches()

    def describe(self, options: RunOptions) -> str:
        """Name the file of the test, if it has one, and the roles."""
        roles = ", ".join(
            role if len(nodes) == 1 else f"{role} ({len(nodes)})"
            for role, nodes in self.topology.layout(options.nodes).roles.items()
        )
        if options.test in {None, UNNAMED, PYTEST}:
            return roles
        return f"{Path(str(options.test)).name.removesuffix(':test')}: {roles}"

    def header(self, options: RunOptions) -> Mapping[str, Any]:
        """Add the names of each role's nodes, and those of the dependencies."""
        layout = self.topology.layout(options.nodes)
        roles = {role: [layout.names[n - 1] for n in nodes] for role, nodes in layout.roles.items()}
        return {
            **super().header(options),
            "roles": roles,
            "dependencies": sorted(layout.dependencies),
        }


def _check_stand_ins(run: EndedRun) -> Iterator[Finding]:
    """Report the calls in which a stand-in found no ID, because their effects look like lost ones."""
    workload = run.test.own_workload
    invariants = workload.invariants if workload else ()
    counted = {each.effects for each in invariants if isinstance(each, Effects)}
    for role, missed in run.observed.ends.missed_ids.items():
        if missed.is_all and role.replace("-", "_") in counted:
            text = f"the test has a mistake: {missed.text}"
            yield Finding(Level.MEANINGLESS, text, kind=FindingKind.MISTAKE, subject=role)
        else:
            yield Finding(Level.NOTE, missed.text, ["failed", "undecided"], kind=FindingKind.HINT)


def _remark_on_real_time(run: EndedRun) -> Iterator[Finding]:
    """Say what a search leaves untested in real time."""
    if run.options.vary and run.options.mixes_faults and not run.options.virtual_time:
        note = "Half-open connections were not tested, because they need virtual time."
        yield Finding(Level.NOTE, note, outcomes=["passed"], kind=FindingKind.COVERAGE)


def _remark_on_disks(run: EndedRun) -> Iterator[Finding]:
    """Say what `all` leaves untested in a stack."""
    if run.options.mixes_faults and not run.observed.faults.had(Need.DISK):
        note = "Disk faults were not tested. To inject one, name it, as in power-cut:ROLE."
        yield Finding(Level.NOTE, note, outcomes=["passed"], kind=FindingKind.COVERAGE)
