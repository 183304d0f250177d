"""The last stage of a check: explain a verdict that is certain. It may be cut short."""

from dataclasses import replace
from time import perf_counter

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.linearizability.excerpts.refused_write import with_refused_write
lazy from gong.checker.linearizability.excerpts.wrong_part import with_wrong_part
lazy from gong.checker.linearizability.facts.decide import helpful_facts
lazy from gong.checker.linearizability.shrink.explaining import current_explaining
lazy from gong.checker.linearizability.shrink.listed_steps import as_part
lazy from gong.checker.stages import doubts
lazy from gong.checker.stages.case import Case, Unshrunk
lazy from gong.checker.stages.confirmation import shrink, verified
lazy from gong.checker.verdict import Invalid, NotLinearizable, Statistics, Undecided, Verdict
lazy from gong.history import History, Outcome
lazy from gong.history.columns import OUTCOMES


def explain(case: Case, verdict: Verdict, unshrunk: Unshrunk | None) -> Verdict:
    """Add the counts, and either the explanation of a violation or what would help an undecided check."""
    verdict = with_counts(verdict, case.history)
    match verdict:
        case NotLinearizable():
            return _explain_violation(case, verdict, unshrunk)
        case Invalid():
            with optional("explain the verdict"):
                return _with_origin(case, verdict)
        case Undecided() if verdict.hard_keys and case.options.consistency == "linearizable":
            with optional("say what would help the check"):
                facts = helpful_facts(case.operations, case.options.assumptions)
                return replace(verdict, helpful_facts=facts)
    return verdict


def _explain_violation(case: Case, verdict: NotLinearizable, unshrunk: Unshrunk | None) -> Verdict:
    explaining = current_explaining()
    if explaining.announce is not None and not doubts.may_refuse_recording(case):
        explaining.announce(verdict)
    with doubts.guarding(case):
        allowance = explaining.open_allowance(
            case.meter, verdict.statistics.operations, is_users_model=case.is_distrusted
        )
        if not explaining.is_interrupted:
            with explaining.optional():
                if unshrunk is not None:
                    if verdict.is_confirmed or not explaining.needs_core:
                        unshrunk.task.meter = allowance
                    verdict = _with_smaller_core(case, verdict, unshrunk)
                verdict = _with_origin(case, verdict)
        with optional("explain the verdict"):
            if case.is_distrusted and (explaining.is_interrupted or not case.options.shrink):
                verdict = _as_part(case, verdict)
            verdict = doubts.of_class(case, verdict)
    return verdict


def _as_part(case: Case, verdict: NotLinearizable) -> NotLinearizable:
    """Without shrinking, the steps of a search only illustrate the violation."""
    is_all = len(verdict.counterexample.timeline) == verdict.statistics.operations
    if is_all or verdict.assumptions or case.options.consistency != "linearizable":
        return verdict
    return replace(verdict, counterexample=as_part(verdict.counterexample))


def _with_smaller_core(case: Case, settled: NotLinearizable, unshrunk: Unshrunk) -> NotLinearizable:
    """Give a certain verdict a smaller core and a better explanation, as far as the task's meter allows."""
    started, first = perf_counter(), settled.counterexample
    shrunk = shrink(unshrunk, case.options)
    assert isinstance(shrunk, NotLinearizable)
    if settled.is_confirmed and shrunk.counterexample.core not in ((), first.core):
        shrunk = verified(case, shrunk, unshrunk, unshrunk.task.meter)
    # If the verifier has rejected the smaller core, only the shrinking was wrong.
    found = shrunk.counterexample if isinstance(shrunk, NotLinearizable) else first
    if first.core and not found.core:
        found = replace(found, core=first.core, steps=first.steps)
    shrinking_s = settled.shrinking_s + perf_counter() - started
    return replace(settled, counterexample=found, shrinking_s=shrinking_s)


def _with_origin[Violation: (NotLinearizable, Invalid)](
    case: Case, verdict: Violation
) -> Violation:
    """Say where a value that was never written may have come from."""
    if verdict.counterexample.anomaly != Anomaly.NEVER_WRITTEN:
        return verdict
    try:
        with limited(case.meter.rest()):
            found = with_refused_write(verdict.counterexample, case.history, case.model)
            if found is verdict.counterexample:
                found = with_wrong_part(found, case.history, case.model)
    except LimitReached:  # the shorter explanation is also right
        return verdict
    return replace(verdict, counterexample=found)


def with_counts(verdict: Verdict, history: History) -> Verdict:
    """Count the outcomes in one place: engines skip failed operations, and a limit can stop them early."""
    if history.columns is not None:
        outcomes = bytes(history.columns.native.outcome)
        counted = Statistics(
            operations=len(outcomes),
            crashed=outcomes.count(OUTCOMES.index(Outcome.UNKNOWN)),
            failed=outcomes.count(OUTCOMES.index(Outcome.FAILED)),
        )
    else:
        counted = Statistics.of(history.operations)
    if not counted.operations:
        return verdict
    found = verdict.statistics
    statistics = replace(counted, partitions=found.partitions, engines=found.engines)
    return replace(verdict, statistics=statistics)
