"""Check a two-state object, such as one element of a set or a lock, in O(n log n).

An operation turns the toggle on (UP), turns it off (DOWN) or observes it. UPs and DOWNs must
alternate, so the only choices are which pending change comes next, and when. The algorithm is
greedy, by earliest deadline first. Nothing happens until an operation that has not taken effect
responds, and then the pending change of the required kind with the earliest response takes effect.
An observer takes effect as soon as the state matches its result. If any linearization exists, this
finds one: an earlier change can be deferred until it is needed, and two pending changes of the same
kind can be exchanged so that the earlier response goes first. Values need not be distinct.
Operations with unknown outcome are taken last and may be omitted.

The counterexample is the shortest window found that has no linearization from either state, where
operations that extend beyond the window are optional. A property test compares
the engine with brute force.
"""

from bisect import bisect_left
from collections.abc import Hashable
from enum import IntEnum
from functools import partial
from heapq import heappop, heappush
from typing import Final

from msgspec import Struct

lazy from gong.checker.explain.findings import (
    Finding,
    Mention,
    NoAlternation,
    NothingBetween,
    NothingCalled,
    Thing,
    mention,
)
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Refuted, refuted, with_evidence
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.model import Model
lazy from gong.history import Operation

_TRIED_MAX: Final = 100
"""A longer window is not minimized, because removing observers one by one takes quadratic time."""


class ToggleKind(IntEnum):
    """What an operation does to the toggle. It is an `IntEnum` because integers hash faster."""

    UP = 0
    DOWN = 1
    IS_UP = 2
    IS_DOWN = 3


class ToggleUse(Struct, eq=False, gc=False):
    """One operation on the toggle."""

    operation: Operation
    kind: ToggleKind
    there: tuple[Hashable, ...] = ()
    """The element, if the operation is a read of a whole set that contained it."""
    absent: tuple[Hashable, ...] = ()
    """The element, if the operation is a read of a whole set that lacked it."""

    def mention(self, model: Model) -> Mention:
        """Describe the operation by what it observed of this toggle."""
        return mention(self.operation, model, self.there, self.absent)


def decide(
    uses: list[ToggleUse], *, is_up: bool, model: Model, thing: Thing
) -> list[Operation] | Refuted:
    """Return a linearization, or a refutation if there is none."""
    found = _run(uses, is_up, -1, FOREVER)
    if isinstance(found, ToggleUse):
        evidence = partial(_refute, uses, found, is_up, model, thing)
        return with_evidence([found.operation], model, evidence)
    return found


def _run(uses: list[ToggleUse], is_up: bool, begin: int, last: int) -> list[Operation] | ToggleUse:
    """Run the algorithm between two ranks, and return the order or the use that does not fit.

    Operations that are invoked before `begin` or complete after `last` are optional.
    """
    events: list[tuple[int, int, int]] = []
    for number, use in enumerate(watched(uses)):
        returned = end(use.operation)
        if use.operation.call > last or returned < begin:
            continue
        if use.operation.call < begin or returned > last or returned == FOREVER:
            if use.kind in (ToggleKind.UP, ToggleKind.DOWN):
                events.append((use.operation.call, number, FOREVER))
            continue
        events.append((use.operation.call, number, returned))
        events.append((returned, number, -1))
    events.sort()
    play = _ToggleSweep(uses, is_up)
    for _, number, deadline in watched(events):
        if deadline != -1:
            play.call(number, deadline)
        elif not play.is_done[number] and not play.settle(number):
            return uses[number]
    return play.order


class _ToggleSweep:
    def __init__(self, uses: list[ToggleUse], is_up: bool) -> None:
        self.order: list[Operation] = []
        self.is_done = [False] * len(uses)
        self._uses = uses
        self._is_up = is_up
        self._pending: dict[ToggleKind, list[tuple[int, int]]] = {
            ToggleKind.UP: [],
            ToggleKind.DOWN: [],
        }
        self._waiting: dict[ToggleKind, list[int]] = {ToggleKind.IS_UP: [], ToggleKind.IS_DOWN: []}

    def call(self, number: int, deadline: int) -> None:
        kind = self._uses[number].kind
        if kind in self._pending:
            heappush(self._pending[kind], (deadline, number))
        elif (kind is ToggleKind.IS_UP) is self._is_up:
            self._do(number)
        else:
            self._waiting[kind].append(number)

    def settle(self, number: int) -> bool:
        """Make an operation take effect at its response, or return False if it cannot."""
        kind = self._uses[number].kind
        if (
            kind in (ToggleKind.IS_UP, ToggleKind.IS_DOWN)
            or (kind is ToggleKind.UP) is not self._is_up
        ):
            return self._flip()
        if not self._flip():
            return False
        flipped = self._flip()
        assert flipped  # the operation itself was pending
        assert self.is_done[number]  # and had the earliest response
        return True

    def _flip(self) -> bool:
        heap = self._pending[ToggleKind.DOWN if self._is_up else ToggleKind.UP]
        if not heap:
            return False
        self._do(heappop(heap)[1])
        self._is_up = not self._is_up
        waiting = self._waiting[ToggleKind.IS_UP if self._is_up else ToggleKind.IS_DOWN]
        for number in waiting:
            self._do(number)
        waiting.clear()
        return True

    def _do(self, number: int) -> None:
        self.is_done[number] = True
        self.order.append(self._uses[number].operation)


