"""The verifier's own reading of a history of transactions."""

from collections.abc import Hashable, Iterable, Iterator
from functools import cached_property
from typing import Any, NamedTuple

from gong.checker.isolation import Base, Level
from gong.checker.limits import watched
from gong.checker.values import show, token
from gong.history import Operation, Outcome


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


class Recorded:
    """The micro-operations of every transaction, and the writer of every value."""

    def __init__(self, operations: Iterable[Operation], *, has_lists: bool) -> None:
        """Read the operations.

        Raises:
            Unsound: an operation is not a transaction of this model, or a value is written twice.
        """
        self.has_lists = has_lists
        self.operations = {o.index: o for o in sorted(operations, key=lambda o: o.call)}
        """The operations by their index, in the order of their invocations."""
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

    def _accesses(self, operation: Operation) -> list[Access]:
        is_ok = operation.outcome is Outcome.OK
        listed = operation.output if is_ok and operation.output is not None else operation.value
        malformed = f"operation {operation.index} is not a transaction of this model"
        require(isinstance(listed, list | tuple), malformed)
        found = []
        for micro in listed:
            require(isinstance(micro, list | tuple) and len(micro) in (2, 3), malformed)
            name, key = str(micro[0]).removeprefix(":"), token(micro[1])
            value: Any = micro[2] if len(micro) == 3 else None
            if name not in ("r", "read"):
                require(name in (("append",) if self.has_lists else ("w", "write")), malformed)
                require(value is not None, malformed)
                found.append(Access(True, key, [token(value)]))
            elif is_ok:
                values = () if value is None else value if self.has_lists else (value,)
                require(isinstance(values, list | tuple), malformed)
                found.append(Access(False, key, list(map(token, values))))
        return found

    def outcome(self, index: int) -> Outcome:
        """Return the outcome of a transaction that the evidence cites."""
        if index not in self.operations:
            raise Unsound(f"there is no transaction {index}")
        return self.operations[index].outcome

    def require_committed(self, index: int, level: Level) -> None:
        """Raise `Unsound` unless the transaction committed in every execution at this level."""
        outcome = self.outcome(index)
        # Read uncommitted allows dirty reads, so there a read does not prove that the writer committed.
        may_be_proved = outcome is Outcome.UNKNOWN and level.base is not Base.READ_UNCOMMITTED
        require(
            outcome is Outcome.OK or (may_be_proved and index in self.observed),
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
    def observed(self) -> set[int | None]:
        """The transactions with a write that an ok transaction read."""
        return {self.writer.get((a.key, v)) for _, _, a in self.all_reads() for v in a.values}
