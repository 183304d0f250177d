"""Rules that all Jepsen formats share: how keywords become events, and what responses mean.

In these formats, the order of the file is the order of the history. `:fail` means that an operation
did nothing: a failed cas observed nothing unless its error is exactly `:mismatch`, and a failed
read is counted but never checked. If the `:ok` of a write has a different value from its
invocation, the value in the `:ok` is the one that was written. These rules follow Knossos.
"""

import dataclasses
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import compress
from operator import ne
from typing import Any, Final

from msgspec import UNSET
from msgspec.structs import replace

lazy from gong.history.columns import NULL, Columns, OperationsView
lazy from gong.history.errors import NilAfterWrite
lazy from gong.history.event import KINDS, Event, Fail, Info, Invocation, Ok, Value
lazy from gong.history.formats import edn
lazy from gong.history.history import History
lazy from gong.history.operation import (
    READS,
    RESPONSE_IS_WRITTEN,
    TRANSACTION,
    WITH_ARGUMENT,
    WITHOUT_ARGUMENT,
    Operation,
    Outcome,
)
lazy from gong.history.values import Double

_WRITES: Final = frozenset({"write", "put", "cas", "add", "enqueue"})
"""Operations whose response repeats the argument, unless it is just a boolean."""

_OF_REGISTERS: Final = frozenset({"write", "put", "cas"})
"""Operations that replace a value, and so identify the history of a register."""

_WITH_RESULTS: Final = frozenset({"set", "swap"})
"""The writes of gong's versioned and swap models, which Knossos does not have."""


def kind(word: object) -> Callable[..., Event] | None:
    """Return the event class that a `:type` names, or `None` if it names none."""
    return KINDS.get(name(word) or "")


def name(word: object) -> str | None:
    """Return the name of a keyword, symbol or string, or `None` for any other value."""
    return word.removeprefix(":") if isinstance(word, str) else None


def label(f: object) -> str | None:
    """The `:f` of an annotation, which may be any value, as a string: `[:db :kill]` is "db kill"."""
    if isinstance(f, list):
        return " ".join(label(part) or "nil" for part in f)
    return name(f) if f is None or isinstance(f, str) else edn.write_one(f)


def error(value: Any) -> Any:  # noqa: ANN401
    """Convert an error keyword to its name, so that `:mismatch` becomes `MISMATCH`."""
    return name(value) if isinstance(value, str) else value


def without_remarks(
    events: list[tuple[int, Event]], warnings: list[str]
) -> list[tuple[int, Event]]:
    """Leave out the remarks of clients: each `:info` with an `:f` that no process ever invokes.

    An `:info` of any other name may be the response to an operation, so it stays.
    """
    invoked = {str(event.f).lower() for _, event in events if isinstance(event, Invocation)}
    if not invoked:
        return events
    operations = invoked | WITH_ARGUMENT | WITHOUT_ARGUMENT | _WRITES | {TRANSACTION}
    kept, remarks = [], []
    for line, event in events:
        is_of_client = isinstance(event, Info) and isinstance(event.process, int)
        if is_of_client and event.f is not None and event.f.lower() not in operations:
            remarks.append((line, event))
        else:
            kept.append((line, event))
    if remarks:
        line, first = remarks[0]
        more = f" (and {len(remarks) - 1} more)" if remarks[1:] else ""
        warnings.append(
            f"the :info of :{first.f} in line {line}{more} is skipped as a client's remark, "
            "because no process invokes that operation"
        )
    return kept


def with_written_values(
    events: Iterable[tuple[int, Event]], warnings: list[str]
) -> list[tuple[int, Event]]:
    """Return the events, giving each write the value that its response says was written.

    A client that does not choose the value itself (a timestamp or a new ID) invokes with nil.
    """
    found: list[tuple[int, Event]] = []
    waiting: dict[Any, int] = {}
    changed: list[tuple[int, Event, Any]] = []
    for line, event in events:
        if isinstance(event, Invocation):
            waiting[event.process] = len(found)
        elif isinstance(event, Ok) and (at := waiting.pop(event.process, None)) is not None:
            asked_in, asked = found[at]
            if reports_written_value(asked.f, asked.value, event.value):
                found[at] = asked_in, replace(asked, value=event.value)
                if not is_nothing(_last(asked.value)):
                    changed.append((asked_in, asked, event.value))
        elif isinstance(event, Fail) and (at := waiting.pop(event.process, None)) is not None:
            found.append((line, with_reason(event, found[at][1].value)))
            continue
        found.append((line, event))
    if changed:
        line, asked, value = changed[0]
        more = f" (and {len(changed) - 1} more)" if len(changed) > 1 else ""
        warnings.append(
            f"{asked.f} {edn.write_one(asked.value)} (line {line}) completed with "
            f"{edn.write_one(value)}{more}; {RESPONSE_IS_WRITTEN}, so gong uses that value"
        )
    return found


def with_reason(failure: Fail, asked: object) -> Fail:
    """Use a keyword that replaces a nil argument as the error, if the failure has no other.

    Older clients record an empty queue as `:type :fail, :value :exhausted`.
    """
    value = failure.value
    is_reason = is_nothing(asked) and isinstance(value, str) and value.startswith(":")
    return replace(failure, error=name(value)) if is_reason and failure.error is None else failure


def reports_written_value(f: str | None, asked: object, told: object) -> bool:
    """Return whether the response's value `told` should replace the invocation's value `asked`."""
    if f is None or f.lower() not in _WRITES:
        return False
    if is_nothing(told) or asked is told or asked == told:  # `is` catches NaN
        return False
    if isinstance(asked, list) and (_last(told) is None or not isinstance(told, list)):
        return False  # `[key nil]`, or the system's reply without the key
    return not isinstance(_last(told), bool) or isinstance(_last(asked), bool)


