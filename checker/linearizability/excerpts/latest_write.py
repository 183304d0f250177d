"""Explain a stale read of null with the latest write that it missed.

Engines find the first write that contradicts such a read. The latest one is more useful, because
the data was lost between that write and the read.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.input.scope import without_annotations
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability.engine import Task
lazy from gong.checker.linearizability.shrink.cut_down import cut_down_within
lazy from gong.checker.linearizability.shrink.deletions import apply
lazy from gong.checker.linearizability.shrink.work import Facts, Work
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import GETS, OVERWRITES
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.verdict import NotLinearizable
lazy from gong.history import Operation, Outcome


def with_latest_write(task: Task, verdict: NotLinearizable) -> NotLinearizable:
    """Shrink the violation again, keeping the latest write, if that gives the same anomaly."""
    found, model = verdict.counterexample, task.model
    if not (found.core and found.anomaly is Anomaly.STALE_READ and traits_of(model).is_register):
        return verdict
    with suppress(LimitReached), limited(task.meter.rest()):
        read = _with_index(task.history.operations, found.operation)
        if read.f not in GETS or read.output is not None:
            return verdict
        part = _on_key_of(task, read)
        writes = (
            o for o in part if o.f in OVERWRITES and o.value is not None and end(o) < read.call
        )
        latest = max(writes, key=end, default=None)
        if latest is None or latest.index in found.core:
            return verdict
        kept = (latest.index, read.index)
        steps = (Step(rule=Rule.OBSERVERS, keep=kept), Step(rule=Rule.VALUES, keep=kept))
        work, facts = Work(part, model.initial), Facts(model, part)
        for step in steps:
            work = apply(step, work, facts)
        hint = replace(
            verdict, counterexample=replace(found, operations=kept, core=(), rule="search")
        )
        again = cut_down_within(task.meter, work.operations, hint, model, steps)
        if (
            set(kept) <= set(again.counterexample.core)
            and again.counterexample.anomaly is found.anomaly
        ):
            return replace(again, counterexample=replace(again.counterexample, rule=found.rule))
    return verdict


def _with_index(operations: Sequence[Operation], index: int) -> Operation:
    """Return an operation. In an excerpt of a history, its index is not its position."""
    if 0 <= index < len(operations) and operations[index].index == index:
        return operations[index]
    return next(o for o in watched(operations) if o.index == index)


def _on_key_of(task: Task, read: Operation) -> list[Operation]:
    """Return the operations on the read's key that may have taken effect."""
    model, key = task.model, task.model.partition(read)
    part = [
        o
        for o in watched(task.history.operations)
        if o.outcome is not Outcome.FAILED and model.partition(o) == key
    ]
    return list(without_annotations(part, model))
