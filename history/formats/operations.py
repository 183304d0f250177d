"""Read and write finished operations: one JSON object per line, in any order.

`{"process": 3, "f": "write", "key": 0, "value": 5, "call": 1000, "return": 2000, "output": null}`

A `return` of null means that the outcome is unknown. At equal times a call comes before a return.
Processes are only labels: operations of one process may overlap, because other recorders allow it.
"""

from collections.abc import Iterable, Mapping
from itertools import pairwise
from typing import Any, BinaryIO, Final

import msgspec

lazy from gong.history.formats.jsonl import Writer, header_line, read as read_lines
lazy from gong.history.history import History
lazy from gong.history.marks import Marks
lazy from gong.history.operation import Operation, Outcome, is_transaction, reports_empty
lazy from gong.history.schema.fields import Record
lazy from gong.history.schema.kinds import is_finished

NAME: Final = "operations"

_CHECKED_IF_FAILED: Final = frozenset({"add", "broadcast", "enqueue", "send", "poll", "txn"})
"""The weaker guarantees tell a value whose write failed from a value that nobody tried to write."""


def recognises(head: str) -> bool:
    """Return whether the first line, after any header, is a finished operation."""
    for line in head.split("\n"):
        if not line.startswith("{"):
            return False
        try:
            record = msgspec.json.decode(line, type=Record)
        except msgspec.DecodeError, RecursionError:
            return False  # longer than the head; the event reader also reads this format
        if "history" not in record:
            return is_finished(record)
    return False


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file and rank its calls and returns."""
    return read_lines(file, source=source, format=NAME)


def write(
    file: BinaryIO,
    operations: Iterable[Operation],
    marks: Marks | None = None,
    facts: Mapping[str, Any] | None = None,
) -> None:
    """Write operations in the given order, leaving out those for which `is_dropped` is true.

    Their own times are written if those reproduce the order of the ranks. Otherwise the ranks are
    written as times, because some formats order events by their position in the file. The file
    has a header only if there are `facts`, as `gong.history.schema.header.facts_in` returns them.
    """
    operations = list(operations)
    use_ranks = not times_determine_order(operations)
    writer = Writer(file)
    if facts:
        writer.append(header_line(facts))
    writer.append_all(
        _as_line(operation, use_ranks=use_ranks)
        | ({marks[operation.index]: True} if marks and operation.index in marks else {})
        for operation in operations
        if not is_dropped(operation)
    )


def is_dropped(operation: Operation) -> bool:
    """Return whether the operation failed, and no verdict depends on it."""
    return (
        operation.outcome is Outcome.FAILED
        and operation.f.lower() not in _CHECKED_IF_FAILED
        and operation.seq is None  # later operations of its session must fail too
        and not is_transaction(operation.value)
        and not reports_empty(operation.f, operation.error)
    )


def times_determine_order(operations: Iterable[Operation]) -> bool:
    """Return whether ranking the times again would reproduce the order of the ranks."""
    points: list[tuple[int, float, bool]] = []
    for operation in operations:
        points.append((operation.call, operation.call_time, False))
        if operation.return_ is not None and operation.return_time is not None:
            points.append((operation.return_, operation.return_time, True))
    points.sort()
    return all(before[1:] <= after[1:] for before, after in pairwise(points))


def _as_line(operation: Operation, *, use_ranks: bool) -> dict[str, Any]:
    is_known = operation.outcome is Outcome.OK
    returned = operation.return_ if use_ranks else operation.return_time
    line = {
        "process": operation.process,
        "f": operation.f,
        "key": operation.key,
        "value": operation.value,
        "call": operation.call if use_ranks else operation.call_time,
        "return": None if operation.outcome is Outcome.UNKNOWN else returned,
        "output": operation.output if is_known else None,
    }
    if operation.outcome is Outcome.FAILED:
        line["outcome"] = "fail"
    for field in ("session", "seq", "node", "error", "stamp"):
        extra = getattr(operation, field)
        if extra is not None:
            line[field] = extra
    return line
