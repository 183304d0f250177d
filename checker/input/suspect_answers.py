"""Detect results that look like values but stand for a missing value, an error or a timeout.

If `get` returned "" or "NOT_FOUND" and no operation wrote that, the client probably used it as a
placeholder for a missing value. Similarly, a client may return "1" where 1 was written. If a write
"failed" with a timeout and its value was read later, its outcome was really unknown. Taken
literally, all of these cause false positives, so the history is rejected with advice on what to
record instead.
"""

import re
import shlex
from collections.abc import Callable, Container, Hashable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum
from functools import reduce
from operator import or_
from typing import Final

from gong.checker.models.names import GETS, PUTS
lazy from gong.checker.answers import reports_failure
lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.batches import reject_returned_batch
lazy from gong.checker.input.beginning import InputRow, first_rows
lazy from gong.checker.input.encoding_mismatch import EXACT_MAX, EncodingMismatches
lazy from gong.checker.input.faithful import is_faithful
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import Value, show, token, value_of
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import NUMBER, TEXT, Columns

_PUTS_IN: Final = PUTS | {"add", "append"}

_PAIR: Final = 2

_NOTHING: Final = re.compile(
    r"\W*$|.*\b(nil|null|none|undefined|nothing|empty|missing|absent|nan|deleted|tombstone)\b"
    r"|.*(not[ _-]?found|not exist|n'?t exist|no such )|(n/?a|\\n|404|-1)$",
    re.IGNORECASE,
)
_SENTINELS: Final[tuple[Value, ...]] = (False, -1, [], {})
"""Values other than strings that programs return to mean "no value"."""
_TIMEOUT: Final = re.compile(r"timed?[ _-]?out|deadline[ _-]?exceeded", re.IGNORECASE)

_TEXTS_MAX: Final = 1_000
"""The number of distinct strings to examine. A recorder's placeholder appears early."""


_NUMBER: Final = re.compile(r"(0|-?[1-9]\d{0,17})$")

LOOKED_AT: Final = 1_000
"""The number of operations to examine for mismatched types and encodings."""

_Name = tuple[Hashable, Hashable]
"""A key and a value."""

_literal_reads: Final[ContextVar[list[Operation] | None]] = ContextVar("literal", default=None)


@contextmanager
def placeholders_as_values() -> Iterator[list[Operation]]:
    """Within the block, take a read of an apparent placeholder literally, and list such reads.

    Under faults, a result such as "" that nobody wrote is more likely to be damaged data.
    """
    reads: list[Operation] = []
    previous = _literal_reads.set(reads)
    try:
        yield reads
    finally:
        _literal_reads.reset(previous)


def are_results_literal() -> bool:
    """Whether the caller is inside `placeholders_as_values`, and so trusts its own recording."""
    return _literal_reads.get() is not None


def reject_ambiguous_results(history: History, model: Model) -> None:
    """Reject ambiguous results, if `model` is a built-in model that returns what was written.

    Raises:
        OperationError: a result is ambiguous.
    """
    traits = traits_of(model)
    if not (traits.returns_values or traits.has_elements):
        return
    columns = history.columns
    if columns is not None and _has_only_numbers(columns, model):
        return
    rows = list(first_rows(history, LOOKED_AT))
    put = {
        name for row in rows if row.outcome is not Outcome.FAILED and (name := written_pair(row))
    }
    initial = initial_values(model)
    mismatches = EncodingMismatches(initial, model)
    for row in rows:
        if row.outcome is not Outcome.FAILED and (name := written_pair(row)) is not None:
            mismatches.put(row.key, value_of(name[1]))
    for row in rows:
        if row.f in GETS and row.outcome is not Outcome.OK:
            continue  # the output of such an operation is meaningless
        reject_other_kind(row, put, initial, model)
        mismatches.reject(row, put)
    if not traits.returns_values:
        return
    operations = history.operations
    if columns is None or _may_be_ambiguous(columns, has_objects=isinstance(operations, list)):
        _reject_placeholders_and_timeouts(operations, model, is_word)


def _has_only_numbers(columns: Columns, model: Model) -> bool:
    """Whether the history has only small integers, which cannot be confused with other encodings."""
    native = columns.native
    if b'"' in columns.text_bytes:
        return False
    words = columns.words(native.value[:LOOKED_AT], set(native.names) - {"cas"})
    words.update(native.pairs[: 4 * LOOKED_AT])
    if not traits_of(model).has_elements:
        words |= columns.words(native.output[:LOOKED_AT], GETS)
    return reduce(or_, words, 0) & 3 <= NUMBER and max(map(abs, words), default=0) <= EXACT_MAX


