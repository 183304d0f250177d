"""Let the native search try every order of the last operations of a stuck order."""

from bisect import bisect_left
from collections.abc import Iterator
from typing import Final

lazy from gong.checker.errors import ModelError
lazy from gong.checker.linearizability.search.lowering import (
    NO_STATE,
    NOT_ASKED,
    OBSERVER,
    OTHER,
    Lowered,
    NativeRun,
    native_search,
)
lazy from gong.checker.linearizability.search.table import TransitionTable
lazy from gong.checker.linearizability.user_models.finders.greedy.prefixes import Prefix, PrefixTree
lazy from gong.checker.models.starting import starting_in

_SLICE: Final = 10_000
"""The work between two yields. It is that of many turns, because this search finds the best repairs if it ends."""


def search_window(
    prefixes: PrefixTree, start: Prefix, last: Prefix, width: int
) -> Iterator[Prefix | None]:
    """Yield None now and then, and at last a descendant of `start` that gets further than `last`, if one is found.

    An operation with unknown outcome takes part if `last` has it, or if it was called at most `width` responses
    before `start`.
    """
    native, problem, goal = native_search(), prefixes.problem, prefixes.event(last)
    assert native is not None
    arrivals = dict.fromkeys(start.pending, 0)
    for event in range(start.pending[0] + 1, goal + 1):
        arrivals |= dict.fromkeys(problem.arrivals[event], event)
    live = sorted(arrivals)
    for one in range(prefixes.end, prefixes.end + problem.crashed_before[goal]):
        is_recent = prefixes.arrival(one) >= start.pending[0] - width
        is_open = prefixes.families[one] in prefixes.changing and not prefixes.is_placed(start, one)
        if is_open and (is_recent or prefixes.is_placed(last, one)):
            arrivals[one] = prefixes.arrival(one)
    numbers = sorted(arrivals)
    members = {problem.classes[one]: one for one in numbers}
    classes = {kind: at for at, kind in enumerate(members)}
    observers = [prefixes.families[one] not in prefixes.changing for one in members.values()]
    model = starting_in(problem.table.model, start.state)
    table = TransitionTable(model, [prefixes.actions[one] for one in members.values()], observers)
    lowered = Lowered(
        live_count=len(live),
        classes=[classes[problem.classes[one]] for one in numbers],
        arrivals=[bisect_left(live, arrivals[one]) for one in numbers],
        kinds=[OBSERVER if is_one else OTHER for is_one in observers],
        only_in=[NO_STATE] * len(classes),
        targets=[NOT_ASKED] * len(classes),
        grows=[0] * len(classes),
    )
    try:
        run = NativeRun(native, table, lowered, end=live.index(goal) + 1)
        answer = yield from run.slices(_SLICE)
    except ModelError:
        return  # an observer has changed the state; the other searches deal with the model's exceptions
    chain = prefixes.replay(start, [numbers[one] for one in answer.order])
    if chain and prefixes.event(chain[-1]) > goal:
        yield chain[-1]
