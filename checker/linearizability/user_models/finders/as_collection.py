"""Look for an order on the guess that a user's model is a queue, a stack or a priority queue under other names.

The result of a removal may depend on an insertion long before it, which is hard for every general search. The engines
for the built-in collections take polynomial time. Their order is replayed against the user's model.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

lazy from gong.checker.limits import LimitReached, check_limits, current_meter, limited, watched
lazy from gong.checker.linearizability.key_engine import (
    Accepted,
    Declined,
    KeyEngine,
    Refuted,
    invalid_operation,
)
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.linearizability.specialized.collections.exact_search import (
    ExactCollectionSearch,
)
lazy from gong.checker.linearizability.specialized.collections.fifo_queue import DistinctQueue
lazy from gong.checker.linearizability.specialized.collections.priority_queue import (
    DistinctPriorityQueue,
)
lazy from gong.checker.linearizability.specialized.collections.stack import DistinctStack
lazy from gong.checker.linearizability.user_models.finders.guessed import replayed
lazy from gong.checker.model import UNKNOWN, Model
lazy from gong.checker.models.fifo_queue import FifoQueue
lazy from gong.checker.models.priority_queue import PriorityQueue
lazy from gong.checker.models.stack import Stack
lazy from gong.checker.values import Value
lazy from gong.history import Operation

_EXACT_WORK: Final = 500_000
"""The work of the exact search of a collection, if the polynomial engine declines the history."""


class AsCollection:
    """The guess for one object."""

    reached: Final = 0

    def __init__(self, problem: Problem, observers: list[bool]) -> None:
        """`observers` guesses for each class whether it never changes the state."""
        self._problem = problem
        actions = problem.table.actions
        self._updates = {
            one.f for one, is_one in zip(actions, observers, strict=True) if not is_one
        }
        self._inserting = {one.f for one in actions if one.value is not None}
        self.suspects: Final[list[tuple[int, list[Value]]]] = []
        """The violation that each engine has found: its response, and the items that it is about."""

    def slices(self) -> Iterator[SearchAccepted | None]:
        """Try one engine after another, until the user's model allows the order of one."""
        if len(self._inserting) != 1 or len(self._updates - self._inserting) != 1:
            return
        actions = [self._problem.table.actions[kind] for kind in self._problem.classes]
        items = [one.value if one.f in self._inserting else one.output for one in actions]
        items = [None if one is UNKNOWN else one for one in items]
        are_numbers = all(one is None or type(one) in (int, float) for one in items)
        for model, engine, insertion, removal, sign in _collections():
            if sign < 0 and not are_numbers:
                continue
            signed = items if sign > 0 else [one and -one for one in items]
            found = _check_as(self._renamed(signed, insertion, removal), model, engine)
            if isinstance(found, Accepted) and (order := replayed(self._problem, [*found.order])):
                yield order
            if isinstance(found, Refuted):
                about = [items[one] for one in found.counterexample.operations]
                last = max(
                    one for one in found.counterexample.operations if one < self._problem.live_count
                )
                self.suspects.append((last, [one for one in about if one is not None]))
            yield None

    def _renamed(self, items: list[Value], insertion: str, removal: str) -> list[Operation]:
        """Return the operations with their numbers as indices, in the order of their calls."""
        part = []
        for number, one in enumerate(watched(self._problem.operations)):
            if one.f in self._inserting:
                part.append(
                    replace(one, index=number, f=insertion, value=items[number], output=None)
                )
            else:
                name = removal if one.f in self._updates else "peek"
                part.append(replace(one, index=number, f=name, value=None, output=items[number]))
        return sorted(part, key=lambda one: one.call)


def _collections() -> list[tuple[Model, KeyEngine, str, str, int]]:
    """Return each model with its engine, its insertion and its removal.

    The sign -1 stands for removing the least number. Few searches get here, so the imports are local.
    """
    return [
        (FifoQueue(), DistinctQueue(), "enqueue", "dequeue", 1),
        (Stack(), DistinctStack(), "push", "pop", 1),
        (PriorityQueue(), DistinctPriorityQueue(), "insert", "poll", 1),
        (PriorityQueue(), DistinctPriorityQueue(), "insert", "poll", -1),
    ]


def _check_as(
    part: list[Operation], model: Model, engine: KeyEngine
) -> Accepted | Refuted | Declined:
    if (declined := invalid_operation(part, model)) is not None:
        return declined
    if not isinstance(found := engine.decide(part, model), Declined):
        return found
    exact = ExactCollectionSearch()
    try:
        with limited(current_meter().allowing(_EXACT_WORK)):
            return exact.decide(part, model)
    except LimitReached:
        check_limits()  # those of the whole check
        return found
