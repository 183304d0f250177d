"""Recognize a history whose keys were filled before it began, which `--initial` cannot express."""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from itertools import takewhile
from math import inf

from gong.checker.model import Model
from gong.checker.models.built_in import traits_of
from gong.checker.values import Value, token
from gong.history import History, Outcome
from gong.history.operation import READS, is_transaction

_Beginning = tuple[Hashable, ...]
"""What a key held at first: nothing, the value of a register, or the elements of a list."""


def is_preloaded(history: History, model: Model) -> bool:
    """Return whether reads found values that nobody wrote, and agree on how each key began."""
    traits = traits_of(model)
    if not (traits.is_register or traits.is_transactional):
        return False
    found = _of_registers(history) if traits.is_register else _of_transactions(history)
    beginnings: dict[Hashable, _Beginning] = {}
    for key, beginning in found:
        if beginnings.setdefault(key, beginning) != beginning:
            return False
    distinct = set(beginnings.values())
    # If all registers begin alike, `--initial` says so, and a check has already tried that value.
    if traits.is_register:
        return len(distinct) > 1
    return any(distinct) and _is_seen_in_time(history, beginnings)


def _is_seen_in_time(history: History, beginnings: dict[Hashable, _Beginning]) -> bool:
    """Return whether a transaction may have read a preloaded key before it was overwritten."""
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
                return True
    return False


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


def _of_transactions(history: History) -> Iterator[tuple[Hashable, _Beginning]]:
    written = {
        (key, token(value))
        for operation in history.operations
        for is_read, key, value in _steps(operation.value)
        if not is_read
    }
    for operation in history.operations:
        for is_read, key, value in _steps(operation.output):
            if is_read and operation.outcome is Outcome.OK and (key, token(value)) not in written:
                items = value if isinstance(value, list) else [] if value is None else [value]
                pairs = ((key, token(item)) for item in items)
                yield key, tuple(takewhile(lambda pair: pair not in written, pairs))


def _steps(transaction: Value) -> Iterator[tuple[bool, Hashable, Value]]:
    """Yield the key and the value of each micro-operation, with True for a read."""
    for step in transaction if is_transaction(transaction) else ():
        match step:
            case [str(name), key, value]:
                yield name.removeprefix(":") == "r", token(key), value
            case _:
                pass
