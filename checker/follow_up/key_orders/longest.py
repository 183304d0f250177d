"""Find a longest valid order of a key that has a violation.

The engines give an order of the operations that had returned before the violation. A small search then
rearranges its end, and adds as many of the concurrent operations as it can. The result is exact for a
short history. In a long one, another order may hold a few more of the concurrent operations.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from itertools import product
from math import inf
from typing import Final, NamedTuple

lazy from gong.checker.explain.diagnosis.case import end
lazy from gong.checker.follow_up.key_orders.replay import StateCursor
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ILLEGAL, Model, State
lazy from gong.history import History, Operation

_DEPTHS: Final = (0, 8, 64)
"""How many operations at the end of the order each round of the search takes back."""
_STEPS_MAX: Final = 3_000
"""The steps of the model in one round."""


class Longest(NamedTuple):
    """A valid order, and the operations at which it ends."""

    order: list[int]
    blocked: list[Operation]
    """The completed operations that may come next in real time, but that the model rejects there."""
    position: int
    state: State
    """A position near the end, and the state before it."""


def longest_order(
    history: History, model: Model, part: Sequence[Operation], beginning: Sequence[int]
) -> Longest:
    """Extend `beginning`, an order that ignores the results of the operations that were in flight.

    Raises:
        InvalidOrderError, LimitReached: the search cannot go on.
    """
    by_index = {operation.index: operation for operation in watched(part)}
    seed, states = _with_results(history, model, [by_index[i] for i in beginning], part)
    in_seed = {operation.index for operation in seed}
    rest = [operation for operation in watched(part) if operation.index not in in_seed]
    fixed = len(seed) - (len(states) - 1)
    tail, open_ = seed[fixed:], sorted((*seed[fixed:], *rest), key=lambda each: each.call)
    best, state = tail, states[-1]
    score = _score(best, open_)
    for depth, tries_unknown in product(_DEPTHS, (False, True)):
        kept = max(len(tail) - depth, 0)
        allowed = [o for o in open_ if tries_unknown or o.return_ is not None or o.index in in_seed]
        for order, reached in _orders(model, tail[:kept], states[kept], allowed):
            if (other := _score(order, open_)) > score:
                best, state, score = list(order), reached, other
    following = (o for o in _candidates(open_, {o.index for o in best}) if o.return_ is not None)
    blocked = [o for o in following if model.after(state, model.action(o)) is ILLEGAL]
    indices = [operation.index for operation in (*seed[:fixed], *best)]
    return Longest(indices, sorted(blocked, key=end), fixed, states[0])


def _with_results(
    history: History, model: Model, beginning: Sequence[Operation], part: Sequence[Operation]
) -> tuple[list[Operation], list[State]]:
    """Return as much of the order as holds with the recorded results, and its last few states."""
    placed = {operation.index for operation in beginning}
    horizon = min((end(o) for o in part if o.index not in placed), default=inf)
    in_flight = (n for n, o in enumerate(beginning) if horizon < end(o) < inf)
    start = max(next(in_flight, len(beginning)) - _DEPTHS[-1], 0)
    indices = [operation.index for operation in beginning]
    state = StateCursor(history, model, indices, 0, model.initial).state_before(start)
    order, states = list(beginning[:start]), deque([state], maxlen=_DEPTHS[-1] + 1)
    for operation in beginning[start:]:
        if operation.call > horizon:
            break
        state = model.after(states[-1], model.action(operation))
        if state is ILLEGAL:
            horizon = min(horizon, end(operation))
        else:
            order.append(operation)
            states.append(state)
    return order, list(states)


def _score(order: Sequence[Operation], operations: Sequence[Operation]) -> tuple[int, float, int]:
    """Prefer more completed operations, then a later end, and then fewer unknown outcomes."""
    waiting = _candidates(operations, {operation.index for operation in order})
    completed = sum(operation.return_ is not None for operation in order)
    return completed, min(map(end, waiting), default=inf), -len(order)


def _candidates(operations: Sequence[Operation], placed: set[int]) -> list[Operation]:
    """Return those of the operations, which are sorted by call, that real time allows next."""
    found, horizon = [], inf
    for operation in operations:
        if operation.call > horizon:
            break
        if operation.index not in placed:
            found.append(operation)
            horizon = min(horizon, end(operation))
    return sorted(found, key=end)


def _orders(
    model: Model, start: Sequence[Operation], state: State, operations: Sequence[Operation]
) -> Iterator[tuple[Sequence[Operation], State]]:
    """Yield the valid continuations of `start` that end in a completed operation, depth first."""
    order, placed = list(start), {operation.index for operation in start}
    stack = [(state, iter(_candidates(operations, placed)))]
    visited: set[int] = set()  # a collision only leaves out an order
    for _ in range(_STEPS_MAX):
        state, candidates = stack[-1]
        operation = next(candidates, None)
        if operation is None:
            stack.pop()
            if not stack:
                return
            placed.remove(order.pop().index)
            continue
        after = model.after(state, model.action(operation))
        if after is ILLEGAL or (operation.return_ is None and after == state):
            continue
        if (visit := hash((frozenset((*placed, operation.index)), after))) not in visited:
            visited.add(visit)
            order.append(operation)
            placed.add(operation.index)
            stack.append((after, iter(_candidates(operations, placed))))
            if operation.return_ is not None:
                yield order, after
