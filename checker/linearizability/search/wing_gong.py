"""The Wing-Gong search for a linearization: short, slow and easy to verify.

This is the reference search (`--engine reference`), against which the faster engines are tested.
It uses just-in-time linearization (Lowe 2017, "Testing for linearizability", section 5, after Wing
& Gong 1993). No operation needs to take effect before a response depends on it, so a configuration
advances only at the response of an operation that has not taken effect yet. *Live* operations have
a known result, and *crashed* operations have an unknown outcome. A configuration is

    the next such response, the state, the invoked live operations that have not taken effect
    (`pending`), and the crashed operations that have taken effect (`used`)

and does not record the order that led to it. Operations are numbered in response order, so
`pending` is an increasing tuple whose first member identifies the next response.

The search is depth-first and iterative, and remembers every configuration that failed. It uses four
reductions, each justified by an exchange argument in which "the plan" is any linearization of the
rest of the history that continues the configuration:

1. Eager observers. A pending observer that is legal in the current state is taken immediately. It
   has been invoked and has not responded, so it can move here from its position in the plan. That
   changes no state, and the other operations keep their order. The observer must be pure, changing
   no state at all: an action that only leaves the current state unchanged may be needed later for
   its effect.
2. Earliest response first. Among the pending operations of one class, only the one with the
   earliest response is tried. If the plan takes y now and an equal x < y later, exchange them: x is
   pending and so has been invoked, and y moves to a point before x's response, hence before its
   own.
3. Crashed operations are counted. Among the unused crashed operations of one class, only the one
   invoked first is tried, because it can replace any later one. A crashed operation that leaves the
   state unchanged is not tried, because it can be removed from the plan.
4. Dominance. If a configuration fails with the set F of crashed operations used, it also fails with
   any superset U. A plan after U uses no member of F, so it would also work after F.

Replacing `pending` with a count per class would be wrong: if one of two equal writes has been
taken, it matters which of them responds first (see the tests).

The search does not use sleep sets. They save moves but not memory, and they conflict with dominance.
Moreover, operations that commute on the state do not commute here if a pending read can see the
state between them.
"""

from __future__ import annotations  # a struct would import the types of its fields

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec import Struct

lazy from gong.checker.budget import Meter
lazy from gong.checker.explain.hard_keys import Suspicion
lazy from gong.checker.limits import STEP_WORK, LimitReached, limited, spend
lazy from gong.checker.linearizability.search.prepare import Problem

_POLL_EVERY: Final = 512
"""The number of moves between two checks of the budget: about 5 ms with many pending operations."""

Failures = dict[tuple[int, tuple[int, ...]], list[int]]
"""Maps (state, pending) to the bit sets of used crashed operations with which it failed."""


class SearchAccepted(Struct, frozen=True):
    """A linearization, as a list of operation numbers."""

    order: list[int]


class SearchStuck(Struct, frozen=True):
    """There is no linearization."""

    event: int
    """The operation whose response no linearization gets past."""
    states: list[int]
    """The states that the object could be in at that response."""
    is_first: bool = True
    """False if there was no time to find out whether an earlier response already fails."""
    are_all: bool = True
    """False if `states` may be incomplete."""
    is_explored: bool = True
    """False if the table lacks some transitions that lead to these states or to alternatives."""


class SearchStopped(Struct, frozen=True):
    """The limit `why` was reached after the search got to the response of operation `event`."""

    why: str
    event: int
    states: Sequence[int] = ()
    """Some of the states that the object could be in at that response."""
    missing_declarations: dict[str, list[str]] | None = None
    """See `gong.checker.explain.hard_keys.HardKey`. None if they have not been guessed."""
    suspicion: Suspicion | None = None


class _Frame(Struct):
    """A configuration on the search path, and the moves that remain to be tried from it."""

    state: int
    pending: tuple[int, ...]
    used: int
    order_length: int
    moves: Iterator[tuple[int, int]]


class _Furthest(Struct):
    """The last response that the search reached."""

    event: int = 0


def search(problem: Problem, meter: Meter) -> SearchAccepted | SearchStuck | SearchStopped:
    """Find an order in which each live operation takes effect between invocation and response."""
    furthest = _Furthest()
    try:
        with limited(meter):
            return _search(problem, furthest)
    except LimitReached as why:
        return SearchStopped(str(why), furthest.event)


