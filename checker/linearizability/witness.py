"""Replay a claimed linearization against the model, sharing nothing with the search.

An order is a linearization of a history when
- it contains every completed operation once, no failed operation, and each operation with unknown
  outcome at most once;
- it respects real time: no operation comes after one that was called after it had returned;
- the model, applying the operations in that order, allows the result of each.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from itertools import accumulate, compress, repeat
from math import inf
from operator import is_, is_not

from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model, Running, actions_of, objects_of
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.rows import field, picked, with_indices
lazy from gong.history import Operation, Outcome

_is_replayed_later: ContextVar[bool] = ContextVar("is_replayed_later", default=False)


class ReplayError(ModelError):
    """A user's model has refused an order that a search has found."""


def validate_order(
    operations: Iterable[Operation], model: Model, order: Sequence[int]
) -> str | None:
    """Return the reason why `order` (indices) is not a linearization, or None if it is one."""
    if not isinstance(operations, Sequence):
        operations = [*watched(operations)]
    indices, outcomes = field(operations, "index"), field(operations, "outcome")
    if (wrong := _wrong_selection(indices, outcomes, order)) is not None:
        return wrong
    ordered = with_indices(order, operations)
    if (at := _first_late(ordered)) is not None:
        return f"operation {order[at]} is ordered after one that started after it had completed"
    if (at := _first_misfit(ordered, model)) is not None:
        return (
            f"operation {order[at]} cannot return its recorded result at its position in the order"
        )
    return None


def _wrong_selection(
    indices: list[int], outcomes: list[Outcome], order: Sequence[int]
) -> str | None:
    placed = set(watched(order))
    if len(placed) != len(order):
        return "an operation appears twice in the order"
    if missing := {*compress(indices, map(is_, outcomes, repeat(Outcome.OK)))} - placed:
        return f"operation {min(missing)} completed but is missing from the order"
    placed.difference_update(compress(indices, map(is_not, outcomes, repeat(Outcome.FAILED))))
    if placed:
        return f"operation {min(placed)} is in the order, but it failed or does not exist"
    return None


def _first_late(ordered: Sequence[Operation]) -> int | None:
    """One pass is enough: if an earlier operation was called after one returned, so was that with the latest call."""
    latest = -inf
    ranks = zip(field(ordered, "call"), field(ordered, "return_"), strict=True)
    for at, (call, return_) in enumerate(watched(ranks)):
        if call > latest:  # noqa: PLR1730 - for speed
            latest = call
        if return_ is not None and return_ < latest:
            return at
    return None


def _first_misfit(ordered: Sequence[Operation], model: Model) -> int | None:
    objects = defaultdict[Hashable, Running](model.running)
    names, actions = objects_of(ordered, model), actions_of(ordered, model)
    for at, action in enumerate(watched(actions)):
        if not objects[names[at]].play(action):
            return at
    return None


@contextmanager
def replaying_later() -> Iterator[None]:
    """Tell the searches in this block that `replay` gets each order, so that they need not confirm a guess."""
    token = _is_replayed_later.set(True)
    try:
        yield
    finally:
        _is_replayed_later.reset(token)


def is_replayed_later() -> bool:
    """Whether this is within `replaying_later`."""
    return _is_replayed_later.get()


def replay(operations: Iterable[Operation], model: Model, order: Sequence[int]) -> None:
    """Validate an order that a search has found.

    Raises:
        ReplayError: the order is invalid, and the model is a user's.
    """
    wrong = validate_order(operations, model, order)
    if wrong is not None and not is_built_in(model):
        raise ReplayError(
            f"the model {model.name} allowed an order during the search, but not when it was "
            f"replayed: {wrong}. `step` must depend only on the state and the action, and equal "
            "states must behave identically"
        )
    assert wrong is None, f"an engine returned an order that is not a linearization: {wrong}"


def merge(orders: Iterable[Sequence[Operation]]) -> list[int]:
    """Return one linearization of the whole history, as indices, given one for each key."""
    return interleave((field(order, "index"), field(order, "call")) for order in orders)


def interleave(orders: Iterable[tuple[Iterable[int], Iterable[int]]]) -> list[int]:
    """Like `merge`, for orders that are given as the indices and the calls of their operations.

    Each operation gets the latest call among the operations up to it in its own order. That time lies
    between its call and its return, and never decreases along the order. Sorting by it therefore keeps
    both the order of each key and the real-time order across keys.
    """
    merged, times = list[int](), list[int]()
    for indices, calls in watched(orders):
        merged += watched(indices)
        times += accumulate(calls, max)
    assert len(times) == len(merged)
    # The sort is stable, so equal times stay in the order of their key.
    return picked(merged, sorted(range(len(merged)), key=times.__getitem__))
