"""Find the anomalies that need no graph, because one or two reads show them."""

import re
from collections.abc import Hashable, Iterator, Sequence
from typing import NamedTuple

lazy from gong.checker.errors import OperationError
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.limits import watched
lazy from gong.checker.transactions.found import EXAMPLES_MAX, BadRow, Occurrences, ReadAnomaly
lazy from gong.checker.transactions.parsing import UNSURE, Transactions
lazy from gong.checker.values import show
lazy from gong.history import Outcome


class Read(NamedTuple):
    """A read of an ok transaction."""

    reader: int
    position: int
    values: tuple[Hashable, ...]


class Observations:
    """What the reads of a history show about each key, and the anomalies among them."""

    def __init__(self, history: Transactions) -> None:
        """Examine all reads.

        Raises:
            OperationError: a read returned a written value with another type.
        """
        self._history = history
        self._totals: dict[str, int] = {}
        self._examples: dict[str, list[ReadAnomaly | BadRow]] = {}
        self._updaters: dict[tuple[Hashable, tuple[Hashable, ...]], Read] = {}
        self.reads: dict[Hashable, list[Read]] = {}
        """The reads of each key."""
        self.committed = [transaction.is_ok for transaction in history.all]
        """Whether each transaction is ok, or has an unknown outcome and a write that was read."""
        self.unreliable: set[Hashable] = set()
        """The keys with a read that contains garbage or a duplicate."""
        self.contradictory: set[Hashable] = set()
        """The lists with two reads of which neither is a prefix of the other."""
        for number in watched(range(len(history.all))):
            self._examine_transaction(number)
        self._updaters.clear()
        for key, reads in watched(self.reads.items()):
            for read in watched(self._distinct(key, reads)):
                self._examine_values(key, read)

    def anomalies(self) -> Iterator[Occurrences]:
        """Yield the anomalies."""
        return (
            Occurrences(name, total, self._examples[name]) for name, total in self._totals.items()
        )

    def _note(
        self, name: str, *reads: Read, element: int = -1, writers: Sequence[int] = ()
    ) -> None:
        self.add(name, ReadAnomaly(tuple(read[:2] for read in reads), element, tuple(writers)))

    def add(self, name: str, example: ReadAnomaly | BadRow) -> None:
        """Count one occurrence of an anomaly."""
        self._totals[name] = self._totals.get(name, 0) + 1
        if self._totals[name] <= EXAMPLES_MAX:
            self._examples.setdefault(name, []).append(example)

    def _examine_transaction(self, number: int) -> None:
        """Compare each read with the other micro-operations of its transaction."""
        history, transaction = self._history, self._history.all[number]
        expected: dict[Hashable, tuple[Hashable, ...]] = {}
        is_exact: set[Hashable] = set()  # otherwise a list only has to end in what is expected
        written: dict[Hashable, int] = {}
        for position, (is_write, key, values) in enumerate(transaction.micros):
            if is_write:
                expected[key] = expected.get(key, ()) + values if history.has_lists else values
                written[key] = written.get(key, 0) + 1
            elif transaction.is_ok:
                read = Read(number, position, values)
                if key in expected:
                    shown = values if key in is_exact else values[-len(expected[key]) :]
                    if shown != expected[key]:
                        self._note("internal", read)
                if not (history.has_absences and UNSURE in values):
                    self.reads.setdefault(key, []).append(read)
                    self._examine_read(key, read, written.get(key, 0))
                expected[key] = values
                is_exact.add(key)

    def _examine_read(self, key: Hashable, read: Read, written: int) -> None:
        """Examine a read that follows `written` writes of its transaction to the key."""
        history, values = self._history, read.values
        later = history.all[read.reader].writes.get(key, [])[written:]
        for value in later:
            if value in values:
                self._note("future-read", read, element=values.index(value))
                break
        if later and not written:
            first = self._updaters.setdefault((key, values), read)
            if first.reader != read.reader:
                self._note("lost-update", first, read)
        writer = history.writers[key].get(values[-1], read.reader) if values else read.reader
        if writer != read.reader and history.all[writer].writes[key][-1] != values[-1]:
            self._note("G1b", read, element=len(values) - 1, writers=[writer])

    def _distinct(self, key: Hashable, reads: list[Read]) -> list[Read]:
        """Return enough reads to contain every value: for a list, usually just the longest."""
        distinct: dict[tuple[Hashable, ...], Read] = {}
        if not self._history.has_lists:
            return [read for read in reads if distinct.setdefault(read.values, read) is read]
        longest = longest_of(reads)
        for read in watched(reads):
            if read.values != longest.values[: len(read.values)]:
                distinct.setdefault(read.values, read)
        if distinct:
            self.contradictory.add(key)
            self._note("incompatible-order", next(iter(distinct.values())), longest)
        return [longest, *distinct.values()]

    def _examine_values(self, key: Hashable, read: Read) -> None:
        """Trace each value to its writer. One read counts at most once for each anomaly."""
        history = self._history
        found: dict[str, tuple[int, Sequence[int]]] = {}
        seen: set[Hashable] = set()
        shown: dict[int, int] = {}
        for element, value in enumerate(read.values):
            writer = history.writers[key].get(value)
            if writer is None or value in seen:
                if writer is None and not found:
                    self._reject_other_type(key, read, value)
                name = "garbage-read" if writer is None else "duplicate-elements"
                found.setdefault(name, (element, ()))
                self.unreliable.add(key)
                continue
            seen.add(value)
            transaction = history.all[writer]
            shown[writer] = shown.get(writer, -1) + 1
            if history.has_lists and transaction.writes[key][shown[writer]] != value:
                found.setdefault("misordered-appends", (element, [writer]))
            if transaction.operation.outcome is Outcome.FAILED:
                found.setdefault("G1a", (element, [writer]))
            else:
                self.committed[writer] = True
                if transaction.is_ok and "G1a" in found:
                    found.setdefault("dirty-update", (element, [*found["G1a"][1], writer]))
        for name, (element, writers) in found.items():
            self._note(name, read, element=element, writers=writers)

    def _reject_other_type(self, key: Hashable, read: Read, value: Hashable) -> None:
        """Refuse "1" where 1 was written, or the reverse, which is a mistake of the client."""
        is_number = isinstance(value, str) and re.fullmatch(r"-?[0-9]{1,19}", value)
        other = int(str(value)) if is_number else str(value)
        if other in self._history.writers[key]:
            raise OperationError(
                f"{place(self._history.all[read.reader].operation)}: a read of the key {show(key)} "
                f"returned {show(value)}, but {show(other)} was written. Record reads and writes "
                "with the same type"
            )


def longest_of(reads: Sequence[Read]) -> Read:
    """Return the first of the longest reads."""
    return max(reads, key=lambda read: len(read.values))
