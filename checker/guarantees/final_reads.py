"""Decide which reads are final: those that must show the state after the system has settled.

An eventually consistent system may return old state at any time, so only the test knows when
"eventually" is. It says so by naming a read `final-read`, or by marking it `:final? true` as Jepsen
and Maelstrom do. If it marks no read, the last read is final, as in Jepsen's `set-full`. In both cases
the read must have started after the last update.
"""

from collections.abc import Iterable, Sequence
from typing import Final

lazy from gong.checker.errors import OperationError
lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.input.coverage import describe_failures
lazy from gong.checker.limits import watched
lazy from gong.history import History, HistoryError, Outcome
lazy from gong.history.schema.fields import plain

FINAL_READ: Final = "final-read"
READS: Final = ("read", FINAL_READ)

NO_FINAL_READ: Final = (
    "no final read succeeded after the last update, so an update that is missing may only be late; "
    "end the test with a pause and then a final-read on each node"
)


def marked(history: History, operations: Sequence[Row], flag: str) -> set[int]:
    """Return the indices of those `operations` whose invocation has the field `flag` set to true.

    `flag` is spelled in lower-case letters only, so "final" also matches Jepsen's `:final?`.

    Raises:
        OperationError: the history's file cannot be read again.
    """
    if history.extra_fields is None or not operations:
        return set()
    try:
        records = history.extra_fields([row.operation for row in watched(operations)], watched)
    except HistoryError as why:
        raise OperationError(f"cannot find out which operations are final: {why}") from why
    return {
        operation.index
        for operation, record in zip(operations, records, strict=True)
        if any(value is True and plain(name) == flag for name, value in record.items())
    }


def last_update(updates: Iterable[Row]) -> int:
    """Return the rank after which every update has returned, or was called and has an unknown outcome."""
    failed = Outcome.FAILED
    return max((update.end for update in updates if update.outcome is not failed), default=-1)


def declared_final(history: History, groups: Sequence[Sequence[Row]]) -> set[int]:
    """Return the indices of the reads that the test declared final. Each group has one key."""
    if named := {o.index for group in groups for o in watched(group) if o.f == FINAL_READ}:
        return named
    late: list[Row] = []
    for group in groups:
        settled = last_update(o for o in watched(group) if o.f not in READS)
        late += (o for o in group if o.f in READS and o.call > settled)
    return marked(history, late, "final")


def final_reads(group: Sequence[Row], declared: set[int]) -> list[Row]:
    """Return the successful final reads of one key, whose operations are in the order of their calls."""
    settled = last_update(o for o in watched(group) if o.f not in READS)
    late = [o for o in group if o.f in READS and o.call > settled and o.is_ok]
    return [read for read in late if read.index in declared] if declared else late[-1:]


def why_no_final_read(group: Sequence[Row], declared: set[int]) -> str:
    """Return why a key has no successful final read: they all failed, or the test has none."""
    attempts = [read for read in group if read.index in declared]
    if attempts and not any(read.is_ok for read in attempts):
        return describe_failures("final read", [read.operation for read in attempts])
    return NO_FINAL_READ