def _search(problem: Problem, furthest: _Furthest) -> SearchAccepted | SearchStuck:
    order: list[int] = []
    failures: Failures = {}
    pending = _settle(problem, order, 0, 0, [])
    if not pending:
        return SearchAccepted(order)
    stack = [_Frame(0, pending, 0, len(order), moves(problem, 0, pending, 0))]
    furthest.event = pending[0]
    polls = 0
    while stack:
        polls += 1
        if polls % _POLL_EVERY == 0:
            spend(STEP_WORK * _POLL_EVERY)
        frame = stack[-1]
        move = next(frame.moves, None)
        if move is None:
            failures.setdefault((frame.state, frame.pending), []).append(frame.used)
            stack.pop()
            continue
        chosen, state = move
        del order[frame.order_length :]
        order.append(chosen)
        pending = _take(problem, order, frame, chosen, state)
        if not pending:
            return SearchAccepted(order)
        furthest.event = max(furthest.event, pending[0])
        used = frame.used
        if chosen >= problem.live_count:
            used |= 1 << (chosen - problem.live_count)
        known = failures.get((state, pending))
        if known is not None and any(failed & ~used == 0 for failed in known):
            continue
        stack.append(_Frame(state, pending, used, len(order), moves(problem, state, pending, used)))
    event = max(pending[0] for _, pending in failures)
    return SearchStuck(event, sorted({state for state, pending in failures if pending[0] == event}))


def _take(
    problem: Problem, order: list[int], frame: _Frame, chosen: int, state: int
) -> tuple[int, ...]:
    """Take `chosen`, and then the pending observers that are legal in the new state."""
    left = [operation for operation in frame.pending if operation != chosen]
    if state != frame.state:
        observers, classes, row = problem.observers, problem.classes, problem.table.rows[state]
        satisfied = [o for o in left if observers[o] and row[classes[o]] >= 0]
        if satisfied:
            order += satisfied
            left = [operation for operation in left if operation not in satisfied]
    event = frame.pending[0]
    if left and left[0] == event:
        return tuple(left)
    return _settle(problem, order, event + 1, state, left)


def _settle(
    problem: Problem, order: list[int], event: int, state: int, pending: list[int]
) -> tuple[int, ...]:
    """Advance to the next response of a pending operation, and return the pending operations.

    Newly invoked operations become pending, except that legal observers take effect immediately.
    The result is empty at the end of the history.
    """
    observers, classes, row = problem.observers, problem.classes, problem.table.rows[state]
    while event < problem.live_count:
        came = problem.arrivals[event]
        if came:
            for operation in came:
                if observers[operation] and row[classes[operation]] >= 0:
                    order.append(operation)
                else:
                    pending.append(operation)
            pending.sort()
        if pending and pending[0] == event:
            return tuple(pending)
        event += 1
    assert not pending, pending
    return ()


def moves(
    problem: Problem, state: int, pending: tuple[int, ...], used: int
) -> Iterator[tuple[int, int]]:
    """Yield each operation that can take effect next, with the resulting state.

    The order affects only the running time. First comes the operation about to respond, then
    operations that make it legal, then the rest. Within a group, crashed operations come last.
    """
    rows, classes = problem.table.rows, problem.classes
    row = rows[state]
    event = pending[0]
    wanted = classes[event]
    if row[wanted] >= 0:
        yield event, row[wanted]
    others: list[tuple[int, int]] = []
    for operation in _candidates(problem, pending, used):
        after = row[classes[operation]]
        if after < 0 or (after == state and operation >= problem.live_count):
            continue
        if row[wanted] < 0 <= rows[after][wanted]:
            yield operation, after
        else:
            others.append((operation, after))
    yield from others


def _candidates(problem: Problem, pending: tuple[int, ...], used: int) -> Iterator[int]:
    """Yield each class's earliest pending operation, then each class's first unused crashed one."""
    seen = {problem.classes[pending[0]]}
    for operation in pending:
        kind = problem.classes[operation]
        if kind not in seen:
            seen.add(kind)
            yield operation
    seen_crashed: set[int] = set()
    for number in range(problem.crashed_before[pending[0]]):
        kind = problem.classes[problem.live_count + number]
        if not used >> number & 1 and kind not in seen_crashed:
            seen_crashed.add(kind)
            yield problem.live_count + number
