"""Operations that were split by keys without a declaration, and that therefore have another reading.

That reading is kept in one way: each such operation refers to its row in both readings of its file, and `whole_of`
derives the rest. So a history, its bare operations, and any copy, selection or pickle of them are the same case.
`gong.history.schema.readings` decides between the readings.
"""

from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from itertools import groupby
from operator import attrgetter
from typing import Any, Final, cast

from msgspec import Struct, structs

from gong.history.columns import OperationsView
from gong.history.operation import Operation

_FIELDS: Final = Operation.__struct_fields__
_fields_of: Final = attrgetter(*_FIELDS)


def marked(readings: Readings) -> Sequence[Operation]:
    """Return the split reading, as operations that refer to both."""
    if not isinstance(readings.split, OperationsView):
        return [_marked(each, readings, row) for row, each in enumerate(readings.split)]
    columns = copy(readings.split.columns)
    columns.operation_class, columns.readings = _Marked, readings
    return OperationsView(columns)


def is_marked(operations: Sequence[object]) -> bool:
    """Whether the first operation has two readings."""
    if isinstance(operations, OperationsView):  # to create an operation, it would rank them all
        return operations.columns.readings is not None
    return bool(operations) and type(operations[0]) is _Marked


def readings_of(operations: Sequence[Operation]) -> Readings | None:
    """Return the readings of the first operation's file, if each operation has two."""
    if not is_marked(operations):
        return None
    if isinstance(operations, OperationsView):
        return cast("Readings", operations.columns.readings)
    are_all_marked = set(map(type, operations)) == {_Marked}
    return cast("_Marked", operations[0]).readings if are_all_marked else None


def split_of(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Return marked operations with their keys, as plain ones that have no other reading."""
    if isinstance(operations, OperationsView):
        return cast("Readings", operations.columns.readings).split
    return [_plain(each) if type(each) is _Marked else each for each in operations]


def whole_of(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Return marked operations with whole values. What a caller has changed in a copy stays changed."""
    if isinstance(operations, OperationsView):  # it has all rows, and none can have changed
        return cast("Readings", operations.columns.readings).whole
    loaded = _as_loaded(cast("Sequence[_Marked]", operations))
    rows = [*zip(operations, loaded, strict=True)]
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


class Readings(Struct, frozen=True, eq=False):
    """The plain operations of a file in both readings."""

    split: Sequence[Operation]
    whole: Sequence[Operation]
    nil_reads: Sequence[int]
    """`History.nil_reads` of the whole reading."""
    repeats_keys: bool
    """Whether the results repeat the keys. That confirms the split, unless a model contradicts it."""

    def at(self, rows: Sequence[int]) -> Iterator[tuple[Operation, Operation]]:
        """Yield the split and the whole operation of each row."""
        split, whole = (
            each.at(rows) if isinstance(each, OperationsView) else map(each.__getitem__, rows)
            for each in (self.split, self.whole)
        )
        return zip(split, whole, strict=True)


class _Marked(Operation, frozen=True, kw_only=True):
    """An operation whose key may be its first argument. It equals the plain operation."""

    readings: Readings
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
        own = structs.replace(self.readings, split=[split], whole=[whole])
        return _marked, (_plain(self), own, 0)


def _marked(operation: Operation, readings: Readings, row: int) -> _Marked:
    return _Marked(**structs.asdict(operation), readings=readings, row=row)


def _plain(operation: _Marked) -> Operation:
    fields = structs.asdict(operation)
    del fields["readings"], fields["row"]
    return Operation(**fields)
