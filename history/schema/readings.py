"""Decide whether a history has keys, and keep both readings until a model ends the doubt.

The other reading is kept in one place: each operation that was split without a declaration refers to its row in both
readings of its file. `_whole` derives the other reading from that. So a history, its bare operations, and any copy,
selection or pickle of them are the same case.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from copy import copy
from dataclasses import replace
from itertools import groupby
from operator import attrgetter
from typing import Any, Final, cast

from msgspec import Struct, structs

from gong.history.columns import OperationsView
from gong.history.history import History
from gong.history.operation import Operation
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.columnar import columns_of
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

_FIELDS: Final = Operation.__struct_fields__
_fields_of: Final = attrgetter(*_FIELDS)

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


def linked(history: History, whole: History) -> History:
    """Return the history with operations that refer to this other reading, which has the same rows."""
    operations, columns = history.operations, history.columns
    readings = _Readings(operations, whole.operations, whole.nil_reads, repeats_keys(whole))
    if isinstance(operations, OperationsView):
        columns = copy(operations.columns)
        columns.create = readings
        return replace(history, operations=OperationsView(columns), columns=columns)
    if columns is None:  # native code takes only plain operations
        columns = columns_of(list(operations))
    marked = [readings(**structs.asdict(each)) for each in operations]
    return replace(history, operations=marked, columns=columns)


def settled(history: History, choose: Choice) -> History:
    """Return the history in the chosen reading. If neither a model nor its results decide, both remain."""
    readings = _readings_of(history.operations)
    is_keyed = readings is None or choose(history)
    if is_keyed is None and readings is not None and not readings.repeats_keys:
        return history
    return _unsplit(history) if is_keyed is False else as_split(history)


def for_any_model(history: History) -> History:
    """Undo a split that only a model could confirm, so that a saved copy keeps both readings."""
    readings = _readings_of(history.operations)
    return as_split(history) if readings is None or readings.repeats_keys else _unsplit(history)


def other_reading(history: History) -> History | None:
    """Return the history with whole values, if its operations were split without a declaration."""
    return None if _readings_of(history.operations) is None else _unsplit(history)


def is_marked(operations: Sequence[object]) -> bool:
    """Whether the first operation was split without a declaration."""
    if isinstance(operations, OperationsView):  # to create an operation, it would rank them all
        return isinstance(operations.columns.create, _Readings)
    return bool(operations) and type(operations[0]) is _Marked


def as_split(history: History) -> History:
    """Return the history with its keys, as plain operations that have no other reading."""
    operations = history.operations
    if not is_marked(operations):
        return history
    if isinstance(operations, OperationsView):
        return _with_operations(history, cast("_Readings", operations.columns.create).split)
    plain = [_plain(each) if type(each) is _Marked else each for each in operations]
    return replace(history, operations=plain)


def _readings_of(operations: Sequence[Operation]) -> _Readings | None:
    """Return the readings of the first operation's file, if each operation has two."""
    if not is_marked(operations):
        return None
    if isinstance(operations, OperationsView):
        return cast("_Readings", operations.columns.create)
    are_all_marked = set(map(type, operations)) == {_Marked}
    return cast("_Marked", operations[0]).readings if are_all_marked else None


def _unsplit(history: History) -> History:
    operations, readings = history.operations, _readings_of(history.operations)
    assert readings is not None
    if isinstance(operations, OperationsView):  # it has all rows, and none can have changed
        whole = readings.whole
    else:
        whole = _whole(cast("Sequence[_Marked]", operations))
    return replace(
        _with_operations(history, whole),
        nil_reads=history.nil_reads and readings.nil_reads,
        warnings=[one for one in history.warnings if not one.endswith(_SPLIT)],
    )


def _with_operations(history: History, operations: Sequence[Operation]) -> History:
    columns = operations.columns if isinstance(operations, OperationsView) else None
    return replace(history, operations=operations, columns=columns)


def _whole(operations: Sequence[_Marked]) -> list[Operation]:
    """Return the operations with whole values. What a caller has changed in a copy stays changed."""
    rows = [*zip(operations, _as_loaded(operations), strict=True)]
    # A Jepsen history's read of `[key nil]` has a return only in the whole reading, so the ranks of the two
    # readings differ. If the caller has given new ranks, those of the file cannot be mixed with them.
    has_new_ranks = any(
        one.call != split.call or one.return_ not in (None, split.return_)
        for one, (split, _) in rows
    )
    always = ("outcome", "call", "return_") if has_new_ranks else ()
    return [_changed_alike(whole, split, one, always) for one, (split, whole) in rows]


def _as_loaded(operations: Iterable[_Marked]) -> Iterator[tuple[Operation, Operation]]:
    for readings, of_one_file in groupby(operations, attrgetter("readings")):
        yield from readings.at([one.row for one in of_one_file])


def _changed_alike(
    whole: Operation, split: Operation, changed: Operation, always: Sequence[str]
) -> Operation:
    """Give `whole` the fields in which `changed` differs from `split`, and those named in `always`."""
    fields = zip(_FIELDS, _fields_of(changed), _fields_of(split), strict=True)
    changes = {name: new for name, new, old in fields if new != old or name in always}
    if changes.keys() & {"key", "output"} and whole.output != split.output:
        changes["output"] = [changed.key, changed.output]
    if changes.keys() & {"key", "value"}:
        changes |= {"key": None, "value": [changed.key, changed.value]}
    return structs.replace(whole, **changes) if changes else whole


class _Readings(Struct, frozen=True, eq=False):
    """The plain operations of a file in both readings."""

    split: Sequence[Operation]
    whole: Sequence[Operation]
    nil_reads: Sequence[int]
    """`History.nil_reads` of the whole reading."""
    repeats_keys: bool
    """Whether the results repeat the keys. That confirms the split, unless a model contradicts it."""

    def __call__(self, **fields: Any) -> _Marked:  # noqa: ANN401 - those of `Operation`
        """Create an operation of the split reading."""
        return _Marked(**fields, readings=self, row=fields["index"])

    def at(self, rows: Sequence[int]) -> Iterator[tuple[Operation, Operation]]:
        """Yield the split and the whole operation of each row."""
        split, whole = (
            each.at(rows) if isinstance(each, OperationsView) else map(each.__getitem__, rows)
            for each in (self.split, self.whole)
        )
        return zip(split, whole, strict=True)


class _Marked(Operation, frozen=True, kw_only=True):
    """An operation whose key may be its first argument. It equals the plain operation."""

    readings: _Readings
    row: int
    """Its position in `readings`. A caller may change `index`."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Operation) and _fields_of(self) == _fields_of(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(_plain(self))

    def __repr__(self) -> str:
        return repr(_plain(self))

    def __reduce__(self) -> tuple[Any, ...]:
        """Let a pickle or a deep copy hold only this row of the file."""
        ((split, whole),) = self.readings.at([self.row])
        return _of_one_row, (
            _plain(self),
            structs.replace(self.readings, split=[split], whole=[whole]),
        )


def _of_one_row(operation: Operation, readings: _Readings) -> _Marked:
    return _Marked(**structs.asdict(operation), readings=readings, row=0)


def _plain(operation: _Marked) -> Operation:
    fields = structs.asdict(operation)
    del fields["readings"], fields["row"]
    return Operation(**fields)
