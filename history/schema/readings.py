"""Keep both readings of a history that `keyed` has split on its own, until a model decides.

Only this module knows where the other reading is. A history has it in `other_reading`. Callers also
check bare operations, so those lead back to it: their sequence has the whole values, and a copy of
the sequence is recognised by the class of its items. `settled` takes any of these, and ends the doubt.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, islice
from typing import Any, TypeVar, cast

from msgspec import structs

from gong.history.columns import Columns, OperationsView
from gong.history.history import History
from gong.history.operation import Operation
from gong.history.schema.keyed import SPLIT, repeats_keys

_Given = TypeVar("_Given")

Choice = Callable[[History, History], bool | None]
"""It gets the whole and the split reading. It returns whether the values have keys, or None if both fit."""


def linked(history: History) -> History:
    """Attach the other reading to the operations too, because a caller may check or copy them."""
    if history.other_reading is None:
        return history
    cls = Operation if repeats_keys(history.other_reading) else _UnconfirmedOperation
    operations: OperationsView | _Operations
    if isinstance(history.operations, OperationsView):
        history.operations.columns.operation_class = cls
        operations = OperationsView(history.operations.columns)
    elif cls is Operation:
        operations = _Operations(history.operations)
    else:
        operations = _Operations(_as(cls, each) for each in history.operations)
    operations.other_reading = history.other_reading.operations
    return replace(history, operations=operations)


def settled(given: _Given, choose: Choice) -> _Given:
    """Return a history or its operations in the chosen reading. Without a choice, both remain."""
    if isinstance(given, Iterator):
        # Any other iterator is left to the check, which reads it within the limits of its budget.
        first = list(islice(given, 1))
        rest = chain(first, given)
        given = cast("_Given", rest if _of_operations(first) is None else list(rest))
    if isinstance(given, History):
        return cast("_Given", _settled(given, choose))
    if not isinstance(given, Sequence) or (loaded := _of_operations(given)) is None:
        return given
    history = _settled(loaded, choose)
    return cast("_Given", history if history.other_reading else history.operations)


def _settled(history: History, choose: Choice) -> History:
    whole = history.other_reading
    if whole is not None and len(whole.operations) != len(history.operations):
        selection = _of_operations(history.operations)  # the caller has selected some of them
        whole = selection and selection.other_reading
        history = replace(history, other_reading=whole)
    if whole is None:
        return history
    is_keyed = choose(whole, history)
    if is_keyed is None and not repeats_keys(whole):
        return history
    return unsplit(history) if is_keyed is False else _confirmed(history)


def _of_operations(operations: Sequence[Operation]) -> History | None:
    """Return a history for a copy of loaded operations, or None if their keys are not in doubt."""
    whole = getattr(operations, "other_reading", None)
    if whole is not None:
        return History(operations=operations, other_reading=History(operations=whole))
    if not operations or not all(type(each) is _UnconfirmedOperation for each in operations):
        return None
    whole = [_as(Operation, each, key=None, value=[each.key, each.value]) for each in operations]
    return History(operations=operations, other_reading=History(operations=whole))


def _confirmed(history: History) -> History:
    """Drop the other reading. The operations become plain, because native code takes only those."""
    operations, columns = history.operations, history.columns
    if operations and type(operations[0]) is _UnconfirmedOperation:
        if isinstance(operations, OperationsView):
            columns = Columns(operations.columns.native)
            operations = OperationsView(columns)
        else:
            operations = [_as(Operation, each) for each in operations]
    return replace(history, operations=operations, columns=columns, other_reading=None)


def for_any_model(history: History) -> History:
    """Undo a split that only a model could confirm, so that a saved copy keeps both readings."""
    whole = history.other_reading
    return history if whole is None or repeats_keys(whole) else unsplit(history)


def unsplit(history: History) -> History:
    """Return the history in its other reading, in which the pairs are whole values."""
    whole = history.other_reading
    assert whole is not None
    return replace(
        history,
        operations=whole.operations,
        columns=whole.columns,
        nil_reads=whole.nil_reads,
        warnings=[one for one in history.warnings if not one.endswith(SPLIT)],
        other_reading=None,
    )


class _Operations(list[Operation]):
    other_reading: Sequence[Operation] | None = None


class _UnconfirmedOperation(Operation, frozen=True):
    """An operation whose key may be its first argument. It equals the plain operation."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Operation) and structs.astuple(self) == structs.astuple(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(_as(Operation, self))

    def __repr__(self) -> str:
        return repr(_as(Operation, self))


def _as(cls: type[Operation], operation: Operation, **changes: object) -> Operation:
    fields: dict[str, Any] = structs.asdict(operation) | changes
    return cls(**fields)
