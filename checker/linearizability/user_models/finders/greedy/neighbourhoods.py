"""Search the orders that differ from a stuck one only in the places of some operations, which are *free*.

All other updates keep their order, so that the results which they have served stay legal. With few free
operations, a depth-first search can go back a long way. The response that must be got past is the *goal*.
"""

from collections.abc import Callable, Hashable, Iterator
from enum import Enum, auto
from itertools import pairwise
from typing import Final, NamedTuple

lazy from gong.checker.linearizability.user_models.finders.greedy.hints import Hints
lazy from gong.checker.linearizability.user_models.finders.greedy.mentions import Mentions
lazy from gong.checker.linearizability.user_models.finders.greedy.native_window import search_window
lazy from gong.checker.linearizability.user_models.finders.greedy.prefixes import Prefix, PrefixTree
lazy from gong.checker.values import scalars


class Movable(Enum):
    """Which operations may move."""

    NAMED = auto()
    """Those whose values the model expected in the result or found there instead, and unknown outcomes."""
    RELEVANT = auto()
    """The named ones, and those that change what the model expects of the goal."""
    ALL = auto()
    LATER = auto()
    """All after an operation with unknown outcome, which is left out. `search` places them anew."""


class Guard(Enum):
    """Which results a move must not spoil, according to the hints. With hints, similar states are merged."""

    NONE = auto()
    PENDING = auto()
    ALL = auto()


class Neighbourhood(NamedTuple):
    """One way to look for a repair."""

    free: Movable
    guard: Guard


_COMPLETE: Final = Neighbourhood(Movable.ALL, Guard.NONE)

REWIND: Final = Neighbourhood(Movable.LATER, Guard.NONE)

NEIGHBOURHOODS: Final = (
    Neighbourhood(Movable.RELEVANT, Guard.ALL),  # one key of a map, or one field of a record
    Neighbourhood(Movable.RELEVANT, Guard.NONE),
    Neighbourhood(Movable.NAMED, Guard.ALL),  # two entries of a list that are read much later
    Neighbourhood(Movable.NAMED, Guard.NONE),
    Neighbourhood(Movable.ALL, Guard.ALL),  # lists that are read by position or at their end
    Neighbourhood(Movable.ALL, Guard.PENDING),  # the same with deletions
    _COMPLETE,  # sums, and small states
    REWIND,  # counts
)


class Repairs:
    """The searches for an order that gets past the response at which `path` ends."""

    def __init__(
        self, prefixes: PrefixTree, mentions: Mentions, hints: Hints, path: list[Prefix]
    ) -> None:
        self.prefixes: Final = prefixes
        self.mentions: Final = mentions
        self.hints: Final = hints
        self.path: Final = path
        self.goal: Final = prefixes.event(path[-1])
        self.width: Final = 2 * len(path[-1].pending)
        """About the number of responses during which one operation is in flight."""
        mismatch = prefixes.mismatch(prefixes.closest(path[-1]), self.goal)
        left, right = (set(scalars(side)) for side in mismatch or ((), ()))
        values = left ^ right or scalars(prefixes.actions[self.goal].value)
        self.named: Final = {one for value in values for one in mentions.updates.get(value, ())}

    def search(self, neighbourhood: Neighbourhood, level: int) -> Iterator[Prefix | None] | None:
        """Return a search that goes back twice as far as that of the level below, or None if there is none.

        The search yields None after each move, and at last a prefix that has got past the goal, if it finds one.
        """
        concerned = {self.goal}
        if neighbourhood.free is Movable.NAMED:
            if level > 0 or not self.named:
                return None
            concerned |= self.named
        reach = (len(self.path) - self._before(concerned)) << level
        if level > 0 and reach >= 2 * len(self.path):
            return None
        start = self.path[max(0, len(self.path) - reach)]
        if neighbourhood == _COMPLETE:
            return search_window(self.prefixes, start, self.path[-1], self.width)
        is_free = self._free(neighbourhood.free, start)
        return _Search(self, start, is_free, neighbourhood).steps()

    def _before(self, concerned: set[int]) -> int:
        """Return the last depth at which none of these operations had been called."""
        operations, depth = self.prefixes.problem.operations, len(self.path) - 1
        call = min(operations[one].call for one in concerned)
        while depth > 0 and (operations[self.path[depth].pending[0]].return_ or 0) > call:
            depth -= 1
        return depth

    def _free(self, free: Movable, start: Prefix) -> Callable[[Prefix, int], bool]:
        """Return the test for whether an operation may follow a prefix out of its turn."""
        prefixes, goal = self.prefixes, self.goal
        if free is Movable.ALL:
            return lambda _, __: True
        if free is Movable.NAMED:
            return lambda _, move: move in self.named or move >= prefixes.end

        def is_changed(before: Prefix, after: Prefix) -> bool:
            return prefixes.mismatch(before, goal) != prefixes.mismatch(after, goal)

        known = {pair[1].move: is_changed(*pair) for pair in pairwise(self.path[start.depth :])}
        known |= dict.fromkeys((*self.named, goal), True)

        def is_relevant(prefix: Prefix, move: int) -> bool:
            if move not in known and (after := prefixes.supposing(prefix, move)) is not None:
                known[move] = is_changed(prefix, after)
            return known.get(move, False)

        return is_relevant


