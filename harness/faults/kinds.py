"""The registry of the built-in faults."""

from typing import Final

from gong.harness.faults.actions import clock, disk, links, maintenance, process
from gong.harness.faults.fault import Fault
from gong.harness.faults.strategies import (
    at_call,
    at_event,
    crash_points,
    election,
    new_leaders,
    sequences,
)

_FAULTS: Final[tuple[type[Fault], ...]] = (
    process.KillLeader,
    process.KillOne,
    process.KillAll,
    process.PauseOne,
    process.PauseLeader,
    process.KillMain,
    election.KillVoters,
    sequences.KillRecovering,
    sequences.ReelectLeader,
    new_leaders.PartitionNewLeaders,
    new_leaders.KillNewLeaders,
    links.AnyPartition,
    links.PartitionLeader,
    links.PartitionOne,
    links.PartitionHalf,
    links.PartitionRing,
    links.PartitionBridge,
    links.PartitionOneWay,
    links.PartitionClients,
    links.Slow,
    links.Lag,
    links.Break,
    links.Lose,
    links.Duplicate,
    links.Reorder,
    disk.PowerCut,
    disk.PowerCutAll,
    disk.DiskFull,
    disk.DiskErrors,
    disk.DiskWriteError,
    disk.DiskSyncError,
    disk.DiskReadError,
    disk.DiskSlow,
    disk.Corrupt,
    crash_points.CrashPoints,
    at_event.KillAtEvent,
    at_event.PartitionAtEvent,
    at_event.Hold,
    at_call.AtCall,
    at_call.LoseResponse,
    at_call.KillCaller,
    at_call.PauseCaller,
    at_call.HoldRequest,
    at_call.LateRequest,
    clock.ClockJump,
    clock.ClockStrobe,
    clock.ClockDrift,
    maintenance.Membership,
    maintenance.Upgrade,
    maintenance.Terminate,
)
KINDS: Final = {fault.name: fault for fault in _FAULTS}
"""The kinds of fault, by the names that `gong run --faults` accepts."""
AT_EVERY_ROLE: Final = (process.KillOne, process.PauseOne)
"""The kinds that `all` aims at each role of a stack, in the order of their turns."""
AT_EVERY_LINK: Final = (links.AnyPartition, links.Break, links.Slow)
"""The kinds that `all` aims at each link of a stack, in the order of their turns."""
AT_POINTS: Final[dict[str, type[Fault]]] = {
    process.KillOne.name: crash_points.KillPoints,
    disk.PowerCut.name: crash_points.PowerCutPoints,
    **{kind.name: kind for kind in (disk.DiskFull, disk.DiskWriteError, disk.DiskSyncError)},
}
"""For each kind that can be aimed at a crash point, the fault that then injects it."""
