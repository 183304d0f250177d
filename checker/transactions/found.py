"""What an analysis finds, and the interface that `survey` uses to ask for it."""

from collections.abc import Hashable, Iterator, Sequence
from enum import IntEnum
from typing import Final, NamedTuple, Protocol

lazy from gong.checker.limits import current_meter
lazy from gong.checker.models.isolation import CycleClass, KeyRule, Level
lazy from gong.checker.transactions.graph import Edge
lazy from gong.checker.transactions.parsing import Transaction
lazy from gong.checker.values import show
lazy from gong.history import Operation
lazy from gong.plurals import count_of

STEPS: Final = 300_000
STEPS_PER_TRANSACTION: Final = 40
UNLIMITED: Final = 2**50

EXAMPLES_MAX: Final = 8
"""The number of examples of each anomaly. The rest are only counted."""


class ReadAnomaly(NamedTuple):
    """An anomaly that one or two reads show."""

    reads: tuple[tuple[int, int], ...]
    """Each read as a transaction and the position of the micro-operation."""
    element: int = -1
    """The position of the offending value in the result of the first read, if there is one."""
    writers: tuple[int, ...] = ()
    """The other transactions that the explanation mentions."""


class BadRow(NamedTuple):
    """An anomaly in how one or two predicate reads of a transaction treat one key."""

    reader: int
    steps: tuple[int, ...]
    key: Hashable
    writers: tuple[int, ...] = ()
    """The other transactions that the explanation mentions."""


Assumption = tuple[Hashable, int, int]
"""A key, and two transactions in the order in which they are assumed to have written it.

One of the two may only have read the key. It comes second if it saw the write, or a later one.
"""


class Miss(NamedTuple):
    """A read that lacks a row, which rules out an order. See the verifier's `MissingRow`."""

    reader: int
    step: int
    key: Hashable
    writer: int
    before: tuple[int, ...]
    is_scan: bool


class AssumedOrder(NamedTuple):
    """An order of two writes that follows from a `KeyRule`. See the verifier's `Premise`."""

    order: Assumption
    rule: KeyRule
    first: int
    second: int


class Proof(NamedTuple):
    """Cycles of which one exists, whatever the order of the writes. See the verifier's `Cycles`."""

    cycles: list[list[Edge]]
    """The first one is the cycle to show."""
    lemmas: Sequence[Sequence[Assumption]] = ()
    given: Sequence[AssumedOrder] = ()
    misses: Sequence[Miss] = ()


class Occurrences(NamedTuple):
    """All occurrences of one anomaly."""

    name: str
    total: int
    examples: Sequence[ReadAnomaly | BadRow | Proof]


class Scheduled(NamedTuple):
    """A schedule that has been replayed; see the verifier's `Schedule`."""

    order: Sequence[int]


class Unresolved(NamedTuple):
    """Neither a schedule nor an anomaly was found."""

    unknown: str
    """What is unknown, as a clause."""


def contradiction(key: Hashable) -> Unresolved:
    """Return the result at read uncommitted for a list with reads that contradict each other."""
    return Unresolved(
        f"the reads of the key {show(key)} contradict each other, which this level allows, so the "
        "order of its appends is unknown"
    )


def unordered(writes: int, keys: int) -> Unresolved:
    """Return the result of a search that used up its steps."""
    return Unresolved(
        f"the order of {count_of(writes, 'write')} to {count_of(keys, 'key')} is unknown"
    )


class Effort(IntEnum):
    """How long a search may take, as a factor of its steps for each transaction."""

    EXTRA = 1
    """For a level that only adds to the report."""
    GUIDE = 10
    """For a first attempt at a requested level, or at one that implies it."""
    FULL = 500
    """For a requested level. If there is a time limit, the search gets all of the time instead."""

    def steps(self, transactions: int) -> int:
        """Return the budget of the search in Python."""
        if self is not Effort.FULL:
            return STEPS + self * STEPS_PER_TRANSACTION * transactions
        is_timed = current_meter().deadline is not None
        return UNLIMITED if is_timed else self // Effort.GUIDE * Effort.GUIDE.steps(transactions)


class Analysis(Protocol):
    """The inference on one history."""

    @property
    def operations(self) -> Sequence[Operation]:
        """The transactions, by the numbers that the results use."""

    @property
    def counts(self) -> tuple[int, int, int]:
        """The numbers of ok transactions, of committed transactions, and of keys."""

    def transaction(self, number: int) -> Transaction:
        """Return a transaction, in which a read of nil names the delete that it saw."""

    def anomalies(self, mildest: CycleClass) -> Iterator[Occurrences]:
        """Yield the anomalies that need no guess about the order of writes, up to a class of cycle."""

    def write_cycles(self) -> Iterator[Occurrences]:
        """Yield the cycles among the writes of ok transactions, which refute even read uncommitted."""

    def attempt(self, level: Level, effort: Effort) -> Scheduled | Occurrences | Unresolved:
        """Look for a schedule, given that the level allows all that the other methods yield."""
