"""Validate the arguments of `check`, and suggest the fix for common mistakes."""

from collections.abc import Iterable
from os import PathLike
from typing import Final

lazy from gong.checker.budget import Budget
lazy from gong.checker.errors import ModelError, OperationError, UnsupportedError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.history import Event, Operation, Outcome

_SHOWN_MAX: Final = 80


def validate_arguments(history: object, model: object) -> None:
    """Check the types of the arguments. `validate_operations` checks the contents of the history.

    Raises:
        ModelError: `model` is not a model.
        OperationError: `history` is not a history.
    """
    if isinstance(model, type) and not issubclass(model, Model):
        raise ModelError(f"expected a model; pass gong.model_of({model.__name__}), not the class")
    if not isinstance(model, Model):
        raise ModelError(f'expected a model, such as find_model("register"), not {_shown(model)}')
    if isinstance(history, str | bytes | PathLike):
        raise OperationError(
            f"expected a history, not {_shown(history)}; use gong.load to read one from a file"
        )
    # Asking a recording itself would list all its operations.
    has_operations = hasattr(type(history), "operations") or hasattr(history, "operations")
    if not isinstance(history, Iterable) and not has_operations:
        raise OperationError(f"expected a history, or a list of operations, not {_shown(history)}")


def validate_budget(budget: object) -> None:
    """Reject a budget of the wrong type, such as a plain number.

    Raises:
        UnsupportedError: `budget` is neither a `Budget` nor None.
    """
    if not isinstance(budget, Budget | None):
        raise UnsupportedError(
            f"expected a budget, such as Budget(time_limit_s=5), not {_shown(budget)}"
        )


def validate_operations(operations: list[Operation]) -> None:
    """Check that each operation is consistent with itself and has a distinct index.

    Only the type of the first item is checked, because a recorder produces items of one type.

    Raises:
        OperationError: the items are not operations, or are inconsistent.
    """
    first: object = operations[0] if operations else None
    if isinstance(first, Event):
        raise OperationError(
            f"expected operations, not events such as {_shown(first)}: "
            f"gong.history.pair(enumerate(events)).operations converts events to operations"
        )
    if isinstance(first, str | dict | list | tuple):
        raise OperationError(
            f"expected gong.Operation objects, not {_shown(first)}: write them to a file as "
            f"JSON, and gong.load will read it"
        )
    for operation in watched(operations):
        if problem := _contradiction(operation):
            raise OperationError(f"operation {operation.index}: {problem}")
    if len({operation.index for operation in watched(operations)}) < len(operations):
        raise OperationError(
            "several operations have the same index; expected distinct indices 0, 1, 2, …"
        )


def _contradiction(operation: Operation) -> str | None:
    outcome: object = operation.outcome
    if not isinstance(outcome, Outcome):
        return f"expected a gong.Outcome, not {_shown(outcome)}"
    if operation.return_ is None:
        return "its outcome is OK, but it has no return" if outcome is Outcome.OK else None
    if operation.return_ < operation.call:
        return f"return {operation.return_} is before call {operation.call}"
    return None


def _shown(value: object) -> str:
    text = repr(value)
    return text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]}…"
