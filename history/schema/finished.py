"""Convert records of finished operations to `Operation`s, and rank their calls and returns."""

from collections.abc import Iterable
from typing import Literal

from msgspec import UNSET, Struct, UnsetType
from msgspec.structs import replace

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Value, stamp_of
lazy from gong.history.operation import (
    MISMATCH,
    WITHOUT_ARGUMENT,
    Operation,
    Outcome,
    cas_output,
    conflicting_writes,
)
lazy from gong.history.ranks import ranks_of


class Finished(Struct, frozen=True, kw_only=True, rename={"return_": "return"}):
    """One record: an operation with its call and its return."""

    process: int | str
    f: str
    call: int | float
    return_: int | float | None
    """`None` means that the outcome is unknown."""
    key: Value = None
    value: Value = None
    output: Value | UnsetType = UNSET
    session: int | str | None = None
    seq: int | None = None
    node: str | None = None
    error: Value = None
    stamp: Value = None
    outcome: Literal["ok", "fail", "info"] = "ok"
    """The outcome, if the operation returned."""


def ranked(records: Iterable[tuple[int, Finished]], *, source: str | None) -> list[Operation]:
    """Convert records, given with their line numbers, to operations in the same order.

    Raises:
        HistoryError: a record is not a valid operation. The error names the line.
    """
    records = list(records)
    if _answer_in_value(record for _, record in records):
        records = [(number, _answered(record)) for number, record in records]
    for number, record in records:
        _check(record, number, source)
    _check_order(records, source)
    calls, returns = ranks_of(
        [(r.call, None if r.outcome == "info" else r.return_) for _, r in records]
    )
    return [
        _operation(index, number, record, calls[index], returns[index])
        for index, (number, record) in enumerate(records)
    ]


def _check(record: Finished, number: int, source: str | None) -> None:
    if isinstance(record.key, list | dict):
        message = "key is not a string, a number or a boolean"
        raise HistoryError(message, number, source)
    is_ok = record.return_ is not None and record.outcome == "ok"
    if not is_ok and (conflict := conflicting_writes(record.value, record.output)):
        raise HistoryError(conflict, number, source)
    if record.return_ is None:
        return
    if record.return_ < record.call:
        message = f"return {record.return_} is before call {record.call}"
        raise HistoryError(message, number, source)
    if record.f.lower() == "cas" and record.outcome == "ok" and record.output in (None, UNSET):
        message = "a cas that returned has no output, expected true or false"
        raise HistoryError(message, number, source)


def _answer_in_value(records: Iterable[Finished]) -> bool:
    """Return whether no read has an `output` field, in which case `value` holds the results."""
    reads = [r for r in records if r.f.lower() in WITHOUT_ARGUMENT and r.return_ is not None]
    return all(read.output is UNSET for read in reads)


def _answered(record: Finished) -> Finished:
    if record.f.lower() not in WITHOUT_ARGUMENT or record.return_ is None:
        return record
    return replace(record, value=None, output=record.value)


def _check_order(records: list[tuple[int, Finished]], source: str | None) -> None:
    """Reject a history in which all times are equal, since it would allow any order."""
    times = {time for _, record in records for time in (record.call, record.return_)} - {None}
    if len(times) == 1 and sum(record.return_ is not None for _, record in records) > 1:
        message = f"all operations have the time {times.pop()}, so their order cannot be determined"
        raise HistoryError(message, None, source)


def _operation(
    index: int, number: int, record: Finished, call: int, return_: int | None
) -> Operation:
    output = None if record.output is UNSET else record.output
    outcome = Outcome.UNKNOWN if return_ is None else Outcome(record.outcome)
    if outcome is not Outcome.OK:
        output = None
    elif record.f.lower() == "cas":
        output = cas_output(output, record.value)
    is_mismatch = record.f.lower() == "cas" and output is False
    return Operation(
        index=index,
        process=record.process,
        f=record.f,
        key=record.key,
        value=record.value,
        output=output,
        outcome=outcome,
        call=call,
        return_=None if outcome is Outcome.UNKNOWN else return_,
        call_time=record.call,
        return_time=record.return_,
        session=record.session,
        seq=record.seq,
        node=record.node,
        error=MISMATCH if is_mismatch else record.error,
        stamp=stamp_of(record.stamp) if outcome is Outcome.OK else None,
        line=number,
    )
