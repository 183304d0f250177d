"""The native sweeps on columns, which find an order for each key that has an easy one.

A sweep never proves a violation. Its orders are replayed in C++ by code that shares nothing with it,
and where it finds no order it leaves a hint for `gong.checker.linearizability.excerpts`.
`docs/internals/engines.md` explains the algorithms.
"""

from functools import partial
from typing import TYPE_CHECKING, Final

from gong.checker.linearizability.columnar.operations import IS_NATIVE, NativeHistory, NativeOrder
lazy from gong.checker.budget import Meter
lazy from gong.checker.limits import LimitReached, Watch, check_limits, limited
lazy from gong.checker.linearizability.columnar.initial_states import (
    SweptAfterPrelude,
    sweep_from_initial,
)
lazy from gong.checker.linearizability.engine import HistoryAccepted, Progress, Task
lazy from gong.checker.model import Model
lazy from gong.checker.verdict import Statistics
lazy from gong.history.columns import Columns

if TYPE_CHECKING or IS_NATIVE:
    from gong.checker._native import Swept, sweep

NARROW_ABOVE: Final = 64
"""Keys with at most this many operations are checked whole, which gives a better explanation."""


def run(task: Task) -> HistoryAccepted | Progress:
    """Sweep all keys, and keep the orders that were found."""
    swept = sweep_all(task.columns, task.model, task.meter)
    if swept is None:
        return Progress()
    order = NativeOrder(memoryview(swept.order).cast("i"))
    statistics = Statistics(partitions=swept.objects, engines=swept.engines)
    left = swept.left
    if not left:
        return HistoryAccepted(order, statistics)
    return Progress(order=order, left=left, statistics=statistics, stuck=swept)


def sweep_all(columns: Columns, model: Model, meter: Meter) -> Swept | SweptAfterPrelude | None:
    """Run the sweeps. Return None if they reach a limit, or if the history or the initial state is not plain."""
    if not set(columns.native.names) <= set(model.operations):
        return None
    check_limits()
    try:
        with limited(meter):
            if model.initial == type(model).initial:
                return _sweep(columns, model)
            return sweep_from_initial(columns, model, partial(_sweep, model=model))
    except LimitReached:
        check_limits()
        return None  # the sweep has freed its memory, and another engine may need less


def _sweep(columns: Columns, model: Model) -> Swept | None:
    with Watch() as watch:
        return sweep(NativeHistory(columns, model), NARROW_ABOVE, watch)
