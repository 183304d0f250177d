"""Find the reading for a violation that may rest on the order of one process's calls within one tick of its clock.

Finished operations may come in any order, so only their times say which call a process issued first.
Linearizability does not depend on that, but the guarantees that respect the order of a process do.
"""

from collections.abc import Container, Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.support.places import place_of
lazy from gong.checker.verdict import Invalid, NotLinearizable, Verdict
lazy from gong.findings import Kind
lazy from gong.history import History, Operation, Outcome

_COMPARED_MAX: Final = 100
"""This bounds the work if a clock has thousands of calls in each tick."""


def without_ties(
    verdict: Verdict, history: History, model: Model, consistency: str
) -> Iterator[Reading]:
    """Yield the history without the order of equal calls, if a violation could rest on that order."""
    if not isinstance(verdict, NotLinearizable | Invalid):
        return
    is_transactional = traits_of(model).is_transactional
    needs_order = consistency != "linearizable"
    if isinstance(model, GuaranteeModel):
        needs_order = is_transactional
    if history.has_issue_order or not needs_order:
        return
    ties = _ties(history.operations)
    if not is_transactional:  # `sequential.chains` orders these by their returns
        ties = [tie for tie in ties if not _is_ordered(tie)]
    if not ties:
        return
    involved = set(verdict.counterexample.operations)
    first, second, *_ = max(ties, key=lambda tie: sum(o.index in involved for o in tie))
    text = (
        "the history has a violation if calls within one tick were issued in the order of their "
        f"lines, such as those of process {first.process} in {place_of(first)} and "
        f"{place_of(second)}. To settle their order, record finer times, or events, or session "
        "and seq"
    )
    unordered = _without_order(history, ties, involved)
    yield Reading(Kind.UNRELIABLE_TIMES, unordered, model, lambda _: text)


def tick_of(operations: Sequence[Operation]) -> int:
    """Return a second, millisecond or microsecond if every call is a multiple of it, and otherwise 0."""
    ticks = (10**9, 10**6, 10**3)
    return next((tick for tick in ticks if all(o.call_time % tick == 0 for o in operations)), 0)


def _ties(operations: Sequence[Operation]) -> list[list[Operation]]:
    """Return the groups of operations that one process has called at the same time."""
    tick = tick_of(operations)
    groups: dict[Hashable, list[list[Operation]]] = {}
    for one in sorted(operations, key=lambda one: one.call):
        if one.outcome is Outcome.FAILED or (one.session is not None and one.seq is not None):
            continue
        own = groups.setdefault(one.process, [])
        if own and any(_may_precede(one, earlier, tick) for earlier in own[-1][-_COMPARED_MAX:]):
            own[-1].append(one)
        else:
            own.append([one])
    return [group for own in groups.values() for group in own if len(group) > 1]


def _may_precede(one: Operation, earlier: Operation, tick: int) -> bool:
    """A call that was computed from a rounded end and a rounded duration may be one tick too early."""
    if one.call_time == earlier.call_time:
        return True
    if one.return_time is None or earlier.return_time is None:
        return False
    return one.call_time - earlier.call_time <= tick and one.return_time <= earlier.return_time


def _is_ordered(tie: Sequence[Operation]) -> bool:
    """Whether these are two calls, of which one returned within the tick, and the other later."""
    if len(tie) > 2 or any(one.outcome is not Outcome.OK for one in tie):
        return False
    instants = sum(one.return_time == one.call_time for one in tie)
    return instants == 1 and tie[0].call_time == tie[1].call_time


def _without_order(
    history: History, ties: Sequence[Sequence[Operation]], involved: Container[int]
) -> History:
    """Leave one operation of each tie to its process, and give each of the others its own."""
    operations = list(history.operations)
    for tie in ties:
        kept = max(tie, key=lambda one: one.index in involved)
        for one in tie:
            if one is not kept:
                process = f"{one.process} (operation {one.index})"
                operations[one.index] = structs.replace(one, process=process, session=None)
    return replace(history, operations=operations, columns=None)
