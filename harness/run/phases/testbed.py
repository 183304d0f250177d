"""Set up a system on the disks and clocks that its faults need, for `gong run` and for pytest."""

from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from gong.harness.cluster.assertions import collecting_assertions
from gong.harness.cluster.calling import logging_asyncio_to
from gong.harness.cluster.calls.journal import CLIENT, Journal
from gong.harness.cluster.calls.tracking import Calls
from gong.harness.cluster.clocks.offsets import Clock, open_clocks, why_clock_faults_are_unavailable
from gong.harness.cluster.disk.mount import Disk, open_disks
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.roles import Layout
from gong.harness.faults.fault import Need
from gong.harness.files.log_times import log_sizes
from gong.harness.formatting.secret_values import Secrets
from gong.harness.run.system_under_test import RunContext, SystemFactory, SystemUnderTest


@dataclass(frozen=True, slots=True)
class Testbed:
    """A system, and the disks and clocks that gong controls for its nodes."""

    tested: SystemUnderTest
    disks: Mapping[int, Disk]
    clocks: Mapping[int, Clock]
    calls: Calls | None = None
    store_calls: Callable[[], None] = lambda: None
    """Writes the journal of the calls so far, if the run keeps one."""
    final_log_sizes: dict[str, int] = field(default_factory=dict)
    """The size of each log when gong began to stop the system."""

    async def start(self) -> str | None:
        """Start the nodes, or raise StartError. Return the reason if their clocks cannot be set."""
        cluster = self.tested.cluster
        for node, clock in self.clocks.items():
            cluster.use_clock(node, clock)
        if isinstance(cluster, SystemCluster):
            cluster.disks = self.disks
        await self.tested.start()
        processes = (pid for node in self.clocks for pid in cluster.processes(node))
        return why_clock_faults_are_unavailable(processes) or None

    async def sync_disks(self) -> None:
        """Make everything durable, as if the system had been installed long ago."""
        if self.calls is not None:
            self.calls.forget()
        for disk in self.disks.values():
            await disk.sync()
            await disk.note_installed()


@asynccontextmanager
async def open_testbed(system: SystemFactory, context: RunContext) -> AsyncIterator[Testbed]:
    """Prepare the system without starting it. Leaving the block ends all its processes."""
    options, run = context.options, context.directory.path.absolute()
    nodes = range(1, options.nodes + 1)
    with_clock = context.confined.get(Need.CLOCK, nodes if Need.CLOCK in context.needs else ())
    if options.virtual_time and (system.topology.advances_clocks or Need.REQUESTS in context.needs):
        with_clock = nodes  # the wait for a stack's work advances them, and a drill stalls threads
    with_disk = system.node_names(options) if Need.DISK in context.needs else ()
    places = {node: run / "data" / name for node, name in enumerate(with_disk, start=1)}
    places = {node: places[node] for node in context.confined.get(Need.DISK, places)}
    with logging_asyncio_to(run / "load.log"), open_clocks(run / "clocks", [*with_clock]) as clocks:
        model, remarks = options.disk_model, context.remarks
        async with (
            collecting_assertions(run),
            open_disks(places, run / "disks.log", model, remarks.findings) as disks,
            system.open(context) as tested,
        ):
            layout = system.topology.layout(options.nodes)
            is_recorded = bool(layout.calls) and isinstance(tested.cluster.network, Proxies)
            is_followed = is_recorded or Need.CALLS in context.needs
            calls = _follow_calls(tested, layout, system.secrets(options)) if is_followed else None
            if calls and is_recorded:
                calls.journal = Journal(calls.secrets)

            def store_calls() -> None:
                if calls and calls.journal:
                    calls.catch_up()
                    calls.journal.write(run, (CLIENT, *layout.names))

            testbed = Testbed(tested, disks, clocks, calls, store_calls)
            try:
                yield testbed
            finally:
                testbed.final_log_sizes.update(log_sizes(run / "logs"))
                store_calls()


def _follow_calls(tested: SystemUnderTest, layout: Layout, secrets: Secrets) -> Calls:
    network = tested.cluster.network
    assert isinstance(network, Proxies), "a run with Need.CALLS has proxies"
    network.follow_calls(calls := Calls(layout.role_of, secrets))
    return calls
