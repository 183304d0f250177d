"""The registry of faults: what each kind needs, and how a plan uses it."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, TypeAlias

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.partitions import SHAPES
from gong.harness.faults.clock import ClockDrift, ClockJump, ClockStrobe
from gong.harness.faults.disk import Corrupt, DiskErrors, DiskFull, DiskSlow, PowerCut, PowerCutAll
from gong.harness.faults.election import KillVoters
from gong.harness.faults.fault import Fault
from gong.harness.faults.links import (
    Break,
    Duplicate,
    Lag,
    Links,
    Lose,
    PartitionLeader,
    Reorder,
    Slow,
    partition,
)
from gong.harness.faults.process import (
    KillAll,
    KillLeader,
    KillMain,
    KillOne,
    PauseLeader,
    PauseOne,
)


class Need(Enum):
    """Something that a fault requires of the system or the machine, apart from its network."""

    LEADER = auto()
    """The system says which node leads."""
    KILL = auto()
    """Nodes can be killed and restarted."""
    PAUSE = auto()
    CHILDREN = auto()
    """A node may have several processes, which gong can signal separately."""
    CLIENT_LINKS = auto()
    """The network also has the links between clients and nodes."""
    DISK = auto()
    """gong can mount its own file system on the nodes' data directories."""
    CLOCK = auto()
    """gong can start the nodes on clocks that it controls."""


Lacks: TypeAlias = Mapping[Need | Ability, str]
"""The needs that a run cannot meet, each with the reason."""


class Role(Enum):
    """How a plan uses a kind of fault."""

    LEADER = auto()
    """It takes out the leader, and usually lasts until another node has taken over."""
    ELECTION = auto()
    """It takes out the leader and disturbs the election. Other faults would spoil its timing."""
    NODE = auto()
    """It takes out one node. A plan targets every node in turn."""
    SPLIT = auto()
    """It splits the nodes. A plan puts every node on the worse side in turn."""
    CLUSTER = auto()
    """It chooses its own targets, or hits all nodes."""
    BACKGROUND = auto()
    """The system keeps working, so other faults can be injected meanwhile."""


@dataclass(frozen=True, slots=True)
class FaultKind:
    """One kind of fault."""

    nemesis: type[Fault]
    role: Role
    needs: tuple[Need | Ability, ...]
    nodes_min: int = 1
    """With fewer nodes the fault has no effect, so `--nemesis all` leaves it out."""
    in_all: bool = True
    """Whether `--nemesis all` includes it. A fault that correct systems need not survive is left
    out."""

    @property
    def affects(self) -> str:
        """What the fault acts on, for messages that say how often it had an effect."""
        if self.role is Role.ELECTION:
            return "elections"
        return "disk I/O" if Need.DISK in self.needs else "traffic"

    def why_not(self, lacks: Lacks) -> str:
        """Return why the fault is unavailable, or "" if it is available."""
        return next((lacks[need] for need in self.needs if need in lacks), "")


def _of_links(
    nemesis: type[Links], role: Role, *needs: Need, nodes_min: int = 2, in_all: bool = True
) -> FaultKind:
    return FaultKind(nemesis, role, (*needs, nemesis.ability), nodes_min, in_all)


KINDS: Final = {
    kind.nemesis.name: kind
    for kind in (
        FaultKind(KillLeader, Role.LEADER, (Need.LEADER, Need.KILL), nodes_min=3),
        FaultKind(KillOne, Role.NODE, (Need.KILL,)),
        FaultKind(KillAll, Role.CLUSTER, (Need.KILL,), nodes_min=2),
        FaultKind(PauseOne, Role.NODE, (Need.PAUSE,)),
        FaultKind(PauseLeader, Role.LEADER, (Need.LEADER, Need.PAUSE), nodes_min=2),
        FaultKind(KillMain, Role.NODE, (Need.KILL, Need.CHILDREN)),
        FaultKind(
            KillVoters,
            Role.ELECTION,
            (Need.LEADER, Need.KILL, Ability.CUT, Ability.SLOW),
            nodes_min=3,
        ),
        _of_links(
            partition("partition", *(shape for shape in SHAPES if shape != "clients")),
            Role.SPLIT,
            in_all=False,  # `all` has each shape under its own name
        ),
        _of_links(PartitionLeader, Role.LEADER, Need.LEADER),
        _of_links(partition("partition-one", "one"), Role.NODE),
        _of_links(partition("partition-half", "half"), Role.SPLIT, nodes_min=4),
        _of_links(partition("partition-ring", "ring"), Role.CLUSTER, nodes_min=4),
        _of_links(partition("partition-bridge", "bridge"), Role.SPLIT, nodes_min=3),
        _of_links(partition("partition-one-way", "one-way"), Role.SPLIT),
        _of_links(
            partition("partition-clients", "clients"), Role.CLUSTER, Need.CLIENT_LINKS, nodes_min=1
        ),
        _of_links(Slow, Role.BACKGROUND),
        _of_links(Lag, Role.BACKGROUND),
        _of_links(Break, Role.BACKGROUND, nodes_min=1),
        _of_links(Lose, Role.BACKGROUND),
        _of_links(Duplicate, Role.BACKGROUND),
        _of_links(Reorder, Role.BACKGROUND),
        FaultKind(PowerCut, Role.NODE, (Need.KILL, Need.DISK)),
        FaultKind(PowerCutAll, Role.CLUSTER, (Need.KILL, Need.DISK), nodes_min=2),
        FaultKind(DiskFull, Role.NODE, (Need.DISK,)),
        FaultKind(DiskErrors, Role.NODE, (Need.DISK,)),
        FaultKind(DiskSlow, Role.BACKGROUND, (Need.DISK,)),
        FaultKind(Corrupt, Role.NODE, (Need.DISK,), in_all=False),
        # Many correct systems assume bounded clock error, and gong cannot move every clock.
        FaultKind(ClockJump, Role.NODE, (Need.CLOCK,), in_all=False),
        FaultKind(ClockStrobe, Role.NODE, (Need.CLOCK,), in_all=False),
        FaultKind(ClockDrift, Role.NODE, (Need.CLOCK,), in_all=False),
    )
}
"""The kinds of fault, by the names that `gong run --nemesis` accepts."""


def all_kinds(lacks: Lacks, nodes: int) -> list[str]:
    """Return the kinds that `--nemesis all` stands for."""
    return [
        name
        for name, kind in KINDS.items()
        if kind.in_all and nodes >= kind.nodes_min and not kind.why_not(lacks)
    ]
