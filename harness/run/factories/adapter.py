"""An adapter as the system of a run: the options and the faults that it allows, and its cluster."""

from collections.abc import AsyncIterator, Collection, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from random import Random, SystemRandom
from typing import Any, ClassVar, Final

import trio

from gong.findings import IF_FAILED, Finding, Level
from gong.harness.cluster.connections import watching_connections
from gong.harness.cluster.hooks import NO_NETWORK, missing_hooks
from gong.harness.cluster.hosts.network import open_hosts
from gong.harness.cluster.hosts.shell import HostError
from gong.harness.cluster.hosts.transport import find_transport, parse_hosts
from gong.harness.cluster.in_image import image_of
from gong.harness.cluster.initial_data import Command, init_command_of
from gong.harness.cluster.interface import System
from gong.harness.cluster.network.interface import Ability, Network, WithMessages
from gong.harness.cluster.network.opening import Kind, open_network
from gong.harness.cluster.nodes import SystemCluster, open_system
from gong.harness.cluster.sole_writer import SoleWriter
from gong.harness.errors import InputError, StartError, as_input_error
from gong.harness.faults.choices import SWARM
from gong.harness.faults.fault import Lacks, Need
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.traits import why_not
from gong.harness.formatting.secret_values import Secrets
from gong.harness.planning.declarations import Declared, declared_by
from gong.harness.planning.faults import (
    NO_CALLS,
    NO_MESSAGES,
    best_network,
    lacks_of_network,
    registry_for,
)
from gong.harness.planning.options import PartialOptions, RunOptions, partial_options, validate
from gong.harness.planning.recipes.servers import FOR_DATABASES
from gong.harness.run.checks.findings import EndedRun, findings, hints
from gong.harness.run.checks.first_loss import long_value_hints
from gong.harness.run.checks.leftovers import leftover_hint
from gong.harness.run.factories.configuration import (
    checked_as,
    complete_options,
    configure_adapter,
    fault_names,
)
from gong.harness.run.factories.host_requirements import count_nodes, lacks_of_hosts
from gong.harness.run.observations import Remarks
from gong.harness.run.phases.adapter import AdapterRun
from gong.harness.run.phases.adapter_clients import concurrency_of
from gong.harness.run.system_under_test import RunContext, SystemFactory, SystemUnderTest
from gong.harness.run.topology import REPLICAS, Topology
from gong.harness.run.user_tests.definition import Test
from gong.harness.streams import stream
from gong.harness.user_code import is_users
from gong.harness.virtual.supervisor import why_no_sandbox

_NOT_IN_MAELSTROM: Final = frozenset({Need.KILL, Need.DISK, Need.CLOCK, Ability.DUPLICATE})
"""Correct Maelstrom nodes need not survive faults with these needs."""
_NO_LEADS: Final = "the adapter does not implement `leads`, so the leader is unknown"


def _hints(run: EndedRun, value_bytes_max: int = System.value_bytes_max) -> Iterator[Finding]:
    """Point out if the test may have caused a failure, by data from before the run or long values."""
    # gong's disks begin empty, so unknown data on them is more likely to be damaged than old.
    if run.is_violated and not run.observed.faults.had(Need.DISK):
        yield from hints([leftover_hint(run.history.operations)], IF_FAILED)
    if run.options.write_once_keys and (run.is_violated or _has_server_failed(run)):
        texts = long_value_hints(
            run.history, has_server_failed=_has_server_failed(run), value_bytes_max=value_bytes_max
        )
        yield from findings(Level.NOTE, texts, IF_FAILED)


def _has_server_failed(run: EndedRun) -> bool:
    return bool(run.observed.healing.stuck or run.observed.ends.unexpected_ends)


def _require_containers(adapter: System, given: PartialOptions) -> None:
    if not adapter.implements("command"):
        raise InputError("an adapter with an image needs a `command`")
    if given.get("hosts"):
        raise InputError("--hosts: an adapter with an image runs on this machine")
    if problem := why_no_sandbox():
        raise InputError(f"containers need namespaces of their own, but {problem}")


