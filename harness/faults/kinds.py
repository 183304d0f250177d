"""The registry of the built-in faults."""

from typing import Final

from gong.harness.faults import clock, disk, election, links, process
from gong.harness.faults.fault import Fault, Lacks as Lacks, Need as Need  # noqa: PLC0414

_FAULTS: Final[tuple[type[Fault], ...]] = (
    process.KillLeader,
    process.KillOne,
    process.KillAll,
    process.PauseOne,
    process.PauseLeader,
    process.KillMain,
    election.KillVoters,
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
    disk.DiskSlow,
    disk.Corrupt,
    clock.ClockJump,
    clock.ClockStrobe,
    clock.ClockDrift,
)
KINDS: Final = {fault.name: fault for fault in _FAULTS}
"""The kinds of fault, by the names that `gong run --nemesis` accepts."""


def affected_by(name: str) -> str:
    """Return what the effect of a kind of fault is counted in. The kind may be a user's."""
    return KINDS.get(name, Fault).affects


def all_kinds(lacks: Lacks, nodes: int) -> list[str]:
    """Return the kinds that `--nemesis all` stands for."""
    return [
        name
        for name, kind in KINDS.items()
        if kind.in_all and nodes >= kind.nodes_min and not kind.why_not(lacks)
    ]
