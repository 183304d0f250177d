"""Explain a violation that rests on stamps or a deadline."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.errors import StepError
lazy from gong.checker.explain.diagnosis.own_models import closest_difference
lazy from gong.checker.explain.explanation import Anomaly, Explanation
lazy from gong.checker.explain.findings import WHOLE, mention
lazy from gong.checker.explain.wording.own_models import differs
lazy from gong.checker.explain.wording.timeline import Timeline
lazy from gong.checker.limits import LimitReached
lazy from gong.checker.linearizability.facts.search import Stuck
lazy from gong.checker.linearizability.facts.suspects import find_suspect
lazy from gong.checker.model import ILLEGAL, Model, State, each_of
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.stamps import Regression, effects, stamp_of
lazy from gong.checker.values import show
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation

RULE: Final = "declared facts"

_UPDATES_SHOWN: Final = 3
"""How many of the latest updates an explanation lists if it cannot name the one that matters."""


def explain_regression(
    found: Regression, operations: Sequence[Operation], model: Model, *, notes: str
) -> Counterexample:
    """Show the first acknowledged update that the shard had forgotten, and the reuse of its number."""
    later = found.later
    shard, number = stamp_of(later)
    updates = [
        o
        for o in operations
        if o.stamp is not None and o.stamp[0] == shard and not model.is_observer(model.action(o))
    ]
    with suppress(LimitReached):  # the explanation may then list an update that changed nothing
        updates = [update for update, changes in effects(updates, model) if changes is not False]
    before = [o for o in updates if (o.return_ or 0) < later.call]
    before.sort(key=lambda o: (stamp_of(o), o.return_))
    forgotten = next((o for o in before if stamp_of(o)[1] > number), found.earlier)
    again = [
        o for o in updates if o.stamp == forgotten.stamp and o.call > (forgotten.return_ or 0)
    ][:1]
    is_read = model.is_observer(model.action(later))
    reused = [] if is_read else [o for o in before if o.stamp == later.stamp][:1]
    steps = _Steps([*reused, forgotten, later, *again], model, shows_stamps=True)
    reason = (
        f"{steps.of(forgotten)} completed before {steps.of(later)} started, but its stamp is later."
    )
    twice = [reused[0], later] if reused else [forgotten, *again] if again else None
    if twice is not None:
        anomaly, summary = Anomaly.LOST_WRITE, "the stamps went back, and a position was used twice"
        reason += (
            f" {steps.of(twice[0]).capitalize()} and {steps.of(twice[1])} have the same position, "
            "which usually means that the earlier write was lost."
        )
    elif is_read:
        anomaly, summary = Anomaly.STALE_READ, "a read has an older stamp than an earlier operation"
    else:
        anomaly, summary = Anomaly.REORDERED_WRITES, "the stamps contradict real time"
    return steps.counterexample(later, anomaly, summary, _lines(reason, notes))


def explain_stuck(
    stuck: Stuck,
    part: Sequence[Operation],
    model: Model,
    *,
    shows_stamps: bool,
    late: Operation | None,
    notes: str,
) -> Counterexample:
    """Show the result that fits no order, with the update that it lacks or repeats if there is one.

    `late` is an operation with an unknown outcome to list too. `notes` call it `{late}`.
    """
    stale = None
    with suppress(LimitReached, StepError):  # the other explanation is also right
        stale = _at_stale_read(stuck, model)
    stuck = stale or stuck
    order, states, culprit, is_legal = stuck
    updates = [o for i, o in enumerate(order) if states[i] != states[i + 1]]
    suspect, is_stale = None, False
    with suppress(LimitReached, StepError):  # the shorter explanation is also right
        suspect = None if is_legal or late else find_suspect(stuck, part, model)
        is_stale = stale is not None or _is_seen_later(culprit, states[-1], part, model)
    shown = updates[-_UPDATES_SHOWN:] if suspect is None else [suspect.update]
    if is_legal:  # only the stamp is in the way, because this number was seen without the update
        shown = [o for o in order if o.stamp == culprit.stamp][:1] or updates[-1:]
    if suspect is not None and shows_stamps and suspect.update.stamp is not None:
        shown += [o for o in updates if o.stamp == suspect.update.stamp]
    steps = _Steps([*shown, culprit, *filter(None, [late])], model, shows_stamps=shows_stamps)
    notes = notes.replace("{late}", steps.of(late)) if late else notes
    result = steps.of(culprit)
    if is_legal:
        summary = "an update has a position that was already in use"
        reason = f"{result} changes the {model.state_noun}, so it needs a position of its own."
        return steps.counterexample(culprit, Anomaly.NO_VALID_ORDER, summary, _lines(reason, notes))
    reason = (
        f"No order explains the result of {result}. In the longest valid order, the "
        f"{model.state_noun} before it is {_shortened(model.describe_states(states[-1]))}."
    )
    reason += _expectation(culprit, states[-1], model)
    if suspect is None:
        anomaly, summary = Anomaly.NO_VALID_ORDER, "a result is impossible at its place"
    elif suspect.is_repeated:
        anomaly, summary = Anomaly.DUPLICATE_WRITE, "an update appears to have taken effect twice"
        reason += (
            f" The result would be right if {steps.of(suspect.update)} had been applied twice."
        )
    else:
        anomaly = Anomaly.STALE_READ if is_stale else Anomaly.LOST_WRITE
        summary = "the effect of an update is missing from a later result"
        reason += f" The result would be right without {steps.of(suspect.update)}."
    if suspect is not None and len({o.index for o in shown}) > 1:
        reason += " Its position was used twice."
    return steps.counterexample(culprit, anomaly, summary, _lines(reason, notes))


def _at_stale_read(stuck: Stuck, model: Model) -> Stuck | None:
    """Blame a read that has the stamp of an update but lacks its effect, instead of that update.

    The search places such a read first, and then finds the update's position taken.
    """
    order, states, update, is_legal = stuck
    if not is_legal:
        return None
    start = len(order)
    while start and order[start - 1].stamp == update.stamp and states[start - 1] == states[-1]:
        start -= 1
    after = model.after(states[-1], model.action(update))
    for read in order[start:]:
        if update.call < (read.return_ or 0) and model.after(after, model.action(read)) is ILLEGAL:
            return Stuck([*order[:start], update], [*states[: start + 1], after], read, False)
    return None


def _expectation(culprit: Operation, state: State, model: Model) -> str:
    """Say what a user's model expects in place of the result."""
    if is_built_in(model):
        return ""
    with suppress(LimitReached):
        if found := closest_difference(mention(culprit, model), each_of(state)):
            return f" The result {differs(found)}."
    return ""