def _last(value: object) -> object:
    """Return the value of a `[key value]` pair, or any other value unchanged."""
    return value[1] if isinstance(value, list) and len(value) == 2 else value


def as_in_knossos(history: History) -> History:
    """Interpret the history as Knossos does: a register's read of nil has an unknown result."""
    if not is_nil_unknown(history):
        return history
    operations, columns = history.operations, history.columns
    recorded = _outcomes(operations)
    if columns is None:
        operations = list(operations)
        count, line = forget_nil_reads(operations)
    else:
        count, first = columns.native.forget_nil_reads()
        line = columns.line(first) if count else None
        columns = Columns(columns.native)  # the old wrapper may have cached stale ranks
        operations = OperationsView(columns)
    nil_reads = [*compress(range(len(recorded)), map(ne, recorded, _outcomes(operations)))]
    operations, columns = _with_absences(operations, columns)
    warnings = list(history.warnings)
    if count:
        warnings.append(NilAfterWrite(_nil_after_write(count, line)))
    return dataclasses.replace(
        history, operations=operations, warnings=warnings, columns=columns, nil_reads=nil_reads
    )


def _with_absences(
    operations: Sequence[Operation], columns: Columns | None
) -> tuple[Sequence[Operation], Columns | None]:
    """Give a read the result null if it has Maelstrom's error 20, as `gong maelstrom test` does."""
    if columns is None:
        return [
            replace(o, outcome=Outcome.OK, error=None)
            if o.outcome is Outcome.FAILED
            and o.f == "read"
            and o.value is None
            and _is_absence(o.error)
            else o
            for o in operations
        ], None
    native, failed = columns.native, (["read"], Outcome.FAILED)
    words = () if native.error is None else columns.words(native.error, *failed)
    if not (errors := [word for word in words if _is_absence(columns.value(word))]):
        return operations, columns
    assert native.error is not None
    reads = columns.find(errors, native.error, *failed)
    reads = [at for at in reads if columns.value(native.value[at]) is None]
    revised = Columns(native.revised(native.names, reads))
    assert revised.native.error is not None
    for at in reads:
        revised.native.error[at] = NULL
    return OperationsView(revised), revised


def _is_absence(error: Value) -> bool:
    """Maelstrom writes the name of the error, which its protocol defines, and then the node's text."""
    return isinstance(error, list) and error[:1] == [":key-does-not-exist"]


def _outcomes(operations: Sequence[Operation]) -> Sequence[object]:
    if isinstance(operations, OperationsView):
        return bytes(operations.columns.native.outcome)
    return [operation.outcome for operation in operations]


def is_nil_unknown(history: History) -> bool:
    """Return whether a read of nil has an unknown result if this history is in a Jepsen format.

    That is a rule of Knossos's registers only. For a bank, a set or a counter, nil is the result.
    """
    columns = history.columns
    names = {o.f for o in history.operations} if columns is None else columns.native.names
    updates = {f.lower() for f in names} - READS
    return not updates or bool(updates & _OF_REGISTERS and not updates & _WITH_RESULTS)


def noting_twin_numbers(history: History, language: str = "Clojure") -> History:
    """Add a note if a number occurs both as 1 and as 1.0, which are not equal in this format."""
    if (number := number_twice(history.operations)) is None:
        return history
    note = (
        f"{int(number)} and {number} are different values, as in {language}; if the system "
        "converts one to the other, make the client undo the conversion before it records them"
    )
    return dataclasses.replace(history, warnings=[*history.warnings, note])


def number_twice(operations: Iterable[Operation]) -> float | None:
    """Find a number that occurs both as 1 and as 1.0."""
    numbers = {number for o in operations for number in _numbers([o.value, o.output])}
    found = [n for n in numbers if isinstance(n, Double) and int(n) in numbers]
    return min(found, default=None)


def _numbers(value: Value) -> Iterator[int | float]:
    if isinstance(value, int | float):
        yield value
    elif isinstance(value, list | dict):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _numbers(item)


def forget_nil_reads(operations: list[Operation]) -> tuple[int, int | None]:
    """Change the outcome of each read that returned nil to unknown, in place, as Knossos does.

    The read keeps its response time, and its process continues. Returns the number of such reads
    that came after a write, where nil may have meant a lost write, and the line of the first.
    """
    written: dict[Hashable, int] = {}
    doubtful: list[Operation] = []
    for position, operation in enumerate(operations):
        if operation.outcome is not Outcome.OK or operation.return_ is None:
            continue
        is_read = operation.f.lower() == "read"
        if not is_read and not operation.is_mismatch:
            written[operation.key] = min(
                operation.return_, written.get(operation.key, operation.return_)
            )
        elif is_read and operation.output is None:
            if written.get(operation.key, operation.call) < operation.call:
                doubtful.append(operation)
            operations[position] = replace(operation, outcome=Outcome.UNKNOWN, return_=None)
    return len(doubtful), doubtful[0].line if doubtful else None


def _nil_after_write(count: int, line: int | None) -> str:
    reads = "a read" if count == 1 else f"{count} reads"
    return (
        f"{reads} returned nil after a write (first in line {line}). In Jepsen histories nil "
        "means that the result of the read is unknown, so it proves nothing; if nil means that "
        "the value was missing, name the operation :get and check with --model kv"
    )


def is_nothing(value: object) -> bool:
    """Return whether a field is absent or nil."""
    return value is UNSET or value is None
