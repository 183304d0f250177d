"""Which values an operation writes and reads, for models that nest them in arguments and results.

Arguments may be malformed, because a check stops at the first key that has a violation.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from itertools import chain
from typing import Final, NamedTuple

from gong.checker.models.built_in import Nesting, record_of
from gong.checker.values import Value
from gong.history.operation import READS, is_transaction
lazy from gong.checker.input.beginning import InputRow
lazy from gong.checker.model import Model
lazy from gong.checker.models.predicates import RowReader
lazy from gong.history import Operation

_Pair = tuple[Value, Value]
"""A key and a value."""

_STORES: Final = frozenset({"add", "append", "broadcast", "enqueue", "put", "set", "write"})

_OBSERVERS: Final = READS | {
    "final-read",
    "final-poll",
    "peek",
    "contains",
    "echo",
    "generate",
    "range",
    "watch",
    "compact",
}


class Flow(NamedTuple):
    """The values that an operation tries to write, and those that it read if it succeeded."""

    written: Callable[[InputRow], Iterable[_Pair]]
    read: Callable[[InputRow], Iterable[_Pair]]


def may_update(operation: Operation) -> bool:
    """Whether the operation could change what other operations return."""
    if is_transaction(operation.value):
        names = ("w", "write", "append", "insert", "delete")
        steps = filter(None, map(_items, operation.value))
        return any(str(name).removeprefix(":") in names for name, *_ in steps)
    return operation.f not in _OBSERVERS


def has_rows_in_map(operation: Operation) -> bool:
    """Whether a predicate read returned a JSON object, which cannot show the type of its keys."""
    return any(isinstance(rows, dict | frozendict) for _, rows in _steps(operation.output, "rp"))


def _items(value: Value) -> Collection[Value]:
    return value if isinstance(value, list | tuple | set | frozenset) else ()


def _steps(micro_operations: Value, *names: str) -> Iterator[_Pair]:
    for step in _items(micro_operations):
        match step:
            case [str(name), key, value] if name.removeprefix(":") in names:
                yield key, value
            case _:
                pass


def _argument(row: InputRow) -> Iterator[_Pair]:
    if row.f in _STORES:
        yield row.key, row.value
    elif row.f == "cas" and isinstance(row.value, list | tuple):
        yield from ((row.key, value) for value in row.value[1:])


def _elements(row: InputRow) -> Iterator[_Pair]:
    if row.f.endswith("dequeue"):
        yield row.key, row.output
        yield from ((row.key, item) for item in _items(row.output))
    elif row.f not in _STORES:
        yield from ((row.key, item) for item in _items(row.output))


def _without_version(row: InputRow) -> Iterator[_Pair]:
    if row.f in READS and row.output:
        yield row.key, row.output[0]


def _result(row: InputRow) -> Iterator[_Pair]:
    if row.f in READS:
        yield row.key, row.output
    elif (
        row.f == "cas" and row.output is not False and row.value
    ):  # a put and the value that it replaced
        yield row.key, row.value[0]


def _micro_writes(row: InputRow) -> Iterator[_Pair]:
    written = row.value or row.output
    if isinstance(written, dict | frozendict):  # an init, whose names may stand for integers
        return chain(written.items(), RowReader(()).rows(written) or ())
    return _steps(written, "w", "write", "append", "insert")


def _micro_reads(row: InputRow) -> Iterator[_Pair]:
    yield from _steps(row.output, "r", "read")
    for _, rows in _steps(row.output, "rp"):
        yield from RowReader(()).rows(rows) or ()


def _micro_elements(row: InputRow) -> Iterator[_Pair]:
    return ((key, item) for key, items in _micro_reads(row) for item in _items(items))


def _sent(row: InputRow) -> Iterator[_Pair]:
    """Keys become strings, as they are in the JSON object that a poll returns."""
    sends = [(row.key, row.value)] if row.f == "send" else []
    return ((str(key), message) for key, message in [*_steps(row.value, "send")] or sends)


def _polled(row: InputRow) -> Iterator[_Pair]:
    if not row.f.endswith(("poll", "txn")):
        return
    results = [row.output if row.key is None else {row.key: row.output}]
    if isinstance(results[0], list):  # Jepsen's micro-operations
        results = [step[1] for step in row.output if len(step) == 2]
    for result in filter(None, results):
        for key, entries in result.items():
            yield from ((str(key), message) for _, message in _items(entries))


def _rows(row: InputRow) -> Iterator[_Pair]:
    """Find the rows of a snapshot, or the events in the batches of a watch."""
    for part in _items(row.output[2] if row.f == "txn" else row.output):
        yield from ((found[0], found[1]) for found in _items(part) if len(_items(found)) > 2)


def _plain_rows(row: InputRow) -> Iterable[_Pair]:
    return map(tuple, row.output) if row.f == "range" else _result(row)


def _argument_or_pairs(row: InputRow) -> Iterable[_Pair]:
    if row.f == "txn" and isinstance(row.value, dict | frozendict):
        return _steps(row.value.get("then"), "put")
    if row.f != "write-many":
        return _argument(row)
    return (tuple(pair) for pair in _items(row.value) if len(_items(pair)) == 2)


REVISIONS: Final = Flow(_argument_or_pairs, _rows)
RANGES: Final = Flow(_argument, _plain_rows)
VERSIONS: Final = Flow(_argument, _without_version)
ELEMENTS: Final = Flow(_argument, _elements)
SWAPS: Final = Flow(_argument, _result)
MESSAGES: Final = Flow(_sent, _polled)
LIST_TRANSACTIONS: Final = Flow(_micro_writes, _micro_elements)
REGISTER_TRANSACTIONS: Final = Flow(_micro_writes, _micro_reads)
NOTHING: Final = Flow(lambda _: (), lambda _: ())
"""For the models whose results are not values that were written."""

_FLOWS: Final = {
    Nesting.VERSIONS: VERSIONS,
    Nesting.ELEMENTS: ELEMENTS,
    Nesting.SWAPS: SWAPS,
    Nesting.RANGES: RANGES,
    Nesting.REVISIONS: REVISIONS,
    Nesting.NOTHING: NOTHING,
    Nesting.MESSAGES: MESSAGES,
    Nesting.LIST_TRANSACTIONS: LIST_TRANSACTIONS,
    Nesting.REGISTER_TRANSACTIONS: REGISTER_TRANSACTIONS,
}


def flow_of(model: Model) -> Flow | None:
    """Return the flow that the record of a built-in model names. Traits describe the other models."""
    nesting = record_of(model).flow
    return None if nesting is None else _FLOWS[nesting]
