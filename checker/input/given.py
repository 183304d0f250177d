"""Wrap what a caller has passed in a `History`, which is the only type that the checker works on."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Protocol

lazy from gong.history import History, Operation
lazy from gong.history.columns import OperationsView
lazy from gong.history.split_operations import is_marked


class HasOperations(Protocol):
    """A history, as `gong.load` returns it, or a recording."""

    @property
    def operations(self) -> Iterable[Operation]:
        """All operations, with distinct ranks."""


def as_history(
    given: Iterable[Operation] | HasOperations,
) -> tuple[History, Iterator[Operation] | None]:
    """Return the history, and its operations if they are still to be read within the budget.

    Bare operations have no file that could say otherwise, so their times count as nanoseconds, and
    their ranks as the order in which they were issued.
    """
    if isinstance(given, History):
        return given, None
    # A recording may notice something while it lists its operations, so its header is read last.
    operations = given if isinstance(given, Iterable) else given.operations
    unread = None
    if not isinstance(operations, Sequence):
        operations, unread = _begin_to_read(iter(operations))
    history = History(
        operations=operations,
        columns=operations.columns if isinstance(operations, OperationsView) else None,
        header=getattr(given, "header", {}),
        has_times=getattr(given, "has_times", True),
    )
    return history, unread


def _begin_to_read(
    operations: Iterator[Operation],
) -> tuple[list[Operation], Iterator[Operation] | None]:
    """Read all operations only if a model has to confirm their keys. Those come from a loaded file."""
    first = list(islice(operations, 1))
    if is_marked(first):
        return [*first, *operations], None
    return [], chain(first, operations)
