"""Confirm a contradiction that the native zones found.

It consists of a handful of operations, and only these become Python objects. The Python implementation of
zones, which is written and tested separately, must find the same violation, and explains it.
"""

from dataclasses import replace

lazy from gong.checker.explain.findings import Incompatible, mention
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.linearizability.engine import Excerpt, HistoryRefuted, Task
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.specialized.registers.register import RegisterZones
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.verdict import Statistics


def run(task: Task) -> HistoryRefuted:
    """Return the violation, with an excerpt if its core is among the few operations."""
    claimed, model = task.progress.contradiction, task.model
    assert claimed is not None
    indices = tuple(sorted({index for index in claimed.operations if index >= 0}))
    few = operations_at(task.history, indices)
    found = RegisterZones().decide(few, model)
    assert isinstance(found, Refuted), f"{claimed.rule} of {indices} is not a violation: {found}"
    counterexample = replace(found.counterexample, rule=found.rule)
    statistics = Statistics(engines={RegisterZones.name: 1})
    if claimed.has_origins:
        # These are the writes and some reads of a few values. So all other reads may be deleted, and
        # then all other values.
        steps = (Step(rule=Rule.OBSERVERS, keep=indices), Step(rule=Rule.VALUES, keep=indices))
        return HistoryRefuted(
            counterexample, statistics, excerpt=Excerpt(few, steps, shrink_now=True)
        )
    # The values of a cas chain can only be deleted together, and this chain is long. The write of the
    # value that a cas found may be missing from the few operations, so they cannot show its origin.
    finding = Incompatible(tuple(mention(operation, model) for operation in few))
    details = explanation_of(finding, counterexample.key)
    return HistoryRefuted(replace(counterexample.explained(details), is_brief=True), statistics)