class Adapted(SystemFactory):
    """The system of a test that has an adapter."""

    watches_hosts: ClassVar[bool] = True
    """Whether gong tries the hosts before the run, and ends the run if one is lost, or if a
    service connects to a server outside the test."""

    def __init__(self, test: Test, adapter: System, topology: Topology = REPLICAS) -> None:
        super().__init__(test)
        self.adapter = adapter
        self._secrets = Secrets()
        self.checks = (partial(_hints, value_bytes_max=self.adapter.value_bytes_max),)
        self.topology = topology
        self.operation_timeout_s = self.adapter.operation_timeout_s
        self.cluster_sizes = self.adapter.cluster_sizes
        if image := image_of(adapter):
            self.images = image.find(adapter.versions)
            self.needs_sandbox = True
        if isinstance(self.adapter, WithMessages):
            excluded = [name for name, kind in KINDS.items() if _NOT_IN_MAELSTROM & {*kind.needs}]
            self.varied_faults = (SWARM, *(f"-{name}" for name in excluded))
        else:
            self.repertoire = FOR_DATABASES
            self.varied_faults = (SWARM, *fault_names(adapter.varied_faults))

    def configure(self, given: PartialOptions) -> RunOptions:
        """Use the adapter's recommendations, and as many nodes as there are hosts."""
        adapter = self.adapter
        recommended = PartialOptions(nodes=adapter.nodes) | self.recommended
        if image_of(adapter):
            _require_containers(adapter, given)
        if given.get("hosts") not in (None, ()):
            if "network" in given:
                raise InputError("--network: with --hosts, the nodes use the network between them")
            with as_input_error(InputError, where="--hosts"):
                hosts = parse_hosts(given["hosts"])
                recommended["nodes"] = count_nodes(adapter, len(hosts), given.get("nodes"))
                find_transport(given.get("transport"))
            given = given | {"hosts": tuple(map(str, hosts))}
        elif missing := adapter.missing():
            raise InputError(missing)
        return complete_options(self.test, given, recommended, adapter)

    def apply(self, options: RunOptions) -> None:
        """Give the adapter its settings and its isolation level."""
        configure_adapter(self.adapter, options)
        self.log_patterns = self.adapter.log_patterns
        self.known_doubts = self.adapter.known_doubts
        has_own_code = options.test or options.workload_file or options.fault_files
        is_included = type(self.adapter).__module__.startswith("gong.")
        if is_included and options.virtual_time and not has_own_code:
            self.adapter._gong_expect_no_other_clients()  # noqa: SLF001 - users own the public names
        self.shares_servers = bool(options.hosts) or not self.adapter.implements("command")

    @property
    def recommended(self) -> PartialOptions:
        """The adapter's recommendations, and what it declares about the system."""
        promise = PartialOptions(
            progress_within_s=self.adapter.progress_within_s,
            trust_stamps=self.adapter.trust_stamps,
            effect_within_s=self.adapter.effect_within_s,
        )
        validate(promise)
        return promise | partial_options(self.adapter.recommended)

    def init_data_commands(self, options: RunOptions) -> Mapping[Command, float]:
        """Ask the adapter for the command of each node."""
        try:
            commands = [init_command_of(self.adapter, n) for n in range(1, options.nodes + 1)]
        except StartError:  # the run meets the same error, and reports it
            return {}
        return dict.fromkeys(filter(None, commands), self.adapter.start_timeout_s)

    def declared(self) -> Declared | None:
        """Return what the adapter lets a search vary. Maelstrom nodes get Maelstrom's faults."""
        return None if isinstance(self.adapter, WithMessages) else declared_by(self.adapter)

    def lacks(self, options: RunOptions, wanted: Kind | None, needs: Collection[object]) -> Lacks:
        """Return what the adapter does not implement, and what its network or hosts cannot do."""
        adapter = self.adapter
        lacks: dict[Need | Ability, str] = {}
        if len(adapter.versions) != 2 or len(set(adapter.versions)) != 2:
            lacks[Need.VERSIONS] = "the adapter must name an old and a new version in `versions`"
        if not (adapter.implements("remove_node") and adapter.implements("add_node")):
            lacks[Need.MEMBERSHIP] = "the adapter must implement `remove_node` and `add_node`"
        if not (adapter.implements("leads") or self._faults_on_guessed_leader(options)):
            lacks[Need.LEADER] = _NO_LEADS
        if adapter.implements("streams"):
            lacks[Need.CHILDREN] = f"the nodes of {options.system} are killed as a whole; use kill"
            lacks[Need.TERMINATE] = f"the nodes of {options.system} can only be killed; use kill"
        if options.hosts and not (needs or self.watches_hosts):
            return lacks
        if options.hosts:
            with as_input_error(InputError, where="--hosts"):
                hosts, transport = parse_hosts(options.hosts), find_transport(options.transport)
                return lacks | dict(
                    lacks_of_hosts(hosts, transport, wants_cuts=Ability.CUT in needs)
                )
        lacks |= self._lacks_here(options, wanted)
        if self.needs_sandbox and not options.virtual_time:
            lacks[Need.CLOCK] = "gong can set the clocks of containers only in virtual time"
        return lacks if isinstance(adapter, WithMessages) else lacks | {Need.MESSAGES: NO_MESSAGES}

    def _faults_on_guessed_leader(self, options: RunOptions) -> list[str]:
        """Return the named faults that need a leader, if the user's adapter has no `leads`."""
        if self.adapter.implements("leads") or not is_users(type(self.adapter)):
            return []
        kinds = registry_for(options, self.test.own_faults, self.topology)
        named = [name for name in options.named_faults if name in kinds]
        return [name for name in named if why_not(kinds[name], {Need.LEADER: _NO_LEADS})]

    def _lacks_here(self, options: RunOptions, wanted: Kind | None) -> Lacks:
        adapter = self.adapter
        if not adapter.implements("command"):
            if wanted:
                raise InputError(f"--network: {NO_NETWORK}")
            hooks = {Need.KILL: "kill", Need.PAUSE: "pause", Ability.CUT: "partition"}
            no_hook = "the adapter has no `command`, and there is no hook for this fault"
            reasons = {
                need: missing_hooks(adapter, hooks[need]) if need in hooks else no_hook
                for need in (*Need, *Ability)
                if need is not Need.LEADER
            }
            return {need: reason for need, reason in reasons.items() if reason}
        if not adapter.abilities:
            return lacks_of_network(options, wanted)
        if wanted:
            raise InputError(f"--network: {options.system} has a network of its own")
        absent = [ability for ability in Ability if ability not in adapter.abilities]
        return {each: f"the adapter's network cannot {each.value}" for each in absent} | {
            Need.CALLS: NO_CALLS
        }

    def network(self, needs: Collection[object]) -> Kind:
        """Prefer namespaces, in which the nodes need not use gong's addresses for their peers."""
        if self.adapter.abilities or not self.adapter.implements("command"):
            return "direct"
        return best_network()

    def header(self, options: RunOptions) -> Mapping[str, Any]:
        """Return the model, the declared reads, and the numbers of nodes and clients."""
        workload = self.test.own_workload
        header: dict[str, Any] = {
            "model": checked_as(workload or options.workload),
            "nodes": options.nodes,
            "concurrency": concurrency_of(options),
        }
        if workload is not None and workload.reads is not None:
            header["reads"] = list(workload.reads)
        return header

    @asynccontextmanager
    async def open(self, context: RunContext) -> AsyncIterator[SystemUnderTest]:
        """Create the cluster in the run directory."""
        options = context.options
        async with (
            self._open_network(context) as network,
            open_system(
                self.adapter,
                directory=context.directory.path,
                nodes=options.nodes,
                names=self.node_names(options),
                images=self.images,
                # Ports are not generated from the seed, because runs with one seed must not share
                # them. In a private network they are always the same, as migrated data needs.
                random=Random(0) if options.virtual_time else SystemRandom(),
                network=network,
            ) as cluster,
            self._refusing_outside_connections(cluster, context.remarks),
        ):
            cluster.on_environment = lambda given: self._secrets.add(
                self._secrets_among(given.items(), options)
            )
            if faults := self._faults_on_guessed_leader(options):
                names = [node.name for node in cluster.places]
                cluster.sole_writer = SoleWriter(names, faults=faults)
            yield self._running(cluster, context)

    def secrets(self, options: RunOptions) -> Secrets:
        """Always return the same object, which gets those of `environment` as the servers start."""
        self._secrets.add(super().secrets(options).values)
        return self._secrets

    def _open_network(self, context: RunContext) -> AbstractAsyncContextManager[Network]:
        """Return the network between the hosts, or the adapter's own, or one of gong's."""
        options = context.options
        random = stream(options.seed, "network")
        if options.hosts:
            return self._on_hosts(context)
        own = self.adapter.network(options.nodes, random)
        return own or open_network(options.network, nodes=options.nodes, random=random)

    @asynccontextmanager
    async def _refusing_outside_connections(
        self, cluster: SystemCluster, remarks: Remarks
    ) -> AsyncIterator[None]:
        """Make the run undecided if a node connects to a server outside the test."""
        running = trio.CancelScope()
        first_refusal: str | None = None

        def note_refusal(node: int | None, problem: str) -> None:
            nonlocal first_refusal
            first_refusal = first_refusal or problem
            if self.watches_hosts:
                running.cancel()
                if node is not None and cluster.is_up(node):
                    cluster.kill(node)  # a crash at the refusal would count against it

        try:
            async with watching_connections(cluster, remarks.findings, note_refusal):
                with running:
                    yield
        except Exception as error:  # a test that drives the system by hand has met the refusal
            if first_refusal:
                error.add_note(first_refusal)
            raise
        finally:
            # Even an interrupted run must report a fault that it could not undo.
            refusals = [first_refusal] if first_refusal else []
            remarks.add_problems([*refusals, *cluster.hook_errors])

    def _running(self, cluster: SystemCluster, context: RunContext) -> SystemUnderTest:
        return AdapterRun(cluster, context, self.topology)

    @asynccontextmanager
    async def _on_hosts(self, context: RunContext) -> AsyncIterator[Network]:
        """Connect to the hosts. If one is lost, cancel the block and make the run undecided."""
        hosts = parse_hosts(context.options.hosts)
        transport = context.options.transport
        wants_cuts = Ability.CUT in context.needs
        network = None
        try:
            async with (
                open_hosts(hosts, find_transport(transport), wants_cuts=wants_cuts) as network,
                trio.open_nursery() as watching,
            ):

                async def end_run_on_trouble() -> None:
                    await network.troubled.wait()
                    watching.cancel_scope.cancel()

                if self.watches_hosts:
                    if wants_cuts and network.why_no_cuts:
                        raise HostError(network.why_no_cuts)
                    watching.start_soon(end_run_on_trouble)
                yield network
                watching.cancel_scope.cancel()
        finally:
            if network is not None:
                context.remarks.add_problems(network.problems)
