"""Encode operations as integer columns and a string table; 20,000 fit in half a megabyte.

Each call time is stored as the difference from the previous one, starting at `origin`. Return times
are stored as durations, and -1 means none. A constant column is stored as one integer.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from gong.harness.formatting.text import name_text, value_text
from gong.harness.timeline.steps import keys_in
from gong.history import Operation, Outcome
from gong.history.operation import is_log_transaction, is_transaction
from gong.history.positions import line_in_file

OUTCOMES = {Outcome.OK: 0, Outcome.FAILED: 1, Outcome.UNKNOWN: 2}

Column = list[int] | int


class Strings:
    """A table that stores each string once and identifies it by number."""

    def __init__(self) -> None:
        self.table: list[str] = []
        self._number: dict[str, int] = {}
        self._number_of_value: dict[tuple[type, Any], int] = {}

    def number(self, words: str) -> int:
        """Return the number of a string, adding it to the table if necessary."""
        number = self._number.setdefault(words, len(self.table))
        if number == len(self.table):
            self.table.append(words)
        return number

    def value(self, value: object) -> int:
        """The number of a value's JSON text."""
        if not isinstance(value, str | int | None):
            return self.number(value_text(value))
        number = self._number_of_value.get((type(value), value))
        if number is None:
            number = self._number_of_value[type(value), value] = self.number(value_text(value))
        return number

    def name(self, value: object) -> int:
        """The number of a name (a key, a node), -1 for none."""
        if value is None:
            return -1
        return self.number(name_text(value)) if isinstance(value, str) else self.value(value)


def columns(operations: Sequence[Operation], strings: Strings, origin: float) -> dict[str, Any]:
    """The columns that `static/data.js` decodes."""
    starts = [round(operation.call_time - origin) for operation in operations]
    return {
        "count": len(operations),
        "index": _positions([operation.index for operation in operations]),
        "f": _folded(strings.number(name_text(operation.f)) for operation in operations),
        "key": _folded(strings.name(operation.key) for operation in operations),
        "keys": _keys_of_steps(operations, strings),
        "value": _folded(
            -1 if operation.value is None else strings.value(operation.value)
            for operation in operations
        ),
        "output": _folded(
            strings.value(operation.output) if operation.outcome is Outcome.OK else -1
            for operation in operations
        ),
        "outcome": _folded(OUTCOMES[operation.outcome] for operation in operations),
        "node": _folded(strings.name(operation.node) for operation in operations),
        "error": _folded(strings.name(operation.error) for operation in operations),
        "session": _folded(strings.name(operation.session) for operation in operations),
        "seq": _folded(-1 if o.seq is None else o.seq for o in operations),
        "line": _folded(line_in_file(o.line) or -1 for o in operations),
        "call": [now - before for before, now in zip([0, *starts], starts, strict=False)],
        "duration": [duration(operation) for operation in operations],
    }


def _keys_of_steps(operations: Sequence[Operation], strings: Strings) -> list[list[int]] | None:
    """Return the keys of each transaction, or None if there are no transactions."""
    keys = [[*dict.fromkeys(map(strings.name, keys_of_transaction(each)))] for each in operations]
    return keys if any(keys) else None


def keys_of_transaction(operation: Operation) -> Iterator[object]:
    """Yield the keys that a transaction uses. Any other operation yields nothing."""
    if operation.key is not None:
        return
    if is_transaction(operation.value):
        yield from keys_in(operation.value)
    elif is_log_transaction(operation.value):
        yield from keys_in(operation.value)
        for step in operation.output if isinstance(operation.output, list | tuple) else ():
            match step:
                case [_, Mapping() as polled]:
                    yield from polled
                case _:
                    pass


def processes(operations: Sequence[Operation]) -> tuple[list[int | str], Column]:
    """Return the distinct processes in order of appearance, and each operation's index in them."""
    found: dict[int | str, int] = {}
    column = _folded(found.setdefault(o.process, len(found)) for o in operations)
    return [name if isinstance(name, int) else name_text(name) for name in found], column


def duration(operation: Operation) -> int:
    """Return the nanoseconds (or steps) from call to response, or -1 if there was no response."""
    if operation.return_time is None:
        return -1
    return max(round(operation.return_time - operation.call_time), 0)


def _folded(values: Iterable[int]) -> Column:
    column = list(values)
    if column and column.count(column[0]) == len(column):
        return column[0]
    return column


def _positions(indices: list[int]) -> list[int] | None:
    return None if indices == list(range(len(indices))) else indices
