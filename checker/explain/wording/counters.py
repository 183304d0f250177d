"""Words for counters."""

from functools import singledispatch
from typing import Final

from gong.checker.explain.wording.phrases import Words, sentences, unworded
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import Mention
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.values import show
lazy from gong.plurals import count_of

words_for: Final = singledispatch(unworded)


def _is_exact(read: Mention) -> bool:
    return bool(getattr(read.model, "is_exact", True))


def _bound(found: findings.TooFewAdds | findings.TooManyAdds | findings.CounterDecreased) -> str:
    rounding = "" if _is_exact(found.read) else ", apart from rounding"
    return f"at {'most' if found.is_most else 'least'} {show(found.bound)}{rounding}"


def _which(listed: tuple[Mention, ...], count: int, timeline: Timeline) -> str:
    """Account for all the adds that a reason counts."""
    if not listed:
        return ""
    more = count - len(listed)
    others = f" and {more} that started before it" if more else ""
    return (
        f"{'That add is' if count == 1 else 'These adds are'} {timeline.several(listed)}{others}."
    )


@words_for.register
def _(found: findings.NoSuchSum, timeline: Timeline) -> Words:
    why = "nothing was added" if found.step is None else f"every add adds {show(found.step)}"
    return Words(
        Anomaly.NEVER_WRITTEN,
        f"a read returned {show(found.read.action.output)}, which the adds cannot produce",
        f"The counter started at {show(found.initial)}, and {why}.",
    )


@words_for.register
def _(found: findings.TooFewAdds, timeline: Timeline) -> Words:
    started = f"only {count_of(found.called, 'add')}" if found.called else "no add"
    return Words(
        Anomaly.OVERCOUNT,
        f"a read returned {show(found.read.action.output)}, which includes more than had been "
        "added",
        sentences(
            f"When {timeline.step(found.read)} completed, {started} had started, so the counter "
            f"was {_bound(found)}.",
            _which(found.listed, found.called, timeline),
        ),
    )


@words_for.register
def _(found: findings.TooManyAdds, timeline: Timeline) -> Words:
    summary = f"a read returned {show(found.read.action.output)}, which misses acknowledged adds"
    reason = sentences(
        f"When {timeline.step(found.read)} started, {count_of(found.returned, 'add')} had "
        f"completed, so the counter was {_bound(found)}.",
        _which(found.listed, found.returned, timeline),
    )
    if found.seen_later is None:
        return Words(Anomaly.LOST_UPDATE, summary, reason)
    later = f"The counter had caught up by {timeline.step(found.seen_later)}."
    return Words(Anomaly.STALE_READ, summary, sentences(reason, later))


@words_for.register
def _(found: findings.CounterDecreased, timeline: Timeline) -> Words:
    now, before = found.read.action.output, found.before.action.output
    # A rounded counter may seem to go back a little, so there the missing adds are the evidence.
    is_telling = not found.adds or _is_exact(found.read)
    if is_telling and (now > before if found.is_most else now < before):
        return Words(
            Anomaly.STALE_READ,
            f"the counter went back from {show(before)} to {show(now)}",
            f"No add {'increases' if found.is_most else 'decreases'} the counter.",
        )
    return Words(
        Anomaly.LOST_UPDATE,
        f"a read returned {show(now)}, which misses acknowledged adds",
        sentences(
            f"Between {timeline.several([found.before, found.read])}, "
            f"{count_of(found.adds, 'add')} started and completed, so the counter was "
            f"{_bound(found)}.",
            _which(found.listed, found.adds, timeline),
        ),
    )
