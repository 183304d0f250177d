"""Words for queues, stacks and priority queues."""

from functools import singledispatch
from typing import Final

from gong.checker.explain.wording.phrases import (
    Words,
    all_of,
    is_over,
    precedes,
    sentences,
    times,
    unworded,
)
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import Mention, Precedence
lazy from gong.checker.explain.wording.timeline import Timeline, collection_noun
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import INSERTS, an_operation
lazy from gong.checker.values import show, token
lazy from gong.plurals import count_of

words_for: Final = singledispatch(unworded)


def _rule(model: Model) -> str:
    traits = traits_of(model)
    if traits.is_ranked:
        return "A priority queue returns its greatest item first."
    return (
        "A queue returns its oldest item first."
        if traits.is_fifo
        else "A stack returns its newest item first."
    )


def unexplained_removal(found: findings.NoLinearizationPoint) -> tuple[Anomaly, str] | None:
    """Name the anomaly if the possible contents of a collection prove it."""
    culprit = found.culprit
    if not traits_of(culprit.model).is_collection or not (found.possible and found.are_all):
        return None
    if culprit.action.output is None:
        return _false_empty(culprit)
    contents = found.possible
    if traits_of(culprit.model).is_ranked:  # each of its states is a set of possible contents
        contents = tuple(content for state in contents for content in state)
    if all(token(culprit.action.output) in content for content in contents):
        return _out_of_order(culprit)
    return None


def _false_empty(culprit: Mention) -> tuple[Anomaly, str]:
    noun = collection_noun(culprit.model)
    return (
        Anomaly.FALSE_EMPTY,
        f"{an_operation(culprit.operation.f)} found the {noun} empty although it was not",
    )


def _lost(item: object, culprit: Mention) -> tuple[Anomaly, str]:
    noun = collection_noun(culprit.model)
    return Anomaly.LOST_MESSAGE, f"{show(item)} was added to the {noun} but never delivered"


def _out_of_order(culprit: Mention) -> tuple[Anomaly, str]:
    item = show(culprit.action.output)
    return (
        Anomaly.OUT_OF_ORDER_DELIVERY,
        f"{item} was returned although another item was ahead of it",
    )


def _inside(one: findings.Presence, timeline: Timeline) -> str:
    since = "the start" if one.since is None else f"the end of {timeline.step(one.since)}"
    if one.until is None:
        return (
            f"item {show(one.item)} was present from {since}, and nothing can have removed it in "
            "time"
        )
    return (
        f"item {show(one.item)} was present from {since} to the start of {timeline.step(one.until)}"
    )


def _cover(cover: tuple[findings.Presence, ...], timeline: Timeline) -> str:
    return "; ".join(_inside(one, timeline) for one in cover)


@words_for.register
def _(found: findings.NeverInserted, timeline: Timeline) -> Words:
    item, noun = show(found.item), collection_noun(found.culprit.model)
    return Words(
        Anomaly.NEVER_WRITTEN,
        f"{item} was returned, but it was never added to the {noun}",
        f"No operation added {item}. Operations that were recorded as failed do not count.",
    )


@words_for.register
def _(found: findings.TakenTwice, timeline: Timeline) -> Words:
    item = show(found.item)
    return Words(
        Anomaly.DUPLICATE_DELIVERY,
        f"{item} was added once but delivered twice",
        f"{timeline.several([found.one, found.other])} both removed {item}, and nothing added it "
        f"again.{_redelivery(found.one)}",
    )


@words_for.register
def _(found: findings.TakenTooOften, timeline: Timeline) -> Words:
    item = show(found.culprit.action.output)
    return Words(
        Anomaly.DUPLICATE_DELIVERY,
        f"{item} was delivered more often than it was added",
        f"By the end of {timeline.step(found.culprit)}, item {item} had been removed "
        f"{times(found.removals)} but added only {times(found.inserts)}."
        f"{_redelivery(found.culprit)}",
    )


def _redelivery(removal: findings.Mention) -> str:
    """Point to the model for a queue that may deliver a message again, as most brokers do."""
    if not traits_of(removal.model).is_fifo:
        return ""
    return " If the queue may redeliver messages, use the model at-least-once-queue."


