"""Prove a violation near a suspected place, without searching the whole history before it.

A completed operation for which the model declares `only_in` is an *anchor*: the state after it is
certain. A window begins in that state, and the operations that overlap the anchor become optional. If
the history has a linearization, so has the window; this is the rule `AFTER` of
`gong.checker.linearizability.shrink.deletions`.
"""

from bisect import bisect_left
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import current_meter, watched
lazy from gong.checker.linearizability.search.culprit import EXTRA_WORK, first_failure
lazy from gong.checker.linearizability.search.lowering import (
    Lowered,
    NativeRun,
    NativeSearch,
    lower,
)
lazy from gong.checker.linearizability.search.prepare import Problem, prepare
lazy from gong.checker.models.starting import starting_in
lazy from gong.history import Outcome

_MARGINS: Final = (1, 4, 16)
"""The numbers of anchors that successive windows include on each side of the suspected place."""


def search_windows(
    native: NativeSearch, problem: Problem, lowered: Lowered, event: int
) -> Iterator[tuple[int, int] | None]:
    """Yield None now and then, and at last an anchor and a response near `event` that no order from it gets past."""
    try:
        for anchor, window in _windows(problem, lowered, event):
            declared = lower(window)
            answer = yield from NativeRun(native, window.table, declared).slices()
            if answer.status == "stuck":
                share = current_meter().allowing(EXTRA_WORK)
                failure, _ = first_failure(native, window, declared, answer.event, share)
                culprit = problem.operations.index(window.operations[failure])
                yield anchor, culprit
                return
    except ModelError:
        return  # a window allows states that the history may not reach


def _windows(problem: Problem, lowered: Lowered, event: int) -> Iterator[tuple[int, Problem]]:
    live = lowered.classes[: problem.live_count]
    anchors = [
        number
        for number, kind in enumerate(watched(live))
        if lowered.only_in[kind] >= 0 and lowered.targets[kind] >= 0
    ]
    before = bisect_left(
        anchors, lowered.arrivals[event]
    )  # these returned before the suspect's call
    after = bisect_left(anchors, event)
    numbered = zip(problem.operations, problem.classes, strict=True)
    actions = {operation.index: problem.table.actions[kind] for operation, kind in numbered}
    for margin in _MARGINS:
        if margin > before:
            return
        first = anchors[before - margin]
        last = anchors[after + margin] if after + margin < len(anchors) else len(live) - 1
        # An optional operation keeps its result: a model need not expect `UNKNOWN` in this history.
        initial = problem.table.states[lowered.targets[live[first]]]
        model = starting_in(problem.table.model, initial, lambda o: actions[o.index])
        part = []
        for number, operation in enumerate(watched(problem.operations)):
            if (
                number < lowered.arrivals[first]
                or number == first
                or lowered.arrivals[number] > last
            ):
                continue
            is_inside = lowered.arrivals[number] > first and number <= last
            optional = replace(operation, outcome=Outcome.UNKNOWN, return_=None)
            part.append(operation if is_inside else optional)
        yield first, prepare(part, model)
