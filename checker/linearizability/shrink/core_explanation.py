"""Choose the explanation of a violation once it has been shrunk to a core."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

lazy from gong.checker.explain.diagnosis import diagnose
lazy from gong.checker.explain.diagnosis.own_models import difference_among, difference_in_part
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import (
    LISTED_MAX,
    Counted,
    Element,
    FaultyWrites,
    Finding,
    Lock,
    NoLinearizationPoint,
    OnlyInitialState,
    Scope,
    Undone,
    as_recorded,
    mention,
    mentions_in,
)
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.limits import LimitReached
lazy from gong.checker.linearizability.shrink import knowledge
lazy from gong.checker.linearizability.shrink.counting import effect
lazy from gong.checker.linearizability.shrink.listed_steps import BEGINNINGS, Draft
lazy from gong.checker.linearizability.shrink.shrinker import Core
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.locality import Locality
lazy from gong.checker.support.shrink_steps import PartKind, Rule
lazy from gong.checker.values import scalars, token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation


def explain_core(
    found: Counterexample, core: Core, model: Model, part: Sequence[Operation]
) -> Draft | None:
    """Explain a core, of which `found` is the counterexample from before shrinking. None keeps its explanation.

    A diagnosis comes first, so that a common bug has the same explanation whichever engine found it.
    Next is the finding of a specialised engine, if the core consists of the operations that it names.
    Otherwise the finding about the core is the shortest. It is not used if shrinking deleted operations
    that may have produced the culprit's result, because it could not say where that result came from.
    """
    if not is_built_in(model) and (own := _of_own_model(found, core, model, part)) is not None:
        return own
    unexplained = (
        core.counterexample.operation if isinstance(core.finding, NoLinearizationPoint) else None
    )
    # Shrinking may have used up the time, and its core must not be lost.
    with suppress(LimitReached):
        diagnosed = diagnose(part, model, (*core.operations, found.operation), unexplained)
        if diagnosed is not None:
            return Draft(diagnosed)
    begun = [step.operation for step in core.steps if step.rule in BEGINNINGS]
    rules = {step.rule for step in core.steps}
    is_partial = Rule.UNOBSERVED in rules or (Rule.SETTLED in rules and Rule.COUNTED not in rules)
    is_engines = found.rule != "search" and (
        Rule.ELEMENTS in rules or set(found.operations) <= {*core.operations, *begun}
    )
    # A limit may have cut the last check of the core short.
    is_bare = isinstance(core.finding, NoLinearizationPoint) and not core.finding.possible
    is_poorer = is_partial or (is_bare and not core.is_minimal)
    is_explained = is_engines or (is_poorer and found.operation == core.counterexample.operation)
    if is_explained and found.details is not None:  # the check of a prefix gives only a hint
        return None
    originals = {operation.index: operation for operation in part}
    # The core of a user's model often keeps bystanders, which would only distract from a known cause.
    is_relevant = traits_of(model).has_common_operations or not _names_its_cause(core.finding)
    is_listed = is_relevant and len(core.operations) <= LISTED_MAX
    context = [mention(originals[index], model) for index in core.operations if is_listed]
    if Rule.COUNTED in rules:
        return Draft(_counted(core, model, part), context=context)
    finding = as_recorded(core.finding, originals)
    return Draft(finding, _scope(core, model, part, (finding, *context)), context)


def with_faulty_writes(found: Counterexample, faulty: FaultyWrites) -> Counterexample:
    """Explain a violation by the writes, unless its explanation already has a name and shows them."""
    details = explanation_of(faulty, found.key)
    first = faulty.faults[0]
    if (
        found.details is not None
        and found.anomaly != Anomaly.NO_VALID_ORDER
        and not first.is_repeated
    ):
        listed = {step.operation for step in found.details.steps}
        if first.write.operation.index in listed:
            return found
    named = (faulty.culprit, *(fault.write for fault in faulty.faults), *faulty.unknown.latest)
    shown = sorted({*found.operations, *(one.operation.index for one in named)})
    return replace(found.explained(details), operations=tuple(shown))


def _of_own_model(
    found: Counterexample, core: Core, model: Model, part: Sequence[Operation]
) -> Draft | None:
    """Say how the result differs from what a user's model expects, unless its states are easy to read."""
    finding, originals = core.finding, {operation.index: operation for operation in part}
    culprit = mention(originals[core.counterexample.operation], model)
    parts = next((step.parts or () for step in core.steps if step.rule is Rule.PART), None)
    possible = finding.possible if isinstance(finding, NoLinearizationPoint) else ()
    are_all = (
        isinstance(finding, NoLinearizationPoint)
        and finding.are_all
        and not finding.unless_unanswered
    )
    if parts is None:
        differs = difference_among(culprit, possible, part, are_all=are_all)
        if differs is None:
            return None
    else:
        states = found.states if culprit.operation.index == found.operation else ()
        differs = difference_in_part(culprit, states, part, parts, possible if are_all else ())
    is_listed = len(core.operations) <= LISTED_MAX and (parts is not None or not differs.sources)
    listed = list(core.operations)
    if not is_listed:
        has_cause = parts is not None and _names_its_cause(finding)
        listed = [one.operation.index for one in mentions_in(finding) if has_cause]
        entries = {v for one in parts or () if one.kind is PartKind.ELEMENTS for v in one.values}
        remaining = map(originals.__getitem__, core.operations)
        about = [o.index for o in remaining if entries.intersection(scalars([o.value, o.output]))]
        listed += about[-LISTED_MAX:]
    context = [mention(originals[index], model) for index in listed]
    return Draft(differs, _scope(core, model, part, (differs, *context)), context)


