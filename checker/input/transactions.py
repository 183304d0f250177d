"""Reject multi-object transactions in Jepsen's format under a model of a single object.

The value of a transaction is a list of micro-operations, such as `[["r", 9, null], ["w", 9, 1]]`.
The operation's name does not identify it: under the name `read`, such a list would look like a
single value that was never written. So would the result of a read of several objects, `{"x": null,
"y": null}`, or of a value with its version, `[null, null]`.
"""

from typing import Final

lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.beginning import LOOKED_AT, InputRow, first_rows
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.values import Value, show
lazy from gong.history import History
lazy from gong.history.operation import READS, TRANSACTION
lazy from gong.history.schema.keyed import is_blank

_MICRO_OPERATIONS: Final = frozenset({"r", "w", "read", "write", "append", "inc", "add"})
_PARTS: Final = 3
"""The length of a micro-operation: its function, its key and its value."""


def reject_transactions(history: History, model: Model) -> None:
    """Reject transactions among the first operations, if `model` is a built-in model.

    Raises:
        OperationError: an operation is a transaction, or reads several things at once.
    """
    for row in first_rows(history, LOOKED_AT):
        reject_transaction(row, model)


def reject_transaction(row: InputRow, model: Model) -> None:
    """Apply the check of `reject_transactions` to one operation.

    Raises:
        OperationError: the operation is a transaction, or reads several things at once.
    """
    if not is_built_in(model):
        return
    if _is_transaction(row.value) or (row.f == TRANSACTION and row.f not in model.operations):
        raise OperationError(
            f"{row.place}: {row.f} {show(row.value)} is a transaction on several objects, but "
            f"the model {model.name} has only operations on a single object. Use the model "
            "txn-list-append or txn-rw-register"
        )
    if row.f in READS and row.value is not None and is_blank(row.value):
        raise OperationError(
            f"{row.place}: {row.f} {show(row.value)} reads several things at once, such as a "
            "value with its version, or several objects. Record one value for each read, and the "
            "object as its key"
        )


def _is_transaction(value: Value) -> bool:
    return isinstance(value, list) and bool(value) and all(map(_is_micro_operation, value))


def _is_micro_operation(value: Value) -> bool:
    return (
        isinstance(value, list)
        and len(value) == _PARTS
        and isinstance(value[0], str)
        and value[0].removeprefix(":") in _MICRO_OPERATIONS
    )
