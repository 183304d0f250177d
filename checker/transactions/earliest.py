"""Show an anomaly of lists with the earliest transactions that prove it.

The order of a list comes from its longest read, which is usually its last. An example may therefore cite
transactions from long after the anomaly, and a lost append even gives a cycle through all later writers
of its key. That would hide when the anomaly happened, and which faults came before it.

The cure is to analyse a beginning of the history. Each edge is justified by its own transactions and
one read, so an example from a beginning also holds in the whole history.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.limits import LimitReached, current_meter, limited, spend, watched
lazy from gong.checker.models.isolation import IsolationClaim
lazy from gong.checker.transactions.found import Analysis, BadRow, Proof, ReadAnomaly
lazy from gong.checker.transactions.graph import NOBODY
lazy from gong.checker.transactions.results import examples_of, members_of
lazy from gong.checker.transactions.survey import Survey
lazy from gong.history import History, Operation, Outcome

_MEMBERS_MAX: Final = 3
_WORK: Final = 2_000_000
_WORK_PER_TRANSACTION: Final = 20
"""The work for this search, and that of analysing one transaction. A long history adds one whole analysis."""


def prefer_early_example(
    survey: Survey,
    history: History,
    claim: IsolationClaim,
    analyse: Callable[[History], Analysis],
) -> None:
    """Replace the example that will be the counterexample with the earliest one of its anomaly."""
    examples = examples_of(survey, claim)
    if not examples:
        return
    name, example = examples[0]
    if len(members_of(example)) <= _MEMBERS_MAX and not history.annotations:
        return  # it is easy to read, and there are no faults to blame
    operations, found = survey.analysis.operations, survey.found[name]
    others = [each for each in found.examples if each is not example]
    # The history up to the end of the transaction `shown` has the anomaly.
    absent, shown = min(members_of(example)) - 1, _last_cited(example)
    stride = 1
    half = current_meter().part(2)  # the example must still be explained
    work = _WORK + _WORK_PER_TRANSACTION * len(operations)
    with suppress(LimitReached), limited(half.allowing(work)):
        while shown - absent > 1:
            last = min(absent + stride, (absent + shown) // 2)
            spend(_WORK_PER_TRANSACTION * last)
            beginning = replace(history, operations=_until(operations, last), columns=None)
            same = [each for other, each in _examples(beginning, claim, analyse) if other == name]
            if not same:
                absent, stride = last, 4 * stride
                continue
            survey.found[name] = found._replace(examples=[same[0], *others])
            shown = min(last, _last_cited(same[0]))


def _examples(
    history: History, claim: IsolationClaim, analyse: Callable[[History], Analysis]
) -> list[tuple[str, ReadAnomaly | BadRow | Proof]]:
    if all(each.outcome is not Outcome.OK for each in history.operations):
        return []
    survey = Survey(analyse(history), claim.levels, has_real_time=history.has_invocations)
    if survey.limit is not None:
        raise LimitReached(survey.limit)
    return examples_of(survey, claim)


def _last_cited(example: ReadAnomaly | BadRow | Proof) -> int:
    cycles = example.cycles if isinstance(example, Proof) else []
    readers = (edge.reader for cycle in cycles for edge in cycle if edge.reader != NOBODY)
    return max((*members_of(example), *readers))


def _until(operations: Sequence[Operation], last: int) -> list[Operation]:
    """Return the history as it was when the transaction `last` ended. The numbers stay the same."""
    end = operations[last].return_ or operations[last].call
    beginning: list[Operation] = []
    for operation in watched(operations):
        if operation.call > end:
            break
        is_open = operation.outcome is Outcome.OK and (operation.return_ or 0) > end
        changes = {"outcome": Outcome.UNKNOWN, "return_": None, "output": None} if is_open else {}
        beginning.append(structs.replace(operation, index=len(beginning), **changes))
    return beginning
