"""The stages of a check, in their order. Their code is in `gong.checker.stages`."""

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext

lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.errors import CheckerError
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.model import Model
lazy from gong.checker.stages import doubts
lazy from gong.checker.stages.case import Case, Options, validate
lazy from gong.checker.stages.confirmation import confirm
lazy from gong.checker.stages.decision import decide, decide_guarantee
lazy from gong.checker.stages.explanation import explain, with_counts
lazy from gong.checker.support.preloading import preload_for
lazy from gong.checker.support.progress import note_violation
lazy from gong.checker.verdict import Invalid, NotLinearizable, Verdict
lazy from gong.history import History, Operation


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


def run(operations: Sequence[Operation], model: Model, budget: Budget, options: Options) -> Verdict:
    """Take a part of a history through all stages. `gong.check` documents the arguments and errors."""
    return finish(begin(History(operations=operations), model, budget, options))


def begin(
    history: History,
    model: Model,
    budget: Budget,
    options: Options,
    unread: Iterator[Operation] | None = None,
) -> Case:
    """Start the clock of a check."""
    preload_for(budget.time_limit_s)
    return Case(history, model, Meter(budget), options, unread)


def finish(case: Case) -> Verdict:
    """Return the verdict, and leave the valid history in the case."""
    if isinstance(case.model, GuaranteeModel):  # such a model decides and explains by itself
        verdict = decide_guarantee(case, case.model)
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
