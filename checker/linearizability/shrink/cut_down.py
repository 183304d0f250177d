"""Shrink a counterexample to its core, and explain the violation in terms of that core."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.budget import Budget, Meter, meter_since
lazy from gong.checker.errors import StepError, VariantError
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import without_annotations
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.per_key.one_key import check_key
lazy from gong.checker.linearizability.shrink import contradiction, faulty_writes
lazy from gong.checker.linearizability.shrink.core_explanation import (
    explain_core,
    with_faulty_writes,
)
lazy from gong.checker.linearizability.shrink.deletions import apply
lazy from gong.checker.linearizability.shrink.explaining import current_explaining
lazy from gong.checker.linearizability.shrink.faulty_writes import find_faulty_writes
lazy from gong.checker.linearizability.shrink.listed_steps import (
    BEGINNINGS,
    Draft,
    as_part,
    shows_core,
    with_contradiction,
)
lazy from gong.checker.linearizability.shrink.shrinker import Core, shrink
lazy from gong.checker.linearizability.shrink.valid_prefix import ValidPrefix, valid_prefix
lazy from gong.checker.linearizability.shrink.work import Facts, Work
lazy from gong.checker.model import Model, on_object_of
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.models.locality import has_source
lazy from gong.checker.rows import are_rows, possible
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.verdict import Counterexample, NotLinearizable
lazy from gong.history import History, Operation
lazy from gong.history.ranks import with_distinct_ranks

SHRINKING_WORK_MAX: Final = 10_000_000
"""The most work for shrinking, even if the budget allows more: a small core is only a convenience.
"""

_EXPLAINED_WORK_MAX: Final = 1_000_000
"""The same for a class whose faulty write is known, or whose violation is confirmed. Its updates cannot be
deleted, and each deleted read makes the next check harder.
"""

_UPDATES_MAX: Final = 200
"""No one reads a core with more updates."""

_DESCRIBING_WORK: Final = 200_000
"""The work for comparing the culprit of a core with what a user's model expects."""

_LISTING_WORK: Final = 200_000
"""The work for a valid order before the culprit, if only the steps of the explanation need one."""

_RECHECK_MAX: Final = 5_000
_RECHECK_SHARE: Final = 10
"""A violation found in a window is often explained better by checking the whole key again. That is
done only for short keys, and with a tenth of the time.
"""


def cut_down(
    operations: Iterable[Operation],
    verdict: NotLinearizable,
    model: Model,
    *,
    budget: Budget | None = None,
    started: float | None = None,
) -> NotLinearizable:
    """Shrink the violation to a core, as far as time allows. Without time, return it unchanged.

    `operations` and `model`, including its initial state, must be those that were checked.
    `started` is the `time.monotonic()` at which the budget began to run; the default is now.
    """
    if verdict.assumptions:  # it has no core, because the history may have an order without them
        return verdict
    return cut_down_within(meter_since(budget, started), operations, verdict, model)


