"""Words for objects that hold one value: registers, and the keys of a key-value store."""

from collections.abc import Hashable
from functools import singledispatch
from typing import Final

from gong.checker.explain.wording.phrases import (
    Words,
    describe_value,
    is_observer,
    missing_write,
    precedes,
    sentences,
    unworded,
)
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import Mention
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.models.names import an_operation
lazy from gong.checker.models.swaps import Swapped
lazy from gong.checker.values import show, token

words_for: Final = singledispatch(unworded)


def _proofs(proofs: tuple[findings.ObservedEffect, ...], timeline: Timeline) -> list[str]:
    """Say why operations with unknown outcome must have taken effect."""
    return [f"{timeline.step(p.by)} shows that {timeline.step(p.of)} took effect." for p in proofs]


def _outdated(culprit: Mention, value: Hashable, by: Mention) -> tuple[Anomaly, str]:
    """Name a violation in which `culprit` found `value` after `by` had replaced it or seen it replaced."""
    words = describe_value(value, culprit.model)
    if is_observer(culprit):
        how = "extended" if by.operation.f == "append" else "overwritten"
        return Anomaly.STALE_READ, f"{words} was read after it had been {how}"
    if by.operation.f == "cas" and token(by.action.value[0]) == value and not is_observer(by):
        return _lost_update(words)
    is_acknowledged = not is_observer(by) and by.operation.return_ is not None
    anomaly = Anomaly.LOST_WRITE if is_acknowledged else Anomaly.NO_VALID_ORDER
    f = "put" if isinstance(culprit.operation.value, Swapped) else culprit.operation.f
    return anomaly, f"{an_operation(f)} found {words} after it had been overwritten"


def _lost_update(value: str) -> tuple[Anomaly, str]:
    return (
        Anomaly.LOST_UPDATE,
        f"two operations both replaced {value}, so one update overwrote the other",
    )


@words_for.register
def _(found: findings.NeverWritten, timeline: Timeline) -> Words:
    value = describe_value(found.value, found.culprit.model)
    return Words(
        Anomaly.NEVER_WRITTEN,
        f"{value} was found, but it was never written",
        sentences(
            *_proofs(found.proofs, timeline),
            f"No other operation wrote {value}, and it is not the initial value.",
            "Operations that were recorded as failed do not count.",
        ),
    )


@words_for.register
def _(found: findings.WrittenLater, timeline: Timeline) -> Words:
    value = describe_value(found.value, found.culprit.model)
    return Words(
        Anomaly.FUTURE_READ,
        f"{value} was found before it was written",
        f"No write of {value} had started when {timeline.step(found.culprit)} completed.",
    )


@words_for.register
def _(found: findings.ReplacedTwice, timeline: Timeline) -> Words:
    value = describe_value(found.value, found.one.model)
    both = timeline.several([found.one, found.other])
    once = "it was written only once" if found.was_made else "that was only the initial value"
    shown = ""
    if found.shown_by:
        shown = f"This follows from {timeline.several(found.shown_by)}."
    return Words(
        *_lost_update(value),
        sentences(
            *_proofs(found.proofs, timeline),
            f"{both} both started from {value}, but {once}.",
            shown,
        ),
    )


@words_for.register
def _(found: findings.SwappedTwice, timeline: Timeline) -> Words:
    value, both = show(found.value), timeline.several([found.one, found.other])
    source = (
        "the initial value"
        if found.source is None
        else f"the {value} that {timeline.step(found.source)} wrote"
    )
    return Words(
        *_lost_update(value),
        f"{both} can only have found {source}. The first of them to take effect replaced it, so "
        "the other should have found a different value.",
    )


@words_for.register
def _(found: findings.WriteCycle, timeline: Timeline) -> Words:
    return Words(
        Anomaly.ORDERING_CYCLE,
        "these operations depend on each other's values in a cycle",
        sentences(
            *_proofs(found.proofs, timeline),
            f"Each of {timeline.several(found.operations)} found a value that only another of them "
            "wrote, so none of them can have been first.",
        ),
    )


@words_for.register
def _(found: findings.Replaced, timeline: Timeline) -> Words:
    value = describe_value(found.value, found.culprit.model)
    reason = f"{timeline.step(found.by)} replaced {value}"
    if found.before is not None:
        reason += f", and {timeline.step(found.before)} shows that this had already happened"
    return Words(
        *_outdated(found.culprit, found.value, found.by),
        sentences(f"{reason}.", f"Nothing wrote {value} again."),
    )


@words_for.register
def _(found: findings.Overwritten, timeline: Timeline) -> Words:
    model = found.culprit.model
    value = describe_value(found.value, model)
    start = f"The initial {model.state_noun} was {value}." if found.sure is None else ""
    if found.sure is not None and found.source is not None:
        start = (
            f"{timeline.step(found.sure)} shows that {timeline.step(found.source)} had taken "
            "effect."
        )
    seen = ""
    if is_observer(found.by):
        to = ""
        if found.overwrite is not None:
            new = describe_value(model.only_in(found.by.action), model)
            to = f" to {new}, the value from {timeline.step(found.overwrite)}"
        seen = f"{timeline.step(found.by)} shows that the value had changed{to}."
    until = f" before {timeline.step(found.culprit)} completed" if found.is_written_later else ""
    again = f"Nothing wrote {value} again{until}."
    if found.unknown_writes:
        again = (
            f"Only an operation with unknown outcome, such as "
            f"{timeline.step(found.unknown_writes[-1])}, could have written {value} again, and "
            "the other results rule that out."
        )
    return Words(*_outdated(found.culprit, found.value, found.by), sentences(start, seen, again))


@words_for.register
def _(found: findings.WronglyRefused, timeline: Timeline) -> Words:
    value, before = show(found.culprit.action.value[0]), timeline.step(found.before)
    missed = "the delete" if found.before.operation.f == "delete" else f"the write of {value}"
    anomaly, summary, closing = missing_write(
        found.culprit, found.before, found.seen_later, missed, timeline
    )
    reason = (
        f"The value was {value} after {before}, and nothing can have changed it since, so the cas "
        f"in {timeline.step(found.culprit)} should have succeeded."
    )
    return Words(anomaly, summary, sentences(reason, closing))


@words_for.register
def _(found: findings.RealTimeInversion, timeline: Timeline) -> Words:
    earlier, later = timeline.step(found.times.earlier), timeline.step(found.times.later)
    return Words(
        Anomaly.NO_VALID_ORDER,
        "the values put two operations in the opposite order from the one in which they ran",
        f"The values that were read and written require {later} to come before {earlier}, but "
        f"{precedes(found.times, timeline)}.",
    )


@words_for.register
def _(found: findings.ZonesOverlap, timeline: Timeline) -> Words:
    model = found.times[0].earlier.model
    one, other = (_run(values, found.times[0].earlier) for values in (found.one, found.other))
    facts = [precedes(order, timeline) for order in found.times]
    if len(facts) == 1:
        facts.append(f"the initial {model.state_noun} comes before all others")
    return Words(
        Anomaly.NO_VALID_ORDER,
        f"neither {one} nor {other} can have come first",
        f"Each {model.state_noun} was written only once, so one of the two must have been gone "
        f"before the other appeared. But {facts[0]}, and {facts[1]}.",
    )


def _run(ends: tuple[Hashable, Hashable], one: Mention) -> str:
    first, last = (describe_value(value, one.model) for value in ends)
    return first if first == last else f"the sequence from {first} to {last}"
