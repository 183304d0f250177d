"""Describe a call that the contents of some entries rule out."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import islice
from typing import Final

from msgspec import structs

lazy from gong.checker.counterexamples import counterexample_of
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.linearizability.user_models.provers.entries.calls import ANY, Call
lazy from gong.checker.linearizability.user_models.provers.entries.sweep import Stage, Stuck, Sweep
lazy from gong.checker.models.classes.results import Raised, readable
lazy from gong.checker.models.watching.entries import (
    EACH,
    LOG,
    NUMBER,
    UNREAD,
    Container,
    Content,
    Mark,
    Place,
    value_of,
)
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.values import show
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation

RULE: Final = "entries"

_SHOWN_MAX: Final = 4
"""The number of entries, of contents and of expected results that are listed."""

_EARLIER_MAX: Final = 50
_TRIED_MAX: Final = 200
"""The number of earlier updates of an entry, and of combinations for each, with which the result is compared."""


def explained(sweep: Sweep, stuck: Stuck, operations: Sequence[Operation]) -> Counterexample:
    """Return the counterexample, with the steps that let the verifier repeat the sweep."""
    call, culprit, model = stuck.call, stuck.call.operation, sweep.watcher.model
    places = [place for place in stuck.places if _matters(sweep, place)][:_SHOWN_MAX]
    updates = {place: _updates(sweep, place, culprit) for place in places}
    missed = next(filter(None, (_missed(sweep, call, *one) for one in updates.items())), None)
    listed = [
        sweep.entries[p].stages[numbers[0]].ended for p, numbers in updates.items() if numbers
    ]
    anomaly, words = Anomaly.NO_VALID_ORDER, model.describe(action := call.behaviour.action)
    # A model mentions the result None only for an observer.
    if action.output is None and model.returns(action.f) and not model.is_observer(action):
        words += " returned null"
    summary = f"{words}, which is impossible"
    if missed is not None:
        update, is_read = missed
        listed.append(update)
        anomaly = Anomaly.STALE_READ if is_read else anomaly
        earlier = model.describe(structs.replace(update.behaviour.action, output=None))
        summary = f"{words}, which fits the state before {earlier}"
    listed += _unknown_updates(sweep, places)[-_SHOWN_MAX:]
    lines = [(one.operation, model.describe(one.behaviour.action)) for one in dict.fromkeys(listed)]
    lines.append((culprit, words))
    found = counterexample_of(anomaly, culprit.key, summary, lines, _reason(sweep, call, places))
    ignored = tuple(sorted(one.operation.index for one in sweep.ignored))
    layout, named_max = sweep.watcher.layout, sweep.named_max if sweep.has_counted else None
    steps = (
        Step(rule=Rule.KEY, operation=culprit.index, key=culprit.key),
        Step(rule=Rule.UNTIL, operation=culprit.index),
        Step(rule=Rule.ENTRIES, layout=layout, named_max=named_max, operations=ignored),
    )
    called = {one.index for one in operations if one.call < (culprit.return_ or 0)}
    core = tuple(sorted(called.difference(ignored)))
    return replace(found, rule=RULE, steps=steps, core=core, is_brief=missed is None)


def _matters(sweep: Sweep, place: Place) -> bool:
    contents = [content for content, _ in sweep.entries[place].handicaps]
    return not all(type(one) is Container or one in (NUMBER, LOG, UNREAD) for one in contents)


def _moves_of(stage: Stage) -> list[tuple[Content, Content]]:
    tables = (table for bit, _, table in stage.moves if bit == stage.bits[stage.ended])
    return [(before, after) for table in tables for before in table for after in table[before]]


def _updates(sweep: Sweep, place: Place, culprit: Operation) -> list[int]:
    """Return the stages of the calls that may have changed an entry before the culprit, the latest first."""
    found = (
        number
        for number, stage in reversed(list(enumerate(sweep.entries[place].stages)))
        if not stage.ended.is_optional
        and (stage.ended.operation.return_ or 0) < culprit.call
        and any(before != after for before, after in _moves_of(stage))
    )
    return list(islice(found, _EARLIER_MAX))


def _unknown_updates(sweep: Sweep, places: list[Place]) -> list[Call]:
    """Return the calls with unknown outcomes that may have computed one content of an entry from another."""
    found = {
        call: None
        for place in places
        for call, moves in sweep.entries[place].moves.items()
        if call.operation.return_ is None
        and any(before not in (ANY, after) for before in moves for after in moves[before])
    }
    return sorted(found, key=lambda call: call.operation.call)


def _contents_before(stages: list[Stage], number: int) -> list[Content]:
    """Return the contents that the call which ends a stage may have replaced."""
    call, moves = stages[number].ended, _moves_of(stages[number])
    found = [before for before, after in moves if before not in (after, ANY)]
    if any(before is ANY for before, _ in moves):
        while number and call in stages[number - 1].bits:
            number -= 1
        bit = stages[number].bits[call]
        found += [content for content, changed in stages[number].nodes if not changed & bit]
    return list(dict.fromkeys(found))


def _contents(sweep: Sweep, call: Call, place: Place) -> list[Content]:
    entry = sweep.entries.get(place)
    return [sweep.initial_of(place)] if entry is None else list(entry.contents_for(call))


def _missed(sweep: Sweep, call: Call, place: Place, updates: list[int]) -> tuple[Call, bool] | None:
    """Return the latest update before which the call had its result, and whether the call only reads then."""
    stages = sweep.entries[place].stages
    for number in updates:
        earlier = _contents_before(stages, number)
        if not earlier:
            continue
        outcomes = call.behaviour.outcomes(
            lambda one: earlier if one == place else _contents(sweep, call, one)  # noqa: B023 - used at once
        )
        for outcome in islice(outcomes, _TRIED_MAX):
            if outcome.effect.fits and place in outcome.effect.reads:
                return stages[number].ended, not outcome.effect.writes
    return None


def _reason(sweep: Sweep, call: Call, places: list[Place]) -> str:
    outcomes = call.behaviour.outcomes(lambda place: _contents(sweep, call, place))
    effects = [outcome.effect for outcome in islice(outcomes, _TRIED_MAX)]
    f = call.operation.f
    results = _either([_result(one.result) for one in effects if one.escape is None])
    if not places:
        return f"In every possible state, {f} would return {results}."
    facts = [
        f"{_name(sweep, place)} could only be "
        + _either([_shown(one) for one in _contents(sweep, call, place)])
        for place in places
    ]
    if any(one.fits for one in effects):
        return (
            f"No order of the calls that change {_name(sweep, places[0])} gives all their results."
        )
    return f"During that call, {' and '.join(facts)}, so {f} would return {results}."


def _result(value: object) -> str:
    return repr(value) if type(value) is Raised else show(value)


def _either(words: list[str]) -> str:
    different = list(dict.fromkeys(words))
    if len(different) > _SHOWN_MAX:
        different[_SHOWN_MAX - 1 :] = [f"one of {len(different) - _SHOWN_MAX + 1} other values"]
    return " or ".join(filter(None, [", ".join(different[:-1]), *different[-1:]]))


def _shown(content: Content) -> str:
    if type(content) is Container:
        return "present"
    return repr(content) if type(content) is Mark else show(readable(value_of(content)))


def _name(sweep: Sweep, place: Place) -> str:
    """Return an entry as the class would write it, such as `self.seats["1A"]`."""
    links = zip(place, sweep.watcher.patterns.get(place) or [EACH] * len(place), strict=True)
    return "self" + "".join(
        f"[{show(readable(key))}]" if name == EACH else f".{name}" for key, name in links
    )
