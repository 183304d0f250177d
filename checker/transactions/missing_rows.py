"""Execute an order of transactions up to the first read that lacks a row, for the search.

The execution keeps the present rows in an indexed table, so a predicate read costs time only for the
rows that it should return. After a repair, it rewinds only as far as the repair reaches.
"""

from collections.abc import Hashable, Iterator, Sequence
from math import inf

lazy from gong.checker.limits import check_limits
lazy from gong.checker.models.isolation import BaseLevel, Level
lazy from gong.checker.models.predicates import Deleted, Row
lazy from gong.checker.transactions.absences import is_version, table_of
lazy from gong.checker.transactions.found import Assumption, Miss
lazy from gong.checker.transactions.graph import RW, WR, Edge
lazy from gong.checker.transactions.learning import Nogood
lazy from gong.checker.transactions.parsing import UNSURE, Scan, Transactions
lazy from gong.history import Outcome


class MissingRows:
    """The execution at one level. Repeatable read leaves predicates unprotected."""

    def __init__(self, history: Transactions, level: Level) -> None:
        self._history, self._table = history, table_of(history)
        self._is_split = level.base is BaseLevel.SNAPSHOT_ISOLATION
        self._has_predicates = level.forbids("G-single")
        self._replaced: list[Sequence[tuple[Hashable, Hashable]]] = []
        """For each vertex that was executed, the versions that it replaced."""

    def edge_of(self, assumption: Assumption) -> Edge | None:
        """Return the edge between a reader and a writer, or None if both wrote the key."""
        key, earlier, later = assumption
        if key not in self._history.all[earlier].writes:
            return Edge(earlier, later, RW, key, assumes=earlier)
        if key not in self._history.all[later].writes:
            return Edge(earlier, later, WR, key, assumes=earlier)
        return None

    def rewind(self, length: int) -> None:
        """Undo all but the first `length` vertices."""
        while len(self._replaced) > length:
            for key, value in self._replaced.pop():
                self._table.put(key, value)

    def first(self, order: Sequence[int], position: Sequence[int]) -> Nogood | None:
        """Continue the execution. Return why a read fails, or None at the end of the order."""
        transactions, table = self._history.all, self._table
        for at in range(len(self._replaced), len(order)):
            if at % 256 == 0:
                check_limits()
            number, is_commit = divmod(order[at], 1 + self._is_split)
            writes: dict[Hashable, list[Hashable]] = {}
            if number < len(transactions):
                transaction = transactions[number]
                for step, row, scan in () if is_commit else self._misses(number):
                    return self._nogood(number, step, row, scan, position)
                has_failed = transaction.operation.outcome is Outcome.FAILED
                if is_commit == self._is_split and not has_failed:
                    writes = transaction.writes
            self._replaced.append([(k, table.put(k, v[-1])) for k, v in writes.items()] or ())
        return None

    def _misses(self, reader: int) -> Iterator[tuple[int, Row, Scan | None]]:
        """Yield each read that lacks a present row: its step, the row, and its predicate if any."""
        transaction = self._history.all[reader]
        for position, (_, key, values) in enumerate(transaction.micros):
            if UNSURE in values:
                value = self._table.get(key)
                if value is not None and type(value) is not Deleted:
                    yield transaction.step(position), (key, value), None
        for scan in transaction.scans if self._has_predicates else ():
            explained = transaction.written_before(scan.start) | dict(scan.rows)
            for key, value in self._table.select(scan.predicate):
                if key not in explained:
                    yield scan.step, (key, value), scan

    def _nogood(
        self, reader: int, step: int, row: Row, scan: Scan | None, position: Sequence[int]
    ) -> Nogood:
        """Return the orders that make the row present, with the one that is easiest to reverse first."""
        history, is_split, (key, value) = self._history, self._is_split, row
        writer = history.writers[key][value]

        def place(number: int) -> int:
            return position[(number << is_split) + (is_split and number != reader)]

        def difficulty(order: Assumption) -> tuple[float, int]:
            _, earlier, later = order
            first, second = history.all[earlier], history.all[later]
            end = first.operation.return_ if first.is_ok else None
            gap = second.operation.call - (inf if end is None else end)
            return max(gap, 0), place(later) - place(earlier)

        removers = [
            other
            for version, other in history.writers[key].items()
            if (type(version) is Deleted or (scan and not scan.predicate.matches(key, version)))
            and other != reader
            and is_version(history, key, version)
        ]
        before = tuple(other for other in removers if place(other) < place(writer))
        orders = [(key, writer, reader), *((key, other, writer) for other in before)]
        orders += ((key, reader, other) for other in removers if place(other) > place(writer))
        miss = Miss(reader, step, key, writer, before, is_scan=scan is not None)
        return Nogood(sorted(orders, key=difficulty), miss=miss)
