"""Find out whether a history that is not linearizable satisfies a weaker consistency model.

Such a history may still be sequentially consistent, which distinguishes stale reads from lost
writes. This check runs after the verdict has been reached, within the remaining budget, and may end
undecided.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

lazy from gong.checker.budget import Budget, Meter, meter_since
lazy from gong.checker.errors import StepError, VariantError
lazy from gong.checker.follow_up.time_allowance import allowed_work
lazy from gong.checker.input.scope import without_annotations
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.sequential.decide import search_history
lazy from gong.checker.sequential.problem import Consistency
lazy from gong.checker.sequential.witness import validate_order
lazy from gong.checker.verdict import NotLinearizable
lazy from gong.history import Operation
lazy from gong.history.ranks import with_distinct_ranks

_WORK_MAX: Final = 1_000_000
"""The limit on the work of this supplementary check, even if the main check has a larger budget."""

OPERATIONS_MAX: Final = 200_000
"""Longer histories are skipped, because preparing the search would exceed that limit."""

_UNASKED_BUILT_IN_MAX: Final = 50_000
"""The same if this check only spends the rest of an allowance. Preparing so many operations takes half a second."""

_UNASKED_OPERATIONS_MAX: Final = 1_000
_UNASKED_WORK: Final = 100_000
_UNASKED_S: Final = 1.0
"""The limits for a user's model, if this check only spends the rest of an explanation's allowance. It seldom decides a
longer history, and one `step` may take far longer than the work that is counted for it."""


def with_weaker_orders(
    operations: Sequence[Operation],
    verdict: NotLinearizable,
    model: Model,
    *,
    budget: Budget | None = None,
    started: float | None = None,
    engine: str = "auto",
) -> NotLinearizable:
    """Return the verdict with `also["sequential"]` set to True, False, or None for undecided.

    The result is None if a limit is reached, or if there are more than `OPERATIONS_MAX` operations, in
    which case they are not examined at all.

    `operations` and `model`, including its initial state, must be the ones that produced `verdict`.
    `started` is the `time.monotonic` value at which the budget began to run; the default is now.
    `engine` is as for `gong.check`.
    """
    meter, kept, most = meter_since(budget, started), None, OPERATIONS_MAX
    if meter.is_allowance and is_built_in(model):
        most = _UNASKED_BUILT_IN_MAX
    elif meter.is_allowance:
        meter, most = meter.allowing(_UNASKED_WORK, most_s=_UNASKED_S), _UNASKED_OPERATIONS_MAX
    meter = meter.allowing(allowed_work(model, len(operations), most=_WORK_MAX))
    if not meter.is_late() and len(operations) <= most:
        judged = list(without_annotations(with_distinct_ranks(list(operations)), model))
        with suppress(
            StepError, VariantError
        ):  # the model need not expect orders that contradict real time
            kept = _is_sequential(judged, model.reading(judged), meter, engine)
    if kept and not is_built_in(model) and any(o.pycall and o.pycall.objects for o in operations):
        kept = None  # that search has not compared the identities of the results
    return replace(verdict, also={**verdict.also, "sequential": kept})


def _is_sequential(
    operations: list[Operation], model: Model, meter: Meter, engine: str
) -> bool | None:
    found = search_history(
        operations, model, Consistency.SEQUENTIAL, meter, engine=engine, explain_work=0
    )
    if isinstance(found, Accepted):
        try:
            with limited(meter):
                wrong = validate_order(operations, model, found.order, Consistency.SEQUENTIAL)
        except LimitReached:
            return None
        assert wrong is None, f"the search produced an invalid witness: {wrong}"
        return True
    return False if isinstance(found, Refuted) else None
