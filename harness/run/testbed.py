"""Set up a system on the disks and clocks that its faults need, for `gong run` and for pytest."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass

from gong.harness.cluster.assertions import collecting_assertions
from gong.harness.cluster.clocks import Clock, open_clocks, why_clock_faults_are_unavailable
from gong.harness.cluster.disk.mount import Disk, open_disks
from gong.harness.faults.fault import Need
from gong.harness.log_times import log_sizes
from gong.harness.run.system_under_test import RunContext, SystemFactory, SystemUnderTest


@dataclass(frozen=True, slots=True)
class Testbed:
    """A system, and the disks and clocks that gong controls for its nodes."""

    tested: SystemUnderTest
    disks: Mapping[int, Disk]
    clocks: Mapping[int, Clock]

    async def start(self) -> str | None:
        """Start the nodes, or raise StartError. Return the reason if their clocks cannot be set."""
        cluster = self.tested.cluster
        for node, clock in self.clocks.items():
            cluster.use_clock(node, clock)
        await self.tested.start()
        processes = (pid for node in self.clocks for pid in cluster.processes(node))
        return why_clock_faults_are_unavailable(processes) or None

    async def sync_disks(self) -> None:
        """Make everything durable, as if the system had been installed long ago."""
        for disk in self.disks.values():
            await disk.sync()
            await disk.note_installed()


@asynccontextmanager
async def open_testbed(system: SystemFactory, context: RunContext) -> AsyncIterator[Testbed]:
    """Prepare the system without starting it. Leaving the block ends all its processes."""
    options, run = context.options, context.directory.path.absolute()
    with_clock = range(1, options.replicas + 1) if Need.CLOCK in context.needs else ()
    with_disk = system.node_names(options) if Need.DISK in context.needs else ()
    places = {node: run / "data" / name for node, name in enumerate(with_disk, start=1)}
    with open_clocks(run / "clocks", with_clock) as clocks:
        model, observed = options.disk_model, context.observed
        async with (
            collecting_assertions(run),
            open_disks(
                places, run / "disks.log", model, observed.notes, observed.warnings
            ) as disks,
            system.open(context) as tested,
        ):
            try:
                yield Testbed(tested, disks, clocks)
            finally:
                observed.final_log_sizes = log_sizes(run / "logs")