def _may_be_ambiguous(columns: Columns, *, has_objects: bool) -> bool:
    """Whether the columns contain a suspicious string. No operation object is created.

    If the objects already exist (`has_objects`), a history with too many strings to examine here
    counts as suspicious, so that no string is skipped.
    """
    texts = len(columns.native.text_ends)
    if "append" in columns.native.names:
        return False  # a read returns a concatenation, which no single operation wrote
    if has_objects and texts > _TEXTS_MAX:
        return True
    first = range(min(texts, _TEXTS_MAX))
    return any(is_ambiguous(columns.value(number << 2 | TEXT)) for number in first)


def is_sentinel(value: Value) -> bool:
    """Whether the value is a non-string placeholder for "no value", such as -1."""
    if _is_python_sentinel(value):
        return True
    return any(type(value) is type(sign) and value == sign for sign in _SENTINELS)


def _is_python_sentinel(value: Value) -> bool:
    return isinstance(value, Enum | sentinel) or type(value) is object


def reject_sentinel_values(history: History, model: Model) -> None:
    """After a violation was found, check whether a placeholder such as -1 may have caused it.

    Raises:
        OperationError: a read returned such a placeholder, and no operation wrote it.
    """
    if not traits_of(model).returns_values:
        return
    columns = history.columns
    if columns is None or _has_sentinels(columns):
        _reject_placeholders_and_timeouts(history.operations, model, is_sentinel)


def _has_sentinels(columns: Columns) -> bool:
    """Whether a read may have returned a placeholder. No operation object is created."""
    native = columns.native
    if b"[]" in columns.text_bytes or b"{}" in columns.text_bytes:
        return True
    signs = {word for sign in _SENTINELS if (word := columns.word(sign)) is not None}
    return bool(columns.find(signs, native.output, GETS))


def is_ambiguous(value: Value) -> bool:
    """Whether the value looks like a placeholder for "no value", or like an error."""
    if isinstance(value, list):  # such as an error with several parts
        return any(isinstance(part, str) and is_ambiguous(part) for part in value[:_PAIR])
    return isinstance(value, str) and (
        _NOTHING.match(value) is not None
        or _TIMEOUT.search(value) is not None
        or reports_failure(value)
    )


def is_word(value: Value) -> bool:
    """Whether the value is a string that looks like a placeholder or an error."""
    return isinstance(value, str) and is_ambiguous(value)


def _suspects(
    operations: Sequence[Operation], may_mean_nothing: Callable[[Value], bool]
) -> tuple[dict[_Name, Operation], dict[_Name, Operation]]:
    """Return the first read of each suspicious value, and the writes that failed with a timeout."""
    seen: dict[_Name, Operation] = {}
    timed_out: dict[_Name, Operation] = {}
    for operation in watched(operations):
        if operation.outcome is Outcome.OK and operation.f in GETS:
            if may_mean_nothing(operation.output):
                seen.setdefault((token(operation.key), token(operation.output)), operation)
        elif operation.output is True and operation.f == "cas" and written_pair(operation):
            # A cas that succeeds has read its old value.
            if is_word(old := operation.value[0]) and not are_results_literal():
                seen.setdefault((token(operation.key), token(old)), operation)
        elif operation.outcome is Outcome.FAILED and operation.f in PUTS:
            error = operation.error
            if is_timeout(error):
                timed_out.setdefault((token(operation.key), token(operation.value)), operation)
    return seen, timed_out


def _reject_placeholders_and_timeouts(
    operations: Sequence[Operation], model: Model, may_mean_nothing: Callable[[Value], bool]
) -> None:
    seen, timed_out = _suspects(operations, may_mean_nothing)
    if not seen and not timed_out:
        return
    written: set[_Name] = set()
    for operation in watched(operations):
        if operation.f == "append":
            return  # a read returns a concatenation, which no single operation wrote
        name = written_pair(operation)
        if name is not None and operation.outcome is not Outcome.FAILED:
            written.add(name)
    initial = initial_values(model)
    for name, read in seen.items():
        if name not in written and name not in timed_out and name[1] not in initial:
            reject_placeholder(read)
    if timed_out := {name: write for name, write in timed_out.items() if name[1] not in initial}:
        _reject_read_timeouts(timed_out, written, operations)


def _reject_read_timeouts(
    timed_out: dict[_Name, Operation], written: set[_Name], operations: Sequence[Operation]
) -> None:
    for read in watched(operations):
        name = token(read.key), token(read.output)
        if (
            read.outcome is Outcome.OK
            and read.f in GETS
            and name in timed_out
            and name not in written
        ):
            raise failed_timeout_error(timed_out[name], read)


