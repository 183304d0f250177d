"""Words for the findings of the general search, which serves every model."""

from contextlib import suppress
from functools import singledispatch
from itertools import islice
from typing import Final

from gong.checker.explain.wording.phrases import Words, allowing_for, sentences, states, unworded
lazy from gong.checker.errors import ModelError, VariantError
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import Mention
lazy from gong.checker.explain.wording.collections import unexplained_removal
lazy from gong.checker.explain.wording.sets_and_locks import unexplained_lock
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.limits import LimitReached
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.values import show
lazy from gong.history.operation import READS

words_for: Final = singledispatch(unworded)

_EXPECTED_MAX: Final = 3


@words_for.register
def _(found: findings.NoLinearizationPoint, timeline: Timeline) -> Words:
    step = timeline.step(found.culprit)
    fallback = (
        Anomaly.NO_VALID_ORDER,
        f"the result of {step} is impossible in every order of the operations",
    )
    anomaly, summary = _named(found) or fallback
    reason = sentences(
        _possible(found, timeline),
        _expected(found),
        allowing_for(found.unknown, timeline),
        _origin(found, timeline),
    )
    return Words(
        anomaly,
        summary,
        reason
        or (
            f"The operations that completed before {step} have a valid order, but {step} fits "
            "into none."
        ),
    )


def _named(found: findings.NoLinearizationPoint) -> tuple[Anomaly, str] | None:
    """Name the anomaly if the finding alone proves it."""
    culprit = found.culprit
    traits = traits_of(culprit.model)
    if traits.is_lock:
        return unexplained_lock(culprit)
    match found.origin:
        case findings.Undone(by=by) | findings.OnlyInitialState(until=Mention() as by):
            is_register = traits.is_register and by.operation.f != "append"
            if is_register and culprit.operation.f in READS:
                value = show(culprit.action.output)
                return Anomaly.STALE_READ, f"{value} was read after it had been overwritten"
        case _:
            pass
    return unexplained_removal(found)


def _possible(found: findings.NoLinearizationPoint, timeline: Timeline) -> str:
    if not found.possible:
        return ""
    model = found.culprit.model
    when = f"When {timeline.step(found.culprit)} completed, the {model.state_noun} could"
    possible = states(found.possible, model)
    if not found.are_all:
        return f"{when} be {possible}, for example."
    unless = ", unless an operation with unknown outcome changed it"
    return f"{when} only be {possible}{unless if found.unless_unanswered else ''}."


def _expected(found: findings.NoLinearizationPoint) -> str:
    """Say what the method of a class returns in the possible states."""
    own, action = class_model(found.culprit.model), found.culprit.action
    if own is None or not found.possible:
        return ""
    with suppress(LimitReached, ModelError, VariantError):  # the states alone are also right
        results = dict.fromkeys(show(own.compared(state, action)[1]) for state in found.possible)
        shown = " or ".join(islice(results, _EXPECTED_MAX))
        others = ", for example" if len(results) > _EXPECTED_MAX else ""
        return f"There, the model expects {shown}{others}."
    return ""


def _origin(found: findings.NoLinearizationPoint, timeline: Timeline) -> str:
    """Say where the result could have come from, and why it did not."""
    model, step = found.culprit.model, timeline.step(found.culprit)
    match found.origin:
        case findings.NoStateAllows():
            return "No earlier state allows this result either."
        case findings.OnlyInitialState(state, until):
            start = f"The result was possible at the start, when the {model.state_noun} was"
            start = f"{start} {model.describe_states(state)}"
            if until is None:
                return f"{start}, but the other operations rule out placing {step} there."
            return f"{start}, but no longer after {timeline.step(until)}."
        case findings.Sources(some):
            return (
                f"{timeline.several(some)} could lead to a state that allows this result, but the "
                "other results rule that out."
            )
        case findings.Undone(source, by, is_change):
            last = (
                f"The last operation that could make the result possible is {timeline.step(source)}"
            )
            how = "had been undone by the end of" if is_change else "was already gone in"
            return f"{last}, and its effect {how} {timeline.step(by)}."
        case None:
            return ""


@words_for.register
def _(found: findings.InvalidPrefix, timeline: Timeline) -> Words:
    step = timeline.step(found.culprit)
    why = "There was no time to look for the first operation that went wrong."
    return Words(
        Anomaly.NO_VALID_ORDER,
        f"no order explains all the results that had arrived when {step} completed",
        why if found.is_brief else "The first operation that went wrong may be an earlier one.",
    )


@words_for.register
def _(found: findings.Incompatible, timeline: Timeline) -> Words:
    return Words(
        Anomaly.NO_VALID_ORDER,
        f"the results of these {len(found.operations)} operations contradict each other",
        "In every order of the history, at least one of them would have had a different result.",
    )
