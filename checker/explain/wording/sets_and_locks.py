"""Words for things that are either present or absent: an element of a set, and the holder of a lock."""

from functools import singledispatch
from itertools import pairwise
from typing import Final, NamedTuple

from gong.checker.explain.explanation import Anomaly
from gong.checker.explain.wording.phrases import (
    Words,
    all_of,
    is_observer,
    missing_write,
    precedes,
    sentences,
    unworded,
)
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.findings import Mention, Precedence
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.values import show, token
lazy from gong.plurals import count_of

words_for: Final = singledispatch(unworded)


class _Terms(NamedTuple):
    """The vocabulary of a lock or of an element."""

    noun: str
    up: str
    down: str
    present: str
    absent: str

    def change(self, is_up: bool) -> str:
        return self.up if is_up else self.down

    def state(self, is_present: bool) -> str:
        return self.present if is_present else self.absent


def _terms(thing: findings.Thing) -> _Terms:
    if isinstance(thing, findings.Lock):
        return _Terms("the lock", "acquire", "release", "held", "free")
    return _Terms(f"element {show(thing.value)}", "add", "remove", "present", "absent")


_HELD_TWICE: Final = Anomaly.LOCK_HELD_TWICE, "the lock was acquired while it was still held"


def unexplained_lock(culprit: Mention) -> tuple[Anomaly, str] | None:
    """Name the anomaly if the first operation that no order explains is a successful acquire or release."""
    if culprit.action.output is False:
        return None
    if culprit.operation.f == "acquire":
        return _HELD_TWICE
    return Anomaly.INVALID_RELEASE, "a release succeeded although its caller did not hold the lock"


def _unexplained(
    culprit: Mention, thing: findings.Thing, timeline: Timeline
) -> tuple[Anomaly, str]:
    named = unexplained_lock(culprit) if isinstance(thing, findings.Lock) else None
    summary = f"the result of {timeline.step(culprit)} contradicts the other operations on"
    return named or (Anomaly.NO_VALID_ORDER, f"{summary} {_terms(thing).noun}")


@words_for.register
def _(found: findings.Counted, timeline: Timeline) -> Words:
    terms = _terms(found.thing)
    return Words(
        *_unexplained(found.culprit, found.thing, timeline),
        f"By the end of {timeline.step(found.last)}, {count_of(found.ups, terms.up)} and "
        f"{count_of(found.downs, terms.down)} had succeeded. From there, no order of the remaining "
        f"operations allows the result of {timeline.step(found.culprit)}.",
    )


@words_for.register
def _(found: findings.NothingBetween, timeline: Timeline) -> Words:
    terms, before = _terms(found.thing), timeline.step(found.before)
    reason = (
        f"After {before}, {terms.noun} was {terms.state(not found.needs_up)}, and no "
        f"{terms.change(found.needs_up)} can have taken effect between {before} and "
        f"{timeline.step(found.culprit)}."
    )
    if isinstance(found.thing, findings.Element) and not is_observer(found.before):
        what = f"the {terms.change(not found.needs_up)} of {show(found.thing.value)}"
        anomaly, summary, _ = missing_write(found.culprit, found.before, None, what, timeline)
        return Words(anomaly, summary, reason)
    return Words(*_unexplained(found.culprit, found.thing, timeline), reason)


@words_for.register
def _(found: findings.NothingCalled, timeline: Timeline) -> Words:
    terms = _terms(found.thing)
    changed = f"{timeline.several(found.changes)} also succeeded." if found.changes else ""
    return Words(
        *_unexplained(found.culprit, found.thing, timeline),
        sentences(
            f"At the start, {terms.noun} was {terms.state(found.was_there)}.",
            changed,
            f"No {terms.change(found.needs_up)} had started when {timeline.step(found.culprit)} "
            "completed.",
        ),
    )