class _Search:
    """The depth-first search of one neighbourhood. Its first path is the order that is stuck."""

    def __init__(
        self,
        repairs: Repairs,
        start: Prefix,
        is_free: Callable[[Prefix, int], bool],
        neighbourhood: Neighbourhood,
    ) -> None:
        self._repairs, self._prefixes, self._hints = repairs, repairs.prefixes, repairs.hints
        self._start, self._is_free, self._guard = start, is_free, neighbourhood.guard
        self._keeps_order = neighbourhood != (Movable.NAMED, Guard.NONE)
        """Whether updates keep the order in which results mention them."""
        pairs = list(pairwise(repairs.path[start.depth :]))
        self._saved = {(before, after.move): after for before, after in pairs}
        self._places = {after.move: after.depth for _, after in pairs}
        self._fixed = [after.move for before, after in pairs if not is_free(before, after.move)]
        self._is_fixed = set(self._fixed)

    def steps(self) -> Iterator[Prefix | None]:
        prefixes = self._prefixes
        visited: set[Hashable] = set()
        stack = [(self._children(self._start, 0), 0)]
        while stack:
            children, turn = stack[-1]
            if (child := next(children, None)) is None:
                stack.pop()
                continue
            if prefixes.event(child) > self._repairs.goal:
                yield child
                return
            seen = child.state
            if self._guard is not Guard.NONE:
                seen = self._gaps(child, child), self._repairs.mentions.readers.get(child.move)
            if (name := (child.pending, child.used, seen)) not in visited:
                visited.add(name)
                turn += child.move in self._is_fixed
                stack.append((self._children(child, turn), turn))
            yield None

    def _results(self, prefix: Prefix) -> list[int]:
        return list(dict.fromkeys([*self._hints.results(prefix), self._repairs.goal]))

    def _gaps(self, prefix: Prefix, child: Prefix) -> tuple[float, ...]:
        """Return how the results that are to come after `prefix` see the state of `child`."""
        return tuple(self._prefixes.gap(child, one) for one in self._results(prefix))

    def _children(self, prefix: Prefix, turn: int) -> Iterator[Prefix]:
        """Yield the children of a prefix that has `turn` of the fixed operations."""
        prefixes, repairs = self._prefixes, self._repairs
        alike: set[Hashable] = set()
        for rank, move in enumerate(self._moves(prefix, turn)):
            is_expected = move in self._places or move in repairs.named or move == prefix.pending[0]
            if not is_expected and not self._is_free(prefix, move):
                continue
            # An operation with unknown outcome usually took effect at once or never.
            is_late = move >= prefixes.end and not is_expected
            is_late = is_late and prefixes.arrival(move) < prefix.pending[0] - repairs.width
            if is_late and len(self._places) < 2 * repairs.width:
                continue
            if (
                self._keeps_order
                and move not in self._is_fixed
                and self._hints.is_early(prefix, move)
            ):
                continue
            child = self._saved.get((prefix, move)) or prefixes.child(prefix, move)
            if child is None or (is_late and not self._hints.helps(child, self._results(prefix))):
                continue
            if self._guard is not Guard.NONE and move not in self._is_fixed:
                if self._spoils(prefix, child):
                    continue
                if rank > 0 and move not in repairs.mentions.readers:
                    if (look := (prefixes.families[move], self._gaps(prefix, child))) in alike:
                        continue
                    alike.add(look)
            yield child

    def _moves(self, prefix: Prefix, turn: int) -> list[int]:
        """Return the next fixed operation and one of each class of the others, the saved order's first."""
        prefixes, places = self._prefixes, self._places
        waiting = (*prefix.pending, *prefixes.unknown(prefix))
        moves = [one for one in self._fixed[turn : turn + 1] if one in waiting]
        classes: set[int] = set()
        for one in waiting:
            kind = prefixes.problem.classes[one]
            is_saved_unknown = one >= prefixes.end and one in places
            if one not in self._is_fixed and (kind not in classes or is_saved_unknown):
                classes.add(kind)
                moves.append(one)
        if moves:
            first = min(moves, key=lambda one: places.get(one, len(self._repairs.path)))
            moves.sort(key=lambda one: one != first)
        return moves

    def _spoils(self, prefix: Prefix, child: Prefix) -> bool:
        hints, guards_all = self._hints, self._guard is Guard.ALL
        results = self._results(prefix) if guards_all else hints.results(prefix)
        if hints.harms(child, results):
            return True
        reader = self._repairs.mentions.readers.get(child.move)
        return (guards_all or reader in results) and hints.is_wasted(child)
