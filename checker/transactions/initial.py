"""Registers that start at a value other than nil.

The analyses know one first version, nil. So the reads of the initial value become reads of nil. Conversely, a read
of nil becomes a read of the initial value, which no transaction writes, and which is therefore a garbage read.
"""

from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.errors import OperationError, UnsupportedError
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.limits import is_over, watched
lazy from gong.checker.models.predicates import initial_rows
lazy from gong.checker.values import Value, show, token
lazy from gong.history import History, Operation
lazy from gong.history.files.columnar import columns_of
lazy from gong.history.formats import plume

_READS: Final = ("r", "read", ":r", ":read")


def starting_empty(history: History, initial: Value) -> History:
    """Return a history whose keys start empty, and which has the same anomalies. See `reject_unclear`."""
    reject_unclear(history, initial)
    operations = [swapped(operation, initial) for operation in watched(history.operations)]
    columns = None if history.columns is None else columns_of(operations, is_over)
    return replace(history, operations=operations, columns=columns)


def reject_unclear(history: History, initial: Value) -> None:
    """Refuse a history for which one initial value would be ambiguous.

    Raises:
        OperationError: a transaction writes the initial value.
        UnsupportedError: the history needs more than one initial value can say.
    """
    if history.format == plume.NAME:
        raise UnsupportedError("Plume's format defines the initial value, so leave out --initial")
    for operation in watched(history.operations):
        _reject_transaction(operation, initial)


def swapped(operation: Operation, initial: Value) -> Operation:
    """Exchange nil and the initial value in the results of reads. Doing so twice changes nothing."""
    if initial is None or not isinstance(operation.output, list | tuple):
        return operation
    first, steps = token(initial), []
    for step in operation.output:
        is_read = isinstance(step, list | tuple) and len(step) in (2, 3) and step[0] in _READS
        if is_read and (len(step) == 2 or step[2] is None):
            steps.append([*step[:2], initial])
        elif is_read and token(step[2]) == first:
            steps.append([*step[:2], None])
        else:
            steps.append(step)
    return structs.replace(operation, output=steps)


def _reject_transaction(operation: Operation, initial: Value) -> None:
    if initial_rows(operation) is not None:
        raise UnsupportedError(
            f"{place(operation)}: the init records the initial rows, so leave out --initial"
        )
    steps = operation.output if operation.value is None else operation.value
    for step in steps if isinstance(steps, list | tuple) else ():
        match step:
            case ["rp" | "delete" | ":rp" | ":delete", *_]:
                raise UnsupportedError(
                    f"{place(operation)}: --initial does not say which rows exist, which matters "
                    "for deletes and predicate reads. Record the rows as a first operation "
                    'instead, such as {"f": "init", "value": {"1": 0, "2": 0}}'
                )
            case [str(name), key, value] if token(value) == token(initial):
                if name.removeprefix(":") in ("w", "write", "insert"):
                    raise OperationError(
                        f"{place(operation)}: {show(value)} is written to the key {show(key)}, but "
                        "it is also the initial value. Every write to a key needs a new value, or "
                        "a read cannot show which version it saw"
                    )
            case _:
                pass
