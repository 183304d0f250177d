"""Find out whether a history with a violation was already invalid when its first fault began.

The violation that a check shows may be a late occurrence of a bug that needs no fault at all.
"""

from bisect import bisect_left
from typing import Final

from msgspec.structs import replace

lazy from gong.checker import pipeline
lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import OperationError
lazy from gong.checker.explain.wording.timeline import where
lazy from gong.checker.follow_up.lost_writes import OPERATIONS_MAX
lazy from gong.checker.follow_up.time_allowance import allowed_work, own_allowance
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.stages.case import Options
lazy from gong.checker.verdict import Counterexample, Invalid, NotLinearizable, Undecided
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.analysis import Timings

_WORK_MAX: Final = 2_000_000
_SENTENCE: Final = "The history was already invalid before the first fault"
_CUT_SHORT: Final = "No time was left to check the operations before the first fault by themselves."


def remark_on_beginning(
    found: Counterexample,
    history: History,
    model: Model,
    *,
    guarantee: str,
    first_fault: float,
    meter: Meter | None = None,
) -> str:
    """Return a sentence if the operations before the first fault have a violation, and else "".

    Under the other guarantees, a read may see a later write, or a violation needs the final reads.
    """
    is_linearizable = guarantee == "linearizable" and not isinstance(model, GuaranteeModel)
    if not (is_linearizable or traits_of(model).is_transactional):
        return ""
    involved = [history.operations[index] for index in found.operations]
    if all(_has_ended(each, first_fault) for each in involved):
        return ""  # the explanation says that the first fault came later
    meter = meter or own_allowance(len(history.operations))
    if meter.is_late():
        return _CUT_SHORT
    timings = Timings(history.operations)
    count = min(bisect_left(timings.calls, first_fault), OPERATIONS_MAX)
    until = min([first_fault, *timings.calls[count : count + 1]])
    earlier = operations_at(history, sorted(timings.positions[:count]))
    beginning = [
        replace(each, index=number)
        if _has_ended(each, until)
        else replace(each, index=number, outcome=Outcome.UNKNOWN, return_=None, output=None)
        for number, each in enumerate(earlier)
    ]
    if all(each.outcome is not Outcome.OK for each in beginning):
        return ""
    work = allowed_work(model, len(beginning), most=_WORK_MAX)
    budget = meter.allowing(work).as_budget()
    try:
        verdict = pipeline.run(beginning, model, budget, Options(consistency=guarantee))
    except OperationError:  # these operations are ambiguous without the others
        return ""
    if not isinstance(verdict, NotLinearizable | Invalid):
        return _CUT_SHORT if isinstance(verdict, Undecided) and meter.is_late() else ""
    early = verdict.counterexample
    place = where(earlier[early.culprit], shows_session=False)
    return f"{_SENTENCE}, so this bug may need none: {early.anomaly} ({place})."


def _has_ended(operation: Operation, time: float) -> bool:
    return operation.return_time is not None and operation.return_time < time
