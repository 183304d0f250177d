"""Words for sequential consistency and multi-dispatch linearizability, whose violations may span keys."""

from functools import singledispatch
from typing import Final

from gong.checker.explain.findings import EdgeKind
from gong.checker.explain.wording.phrases import Words, is_over, sentences, states, unworded
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording.timeline import Timeline

words_for: Final = singledispatch(unworded)

_CONSTRAINTS: Final = {
    False: "each process's order",
    True: "real time and each session's order",
}
"""What a valid order must respect, by whether that includes real time."""

_REASONS: Final = {
    EdgeKind.ISSUED: "{issuer} issued them in that order",
    EdgeKind.MADE: "only {before} can have written what {after} found",
    EdgeKind.HIDDEN: (
        "it comes before {about}, which found a value that only {after} can have written"
    ),
    EdgeKind.FOUND: (
        "{after} overwrites the value that {before} found, and follows every write of that value"
    ),
    EdgeKind.COMMON: "{after} found a value that was written by {before} or after it",
    EdgeKind.MISSED: (
        "it comes before {about}, which found a value that only {after} can have written"
    ),
    EdgeKind.GONE: "{before} found {value}, which was gone by {after}",
    EdgeKind.DESTROYED: "only {before} can have replaced {value} before {after}",
    EdgeKind.ONLY_THEN: "only {after} can have replaced what {before} wrote in time for {about}",
    EdgeKind.CLEARED: (
        "{value} was gone by {after}, and only {before} or a later operation can have replaced it"
    ),
}
"""How each reason continues after "`before` must come before `after`, because"."""


def _no_order(*, keeps_time: bool) -> str:
    return (
        "no sequence of the operations explains their results and respects "
        f"{_CONSTRAINTS[keeps_time]}"
    )


def _impossible(step: str, *, keeps_time: bool) -> str:
    return (
        f"the result of {step} is impossible in every sequence that respects "
        f"{_CONSTRAINTS[keeps_time]}"
    )


@words_for.register
def _(found: findings.SuffixRuleBroken, timeline: Timeline) -> Words:
    return Words(
        Anomaly.SESSION_GAP,
        f"an operation of {found.session} took effect although an earlier one failed",
        f"The session issued {timeline.step(found.failed)} before "
        f"{timeline.step(found.completed)}. Once an operation has failed, no later operation of "
        "its session may take effect.",
    )


@words_for.register
def _(found: findings.NotInOrder, timeline: Timeline) -> Words:
    model, step = found.culprit.model, timeline.step(found.culprit)
    waits = ""
    if found.behind is not None:
        waits = (
            f"{step} must also come after {timeline.step(found.behind)}, which {found.issuer} "
            "issued first."
        )
    possible = (
        f"When {step} completed, the {model.state_noun} could be {states(found.possible, model)}."
    )
    return Words(
        Anomaly.NO_VALID_ORDER, _impossible(step, keeps_time=True), sentences(possible, waits)
    )


@words_for.register
def _(found: findings.OverwritesNeededValue, timeline: Timeline) -> Words:
    step = timeline.step(found.culprit)
    return Words(
        Anomaly.NO_VALID_ORDER,
        _no_order(keeps_time=True),
        f"The longest valid sequence that gong found has {found.placed} of the {found.total} "
        f"operations and stops at {step}. Every way of adding {step} overwrites a value that a "
        "later operation still has to find.",
    )


@words_for.register
def _(found: findings.LongestPrefix, timeline: Timeline) -> Words:
    following = ", or ".join(
        f"{timeline.step(one)} while the {one.model.state_noun} is {states([state], one.model)}"
        for one, state in found.following
    )
    others = f", or one of {found.more} other operations" if found.more else ""
    return Words(
        Anomaly.NO_VALID_ORDER,
        _no_order(keeps_time=False),
        f"The longest valid sequence that gong found has {found.placed} of the {found.total} "
        f"operations. It would have to continue with {following}{others}. No continuation "
        "explains all the results.",
    )


@words_for.register
def _(found: findings.NoSource, timeline: Timeline) -> Words:
    step = timeline.step(found.culprit)
    if found.is_miss:
        reason = (
            f"{step} did not find the initial value, but nothing can have replaced that value "
            f"before {step}."
        )
    else:
        reason = (
            f"Every operation that could produce this result comes after {step}, or is "
            "overwritten before it."
        )
    return Words(Anomaly.NO_VALID_ORDER, _impossible(step, keeps_time=found.keeps_time), reason)


@words_for.register
def _(found: findings.Cycle, timeline: Timeline) -> Words:
    rest = f"Another {found.more} such constraints close the cycle." if found.more else ""
    return Words(
        Anomaly.ORDERING_CYCLE,
        _no_order(keeps_time=found.keeps_time),
        sentences(*(_constraint(reason, timeline) for reason in found.reasons), rest),
    )


def _constraint(reason: findings.Constraint, timeline: Timeline) -> str:
    before, after = timeline.step(reason.before), timeline.step(reason.after)
    about = "" if reason.about is None else timeline.step(reason.about)
    if reason.why is EdgeKind.RETURNED and is_over(reason.before.operation, reason.after.operation):
        why = "it completed before {after} started"
    elif reason.why is EdgeKind.RETURNED:
        why = "it completed before the start of an operation that {issuer} issued before {after}"
    elif reason.why is EdgeKind.MISSED and not about:
        why = (
            "it did not find the value that only {after} wrote, and nothing can have replaced "
            "that value in time"
        )
    else:
        why = _REASONS[reason.why]
    value = f"the value that {about} wrote" if about else "the initial value"
    why = why.format(before=before, after=after, about=about, issuer=reason.issuer, value=value)
    return f"{before} must come before {after}, because {why}."
