"""Insert operations with unknown outcome into an order that is otherwise known.

An operation with unknown outcome (a *crashed* operation in this module) has no stamp. Given the order
of an object's other operations, an illegal step shows that a crashed operation took effect just before
that step:

    object x   put x 1    get x → 2         object y   put y 1    get y → 1    get y → 4
    crashed in one session   put x 2   put y 3   put y 4

    therefore             put x 1 < put x 2 < get x → 2,   get y → 1 < put y 4 < get y → 4

`place_observed` places the crashed operations that were observed in this way. By the suffix rule, their
predecessors in the session took effect too, and `place_unobserved` places those where they change no result.

This is a heuristic without backtracking. If several candidates make a step legal, it takes the one
that makes most of the following steps on the object legal. The result may be invalid although a
valid order exists, so the caller must verify it.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate
from math import inf
from typing import Final, NamedTuple

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import LimitReached, watched
lazy from gong.checker.model import ILLEGAL, Model, State
lazy from gong.history import Operation

_LOOK_AHEAD: Final = 16
"""The number of following steps by which candidates are compared: a few writes and their reads."""

_TRIES_MIN: Final = 1_000
"""The number of candidate trials allowed per object, however few operations it has."""

_TRIES_SEEN: Final = 1
"""Additional trials per operation of the object in `place_observed`. A trial takes up to 17 steps."""

_TRIES_UNSEEN: Final = 10
"""Additional trials per operation of the object in `place_unobserved`. A trial takes two steps."""


class Placement(NamedTuple):
    """A crashed operation and its two neighbours among the operations on its object."""

    before: Operation | None
    """None if the crashed operation is the first."""
    crashed: Operation
    after: Operation | None
    """None if the crashed operation is the last."""


def place_observed(
    certain: Sequence[Operation], crashed: Sequence[Sequence[Operation]], model: Model
) -> list[Placement] | None:
    """Place the crashed operations without which the `certain` operations would be illegal.

    `certain` must list each object's operations in order. Return None if no candidate makes an
    illegal step legal, or if there are too many candidates to try. Models whose states are too
    large to copy at each step are skipped.
    """
    if not any(crashed) or type(model).running is not Model.running:
        return []
    objects: dict[Hashable, list[int]] = {}
    begun: dict[Hashable, int] = {}
    for place, operation in enumerate(watched(certain)):
        objects.setdefault(model.partition(operation), []).append(place)
        if operation.session is not None:
            begun[operation.session] = place
    candidates: dict[Hashable, list[_Candidate]] = {}
    for tail in crashed:
        for depth, one in enumerate(tail):
            lot = candidates.setdefault(model.partition(one), [])
            lot.append(_Candidate(one, begun.get(one.session, -1), depth))
    found: list[Placement] = []
    for part, places in objects.items():
        of_object = _seen_of_object(certain, places, candidates.get(part, []), model)
        if of_object is None:
            return None
        found += of_object
    return found


class _Candidate(NamedTuple):
    """A crashed operation that may explain an illegal step."""

    operation: Operation
    begins: int
    """The position of its session's last certain operation, which it must follow."""
    depth: int
    """The number of crashed operations of its session that must take effect before it."""


def _seen_of_object(
    certain: Sequence[Operation], places: Sequence[int], candidates: list[_Candidate], model: Model
) -> list[Placement] | None:
    found: list[Placement] = []
    returns = [_returned(certain[place]) for place in places]
    ends = list(accumulate(reversed(returns), min))[::-1]
    state, latest = model.initial, None
    left = _TRIES_MIN + _TRIES_SEEN * len(places)
    for number, place in enumerate(watched(places)):
        step = certain[place]
        after = _after(model, state, step)
        if after is ILLEGAL:
            ahead = [certain[at] for at in places[number : number + _LOOK_AHEAD]]
            called = [one for one in candidates if one.operation.call < ends[number]]
            left -= len(called)
            if not called or left < 0:
                return None
            merits = [_score(one, state, ahead, place, model) for one in called]
            best = called[merits.index(max(merits))]
            candidates.remove(best)
            found.append(Placement(latest, best.operation, step))
            state = _after(model, state, best.operation)
            after = ILLEGAL if state is ILLEGAL else _after(model, state, step)
            if after is ILLEGAL:
                return None
        state, latest = after, step
    return found


def _after(model: Model, state: State, operation: Operation) -> State:
    action = model.action(operation)
    try:
        return model.after(state, action)
    except LimitReached:
        raise
    except Exception as why:
        raise ModelError(f"the model failed on {action} in the state {state!r}: {why!r}") from why


def _returned(operation: Operation) -> float:
    return inf if operation.return_ is None else operation.return_