@words_for.register
def _(found: findings.OutOfOrder, timeline: Timeline) -> Words:
    item, earlier = show(found.item), timeline.step(found.times.earlier)
    if found.is_inserted:
        return Words(
            Anomaly.FUTURE_READ,
            f"{item} was returned before it was added",
            f"No operation that adds {item} had started when {earlier} completed.",
        )
    return Words(
        Anomaly.STALE_READ,
        f"{item} was seen after it had been removed",
        f"{earlier} removed {item}, and nothing added it again.",
    )


@words_for.register
def _(found: findings.NeverEmpty, timeline: Timeline) -> Words:
    culprit, last = found.culprit, found.cover[-1]
    is_lost = (
        last.until is None
        and last.since is not None
        and last.since.operation.f in INSERTS
        and is_over(last.since.operation, culprit.operation)
    )
    return Words(
        *(_lost(last.item, culprit) if is_lost else _false_empty(culprit)),
        f"The {collection_noun(culprit.model)} was never empty during {timeline.step(culprit)}: "
        f"{_cover(found.cover, timeline)}.",
    )


@words_for.register
def _(found: findings.Skipped, timeline: Timeline) -> Words:
    culprit, item = found.culprit, found.insert.action.value
    step, noun = timeline.step(culprit), collection_noun(culprit.model)
    if found.unknown_removals:
        left = (
            f"{count_of(found.items, 'acknowledged item')} had not been delivered when {step} "
            f"completed, and {count_of(found.unknown_removals, 'removal')} with unknown outcome "
            "cannot account for all of them."
        )
    elif found.is_repeated:
        left = (
            f"When {step} completed, too few removals had started to account for every copy of "
            f"{show(item)}."
        )
    elif found.removal is not None:
        left = f"It was not removed until {timeline.step(found.removal)}."
    else:
        left = f"Nothing had removed it when {step} completed."
    if culprit.action.output is not None:
        ahead = f"Item {show(item)} should have been returned before {show(culprit.action.output)}."
        return Words(*_out_of_order(culprit), sentences(_rule(culprit.model), ahead, left))
    there = f"Item {show(item)} should still have been in the {noun} during {step}."
    if not found.is_lost:
        return Words(*_false_empty(culprit), sentences(there, left))
    anomaly, summary = _lost(item, culprit)
    if found.is_repeated:
        summary = f"{show(item)} was added to the {noun} more often than it was delivered"
    elif not found.unknown_removals:
        left = "No operation removed it, then or later."
    return Words(anomaly, summary, sentences(there, left))


@words_for.register
def _(found: findings.GreaterPresent, timeline: Timeline) -> Words:
    return Words(
        *_out_of_order(found.culprit),
        f"A greater item was present whenever {timeline.step(found.culprit)} can have taken "
        f"effect: {_cover(found.cover, timeline)}.",
    )


@words_for.register
def _(found: findings.NoBottomItem, timeline: Timeline) -> Words:
    items = all_of(show(one.item) for one in found.items)
    reasons = (
        f"It cannot be {show(one.item)}, because {_blocked(one, timeline)} while "
        f"{_cover(one.cover, timeline)}."
        for one in found.items
    )
    return Words(
        Anomaly.OUT_OF_ORDER_DELIVERY,
        f"{items} did not leave the stack in last-in, first-out order",
        sentences("One of these items must have been at the bottom.", *reasons),
    )


def _blocked(one: findings.Blocked, timeline: Timeline) -> str:
    if one.what is not None:
        return f"{timeline.step(one.what)} took effect"
    return "it was pushed before the history began" if one.is_insert else "it stayed on the stack"


@words_for.register
def _(found: findings.QueueCycle, timeline: Timeline) -> Words:
    items = all_of(show(step.one) for step in found.steps)
    return Words(
        Anomaly.OUT_OF_ORDER_DELIVERY,
        f"{items} did not leave the queue in the order in which they were added",
        sentences(*(_ahead(step, timeline) for step in found.steps)),
    )


def _ahead(step: findings.Ahead, timeline: Timeline) -> str:
    one, other = show(step.one), show(step.other)
    if step.earlier is None:
        why = "it was in the queue at the start"
    elif step.later is None:
        why = f"{timeline.step(step.earlier)} completed before anything can have removed {other}"
    else:
        why = precedes(Precedence(step.earlier, step.later), timeline)
    return (
        f"Item {one} {'was added' if step.went_in else 'reached the front'} before {other}, "
        f"because {why}."
    )
