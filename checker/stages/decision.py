"""The second stage of a check: find an order or a violation."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from msgspec import structs

lazy from gong.checker import sequential
lazy from gong.checker.assumptions import NO_ASSUMPTIONS, Assumptions, carried_deadline_s
lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.causal.decide import check_causal
lazy from gong.checker.errors import OperationError, VariantError
lazy from gong.checker.explain.hard_keys import HardKey, Suspicion
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.guards import reject_false_violation
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import place_of_incomparable, why_nothing_to_check
lazy from gong.checker.input.suspect_answers import reject_ambiguous_results
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability import lazy_engines, plan
lazy from gong.checker.linearizability.engine import Task
lazy from gong.checker.linearizability.facts.decide import guided, under_facts
lazy from gong.checker.linearizability.search.prepare import validate_against_model
lazy from gong.checker.model import CAUSAL, Model
lazy from gong.checker.sequential.proposed import verified, verified_stamps
lazy from gong.checker.stages.case import (
    Case,
    Decision,
    Options,
    Unshrunk,
    validate,
    well_formed,
)
lazy from gong.checker.stages.confirmation import shrink
lazy from gong.checker.stages.engines import new_task, run_plan
lazy from gong.checker.support.progress import preferring
lazy from gong.checker.values import IncomparableError
lazy from gong.checker.verdict import Invalid, Linearizable, Statistics, Undecided, Verdict
lazy from gong.findings import Kind
lazy from gong.history import History


def decide(case: Case) -> Decision:
    """Decide a valid history, usually with the engines that `gong.checker.linearizability.plan` names."""
    if (decision := _without_engines(case)) is not None:
        return decision
    task, engines = new_task(case.history, case.model, case.meter, case.options)
    if hints := _hints(case.history, case.options):
        return _guided(task, engines, hints)
    decision = run_plan(task, (*engines, plan.PER_KEY))
    assert decision is not None
    return decision


def decide_guarantee(case: Case, model: GuaranteeModel) -> Verdict:
    """Validate the history, and let the model decide."""
    try:
        with limited(case.meter):
            recorded = well_formed(case)
            case.history = interpreted(recorded, model)
            verdict = model.decide(recorded, case.options.consistency, case.options.engine)
    except LimitReached as why:
        verdict = Undecided(f"{why} before the check ended", doubt=Kind.NOT_CHECKED)
    except IncomparableError as why:
        raise OperationError(f"{place_of_incomparable(case.operations)}: {why}") from why
    if isinstance(verdict, Invalid):
        reject_false_violation(case.history, model, verdict.counterexample, case.meter.budget)
    return verdict


def recheck(
    history: History, options: Options, model: Model, meter: Meter, **changes: object
) -> Verdict:
    """Check a valid history again with another model or other options, within the same budget."""
    options = structs.replace(options, **({"proposed": None, "distrusts_model": False} | changes))
    return shrink(_decide_anew(Case(history, model, meter, options)), options)


def _decide_anew(case: Case) -> Decision:
    return case.within_limits(lambda: decide(validate(case)))


def _without_engines(case: Case) -> Decision | None:
    """Return the verdict in the cases that do not go through this model's plan.

    These are a history without results, results that need a variant of the model, declared facts, a
    proposed order that is valid, and a consistency model other than linearizability.
    """
    history, model, meter, options = case.history, case.model, case.meter, case.options
    if (reason := why_nothing_to_check(history)) is not None:
        operations = case.operations
        validate_against_model(operations, model)
        return Undecided(
            reason, Statistics.of(operations), lacks_operations=True, doubt=Kind.NO_RESULT
        )
    again = partial(recheck, history, options)
    if (variants := plan.plan_of(model).variants) is not None:
        choose = lazy_engines.variant_chooser(variants)
        chosen = choose(history, model, meter, again)
    else:
        chosen = model.reading(history.operations)
    if not isinstance(chosen, Model):
        return chosen
    if chosen is not model:
        with suppress(VariantError):  # the model itself is checked then
            trusting = structs.replace(options, distrusts_model=False)
            return _decide_anew(Case(history, chosen, meter.rest(), trusting))
    if options.assumptions:
        return _under_facts(case)
    if options.consistency == CAUSAL:
        reject_ambiguous_results(history, model)
        linearize = partial(again, model, meter, consistency="linearizable", shrink=False)
        return check_causal(case.operations, model, options.engine, linearize)
    if options.proposed is not None:
        verdict = verified(case.operations, model, options.proposed, options.consistency)
        if verdict is not None:
            return verdict
    if options.consistency != "linearizable":
        return _check_process_order(case)
    return None


def _check_process_order(case: Case) -> Verdict:
    """Check sequential consistency or multi-dispatch linearizability, in which keys are not independent."""
    history, model, meter, options = case.history, case.model, case.meter, case.options
    reject_ambiguous_results(history, model)
    operations, consistency = case.operations, options.consistency
    if options.engine == "auto":
        meter.share(2)  # the search must have its turn
        try:
            if (verdict := verified_stamps(operations, model, consistency)) is not None:
                return verdict
        except LimitReached:
            pass  # the search gets the rest, and reports the limit if it is reached again
        finally:
            meter.share(1)

    def linearize(share: Budget) -> Verdict:
        wants_core = options.shrink and consistency == "mdl"
        return recheck(
            history, options, model, Meter(share), shrink=wants_core, consistency="linearizable"
        )

    order = sequential.Consistency(consistency)
    return sequential.check(
        operations, model, order, meter, engine=options.engine, linearize=linearize
    )


def _under_facts(case: Case) -> Decision:
    history, model, meter, options = case.history, case.model, case.meter, case.options
    plain = structs.replace(
        options, assumptions=NO_ASSUMPTIONS, uses_hints=False, distrusts_model=False
    )

    def check_plainly(turn: Meter) -> Decision:
        decision = _decide_anew(Case(history, model, turn, plain))
        if isinstance(decision, Unshrunk):
            decision.task.meter = meter  # shrinking is not a part of the turn
        return decision

    reject_ambiguous_results(history, model)
    return under_facts(case.operations, model, options.assumptions, meter, check_plainly)


def _hints(history: History, options: Options) -> Assumptions:
    """Return the facts that a history carries. They guide only the automatic choice of engines."""
    if options.engine != "auto" or not options.uses_hints:
        return NO_ASSUMPTIONS
    if history.columns is not None:
        has_stamps = history.columns.native.stamp is not None
    else:
        has_stamps = any(operation.stamp is not None for operation in history.operations)
    deadline_s = carried_deadline_s(history.header) if history.has_times else None
    return Assumptions(trust_stamps=has_stamps, effect_within_s=deadline_s)


def _guided(task: Task, engines: Sequence[str], hints: Assumptions) -> Decision:
    """Run the plan, but try the order that the hints suggest before the keys are searched."""
    if (decision := run_plan(task, engines)) is not None:
        return decision
    reject_ambiguous_results(task.history, task.model)
    found = guided([*watched(task.history.operations)], task.model, hints)
    if isinstance(found, Linearizable):
        return found
    with preferring(None if found is None else (found.operation, found)):
        decision = run_plan(task, (plan.PER_KEY,))
    assert decision is not None
    if found is None or not isinstance(decision, Undecided):
        return decision
    return replace(decision, hard_keys=_suspecting(decision.hard_keys, found, task))


def _suspecting(hard: Sequence[HardKey], found: Suspicion, task: Task) -> tuple[HardKey, ...]:
    """Prefer the suspicion that the facts give to those of the searches, if its key is undecided."""
    key = next(o.key for o in task.history.operations if o.index == found.operation)
    own = next((one for one in hard if one.key in (key, None)), None)
    if own is None:
        return tuple(hard)
    return tuple(replace(one, suspicion=found if one is own else None) for one in hard)