def _score(
    one: _Candidate, state: State, ahead: Sequence[Operation], place: int, model: Model
) -> tuple[bool, int, int]:
    """Rank a candidate by the steps that it makes legal, then by how few predecessors it needs."""
    possible = _possible(_after(model, state, one.operation), ahead, model)
    return possible > 0 and one.begins < place, possible, -one.depth


def _possible(state: State, steps: Sequence[Operation], model: Model) -> int:
    """Return the length of the longest prefix of `steps` that is legal from `state`."""
    for number, step in enumerate(steps):
        state = ILLEGAL if state is ILLEGAL else _after(model, state, step)
        if state is ILLEGAL:
            return number
    return len(steps)


def place_unobserved(
    order: Sequence[Operation], crashed: Sequence[Sequence[Operation]], model: Model
) -> list[Placement] | None:
    """Place the crashed operations that are missing from `order` but have a successor in it.

    Starting from the earliest position allowed, each is placed before the first operation whose
    result and next state it does not change. That position may be after the successor, so the
    caller must sort the operations again. Return None if `order` is illegal.
    """
    bounds = _Bounds(order)
    waiting: dict[Hashable, list[_Unobserved]] = {}
    for tail in crashed:
        for one in bounds.unseen(tail):
            waiting.setdefault(model.partition(one.operation), []).append(one)
    lines = {part: _Waiting(ones) for part, ones in waiting.items()}
    found: list[Placement] = []
    states: dict[Hashable, State] = {}
    latest: dict[Hashable, Operation] = {}
    for place, operation in enumerate(watched(order)):
        part = model.partition(operation)
        before = states.get(part, model.initial)
        after = _after(model, before, operation)
        if after is ILLEGAL:
            return None  # an operation without a stamp has moved since `place_observed` ran
        for one in lines[part].next_before(place) if part in lines else ():
            between = _after(model, before, one.operation)
            if between is not ILLEGAL and _after(model, between, operation) == after:
                one.place = place
                found.append(Placement(latest.get(part), one.operation, operation))
        states[part], latest[part] = after, operation
    for part, ones in waiting.items():
        found += [
            Placement(latest.get(part), one.operation, None) for one in ones if one.place is None
        ]
    return found


@dataclass(slots=True)
class _Unobserved:
    operation: Operation
    first: int
    """The earliest position that real time and issue order allow."""
    upper: int
    """The position of the successor that implies that this operation took effect."""
    previous: _Unobserved | None
    """The previous crashed operation of the session that has the same successor."""
    place: int | None = None
    """The position that was assigned, if any."""

    def may_stand_before(self, place: int) -> bool:
        """Return whether its predecessor, if it has one, is already placed or overdue."""
        previous = self.previous
        return previous is None or previous.place is not None or place >= previous.upper


class _Waiting:
    """The crashed operations on one object that are waiting for a position."""

    def __init__(self, ones: list[_Unobserved]) -> None:
        self._later = sorted(ones, key=lambda one: one.first)[::-1]
        self._now: list[_Unobserved] = []
        self._tries = _TRIES_MIN

    def next_before(self, place: int) -> Iterator[_Unobserved]:
        """Yield the operations that may be placed before position `place`.

        Stop when the trials are used up. Operations that are never placed go at the end.
        """
        while self._later and self._later[-1].first <= place:
            self._now.append(self._later.pop())
        self._now = [one for one in self._now if one.place is None]
        self._tries += _TRIES_UNSEEN
        for one in self._now:
            self._tries -= 1
            if self._tries < 0:
                return
            if one.may_stand_before(place):
                yield one


class _Bounds:
    """Computes the range of positions in an order that a crashed operation may take."""

    def __init__(self, order: Sequence[Operation]) -> None:
        self._places: Final = {operation.index: place for place, operation in enumerate(order)}
        returned = [(one, place) for place, one in enumerate(order) if one.return_ is not None]
        self._begun: Final = {one.session: place for one, place in returned}
        returned.sort(key=lambda entry: _returned(entry[0]))
        self._returns: Final = [_returned(one) for one, _ in returned]
        self._latest: Final = list(accumulate((place for _, place in returned), max))

    def unseen(self, tail: Sequence[Operation]) -> list[_Unobserved]:
        """Return the operations of `tail` that the order lacks although it has a later one."""
        found: list[_Unobserved] = []
        waiting: list[Operation] = []
        floor = self._begun.get(tail[0].session, -1) if tail else -1
        for one in tail:
            upper = self._places.get(one.index)
            if upper is None:
                waiting.append(one)
                continue
            previous = None
            for each in waiting:
                previous = _Unobserved(
                    each, 1 + max(floor, self._last_before(each)), upper, previous
                )
                found.append(previous)
            waiting, floor = [], upper
        return found

    def _last_before(self, one: Operation) -> int:
        """Return the last position of an operation that precedes `one` in real time."""
        count = bisect_left(self._returns, one.call)
        return self._latest[count - 1] if count else -1