@words_for.register
def _(found: findings.NoAlternation, timeline: Timeline) -> Words:
    terms = _terms(found.thing)
    if found.was_there is None:
        start = f"whether {terms.noun} was {terms.present} or {terms.absent} before them"
    else:
        start = f"given that {terms.noun} was {terms.state(found.was_there)} at the start"
    return Words(
        *_unexplained(found.culprit, found.thing, timeline),
        f"No order of the {len(found.others) + 1} operations on {terms.noun} from step 1 on "
        f"explains all their results, {start}.",
    )


@words_for.register
def _(found: findings.ElementTwice, timeline: Timeline) -> Words:
    return Words(
        Anomaly.DUPLICATE_WRITE,
        f"a read returned {show(found.element)} more than once",
        "A set contains each element at most once.",
    )


@words_for.register
def _(found: findings.NotUndone, timeline: Timeline) -> Words:
    culprit, terms = found.culprit, _terms(findings.Element(None))
    element = show((*culprit.there, *culprit.absent, token(culprit.operation.value))[0])
    what = f"the {terms.change(not found.needs_up)} of {element}"
    anomaly, summary, closing = missing_write(
        culprit, found.before, found.seen_later, what, timeline
    )
    if is_observer(found.before) and not found.was_changed:
        anomaly, summary = (
            Anomaly.NO_VALID_ORDER,
            f"two operations disagree about whether {element} is present",
        )
    before = timeline.step(found.before)
    reason = (
        f"After {before}, element {element} was {terms.state(not found.needs_up)}, and nothing "
        f"{'added' if found.needs_up else 'removed'} it between {before} and "
        f"{timeline.step(culprit)}."
    )
    return Words(anomaly, summary, sentences(reason, closing))


@words_for.register
def _(found: findings.SetCycle, timeline: Timeline) -> Words:
    steps = [timeline.step(one) for one in found.operations]
    links = all_of(f"{one} before {other}" for one, other in pairwise(steps))
    last = "completed before {} started" if found.is_by_time else "must also come before {}"
    return Words(
        Anomaly.ORDERING_CYCLE,
        "each of these operations would have to come before the next, in a cycle",
        f"Their results and their timing put {links}. But {steps[-1]} {last.format(steps[0])}.",
    )


@words_for.register
def _(found: findings.AcquiredTwice, timeline: Timeline) -> Words:
    both = timeline.several([found.times.earlier, found.times.later])
    return Words(
        Anomaly.LOCK_HELD_TWICE,
        "a session acquired the lock while it already held it",
        f"The session did not release the lock between {both}, and the lock is not reentrant.",
    )


@words_for.register
def _(found: findings.NotHeld, timeline: Timeline) -> Words:
    release = timeline.step(found.release)
    if found.before is None:
        reason = f"The session had not acquired the lock before {release}."
    else:
        reason = (
            f"The session did not hold the lock after {timeline.step(found.before)}, and it did "
            f"not acquire the lock between then and {release}."
        )
    return Words(Anomaly.INVALID_RELEASE, "a session released the lock without holding it", reason)


@words_for.register
def _(found: findings.TwoHolders, timeline: Timeline) -> Words:
    reasons = (_still_held(why, timeline) for why in (found.one, found.other))
    return Words(Anomaly.LOCK_HELD_TWICE, "two sessions held the lock at once", sentences(*reasons))


def _still_held(why: Precedence | Mention, timeline: Timeline) -> str:
    if isinstance(why, Mention):
        return (
            f"Session {show(why.operation.session)} never released the lock after "
            f"{timeline.step(why)}."
        )
    first, second = (show(one.operation.session) for one in (why.earlier, why.later))
    return (
        f"Session {first} had acquired the lock before session {second} released it, because "
        f"{precedes(why, timeline)}."
    )


@words_for.register
def _(found: findings.TooManyHolders, timeline: Timeline) -> Words:
    at_start = "The lock was held at the start. " if found.was_held else ""
    releases = f"only {count_of(found.releases, 'release')}" if found.releases else "no release"
    return Words(
        *_HELD_TWICE,
        f"{at_start}By the end of {timeline.step(found.culprit)}, "
        f"{count_of(found.acquires, 'acquire')} had succeeded, but {releases} had started.",
    )
