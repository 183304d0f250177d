"""Recognize a history whose keys were filled before it began."""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from itertools import takewhile
from math import inf

lazy from gong.checker.errors import CheckerError
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.transactions.initial import reject_unclear
lazy from gong.checker.transactions.parsing import RW_REGISTER
lazy from gong.checker.values import Value, token, value_of
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.operation import READS, is_transaction

_Beginning = tuple[Hashable, ...]
"""What a key held at first: nothing, the value of a register, or the elements of a list."""


def is_preloaded(history: History, model: Model) -> bool:
    """Return whether reads found values that nobody wrote, and agree on how each key began.

    That excludes a beginning that `--initial` can express, because a check has already tried it.
    """
    traits = traits_of(model)
    if not (traits.is_register or traits.is_transactional):
        return False
    found = _of_registers(history) if traits.is_register else _of_transactions(history, model)
    beginnings = _agreed(found)
    if traits.is_register:
        return len(set(beginnings.values())) > 1
    is_seen = _first_reader(history, beginnings) is not None
    return is_seen and common_beginning(history, model) is None


def common_beginning(history: History, model: Model) -> tuple[Value, Operation] | None:
    """Return the `--initial` that all keys of transactions suggest, and the first that read it."""
    beginnings = _agreed(_of_transactions(history, model)) if model.name == RW_REGISTER else {}
    match [*set(beginnings.values())], _first_reader(history, beginnings):
        case [(first,)], Operation() as reader:
            value = value_of(first)
        case _:
            return None
    try:
        model.parse_initial(value)
        reject_unclear(history, value)
    except CheckerError:
        return None
    return value, reader


def _agreed(found: Iterator[tuple[Hashable, _Beginning]]) -> dict[Hashable, _Beginning]:
    """Return the beginning of each key, or nothing if two reads disagree."""
    beginnings: dict[Hashable, _Beginning] = {}
    for key, beginning in found:
        if beginnings.setdefault(key, beginning) != beginning:
            return {}
    return beginnings


def _first_reader(history: History, beginnings: dict[Hashable, _Beginning]) -> Operation | None:
    """Return a transaction that may have read a preloaded key before it was overwritten."""
    overwritten = defaultdict[Hashable, float](lambda: inf)
    for operation in sorted(history.operations, key=lambda each: each.call):
        if operation.outcome is not Outcome.OK or operation.return_ is None:
            continue
        for is_read, key, value in _steps(operation.output):
            if not is_read:
                overwritten[key] = min(overwritten[key], operation.return_)
            elif beginnings.get(key) and (
                isinstance(value, list) or operation.call <= overwritten[key]
            ):
                return operation
    return None


def _of_registers(history: History) -> Iterator[tuple[Hashable, _Beginning]]:
    """Yield what reads found that is not the work of an update, until one has completed on the key."""
    written = set()
    overwritten = defaultdict[Hashable, float](lambda: inf)
    for update in history.operations:
        if update.f == "append":
            return  # any string may be the work of appends
        if update.f not in READS and update.outcome is not Outcome.FAILED:
            key = token(update.key)
            written.add((key, token(update.value[1] if update.f == "cas" else update.value)))
            if update.return_ is not None and not update.is_mismatch:
                overwritten[key] = min(overwritten[key], update.return_)
    for read in history.operations:
        if read.f in READS and read.outcome is Outcome.OK:
            key, value = token(read.key), token(read.output)
            if read.call <= overwritten[key] and (key, value) not in written:
                yield key, () if read.output is None else (value,)


def _of_transactions(history: History, model: Model) -> Iterator[tuple[Hashable, _Beginning]]:
    has_lists = model.name != RW_REGISTER
    written = {
        (key, token(value))
        for operation in history.operations
        for is_read, key, value in _steps(operation.value)
        if not is_read
    }
    for operation in history.operations:
        for is_read, key, value in _steps(operation.output):
            if is_read and operation.outcome is Outcome.OK and (key, token(value)) not in written:
                is_list = has_lists and isinstance(value, list)
                items = value if is_list else [] if value is None else [value]
                pairs = ((key, token(item)) for item in items)
                unwritten = takewhile(lambda pair: pair not in written, pairs)
                yield key, tuple(item for _, item in unwritten)


def _steps(transaction: Value) -> Iterator[tuple[bool, Hashable, Value]]:
    """Yield the key and the value of each micro-operation, with True for a read."""
    for step in transaction if is_transaction(transaction) else ():
        match step:
            case [str(name), key, value]:
                yield name.removeprefix(":") == "r", token(key), value
            case _:
                pass
