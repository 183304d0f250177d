"""Replay a claimed linearization against the model, sharing nothing with the search.

An order is a linearization of a history when
- it contains every completed operation once, no failed operation, and each operation with unknown
  outcome at most once;
- it respects real time: no operation comes after one that was called after it had returned;
- the model, applying the operations in that order, allows the result of each.
"""

from collections.abc import Hashable, Iterable, Sequence
from itertools import accumulate
from operator import attrgetter, itemgetter

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model, Running
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.history import Operation, Outcome


def validate_order(
    operations: Iterable[Operation], model: Model, order: Sequence[int]
) -> str | None:
    """Return the reason why `order` (indices) is not a linearization, or None if it is one."""
    by_index = {operation.index: operation for operation in watched(operations)}
    placed = set(watched(order))
    if len(placed) != len(order):
        return "an operation appears twice in the order"
    for operation in watched(by_index.values()):
        if operation.outcome is Outcome.OK and operation.index not in placed:
            return f"operation {operation.index} completed but is missing from the order"
    objects: dict[Hashable, Running] = {}
    latest_call: int | None = None
    for index in watched(order):
        candidate = by_index.get(index)
        if candidate is None or candidate.outcome is Outcome.FAILED:
            return f"operation {index} is in the order, but it failed or does not exist"
        # One pass is enough: if any earlier operation was called after this one returned, then so
        # was the earlier operation with the latest call.
        if latest_call is None or candidate.call > latest_call:
            latest_call = candidate.call
        if candidate.return_ is not None and candidate.return_ < latest_call:
            return f"operation {index} is ordered after one that started after it had completed"
        part = model.partition(candidate)
        running = objects.get(part)
        if running is None:
            running = objects[part] = model.running()
        if not running.play(model.action(candidate)):
            return (
                f"operation {index} cannot return its recorded result at its position in the order"
            )
    return None


def replay(operations: Iterable[Operation], model: Model, order: Sequence[int]) -> None:
    """Validate an order that a search has found.

    Raises:
        ModelError: the order is invalid, and the model is a user's.
    """
    wrong = validate_order(operations, model, order)
    if wrong is not None and not is_built_in(model):
        raise ModelError(
            f"the model {model.name} allowed an order during the search, but not when it was "
            f"replayed: {wrong}. `step` must depend only on the state and the action, and equal "
            "states must behave identically"
        )
    assert wrong is None, f"an engine returned an order that is not a linearization: {wrong}"


def merge(orders: Iterable[Sequence[Operation]]) -> list[int]:
    """Return one linearization of the whole history, as indices, given one for each key."""
    return interleave(
        (map(attrgetter("index"), order), map(attrgetter("call"), order)) for order in orders
    )


def interleave(orders: Iterable[tuple[Iterable[int], Iterable[int]]]) -> list[int]:
    """Like `merge`, for orders that are given as the indices and the calls of their operations.

    Each operation gets the latest call among the operations up to it in its own order. That time lies
    between its call and its return, and never decreases along the order. Sorting by it therefore keeps
    both the order of each key and the real-time order across keys.
    """
    timed: list[tuple[int, int]] = []
    for indices, calls in orders:
        timed += watched(zip(accumulate(calls, max), indices, strict=True))
    timed.sort(key=itemgetter(0))  # stable: equal times stay in the order of their key
    return list(watched(map(itemgetter(1), timed)))