def reject_placeholder(read: Operation) -> None:
    """Reject a read of an apparent placeholder that was never written."""
    if (literal_reads := _literal_reads.get()) is not None:
        literal_reads.append(read)
        return
    if is_faithful():
        return
    if read.f == "cas":
        raise OperationError(
            f"{place_of(read)}: a cas replaced {show(read.value[0])}, which was never written. If "
            "that stands for an absent key, record the old value as null; if it is the initial "
            "value, pass --initial"
        )
    if _is_python_sentinel(read.output):
        raise OperationError(
            f"{place_of(read)}: {read.f} returned {show(read.output)}, which was never written. If "
            "it stands for a missing value, give the method's gong.Call an `output`, such as "
            "lambda found: None if found is MISSING else found"
        )
    word = read.output if isinstance(read.output, str) else show(read.output)
    raise OperationError(
        f"{place_of(read)}: {read.f} returned {show(read.output)}, which was never written. "
        "Record a missing value as null and a timeout as info. If it stands for a missing value in "
        f"JSON or CSV, pass --field {shlex.quote(f'output=FIELD:{word}=null')} with the name of "
        "the result's field. For a recorded method, give its gong.Call an `output` that returns "
        "None instead. If this is the initial value, pass --initial"
    )


def failed_timeout_error(write: Operation, read: Operation) -> OperationError:
    """Return the error for a write that was recorded as failed after a timeout, but was read."""
    return OperationError(
        f"{place_of(write)}: {write.f} {show(write.value)} failed with "
        f"{show_timeout(write.error)}, but its value was read later ({place_of(read)}). A timeout "
        "has an unknown outcome: record it as info, not as fail"
    )


def is_timeout(error: Value) -> bool:
    """Whether the error describes a timeout, in which case the outcome is really unknown."""
    return error is not None and _TIMEOUT.search(str(error)) is not None


def show_timeout(error: Value) -> str:
    """Format an error for a message. Of a long one, this keeps the part that names the timeout."""
    found = None if _TIMEOUT.search(show(error)) else _TIMEOUT.search(str(error))
    if found is None:
        return show(error)
    return show(f"…{found.string[max(0, found.start() - 15) : found.end() + 20]}…")


def written_pair(row: InputRow | Operation) -> _Name | None:
    """Return the key and the value that the operation writes, or None if it writes nothing."""
    if row.f in _PUTS_IN:
        return token(row.key), token(row.value)
    is_pair = isinstance(row.value, list | tuple) and len(row.value) == _PAIR
    return (token(row.key), token(row.value[1])) if row.f == "cas" and is_pair else None


def initial_values(model: Model) -> frozenset[Hashable]:
    """The values that a read may return although no operation wrote them: those of `--initial`."""
    traits = traits_of(model)
    if traits.is_ranked:  # its state is the set of possible contents
        return frozenset(item for content in model.initial for item in content)
    return frozenset(
        model.initial if traits.is_collection or traits.has_elements else [model.initial]
    )


def reject_other_kind(
    row: InputRow, put: Container[_Name], initial: Container[Hashable], model: Model
) -> None:
    """Reject a result that has another type than the written value, or that wraps that value."""
    if is_faithful():
        return
    key = token(row.key)
    if traits_of(model).has_elements:
        elements = [row.value] if row.f == "contains" else row.output if row.f == "read" else []
        for element in elements if isinstance(elements, list) else []:
            is_known = (key, token(element)) in put or token(element) in initial
            twin = None if is_known else _with_other_type(element)
            if twin is not None and (key, twin) in put:
                raise OperationError(
                    f"{row.place}: {row.f} refers to {_typed(element)}, but {_typed(twin)} was "
                    "added. Record reads and writes with the same type"
                )
        return
    output = token(row.output)
    if row.f not in GETS or (key, output) in put or output in initial:
        return
    reject_returned_batch(row, put, model)
    for part in _parts(row.output):
        if (key, token(part)) in put:
            raise OperationError(
                f"{row.place}: {row.f} returned {show(row.output)}, but {show(part)} was written. "
                "Record only that part of the result"
            )
    twin = _with_other_type(row.output)
    if twin is not None and (key, twin) in put:
        raise OperationError(
            f"{row.place}: {row.f} returned {_typed(row.output)}, but {_typed(twin)} was written. "
            "Record reads and writes with the same type"
        )


def _typed(value: Value) -> str:
    return f"the {'string' if isinstance(value, str) else 'number'} {show(value)}"


def _parts(value: Value) -> list[Value]:
    """Return the parts of a wrapped result, such as a value with its version or its queue's name."""
    if isinstance(value, dict):
        return [part for part in value.values() if part is not None]
    is_record = isinstance(value, list) and (len(value) <= _PAIR or len({*map(type, value)}) > 1)
    return [part for part in value if part is not None] if is_record else []


def _with_other_type(value: Value) -> Value:
    """Convert an integer to its string or a string to its integer; otherwise return None."""
    if type(value) is int:
        return str(value)
    return int(value) if isinstance(value, str) and _NUMBER.match(value) else None
