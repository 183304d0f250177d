"""Decide whether a history has keys, and keep both readings until a model ends the doubt.

The operations themselves keep the other reading; see `gong.history.split_operations`.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from gong.history.history import History
lazy from gong.history.columns import OperationsView
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.columnar import columns_of
lazy from gong.history.operation import Operation
lazy from gong.history.positions import place
lazy from gong.history.schema.keyed import are_pairs, by_key, has_keys, repeats_keys
lazy from gong.history.split_operations import Readings, is_marked, marked, readings_of, split_of

_SPLIT: Final = (
    "values are read as [key value] pairs, the way Jepsen writes independent keys, and each key "
    "is checked as a separate object; pass --no-keyed to read them as values of one object"
)
_MAY_BE_KEYED: Final = (
    "values may be [key value] pairs, but {why}, so they are checked as values of one object; "
    "pass --keyed if each key is a separate object, or --no-keyed if not"
)

type Choice = Callable[[History], bool | None]
"""It returns whether the values of a history with two readings have keys, or None if both readings fit."""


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
    found = _may_have_pairs(history) and are_pairs(history)
    if found is True:
        try:
            guess = replace(by_key(history), warnings=[*history.warnings, _SPLIT])
        except HistoryError as why:
            found = f"the value in {place(why.line)} is not"
        else:
            return linked(finish(guess), finish(history))
    notes = [_MAY_BE_KEYED.format(why=found)] if found else []
    return finish(replace(history, warnings=[*history.warnings, *notes]))


def _may_have_pairs(history: History) -> bool:
    if history.columns is not None:
        native = history.columns.native
        return bool(native.pairs) or any(native.text_kinds)  # otherwise no value is a list
    # `gong.record` writes `pycall`, and then a pair is an argument.
    return not any(each.pycall for each in history.operations)


def _as_declared(history: History) -> History:
    """Split the values, unless they are not pairs because a field has the keys."""
    try:
        return by_key(history)
    except HistoryError:
        if not has_keys(history):
            raise
        return history


def linked(history: History, whole: History) -> History:
    """Return the history with operations that refer to this other reading, which has the same rows."""
    if history.columns is None:  # native code takes only plain operations
        history = replace(history, columns=columns_of(list(history.operations)))
    readings = Readings(history.operations, whole.operations, whole.nil_reads, repeats_keys(whole))
    return _with_equal(history, marked(readings))


def settled(history: History, choose: Choice) -> History:
    """Return the history in the chosen reading. If neither a model nor its results decide, both remain."""
    if (readings := readings_of(history.operations)) is None:
        return as_split(history)
    is_keyed = choose(history)
    if is_keyed is None and not readings.repeats_keys:
        return history
    return unsplit(history) if is_keyed is False else as_split(history)


def for_any_model(history: History) -> History:
    """Undo a split that only a model could confirm, so that a saved copy keeps both readings."""
    readings = readings_of(history.operations)
    return as_split(history) if readings is None or readings.repeats_keys else unsplit(history)


def as_split(history: History) -> History:
    """Return the history with its keys, and without another reading."""
    if not is_marked(history.operations):
        return history
    return _with_equal(history, split_of(history.operations))


def unsplit(history: History) -> History:
    """Return the history in its other reading, without the note about the split."""
    whole = history.other_reading
    assert whole is not None
    return replace(whole, warnings=[one for one in whole.warnings if not one.endswith(_SPLIT)])


def _with_equal(history: History, operations: Sequence[Operation]) -> History:
    """Replace the operations by equal ones, for which the columns remain valid."""
    columns = operations.columns if isinstance(operations, OperationsView) else history.columns
    return replace(history, operations=operations, columns=columns)
