"""Conflict-driven learning over assumptions about the order of two writes, as in a SAT solver.

A nogood is a set of assumptions that cannot all hold. Every nogood remembers where it came from, so a
refutation can be reduced to the cycles that it rests on.
"""

from collections.abc import Callable, Iterable, Sequence
from itertools import count

lazy from gong.checker.transactions.found import Assumption, Miss
lazy from gong.checker.transactions.graph import Edge


def opposite(assumption: Assumption) -> Assumption:
    """Return the other order of the same two writes."""
    key, earlier, later = assumption
    return key, later, earlier


class Nogood:
    """Assumptions that cannot all hold, because of a cycle, a missing row or other nogoods."""

    __slots__ = ("assumptions", "cycle", "facts", "miss", "number", "parents")

    def __init__(
        self,
        assumptions: Iterable[Assumption],
        cycle: Sequence[Edge] = (),
        miss: Miss | None = None,
    ) -> None:
        self.assumptions = tuple(dict.fromkeys(assumptions))
        self.cycle, self.miss = cycle, miss
        self.parents: list[Nogood] = []
        self.facts: list[Assumption] = []
        """Assumptions of the parents that were dropped, because they hold without any decision."""
        self.number = 0
        """The position among the learned nogoods."""


class Assumptions:
    """A stack of decisions and their consequences."""

    def __init__(
        self, apply: Callable[[Assumption], Nogood | None], retract: Callable[[], None]
    ) -> None:
        """`apply` adds an assumption's edges or returns a conflict. `retract` undoes its last call."""
        self._apply, self._retract = apply, retract
        self.depths: dict[Assumption, int] = {}
        """The assumptions that hold, each with the number of decisions that preceded it."""
        self.steps = 0
        """A measure of the work done so far."""
        self._reasons: dict[Assumption, Nogood] = {}
        self._trail: list[Assumption] = []
        self._applied = 0
        self._depth = 0
        self._containing: dict[Assumption, list[Nogood]] = {}
        self._numbers = count(1)

    def decide(self, assumption: Assumption) -> Nogood | None:
        """Try an assumption that is still open. Return an empty nogood if no solution exists."""
        self._depth += 1
        self._assume(assumption)
        return self._settle(self._propagate())

    def avoid(self, nogood: Nogood) -> Nogood | None:
        """Make one of the nogood's assumptions false. The result is that of `decide`."""
        if any(opposite(one) in self.depths for one in nogood.assumptions):
            return None
        self._keep(nogood)
        undecided = [one for one in nogood.assumptions if one not in self.depths]
        return self.decide(opposite(undecided[0])) if undecided else self._settle(nogood)

    def _assume(self, assumption: Assumption, reason: Nogood | None = None) -> None:
        self.depths[assumption] = self._depth
        self._trail.append(assumption)
        if reason is not None:
            self._reasons[assumption] = reason

    def _keep(self, nogood: Nogood) -> None:
        for assumption in nogood.assumptions:
            self._containing.setdefault(assumption, []).append(nogood)

    def _propagate(self) -> Nogood | None:
        """Apply the new assumptions and all that they force. Return a nogood that they complete."""
        depths = self.depths
        while self._applied < len(self._trail):
            assumption = self._trail[self._applied]
            self._applied += 1
            if (conflict := self._apply(assumption)) is not None:
                return conflict
            for nogood in self._containing.get(assumption, ()):
                self.steps += 1
                missing = [one for one in nogood.assumptions if one not in depths]
                if not missing:
                    return nogood
                if len(missing) == 1 and opposite(missing[0]) not in depths:
                    self._assume(opposite(missing[0]), nogood)
        return None

    def _settle(self, conflict: Nogood | None) -> Nogood | None:
        while conflict is not None:
            self._backtrack(max((self.depths[one] for one in conflict.assumptions), default=0))
            learned = self._analyse(conflict)
            if not learned.assumptions:
                return learned
            self._keep(learned)
            *others, latest = learned.assumptions
            self._backtrack(max((self.depths[one] for one in others), default=0))
            self._assume(opposite(latest), learned)
            conflict = self._propagate()
        return None

    def _analyse(self, conflict: Nogood) -> Nogood:
        """Replace consequences by their reasons until one assumption of this depth is left, last."""
        parents, earlier, facts = [conflict], [], []
        seen: set[Assumption] = set()
        current: set[Assumption] = set()
        trail = reversed(self._trail)
        while True:
            for one in parents[-1].assumptions:
                if one not in seen:
                    seen.add(one)
                    if self.depths[one] == 0:
                        facts.append(one)
                    elif self.depths[one] < self._depth:
                        earlier.append(one)
                    else:
                        current.add(one)
            if len(current) <= 1:
                break
            latest = next(one for one in trail if one in current)
            current.remove(latest)
            seen.add(opposite(latest))  # its reason has this, and resolution removes it
            parents.append(self._reasons[latest])
        learned = Nogood([*earlier, *current])
        learned.parents, learned.facts, learned.number = parents, facts, next(self._numbers)
        self.steps += len(seen)
        return learned

    def _backtrack(self, depth: int) -> None:
        while self._trail and self.depths[self._trail[-1]] > depth:
            assumption = self._trail.pop()
            del self.depths[assumption]
            self._reasons.pop(assumption, None)
            if self._applied > len(self._trail):
                self._applied -= 1
                self._retract()
        self._depth = depth

    def core(self, refutation: Nogood) -> tuple[list[Sequence[Edge]], list[Nogood]]:
        """Return the cycles that an empty nogood rests on, and the other nogoods that lead to it."""
        used, pending = {refutation: None}, [refutation]
        explained: set[Assumption] = set()
        for nogood in pending:
            sources, facts = list(nogood.parents), list(nogood.facts)
            for fact in facts:
                if fact not in explained:
                    explained.add(fact)
                    reason = self._reasons[fact]
                    sources.append(reason)
                    facts.extend(one for one in reason.assumptions if one != opposite(fact))
            pending.extend(one for one in dict.fromkeys(sources) if one not in used)
            used.update(dict.fromkeys(sources))
        learned = [nogood for nogood in pending[1:] if not nogood.cycle]
        return [n.cycle for n in pending if n.cycle], sorted(learned, key=lambda n: n.number)
