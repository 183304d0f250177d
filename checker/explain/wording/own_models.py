"""The words for a result that differs from what a user's model expects."""

from functools import singledispatch
from typing import Final

from gong.checker.explain.wording.phrases import Words, all_of, allowing_for, sentences, unworded
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import Difference
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.values import ELLIPSIS, Value, show

words_for: Final = singledispatch(unworded)

_SUSPECTED: Final = "suspected violation"

_NAMED_MAX: Final = 3
"""This many entries or values are named in full."""

_CONTEXT: Final = 10
"""The number of equal characters that are shown before the difference between two strings."""


@words_for.register
def _(found: findings.Differs, timeline: Timeline) -> Words:
    step, difference = timeline.step(found.culprit), found.difference
    if not found.is_proved:
        how = "fits into no order that was tried" if difference is None else differs(difference)
        return Words(_SUSPECTED, f"the result of {step} {how}", "")
    if difference is None:
        summary = f"the result of {step} is impossible in every order of the operations"
        return Words(Anomaly.NO_VALID_ORDER, summary, _in_part(found, step))
    anomaly, summary = Anomaly.NO_VALID_ORDER, f"the result of {step} {differs(difference)}"
    reason = "This compares the result with the closest valid order of the earlier operations."
    if found.is_missed and not difference.missing:
        anomaly, reason = Anomaly.STALE_READ, ""
        summary = f"{show(difference.found)} was read after it had been overwritten"
    elif found.is_missed and found.seen_later is not None:
        anomaly = Anomaly.STALE_READ
        reason = f"The write was not lost, because {timeline.step(found.seen_later)} saw it."
    elif found.is_missed:
        anomaly, entry = Anomaly.LOST_WRITE, show(difference.missing[0])
        reason = f"{entry} was acknowledged, and no later result has it either."
    return Words(anomaly, summary, sentences(reason, _in_part(found, step)))


@words_for.register
def _(found: findings.FaultyWrites, timeline: Timeline) -> Words:
    step, (fault, *others) = timeline.step(found.culprit), found.faults
    write = _writes(fault, timeline)
    summary = f"the result of {step} does not show the effect of {write}"
    anomaly = Anomaly.LOST_WRITE
    if fault.is_repeated:
        anomaly, summary = Anomaly.DUPLICATE_WRITE, f"{write} appears to have taken effect twice"
    how = "is impossible" if found.difference is None else differs(found.difference)
    difference = f"The result of {step} {how}."
    right = f"It would be right if {_supposed(fault, timeline)}"
    unknown = allowing_for(found.unknown, timeline)
    if found.seen_later is not None:
        seen = f"But {timeline.step(found.seen_later)} shows that effect, so it was not lost."
        return Words(Anomaly.STALE_READ, summary, sentences(difference, f"{right}.", seen, unknown))
    if found.later_count:
        later = "result" if found.later_count == 1 else f"{found.later_count} results"
        right += f", and so would the next {later}"
    also = " or if ".join(_supposed(one, timeline) for one in others)
    also = also and f"The same holds if {also}."
    return Words(anomaly, summary, sentences(difference, f"{right}.", also, unknown))


def _writes(fault: findings.Fault, timeline: Timeline) -> str:
    """Name all writes of a rollback, because the first need not be one that the result depends on."""
    step = timeline.step(fault.write)
    if fault.undone <= 1:
        return step
    others = "write" if fault.undone == 2 else f"{fault.undone - 1} writes"
    return f"{step} and the next {others}"


def _supposed(fault: findings.Fault, timeline: Timeline) -> str:
    step = _writes(fault, timeline)
    if fault.undone:
        return f"{step} had been undone"
    return f"{step} had {'taken effect twice' if fault.is_repeated else 'not taken effect'}"


def _in_part(found: findings.Differs, step: str) -> str:
    if found.part is None:
        return ""
    values = found.possible
    listed = f"{', '.join(values[:-1])} or {values[-1]}" if len(values) > 1 else "".join(values)
    if len(values) > _NAMED_MAX:
        listed = f"one of {len(values)} values, from {values[0]} to {values[-1]}"
    is_shown = bool(values) and ELLIPSIS not in listed
    return sentences(
        f"When {step} completed, {found.part} could only be {listed}." if is_shown else "",
        f"gong proved this from the source of the model, by following only {found.part}.",
    )


def differs(difference: Difference) -> str:
    """Return the rest of a sentence whose subject is the result."""
    place = "".join(f"[{show(one)}]" for one in difference.place)
    place = place and f" at {place}"
    if difference.missing or difference.extra:
        lacks = difference.missing and f"lacks {_entries(difference.missing, '')}"
        has = difference.extra and f"has {_entries(difference.extra, 'unexpected ')}"
        return ", and ".join(words for words in (lacks, has) if words) + place
    expected, found = difference.expected, difference.found
    if (
        isinstance(expected, str)
        and isinstance(found, str)
        and ELLIPSIS in show(expected) + show(found)
    ):
        pairs = enumerate(zip(f"{expected}\0", f"{found}\1", strict=False))
        skipped = max(0, next((at for at, (one, other) in pairs if one != other), 0) - _CONTEXT)
        expected, found = expected[skipped:], found[skipped:]
        place += f" from character {skipped + 1} on" if skipped else ""
    verb = "has" if place else "is"
    return f"{verb} {show(found)}{place}, where the model expects {show(expected)}"


def _entries(entries: tuple[Value, ...], adjective: str) -> str:
    if len(entries) > _NAMED_MAX:
        return f"{len(entries)} {adjective}entries, such as {show(entries[0])}"
    noun = "entry" if len(entries) == 1 else "entries"
    return f"the {adjective}{noun} {all_of(map(show, entries))}"
