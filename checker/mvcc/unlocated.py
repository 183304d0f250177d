"""Find the puts that returned no revision and that a watch has skipped.

The log cannot place such a put unless a client saw it. But the writes of one key take effect in the order
of real time. A watch that delivered an earlier and a later write of the key must have delivered the put.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator
from functools import partial
from itertools import chain

from gong.checker.guarantees.rows import Row
lazy from gong.checker.limits import watched
lazy from gong.checker.mvcc.findings import MISSED_EVENT, MvccFinding, Words, line
lazy from gong.checker.mvcc.records import Key, Records, WatchRecord
lazy from gong.checker.values import show

_Put = tuple[Row, Hashable]
"""A write, and the value that it gives the key in question."""


def skipped_puts(records: Records) -> Iterator[MvccFinding]:
    """Yield a finding for each such put and each watch."""
    unlocated: dict[Key, list[_Put]] = {}
    for write in watched(records.unplaced):
        for key, value in write.changes if write.row.is_ok else ():
            if value is not None:
                unlocated.setdefault(key, []).append((write.row, value))
    if not unlocated:
        return
    sources: dict[tuple[Key, Hashable], Row | None] = {}
    for write in watched(chain(records.unplaced, (write for _, write in records.acknowledged))):
        for change in write.changes:
            # Only a unique value identifies its write.
            sources[change] = None if change in sources or change[1] is None else write.row
    for watch in watched(records.watches):
        for key, values in _values_by_key(watch).items():
            known = [(row, value) for value in values if (row := sources.get((key, value)))]
            for before, put, after in _enclosed(unlocated.get(key, []), known):
                if put[1] not in values:
                    words = partial(_words, watch, key, before, put, after)
                    yield MvccFinding(MISSED_EVENT, watch.row, words)


def _values_by_key(watch: WatchRecord) -> dict[Key, dict[Hashable, None]]:
    values: dict[Key, dict[Hashable, None]] = {}
    for batch in (watch.initial_events, *watch.batches):
        for key, value, _ in () if isinstance(batch, int) else batch:
            values.setdefault(key, {})[value] = None
    return values


def _enclosed(puts: list[_Put], known: list[_Put]) -> Iterator[tuple[_Put, _Put, _Put]]:
    """Yield each of `puts` that started after one of `known` and completed before another."""
    if completed := [put for put in known if put[0].is_ok]:
        before, after = min(completed, key=lambda put: put[0].end), max(known, key=_call)
        start, end = (bisect_left(puts, rank, key=_call) for rank in (before[0].end, _call(after)))
        yield from ((before, put, after) for put in puts[start:end] if put[0].end < _call(after))


def _call(put: _Put) -> int:
    return put[0].call


def _words(watch: WatchRecord, key: Key, before: _Put, put: _Put, after: _Put) -> Words:
    words = f"delivered {show(before[1])} and {show(after[1])}, but not {show(put[1])}"
    lines = [line(before[0], "completed"), line(put[0], "completed"), line(after[0], "started")]
    return Words(
        key,
        f"a watch skipped the write of {show(put[1])}",
        [*lines, line(watch.row, words)],
        "A watch that delivers two writes of a key must deliver every write between them.",
    )
