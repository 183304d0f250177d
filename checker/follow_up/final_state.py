"""Find the acknowledged writes that the final reads of a history miss.

A guarantee without real time, such as snapshot isolation or sequential consistency, allows every read
to be stale. A store that loses all its data therefore satisfies it. A check is undecided about such
writes. A run first gives the replicas time to catch up, and then fails.

A write counts as missing only if no order of the writes explains its absence: it appended an element
that the key lacks, the key is empty although nothing deleted it, or the key holds a value that the
writing process had already read or written. Of two blind writes by different processes, either may win.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Literal, NamedTuple

lazy from gong.checker.explain.wording.timeline import where
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.values import show, token
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.operation import is_transaction

_MODELS: Final = frozenset(
    {"txn-list-append", "txn-rw-register", "register", "cas-register", "kv", "append-list"}
)
_IN_REAL_TIME: Final = frozenset({"linearizable", "mdl", "strict-serializable"})
_OPERATIONS_MAX: Final = 200_000
"""A check examines so many operations before the last reads. More would take longer than the check."""

_LAG_NS: Final = 10**9
_LAG_IN_REQUESTS: Final = 100
"""Guesses at the usual lag of a replica. The second is for times without a unit."""

_Kind = Literal["read", "write", "append"]
_KINDS: Final[dict[str, _Kind]] = {
    **dict.fromkeys(("r", "read", "get"), "read"),
    **dict.fromkeys(("w", "write", "put", "insert", "delete"), "write"),
    "append": "append",
}


class _Access(NamedTuple):
    kind: _Kind
    key: Any
    value: Any
    operation: Operation


class MissingWrite(NamedTuple):
    """An acknowledged write, and a final read of its key that misses it."""

    write: _Access
    read: _Access
    is_gone: bool
    """Whether the final reads of all nodes miss it."""


@dataclass(slots=True)
class _Key:
    finals: dict[str | None, _Access] = field(default_factory=dict)
    """The last read at each node."""
    accesses: list[_Access] = field(default_factory=list)


def may_hide_losses(model: Model, guarantees: Sequence[str]) -> bool:
    """Return whether a history can have these guarantees although `missing_writes` finds some."""
    return is_built_in(model) and model.name in _MODELS and not is_in_real_time(guarantees)


def is_in_real_time(guarantees: Sequence[str]) -> bool:
    """Return whether one of these guarantees forbids stale reads."""
    return not _IN_REAL_TIME.isdisjoint(guarantees)


def missing_writes(
    operations: Sequence[Operation], finals: Sequence[Operation]
) -> list[MissingWrite]:
    """Return the writes that these final reads miss. The writes that no node has come first."""
    keys: dict[Hashable, _Key] = {}
    for read in (each for final in finals for each in _accesses(final) if each.kind == "read"):
        keys.setdefault(token(read.key), _Key()).finals[read.operation.node] = read
    for operation in operations if keys else ():
        for access in _accesses(operation):
            if key := keys.get(token(access.key)):
                key.accesses.append(access)
    found = []
    for key in keys.values():
        missed_by: dict[int, list[_Access]] = {}
        for read in key.finals.values():
            for position in _missed(key.accesses, read):
                missed_by.setdefault(position, []).append(read)
        found += [
            MissingWrite(key.accesses[position], reads[0], is_gone=len(reads) == len(key.finals))
            for position, reads in missed_by.items()
        ]
    return sorted(found, key=lambda each: (not each.is_gone, each.write.operation.index))


def describe(missing: Sequence[MissingWrite]) -> str:
    """Count the writes that are like the first, and give that one as an example."""
    write, read, is_gone = missing[0]
    count = sum(each.is_gone == is_gone for each in missing)
    writes = "1 acknowledged write" if count == 1 else f"{count:,} acknowledged writes"
    what = f"the {'append' if write.kind == 'append' else 'write'} of {show(write.value)}"
    if write.value is None:
        what = "the delete"
    on_key = "" if write.key is None else f" on key {show(write.key)}"
    return (
        f"the final reads{'' if is_gone else ' of some nodes'} miss {writes}, such as {what}"
        f"{on_key} ({where(write.operation, shows_session=False)}); a final read returned "
        f"{show(read.value)} ({where(read.operation, shows_session=False)})"
    )


def missing_at_end(history: History, model: Model, guarantee: str) -> list[MissingWrite]:
    """Return the acknowledged writes that the reads at the end of a valid history miss, long afterwards."""
    operations = history.operations
    if not may_hide_losses(model, guarantee.split(",")) or not history.has_invocations:
        return []
    first = len(operations)
    while first and all(each.kind == "read" for each in _accesses(operations[first - 1])):
        first -= 1
    finals = [operations[index] for index in range(first, len(operations))]
    if not finals:
        return []
    missing = missing_writes(operations[max(0, first - _OPERATIONS_MAX) :], finals)
    return [each for each in missing if not _may_lag(each, history)]


def _may_lag(missing: MissingWrite, history: History) -> bool:
    """Under a weak guarantee, the last read of a correct system often misses the latest writes."""
    write, read = missing.write.operation, missing.read.operation
    acknowledged = write.return_time or write.call_time
    if history.has_times and not history.unitless_time:
        return read.call_time - acknowledged < _LAG_NS
    longest = max(acknowledged - write.call_time, (read.return_time or 0) - read.call_time)
    return read.call_time - acknowledged < _LAG_IN_REQUESTS * longest


def _accesses(operation: Operation) -> Iterator[_Access]:
    """Yield the writes that an operation may have made, and the reads whose results are known."""
    is_ok, f, value = operation.outcome is Outcome.OK, operation.f.lower(), operation.value
    steps: list[Sequence[Any]]
    if operation.outcome is Outcome.FAILED or operation.is_mismatch:
        steps = []
    elif f == "cas":
        steps = [("read", operation.key, value[0]), ("write", operation.key, value[1])]
    elif f in _KINDS:
        steps = [(f, operation.key, operation.output if _KINDS[f] == "read" else value)]
    else:
        listed = operation.output if is_ok and is_transaction(operation.output) else value
        steps = listed if is_transaction(listed) else []
    for spelled, key, *values in steps:
        name = str(spelled).removeprefix(":")
        if (kind := _KINDS.get(name)) and (is_ok or kind != "read"):
            yield _Access(kind, key, values[0] if values and name != "delete" else None, operation)


def _missed(accesses: Sequence[_Access], read: _Access) -> Iterator[int]:
    """Yield the positions of the acknowledged writes that a read of their key certainly misses."""
    found = token(read.value)
    overwrites = [token(each.value) for each in accesses if each.kind == "write"]
    has_appends = any(each.kind == "append" for each in accesses)
    is_untouched = read.value is None and None not in overwrites
    has_one_source = read.value is not None and overwrites.count(found) == 1 and not has_appends
    elements = {*map(token, read.value)} if isinstance(read.value, list | tuple) else set()
    knowing: set[int | str] = set()
    for position, (kind, _, value, operation) in enumerate(accesses):
        if kind == "read" or token(value) == found:
            if token(value) == found:
                knowing.add(operation.process)
        elif operation.return_ is None or operation.return_ > read.operation.call:
            continue
        elif is_untouched or (has_one_source and operation.process in knowing):
            yield position
        elif not overwrites:
            is_text = isinstance(read.value, str) and isinstance(value, str)
            if not (value in read.value if is_text else token(value) in elements):
                yield position
