"""Decide whether a history has keys, and keep both readings until a model ends the doubt.

Only the sequence of the split operations stores the other reading, so a history and its bare operations
are the same case. A copy of that sequence has lost it. If the results do not confirm the keys, the class of
each operation therefore says that its key may be an argument.
"""

from collections.abc import Callable, Sequence
from copy import copy
from dataclasses import replace
from typing import Any, Final

from msgspec import structs

from gong.history.columns import OperationsView
from gong.history.history import History
from gong.history.operation import Operation
lazy from gong.history.errors import HistoryError
lazy from gong.history.positions import place
lazy from gong.history.schema.keyed import are_pairs, by_key, has_keys, repeats_keys

_SPLIT: Final = (
    "values are read as [key value] pairs, the way Jepsen writes independent keys, and each key "
    "is checked as a separate object; pass --no-keyed to read them as values of one object"
)
_MAY_BE_KEYED: Final = (
    "values may be [key value] pairs, but {why}, so they are checked as values of one object; "
    "pass --keyed if each key is a separate object, or --no-keyed if not"
)


Choice = Callable[[History, History], bool | None]
"""It gets the whole and the split reading. It returns whether the values have keys, or None if both fit."""


def split(
    history: History, keyed: bool | None, finish: Callable[[History], History] = lambda same: same
) -> History:
    """Give each operation the key from its values, if the values are `[key value]` pairs.

    `keyed` is the user's choice. If it is `None`, pairs are detected, and a note says so. `finish`
    applies the rules of a format that depend on the keys to each reading.

    Raises:
        HistoryError: `keyed` is true, but no operation has a key, and some value is not a pair.
    """
    if keyed is not None:
        return finish(_as_declared(history) if keyed else history)
    # `gong.record` writes `pycall`, and then a pair is an argument.
    has_calls = history.columns is None and any(each.pycall for each in history.operations)
    found = not has_calls and are_pairs(history)
    if found is True:
        try:
            guess = replace(by_key(history), warnings=[*history.warnings, _SPLIT])
        except HistoryError as why:
            found = f"the value in {place(why.line)} is not"
        else:
            return linked(finish(guess), finish(history))
    notes = [_MAY_BE_KEYED.format(why=found)] if found else []
    return finish(replace(history, warnings=[*history.warnings, *notes]))


def _as_declared(history: History) -> History:
    """Split the values, unless they are not pairs because a field has the keys."""
    try:
        return by_key(history)
    except HistoryError:
        if not has_keys(history):
            raise
        return history


def linked(history: History, whole: History | None, cls: type[Operation] = Operation) -> History:
    """Return the history with this other reading, and with operations of this class."""
    operations, columns = history.operations, history.columns
    new: _View | _List
    if isinstance(operations, OperationsView):
        columns = copy(operations.columns)
        columns.operation_class = cls
        new = _View(columns)
    else:
        new = _List(each if type(each) is cls else _as(cls, each) for each in operations)
    new.other_reading = whole
    return replace(history, operations=new, columns=columns)


def marked(history: History) -> History:
    """Let copies of the operations keep their doubt. Do this last, as native code takes only plain ones."""
    return linked(history, history.other_reading, _Unconfirmed) if _is_open(history) else history


def settled(history: History, choose: Choice) -> History:
    """Return the history in the chosen reading. Without a choice, both remain."""
    if history.other_reading is None and is_unconfirmed(history.operations):
        pairs = [_as(Operation, o, key=None, value=[o.key, o.value]) for o in history.operations]
        history = linked(history, History(operations=pairs), _Unconfirmed)
    if history.other_reading is None:
        return history
    is_keyed = choose(history.other_reading, history)
    if is_keyed is None and _is_open(history):
        return history
    return unsplit(history) if is_keyed is False else linked(history, None)


def is_unconfirmed(operations: Sequence[object]) -> bool:
    """Whether these operations have keys that only a model can confirm."""
    if isinstance(operations, OperationsView):  # to create an operation, it would rank them all
        return operations.columns.operation_class is _Unconfirmed
    return bool(operations) and all(
        type(operations[n]) is _Unconfirmed for n in range(len(operations))
    )


def _is_open(history: History) -> bool:
    """Whether only a model can confirm the split."""
    return history.other_reading is not None and not repeats_keys(history.other_reading)


def for_any_model(history: History) -> History:
    """Undo a split that only a model could confirm, so that a saved copy keeps both readings."""
    return unsplit(history) if _is_open(history) else history


def unsplit(history: History) -> History:
    """Return the history in its other reading, in which the pairs are whole values."""
    whole = history.other_reading
    assert whole is not None
    return replace(
        history,
        operations=whole.operations,
        columns=whole.columns,
        nil_reads=whole.nil_reads,
        warnings=[one for one in history.warnings if not one.endswith(_SPLIT)],
    )


class _View(OperationsView):
    other_reading: History | None = None


class _List(list[Operation]):
    other_reading: History | None = None


class _Unconfirmed(Operation, frozen=True):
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
