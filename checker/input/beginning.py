"""Read the first operations of a history, without creating `Operation` objects from columns.

A recorder's conventions show in these operations: for example, whether values contain keys, or
whether numbers became strings.
"""

from collections.abc import Iterator
from itertools import islice, repeat
from typing import Final, NamedTuple

lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import Value
lazy from gong.history import History, Operation, Outcome, positions
lazy from gong.history.columns import NULL, OUTCOMES

LOOKED_AT: Final = 100
"""A recorder that writes transactions, or omits the key, does so from the first operations on."""


class InputRow(NamedTuple):
    """The fields of an operation that the input checks examine."""

    f: str
    key: Value
    value: Value
    output: Value
    place: str
    outcome: Outcome


def first_rows(history: History, count: int) -> Iterator[InputRow]:
    """Yield the first `count` operations as rows."""
    columns = history.columns
    operations = history.operations
    if columns is None or isinstance(operations, list):
        yield from map(row_of, islice(operations, count))
        return
    native, value = (
        columns.native,
        columns.value,
    )  # an `Operation` would need the ranks of all operations
    keys = repeat(NULL) if native.key is None else iter(native.key)
    rows = zip(native.f, keys, native.value, native.output, native.outcome, strict=False)
    for number, (f, key, argument, output, end) in enumerate(islice(rows, count)):
        line = columns.line(number)
        place = f"operation {number}" if line is None else positions.place(line)
        yield InputRow(
            native.names[f], value(key), value(argument), value(output), place, OUTCOMES[end]
        )


def row_of(operation: Operation) -> InputRow:
    """Convert an operation to a row."""
    o = operation
    return InputRow(o.f, o.key, o.value, o.output, place_of(o), o.outcome)
