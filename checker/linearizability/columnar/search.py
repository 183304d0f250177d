"""Run the native search on columns, for registers with repeated values or a cas that failed.

The C++ code knows the rules of registers, so it never calls the model. An order that it finds is replayed
in C++ by code that shares nothing with the search.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from gong.checker.limits import LimitReached, Watch, limited
from gong.checker.linearizability.columnar.operations import (
    IS_NATIVE,
    UNMENTIONED,
    NativeHistory,
    NativeOrder,
    initial_word,
)
from gong.checker.linearizability.engine import HistoryAccepted, HistoryRefuted, Task
from gong.checker.model import Model
from gong.checker.support.native_part import unexpected_status
from gong.checker.values import token, value_of
from gong.checker.verdict import (
    Counterexample,
    Statistics,
)
from gong.history.columns import Columns

if TYPE_CHECKING or IS_NATIVE:
    from gong.checker._native import RegistersSearched, search_registers

_CONFIGURATIONS: Final = 50_000
_CONFIGURATIONS_PER_OPERATION: Final = 4
"""What the search may explore before it declines in favour of the per-key check, which divides the time
fairly among keys. This takes about 0.1 s, plus four times what a history without backtracking needs."""

_EASY: Final = 1_000
"""Configurations that are explored without looking ahead, which yields all that an explanation needs."""

_SHARE: Final = 2
"""The search may use half of the time, so that later engines have the other half."""

LABEL: Final = "native"
"""The name in `Statistics.engines`, which it shares with the general search in C++."""


def run(task: Task) -> HistoryAccepted | HistoryRefuted | None:
    """Decide all keys, or decline if that takes more than this engine's share of steps or time."""
    columns, model, meter = task.columns, task.model, task.meter
    initial = initial_word(columns, value_of(model.initial))
    if initial is None:
        return None
    configurations = _CONFIGURATIONS + _CONFIGURATIONS_PER_OPERATION * len(columns)
    try:
        with limited(meter.part(_SHARE)), Watch() as watch:
            found = search_registers(
                NativeHistory(columns, model, initial), configurations, _EASY, watch
            )
    except LimitReached:
        return None
    if found.answer == "declined":
        return None
    statistics = Statistics(partitions=found.objects, engines={LABEL: found.objects})
    match found.answer:
        case "accepted":
            return HistoryAccepted(NativeOrder(found.order), statistics)
        case "refuted":
            return HistoryRefuted(_in_brief(columns, model, found), statistics)
        case _:
            raise unexpected_status(found.answer)


def _in_brief(columns: Columns, model: Model, found: "RegistersSearched") -> Counterexample:
    """Name the operation that no order can place. `cut_down` later finds the cause."""
    from gong.checker.explain.findings import InvalidPrefix, NoLinearizationPoint, mention  # noqa: PLC0415 - only violations need it
    from gong.checker.explain.wording import explanation_of  # noqa: PLC0415

    culprit = columns.operation(found.operation)
    values = tuple(
        model.initial if word == UNMENTIONED else token(columns.value(word))
        for word in found.values
    )
    named = mention(culprit, model)
    finding = NoLinearizationPoint(named, values) if values else InvalidPrefix(named)
    details = explanation_of(finding, culprit.key)
    return replace(Counterexample.of(culprit, found.beside, details), is_brief=True, states=values)
