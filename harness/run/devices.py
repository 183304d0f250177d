"""Give the nodes gong's own disks and clocks, if the plan of a run has faults that need them."""

from contextlib import AbstractAsyncContextManager, AbstractContextManager

from gong.harness.cluster.clocks import Clock, open_clocks
from gong.harness.cluster.disk.mount import Disk, open_disks
from gong.harness.faults.kinds import KINDS, Need
from gong.harness.faults.plan import Plan
from gong.harness.run.directory import RunDirectory
from gong.harness.run.options import RunOptions


def disks_for(
    plan: Plan, options: RunOptions, directory: RunDirectory
) -> AbstractAsyncContextManager[dict[int, Disk]]:
    """Mount a disk on each node's data directory, or none if no fault needs one."""
    nodes = range(1, options.replicas * options.shards + 1) if _needs(plan, Need.DISK) else ()
    prefix = "replica-" if options.system == "gong" else "n"
    data = directory.path.absolute() / "data"
    places = {node: data / f"{prefix}{node}" for node in nodes}
    return open_disks(places, directory.path / "disks.log")


def clocks_for(
    plan: Plan, options: RunOptions, directory: RunDirectory
) -> AbstractContextManager[dict[int, Clock]]:
    """Create a clock for each server process, or none if no fault needs one."""
    nodes = range(1, options.replicas + 1) if _needs(plan, Need.CLOCK) else ()
    return open_clocks(directory.path / "clocks", nodes)


def _needs(plan: Plan, need: Need) -> bool:
    return any(need in KINDS[fault.kind].needs for fault in plan)
