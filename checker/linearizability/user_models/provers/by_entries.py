"""The search of an ordinary class by its entries, as one of several searches that take turns."""

from collections.abc import Iterator
from contextlib import suppress
from math import inf
from typing import Final

lazy from gong.checker.limits import LimitReached, current_meter
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.search.exhaustive import ExhaustiveSearch
lazy from gong.checker.linearizability.search.turns import Result, Slices
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.linearizability.user_models.provers.entries.search import EntrySearch
lazy from gong.checker.models.classes.model import ClassModel

_HEAD_START: Final = 200_000
_PER_EVENT: Final = 2_000
"""While the search needs no more work than this, the others do not start. Their preparations cost more."""

_BREADTH_MIN: Final = 6
"""An object with fewer entries usually has few states, or calls that touch most of them."""

_EXPLAINING_WORK: Final = 50_000
"""The exhaustive search gets this much work to find the same violation, which it can shrink to a core."""

_SLICE: Final = 200


class ByEntries:
    """It ends at once for any other model."""

    def __init__(self, exhaustive: ExhaustiveSearch) -> None:
        problem = exhaustive.problem
        self._exhaustive, model = exhaustive, problem.table.model
        self._search: EntrySearch | None = None
        self._slices: Slices = iter(())
        self._spent = 0
        """The work of all calls of `while_quick`."""
        if isinstance(model, ClassModel):
            self._search = EntrySearch(model, problem.operations, problem.classes)
            self._slices = self._converted(self._search.steps())

    @property
    def reached(self) -> int:
        """The progress of the search, which goes through the history several times."""
        return 0 if self._search is None else self._search.progress

    @property
    def is_promising(self) -> bool:
        """Whether the calls are spread over many entries. That is known after the first slice."""
        return self._search is not None and self._search.breadth >= _BREADTH_MIN

    def slices(self) -> Slices:
        """Continue the search."""
        return self._slices

    def while_quick(self, until: float = inf) -> Result | None:
        """Search for as long as that makes good progress, and no sweep has got past the event `until`."""
        meter = current_meter()
        start = meter.spent - self._spent
        for found in self._slices:
            if found is not None:
                return found
            assert self._search is not None
            self._spent = meter.spent - start
            is_slow = self._spent > _HEAD_START + _PER_EVENT * self.reached
            if is_slow or not self.is_promising or self._search.swept > until:
                break
        return None

    def _converted(self, steps: Iterator[Accepted | Refuted | None]) -> Slices:
        for found in steps:
            if isinstance(found, Accepted):
                operations = self._exhaustive.problem.operations
                numbers = {one.index: number for number, one in enumerate(operations)}
                yield SearchAccepted([numbers[index] for index in found.order])
            elif found is None:
                yield None
            else:
                yield self._exhaustively() or found

    def _exhaustively(self) -> Result | None:
        meter, found = current_meter(), None
        end = meter.spent + _EXPLAINING_WORK
        with suppress(LimitReached):  # a limit must not cost the verdict
            while found is None and meter.spent < end:
                found = self._exhaustive.advance(_SLICE)
        return found
