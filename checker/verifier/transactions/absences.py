"""Verify the parts of the evidence that concern the rows that a read lacks.

A read that lacks a key saw a version that *removes* the row: a delete, a value that the predicate does
not match, or the initial version. If the `init` wrote the key, the initial version qualifies only if
no transaction tried to remove the row.
"""

from collections.abc import Hashable, Sequence
from copy import copy
from functools import cache
from typing import Final

from gong.checker.models.predicates import Deleted, Predicate, RowTable
lazy from gong.checker.limits import watched
lazy from gong.checker.models.isolation import BaseLevel, Level
lazy from gong.checker.values import show, token
lazy from gong.checker.verifier.transactions.evidence import BadReads, Dependency, MissingRow
lazy from gong.checker.verifier.transactions.recorded import (
    UNSURE,
    Access,
    PredicateRead,
    RecordedTransactions,
    Unsound,
    require,
)
lazy from gong.history import Outcome

_EVERYTHING: Final = Predicate(())

_Events = Sequence[tuple[int, bool]]
"""Each transaction where it begins, with False, and where it commits, with True."""


def _own(history: RecordedTransactions, index: int, start: int) -> dict[Hashable, Hashable]:
    """Return what the first `start` accesses of a transaction left in each key that they wrote."""
    return {a.key: a.values[0] for a in history.accesses[index][:start] if a.is_write}


def _lacks(history: RecordedTransactions, index: int, scan: PredicateRead, key: Hashable) -> bool:
    """Whether the read has no row for a key that its transaction has not yet written."""
    return key not in dict(scan.rows) and key not in _own(history, index, scan.start)


def _removals(history: RecordedTransactions, predicate: Predicate, key: Hashable) -> list[Hashable]:
    """Return all that was written to the key and does not match, even by failed transactions."""
    return [value for value in history.values_of.get(key, ()) if not predicate.matches(key, value)]


def _removers(
    history: RecordedTransactions, reader: int, predicate: Predicate, key: Hashable
) -> set[int]:
    """Return the other transactions that remove the row if they commit."""
    versions = (v for v in _removals(history, predicate, key) if history.is_version(key, v))
    return {history.writer[key, value] for value in versions} - {reader}


def _installs_match(
    history: RecordedTransactions, writer: int, predicate: Predicate, key: Hashable
) -> bool:
    return any(predicate.matches(key, value) for value in history.writes[writer].get(key, [])[-1:])


def is_shown_by_scan(history: RecordedTransactions, edge: Dependency) -> bool:
    """Whether only one version explains the absent row, and that version gives the edge."""
    key, reader = token(edge.key), edge.source if edge.kind == "rw" else edge.target
    scan = history.scans.get(reader, {}).get(-1 if edge.scan is None else edge.scan)
    if scan is None or not _lacks(history, reader, scan, key):
        return False
    removers = _removers(history, reader, scan.predicate, key)
    if edge.kind == "wr":
        return history.is_initialized(key) and removers == {edge.source}
    is_first = removers <= {history.init}
    is_phantom = _installs_match(history, edge.target, scan.predicate, key)
    return edge.kind == "rw" and is_first and is_phantom


def ruled_out_by(
    history: RecordedTransactions, missing: MissingRow, *, is_phantom: bool
) -> list[tuple[Hashable, int, int]]:
    """Return the combination that `missing` rules out. Only a phantom may cite a predicate read."""
    reader, key, writer = missing.reader, token(missing.key), missing.writer
    require(history.outcome(reader) is Outcome.OK, f"transaction {reader} is not ok")
    scan = history.scans.get(reader, {}).get(missing.position)
    if scan is not None:
        predicate, is_absent = scan.predicate, is_phantom and _lacks(history, reader, scan, key)
    else:
        predicate, is_absent = _EVERYTHING, False
        for position, access in enumerate(history.accesses[reader]):
            if history.step(reader, position) == missing.position:
                is_nil = access == (False, key, [UNSURE])
                is_absent = is_nil and key not in _own(history, reader, position)
    require(
        is_absent
        and writer != reader
        and history.outcome(writer) is not Outcome.FAILED
        and _installs_match(history, writer, predicate, key),
        f"micro-operation {missing.position} of transaction {reader} does not lack a row that "
        f"transaction {writer} wrote to the key {show(key)}",
    )
    before = set(missing.before)
    others = _removers(history, reader, predicate, key)
    orders = ((key, one, writer) if one in before else (key, reader, one) for one in others)
    return [(key, writer, reader), *orders]


def verify_bad_row(history: RecordedTransactions, evidence: BadReads) -> None:
    """Raise `Unsound` unless the cited predicate reads show the anomaly on the cited key."""
    complaint = f"the cited reads do not show {evidence.anomaly}"
    require(len({index for index, _ in evidence.reads}) == 1, complaint)
    index, key = evidence.reads[0][0], token(evidence.key)
    known = history.scans.get(index, {})
    require(all(position in known for _, position in evidence.reads), complaint)
    scans = [known[position] for _, position in evidence.reads]
    values = [value for other, value in scans[0].rows if other == key]
    own = _own(history, index, max(scan.start for scan in scans))
    match evidence.anomaly, scans:
        case "predicate-mismatch", [scan]:
            is_shown = not all(scan.predicate.matches(key, value) for value in values)
        case "duplicate-rows", [_]:
            is_shown = len(values) > 1
        case "internal", [scan]:
            is_shown = not values and key in own and scan.predicate.matches(key, own[key])
        case "PMP", [_, second]:
            is_lacking = key not in own and _lacks(history, index, second, key)
            is_shown = is_lacking and any(second.predicate.matches(key, v) for v in values)
        case name, [scan] if history.is_initialized(key) and _lacks(history, index, scan, key):
            is_shown = name in _names_of_miss(history, index, scan.predicate, key)
        case _:
            is_shown = False
    require(is_shown, complaint)


