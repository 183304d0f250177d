"""The interface between a run and its system. The run never asks which kind of system it has.

A `SystemFactory` is one kind of system, configured for one test. It opens a `SystemUnderTest`,
whose methods are the phases of the run.
"""

import os
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any, ClassVar, Protocol

from gong.harness.cluster.network.opening import Kind as NetworkKind
from gong.harness.faults.choices import SWARM
from gong.harness.faults.cues import Cues
from gong.harness.faults.fault import Kind, Lacks
from gong.harness.faults.interface import ClientBarrier, Cluster, FaultStats
from gong.harness.faults.plan import Plan
from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.secret_values import Secrets, Variable, secrets_among
from gong.harness.planning.declarations import Declared
from gong.harness.planning.options import PartialOptions, RunOptions, Stage
from gong.harness.planning.recipe import Repertoire
from gong.harness.planning.recipes.servers import FOR_PROTOCOLS
from gong.harness.run.checks.findings import Check, EndedRun
from gong.harness.run.observations import Observed, Progress, Remarks
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Row
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.topology import REPLICAS, Topology
from gong.harness.run.user_tests.definition import Test
from gong.history import History, Recorder, load
from gong.history.history import history_of
lazy from gong.harness.containers.images import Image


@dataclass(frozen=True, slots=True, kw_only=True)
class RunContext:
    """The test and the shared state that a run passes to the system under test."""

    test: Test
    options: RunOptions
    needs: Collection[object]
    """What the faults of the run require of the system and the machine."""
    confined: Mapping[object, Collection[int]] = field(default_factory=dict)
    """The nodes that have to meet a need, if all faults with that need are aimed at roles."""
    directory: RunDirectory
    recorder: Recorder
    random: Random
    remarks: Remarks
    progress: Progress

    @property
    def fault_stats(self) -> FaultStats:
        """The statistics on the faults so far."""
        return self.progress.fault_stats

    def history(self) -> History:
        """Return what has been recorded so far. A pytest test writes its file only when it ends."""
        if self.directory.history.exists():
            return load(self.directory.history)
        events = enumerate([*self.recorder.events], start=1)
        return history_of(events, source=None, format="gong", warnings=(), ranked_by_time=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodePlace:
    """Where a user finds a node. gong knows only the name of a node that it did not start."""

    name: str
    address: str | None = None
    data: str | None = None
    log: str | None = None
    processes: Sequence[int] = ()


class SystemUnderTest(Protocol):
    """A system under test. The runner calls each phase once, in the order listed here."""

    @property
    def cluster(self) -> Cluster:
        """The nodes into which a nemesis injects faults."""

    @property
    def barrier(self) -> ClientBarrier:
        """The barrier with which a nemesis makes clients send their requests at the same time."""

    @property
    def cues(self) -> Cues:
        """What the system asks of the timing of its faults."""

    async def start(self) -> None:
        """Start all servers; raises StartError."""

    def watched(self) -> AbstractAsyncContextManager[None]:
        """Track the leader, if the system has one, for the duration of the block."""

    async def wait_ready(self) -> str | None:
        """Wait until the system accepts requests. Return the reason if it does not."""

    async def load(self) -> None:
        """Run the clients until `stop_loading` is called and their last operations have ended."""

    def stop_loading(self) -> None:
        """Stop the clients from sending new requests."""

    async def wait_serving(self) -> str | None:
        """Wait until the healed system serves requests again. Return the problem if it does not."""

    async def read_finally(self) -> str | None:
        """Read everything that was written. Return the problem if something cannot be read."""

    async def probe_recovery(self) -> None:
        """Note each kind of operation that has worked before, but does not now.

        This may change the data without a record, so no checked operation may follow.
        """

    def end(self) -> None:
        """Collect the facts that are known only at the end of the run."""

    def observed(self) -> Observed:
        """Return the results of the phases, as far as they have come."""

    def halt(self) -> None:
        """For `--fail-fast`, kill the servers, so that no shutdown rewrites their data or logs."""

    def places(self) -> Sequence[NodePlace]:
        """For `--keep`, return where each node is."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReusableSetUp:
    """What the runs of a system can share."""

    stages: Sequence[Stage] = ()
    """The stages whose files are worth saving, with the latest one first."""
    sources: Sequence[Path] = ()
    """Any change in these files and directories makes the saved files out of date."""
    has_only_images: bool = False
    """Whether the containers see no other files of this machine."""


class SystemFactory(ABC):
    """One kind of system, for one run of a test. The constructor may raise InputError."""

    own_options: ClassVar[tuple[str, ...]] = ()
    """The options of gong's own store that this system accepts."""
    checks: Sequence[Check] = ()
    """The checks that apply in addition to those of every run."""
    log_patterns: Sequence[str] = ()
    """The regular expressions for log lines that fail a run."""
    known_doubts: Sequence[str] = ()
    """The undecided findings that the system has by design."""
    operation_timeout_s: float = 5.0
    """The longest time for which a client waits for a response."""
    topology: Topology = REPLICAS
    needs_sandbox: bool = False
    """Whether a run needs namespaces of its own in real time too, as containers do."""
    shares_servers: bool = False
    """Whether the servers or their hosts exist apart from the run, so that no other run may use
    them meanwhile."""
    repertoire: Repertoire = FOR_PROTOCOLS
    """How a search varies the runs."""
    cluster_sizes: Sequence[int] = (3, 3, 5)
    """The numbers of nodes from which a varied run draws one. If there are none, it draws nothing."""
    varied_faults: tuple[str, ...] = (SWARM,)
    """The value of `--faults` for a varied run that was given none."""

    def __init__(self, test: Test) -> None:
        self.test = test
        self.images: Mapping[str, Image] = {}
        """The images of the system's containers, by their names."""
        self.left_out: dict[str, str] = {}
        """The kinds of fault that the applied options exclude, each with the reason."""

    @property
    def recommended(self) -> PartialOptions:
        """The options that the system's adapter recommends."""
        return {}

    def declared(self) -> Declared | None:
        """Return what the adapter lets a search vary, or None if the system has its own load."""
        return None

    @abstractmethod
    def configure(self, given: PartialOptions) -> RunOptions:
        """Validate the options that the user gave, and choose the others. Raises InputError.

        This changes neither the system nor its adapter, so a varied run may try several options.
        """

    def apply(self, options: RunOptions) -> None:
        """Get ready for a run with these complete options, and decide nothing. Raises InputError."""
        del options

    @abstractmethod
    def lacks(
        self, options: RunOptions, wanted: NetworkKind | None, needs: Collection[object]
    ) -> Lacks:
        """Return what the system cannot provide for faults, with the reasons. Raises InputError.

        `wanted` is the network that the user has asked for. An answer that takes time to find is
        only required if it is in `needs`.
        """

    @abstractmethod
    def network(self, needs: Collection[object]) -> NetworkKind:
        """Return the network that suits faults with these needs, of which some concern links."""

    def plan(self, options: RunOptions, kinds: Mapping[str, Kind]) -> Plan | None:
        """Return the plan of faults, or None to let gong generate the usual one."""
        del options, kinds
        return None

    def node_names(self, options: RunOptions) -> Sequence[str]:
        """Return the names of the nodes, which are also those of their data directories."""
        return self.topology.layout(options.nodes).names

    def describe(self, options: RunOptions) -> str:
        """Name the system for the summary of a run."""
        return f"{options.system}, {count_of(options.nodes, 'node')}"

    @abstractmethod
    def header(self, options: RunOptions) -> Mapping[str, Any]:
        """Return the "model", and the other fields that describe the system in the history."""

    @abstractmethod
    def open(self, context: RunContext) -> AbstractAsyncContextManager[SystemUnderTest]:
        """Prepare the system without starting it. Leaving the block ends all its processes."""

    def variables(self) -> Iterable[Variable]:
        """Return what the test passes to its programs, apart from the options and the shell."""
        return ()

    def secrets(self, options: RunOptions) -> Secrets:
        """Return the values that a run must neither store nor print."""
        settings = (each.partition("=")[::2] for each in options.settings)
        variables = [*os.environ.items(), *settings, *self.variables()]
        return Secrets(self._secrets_among(variables, options))

    def _secrets_among(self, variables: Iterable[Variable], options: RunOptions) -> list[str]:
        """A part of the name of a node or a fault is no secret, because gong has to find those again."""
        names = " ".join((*self.node_names(options), *options.faults))
        return [each for each in secrets_among(variables) if each not in names]

    def reusable_set_up(self) -> ReusableSetUp:
        """Return which files of its start the system can take over from an earlier run."""
        return ReusableSetUp()

    def init_data_commands(self, options: RunOptions) -> Mapping[tuple[str, ...], float]:
        """Return the commands that create the nodes' first files, each with its time limit."""
        del options
        return {}

    def fill_caches(self) -> None:  # noqa: B027 - most systems have none
        """Do what later runs need not repeat. This is never in virtual time. Raises InputError."""

    def observed(self) -> object:
        """Return what `checks` and `complete` need to know about the run, as JSON values."""
        return None

    def evidence(self, run: EndedRun) -> Iterable[Row]:
        """Return what has become of the checks that only this kind of system has."""
        del run
        return ()

    def complete(self, run: EndedRun, result: RunResult) -> RunResult:
        """Add the system's own figures to the result."""
        del run
        return result

    def write_files(self, run: EndedRun, result: RunResult) -> None:
        """Add the system's own files to the directory of a run that has been judged."""
        del run, result