def _refute(
    uses: list[ToggleUse], culprit: ToggleUse, is_up: bool, model: Model, thing: Thing
) -> Refuted:
    last = end(culprit.operation)
    uses = sorted(
        (use for use in uses if use.operation.call < last),
        key=lambda use: end(use.operation),
        reverse=True,
    )
    ranks = sorted(
        rank for use in uses for rank in (use.operation.call, end(use.operation)) if rank <= last
    )
    size, begin = 2, -1
    while size < len(ranks):
        if _is_impossible_from(ranks[-size], uses, last):
            begin = _latest_impossible(uses, last, ranks[-size:-1])
            break
        size *= 2
    window = _within(uses, begin)
    window = _without_idle_observers(window, culprit, is_up, begin, last)
    if begin == -1 and not any(
        use.kind is _needed(culprit) for use in window if use is not culprit
    ):
        window = [use for use in window if use.operation.return_ is not None]
    others = [use for use in window if use is not culprit]
    finding = _finding(others, culprit, begin=begin, is_up=is_up, model=model, thing=thing)
    return refuted("no alternation", culprit.operation, [u.operation for u in window], finding)


def _within(uses: list[ToggleUse], begin: int) -> list[ToggleUse]:
    """Return the uses that complete at or after `begin`. `uses` is sorted by latest response."""
    return uses[: bisect_left(uses, -begin, key=lambda use: -end(use.operation))]


def _is_impossible_from(begin: int, uses: list[ToggleUse], last: int) -> bool:
    """Return whether the window from `begin` has no linearization from either state."""
    near = _within(uses, begin)
    return all(isinstance(_run(near, state, begin, last), ToggleUse) for state in (False, True))


def _latest_impossible(uses: list[ToggleUse], last: int, ranks: list[int]) -> int:
    """Return the latest of `ranks` that starts an impossible window, given that the first does.

    A later start makes more operations optional, so bisection applies: if a window is linearizable,
    so is every window that starts later.
    """
    low, high = 0, len(ranks)
    while high - low > 1:
        middle = (low + high) // 2
        if _is_impossible_from(ranks[middle], uses, last):
            low = middle
        else:
            high = middle
    return ranks[low]


def _without_idle_observers(
    window: list[ToggleUse], culprit: ToggleUse, is_up: bool, begin: int, last: int
) -> list[ToggleUse]:
    """Remove the observers that the violation does not need."""
    states = (is_up,) if begin == -1 else (False, True)
    if len(window) > _TRIED_MAX:
        return window
    for use in [use for use in window if use.kind in (ToggleKind.IS_UP, ToggleKind.IS_DOWN)]:
        if use is culprit:
            continue
        rest = [other for other in window if other is not use]
        if all(isinstance(_run(rest, state, begin, last), ToggleUse) for state in states):
            window = rest
    return window


def _needed(culprit: ToggleUse) -> ToggleKind:
    """Return the kind of change that would have made the culprit legal."""
    return ToggleKind.DOWN if culprit.kind in (ToggleKind.UP, ToggleKind.IS_DOWN) else ToggleKind.UP


def _finding(
    others: list[ToggleUse],
    culprit: ToggleUse,
    *,
    begin: int,
    is_up: bool,
    model: Model,
    thing: Thing,
) -> Finding:
    what, kind = culprit.mention(model), _needed(culprit)
    needs_up = kind is ToggleKind.UP
    if len(others) == 1 and others[0].kind is not kind:
        before = others[0]
        if end(before.operation) < culprit.operation.call:
            return NothingBetween(what, before.mention(model), thing, needs_up)
    if begin == -1 and not any(use.kind is kind for use in others):
        changes = [use for use in others if use.kind in (ToggleKind.UP, ToggleKind.DOWN)]
        changes = [change for change in changes if change.operation.return_ is not None][:3]
        beside = tuple(change.mention(model) for change in changes)
        return NothingCalled(what, thing, needs_up, is_up, beside)
    beside = tuple(use.mention(model) for use in others)
    return NoAlternation(what, beside, thing, is_up if begin == -1 else None)
