"""Name the anomaly of an excerpt with the help of later results, which the excerpt leaves out.

A missing element is a lost write unless a later read returns it. A skipped item is an out-of-order delivery
unless the collection is later found empty. One or two more operations settle these questions.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from typing import Final

lazy from gong.checker.explain.diagnosis import diagnose
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.linearizability.engine import Task
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import REMOVALS
lazy from gong.checker.verdict import NotLinearizable
lazy from gong.history import Operation, Outcome
lazy from gong.history.columns import ABSENT, NULL

_CANDIDATES_MAX: Final = 1_000
"""The number of operations on other keys that are skipped in search of one on the violated key."""


def with_later_results(
    task: Task, excerpt: Sequence[Operation], verdict: NotLinearizable
) -> NotLinearizable:
    """Diagnose the core of an excerpt again, if a later result can change the name of its anomaly."""
    found, columns, model = verdict.counterexample, task.columns, task.model
    traits = traits_of(model)
    if traits.has_elements and found.anomaly is Anomaly.LOST_WRITE:
        reads = columns.of({"read"}, range(len(task.history.operations)))
        later = [index for index in reads if index > found.operation]
        extra = [
            *_first(task, found.operation, later),
            *_first(task, found.operation, reversed(later)),
        ]
    elif traits.is_collection and found.anomaly is Anomaly.OUT_OF_ORDER_DELIVERY:
        empty = columns.find([NULL, ABSENT], columns.native.output, REMOVALS, Outcome.OK)
        extra = _first(task, found.operation, (index for index in empty if index > found.operation))
    else:
        return verdict
    part = {operation.index: operation for operation in (*extra, *excerpt)}
    # If time runs out, the verdict stands with the explanation that it has.
    with suppress(LimitReached), limited(task.meter.rest()):
        finding = (
            diagnose([part[index] for index in sorted(part)], model, found.core) if extra else None
        )
        if finding is not None:
            return replace(
                verdict, counterexample=found.explained(explanation_of(finding, found.key))
            )
    return verdict


def _first(task: Task, culprit: int, indices: Iterable[int]) -> list[Operation]:
    """Return the first of these operations that completed on the culprit's key, if there is one."""
    operations, partition = task.history.operations, task.model.partition
    key = partition(operations[culprit])
    candidates = (operations[index] for index in islice(indices, _CANDIDATES_MAX))
    return list(
        islice((o for o in candidates if o.outcome is Outcome.OK and partition(o) == key), 1)
    )