def _names_of_miss(
    history: RecordedTransactions, reader: int, predicate: Predicate, key: Hashable
) -> set[str]:
    """Return the anomalies of which one explains why a row of the `init` is absent, if it takes one."""
    if _removers(history, reader, predicate, key):
        return set()
    names = set()
    for value in _removals(history, predicate, key):
        writer = history.writer[key, value]
        has_failed = history.outcome(writer) is Outcome.FAILED
        names.add("future-read" if writer == reader else "G1a" if has_failed else "G1b")
    return names or {"predicate-read-miss"}


def with_versions_of_nil(
    history: RecordedTransactions, level: Level, events: _Events
) -> RecordedTransactions:
    """Return the history in which each `UNSURE` read saw the last delete before its transaction."""
    resolved = copy(history)
    resolved.accesses = dict(history.accesses)
    latest: dict[Hashable, list[Hashable]] = {}
    for index, is_commit in watched(events):
        for key, values in history.writes[index].items() if is_commit else ():
            if isinstance(values[-1], Deleted):
                latest[key] = values[-1:]
        unsure = [] if is_commit else [a.key for a in history.accesses[index] if UNSURE in a.values]
        for key in unsure if level.base is not BaseLevel.READ_UNCOMMITTED else ():
            if key not in latest and history.is_initialized(key):
                raise Unsound(
                    f"transaction {index} reads nil before the key {show(key)} is deleted"
                )
        if unsure:
            resolved.accesses[index] = [
                Access(False, a.key, latest.get(a.key, [])) if UNSURE in a.values else a
                for a in history.accesses[index]
            ]
    return resolved


def verify_scans(history: RecordedTransactions, level: Level, events: _Events) -> None:
    """Raise `Unsound` unless the schedule explains which keys each predicate read has and lacks.

    The values of the rows are verified like those of other reads.
    """
    is_init_first = history.init is None or [index for index, _ in events[:2]] == [history.init] * 2
    require(is_init_first, "the schedule does not begin with the init")
    for index, scans in watched(history.scans.items()):
        for position, (predicate, rows, start) in scans.items():
            returned = dict(rows)
            own = _own(history, index, start).items() if level.forbids("internal") else ()
            if (
                len(returned) < len(rows)
                or not all(predicate.matches(*row) for row in rows)
                or any(key not in returned and predicate.matches(key, value) for key, value in own)
            ):
                raise Unsound(f"micro-operation {position} of transaction {index} has wrong rows")
    if level.base is BaseLevel.CONSISTENT_VIEW:
        require(not history.scans, f"a schedule for {level} cannot explain predicate reads")
    elif level.forbids("G-single"):
        _replay_snapshots(history, events)
    elif history.init is not None and level.base is not BaseLevel.READ_UNCOMMITTED:
        _replay_removals(history, history.init, events)


def _lacking(index: int, position: int, key: Hashable) -> Unsound:
    return Unsound(
        f"micro-operation {position} of transaction {index} must return the key {show(key)} at its "
        "position in the schedule"
    )


def _replay_snapshots(history: RecordedTransactions, events: _Events) -> None:
    """A read returns every row that matches when its transaction begins."""
    table = RowTable(history.writer)
    for index, is_commit in watched(events):
        if is_commit:
            for key, values in history.writes[index].items():
                table.put(key, values[-1])
            continue
        for position, (predicate, rows, start) in history.scans.get(index, {}).items():
            explained = _own(history, index, start) | dict(rows)
            for key, _ in table.select(predicate):
                if key not in explained:
                    raise _lacking(index, position, key)


def _replay_removals(history: RecordedTransactions, init: int, events: _Events) -> None:
    """A read may lack a row of the `init` once an earlier transaction has removed it."""
    table = RowTable((key, values[-1]) for key, values in history.writes[init].items())
    installed: dict[Hashable, list[Hashable]] = {}

    @cache
    def unremoved(predicate: Predicate) -> set[Hashable]:
        """Return the keys that await a removal. The replay takes them out of the set."""
        return {key for key, _ in table.possible(predicate) if _removals(history, predicate, key)}

    for index in (index for index, is_commit in watched(events) if is_commit):
        for position, scan in history.scans.get(index, {}).items():
            explained = _own(history, index, scan.start) | dict(scan.rows)
            waiting = unremoved(scan.predicate)
            for key in waiting.difference(explained):
                if all(scan.predicate.matches(key, value) for value in installed[key]):
                    raise _lacking(index, position, key)
                waiting.remove(key)
        for key, values in history.writes[index].items():
            installed.setdefault(key, []).append(values[-1])
