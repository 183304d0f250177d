"""The stages of a check, in their order. Their code is in `gong.checker.stages`."""

from collections.abc import Iterable
from contextlib import AbstractContextManager, nullcontext

from gong.checker.budget import Budget, Meter
from gong.checker.errors import CheckerError
from gong.checker.explain.optional import optional
from gong.checker.guarantee import GuaranteeModel
from gong.checker.model import Model
from gong.checker.stages import doubts
from gong.checker.stages.case import Case, HasOperations, Options, validate
from gong.checker.stages.confirmation import confirm
from gong.checker.stages.decision import decide, decide_guarantee, preload
from gong.checker.stages.explanation import explain, with_counts
from gong.checker.support.progress import note_violation
from gong.checker.verdict import Invalid, NotLinearizable, Verdict
from gong.history import Operation


def _run_stages(case: Case) -> Verdict:
    """Validate, decide, confirm and explain. The verdict is certain once it is confirmed."""
    note_violation(is_found=False)
    with doubts.guarding(case):
        decision = case.within_limits(lambda: decide(validate(case)))
        with _refusing():
            doubts.reject_false_violation(case, decision)
        verdict, unshrunk = confirm(case, decision)
        with questioning(verdict):
            verdict = doubts.of_ignored_fields(case, verdict)
    return explain(case, verdict, unshrunk)


def run(
    history: Iterable[Operation] | HasOperations, model: Model, budget: Budget, options: Options
) -> Verdict:
    """Take a history through all stages. `gong.checker.check` documents the arguments and errors."""
    return finish(begin(history, model, budget, options))


def begin(
    history: Iterable[Operation] | HasOperations, model: Model, budget: Budget, options: Options
) -> Case:
    """Start the clock of a check."""
    if budget.time_limit_s is not None and not isinstance(model, GuaranteeModel):
        preload(model, options)  # the limit is for checking, not for imports
    return Case(history, model, Meter(budget), options)


def finish(case: Case) -> Verdict:
    """Return the verdict, and leave the valid history in the case."""
    if isinstance(case.model, GuaranteeModel):  # such a model decides and explains by itself
        verdict, case.names.history = decide_guarantee(case, case.model)
        return with_counts(verdict, case.history)
    verdict = _run_stages(case)
    with questioning(verdict):
        return doubts.of_recording(case, verdict)
    return verdict  # type: ignore[unreachable]


def questioning(verdict: Verdict) -> AbstractContextManager[None]:
    """Enclose a step that could change the outcome. A violation survives a bug in it, but a pass does not."""
    if not isinstance(verdict, NotLinearizable | Invalid):
        return nullcontext()
    return _refusing()


def _refusing() -> AbstractContextManager[None]:
    """Enclose a step after a violation that may still refuse the input."""
    return optional("finish the check of the violation", CheckerError)
