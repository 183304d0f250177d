"""What planning has to know about the system under test. `SystemFactory` implements and documents it."""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from gong.harness.cluster.network.opening import Kind as NetworkKind
from gong.harness.cluster.roles import Layout
from gong.harness.faults.fault import Kind, Lacks
from gong.harness.faults.plan import Plan
from gong.harness.planning.declarations import Declared
from gong.harness.planning.episodes.plans import Settings
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.workloads import Workload


class PlannedTopology(Protocol):
    """How the nodes relate to each other."""

    is_resizable: bool

    def layout(self, nodes: int) -> Layout:
        """Return the roles and the names of the nodes."""

    def kinds(self, kinds: dict[str, Kind], options: RunOptions) -> dict[str, Kind]:
        """Return the kinds of fault as they apply to these nodes."""

    def plan(self, names: Sequence[str], settings: Settings, kinds: Mapping[str, Kind]) -> Plan:
        """Return the usual plan for these kinds of fault."""


class PlannedTest(Protocol):
    """The parts of a test that its user has written."""

    @property
    def own_faults(self) -> Sequence[Kind]:
        """The user's own kinds of fault."""

    @property
    def own_workload(self) -> Workload | None:
        """The user's own workload, if the test has one."""


class PlannedSystem(Protocol):
    """A system for which a run is planned."""

    cluster_sizes: Sequence[int]
    varied_faults: tuple[str, ...]
    operation_timeout_s: float
    left_out: dict[str, str]

    @property
    def test(self) -> PlannedTest:
        """The test of the system."""

    @property
    def topology(self) -> PlannedTopology:
        """How its nodes relate to each other."""

    @property
    def recommended(self) -> PartialOptions:
        """The options that its adapter recommends."""

    def declared(self) -> Declared | None:
        """Return what the adapter lets a search vary, or None if the system has its own load."""

    def configure(self, given: PartialOptions) -> RunOptions:
        """Validate and complete the options."""

    def lacks(
        self, options: RunOptions, wanted: NetworkKind | None, needs: Collection[object]
    ) -> Lacks:
        """Return what the system cannot provide for faults, with the reasons."""

    def network(self, needs: Collection[object]) -> NetworkKind:
        """Return the network that suits faults with these needs."""

    def plan(self, options: RunOptions, kinds: Mapping[str, Kind]) -> Plan | None:
        """Return the system's own plan of faults, if it has one."""
