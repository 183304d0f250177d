"""Assembles an explanation from a finding's timeline and the words for its kind."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from types import ModuleType
from typing import Final

from gong.checker.explain.findings import ACROSS_KEYS, WHOLE, Finding, Mention, Scope, mentions_in
lazy from gong.checker.explain.explanation import Explanation, unexplained
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording import (
    collections,
    counters,
    lists,
    own_models,
    registers,
    search,
    sequential,
    sets_and_locks,
)
lazy from gong.checker.explain.wording.phrases import Words, all_of, sentences, unworded
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.values import ELLIPSIS, Value, show, show_apart

_COMPARED_MAX: Final = 20
"""The values of so many of the last steps are compared, because formatting a long value is slow."""


def explanation_of(
    finding: Finding, key: Value = None, scope: Scope = WHOLE, context: Iterable[Mention] = ()
) -> Explanation:
    """Explain a finding about the operations in `scope` of the object `key`.

    The operations in `context` are listed too, although the finding does not mention them.
    """
    with optional("explain the verdict"):  # the engines call this before they return their verdict
        return _in_words(finding, "" if key is None else f" on key {show(key)}", scope, context)
    return unexplained()  # type: ignore[unreachable]


def _in_words(
    finding: Finding, on_key: str, scope: Scope, context: Iterable[Mention]
) -> Explanation:
    listed = [*mentions_in(finding), *mentions_in(scope), *context]
    culprit: Mention | None = getattr(finding, "culprit", None)
    index = None if culprit is None else culprit.operation.index
    timeline = Timeline(listed, scope, shows_keys=isinstance(finding, ACROSS_KEYS), culprit=index)
    anomaly, summary, reason = words_for(finding, timeline)
    return Explanation(
        anomaly=anomaly,
        headline=f"{anomaly.capitalize()}{on_key}: {summary}.",
        steps=timeline.steps(),
        reason=sentences(reason, _hidden_difference(listed, timeline), *_limits(scope, timeline)),
        culprit=index,
    )


def words_for(finding: Finding, timeline: Timeline) -> Words:
    """Return the words for a finding."""
    return wording_of(type(finding))(finding, timeline)


def wording_of(kind: type[Finding]) -> Callable[[Finding, Timeline], Words]:
    """Return the function for this kind of finding, from the family that has one."""
    found = (family.words_for.dispatch(kind) for family in _families())
    return next((one for one in found if one is not unworded), unworded)


def _families() -> Iterator[ModuleType]:
    """The most common come first, so that the others need not be imported."""
    yield search
    yield own_models
    yield registers
    yield from (collections, counters, lists, sequential, sets_and_locks)


def _hidden_difference(listed: Sequence[Mention], timeline: Timeline) -> str:
    """Say where two values differ that the steps shorten to the same text. The latest result counts."""
    first: dict[str, tuple[Mention, Value]] = {}
    for one in sorted(listed, key=lambda one: -one.operation.call)[:_COMPARED_MAX]:
        for value in (one.operation.output, one.operation.value):
            if ELLIPSIS in (shown := show(value)):
                later, its_value = first.setdefault(shown, (one, value))
                if later is not one and (parts := show_apart(its_value, value)):
                    return (
                        f"The long values differ: {timeline.step(later)} has {parts[0]} where "
                        f"{timeline.step(one)} has {parts[1]}"
                    )
    return ""


def _limits(scope: Scope, timeline: Timeline) -> Iterable[str]:
    """Say which part of the history the reason applies to."""
    if scope.elements:
        yield (
            f"Only {all_of(map(show, scope.elements))} {_is(len(scope.elements))} considered here."
        )
    if scope.since is not None:
        yield f"The history is considered from {timeline.step(scope.since)} on."
    elif scope.is_settled:
        yield "Elements that were added earlier count as part of the initial state."
    if scope.entry is not None:
        entry = show(scope.entry)
        yield f"Only the calls on {entry} are considered, and a state shows only their effects."
    elif scope.is_part and not scope.elements:
        yield "Other operations are left out, because the violation does not depend on them."


def _is(count: int) -> str:
    return "is" if count == 1 else "are"
