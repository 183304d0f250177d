"""The verifier's own reading of a history of transactions."""

from collections.abc import Hashable, Iterable, Iterator
from functools import cached_property
from itertools import starmap
from typing import Any, Final, NamedTuple

from gong.checker.models.predicates import (
    Deleted,
    Predicate,
    Row,
    RowReader,
    initial_rows,
    predicate_of,
    shared,
)
lazy from gong.checker.limits import watched
lazy from gong.checker.models.isolation import BaseLevel, Level
lazy from gong.checker.values import show, token
lazy from gong.history import Operation, Outcome

UNSURE: Final = Deleted(-1, -1)
"""What a read of nil returned, if more than one version explains it."""


_INTEGERS: Final = frozenset({int})
"""The usual elements of a list, which are their own tokens."""


class Unsound(Exception):
    """The evidence does not prove its claim. The message says why."""


def require(is_true: object, complaint: str) -> None:
    """Raise `Unsound` with the complaint unless the condition holds."""
    if not is_true:
        raise Unsound(complaint)


class Access(NamedTuple):
    """A micro-operation."""

    is_write: bool
    key: Hashable
    values: list[Hashable]
    """The value written, or everything that was read. A register returns at most one value."""


class PredicateRead(NamedTuple):
    """A predicate read of an ok transaction. Each of its rows is also an `Access`."""

    predicate: Predicate
    rows: list[Row]
    start: int
    """The number of accesses that precede it."""


