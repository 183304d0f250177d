"""Valid orders of the beginning of a history, as a tree. Operations are numbers of a `Problem`."""

from bisect import bisect_right
from collections.abc import Collection, Hashable, Iterable
from typing import Final

lazy from gong.checker.errors import StepError
lazy from gong.checker.limits import check_time, current_meter, watched
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.user_models.guessed_declarations import family_of
lazy from gong.checker.model import State
lazy from gong.checker.models.source.comparisons import Comparisons, FailedComparison
lazy from gong.checker.support.distance import Distance

_GAP_WORK: Final = 20
"""The work of measuring a gap, and of the hints that use it."""


class Prefix:
    """A valid order, given by its last update and the order before that."""

    __slots__ = (
        "depth",
        "gaps",
        "mismatches",
        "move",
        "observed",
        "parent",
        "pending",
        "state",
        "used",
    )

    def __init__(self, parent: Prefix | None, move: int, state: State) -> None:
        self.parent, self.move, self.state = parent, move, state
        self.depth: int = 0 if parent is None else parent.depth + 1
        self.used: int = 0 if parent is None else parent.used
        """The operations with unknown outcome that have been placed, as a bit set."""
        self.pending: tuple[int, ...] = ()
        """The completed operations that have been called and not placed, the first to return first."""
        self.observed: list[int] = []
        """The operations that follow `move` and change nothing."""
        self.mismatches: dict[int, FailedComparison | None] = {}
        self.gaps: dict[int, float] = {}
        """These remember the answers of `PrefixTree.mismatch` and `PrefixTree.gap`."""


