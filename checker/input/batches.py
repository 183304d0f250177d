"""Reject batches that a queue's model would take for single items, which would look invented."""

from collections.abc import Collection, Container, Hashable
from typing import Final

from gong.history.operation import TAKES
lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.beginning import InputRow, first_rows
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import INSERTS
lazy from gong.checker.values import Value, show, token
lazy from gong.history import History, Outcome

_Name = tuple[Hashable, Hashable]
"""A key and an item."""

_RETURN_ITEMS: Final = TAKES | {"drain", "final-dequeue"}


def is_batch(key: Value, result: Value, inserted: Container[_Name]) -> bool:
    """Whether a result is a list of inserted items, and was not itself inserted."""
    if not isinstance(result, list | tuple) or (token(key), token(result)) in inserted:
        return False
    return bool(result) and all((token(key), token(item)) in inserted for item in result)


def reject_returned_batch(row: InputRow, inserted: Container[_Name], model: Model) -> None:
    """Raise `OperationError` if a removal returned a batch, and the model takes one item at a time."""
    if traits_of(model).is_collection and is_batch(row.key, row.output, inserted):
        raise OperationError(
            f"{row.place}: {row.f} returned the batch {show(row.output)}, but the model "
            f"{model.name} takes one item at a time. Record one {row.f} for each item, each with "
            "its own process and the times of the batch"
        )


def reject_batches(history: History, model: Model) -> None:
    """After a violation, search the whole history for batches. Raises `OperationError`."""
    columns = history.columns
    if columns is not None and b"[" not in columns.text_bytes and not len(columns.native.pairs):
        return
    reject_batches_among([*watched(first_rows(history, len(history.operations)))], model)


def reject_batches_among(rows: Collection[InputRow], model: Model) -> None:
    """Like `reject_batches`, for the operations that a stream has kept."""
    inserts = [row for row in rows if row.f in INSERTS]
    inserted = {(token(row.key), token(row.value)) for row in watched(inserts)}
    in_lists = {
        (token(row.key), token(item)): row
        for row in watched(inserts)
        for item in _items(row.value)
        if not (row.f == "insert" and len(row.value) == 2)  # a priority and its payload
    }
    for row in watched(rows):
        key = token(row.key)
        is_taken = row.f in _RETURN_ITEMS and row.outcome is Outcome.OK and row.output is not None
        if not is_taken or (key, token(row.output)) in inserted:
            continue
        reject_returned_batch(row, inserted, model)
        names = [(key, token(item)) for item in _items(row.output) or [row.output]]
        if all(name in in_lists and name not in inserted for name in names):
            insert = in_lists[names[0]]
            raise OperationError(
                f"{row.place}: {row.f} returned {show(row.output)}, but {insert.f} "
                f"{show(insert.value)} ({insert.place}) counts as a single item. If that is a "
                f"batch, record one {insert.f} for each item, each with its own process"
            )


def _items(value: Value) -> list[Value]:
    return list(value) if isinstance(value, list | tuple) else []
