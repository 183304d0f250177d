"""Identify EPaxos instances, which hold commands but are not totally ordered as slots are.

Each replica has a row of instances, which it numbers from 1. An instance is encoded as one integer,
so that it can serve as `Chosen.name`. Instances compare by number first, and then by row.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from gong.node.types import OPEN_SESSION, ClientId, Command, RequestNumber

ROWS_MAX: Final = 64
"""Larger than the number of members of any shard."""

NOBODY: Final = ClientId(0)
"""The client id for checkpoints. No session has this id."""

CHECKPOINT: Final = Command(NOBODY, RequestNumber(1), OPEN_SESSION, b"")
"""Conflicts with everything."""

Touched = dict[str | int, bool]
"""Maps keys and sessions to whether they are modified. Where allowed, None means everything."""


def instance_at(row: int, number: int) -> int:
    """The instance with `number` in `row`."""
    return number * ROWS_MAX + row


def row_of(instance: int) -> int:
    """Return the row of an instance, which is the position of its replica among the members."""
    return instance % ROWS_MAX


def number_of(instance: int) -> int:
    """Its number in its row."""
    return instance // ROWS_MAX


def text_of(instance: int) -> str:
    """Format an instance for display: `2.17` is number 17 of row 2."""
    return f"{row_of(instance)}.{number_of(instance)}"


class InstanceSet:
    """A set of instances, stored as a prefix of each row plus a few instances beyond it."""

    __slots__ = ("beyond", "upto")

    def __init__(self, upto: Iterable[int] = (), beyond: Iterable[int] = ()) -> None:
        self.upto = list(upto)
        """The length of the prefix of each row. A missing row is empty."""
        self.beyond = dict.fromkeys(beyond)

    def __contains__(self, instance: int) -> bool:
        """Return whether `instance` is in the set."""
        row = instance % ROWS_MAX
        if row < len(self.upto) and instance // ROWS_MAX <= self.upto[row]:
            return True
        return instance in self.beyond

    def add(self, instance: int) -> None:
        """Add an instance."""
        row, number = instance % ROWS_MAX, instance // ROWS_MAX
        while row >= len(self.upto):
            self.upto.append(0)
        if number != self.upto[row] + 1:
            if number > self.upto[row]:
                self.beyond[instance] = None
            return
        while True:
            self.upto[row] = number
            number += 1
            after = instance_at(row, number)
            if after not in self.beyond:
                return
            del self.beyond[after]

    def prefix(self, row: int) -> int:
        """The number up to which all instances of `row` are in the set."""
        return self.upto[row] if row < len(self.upto) else 0

    def copy(self) -> InstanceSet:
        """Return an independent copy."""
        return InstanceSet(self.upto, self.beyond)

    def highest(self) -> tuple[int, ...]:
        """Return the highest number in each row."""
        found = list(self.upto)
        for instance in self.beyond:
            row = row_of(instance)
            found[row] = max(found[row], number_of(instance))
        return tuple(found)

    def missing(self, numbers: Iterable[int]) -> Iterator[int]:
        """Lazily yield the missing instances, up to the given number in each row."""
        for row, upto in enumerate(numbers):
            first = self.upto[row] + 1 if row < len(self.upto) else 1
            for number in range(first, upto + 1):
                instance = instance_at(row, number)
                if instance not in self:
                    yield instance

    def covers(self, numbers: Iterable[int]) -> bool:
        """Return whether the set contains all instances up to the given number in each row."""
        return all(
            number <= (self.upto[row] if row < len(self.upto) else 0)
            for row, number in enumerate(numbers)
        )
