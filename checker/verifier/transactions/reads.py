"""The anomalies that one or two reads show, each written as its definition."""

from collections.abc import Callable, Hashable
from typing import Final

lazy from gong.checker.verifier.transactions.evidence import BadReads
lazy from gong.checker.verifier.transactions.recorded import UNSURE, RecordedTransactions, require
lazy from gong.history import Outcome


def verify_reads(history: RecordedTransactions, evidence: BadReads) -> None:
    """Raise `Unsound` unless the cited reads show the anomaly."""
    for index, position in evidence.reads:
        is_ok = history.outcome(index) is Outcome.OK
        accesses = history.accesses[index]
        require(
            is_ok and 0 <= position < len(accesses) and not accesses[position].is_write,
            f"micro-operation {position} of transaction {index} is not a completed read",
        )
    reads = [RecordedRead(history, index, position) for index, position in evidence.reads]
    name = evidence.anomaly
    is_shown = (len(reads) == 1 and name in _OF_ONE and _OF_ONE[name](*reads)) or (
        len(reads) == 2 and name in _OF_TWO and _OF_TWO[name](*reads)
    )
    require(is_shown, f"the cited reads do not show {name}")


class RecordedRead:
    """A read of an ok transaction, with its context."""

    def __init__(self, history: RecordedTransactions, index: int, position: int) -> None:
        self._history, self._position = history, position
        self.index = index
        _, self.key, self.values = history.accesses[index][position]
        self._writers = [history.writer.get((self.key, value)) for value in self.values]
        self._written = history.own_writes(index, position)

    def _writes_of(self, writer: int) -> list[Hashable]:
        return self._history.writes[writer].get(self.key, [])

    def _outcomes(self) -> list[Outcome]:
        return [self._history.outcome(writer) for writer in self._writers if writer is not None]

    def has_garbage(self) -> bool:
        """Whether no transaction wrote one of the values."""
        return None in self._writers and UNSURE not in self.values

    def has_duplicates(self) -> bool:
        """Whether the list has an element twice."""
        return len(set(self.values)) < len(self.values)

    def is_misordered(self) -> bool:
        """Whether a transaction's elements are not its first appends to the key, in their order."""
        shown: dict[int, list[Hashable]] = {}
        for value, writer in zip(self.values, self._writers, strict=True):
            if writer is not None and self._history.has_lists:
                shown.setdefault(writer, []).append(value)
        return any(values != self._writes_of(w)[: len(values)] for w, values in shown.items())

    def is_aborted(self) -> bool:
        """Whether a failed transaction wrote one of the values."""
        return Outcome.FAILED in self._outcomes()

    def shows_dirty_update(self) -> bool:
        """Whether an ok transaction's element follows that of a failed transaction."""
        outcomes = self._outcomes()
        return self.is_aborted() and Outcome.OK in outcomes[outcomes.index(Outcome.FAILED) :]

    def is_intermediate(self) -> bool:
        """Whether the last value is another transaction's, but not its last write to the key."""
        writer = self._writers[-1] if self.values else None
        if writer is None or writer == self.index:
            return False
        return self._writes_of(writer)[-1] != self.values[-1]

    def is_from_the_future(self) -> bool:
        """Whether the transaction itself writes one of the values later."""
        return not set(self.values).isdisjoint(self._writes_of(self.index)[len(self._written) :])

    def is_internally_inconsistent(self) -> bool:
        """Whether the result contradicts the transaction's own earlier reads and writes."""
        since: list[Hashable] = []
        for is_write, key, values in reversed(self._history.accesses[self.index][: self._position]):
            if key == self.key:
                since = values + since
                if not (is_write and self._history.has_lists):
                    return self.values != since
        return bool(since) and self.values[-len(since) :] != since

    def precedes_update(self) -> bool:
        """Whether the transaction writes the key, and has not done so yet."""
        return UNSURE not in self.values and not self._written and bool(self._writes_of(self.index))

    def is_incompatible_with(self, other: RecordedRead) -> bool:
        """Whether both read one list, and neither result is a prefix of the other."""
        differ = any(a != b for a, b in zip(self.values, other.values, strict=False))
        return self._history.has_lists and self.key == other.key and differ

    def loses_update_with(self, other: RecordedRead) -> bool:
        """Whether two transactions read the same version of a key, and then both wrote the key."""
        is_same = (self.key, self.values) == (other.key, other.values)
        are_updates = self.precedes_update() and other.precedes_update()
        return is_same and are_updates and self.index != other.index


_OF_ONE: Final[dict[str, Callable[..., bool]]] = {
    "garbage-read": RecordedRead.has_garbage,
    "duplicate-elements": RecordedRead.has_duplicates,
    "misordered-appends": RecordedRead.is_misordered,
    "G1a": RecordedRead.is_aborted,
    "dirty-update": RecordedRead.shows_dirty_update,
    "G1b": RecordedRead.is_intermediate,
    "future-read": RecordedRead.is_from_the_future,
    "internal": RecordedRead.is_internally_inconsistent,
}

_OF_TWO: Final[dict[str, Callable[..., bool]]] = {
    "incompatible-order": RecordedRead.is_incompatible_with,
    "lost-update": RecordedRead.loses_update_with,
}