class PrefixTree:
    """Extends the prefixes of one problem. Every method raises `LimitReached` if the time is up."""

    def __init__(self, problem: Problem, observers: list[bool]) -> None:
        """`observers` guesses for each class whether it never changes the state."""
        table = problem.table
        self.problem: Final = problem
        self.end: Final = problem.live_count
        self.actions: Final = [table.actions[kind] for kind in problem.classes]
        families = [family_of(action) for action in watched(table.actions)]
        self.families: Final = [families[kind] for kind in problem.classes]
        self.changing: Final = {
            f for f, is_one in zip(families, observers, strict=True) if not is_one
        }
        """The families of actions that are guessed or known to change the state."""
        self.refused: Final[set[Hashable]] = set()
        """The families of actions that have been illegal in some state."""
        self.middles: Final = [one.call + (one.return_ or one.call) for one in problem.operations]
        """Twice the middle of each operation, which is its most likely place."""
        self.failure: tuple[State, int] | None = None
        """The first state of a valid order, with a pending operation, in which the model raised an exception."""
        self._placed_eagerly: set[Hashable] = set()
        self._distances = {family: Distance(()) for family in families}
        self._step = Comparisons(table.model).step

    @property
    def is_misled(self) -> bool:
        """Whether an operation was placed as an observer, although others like it change the state."""
        return not self._placed_eagerly.isdisjoint(self.changing)

    def note_names(self, operations: Collection[str], values: Collection[Hashable]) -> None:
        """Record that the results of these operations consist of values that identify updates."""
        named = [family for family in self._distances if family[0] in operations]
        self._distances |= {family: Distance(values) for family in named}

    def root(self) -> Prefix:
        """Return the order without updates."""
        self._placed_eagerly.clear()
        root = Prefix(None, -1, self.problem.table.states[0])
        self._settle(root, [], 0)
        return root

    def event(self, prefix: Prefix) -> int:
        """Return the first response that the prefix has not got past."""
        return prefix.pending[0] if prefix.pending else self.end

    def unknown(self, prefix: Prefix) -> list[int]:
        """Return the operations with unknown outcome that may come next, the latest first."""
        called = self.problem.crashed_before[min(self.event(prefix), self.end - 1)]
        return [self.end + n for n in range(called - 1, -1, -1) if not prefix.used >> n & 1]

    def arrival(self, unknown: int) -> int:
        """Return the first response after the call of an operation with unknown outcome."""
        return bisect_right(self.problem.crashed_before, unknown - self.end)

    def is_placed(self, prefix: Prefix, number: int) -> bool:
        """Whether an operation is in the prefix."""
        if number >= self.end:
            return bool(prefix.used >> number - self.end & 1)
        if number in prefix.pending:
            return False
        operations, event = self.problem.operations, self.event(prefix)
        return number < event or operations[number].call < (operations[event].return_ or 0)

    def child(self, prefix: Prefix, move: int) -> Prefix | None:
        """Return the prefix with one more operation, or None if that is illegal or need not be placed."""
        after = self._try(prefix, move)
        if isinstance(after, FailedComparison):
            return None
        if after is not prefix.state and after != prefix.state:
            self.changing.add(self.families[move])
        elif move >= self.end:
            return None
        child = Prefix(prefix, move, after)
        if move >= self.end:
            child.used |= 1 << move - self.end
        self._settle(child, [one for one in prefix.pending if one != move], prefix.pending[0] + 1)
        return child

    def replay(self, prefix: Prefix, moves: Iterable[int]) -> list[Prefix]:
        """Return the descendants that these moves lead to, leaving out each move that is not possible."""
        chain = [prefix]
        for move in moves:
            last = chain[-1]
            is_called = move in (last.pending if move < self.end else self.unknown(last))
            if last.pending and is_called and (child := self.child(last, move)) is not None:
                chain.append(child)
        return chain[1:]

    def closest(self, prefix: Prefix) -> Prefix:
        """Return the place in an order that comes closest to allowing the result that is due next."""
        event, places = self.event(prefix), [prefix]
        while (parent := places[-1].parent) is not None and event in parent.pending:
            places.append(parent)
        return min(places, key=lambda one: self.gap(one, event))

    def supposing(self, prefix: Prefix, move: int) -> Prefix | None:
        """Return the state after an operation, regardless of real time, or None if that is illegal."""
        after = self._try(prefix, move)
        return None if isinstance(after, FailedComparison) else Prefix(None, move, after)

    def mismatch(self, prefix: Prefix, number: int) -> FailedComparison | None:
        """Return why an operation is illegal after the prefix, or None if it is legal."""
        if number not in prefix.mismatches:
            self._try(prefix, number)
        return prefix.mismatches[number]

    def gap(self, prefix: Prefix, number: int) -> float:
        """Estimate how many updates separate the state from one in which the operation is legal."""
        gap = prefix.gaps.get(number)
        if gap is None:
            found = self.mismatch(prefix, number)
            gap = 0 if found is None else 1 + self._distances[self.families[number]](*found)
            prefix.gaps[number] = gap
            current_meter().spend(_GAP_WORK)
        return gap

    def _settle(self, prefix: Prefix, pending: list[int], event: int) -> None:
        """Place the observers that are legal, and admit the calls from `event` on until a response is due."""
        pending = [one for one in pending if not self._observes(prefix, one)]
        while event < self.end and not (pending and pending[0] < event):
            arrivals = self.problem.arrivals[event]
            pending += [one for one in arrivals if not self._observes(prefix, one)]
            pending.sort()
            event += 1
        prefix.pending = tuple(pending)

    def _observes(self, prefix: Prefix, number: int) -> bool:
        family = self.families[number]
        if family in self.changing:
            return False
        after = self._try(prefix, number, is_called=True)
        if isinstance(after, FailedComparison):
            return False
        if after is not prefix.state and after != prefix.state:
            self.changing.add(family)
            return False
        self._placed_eagerly.add(family)
        prefix.observed.append(number)
        return True

    def _try(
        self, prefix: Prefix, number: int, *, is_called: bool = False
    ) -> State | FailedComparison:
        if (known := prefix.mismatches.get(number)) is not None:
            return known
        check_time()
        try:
            after = self._step(prefix.state, self.actions[number])
        except StepError:
            if self.failure is None and (is_called or number in prefix.pending):
                self.failure = prefix.state, number
            after = FailedComparison(None, None)
        if isinstance(after, FailedComparison):
            self.refused.add(self.families[number])
            prefix.mismatches[number] = after
        else:
            prefix.mismatches[number] = None
        return after
