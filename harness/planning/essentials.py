"""The faults that a search of replicas must have tested before it can pass.

They are a partition, a crash and a restart of all nodes. The first two hit the leader if there is one.
"""

from typing import Final

from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.fault import Need, Role
from gong.harness.faults.kinds import KINDS
from gong.harness.planning.groups import hits_disks, importance
from gong.harness.planning.situation import Situation

PARTITION: Final = "a partition"
_CRASH: Final = "a crash"
_RESTART: Final = "a restart of all nodes"


def essential_of(name: str) -> str | None:
    """Return the essential that a built-in kind of fault tests, if it does nothing else."""
    kind = KINDS.get(name)
    if kind is None or kind.is_momentary:
        return None
    needs = {*kind.needs} - {Need.LEADER, Need.DISK}
    if needs == {Need.KILL}:
        return _RESTART if kind.role is Role.CLUSTER else _CRASH
    return PARTITION if needs == {Ability.CUT} else None


def of_the_leader(essential: str) -> str:
    """Name an essential that has to hit the leader."""
    return essential if essential == _RESTART else f"{essential} of the leader"


def subject_of(name: str) -> str:
    """Name what a search requires if it has chosen this kind of fault for an essential."""
    essential = essential_of(name)
    assert essential is not None
    return of_the_leader(essential) if KINDS[name].role is Role.LEADER else essential


def essential_kinds(run: Situation) -> list[str]:
    """Return a kind of fault for each essential that the test and the machine allow.

    There are none outside a search, for a single node, or if the test names all its faults.
    """
    if not run.choices.memory.is_search or run.options.nodes == 1:
        return []
    ranked = sorted(run.mix, key=lambda kind: (hits_disks(kind), importance(kind.name)))
    best = {essential_of(kind.name): kind.name for kind in reversed(ranked)}
    return [best[each] for each in (PARTITION, _CRASH, _RESTART) if each in best]
