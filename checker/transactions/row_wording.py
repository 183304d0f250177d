"""The sentences about predicate reads, and about the rows that they have or lack."""

from collections.abc import Callable, Collection, Hashable
from typing import Final

lazy from gong.checker.models.predicates import Deleted, Predicate
lazy from gong.checker.transactions.found import BadRow, Miss
lazy from gong.checker.transactions.graph import RW, Edge
lazy from gong.checker.transactions.parsing import Scan, Transaction
lazy from gong.checker.values import show
lazy from gong.history import Operation

_ROWS_MAX: Final = 6
"""Of a longer result, only the rows with the keys of the anomaly are shown."""

MEANINGS: Final = {
    "predicate-mismatch": "row that does not match",
    "duplicate-rows": "key returned twice",
    "predicate-read-miss": "missing row",
    "PMP": "predicate-many-preceders",
}
"""The usual names of the anomalies that only predicate reads can show."""


def label(operation: Operation) -> str:
    """Return the name of a transaction, which is T and the index of its operation."""
    return f"T{operation.index}"


def shown(value: Hashable) -> str:
    """Format a key or a version in Jepsen's notation."""
    if value is None or isinstance(value, Deleted):
        return "nil"
    is_keyword = isinstance(value, str) and value.startswith(":") and value[1:].isidentifier()
    return str(value) if is_keyword else show(value)


def _predicate_text(predicate: Predicate) -> str:
    parts = [
        f"[{name} {shown(first)}{f' {shown(second)}' if name in ('range', 'mod') else ''}]"
        for name, first, second in predicate.conditions
    ]
    return f"[and {' '.join(parts)}]" if len(parts) > 1 else parts[0] if parts else "true"


def scan_text(scan: Scan, keys: Collection[Hashable]) -> str:
    """Format a predicate read with its result."""
    rows = [row for row in scan.rows if len(scan.rows) <= _ROWS_MAX or row[0] in keys]
    parts = [f"{shown(key)} {shown(value)}" for key, value in rows]
    parts += ["…"] * (len(rows) < len(scan.rows))
    return f"[rp {_predicate_text(scan.predicate)} {{{', '.join(parts)}}}]"


def _row(key: Hashable, value: Hashable) -> str:
    return f"the row {{{shown(key)} {shown(value)}}}"


class RowWording:
    """Explains the absent rows of one history."""

    def __init__(self, transaction: Callable[[int], Transaction]) -> None:
        self._transaction = transaction

    def _name(self, number: int) -> str:
        return label(self._transaction(number).operation)

    def _scan(self, number: int, step: int) -> Scan:
        return next(scan for scan in self._transaction(number).scans if scan.step == step)

    def _read(self, number: int, step: int) -> str:
        return (
            f"{self._name(number)}'s read of {_predicate_text(self._scan(number, step).predicate)}"
        )

    def _write(self, number: int, key: Hashable) -> str:
        value = self._transaction(number).writes[key][-1]
        what = "delete of" if isinstance(value, Deleted) else f"write of {shown(value)} to"
        return f"{self._name(number)}'s {what} key {shown(key)}"

    def _written_row(self, number: int, key: Hashable) -> str:
        value = self._transaction(number).writes[key][-1]
        return f"{_row(key, value)}, which {self._name(number)} wrote"

    def reason(self, edge: Edge) -> str:
        """Justify an edge of a predicate read, or one that assumes what a transaction saw."""
        source, target, key = edge.source, edge.target, edge.key
        if edge.assumes == source and edge.kind == RW:
            return f"assume that {self._name(source)} did not see {self._write(target, key)}"
        if edge.assumes == source:
            return f"assume that {self._name(target)} saw {self._write(source, key)}"
        if edge.kind == RW:
            return f"{self._read(source, edge.scan)} missed {self._written_row(target, key)}"
        return (
            f"{self._read(target, edge.scan)} did not return key {shown(key)}, which only "
            f"{self._write(source, key)} explains"
        )

    def miss(self, miss: Miss) -> str:
        """Say which row a read lacks, and what could explain that."""
        reader, step, key, writer, _, is_scan = miss
        read = self._read(reader, step) if is_scan else f"{self._name(reader)}'s read of nil"
        return (
            f"{read} missed {self._written_row(writer, key)}, so it preceded that write or "
            "followed one that removed the row."
        )

    def bad_row(self, name: str, example: BadRow) -> tuple[str, str]:
        """Return the summary and the reason of an anomaly."""
        reader, (step, *others), key, writers = example
        read, scan = self._read(reader, step), self._scan(reader, step)
        values = [value for other, value in scan.rows if other == key]
        match name:
            case "predicate-mismatch":
                value = next(value for value in values if not scan.predicate.matches(key, value))
                return f"{read} returned {_row(key, value)}, which does not match.", ""
            case "duplicate-rows":
                return f"{read} returned key {shown(key)} more than once.", ""
            case "internal":
                value = self._transaction(reader).written_before(scan.start)[key]
                return f"{read} missed {_row(key, value)}.", "It had written that row itself."
            case "PMP":
                change = "appeared" if others[0] < step else "vanished"
                author = f"{self._name(writers[0])} wrote the row. " if writers[0] != reader else ""
                return (
                    f"{_row(key, values[0])} {change} between two reads of {self._name(reader)}.",
                    (
                        f"{author}{read} returned it, but its "
                        f"{'earlier' if others[0] < step else 'later'} read of "
                        f"{_predicate_text(self._scan(reader, others[0]).predicate)} did not, "
                        "although the row matches both."
                    ),
                )
            case _:
                writer = self._name(writers[0])
                return f"{read} did not return key {shown(key)}, which the init wrote.", {
                    "predicate-read-miss": "Every version of that key matches.",
                    "G1a": f"Only a write of the failed transaction {writer} explains that.",
                    "G1b": f"Only an intermediate write of {writer} explains that.",
                    "future-read": "Only its own later write explains that.",
                }[name]
