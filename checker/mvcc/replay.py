"""Apply the writes in the order of their revisions, and compare each result with the store.

A snapshot costs a binary search and time for the rows that it returned, whatever the size of the store.
A batch of a watch costs time for the changes in the revisions that it covers.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain, pairwise
from operator import itemgetter
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.guarantees.tally import Line
lazy from gong.checker.limits import watched
lazy from gong.checker.mvcc import findings
lazy from gong.checker.mvcc.findings import MvccFinding, Words, describe_change, line, line_of_write
lazy from gong.checker.mvcc.records import Change, Comparison, Key, Records, Snapshot, Write
lazy from gong.checker.mvcc.streams import Segment
lazy from gong.checker.mvcc.writers import Writers
lazy from gong.checker.values import show
lazy from gong.plurals import count_of

_REVISION: Final = itemgetter(2)

_GAP_MAX: Final = 16
"""In a longer run of unused revisions, as between timestamps, only the middle one is tried for a write.
That leaves room for eight more writes on each side, and the limit on steps ends a search long before it
has tried the orders of so many."""

_RULE: Final = "A read must return exactly the keys of its range that exist at its revision."


class Repair(Struct, frozen=True):
    """What would resolve a mismatch: an unseen write of `key` after revision `low`, up to `high`."""

    key: Key
    low: int
    high: int
    removes: Change | None
    """The row that the write must delete, or None if it must put a value."""


class Mismatch(Struct, frozen=True):
    """A result that differs from the store."""

    finding: MvccFinding
    revision: int
    causes: tuple[int, ...] = ()
    """The revisions whose writes contradict the result."""
    repairs: tuple[Repair, ...] = ()
    """If those writes stay, at least one of these is needed."""


class Replay:
    """A store that can move forward and backward through the revisions."""

    def __init__(
        self,
        records: Records,
        segments: Sequence[Segment],
        writers: Writers,
        unseen: Sequence[int] | None,
    ) -> None:
        """`unseen` is None if the store may skip revisions. Otherwise each needs a write."""
        self._unseen = unseen
        self._required: set[int] = set()
        self._writers, self._snapshots = writers, records.snapshots
        self._comparisons = records.comparisons
        self._segments: dict[int, list[Segment]] = {}
        for segment in watched(segments):
            self._segments.setdefault(segment.last, []).append(segment)
        self.stops: Final = sorted({
            *writers.at, *writers.open, *self._snapshots, *self._segments, *(unseen or ()),
            *self._comparisons,
            *(segment.first - 1 for segment in segments), *map(itemgetter(1), records.reached),
        })  # fmt: skip
        """The revisions at which something happens. Those between two stops are interchangeable."""
        self.steps = 0
        """The number of stops that were visited."""
        self._next = 0
        self._rows: dict[Key, Change] = {}
        self._keys: list[Key] = []
        """The keys of `_rows`, in order."""
        self._log: list[Change] = []
        self._replaced: list[Change | None] = []
        """For each change of the log, the row that it replaced."""
        self._deletions: dict[Key, list[int]] = {}
        """The revisions at which the log deletes each key."""

    def advance(self) -> Mismatch | int | None:
        """Go on until a result differs, or until a revision lacks its write. None is the end.

        The unseen revisions come last, because the writes that results call for fill many of them.
        """
        if (obstacle := self._advance()) is None and self._unseen and not self._required:
            self._required.update(self._unseen)
            self.rewind(self._unseen[0])
            return self._advance()
        return obstacle

    def _advance(self) -> Mismatch | int | None:
        stops, at, unwritten = self.stops, self._writers.at, self._writers.open
        for place in watched(range(self._next, len(stops))):
            self.steps += 1
            revision, self._next = stops[place], place
            if (write := at.get(revision)) is not None:
                if (found := self._apply(write, revision)) is not None:
                    return found
            elif revision in unwritten or revision in self._required:
                return revision
            for claim in self._writers.claims.get(revision, ()):
                if (found := self._left_over(claim, revision)) is not None:
                    return found
            for comparison in self._comparisons.get(revision, ()):
                if (found := self._evaluate(comparison, revision)) is not None:
                    return found
            for snapshot in self._snapshots.get(revision, ()):
                if (found := self._compare(snapshot, revision)) is not None:
                    return found
            for segment in self._segments.get(revision, ()):
                if (found := self._compare_events(segment)) is not None:
                    return found
        return None

    def rewind(self, revision: int) -> None:
        """Go back, so that `advance` continues at this revision or earlier."""
        revision = min(revision, self.stops[self._next])
        while self._log and self._log[-1][2] >= revision:
            key, value, _ = self._log.pop()
            self._store(key, self._replaced.pop())
            if value is None:
                self._deletions[key].pop()
        self._next = bisect_left(self.stops, revision)

    def unused(self, repair: Repair) -> Iterator[int]:
        """Yield the revisions that the write of a repair can have, from the highest down."""
        stops, writers, above = self.stops, self._writers, repair.high + 1
        while above > repair.low + 1:
            place = bisect_left(stops, above)
            stop = max(repair.low, stops[place - 1] if place else 0)
            gap = range(above - 1, stop, -1)
            yield from gap if above - stop - 1 <= _GAP_MAX else ((above + stop) // 2,)
            seen = (snapshot.rows or () for snapshot in self._snapshots.get(stop, ()))
            if stop == repair.low or any(repair.removes in rows for rows in seen):
                return
            if stop not in writers.at and stop not in writers.open:
                yield stop
            above = stop

    def _changes(self, write: Write) -> Sequence[tuple[Key, object]]:
        if write.cleared is not None:
            start, end = (bisect_left(self._keys, bound) for bound in write.cleared)
            return [(key, None) for key in self._keys[start:end]]
        if write.leased is not None:
            return [c for c in write.changes if self._rows.get(c[0], ())[:2] in write.leased]
        return write.changes

    def _apply(self, write: Write, revision: int) -> Mismatch | None:
        if write.conditions:
            found = self._evaluate(Comparison(write.row, write.conditions, held=True), revision - 1)
            if found is not None:
                return replace(found, revision=revision, causes=(*found.causes, revision))
        length = len(self._log)
        for key, value in self._changes(write):
            old, change = self._rows.get(key), (key, value, revision)
            if old is not None or value is not None:
                self._log.append(change)
                self._replaced.append(old)
                self._store(key, None if value is None else change)
                if value is None:
                    self._deletions.setdefault(key, []).append(revision)
        for change in self._writers.open.get(revision, ()) if write.leased else ():
            if change[0] in self._rows:
                return self._not_leased(change)
        if self._unseen is not None and len(self._log) == length:
            return self._changed_nothing(write, revision)
        return None

    def _lines(self, *revisions: int) -> Callable[[], list[Line]]:
        """Return a function that describes the writes which these revisions have now."""
        at = self._writers.at
        writes = {revision: at[revision] for revision in revisions if revision in at}
        return lambda: [line_of_write(write, revision) for revision, write in writes.items()]

    def _left_over(self, claim: Write, revision: int) -> Mismatch | None:
        """Whether or not a delete made its revision, it must have left nothing to delete."""
        row = next((self._rows[k] for k, _ in self._changes(claim) if k in self._rows), None)
        if row is None:
            return None
        key, _, made = row
        is_taken = revision in self._writers.at
        anomaly = findings.DUPLICATE_REVISION if is_taken else Anomaly.REORDERED_WRITES
        lines, reaching = self._lines(made, revision), self._writers.reaching
        finding = MvccFinding(anomaly, claim.row, lambda: Words(
            key,
            f"the key existed, but its delete returned revision {revision}, which was already used",
            [*lines(), *([] if is_taken else reaching(revision)), line_of_write(claim, revision)],
            "A delete must get a new revision, unless it finds nothing to delete.",
        ))  # fmt: skip
        return Mismatch(finding, revision, (made, revision), (Repair(key, made, revision, row),))

    def _not_leased(self, change: Change) -> Mismatch:
        key, _, revision = change
        _, _, made = row = self._rows[key]
        lines = self._lines(made, revision)
        finding = MvccFinding(Anomaly.LOST_WRITE, self._writers.reader(change), lambda: Words(
            key, "a revocation deleted a key that did not have its lease",
            [*lines(), self._writers.sighting(change)],
            "A put detaches a key from its earlier lease.",
        ))  # fmt: skip
        return Mismatch(
            finding, revision, (made, revision), (Repair(key, made, revision - 1, row),)
        )

    def _evaluate(self, comparison: Comparison, revision: int) -> Mismatch | None:
        rows, conditions, held = self._rows, comparison.conditions, comparison.held
        wrong = [(k, wanted) for k, wanted in conditions if wanted != (k in rows and rows[k][2])]
        if held != bool(wrong):
            return None
        causes: list[int] = []
        repairs: list[Repair] = []
        for key, wanted in wrong[:1] or conditions:
            row = rows.get(key)
            changed = row[2] if row else (self._deletions.get(key) or [0])[-1]
            causes.append(changed)
            if row and not (held and wanted):
                repairs.append(Repair(key, changed, revision, row))
            since = changed if row else self._creatable_after(key)
            if not held:
                repairs.append(Repair(key, since, revision, None))
            elif since < wanted <= revision:
                repairs.append(Repair(key, wanted - 1, wanted, None))
        words, truth = ("took effect", "false") if held else ("reported a mismatch", "true")
        lines = self._lines(*causes)
        finding = MvccFinding(findings.WRONG_COMPARISON, comparison.row, lambda: Words(
            next((key for key, _ in wrong or conditions), None),
            f"a transaction {words}, although its condition was {truth} at revision {revision}",
            [*lines(), line(comparison.row, words)],
            "A transaction must compare its keys and perform its steps atomically.",
        ))  # fmt: skip
        return Mismatch(finding, revision, tuple(causes), tuple(repairs))

    def _creatable_after(self, key: Key) -> int:
        """Return the revision after which a put can keep an absent key from being absent now."""
        deletions = reversed(self._deletions.get(key, ()))
        return next((r for r in deletions if self._writers.at[r].leased is None), 0)

    def _store(self, key: Key, row: Change | None) -> None:
        if row is None:
            del self._rows[key], self._keys[bisect_left(self._keys, key)]
            return
        if key not in self._rows:
            insort(self._keys, key)
        self._rows[key] = row

    def _compare(self, snapshot: Snapshot, revision: int) -> Mismatch | None:
        if snapshot.rows is None:
            return None if snapshot.start in self._rows else self._absent(snapshot, revision)
        start, end = bisect_left(self._keys, snapshot.start), bisect_left(self._keys, snapshot.end)
        cut = end if snapshot.limit is None else min(end, start + snapshot.limit)
        expected = tuple(map(self._rows.__getitem__, self._keys[start:cut]))
        if expected == snapshot.rows and snapshot.count in (None, max(0, end - start)):
            return None
        if (problem := _malformed(snapshot)) is not None:
            words = partial(_words_of_malformed, snapshot, problem)
            return Mismatch(MvccFinding(findings.MALFORMED_RANGE, snapshot.row, words), revision)
        if expected == snapshot.rows:
            return self._miscounted(snapshot, revision, self._keys[cut:end])
        for row in snapshot.rows:
            if self._rows.get(row[0]) != row:
                return self._outdated(snapshot, revision, row)
        returned = set(snapshot.rows)
        key, _, made = row = next(row for row in expected if row not in returned)
        summary = f"the key is missing from the state at revision {revision}"
        finding = self._wrong(
            snapshot,
            key,
            summary,
            lambda: f"did not find key {show(key)} at revision {revision}",
            made,
        )
        return Mismatch(finding, revision, (made,), (Repair(key, made, revision, row),))

    def _outdated(self, snapshot: Snapshot, revision: int, row: Change) -> Mismatch:
        key, value, made = row

        def words() -> str:
            return f"found {show(value)} from revision {made} in the state at revision {revision}"

        later = self._log[bisect_right(self._log, made, key=_REVISION) :]
        if (change := next((c for c in later if c[0] == key), None)) is None:
            summary = f"the state at revision {revision} contains a row from revision {made}"
            return Mismatch(self._wrong(snapshot, key, summary, words, made), revision)
        fate = "deleted" if change[1] is None else "overwritten"
        summary = f"the state at revision {revision} contains a row that had been {fate}"
        finding = self._wrong(snapshot, key, summary, words, made, change[2])
        return Mismatch(finding, revision, (change[2],))

    def _absent(self, snapshot: Snapshot, revision: int) -> Mismatch:
        key = snapshot.start
        deleted, repairs = self._creations([key], revision)
        summary = f"the key did not exist before revision {revision + 1}"

        def words() -> str:
            return f"said that key {show(key)} existed at revision {revision}"

        finding = self._wrong(snapshot, key, summary, words, *deleted)
        return Mismatch(finding, revision, deleted, repairs)

    def _miscounted(self, snapshot: Snapshot, revision: int, beyond: list[Key]) -> Mismatch:
        """The rows are right, and the store has the keys `beyond` after them."""
        assert snapshot.rows
        assert snapshot.count is not None
        actual = len(snapshot.rows) + len(beyond)
        if actual > snapshot.count:
            rows = [self._rows[key] for key in beyond]
            causes = tuple(map(_REVISION, rows))
            repairs = tuple(Repair(row[0], row[2], revision, row) for row in rows)
        else:
            absent = self._absent_keys(snapshot.rows[-1][0], snapshot.end)
            causes, repairs = self._creations(absent, revision)
        summary = f"a range had {count_of(actual, 'key')} at revision {revision}"
        finding = self._wrong(
            snapshot, None, summary, lambda: f"returned the count {snapshot.count}",
            *sorted(causes)[-1:],
            rule="The count must include every key of the range, even those beyond the limit.",
        )  # fmt: skip
        return Mismatch(finding, revision, causes, repairs)

    def _changed_nothing(self, write: Write, revision: int) -> Mismatch:
        keys = [key for key, _ in write.changes]
        absent = keys if write.cleared is None else self._absent_keys(*write.cleared)
        deleted, repairs = self._creations(absent, revision - 1)
        lines = self._lines(*sorted(deleted)[-1:], revision)
        finding = MvccFinding(findings.SKIPPED_REVISION, write.row, lambda: Words(
            write.row.key, f"revision {revision} belongs to a write that found nothing to delete",
            lines(), "A write that changes nothing must not get a revision of its own.",
        ))  # fmt: skip
        return Mismatch(finding, revision, (*deleted, revision), repairs)

    def _absent_keys(self, start: Key, end: Key) -> list[Key]:
        """Return the keys of a range that are absent, but that other guesses could make present."""
        keys = chain(self._deletions, self._writers.creatable_keys())
        return sorted({key for key in keys if start <= key < end and key not in self._rows})

    def _creations(
        self, absent: Iterable[Key], revision: int
    ) -> tuple[tuple[int, ...], tuple[Repair, ...]]:
        """Return the revisions that deleted these keys, and the repairs that create one of them."""
        latest = {key: (self._deletions.get(key) or [0])[-1] for key in absent}
        repairs = (Repair(key, self._creatable_after(key), revision, None) for key in latest)
        return tuple(filter(None, latest.values())), tuple(repairs)

    def _wrong(
        self,
        snapshot: Snapshot,
        key: Key,
        summary: str,
        words: Callable[[], str],
        *made: int,
        rule: str | None = None,
    ) -> MvccFinding:
        anomaly, reason, lines = findings.INCONSISTENT_SNAPSHOT, _RULE, self._lines(*made)
        if snapshot.is_initial:
            reason = (
                "The initial events of a watch must be the state from which its changes continue."
            )
        elif snapshot.row.f == "watch":
            anomaly = findings.WRONG_PREVIOUS
            reason = "The previous value in an event must be that of the revision before the event."
        return MvccFinding(anomaly, snapshot.row, lambda: Words(
            key, summary, [*lines(), line(snapshot.row, words())], rule or reason
        ))  # fmt: skip

    def _compare_events(self, segment: Segment) -> Mismatch | None:
        """`Writers` has matched each event with its write, so only missing events are left to find."""
        start, end = segment.watch.start, segment.watch.end
        first = bisect_left(self._log, segment.first, key=_REVISION)
        expected = [change for change in self._log[first:] if start <= change[0] < end]
        if expected == segment.events:
            return None
        delivered = set(segment.events)
        if (change := next((c for c in expected if c not in delivered), None)) is None:
            return None  # a feed may report the delete of a key that was absent
        key, value, revision = change
        finding = _missed(segment, change, self._writers.at[revision])
        if value is not None:
            return Mismatch(finding, segment.last, (revision,))
        row = self._replaced[self._log.index(change, first)]
        assert row is not None
        # There is no event if the key was already absent.
        repair = Repair(key, row[2], revision - 1, row)
        return Mismatch(finding, segment.last, (revision, row[2]), (repair,))


def _malformed(snapshot: Snapshot) -> str | None:
    keys = [row[0] for row in snapshot.rows or ()]
    if not all(snapshot.start <= key < snapshot.end for key in keys):
        return "a read returned a key outside its range"
    if any(one >= other for one, other in pairwise(keys)):
        return "a read returned keys twice or out of order"
    if len(keys) > (snapshot.limit or len(keys)):
        return "a read exceeded its limit"
    if (count := snapshot.count) is not None and len(keys) != min(count, snapshot.limit or count):
        return "the count of a read contradicts its rows"
    return None


def _words_of_malformed(snapshot: Snapshot, problem: str) -> Words:
    words = f"returned the keys {show([row[0] for row in snapshot.rows or ()])}"
    words += "" if snapshot.count is None else f" and the count {snapshot.count}"
    reason = "A read must return keys of its range, in ascending order, up to its limit."
    return Words(None, problem, [line(snapshot.row, words)], reason)


def _missed(segment: Segment, change: Change, write: Write) -> MvccFinding:
    part = next((event for event in segment.events if event[2] == change[2]), None)
    anomaly = findings.TORN_TRANSACTION if part else findings.MISSED_EVENT
    words = partial(_words_of_missed, segment, change, write, part)
    return MvccFinding(anomaly, segment.watch.row, words)


def _words_of_missed(segment: Segment, change: Change, write: Write, part: Change | None) -> Words:
    """`part` is another event of the same revision, which the watch has delivered."""
    key, _, revision = change
    summary, written = f"a watch skipped {describe_change(change)}", line_of_write(write, revision)
    if part:
        words = f"delivered {describe_change(part)}, but no event for key {show(key)}"
        reason = "A watch must deliver all events of a revision together."
        return Words(key, summary, [written, line(segment.watch.row, words)], reason)
    after = next((event[2] for event in segment.events if event[2] > revision), None)
    words = f"delivered revision {after}" if after else f"reported progress up to {segment.last}"
    lines = [written, line(segment.watch.row, f"{words}, but not revision {revision}")]
    reason = (
        "A watch must deliver every change of its keys from its start on, or end with an error."
    )
    return Words(key, summary, lines, reason)
