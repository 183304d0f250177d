"""Read operations as transactions, and refuse input that no database can be blamed for."""

from collections.abc import Callable, Hashable, Iterable, Sequence
from itertools import starmap
from typing import Final, NamedTuple

from msgspec import Struct

from gong.checker.models.predicates import (
    PREDICATE_EXAMPLES,
    Deleted,
    Predicate,
    Row,
    RowReader,
    initial_rows,
    predicate_of,
    shared,
)
lazy from gong.checker.errors import OperationError
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.limits import watched
lazy from gong.checker.values import Value, show, token
lazy from gong.history import Operation, Outcome

LIST_APPEND: Final = "txn-list-append"
RW_REGISTER: Final = "txn-rw-register"

_READS: Final = ("r", "read")
_MODEL_OF: Final = {
    "append": LIST_APPEND,
    **dict.fromkeys(("w", "write", "insert", "delete", "rp"), RW_REGISTER),
}
_EXAMPLES: Final = {
    LIST_APPEND: '["append", KEY, VALUE] or ["r", KEY, LIST]',
    RW_REGISTER: '["w", KEY, VALUE] or ["r", KEY, VALUE]',
}

UNSURE: Final = Deleted(-1, -1)
"""What a read of nil returned, if it is not known which delete it saw, or whether it saw one."""


class MicroOperation(NamedTuple):
    """A micro-operation. Keys and values are tokens, so that they can be hashed."""

    is_write: bool
    key: Hashable
    values: tuple[Hashable, ...]
    """The value written, or the result of a read. A register returns at most one value."""


class Scan(NamedTuple):
    """A predicate read. Each of its rows is also a read of a key in `Transaction.micros`."""

    step: int
    """Its position among the recorded micro-operations."""
    predicate: Predicate
    rows: Sequence[Row]
    start: int = 0
    """The number of `micros` that precede it."""


class Transaction(Struct, frozen=True):
    """An operation and its micro-operations. Reads have results only if the outcome is ok."""

    operation: Operation
    micros: list[MicroOperation]
    writes: dict[Hashable, list[Hashable]]
    """The values that it wrote to each key, in order."""
    scans: Sequence[Scan] = ()
    """The predicate reads, if the outcome is ok."""
    steps: Sequence[int] = ()
    """The recorded position of each of `micros`, if the transaction has predicate reads."""

    @property
    def is_ok(self) -> bool:
        """Whether the client saw the transaction commit."""
        return self.operation.outcome is Outcome.OK

    def reads(self) -> list[tuple[int, MicroOperation]]:
        """Return the reads that count, with their positions."""
        micros = enumerate(self.micros if self.is_ok else ())
        return [(at, m) for at, m in micros if not m.is_write and UNSURE not in m.values]

    def step(self, position: int) -> int:
        """Return the recorded position of one of `micros`. The rows of one read share it."""
        return self.steps[position] if self.steps else position

    def written_before(self, position: int) -> dict[Hashable, Hashable]:
        """Return the last value that the first `position` of `micros` wrote to each key."""
        return {key: values[0] for is_write, key, values in self.micros[:position] if is_write}


class Transactions(Struct, frozen=True):
    """A parsed history. The rest of this package refers to a transaction by its position in `all`."""

    all: list[Transaction]
    """The transactions, in the order of their invocations."""
    writers: dict[Hashable, dict[Hashable, int]]
    """For every key, the transaction that tried to write each value."""
    has_lists: bool
    has_init: bool = False
    """Whether the first transaction is an `init` that completed before any other started."""
    has_absences: bool = False
    """Whether the history has an `init`, a delete or a predicate read."""


