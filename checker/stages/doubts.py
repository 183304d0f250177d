"""The mistakes in a history or a model that could cause a wrong verdict.

Each function refuses the input, or adds a caveat to the verdict.
"""

from collections.abc import Iterator
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from functools import partial

lazy from gong.checker.budget import WORK_PER_S, Budget, Meter
lazy from gong.checker.errors import ModelError, VariantError
lazy from gong.checker.input import guards, outside
lazy from gong.checker.input.class_mistakes import doubt_of_class
lazy from gong.checker.input.forwarded import with_forwarded
lazy from gong.checker.input.ignored_fields import caveat
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.left_out import reject_if_explained
lazy from gong.checker.input.mapped_calls import has_usual_operations, reject_unclear_calls
lazy from gong.checker.input.recorded_calls import identities_in, questioned
lazy from gong.checker.input.unrecorded_calls import unrecorded_calls
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.model import Model, defines
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.rows import recorded_calls
lazy from gong.checker.stages.case import Case, Decision, Options, Unshrunk
lazy from gong.checker.stages.decision import recheck
lazy from gong.checker.support.progress import note_violation
lazy from gong.checker.verdict import Invalid, NotLinearizable, Verdict
lazy from gong.findings import Finding
lazy from gong.history import History, Operation
lazy from gong.history.python_calls import UNRECORDED


def guarding(case: Case) -> AbstractContextManager[object]:
    """Return a block that refuses a class if its results have depended on state outside its objects."""
    if not case.is_distrusted:
        return nullcontext()
    return outside.guarding(case.model, lambda: case.history.operations)


def reject_false_violation(case: Case, decision: Decision) -> None:
    """Look for the mistakes in the input that can only cause a violation, if there is one."""
    if not isinstance(decision, Unshrunk | NotLinearizable | Invalid):
        return
    note_violation(is_found=True)
    case.names.reject_violation()
    found = (decision.found if isinstance(decision, Unshrunk) else decision).counterexample
    if left_out := case.left_out:
        in_real_time = case.options.consistency == "linearizable"
        operations = case.operations
        reject_if_explained(
            left_out, operations, found.operation, case.model, is_linearizability=in_real_time
        )
    guards.reject_false_violation(case.history, case.model, found, case.meter.budget)


def of_ignored_fields(case: Case, verdict: Verdict) -> Verdict:
    """Add what the file's ignored fields say about a violation, unless the model has its own objects."""
    history, model, options = case.given, case.model, case.options
    if not isinstance(verdict, NotLinearizable):
        return verdict
    if history.extra_fields is None or defines(model, "partition") or verdict.assumptions:
        return verdict
    plain = Options(engine=options.engine, consistency=options.consistency, shrink=False)
    found = caveat(
        interpreted(history, model),
        verdict.counterexample,
        case.meter,
        lambda operations, rest: recheck(History(operations=operations), plain, model, rest),
        in_real_time=options.consistency == "linearizable",
    )
    return replace(verdict, caveat=found)


def of_class(case: Case, verdict: NotLinearizable) -> NotLinearizable:
    """Say so if the violation may rest on a mistake in a user's class. The time may be up by now."""
    if not case.is_distrusted:
        return verdict
    meter = Meter(Budget(memory_limit_mb=case.meter.budget.memory_limit_mb)).allowing(WORK_PER_S)
    with suppress(LimitReached, ModelError, VariantError), limited(meter):
        culprit = verdict.counterexample.operation
        if found := doubt_of_class(case.history.operations, case.model, culprit):
            return replace(verdict, caveat=" ".join(filter(None, (verdict.caveat, found))))
    return verdict


def of_recording(case: Case, verdict: Verdict) -> Verdict:
    """Question the verdict with what the recorder has noticed. This needs the explanation."""
    header = case.given.header
    if any(of_unrecorded_calls(case, verdict)):
        return with_forwarded(verdict, header)  # the doubt says more than the refusals below
    if isinstance(verdict, NotLinearizable | Invalid) and _may_be_mapped(case):
        found, guarantee = verdict.counterexample, case.options.consistency
        reject_unclear_calls(case.operations, found, case.model, guarantee)
    if case.is_distrusted:
        if identities := identities_in(verdict, case.history.operations, header, case.model):
            verdict = identities.verdict(partial(_with_model, case))
        verdict = questioned(verdict, case.history.operations, header, case.model)
    return with_forwarded(verdict, header)


def of_unrecorded_calls(case: Case, verdict: Verdict) -> Iterator[Finding]:
    """Yield the doubts about a violation that calls which were not recorded may explain."""
    if not isinstance(verdict, NotLinearizable | Invalid):
        return
    if UNRECORDED in (header := case.given.header):
        found, guarantee = verdict.counterexample, case.options.consistency
        yield from unrecorded_calls(header, case.operations, found, case.model, guarantee)


def of_identities(case: Case, verdict: Verdict) -> Iterator[Finding]:
    """Yield the doubt about a pass of a class that has taken different objects for one."""
    if case.is_distrusted:
        header = case.given.header
        identities = identities_in(verdict, case.history.operations, header, case.model)
        if identities and (doubt := identities.doubt(partial(_with_model, case))):
            yield doubt


def _with_model(case: Case, operations: list[Operation], model: Model) -> Verdict:
    options = Options(consistency=case.options.consistency, shrink=case.options.shrink)
    return recheck(History(operations=operations), options, model, case.meter.rest())


def _may_be_mapped(case: Case) -> bool:
    """Whether a recording may have fitted calls to the model's operations. A file of columns has no such calls."""
    return bool(recorded_calls(case.history.operations)) and has_usual_operations(case.model)


def may_refuse_recording(case: Case) -> bool:
    """Whether what the recorder has noticed may overrule a violation."""
    if UNRECORDED in case.given.header or _may_be_mapped(case):
        return True
    return not is_built_in(case.model) and bool(recorded_calls(case.history.operations))
