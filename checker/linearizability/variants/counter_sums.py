"""Check a counter whose adds returned numbers, which may be the sums after or before each add.

The history does not say which convention the counter uses, so both are tried, and an order for
either is a witness. If there is no such order, the counter may have lost an increment, or the
numbers may mean something else. The verdict is then undecided, unless the reads alone show a
violation.
"""

from collections.abc import Callable
from dataclasses import replace

lazy from gong.checker.answers import is_number
lazy from gong.checker.budget import Meter
lazy from gong.checker.explain.wording.timeline import THEN
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.partition import listed_parts
lazy from gong.checker.linearizability.witness import merge
lazy from gong.checker.model import Model
lazy from gong.checker.models.counter import Counter, SilentCounter, SumAfter, SumBefore
lazy from gong.checker.values import token
lazy from gong.checker.verdict import Linearizable, NotLinearizable, Undecided, Verdict
lazy from gong.findings import Kind
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import NUMBER, Columns


def choose(
    history: History, model: Model, meter: Meter, check: Callable[..., Verdict]
) -> Model | Verdict:
    """Return the model to check the history with, or the verdict if its adds returned sums."""
    if has_returned_sums(history, model):
        return _check_sums(history, model, meter, check)
    if history.columns is not None and _are_integers(history.columns, model):
        return model
    return model.reading(history.operations)


def has_returned_sums(history: History, model: Model) -> bool:
    """Whether any add returned a number other than its own argument."""
    if type(model) is not Counter:
        return False
    if (columns := history.columns) is not None:
        if all(told & 3 != NUMBER for told in columns.answers({"add"})):
            return False
        adds = (columns.of({"add"}, each) for each in (columns.native.value, columns.native.output))
        if all(told & 3 != NUMBER or told == asked for asked, told in set(zip(*adds, strict=True))):
            return False
    return any(returns_sum(operation, model) for operation in watched(history.operations))


def _are_integers(columns: Columns, model: Model) -> bool:
    """Whether only integers are added, so that nothing is rounded. No operation object is made."""
    amounts = columns.words(columns.native.value, {"add"})
    return type(model.initial) is int and all(word & 3 == NUMBER for word in amounts)


def returns_sum(operation: Operation, model: Model) -> bool:
    """Whether this operation is an add that returned a number other than its own argument."""
    return (
        type(model) is Counter
        and operation.f == "add"
        and operation.outcome is Outcome.OK
        and is_number(operation.output)
        and token(operation.output) != token(operation.value)
    )


def _check_sums(
    history: History, model: Model, meter: Meter, check: Callable[..., Verdict]
) -> Verdict:
    """Return the verdict for a history whose adds return sums. `check` checks one variant."""
    verdict = check(SilentCounter(model.initial), meter.rest())
    if not isinstance(verdict, Linearizable):
        return verdict
    why = ""
    for reading in (SumAfter(model.initial), SumBefore(model.initial)):
        order = _by_sum(history, reading)
        told = check(reading, meter.rest(), proposed=order, shrink=False)
        if isinstance(told, Linearizable):
            return told
        assert isinstance(told, NotLinearizable | Undecided)
        found = _contradiction(told) if isinstance(told, NotLinearizable) else told.reason
        why = why or found
    return Undecided(
        "the numbers that add returned could not be confirmed as the sums after the adds, or as "
        f"the sums before them ({why.removesuffix('.')}). The history is linearizable without "
        "these numbers, so omit them if they mean something else",
        replace(verdict.statistics, engines={}),
        doubt=Kind.UNCHECKED_RESULT,
    )


def _contradiction(verdict: NotLinearizable) -> str:
    """Name, in one line, the operation whose result is not the sum."""
    found = verdict.counterexample
    step = next(step for step in found.timeline if step.operation == found.culprit)
    return f"no order explains this result: {step.text.removeprefix(THEN)}"


def _by_sum(history: History, reading: SumAfter) -> list[int]:
    """Order the operations by their sums: the only candidate if all adds are positive and return."""

    def place(operation: Operation) -> tuple[float, bool, int]:
        if operation.f == "add" and is_number(operation.output):
            return reading.sum_after(operation.value, operation.output), False, operation.call
        seen = operation.output if is_number(operation.output) else 0
        return seen, operation.f != "add", operation.call

    completed = [
        operation for operation in watched(history.operations) if operation.outcome is Outcome.OK
    ]
    parts = listed_parts(completed, reading).values()
    return merge([sorted(part, key=place) for part in parts])