def parse_all(operations: Iterable[Operation], model: str) -> Transactions:
    """Parse a whole history.

    Raises:
        OperationError: see `parse`. Also if a value is written twice to one key, if the
            transactions of one process overlap, or if a predicate does not apply to a row.
    """
    found: list[Transaction] = []
    writers: dict[Hashable, dict[Hashable, int]] = {}
    latest: dict[int | str, Operation] = {}
    operations = sorted(watched(operations), key=lambda o: o.call)
    reader, has_absences = RowReader(operations), False
    read_of = shared(_read_of)
    for number, operation in enumerate(watched(operations)):
        found.append(parse(operation, model, reader, read_of))
        if operation.seq is not None:  # only numbered requests can overlap within a process
            _reject_overlap(latest.get(operation.process), operation)
            latest[operation.process] = operation
        for is_write, key, values in found[-1].micros:
            of_key = writers.setdefault(key, {})
            if is_write and values[0] in of_key:
                first = found[of_key[values[0]]].operation
                again = "twice" if first is operation else f"again, after {place(first)}"
                raise OperationError(
                    f"{place(operation)}: {show(values[0])} is written to the key {show(key)} "
                    f"{again}. Every write to a key needs a new value, even when a failed "
                    "transaction is retried, or a read cannot show which write it saw"
                )
            if is_write:
                of_key[values[0]] = number
                has_absences = has_absences or type(values[0]) is Deleted
    has_init = _starts_with_init(operations)
    has_absences = has_absences or has_init or any(transaction.scans for transaction in found)
    history = Transactions(found, writers, model == LIST_APPEND, has_init, has_absences)
    _reject_other_types(history)
    return history


def _starts_with_init(operations: Sequence[Operation]) -> bool:
    if not operations or initial_rows(first := operations[0]) is None:
        return False
    is_alone = all(second.call > (first.return_ or 0) for second in operations[1:2])
    return first.outcome is Outcome.OK and is_alone


def _reject_other_types(history: Transactions) -> None:
    """Refuse a condition that cannot compare a row, because the database's rule for that is unknown."""
    kinds = {
        (condition.name, condition.key_type): (condition, transaction.operation)
        for transaction in reversed(history.all)
        for scan in transaction.scans
        for condition in scan.predicate.conditions
        if condition.name != "="
    }
    for condition, operation in kinds.values():
        for key, writers in watched(history.writers.items()):
            for value, writer in writers.items():
                if type(value) is not Deleted and not condition.applies_to(key, value):
                    expected = {"range": "keys of the type of its bounds", "mod": "integer values"}
                    raise OperationError(
                        f'{place(operation)}: the predicate "{condition.name}" needs '
                        f"{expected.get(condition.name, 'numeric values')}, but "
                        f"{place(history.all[writer].operation)} writes {show(value)} to the key "
                        f"{show(key)}"
                    )


def _reject_overlap(earlier: Operation | None, later: Operation) -> None:
    if earlier is not None and earlier.return_ is not None and earlier.return_ > later.call:
        raise OperationError(
            f"{place(later)}: the transaction overlaps that of {place(earlier)} in the same "
            "process. Record concurrent transactions under different processes"
        )


def _read_of(key: Hashable, value: Hashable) -> MicroOperation:
    return MicroOperation(False, key, (value,))


def parse(
    operation: Operation,
    model: str,
    reader: RowReader | None = None,
    read_of: Callable[[Hashable, Hashable], MicroOperation] = _read_of,
) -> Transaction:
    """Parse one operation. `reader` belongs to its history, and `read_of` turns a row into a read.

    Raises:
        OperationError: it is not a transaction of the model, or its completion has other
            micro-operations than its invocation.
    """
    if operation.key is not None:
        raise OperationError(
            f"{place(operation)}: {operation.f} has the key {show(operation.key)}, but the model "
            f"{model} expects transactions, which name their keys in micro-operations such as "
            f"{_EXAMPLES[model]}"
        )
    reader = reader or RowReader([operation])
    is_init = model == RW_REGISTER and initial_rows(operation) is not None
    steps = _initial_writes(operation, reader) if is_init else _steps(operation, model, reader)
    micros = [step for step in steps if isinstance(step, MicroOperation)]
    writes: dict[Hashable, list[Hashable]] = {}
    for is_write, key, values in micros:
        if is_write:
            writes.setdefault(key, []).extend(values)
    if len(micros) == len(steps):
        return Transaction(operation, micros, writes)
    micros, scans = [], []
    positions: list[int] = []
    for position, step in enumerate(steps):
        if isinstance(step, MicroOperation):
            micros.append(step)
        elif operation.outcome is Outcome.OK:
            scans.append(step._replace(start=len(micros)))
            micros += starmap(read_of, step.rows)
        positions += [position] * (len(micros) - len(positions))
    return Transaction(operation, micros, writes, scans, positions)


