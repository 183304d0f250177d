"""Split histories in which each value is a `[key value]` pair, as Jepsen writes them.

Jepsen's independent keys wrap the value of every operation. A read is invoked with `[3 nil]` and
returns `[3 7]`; a cas is invoked with `[3 [7 8]]`, or with `[3 7 8]` by other tools. No field
declares this, and the same values may be the two arguments of a method, so `readings` decides.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice, repeat
from typing import Any, Final, NamedTuple

from msgspec import structs

lazy from gong.history.columns import ABSENT, OUTCOMES, Columns, OperationsView
lazy from gong.history.errors import HistoryError
lazy from gong.history.history import History
lazy from gong.history.operation import READS, Operation, Outcome
lazy from gong.history.positions import place, position

LOOKED_AT: Final = 1000
"""How many operations to examine, unless they are inconclusive. Keys usually show at once."""

_WRITES: Final = frozenset(
    {"write", "put", "add", "remove", "enqueue", "push", "insert", "append", "delete", "contains"}
)
"""Operations for which `[3 nil]` may be an ordinary value."""


class _Parts(NamedTuple):
    """The parts of an operation that the detection examines."""

    f: str
    """The operation's name in lower case."""
    key: Any
    value: Any
    output: Any
    """`None` unless the operation is OK."""
    line: int | None


def has_keys(history: History) -> bool:
    """Return whether any operation has a key."""
    if history.columns is not None:
        return history.columns.native.key is not None
    return any(operation.key is not None for operation in history.operations)


def repeats_keys(unsplit: History) -> bool:
    """Return whether the results repeat the keys of their invocations, as they do in Jepsen."""
    answered = [o for o in _first_parts(unsplit) if o.output is not None and is_pair(o.value)]
    reads = [o for o in answered if is_blank(o.value[1])] or [o for o in answered if o.f != "cas"]
    return bool(reads) and all(is_pair(o.output) and o.output[0] == o.value[0] for o in reads)


def _first_parts(history: History) -> Iterator[_Parts]:
    return islice(_parts_of_all(history), LOOKED_AT)


def are_pairs(history: History) -> bool | str:
    """Return whether values are `[key value]` pairs or, if that is uncertain, the reason why."""
    is_asked_by_key = is_written = False
    against = read = None
    for count, asked in enumerate(_parts_of_all(history)):
        if asked.key is not None:
            return False
        if _is_invoked_with_key(asked):
            is_asked_by_key = True
        elif asked.f in READS and _is_completed_with_key(asked):
            read = read or asked
        elif is_pair(asked.value):
            is_written = True
        elif asked.f not in READS or asked.value is not None or asked.output is not None:
            against = against or asked
        if count >= LOOKED_AT and (is_asked_by_key or against or read):
            break
    if against is not None:
        return f"the value in {place(against.line)} is not" if is_asked_by_key else False
    if read is not None and (is_written or is_asked_by_key):
        return f"the {read.f} in {place(read.line)} was not invoked with [key null]"
    return is_asked_by_key


def would_show_keys(operations: Iterable[Operation]) -> bool:
    """Return whether `are_pairs` would recognize the keys of these operations if their values held them."""
    return any(
        _is_invoked_with_key(_Parts(o.f.lower(), None, [o.key, o.value], None, o.line))
        for o in operations
    )


def may_hide_keys(unsplit: History) -> bool:
    """Return whether the first values are all pairs whose keys the results repeat, although none has a key."""
    are_all_pairs = all(o.key is None and is_pair(o.value) for o in _first_parts(unsplit))
    return are_all_pairs and repeats_keys(unsplit)


def _is_invoked_with_key(asked: _Parts) -> bool:
    """Return whether this invocation only makes sense as a keyed operation."""
    if asked.f == "cas" and _is_triple(asked.value):
        return True
    if not is_pair(asked.value):
        return False
    second = asked.value[1]
    if asked.f == "cas":
        return isinstance(second, list) and len(second) == 2
    return is_blank(second) and asked.f not in _WRITES


def is_blank(value: object) -> bool:
    """Return whether `value` is null, or a non-empty collection of such placeholders."""
    if isinstance(value, list | dict):
        parts = value.values() if isinstance(value, dict) else value
        return bool(value) and all(map(is_blank, parts))
    return value is None


def _is_completed_with_key(read: _Parts) -> bool:
    """Return whether the result may include the key, and the argument names no other key."""
    return is_pair(read.output) and only_item(read.value) in (None, read.output, read.output[0])


def is_pair(value: object) -> bool:
    """Return whether `value` may be a `[key value]` pair."""
    return isinstance(value, list) and len(value) == 2 and is_key(value[0])


def _is_triple(value: object) -> bool:
    """Return whether `value` may be the `[key old new]` of a cas."""
    return isinstance(value, list) and len(value) == 3 and is_key(value[0])


def is_key(value: object) -> bool:
    """Return whether `value` may be a key."""
    return isinstance(value, int | float | str) and not isinstance(value, bool)


def only_item(value: Any) -> Any:  # noqa: ANN401
    """Unwrap a list with one item, and return any other value unchanged."""
    return value[0] if isinstance(value, list) and len(value) == 1 else value


def _parts_of_all(history: History) -> Iterator[_Parts]:
    """Yield each operation's parts. With columns, this avoids creating and ranking operations."""
    columns = history.columns
    if columns is None:
        for o in history.operations:
            output = o.output if o.outcome is Outcome.OK else None
            yield _Parts(o.f.lower(), o.key, o.value, output, o.line)
        return
    native, value, names = columns.native, columns.value, [f.lower() for f in columns.native.names]
    keys = repeat(ABSENT) if native.key is None else native.key
    places = repeat(0) if native.column is None else native.column
    lines = map(position, native.line, places)
    rows = zip(native.f, keys, native.value, native.output, native.outcome, lines, strict=False)
    for f, key, asked, told, outcome, line in rows:
        is_ok = OUTCOMES[outcome] is Outcome.OK
        yield _Parts(names[f], value(key), value(asked), value(told) if is_ok else None, line)


def by_key(history: History) -> History:
    """Give each operation the key from its values. Raises HistoryError if one is not a pair."""
    if history.columns is not None:
        native = history.columns.native.split_keys()
        if native is not None:
            columns = Columns(native)
            return replace(history, operations=OperationsView(columns), columns=columns)
    operations = [_on_its_key(operation, history.source) for operation in history.operations]
    return replace(history, operations=operations, columns=None)


def _on_its_key(operation: Operation, source: str | None) -> Operation:
    value, output = operation.value, operation.output
    is_answered = operation.outcome is Outcome.OK and is_pair(output)
    if operation.f.lower() == "cas" and _is_triple(value):
        return structs.replace(operation, key=value[0], value=value[1:])
    if is_pair(value):
        key, value = value
    elif value is None and is_answered:
        key = output[0]
    elif operation.f.lower() in READS and is_key(asked := only_item(value)):
        return structs.replace(
            operation,
            key=asked,
            value=None,
            output=output[1] if is_answered and output[0] == asked else output,
        )
    else:
        raise HistoryError("expected a value that is a [key value] pair", operation.line, source)
    if is_answered:
        if output[0] != key:
            raise HistoryError(
                f"the invocation has key {key!r}, but the response has key {output[0]!r}",
                operation.line,
                source,
            )
        output = output[1]
    elif isinstance(output, list):
        raise HistoryError("expected a result that is a [key value] pair", operation.line, source)
    return structs.replace(operation, key=key, value=value, output=output)
