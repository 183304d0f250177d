"""Check registers in which each value is written once, with the native zone algorithm.

Neither answer is trusted. An order is replayed in C++ by code that shares nothing with the engine, and a
contradiction is confirmed in Python by `gong.checker.linearizability.excerpts.contradiction`.
"""

from typing import TYPE_CHECKING, Final

from gong.checker.linearizability.columnar.operations import (
    IS_NATIVE,
    NativeHistory,
    NativeOrder,
    initial_word,
)
lazy from gong.checker.linearizability.engine import HistoryAccepted, Progress, Result, Task
lazy from gong.checker.values import value_of
lazy from gong.checker.verdict import Statistics, Undecided
lazy from gong.findings import Kind

if TYPE_CHECKING or IS_NATIVE:
    from gong.checker._native import judge_registers

LABEL: Final = "zones"
"""The name in `Statistics.engines`, which it shares with the same algorithm in Python."""


def run(task: Task) -> Result:
    """Decide all keys, or decline, for example because a value that was read was written twice."""
    initial = initial_word(task.columns, value_of(task.model.initial))
    if initial is None:
        return None
    left_s = task.meter.left_s()
    seconds = -1.0 if left_s is None else left_s
    found = judge_registers(NativeHistory(task.columns, task.model, initial), seconds)
    match found.answer:
        case "accepted":
            engines = {LABEL: found.objects} if found.objects else {}
            return HistoryAccepted(
                NativeOrder(found.order), Statistics(partitions=found.objects, engines=engines)
            )
        case "refuted":
            return Progress(statistics=Statistics(partitions=found.objects), contradiction=found)
        case "stopped":
            reason = f"the time limit of {task.meter.budget.time_limit_s:g} s was reached"
            return Undecided(reason, Statistics(partitions=found.objects), doubt=Kind.NOT_CHECKED)
        case _:
            return None