def _initial_writes(operation: Operation, reader: RowReader) -> Sequence[MicroOperation | Scan]:
    rows = reader.rows(initial_rows(operation))
    if rows is None:
        raise OperationError(
            f"{place(operation)}: init {show(initial_rows(operation))} contains null; leave out "
            "the keys that start empty"
        )
    completed = (
        reader.rows(operation.output) if isinstance(operation.output, dict | frozendict) else []
    )
    if completed is None or not set(completed) <= set(rows):
        raise OperationError(
            f"{place(operation)}: init was invoked as {show(operation.value)} but completed with "
            f"other rows, as {show(operation.output)}"
        )
    return [MicroOperation(True, key, (value,)) for key, value in rows]


def _steps(operation: Operation, model: str, reader: RowReader) -> Sequence[MicroOperation | Scan]:
    is_ok = operation.outcome is Outcome.OK
    if is_ok and operation.output is not None:
        steps = _micros(operation, operation.output, model, reader)
        if operation.value is not None:
            requested = _micros(operation, operation.value, model, None)
            if requested != list(map(_without_result, steps)):
                raise OperationError(
                    f"{place(operation)}: the transaction was invoked as {show(operation.value)} "
                    f"but completed as {show(operation.output)}; only the results of reads may "
                    "differ"
                )
        return steps
    steps = _micros(operation, operation.value, model, None)
    if is_ok and not all(isinstance(step, MicroOperation) and step.is_write for step in steps):
        raise OperationError(
            f"{place(operation)}: the transaction is ok, but its completion has no value; "
            "expected its micro-operations with the results of the reads"
        )
    return steps


def _without_result(step: MicroOperation | Scan) -> MicroOperation | Scan:
    if isinstance(step, Scan):
        return Scan(step.step, step.predicate, ())
    return step if step.is_write else MicroOperation(False, step.key, ())


def _micros(
    operation: Operation, listed: Value, model: str, reader: RowReader | None
) -> list[MicroOperation | Scan]:
    """Parse micro-operations. Without a `reader`, the results of reads are left out."""
    if not isinstance(listed, list | tuple):
        raise OperationError(
            f"{place(operation)}: {operation.f} {show(listed)} is not a transaction; the model "
            f"{model} expects a list of micro-operations such as {_EXAMPLES[model]}"
        )
    micros = []
    for position, given in enumerate(listed):
        micro = _micro(given, model, reader, operation.index, position)
        if isinstance(micro, str):
            raise OperationError(f"{place(operation)}: the micro-operation {show(given)} {micro}")
        micros.append(micro)
    return micros


def _micro(
    given: Value, model: str, reader: RowReader | None, index: int, position: int
) -> MicroOperation | Scan | str:
    """Return the micro-operation, or what is wrong with it."""
    is_shaped = isinstance(given, list | tuple) and len(given) in (2, 3) and given[1] is not None
    name = given[0].removeprefix(":") if is_shaped and isinstance(given[0], str) else ""
    if name not in _READS and name not in _MODEL_OF:
        return (
            f"is malformed; expected {_EXAMPLES[model]}. To translate another form, pass --reader"
        )
    if _MODEL_OF.get(name, model) != model:
        return (
            f"belongs to the model {_MODEL_OF[name]}, but the history is checked as {model}; a "
            "history cannot mix the two"
        )
    value = given[2] if len(given) == 3 else None
    if name == "rp":
        if value is None and reader is not None:
            return "has no result, although the transaction is ok; record [] if no row matched"
        return _scan(position, given[1], () if reader is None else reader.rows(value))
    key = token(given[1])
    if name not in _READS:
        return _write(key, value, Deleted(index, position) if name == "delete" else None)
    if value is None or reader is None:
        return MicroOperation(False, key, ())
    if model == LIST_APPEND and not isinstance(value, list | tuple):
        return f"does not return a list; if the keys are registers, use the model {RW_REGISTER}"
    return MicroOperation(
        False, key, tuple(map(token, value)) if model == LIST_APPEND else (token(value),)
    )


def _write(key: Hashable, value: Value, deleted: Deleted | None) -> MicroOperation | str:
    if deleted is None and value is None:
        return "writes null, which stands for the initial state; expected another value"
    if deleted is not None and value is not None:
        return 'has a value; expected ["delete", KEY] or ["delete", KEY, null]'
    return MicroOperation(True, key, (deleted or token(value),))


def _scan(position: int, given: Value, rows: Sequence[Row] | None) -> Scan | str:
    predicate = predicate_of(given)
    if predicate is None:
        return f"has a malformed predicate; expected {PREDICATE_EXAMPLES}"
    if rows is None:
        return "does not return rows; expected a map or a list of [KEY, VALUE] pairs, without null"
    return Scan(position, predicate, rows)
