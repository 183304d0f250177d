"""Accept an operation wherever the public interface takes the index of one."""

from collections.abc import Iterable
from typing import SupportsIndex

lazy from gong.checker.errors import OperationError
lazy from gong.history import Operation


def index_of(operation: object) -> int:
    """Return the index of an operation, or the argument if it is an index already.

    Raises:
        OperationError: it is neither.
    """
    if isinstance(operation, Operation):
        return operation.index
    if isinstance(operation, int | SupportsIndex):
        return int(operation)
    raise OperationError(f"expected an operation or its index, not {operation!r:.60}")


def indices_of(operations: object) -> tuple[int, ...]:
    """Apply `index_of` to each item, and raise `OperationError` if there are no items to iterate."""
    if not isinstance(operations, Iterable):
        raise OperationError(f"expected a list of operations or indices, not {operations!r:.60}")
    items = tuple(operations)
    return items if set(map(type, items)) <= {int} else tuple(map(index_of, items))
