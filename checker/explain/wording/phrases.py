"""The phrases that all families of models share."""

from collections.abc import Hashable, Iterable
from typing import Final, NamedTuple

lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import Finding, Mention, Precedence
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.model import Model, State
lazy from gong.checker.values import show
lazy from gong.history import Operation
lazy from gong.plurals import count_of

_CHOICES_MAX: Final = 8
"""The number of choices that are listed before "and n more". A reader compares a handful at most."""


class Words(NamedTuple):
    """What an explanation says before and after its steps."""

    anomaly: Anomaly | str
    summary: str
    """The rest of the first line, without a full stop."""
    reason: str


def unworded(finding: Finding, timeline: Timeline) -> Words:
    """The default of each family's table, which has a function for each of its kinds of finding."""
    raise TypeError(f"there is no wording for {finding}")


def sentences(*parts: str) -> str:
    """Join the sentences that are not empty. One that starts with "step" gets a capital letter."""
    return " ".join(f"S{part[1:]}" if part.startswith("step") else part for part in parts if part)


def one_of(choices: Iterable[str]) -> str:
    """Return `3`, `3 or 4`, or `one of 1, 2, … and 5 more`."""
    words = sorted(choices)
    more = len(words) - _CHOICES_MAX
    if more > 0:
        return f"one of {', '.join(words[:_CHOICES_MAX])} and {more} more"
    return words[0] if len(words) == 1 else f"{', '.join(words[:-1])} or {words[-1]}"


def all_of(items: Iterable[str]) -> str:
    """Return `3`, or `1, 2 and 3`."""
    *others, last = items
    return f"{', '.join(others)} and {last}" if others else last


def allowing_for(unknown: findings.UnknownUpdates, timeline: Timeline) -> str:
    """Say which updates with unknown outcomes the previous sentences take into account, if any."""
    if not unknown.latest:
        return ""
    updates = timeline.several(unknown.latest)
    if unknown.earlier_count:
        updates += f", and {count_of(unknown.earlier_count, 'earlier update')}"
    return f"This allows for {updates}, which may or may not have taken effect."


def times(number: int) -> str:
    """Return `once`, `twice` or `3 times`."""
    return {1: "once", 2: "twice"}.get(number, f"{number} times")


def states(possible: Iterable[State], model: Model) -> str:
    """List states as alternatives."""
    return one_of({model.describe_states(state) for state in possible})


def precedes(order: Precedence, timeline: Timeline) -> str:
    """Return `step 1 completed before step 2 started`."""
    return f"{timeline.step(order.earlier)} completed before {timeline.step(order.later)} started"


def is_over(earlier: Operation, later: Operation) -> bool:
    """Return whether one operation completed before another started."""
    return earlier.return_ is not None and earlier.return_ < later.call


def is_observer(one: Mention) -> bool:
    """Return whether the operation only looked at the object, as a read or a failed cas does."""
    return one.model.is_observer(one.action)


def describe_value(value: Hashable, model: Model) -> str:
    """Return `7`, or `the list that ends in 7`."""
    match value:
        case findings.EndsIn(piece):
            return f"the {model.state_noun} that ends in {show(piece)}"
        case findings.Empty():
            return f"the empty {model.state_noun}"
        case _:
            return show(value)


def missing_write(
    culprit: Mention, before: Mention, seen_later: Mention | None, what: str, timeline: Timeline
) -> tuple[Anomaly, str, str]:
    """Name a violation in which `culprit` missed `what`, which `before` had written or seen.

    Returns the anomaly, the summary, and a closing sentence that may be empty.
    """
    if is_observer(before):
        anomaly = Anomaly.STALE_READ if is_observer(culprit) else Anomaly.NO_VALID_ORDER
        return anomaly, f"an operation missed {what}, which an earlier operation had seen", ""
    if seen_later is not None and is_observer(culprit):
        return (
            Anomaly.STALE_READ,
            f"an operation missed {what}, which had already been acknowledged",
            f"The write was not lost, because {timeline.step(seen_later)} saw it.",
        )
    return Anomaly.LOST_WRITE, f"{what} was acknowledged, but its effect is missing later", ""
