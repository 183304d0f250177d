"""Loads of transactions over several keys, and the test of whether such a run proves anything.

A transaction is one request, `txn`, whose value lists micro-operations in order of execution:

    [["append", 7, 4], ["r", 8, None]]      append 4 to the list at key 7, then read key 8
    [["r", 7, None], ["w", 7, 4]]           read the register at key 7, then write 4 to it

Keys and values are integers. No value is written to a key twice, and a transaction that fails is
never retried, so every value that is read identifies the transaction that wrote it.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final, Literal

from gong.checker.models.predicates import Predicate, predicate_of
from gong.harness.formatting.plurals import count_of
from gong.harness.timeline.access import Accesses
from gong.harness.workloads.keys import Keys
from gong.harness.workloads.load import TXN, Context, Load, NotYet, Request, Step, filled_in
from gong.harness.workloads.order import all_ok
from gong.harness.workloads.places import Places
from gong.history import Operation, Outcome

READS: Final = ("r", "rp")

STEPS_MAX: Final = 4
"""The maximum number of steps in a transaction. Half of all steps are reads."""
SAME_KEY_SHARE: Final = 0.3
"""The share of steps that deliberately reuse the key of the previous step. Lost updates and
intermediate reads need transactions that use one key twice, which independent draws rarely do."""
WRITES_PER_KEY: Final = 32
"""The number of writes after which a new key replaces a key. Each read of a list returns all its
elements, so the size of a history is quadratic in this number."""
KEYS_PER_READ_ALL: Final = 8
_RANGE_MAX: Final = 100

WRITERS_MIN: Final = 20
"""The number of transactions with a write that must commit in a conclusive run."""
WRITERS_SHARE_MIN: Final = 0.05
"""The share of the transactions with a write that must commit in a conclusive run."""
CONFLICTS_MIN: Final = 10
"""The number of committed transactions that must overlap a conflicting one in a conclusive run."""


@dataclass(frozen=True, slots=True)
class TransactionsLoad(Load):
    """An endless load of random transactions on a fixed number of live keys."""

    write: Literal["append", "w"]
    reads_before_writing: bool
    """Whether every write follows a read of its key in the same transaction."""
    keys: Keys
    writes: Places[int]
    """The number of writes so far at each key index, including those to retired keys."""
    steps_max: int = STEPS_MAX
    writes_per_key: int = WRITES_PER_KEY
    number: int = 0
    """Loads that differ in this number write different values."""
    skew_share: float = 0.0
    """The share of transactions that read a few keys and write one, as in write skew."""
    read_all_share: float = 0.0
    """The share of transactions that read all live keys, or many of them, and write nothing."""

    def next(self, context: Context) -> Step:
        """Return a transaction for any free client."""
        if not context.free:
            return NotYet()
        writes = self.writes
        steps: list[list[Any]] = []
        for place, is_read in self._accesses(context):
            written = writes[place] or 0
            retired, version = divmod(written, self.writes_per_key)
            key = place + retired * self.keys.count
            if is_read or (self.reads_before_writing and ["r", key, None] not in steps):
                steps.append(["r", key, None])
            if not is_read:
                steps.append([self.write, key, self.number * self.writes_per_key + version + 1])
                writes = writes.having(place, written + 1)
        request = filled_in(Request(TXN, None, steps), context)
        assert request is not None
        return request, replace(self, writes=writes)

    def _accesses(self, context: Context) -> Iterator[tuple[int, bool]]:
        """Yield the key index of each step, and whether the step is a read."""
        random, place = context.random, self.keys.draw(context)
        if self.read_all_share and random.random() < self.read_all_share:
            reads = min(self.keys.count, KEYS_PER_READ_ALL)
            yield from ((each, True) for each in random.sample(range(self.keys.count), reads))
            return
        if self.skew_share and random.random() < self.skew_share:
            reads = min(self.keys.count, random.randint(1, self.steps_max - 1))
            steps = [(each, True) for each in random.sample(range(self.keys.count), reads)]
            # An early read may lock a whole page, which hides a conflict that a later read misses.
            steps.insert(random.choice((0, 0, reads)), (place, False))
            yield from steps
            return
        for _ in range(random.randint(1, self.steps_max)):
            if random.random() >= SAME_KEY_SHARE:
                place = self.keys.draw(context)
            yield place, random.random() < 0.5


def read_all(keys: Iterable[Any]) -> Load:
    """Return a load that reads every key once, in read-only transactions."""
    reads = [["r", key, None] for key in keys]
    starts = range(0, len(reads), KEYS_PER_READ_ALL)
    return all_ok(*(Request(TXN, None, reads[at : at + KEYS_PER_READ_ALL]) for at in starts))


def too_little_contention(operations: Sequence[Operation]) -> str | None:
    """Return why the transactions among `operations` prove nothing, or None.

    A database satisfies every isolation level if it aborts all writes, or if its transactions
    happen to run one at a time. A history without transactions is not examined.
    """
    transactions = [operation for operation in operations if operation.f == TXN]
    if not transactions:
        return None
    accesses = Accesses()
    writers = [each for each in transactions if not accesses.is_read(TXN, each.value)]
    count = sum(each.outcome is Outcome.OK for each in writers)
    required = max(WRITERS_MIN, round(WRITERS_SHARE_MIN * len(writers)))
    if count < required:
        errors = Counter(str(each.error) for each in writers if each.error is not None)
        cause = f"; the most common error was: {errors.most_common(1)[0][0]}" if errors else ""
        return (
            f"too quiet: only {count} of {count_of(len(writers), 'transaction')} with a write "
            f"committed, but {required} are required{cause}"
        )
    committed = [each for each in transactions if each.outcome is Outcome.OK]
    if not any(f in READS and value for each in committed for f, _, value in each.output or ()):
        return "too quiet: no committed transaction read a value that had been written"
    count = _count_conflicts(committed)
    if count < CONFLICTS_MIN:
        return (
            f"too quiet: only {count_of(count, 'committed transaction')} overlapped a conflicting "
            f"one, but {CONFLICTS_MIN} are required; use more clients, a higher rate, a longer run "
            "or fewer keys"
        )
    return None


def _count_conflicts(committed: Sequence[Operation]) -> int:
    """Count the transactions that began while a conflicting transaction was in flight.

    Two transactions conflict if they use the same key and at least one of them writes it. A
    predicate read uses the keys of its range. One without a short range uses all keys.
    """
    used_until: dict[Any, int] = {}
    written_until: dict[Any, int] = {}
    count = 0
    for each in sorted(committed, key=lambda operation: operation.call):
        assert each.return_ is not None
        uses = list(_uses(each.value))
        if any(
            (used_until if is_write else written_until).get(key, -1) > each.call
            for is_write, key in uses
        ):
            count += 1
        for is_write, key in uses:
            if key is not None or not is_write:  # two writes of different keys do not conflict
                used_until[key] = max(used_until.get(key, -1), each.return_)
            if is_write:
                written_until[key] = max(written_until.get(key, -1), each.return_)
    return count


def _uses(steps: Sequence[Sequence[Any]]) -> Iterator[tuple[bool, Any]]:
    """Yield whether a step writes, with each key that it uses. None stands for the whole table."""
    for f, key, _ in steps:
        if f != "rp":
            yield from [(False, key)] if f == "r" else [(True, key), (True, None)]
            continue
        match predicate_of(key):
            case Predicate([("range", int(low), int(high)), *_]) if high - low <= _RANGE_MAX:
                yield from ((False, one) for one in range(low, high))
            case _:
                yield False, None