class RecordedTransactions:
    """The micro-operations of every transaction, and the writer of every value."""

    def __init__(
        self, operations: Iterable[Operation], *, has_lists: bool, initial: Hashable = None
    ) -> None:
        """Read the operations. `initial` is the value at which every register starts.

        Raises:
            Unsound: an operation is not a transaction of this model, or a value is written twice.
        """
        self.has_lists = has_lists
        self.operations = {o.index: o for o in sorted(operations, key=lambda o: o.call)}
        """The operations by their index, in the order of their invocations."""
        self.scans: dict[int, dict[int, PredicateRead]] = {}
        """The predicate reads of each transaction that has some, by their position."""
        self._steps: dict[int, list[int]] = {}
        self._rows = RowReader(list(self.operations.values()))
        self._read_of = shared(lambda key, value: Access(False, key, [value]))
        self.accesses = {i: self._accesses(o) for i, o in watched(self.operations.items())}
        """Only ok transactions have reads here."""
        self.writer: dict[tuple[Hashable, Hashable], int] = {}
        self.writes: dict[int, dict[Hashable, list[Hashable]]] = {}
        """The values that each transaction wrote to each key, in order."""
        for index, accesses in watched(self.accesses.items()):
            writes = self.writes[index] = {}
            for is_write, key, values in accesses:
                if is_write:
                    if (key, values[0]) in self.writer:
                        raise Unsound(f"{show(values[0])} is written twice to the key {show(key)}")
                    self.writer[key, values[0]] = index
                    writes.setdefault(key, []).extend(values)
        self.init = self._init()
        """The `init`, if it is ok and completed before any other transaction started."""
        self.deletes: dict[Hashable, list[Deleted]] = {}
        for key, value in self.writer:
            if isinstance(value, Deleted):
                self.deletes.setdefault(key, []).append(value)
        self.has_absences = bool(self.scans or self.deletes) or self.init is not None
        for index, position, (_, key, values) in self.all_reads() if self.deletes else ():
            if not values and key in self.deletes:
                values.extend(self._version_of_nil(index, position, key))
        if initial is not None:
            self._start_at(initial)

    def _start_at(self, initial: Hashable) -> None:
        """Make the reads of this value reads of the first version, and nil a value without a writer."""
        require(
            not (self.has_lists or self.has_absences),
            "an initial value applies only to registers without an init, deletes or predicates",
        )
        require(
            all(value != initial for _, value in self.writer),
            f"the initial value {show(initial)} is written again",
        )
        for _, _, read in self.all_reads():
            if not read.values:
                read.values.append(None)
            elif read.values == [initial]:
                read.values.clear()

    def _init(self) -> int | None:
        operations = iter(self.operations.values())
        first, second = next(operations, None), next(operations, None)
        if first is None or initial_rows(first) is None or first.outcome is not Outcome.OK:
            return None
        is_alone = second is None or self.precedes(first.index, second.index, in_process=False)
        return first.index if is_alone else None

    def _version_of_nil(self, index: int, position: int, key: Hashable) -> list[Hashable]:
        """Return the delete that a read of nil saw, `UNSURE`, or nothing for the initial version."""
        own = [value for value in self.own_writes(index, position) if isinstance(value, Deleted)]
        if own:
            return [own[-1]]
        deletes = self.deletes[key]
        clean = (d for d in deletes if d.operation != index and self.is_version(key, d))
        first, second = next(clean, None), next(clean, None)
        if not self.is_initialized(key):
            return [] if first is None else [UNSURE]
        return [first or deletes[0]] if second is None else [UNSURE]

    def is_initialized(self, key: Hashable) -> bool:
        """Whether the `init` wrote the key."""
        return self.init is not None and key in self.writes[self.init]

    def is_version(self, key: Hashable, value: Hashable) -> bool:
        """Whether a written value is the last write to the key of a transaction that did not fail."""
        writer = self.writer[key, value]
        return self.writes[writer][key][-1] == value and self.outcome(writer) is not Outcome.FAILED

    def step(self, index: int, position: int) -> int:
        """Return the recorded position of an access. The rows of one read share it."""
        return self._steps[index][position] if index in self._steps else position

    def _accesses(self, operation: Operation) -> list[Access]:
        is_ok = operation.outcome is Outcome.OK
        listed = operation.output if is_ok and operation.output is not None else operation.value
        malformed = f"operation {operation.index} is not a transaction of this model"
        if not self.has_lists and initial_rows(operation) is not None:
            rows = self._rows.rows(initial_rows(operation))
            require(rows is not None, malformed)
            return [Access(True, key, [value]) for key, value in rows or ()]
        require(isinstance(listed, list | tuple), malformed)
        found: list[Access] = []
        steps: list[int] = []
        for position, micro in enumerate(listed):
            require(isinstance(micro, list | tuple) and len(micro) in (2, 3), malformed)
            name, key = str(micro[0]).removeprefix(":"), token(micro[1])
            value: Any = micro[2] if len(micro) == 3 else None
            if name == "rp" and not self.has_lists:
                if is_ok:
                    predicate, rows = predicate_of(micro[1]), self._rows.rows(value)
                    if predicate is None or rows is None:
                        raise Unsound(malformed)
                    scan = PredicateRead(predicate, rows, len(found))
                    self.scans.setdefault(operation.index, {})[position] = scan
                    self._steps[operation.index] = steps
                    found += starmap(self._read_of, rows)
            elif name == "delete" and not self.has_lists:
                found.append(Access(True, key, [Deleted(operation.index, position)]))
            elif name not in ("r", "read"):
                names = ("append",) if self.has_lists else ("w", "write", "insert")
                require(name in names, malformed)
                require(value is not None, malformed)
                found.append(Access(True, key, [token(value)]))
            elif is_ok:
                values = () if value is None else value if self.has_lists else (value,)
                require(isinstance(values, list | tuple), malformed)
                are_own = _INTEGERS.issuperset(map(type, values))
                found.append(Access(False, key, list(values if are_own else map(token, values))))
            steps += [position] * (len(found) - len(steps))
        return found

    def outcome(self, index: int) -> Outcome:
        """Return the outcome of a transaction that the evidence cites."""
        if index not in self.operations:
            raise Unsound(f"there is no transaction {index}")
        return self.operations[index].outcome

    def require_committed(self, index: int, level: Level) -> None:
        """Raise `Unsound` unless the transaction committed in every execution at this level.

        If rows can be absent, any unknown outcome counts: an execution in which the transaction
        aborted satisfies the same levels if the transaction commits after all the others instead.
        """
        outcome = self.outcome(index)
        # Read uncommitted allows dirty reads, so there a read does not prove that the writer committed.
        may_be_proved = outcome is Outcome.UNKNOWN and level.base is not BaseLevel.READ_UNCOMMITTED
        require(
            outcome is Outcome.OK
            or (may_be_proved and (self.has_absences or index in self.observed)),
            f"transaction {index} is not known to have committed",
        )

    def precedes(self, first: int, second: int, *, in_process: bool) -> bool:
        """Whether `first` is ok and precedes `second`, either in one process or in real time."""
        source, target = self.operations[first], self.operations[second]
        if source.outcome is not Outcome.OK or source.return_ is None:
            return False
        if in_process:
            return source.process == target.process and source.call < target.call
        return source.return_ < target.call

    def reads(self, index: int, key: Hashable) -> Iterator[list[Hashable]]:
        """Yield the results of a transaction's reads of a key."""
        return (a.values for a in self.accesses[index] if not a.is_write and a.key == key)

    def own_writes(self, index: int, position: int) -> list[Hashable]:
        """Return what a transaction wrote, before this position, to the key that it accesses there."""
        accesses = self.accesses[index]
        key = accesses[position].key
        return [a.values[0] for a in accesses[:position] if a.is_write and a.key == key]

    def all_reads(self) -> Iterator[tuple[int, int, Access]]:
        """Yield every read, after its transaction and its position."""
        for index, accesses in watched(self.accesses.items()):
            yield from ((index, at, a) for at, a in enumerate(accesses) if not a.is_write)

    @cached_property
    def values_of(self) -> dict[Hashable, list[Hashable]]:
        """All that any transaction tried to write to each key."""
        found: dict[Hashable, list[Hashable]] = {}
        for key, value in watched(self.writer):
            found.setdefault(key, []).append(value)
        return found

    @cached_property
    def observed(self) -> set[int | None]:
        """The transactions with a write that an ok transaction read."""
        return {self.writer.get((a.key, v)) for _, _, a in self.all_reads() for v in a.values}
