"""Fault injection: a run generates a plan of faults from its seed, and then carries it out.

`plan` defines plans, `planning` generates them and `schedule` carries them out. `kinds` is the
registry of faults. Each fault is injected by a nemesis: `process` has the kills and pauses, and
`links` has the network faults.
"""

from collections.abc import Callable
from typing import Final

from gong.harness.faults.interface import (
    FaultStats as FaultStats,
    Nemesis as Nemesis,
    Target as Target,
    Toll as Toll,
)
from gong.harness.faults.kinds import KINDS, Role
from gong.harness.faults.links import (
    Break as Break,
    Duplicate as Duplicate,
    Links as Links,
    Lose as Lose,
    Reorder as Reorder,
    Slow as Slow,
    partition as partition,
)
from gong.harness.faults.process import (
    KillAll as KillAll,
    KillLeader as KillLeader,
    KillOne as KillOne,
    PauseLeader as PauseLeader,
    PauseOne as PauseOne,
)

# These views of the registry are kept for programs written against version 0.1.0.
NEMESES: Final[dict[str, Callable[[Target], Nemesis]]] = {
    name: kind.nemesis for name, kind in KINDS.items()
}
NEEDS: Final = {
    name: kind.nemesis.ability for name, kind in KINDS.items() if issubclass(kind.nemesis, Links)
}
AIM_AT_LEADERS: Final = frozenset(name for name, kind in KINDS.items() if kind.role is Role.LEADER)
