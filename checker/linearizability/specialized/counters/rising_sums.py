"""An exact search for counters whose adds have different amounts, all of the same sign.

The problem contains subset sum, so it is NP-complete, but the search is usually fast, because
the adds between two reads must sum to exactly their difference. The search and its proof are in
`checker/native/exact/counter.cpp`, so this engine requires the native extension.

With many clients that search gets lost among the many solutions, so a local search looks for an
order first (`checker/native/exact/counter_repair.cpp`).
"""

from collections.abc import Callable
from functools import cache
from typing import Final

from gong.checker.linearizability.specialized.lowered import (
    INSERT,
    LOOK,
    Answer,
    Columns,
    ExactProblem,
)
lazy from gong.checker.limits import LimitReached, Watch, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.model import Model
lazy from gong.checker.support.native_part import native_part
lazy from gong.history import Operation

_SUM_MAX: Final = 2**60
"""The largest sum that the native search supports, leaving room for differences."""

_PATIENCE: Final = 100_000
_PATIENCE_MAX: Final = 1_000_000_000
"""The work that the local search may spend on one place: this much for each operation, and at most
about a second.
"""


def search_sums(part: list[Operation], model: Model, sign: int) -> Accepted | Refuted | Declined:
    """Decide `part`.

    Each amount times `sign` must be a positive integer, and each read in bounds.
    """
    if _native_search() is None:
        return Declined("this build has no native engine")
    amounts = [abs(operation.value) for operation in watched(part) if operation.f == "add"]
    if abs(model.initial) + max(amounts, default=0) * len(amounts) > _SUM_MAX:
        return Declined("the sums are too large")
    reads = [o.output for o in watched(part) if o.f == "read" and o.return_ is not None]
    if not all(output == int(output) for output in watched(reads)):
        return Declined("a sum that was read is not an integer")
    lowered = CounterProblem(part, model, sign)
    return lowered.repaired() or lowered.decide(model, has_parts=False)


@cache
def _native_search() -> Callable[..., Answer] | None:
    found: Callable[..., Answer] | None = native_part("search_sum")
    return found


class CounterProblem(ExactProblem):
    """A counter's history as integers, negated if the counter decreases."""

    def __init__(self, part: list[Operation], model: Model, sign: int) -> None:
        super().__init__(part)
        self._initial = sign * model.initial
        self._amounts: dict[int, int] = {}
        self._sums: dict[int, int] = {}
        """This and `_amounts` assign numbers to the distinct sums read and amounts added."""
        for place, operation in enumerate(watched(part)):
            if operation.f == "add":
                amount = sign * operation.value
                self.add(place, INSERT, self._amounts.setdefault(amount, len(self._amounts)))
            elif operation.return_ is not None:
                seen = sign * int(operation.output)
                self.add(place, LOOK, self._sums.setdefault(seen, len(self._sums)))

    def repaired(self) -> Accepted | None:
        """Look for an order by local search."""
        repair_sum: Callable[..., Answer] = native_part("repair_sum")
        patience = min(_PATIENCE_MAX, _PATIENCE * len(self.roles))
        amounts, sums = list(self._amounts), list(self._sums)
        try:
            with Watch() as watch:
                status, order, stuck, _ = repair_sum(
                    *self.columns, amounts, sums, self._initial, patience, watch
                )
                self.note_stuck(stuck)
        except LimitReached as why:
            raise self.stopped(why) from why
        return self.accepted(order) if status == "found" else None

    def run_native(self, columns: Columns, most: int, is_part: bool, watch: Watch) -> Answer:
        """Run the exact search."""
        assert not is_part, "the counter search needs a known initial sum"
        search_sum = _native_search()
        assert search_sum is not None, "the engine declines when there is no native search"
        amounts, sums = list(self._amounts), list(self._sums)
        return search_sum(*columns, amounts, sums, self._initial, most, watch)
