"""Words for lists and strings that grow by appending and are read as a whole."""

from collections.abc import Hashable
from functools import singledispatch
from typing import Final

from gong.checker.explain.wording.phrases import (
    Words,
    is_observer,
    missing_write,
    precedes,
    sentences,
    times,
    unworded,
)
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.values import show

words_for: Final = singledispatch(unworded)


@words_for.register
def _(found: findings.AppendedOnce, timeline: Timeline) -> Words:
    element = show(found.append.action.value)
    return Words(
        Anomaly.DUPLICATE_WRITE,
        f"{element} was appended once, but a read returned it {times(found.times)}",
        f"Only {timeline.step(found.append)} appended {element}.",
    )


@words_for.register
def _(found: findings.NeverAppended, timeline: Timeline) -> Words:
    verb = "added" if traits_of(found.read.model).is_set else "appended"
    return Words(
        Anomaly.NEVER_WRITTEN,
        f"{show(found.piece)} was found, but it was never {verb}",
        f"No operation {verb} {show(found.piece)}. Operations that were recorded as failed do not "
        "count.",
    )


@words_for.register
def _(found: findings.AppendedLater, timeline: Timeline) -> Words:
    element, f = show(found.append.action.value), found.append.operation.f
    return Words(
        Anomaly.FUTURE_READ,
        f"{element} was found before it was {f}ed",
        f"No {f} of {element} had started when {timeline.step(found.read)} completed.",
    )


@words_for.register
def _(found: findings.ElementLost, timeline: Timeline) -> Words:
    (element,) = found.read.absent
    what = f"the append of {show(element)}"
    anomaly, summary, closing = missing_write(
        found.read, found.before, found.seen_later, what, timeline
    )
    if is_observer(found.before) and not found.was_appended:
        anomaly, summary = Anomaly.NO_VALID_ORDER, f"{show(element)} disappeared from the list"
    reason = (
        f"The list contained {show(element)} after {timeline.step(found.before)}, and elements "
        "are never removed."
    )
    return Words(anomaly, summary, sentences(reason, closing))


@words_for.register
def _(found: findings.MissingAppend, timeline: Timeline) -> Words:
    piece = show(found.append.action.value)
    anomaly, summary, closing = missing_write(
        found.culprit, found.append, found.seen_later, f"the append of {piece}", timeline
    )
    append, read = timeline.step(found.append), timeline.step(found.culprit)
    reason = f"{append} completed before {read} started, so the result should contain {piece}."
    if found.ending is not None:
        last = show(found.ending.action.value)
        reason += f" It ends with {last}, the string from {timeline.step(found.ending)}."
    return Words(anomaly, summary, sentences(reason, closing))


@words_for.register
def _(found: findings.WrongOrder, timeline: Timeline) -> Words:
    earlier, later = (
        show(one.action.value) for one in (found.appends.earlier, found.appends.later)
    )
    return Words(
        Anomaly.REORDERED_WRITES,
        f"{earlier} was appended before {later}, but a read returned them in the opposite order",
        f"The result of {timeline.step(found.read)} lists {later} before {earlier}, although "
        f"{precedes(found.appends, timeline)}.",
    )


@words_for.register
def _(found: findings.OrdersDisagree, timeline: Timeline) -> Words:
    first, then = show(found.first), show(found.then)
    return Words(
        Anomaly.REORDERED_WRITES,
        f"two reads disagree about the order of {first} and {then}",
        f"The result of {timeline.step(found.one)} lists {first} before {then}, and that of "
        f"{timeline.step(found.other)} lists {then} before {first}. Each was appended only once.",
    )


@words_for.register
def _(found: findings.NotAConcatenation, timeline: Timeline) -> Words:
    return Words(
        Anomaly.NEVER_WRITTEN,
        "a read returned a string that the writes cannot have produced",
        "The result is not a concatenation of strings that were put or appended.",
    )


@words_for.register
def _(found: findings.PieceTwice, timeline: Timeline) -> Words:
    piece = show(found.piece)
    return Words(
        Anomaly.DUPLICATE_WRITE,
        f"a read returned {piece} more than once",
        f"The history does not write {piece} twice.",
    )


@words_for.register
def _(found: findings.PutInTheMiddle, timeline: Timeline) -> Words:
    piece = show(found.piece)
    return Words(
        Anomaly.NO_VALID_ORDER,
        f"a read returned other text before {piece}",
        f"Only a put wrote {piece}. A put replaces the whole value, so nothing can come before it.",
    )


@words_for.register
def _(found: findings.PlacesDisagree, timeline: Timeline) -> Words:
    piece = show(found.piece)
    return Words(
        Anomaly.NO_VALID_ORDER,
        f"two reads disagree about what comes before {piece}",
        f"{timeline.step(found.one)} has {piece} {_place(found.behind_one)}, and "
        f"{timeline.step(found.other)} has it {_place(found.behind_other)}. It was appended only "
        "once.",
    )


def _place(previous: Hashable) -> str:
    return (
        "at the start" if isinstance(previous, findings.Empty) else f"right after {show(previous)}"
    )
