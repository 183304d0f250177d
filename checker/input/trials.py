"""Apply the operations of a history to a user's model, to obtain states in which to examine it."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ILLEGAL, Action, Model, State
lazy from gong.checker.rows import by_responses, field, first_of_each, possible, taken
lazy from gong.history import Operation

_FIRST: Final = 200
"""Most mistakes show at the first use of an operation, but some need a state with several entries."""

_PER_KIND: Final = 10


class Trial(NamedTuple):
    """An operation, and the state that the operations before it have led to."""

    operation: Operation
    action: Action
    state: State


def in_likely_order(operations: Sequence[Operation], model: Model) -> Sequence[Operation]:
    """Return the operations that may have taken effect by their responses, or else by their calls.

    That need not be a valid order. Operations that do not fit the model are left to the search to report.
    """
    return by_responses(possible(operations, model.operations))


def sample(operations: Sequence[Operation], first: int = _FIRST) -> list[Operation]:
    """Return the first operations, a few more of each name and outcome, and the last one."""
    # The hash of an outcome is a Python function, and that of its identity is not.
    kinds = [*zip(field(operations, "f"), map(id, field(operations, "outcome")), strict=True)]
    positions = range(len(kinds))
    chosen = {*positions[:first], *positions[-1:], *first_of_each(kinds, _PER_KIND)}
    return [*watched(taken(operations, sorted(chosen)))]


def attempt(model: Model, state: State, action: Action) -> State:
    """Like `Model.after`, for a pair that the model need not expect: an error counts as illegal."""
    try:
        return model.after(state, action)
    except ModelError:
        return ILLEGAL


def spread(trials: list[Trial], count: int) -> Iterator[Trial]:
    """Yield at most `count` trials: the first ones, in which states are small, and the last ones."""
    half = count // 2
    yield from trials if len(trials) <= count else trials[:half] + trials[-half:]
