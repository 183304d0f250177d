"""Find how far the history of one key is linearizable, by checking its beginnings.

The fast engines name any operations that contradict each other, such as the last of many stale reads.
The key may have had no valid order long before that.
"""

from collections.abc import Sequence
from math import inf

lazy from gong.checker import pipeline
lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.prefix import as_of
lazy from gong.checker.limits import LimitReached, watched
lazy from gong.checker.model import Model
lazy from gong.checker.stages.case import Options
lazy from gong.checker.verdict import Counterexample, Linearizable, NotLinearizable, Undecided
lazy from gong.history import Operation, Outcome


def check_until(
    part: Sequence[Operation], model: Model, meter: Meter, end: float = inf
) -> list[int] | Counterexample:
    """Check one key's operations as they were at the rank `end`, within the meter's current share.

    Returns a valid order, or a counterexample that has only its operations and its rule.

    Raises:
        LimitReached: the check did not decide.
    """
    originals = [o for o in watched(part) if o.call <= end and not _had_no_effect(o, model, end)]
    beginning = as_of(originals, end)
    if all(o.outcome is not Outcome.OK for o in beginning):
        return []
    options = Options(shrink=False, distrusts_model=False)
    try:
        verdict = pipeline.run(beginning, model, meter.as_budget(), options)
    except OperationError as why:  # these operations are ambiguous without the others
        raise LimitReached(str(why)) from why
    if isinstance(verdict, Undecided):
        raise LimitReached(verdict.reason)
    if isinstance(verdict, Linearizable):
        return [originals[number].index for number in verdict.witness.order]
    assert isinstance(verdict, NotLinearizable)
    found = verdict.counterexample
    indices = tuple(originals[number].index for number in found.operations)
    return Counterexample(originals[found.operation].index, indices, "", found.key, found.rule)


def _had_no_effect(operation: Operation, model: Model, end: float) -> bool:
    """Return whether an operation that was in flight turned out to change nothing."""
    is_in_flight = operation.return_ is not None and operation.return_ > end
    return (
        is_in_flight and not model.nondeterministic and model.is_observer(model.action(operation))
    )


def last_valid(
    part: Sequence[Operation], model: Model, meter: Meter, ends: Sequence[float]
) -> tuple[list[int], Counterexample | None]:
    """Find the last of the ascending ranks `ends` at which the key is linearizable.

    Returns the order at that rank, and the counterexample at the next one if there is a next one.

    Raises:
        LimitReached: one of the checks did not decide.
    """
    order: list[int] = []
    found = None
    valid, violated, stride = -1, len(ends), 1
    while violated - valid > 1:
        middle = max(violated - stride, (valid + violated) // 2)  # usually the last one is valid
        result = check_until(part, model, meter, ends[middle])
        if isinstance(result, Counterexample):
            violated, found, stride = middle, result, 4 * stride
        else:
            valid, order, stride = middle, result, len(ends)
    return order, found