def cut_down_within(
    check_meter: Meter,
    operations: Iterable[Operation],
    verdict: NotLinearizable,
    model: Model,
    taken: tuple[Step, ...] = (),
) -> NotLinearizable:
    """Like `cut_down`, but within the time that is left of a check.

    `taken` lists the steps that have already reduced one object's history to `operations`.
    """
    meter = check_meter.rest().allowing(SHRINKING_WORK_MAX)
    if meter.is_late():
        return verdict if is_built_in(model) else _as_part(verdict)
    faulty, draft, prefix, part = None, None, None, list[Operation]()
    # `step` may fail in a state that a part of the history allows, but that no order reaches.
    with suppress(LimitReached, StepError, VariantError):
        with limited(meter):
            part, model = _object_of(operations, verdict.counterexample, model)
        if not (taken or is_built_in(model)):
            culprit = verdict.counterexample.operation
            # Half is kept for a core if the verifier needs one, or if an excerpt makes it easy to find.
            keeps_half = not verdict.is_confirmed or verdict.counterexample.window
            share = check_meter.part(2 if keeps_half else 1).allowing(faulty_writes.WORK_MAX)
            # The calls on other keys cannot be at fault, and would make each state large.
            own, _ = _on_own_key(part, verdict.counterexample, model)
            prefix = valid_prefix(own, model, culprit, share, faulty_writes.WORK_MAX // 3)
            faulty = None if prefix is None else find_faulty_writes(prefix, share)
        is_known = faulty is not None or verdict.is_confirmed
        is_explained = is_known and class_model(model) is not None
        work = _EXPLAINED_WORK_MAX if is_explained else SHRINKING_WORK_MAX
        # No search of the whole object has finished for these proofs, so none could shrink them.
        rules = {step.rule for step in verdict.counterexample.steps}
        if Rule.ENTRIES in rules or (Rule.VERSIONS in rules and has_source(model)):
            verdict = replace(
                verdict, counterexample=replace(verdict.counterexample, is_brief=False)
            )
        elif not (verdict.is_confirmed and _stays_long(part, verdict.counterexample, model)):
            with limited(meter := check_meter.rest().allowing(work)):
                verdict, draft = _cut_down(part, verdict, model, meter, taken)
    if faulty is not None:
        found = with_faulty_writes(verdict.counterexample, faulty)
        draft = draft if found is verdict.counterexample else Draft(faulty)
        verdict = replace(verdict, counterexample=found)
    if is_built_in(model):
        return verdict
    return _with_contradiction(check_meter, verdict, draft, part, model, prefix=prefix)


def complete_steps(
    check_meter: Meter, operations: Iterable[Operation], verdict: NotLinearizable, model: Model
) -> NotLinearizable:
    """Add the missing steps to the explanation of a user's model, if an engine has already found the core."""
    found = verdict.counterexample
    if is_built_in(model) or shows_core(found):
        return verdict
    with suppress(LimitReached, StepError, VariantError), limited(check_meter.rest()):
        part, model = _object_of(operations, found, model)
        share = check_meter.rest().allowing(_LISTING_WORK)
        prefix = valid_prefix(part, model, found.operation, share, _LISTING_WORK)
        return _with_contradiction(check_meter, verdict, None, part, model, prefix=prefix)
    return _as_part(verdict)


def _with_contradiction(
    check_meter: Meter,
    verdict: NotLinearizable,
    draft: Draft | None,
    part: list[Operation],
    model: Model,
    *,
    prefix: ValidPrefix | None,
) -> NotLinearizable:
    """This has its own work, because shrinking may have used up the allowance."""
    meter = Meter(check_meter.budget, deadline=check_meter.deadline)
    with suppress(LimitReached, StepError, VariantError):
        with limited(meter.allowing(contradiction.WORK_MAX + _DESCRIBING_WORK + len(part))):
            found = with_contradiction(verdict.counterexample, draft, part, model, prefix)
        return replace(verdict, counterexample=found)
    return _as_part(verdict)


def _as_part(verdict: NotLinearizable) -> NotLinearizable:
    return replace(verdict, counterexample=as_part(verdict.counterexample))


def _on_own_key(
    part: list[Operation], found: Counterexample, model: Model
) -> tuple[list[Operation], tuple[Step, ...]]:
    """Take the first step of an excerpt if it deletes the other keys. The verifier confirms that it may."""
    if not (found.window and found.window[0].rule is Rule.VALUES and has_source(model)):
        return part, ()
    # More may remain than the step lists, because a search leaves out reads with an unknown outcome.
    return _left_by(found.window[:1], part, model), found.window[:1]


def _stays_long(part: list[Operation], found: Counterexample, model: Model) -> bool:
    """Whether shrinking could only delete reads between hundreds of updates, and no certificate would gain from that."""
    if current_explaining().needs_core or found.is_brief or found.window or not has_source(model):
        return False
    facts, start = Facts(model, part), next(o.call for o in part if o.index == found.operation)
    updates = sum(one.call < start and not facts.is_observer(one) for one in part)
    return updates > _UPDATES_MAX and facts.keys is None and not facts.locality.may_show_states


def cut_at_culprit(
    operations: Iterable[Operation], found: Counterexample, model: Model
) -> Counterexample:
    """Give a counterexample the core that needs no search: its window, or its object until the culprit returned."""
    part, model = _object_of(operations, found, model)
    if next(one.return_ for one in part if one.index == found.operation) is None:
        return found
    steps = found.window or (Step(rule=Rule.UNTIL, operation=found.operation),)
    own, taken = _on_own_key(part, found, model)
    core = tuple(sorted(one.index for one in _left_by(steps[len(taken) :], own, model)))
    key = Step(rule=Rule.KEY, operation=found.operation, key=found.key)
    return replace(found, core=core, steps=(key, *steps))


def _left_by(steps: Iterable[Step], part: list[Operation], model: Model) -> list[Operation]:
    work, facts = Work(part, model.initial), Facts(model, part)
    for step in steps:
        work = apply(step, work, facts)
    return work.operations


def _object_of(
    operations: Iterable[Operation], found: Counterexample, model: Model
) -> tuple[list[Operation], Model]:
    """Return the operations on the object of the violation, and the model that reads them."""
    if are_rows(operations):
        ranked = interpreted(History(operations=operations), model).operations
    else:
        history = interpreted(History(operations=[*watched(operations)]), model)
        ranked = with_distinct_ranks([*history.operations])
    model = model.reading(without_annotations(ranked, model))
    part = [*watched(possible(on_object_of(found.operation, ranked, model)))]
    return list(without_annotations(part, model)), model


def _cut_down(
    part: list[Operation],
    verdict: NotLinearizable,
    model: Model,
    meter: Meter,
    taken: tuple[Step, ...],
) -> tuple[NotLinearizable, Draft | None]:
    found = verdict.counterexample
    if found.is_brief and not (found.window and len(part) > _RECHECK_MAX):
        found = _in_full(part, model, found, meter)
        verdict = replace(verdict, counterexample=found)
    own, to_own = _on_own_key(part, found, model)
    core = shrink(own, model, found, meter)
    if core is None:
        return verdict, None
    # It keeps the same elements, or fewer.
    if any(step.rule is Rule.ELEMENTS for step in core.steps):
        taken = tuple(step for step in taken if step.rule is not Rule.ELEMENTS)
    core = structs.replace(core, steps=(*taken, *to_own, *core.steps))
    if not is_built_in(
        model
    ):  # shrinking may have used up the allowance, and must not have been in vain
        meter = Meter(meter.budget, deadline=meter.deadline).allowing(_DESCRIBING_WORK + len(part))
    with limited(meter):
        draft = explain_core(found, core, model, part)
        found = found if draft is None else found.explained(draft.worded(found.key))
    return replace(verdict, counterexample=_with_core(found, core)), draft


def _in_full(
    part: list[Operation], model: Model, brief: Counterexample, meter: Meter
) -> Counterexample:
    """Return a counterexample that says where the result could have come from, if time allows."""
    meter.share(_RECHECK_SHARE if brief.window else 1)
    _, found = check_key(part, model, "auto", meter)
    meter.share(1)
    return replace(found.counterexample, rule=found.rule) if isinstance(found, Refuted) else brief


def _with_core(found: Counterexample, core: Core) -> Counterexample:
    key = Step(rule=Rule.KEY, operation=found.operation, key=found.key)
    begun = [step.operation for step in core.steps if step.rule in BEGINNINGS]
    shown = {*core.operations, *(index for index in begun[-1:] if index is not None)}
    return replace(
        found,
        operation=core.counterexample.operation,
        operations=tuple(sorted(shown)),
        core=core.operations,
        steps=(key, *core.steps),
        is_minimal=core.is_minimal,
        is_brief=False,
        window=(),
        states=(),
    )