def _names_its_cause(finding: Finding) -> bool:
    """Return whether the finding names the operation that made the result impossible."""
    origin = finding.origin if isinstance(finding, NoLinearizationPoint) else None
    return isinstance(origin, Undone) or (
        isinstance(origin, OnlyInitialState) and origin.until is not None
    )


def _scope(core: Core, model: Model, part: Sequence[Operation], shown: tuple[object, ...]) -> Scope:
    """Derive from the shrinking steps which part of the history the core's finding is true of."""
    # The operations that an explanation omits are irrelevant only if it shows the whole core.
    is_shown = {one.operation.index for one in mentions_in(shown)}.issuperset(core.operations)
    is_part = len(core.operations) < len(part) or any(step.keep for step in core.steps)
    begun = [step.operation for step in core.steps if step.rule in BEGINNINGS]
    last = next((o for o in part if begun and o.index == begun[-1]), None)
    kept, is_by_key = set(core.operations), any(step.rule is Rule.VALUES for step in core.steps)
    actions = (model.action(o) for o in part if o.index in kept)
    keys = Locality(model, actions).keys if is_by_key else None
    return Scope(
        entry=keys[0] if keys and len(set(keys)) == 1 else None,
        elements=next((step.elements for step in core.steps if step.elements is not None), ()),
        is_part=is_part and is_shown,
        since=None if last is None else mention(last, model),
        is_settled=any(step.rule is Rule.SETTLED for step in core.steps),
    )


def _counted(core: Core, model: Model, part: Sequence[Operation]) -> Counted:
    """Count the changes that the core starts from, in a way that a reader can repeat in the file."""
    by_index = {operation.index: operation for operation in part}
    last = next(
        by_index[s.operation]
        for s in core.steps
        if s.rule is Rule.COUNTED
        if s.operation is not None
    )
    culprit = by_index[core.counterexample.operation]
    assert last.return_ is not None
    alone = next((s.elements for s in core.steps if s.elements is not None), None)
    about = knowledge.element(model.action(culprit)) if alone is None else (token(alone[0]),)
    done = [
        effect(model.action(o))
        for o in part
        if o.return_ is not None
        and o.return_ <= last.return_
        and (traits_of(model).is_lock or knowledge.element(model.action(o)) == about)
    ]
    return Counted(
        mention(culprit, model),
        Lock() if traits_of(model).is_lock else Element(about[0]),
        mention(last, model),
        ups=done.count(1),
        downs=done.count(-1),
    )
