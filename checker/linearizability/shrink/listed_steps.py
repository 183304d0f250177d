"""Make the steps that explain a violation of a user's model contradict each other, or say that they do not."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from msgspec import structs

from gong.checker.explain.findings import (
    LISTED_MAX,
    WHOLE,
    Differs,
    Finding,
    Mention,
    Scope,
    mention,
)
from gong.checker.support.shrink_steps import Rule
lazy from gong.checker.explain.diagnosis.own_models import difference_among_steps
lazy from gong.checker.explain.explanation import Anomaly, Explanation
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.explain.wording.phrases import sentences
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.linearizability.shrink.contradiction import Contradiction, find_contradiction
lazy from gong.checker.linearizability.shrink.valid_prefix import ValidPrefix
lazy from gong.checker.model import Model
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation

BEGINNINGS: Final = frozenset({Rule.AFTER, Rule.COUNTED})
"""The shrinking rules that replace the start of a history with the state after one operation."""

_ONLY_A_PART: Final = "The steps show only a part of the proof, which involves further operations."


class Draft(NamedTuple):
    """What an explanation is written from. More steps can still be added to it."""

    finding: Finding
    scope: Scope = WHOLE
    context: Sequence[Mention] = ()

    def worded(self, key: Value) -> Explanation:
        """Return the explanation."""
        return explanation_of(self.finding, key, self.scope, self.context)


def with_contradiction(
    found: Counterexample,
    draft: Draft | None,
    part: Sequence[Operation],
    model: Model,
    prefix: ValidPrefix | None,
) -> Counterexample:
    """Complete the steps of `found`. `draft` is None if an engine has written its explanation."""
    if found.details is None:
        return found
    listed = _listed(found)
    # The closest order of a long history may differ from the result in entries that do not matter.
    is_guess = (
        draft is not None and isinstance(draft.finding, Differs) and not draft.finding.is_missed
    )
    if shows_core(found) and not is_guess:
        return _as_whole(found)
    is_usable = prefix is not None and prefix.culprit.index in listed
    proof = find_contradiction(prefix) if prefix is not None and is_usable else None
    if prefix is None or proof is None:
        needed, is_whole = _core_of(found), bool(found.core)
    else:
        needed, is_whole = {*proof.sources, *proof.others}, True
        if len(needed) > LISTED_MAX:  # the old sources say least about what went wrong
            start = prefix.culprit.call
            needed -= {i for i in proof.sources if (prefix.known[i].return_ or start) < start}
            is_whole = False
    if len(needed) > LISTED_MAX:
        return as_part(found)
    added = [mention(one, model) for one in part if one.index in needed]
    is_unnamed = draft is None and found.anomaly is Anomaly.NO_VALID_ORDER
    is_replaced = is_guess or (is_unnamed and not (needed <= listed or _is_of_entries(found)))
    if prefix is not None and proof is not None and is_replaced:
        scope = Scope(is_part=is_whole and len(added) < len(part))
        draft = Draft(_differs(proof, prefix, draft), scope)
    found = _with_steps(found, draft, added, part, model)
    return _as_whole(found) if is_whole and needed <= _listed(found) else as_part(found)


def shows_core(found: Counterexample) -> bool:
    """Whether the steps include the operations that the verifier finds to have no valid order."""
    return bool(found.core) and _listed(found).issuperset(_core_of(found))


def as_part(found: Counterexample) -> Counterexample:
    """Say that the steps need not contradict each other, unless they include the core."""
    details = found.details
    if details is None or shows_core(found) or details.reason.endswith(_ONLY_A_PART):
        return found
    return found.explained(replace(details, reason=sentences(details.reason, _ONLY_A_PART)))


def _as_whole(found: Counterexample) -> Counterexample:
    assert found.details is not None
    reason = found.details.reason.removesuffix(_ONLY_A_PART).rstrip()
    return found.explained(replace(found.details, reason=reason))


def _core_of(found: Counterexample) -> set[int]:
    """Return the core, with the operation after which it begins."""
    begun = [step.operation for step in found.steps if step.rule in BEGINNINGS]
    return {*found.core, *(index for index in begun[-1:] if index is not None)}


def _listed(found: Counterexample) -> set[int]:
    return {step.operation for step in found.timeline}


def _is_of_entries(found: Counterexample) -> bool:
    """Whether the prover of entries has written the explanation, whose sentences refer to no step."""
    return any(step.rule is Rule.ENTRIES for step in found.steps)


def _differs(proof: Contradiction, prefix: ValidPrefix, earlier: Draft | None) -> Differs:
    differs = difference_among_steps(mention(prefix.culprit, prefix.model), proof.states)
    if earlier is not None and isinstance(first := earlier.finding, Differs):
        return structs.replace(differs, part=first.part, possible=first.possible)
    return differs


def _with_steps(
    found: Counterexample,
    draft: Draft | None,
    added: Collection[Mention],
    part: Sequence[Operation],
    model: Model,
) -> Counterexample:
    listed = _listed(found)
    if draft is not None:
        details = draft._replace(context=(*draft.context, *added)).worded(found.key)
    elif _is_of_entries(found) and any(one.operation.index not in listed for one in added):
        assert found.details is not None
        first = [mention(one, model) for one in part if one.index in listed]
        timeline = Timeline((*first, *added), WHOLE, shows_keys=False, culprit=found.operation)
        details = replace(found.details, steps=timeline.steps())
    else:
        return found
    return found.explained(details)
