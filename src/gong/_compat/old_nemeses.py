"""The interface of version 0.1.0, in which a nemesis is created for a target and then strikes."""

from functools import partial
from typing import ClassVar, Final

import trio

from gong.harness.faults.actions import links
from gong.harness.faults.actions.process import DOWN_MIN_S
from gong.harness.faults.execution.injection import Injection
from gong.harness.faults.fault import Fault, Need, Role
from gong.harness.faults.interface import Target
from gong.harness.faults.kinds import KINDS


class _Nemesis:
    """Injects one kind of fault into a target. New code subclasses `gong.Fault` instead."""

    fault: ClassVar[type[Fault]]
    default_aim: ClassVar[str | None] = None
    restarts: ClassVar[bool] = False

    def __init__(self, target: Target) -> None:
        self._target = target
        self._injection = Injection(self.fault, target)

    async def strike(self) -> None:
        """Inject the fault once, and undo it unless this is cancelled."""
        target = self._target
        aim = target.planned.target if target.planned else None
        self._injection = Injection(self.fault, target, aim=aim)
        await self._injection.run(
            partial(target.hold, self._injection.state)
            if target.hold
            else partial(trio.sleep, DOWN_MIN_S if self.restarts else target.interval_s / 2)
        )

    async def heal(self) -> None:
        """Undo the fault if it is still in place."""
        self._injection.state.keeps_down |= self.restarts
        await self._injection.heal()


class Links(_Nemesis):
    """The base class of the nemeses of network faults."""


def _nemesis(fault: type[Fault]) -> type[_Nemesis]:
    copied = ("name", "ability", "shares", "__doc__")
    members = {name: getattr(fault, name) for name in copied if hasattr(fault, name)}
    members["default_aim"] = "leader" if fault.role in {Role.LEADER, Role.ELECTION} else None
    members |= {"fault": fault, "restarts": Need.KILL in fault.needs}
    return type(fault.__name__, (Links if "ability" in members else _Nemesis,), members)


def partition(name: str, *shapes: str) -> type[_Nemesis]:
    """Return a nemesis class that partitions the network in one of these shapes."""
    return _nemesis(type("Partition", (links.Partition,), {"name": name, "shapes": shapes}))


NEMESES: Final = {name: _nemesis(fault) for name, fault in KINDS.items()}
NEEDS: Final = {name: kind.ability for name, kind in KINDS.items() if issubclass(kind, links.Links)}
AIM_AT_LEADERS: Final = frozenset(name for name, kind in KINDS.items() if kind.role is Role.LEADER)

KillOne, KillLeader, KillAll = NEMESES["kill"], NEMESES["kill-leader"], NEMESES["kill-all"]
PauseOne, PauseLeader = NEMESES["pause"], NEMESES["pause-leader"]
Slow, Break = NEMESES["slow"], NEMESES["break"]
Lose, Duplicate, Reorder = NEMESES["lose"], NEMESES["duplicate"], NEMESES["reorder"]