def _is_seen_later(
    culprit: Operation, state: object, part: Sequence[Operation], model: Model
) -> bool:
    """Whether the culprit is a read, and the next such read returned what the order predicts."""
    if not model.is_observer(model.action(culprit)):
        return False
    again = (
        o
        for o in part
        if o.return_ is not None
        and o.call > (culprit.return_ or 0)
        and (o.f, o.value) == (culprit.f, culprit.value)
    )
    following = min(again, key=lambda o: o.call, default=None)
    return following is not None and model.after(state, model.action(following)) is not ILLEGAL


def _lines(reason: str, notes: str) -> str:
    return f"{reason[0].upper()}{reason[1:]}\n{notes}".strip()


def _shortened(state: str, length: int = 200) -> str:
    return state if len(state) <= length else f"{state[:length]}…"


class _Steps:
    """The numbered operations of an explanation, with their stamps."""

    def __init__(self, shown: Iterable[Operation], model: Model, *, shows_stamps: bool) -> None:
        self._model, self._shows_stamps = model, shows_stamps
        self._shown = {operation.index: operation for operation in shown}
        self._is_one_key = len({repr(operation.key) for operation in self._shown.values()}) == 1
        self._timeline = self._timeline_of(None)

    def _timeline_of(self, culprit: Operation | None) -> Timeline:
        mentions = (
            structs.replace(mention(operation, self._model), is_rejected=operation is culprit)
            for operation in self._shown.values()
        )
        return Timeline(mentions, WHOLE, shows_keys=not self._is_one_key)

    def of(self, operation: Operation) -> str:
        """Refer to an operation, as in `step 2`."""
        return self._timeline.step(mention(operation, self._model))

    def counterexample(
        self, culprit: Operation, anomaly: Anomaly, summary: str, reason: str
    ) -> Counterexample:
        """Assemble the explanation."""
        on_key = (
            f" on key {show(culprit.key)}" if self._is_one_key and culprit.key is not None else ""
        )
        details = Explanation(
            anomaly=anomaly,
            headline=f"{anomaly.capitalize()}{on_key}: {summary}.",
            steps=self._timeline_of(culprit).steps(shows_stamps=self._shows_stamps),
            reason=reason,
        )
        return replace(Counterexample.of(culprit, self._shown, details), rule=RULE)
