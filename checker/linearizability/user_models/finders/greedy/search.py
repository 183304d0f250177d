"""Build an order greedily, and repair it wherever a result does not fit."""

import copy
import heapq
from collections import Counter
from collections.abc import Iterator, Sequence
from math import inf
from typing import Final

lazy from gong.checker.limits import STEP_WORK, current_meter
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.linearizability.user_models.finders.greedy.hints import Hints
lazy from gong.checker.linearizability.user_models.finders.greedy.mentions import Mentions
lazy from gong.checker.linearizability.user_models.finders.greedy.neighbourhoods import (
    NEIGHBOURHOODS,
    REWIND,
    Neighbourhood,
    Repairs,
)
lazy from gong.checker.linearizability.user_models.finders.greedy.prefixes import Prefix, PrefixTree

_TURN: Final = 1_000
"""The work of one turn of a search for a repair. The one that goes back twice as far begins a turn later."""

_DOUBT: Final = 50_000
"""The work for finding a better repair than one that contradicts the order which results suggest."""

_FURTHER_BACK: Final = 1.5
"""A search that goes back twice as far gets this much less of the work."""

_PRIOR: Final = 3
"""Work is divided among the neighbourhoods by their successes, to each of which this is added."""


class GreedySearch:
    """The greedy search of one object."""

    def __init__(self, problem: Problem, observers: list[bool]) -> None:
        """`observers` guesses for each class whether it never changes the state."""
        self.prefixes: Final = PrefixTree(problem, observers)
        self.mentions: Final = Mentions(self.prefixes)
        self.prefixes.note_names(self.mentions.naming_operations, self.mentions.updates)
        self._hints = Hints(self.prefixes, self.mentions)
        self.path = [self.prefixes.root()]
        """The prefixes of the best order."""
        self._successes = Counter[Neighbourhood]()
        self._work_of_others = 0

    @property
    def event(self) -> int:
        """The first response that the best order has not got past."""
        return self.prefixes.event(self.path[-1])

    def order(self) -> list[int]:
        """Return the best order, which is valid up to `event`."""
        return [one for prefix in self.path for one in (prefix.move, *prefix.observed) if one >= 0]

    def slices(self) -> Iterator[SearchAccepted | None]:
        """Yield None after each move, and at last the order, unless no repair is left to try."""
        meter = current_meter()
        for _ in self._search():
            meter.spend(STEP_WORK)
            paused_at = meter.spent
            yield None
            self._work_of_others += meter.spent - paused_at
        if self.event == self.prefixes.end:
            yield SearchAccepted(self.order())

    def _search(self) -> Iterator[None]:
        while self.event < self.prefixes.end:
            for _ in self._advance(self.path, self.prefixes.end, NEIGHBOURHOODS):
                yield
                if self.prefixes.is_misled:
                    self.path = [self.prefixes.root()]
                    break
            else:
                return

    def _advance(
        self, path: list[Prefix], end: int, neighbourhoods: Sequence[Neighbourhood]
    ) -> Iterator[None]:
        """Extend and repair an order until it gets to the response `end`, or no repair is left to try."""
        while self.prefixes.event(path[-1]) < end:
            if (child := self._hints.greedy_child(path[-1])) is not None:
                path.append(child)
                yield
                continue
            found = None
            for found in self._repair(path, neighbourhoods):
                if found is not None:
                    break
                yield
            if found is None:
                return
            added = self._without_needless(path, _added(path, found))
            path[added[0].depth :] = added

    def _repair(
        self, path: list[Prefix], neighbourhoods: Sequence[Neighbourhood]
    ) -> Iterator[Prefix | None]:
        """Interleave the searches of all neighbourhoods and levels, each of which may be hopeless."""
        repairs = Repairs(self.prefixes, self.mentions, self._hints, path)
        searches: dict[tuple[int, int], Iterator[Prefix | None] | None] = {}
        costs = [1 / (_PRIOR + self._successes[one]) for one in neighbourhoods]
        heap = sorted((_TURN * cost, which, 0) for which, cost in enumerate(costs))
        doubtful, until, meter = None, inf, current_meter()
        while heap and meter.spent - self._work_of_others < until:
            spent, which, level = heapq.heappop(heap)
            cost, started = costs[which] * _FURTHER_BACK**level, meter.spent
            if (which, level) not in searches:
                one = neighbourhoods[which]
                search = self._rewind(path, level) if one is REWIND else repairs.search(one, level)
                searches[which, level] = search
                if search is not None:
                    heapq.heappush(heap, (spent + _TURN * cost, which, level + 1))
            for found in searches[which, level] or ():
                meter.spend(STEP_WORK)
                took = meter.spent - started
                if found is not None and self._is_out_of_order(_added(path, found)):
                    doubtful = doubtful or found
                    until = min(until, started - self._work_of_others + _DOUBT)
                elif found is not None:
                    self._successes[neighbourhoods[which]] += 1
                    yield found
                elif took > _TURN:
                    heapq.heappush(heap, (spent + cost * took, which, level))
                    break
            yield None
        yield doubtful

    def _is_out_of_order(self, added: list[Prefix]) -> bool:
        return any(one.parent and self._hints.is_early(one.parent, one.move) for one in added)

    def _rewind(self, path: list[Prefix], level: int) -> Iterator[Prefix | None] | None:
        """Return a search that begins again before an operation with unknown outcome, and does without it.

        If one too many has been placed, the results may fit for a long time, with all later updates delayed. The
        level counts such operations from the end.
        """
        prefixes, readers = self.prefixes, self.mentions.readers
        doubtful = [
            one for one in path[:0:-1] if one.move >= prefixes.end and one.move not in readers
        ]
        if level >= len(doubtful):
            return None
        start, family = doubtful[level].parent, prefixes.families[doubtful[level].move]
        assert start is not None
        barred = copy.copy(start)
        for one in prefixes.unknown(start):
            if prefixes.families[one] == family and one not in readers:
                barred.used |= 1 << one - prefixes.end
        again, goal = [*path[: start.depth], barred], prefixes.event(path[-1])

        def search() -> Iterator[Prefix | None]:
            yield from self._advance(
                again, goal + 1, [one for one in NEIGHBOURHOODS if one is not REWIND]
            )
            chain = (
                prefixes.replay(path[0], [one.move for one in again[1:]])
                if prefixes.event(again[-1]) > goal
                else []
            )
            if chain and prefixes.event(chain[-1]) > goal:
                yield chain[-1]

        return search()

    def _without_needless(self, path: list[Prefix], added: list[Prefix]) -> list[Prefix]:
        """Leave out the operations that a repair has placed without need, before their responses are due.

        One that is missing can often be placed later, but one too many is hard to find again.
        """
        prefixes, goal = self.prefixes, self.prefixes.event(path[-1])
        for at in reversed(range(len(added))):
            move, parent = added[at].move, added[at].parent
            if move > goal and not prefixes.is_placed(path[-1], move):
                assert parent is not None
                chain = prefixes.replay(parent, [one.move for one in added[at + 1 :]])
                if chain and prefixes.event(chain[-1]) > goal:
                    added[at:] = chain
        return added


def _added(path: list[Prefix], last: Prefix) -> list[Prefix]:
    """Return the prefixes up to `last` that are not in the path."""
    added = []
    while last.depth >= len(path) or last is not path[last.depth]:
        added.append(last)
        assert last.parent is not None
        last = last.parent
    return added[::-1]
