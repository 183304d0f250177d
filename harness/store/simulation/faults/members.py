"""A simulated operator that changes the membership one replica at a time.

    queued changes ──▶ one in progress ──▶ retried at the leader until it is chosen ──▶ the next

The operator is not notified when a change has settled, so it polls. A change that would leave a
quorum with too few intact disks waits, just as a real operator would check the disks first.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from gong.harness.simulation.programs.draws import Stream
from gong.harness.simulation.programs.rates import MS
from gong.harness.store.simulation.disk_damage import Atlas
from gong.harness.store.simulation.judging.watching import Watcher
from gong.harness.store.simulation.worlds.world import Fault, Kind
from gong.node.core.interface import Add, Remove
from gong.node.types import ReplicaId, ReplicaInfo, majority

_ASKS_EVERY: Final = 60 * MS
"""The longest retry interval. Each one is random, so that leaders are asked in all states."""


class Operator:
    """Carries out membership changes in the order in which they were requested."""

    def __init__(
        self,
        *,
        invariants: Watcher,
        atlas: Atlas,
        draws: Stream,
        spares: Iterable[ReplicaInfo],
        effects: Counter[str],
        after: Callable[[int, Callable[[], None]], object],
        ask: Callable[[Add | Remove], None],
        note: Callable[[str], None],
    ) -> None:
        """`after` schedules a call, which is dropped if the fault phase has ended by then.

        `ask` contacts every replica that believes it is the leader.
        """
        self._invariants = invariants
        self._atlas = atlas
        self._draws = draws
        self._spares = deque(spares)
        self._effects = effects
        self._after = after
        self._ask = ask
        self._note = note
        self._wishes: deque[Fault] = deque()
        self._change: Add | Remove | None = None
        self._goal: tuple[ReplicaId, ...] = ()

    def wish(self, fault: Fault) -> None:
        """Queue the addition of a spare replica or the removal of a member."""
        self._wishes.append(fault)
        if len(self._wishes) == 1 and self._change is None:
            self._ask_on()

    @property
    def configurations(self) -> list[tuple[ReplicaId, ...]]:
        """The configurations that each need a quorum for pending work to finish."""
        needed = self._invariants.needed
        if self._change is not None and self._goal != self._invariants.newest:
            needed.append(self._goal)
        return needed

    def _ask_on(self) -> None:
        if self._change is not None and self._invariants.needed == [self._goal]:
            self._change = None
            self._effects["members-changed"] += 1
            self._atlas.turn_to(self._goal)
        if self._change is None and self._wishes:
            self._begin(self._wishes[0])
        if self._change is not None:
            self._ask(self._change)
        if self._change is not None or self._wishes:
            self._after(1 + self._draws.below(_ASKS_EVERY), self._ask_on)

    def _begin(self, wish: Fault) -> None:
        members = self._invariants.newest
        change: Add | Remove
        if wish.kind is Kind.ADD_REPLICA:
            change = Add(self._spares[0])
            goal = tuple(sorted((*members, change.info.replica)))
        else:
            change = Remove(members[wish.target % len(members)])
            goal = tuple(member for member in members if member != change.replica)
        if len(goal) < 2:
            self._wishes.popleft()  # never shrink the cluster to a single replica
        elif self._atlas.may_become(goal):
            self._wishes.popleft()
            if isinstance(change, Add):
                self._spares.popleft()
            self._change, self._goal = change, goal
            self._atlas.turn_to(members, goal)
            self._effects[wish.kind.value] += 1
            self._note(f"wants the members {goal}")


def lacks(members: Sequence[ReplicaId], quorum: Sequence[ReplicaId]) -> bool:
    """Whether `quorum` lacks a majority of `members`."""
    return sum(member in quorum for member in members) < majority(members)
