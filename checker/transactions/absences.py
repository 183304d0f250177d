"""Infer which version of a key a read saw, if it returned no row for that key.

Such a read saw the initial version, a delete, or a value that its predicate does not match. If only
one version qualifies, the read has the usual edges. Otherwise `missing_rows` leaves the choice to the
search. A key that the `init` wrote is never in its initial version, unless nothing else explains a read.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

lazy from gong.checker.limits import watched
lazy from gong.checker.models.predicates import Deleted, RowTable
lazy from gong.checker.transactions.found import BadRow
lazy from gong.checker.transactions.graph import RW, WR, Edge
lazy from gong.checker.transactions.parsing import UNSURE, MicroOperation, Scan, Transactions
lazy from gong.checker.transactions.reads import Observations
lazy from gong.history import Outcome

CREDIT: Final = 20_000
CREDIT_PER_ROW: Final = 4
_ROWS_MIN: Final = 8
"""For a predicate read, the inference examines `CREDIT_PER_ROW` versions for each row that it returned,
and for `_ROWS_MIN` more. The reads that could match more versions share `CREDIT`. Once that is used up,
they get no edges and are left to the search."""

_COMPARED_MAX: Final = 8
"""The number of earlier predicate reads of its transaction with which a read is compared."""


def is_version(history: Transactions, key: Hashable, value: Hashable) -> bool:
    """Whether a written value is the last write to the key of a transaction that did not fail."""
    writer = history.all[history.writers[key][value]]
    return writer.writes[key][-1] == value and writer.operation.outcome is not Outcome.FAILED


def table_of(history: Transactions) -> RowTable:
    """Return an empty table that can hold every version."""
    return RowTable(
        (key, values[-1])
        for transaction in watched(history.all)
        if transaction.operation.outcome is not Outcome.FAILED
        for key, values in transaction.writes.items()
    )


class Absences:
    """The edges and the anomalies that absent rows show."""

    def __init__(self, history: Transactions) -> None:
        """Examine the predicate reads, and make each read of nil return the delete that it saw."""
        self._history, self._table, self._credit = history, table_of(history), CREDIT
        self._initial = history.all[0].writes if history.has_init else {}
        self._deletes: dict[Hashable, Sequence[Hashable]] = {}
        for key, writers in watched(history.writers.items()):
            if deletes := [value for value in writers if type(value) is Deleted]:
                self._deletes[key] = deletes
        self._anomalies: list[tuple[str, BadRow]] = []
        self.edges: list[Edge] = []
        self.are_open = False
        """Whether there is a predicate read, or a read of nil that several versions explain."""
        for reader, transaction in enumerate(watched(history.all)):
            if transaction.is_ok:
                self._examine_transaction(reader)
        del self._table, self._deletes  # the later steps of the check reuse their memory

    def report_to(self, observations: Observations) -> None:
        """Add the anomalies, and the transactions that an absent row proves to have committed."""
        for name, example in self._anomalies:
            observations.add(name, example)
        for edge in self.edges:
            observations.committed[edge.source] = True

    def _note(
        self, name: str, reader: int, scans: Sequence[Scan], key: Hashable, *writers: int
    ) -> None:
        steps = tuple(scan.step for scan in scans)
        self._anomalies.append((name, BadRow(reader, steps, key, writers)))

    def _examine_transaction(self, reader: int) -> None:
        transaction = self._history.all[reader]
        deleted: dict[Hashable, Hashable] = {}
        for position, (is_write, key, values) in enumerate(transaction.micros):
            if is_write and type(values[0]) is Deleted:
                deleted[key] = values[0]
            elif not values and key in self._deletes:
                seen = (deleted[key],) if key in deleted else self._version_of_nil(reader, key)
                transaction.micros[position] = MicroOperation(False, key, seen)
                self.are_open |= UNSURE in seen
        for number, scan in enumerate(transaction.scans):
            self.are_open = True
            own, returned = transaction.written_before(scan.start), dict(scan.rows)
            self._examine_rows(reader, scan, own, returned)
            for earlier in transaction.scans[max(number - _COMPARED_MAX, 0) : number]:
                if self._compare(reader, earlier, scan, own):
                    break
            allowance = CREDIT_PER_ROW * (len(returned) + _ROWS_MIN)
            excess = max(self._table.cost(scan.predicate) - allowance, 0)
            if excess <= self._credit:
                self._credit -= excess
                for key in dict(self._table.possible(scan.predicate)):
                    if key not in returned and key not in own:
                        self._infer(reader, scan, key)

    def _others(self, reader: int, key: Hashable, values: Iterable[Hashable]) -> Iterator[Hashable]:
        """Yield the values that are versions of other transactions."""
        writers = self._history.writers[key]
        return (v for v in values if writers[v] != reader and is_version(self._history, key, v))

    def _version_of_nil(self, reader: int, key: Hashable) -> tuple[Hashable, ...]:
        deletes = self._deletes[key]
        clean = list(islice(self._others(reader, key, deletes), 2))
        if key in self._initial and len(clean) < 2:
            return ((clean or deletes)[0],)
        return (UNSURE,) if clean else ()

    def _examine_rows(
        self,
        reader: int,
        scan: Scan,
        own: dict[Hashable, Hashable],
        returned: dict[Hashable, Hashable],
    ) -> None:
        """Compare the rows with the predicate, and with the transaction's earlier writes."""
        seen: set[Hashable] = set()
        for key, value in scan.rows:
            if not scan.predicate.matches(key, value):
                self._note("predicate-mismatch", reader, [scan], key)
            if key in seen:
                self._note("duplicate-rows", reader, [scan], key)
            seen.add(key)
        for key, value in own.items():
            if key not in returned and scan.predicate.matches(key, value):
                self._note("internal", reader, [scan], key)

    def _compare(
        self, reader: int, earlier: Scan, later: Scan, own: dict[Hashable, Hashable]
    ) -> bool:
        """Report a row that one read has and the other lacks. Return whether there is one."""
        for having, lacking in ((later, earlier), (earlier, later)):
            returned = dict(lacking.rows)
            for key, value in having.rows:
                if key not in returned and key not in own and lacking.predicate.matches(key, value):
                    writer = self._history.writers[key].get(value, reader)
                    self._note("PMP", reader, [having, lacking], key, writer)
                    return True
        return False

    def _infer(self, reader: int, scan: Scan, key: Hashable) -> None:
        """Draw the conclusions from one absent row, of which some version matches."""
        writers, matches = self._history.writers[key], scan.predicate.matches
        unmatched = (value for value in writers if not matches(key, value))
        seen = [writers[value] for value in islice(self._others(reader, key, unmatched), 2)]
        if key not in self._initial:
            is_first = not seen
        elif not seen:
            self._report_miss(reader, scan, key)
            return
        else:
            is_first = seen == [0]
            if len(seen) == 1 and not is_first:
                self.edges.append(Edge(seen[0], reader, WR, key, scan=scan.step))
        if is_first:  # the read saw the first version, and all others match
            self.edges += (
                Edge(reader, writers[value], RW, key, scan=scan.step)
                for value in self._others(reader, key, writers)
                if matches(key, value)
            )

    def _report_miss(self, reader: int, scan: Scan, key: Hashable) -> None:
        """Name the absence of a row of the `init` that no other version has removed."""
        for value, writer in self._history.writers[key].items():
            if not scan.predicate.matches(key, value):
                has_failed = self._history.all[writer].operation.outcome is Outcome.FAILED
                name = "future-read" if writer == reader else "G1a" if has_failed else "G1b"
                self._note(name, reader, [scan], key, writer)
                return
        self._note("predicate-read-miss", reader, [scan], key, 0)
