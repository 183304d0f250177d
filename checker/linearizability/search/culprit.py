"""Find the first response that cannot be linearized, and the object's possible states there.

A search with lookahead gives up as soon as failure is certain, which may be long before the
response at which it would fail. It also skips irrelevant states. Users need the first response such
that the history is linearizable up to just before it, but not including it. A search without
lookahead finds both the response and the states, so it is tried briefly first. If it is too slow,
prefixes of the history are searched to find the response, and then each candidate state is tested
with a probe: an observer of that state, inserted at that response.
"""

from collections.abc import Iterable
from typing import Final

lazy from gong.checker.budget import Meter
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.linearizability.search.lowering import (
    NO_STATE,
    OVERWRITE,
    Lowered,
    NativeResult,
    NativeSearch,
    contradicted,
    run,
)
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.wing_gong import SearchStopped, SearchStuck

_PLAIN_WORK: Final = 100_000
"""The work of the search without lookahead, which finds everything at once if it finishes."""

EXTRA_WORK: Final = 300_000
"""The work of each fallback step. It is little because it delays the verdict."""

_QUESTIONS_MAX: Final = 5_000
"""The number of transitions evaluated for the explanation, which takes about 5 ms."""


def find_culprit(
    native: NativeSearch,
    problem: Problem,
    lowered: Lowered,
    answer: NativeResult,
    meter: Meter,
    *,
    apart: Lowered,
) -> SearchStuck:
    """Return the facts that `explain` needs about a history that has no linearization.

    `answer` is the result of searching `lowered`. `apart` is the same problem without merged
    states.
    """
    event, states, is_first, are_all = answer.event, answer.states, True, True
    is_merged = lowered.unseen != NO_STATE
    if answer.looked_ahead or lowered.needs_are_known or is_merged:
        share = meter.allowing(_PLAIN_WORK)
        plain = run(native, problem.table, apart, share, look_ahead=False)
        if isinstance(plain, NativeResult) and plain.status == "found":
            if is_merged and not answer.looked_ahead:
                raise contradicted(problem.table, "`not_in`")
            raise contradicted(problem.table)
        if isinstance(plain, NativeResult):
            answer, event, states = plain, plain.event, plain.states
        else:
            share = meter.allowing(EXTRA_WORK)
            if answer.looked_ahead:
                event, is_first = first_failure(native, problem, lowered, event, share)
            if answer.looked_ahead or lowered.needs_are_known:
                states, are_all = _reached(native, problem, lowered, event, share)
            if lowered.unseen in states:
                # It is not known which of the merged states was reached.
                states, are_all = [state for state in states if state != lowered.unseen], False
    try:
        with limited(meter.allowing(EXTRA_WORK)):
            is_explored = _fill_rows(problem, event, [0, *states, *answer.reached])
    except LimitReached:
        is_explored = False
    return SearchStuck(event, sorted(states), is_first, are_all, is_explored)


def first_failure(
    native: NativeSearch, problem: Problem, lowered: Lowered, reached: int, share: Meter
) -> tuple[int, bool]:
    """Return the first response that cannot be linearized, and whether it is known to be first.

    The prefix before `reached` is linearizable. From there, use exponential search and then
    bisection. If the share runs out, return a possibly later response that certainly fails.
    """
    good, bad, stride = reached, lowered.live_count, 1
    while good + 1 < bad:
        middle = min(good + stride, (good + bad) // 2)
        answer = run(native, problem.table, lowered, share, end=middle)
        if isinstance(answer, SearchStopped):
            return bad - 1, False
        if answer.status == "found":
            good, stride = middle, stride * 2
        else:
            bad, stride = middle, max(1, stride // 2)
    return bad - 1, True


def _reached(
    native: NativeSearch, problem: Problem, lowered: Lowered, event: int, share: Meter
) -> tuple[list[int], bool]:
    """Return the possible states at response `event`, and whether the list is complete."""
    if not lowered.needs_are_known:
        # The candidate states are not known in advance. But no state is irrelevant here, so a
        # search that gets stuck at an impossible probe visits all of them.
        probed = lowered.with_probe(event, None)
        answer = run(native, problem.table, probed, share, end=event + 1)
        if answer.event == event:
            return list(answer.states), isinstance(
                answer, NativeResult
            ) and answer.status == "stuck"
        return [], False
    return _possible(native, problem, lowered, event, share)


def _possible(
    native: NativeSearch, problem: Problem, lowered: Lowered, event: int, share: Meter
) -> tuple[list[int], bool]:
    """Do the work of `_reached` by probing each candidate state separately."""
    states: list[int] = []
    for state in _candidates(lowered, event):
        probed = lowered.with_probe(event, state)
        answer = run(native, problem.table, probed, share, end=event + 1)
        if isinstance(answer, SearchStopped):
            return states, False
        if answer.status == "found":
            states.append(state)
    return states, True


def _candidates(lowered: Lowered, event: int) -> Iterable[int]:
    """Return the states that may have been produced, and not certainly overwritten, by `event`."""
    arrivals, classes = lowered.arrivals, lowered.classes
    overwritten = max(
        (arrivals[o] for o in range(event) if lowered.kinds[classes[o]] == OVERWRITE), default=0
    )
    late = [*range(overwritten, lowered.live_count), *range(lowered.live_count, len(classes))]
    found = {lowered.targets[classes[o]] for o in late if arrivals[o] <= event and o != event}
    if overwritten == 0:
        found.add(0)
    return sorted(state for state in found if state >= 0)


def _called(problem: Problem, event: int) -> set[int]:
    """Return the actions that may have taken effect by the return of operation `event`."""
    called = {*problem.classes[: event + 1], *problem.classes[problem.live_count :]}
    for came in problem.arrivals[: event + 1]:
        called.update(problem.classes[operation] for operation in came)
    return called


def _fill_rows(problem: Problem, event: int, states: list[int]) -> bool:
    """Fill in the transitions that the native search inferred, because the explanation reads them.

    Return False if there are too many to evaluate.
    """
    called = _called(problem, event)
    different = list(dict.fromkeys(states))
    asked = different[: max(2, _QUESTIONS_MAX // len(called))]
    for state in asked:
        for kind in called:
            problem.table.attempt(state, kind, keeps=True)
    return len(asked) == len(different)
