"""Find the write that made each revision, as far as the results leave no choice."""

from bisect import bisect_left, insort
from collections.abc import Hashable, Iterable, Iterator
from itertools import chain
from math import inf
from operator import itemgetter
from typing import Final

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.guarantees.tally import Line, Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.mvcc.findings import (
    DUPLICATE_REVISION,
    SKIPPED_REVISION,
    MvccFinding,
    Words,
    describe_change,
    line,
    line_of_write,
)
lazy from gong.checker.mvcc.real_time import RevisionFrontier
lazy from gong.checker.mvcc.records import Change, Key, Records, Write

_FIRST: Final = itemgetter(0)


class WriteClass:
    """The writes of unknown revision that make the same changes."""

    def __init__(self, example: Write) -> None:
        self.example: Final = example
        """The earliest of them."""
        self.unused: Final[list[Write]] = []
        """In the order of their calls."""
        self.revisions: Final[set[int]] = set()
        """The revisions at which the others are guessed to be."""

    def count_before(self, deadline: float) -> int:
        """Return the number of unused writes that started before the deadline."""
        return bisect_left(self.unused, deadline, key=_call)

    def take(self, revision: int, deadline: float) -> Write:
        """Use the latest write that is early enough. The earlier ones fit wherever that one does."""
        self.revisions.add(revision)
        return self.unused.pop(self.count_before(deadline) - 1)

    def give_back(self, revision: int, write: Write) -> None:
        """Undo `take`."""
        self.revisions.remove(revision)
        insort(self.unused, write, key=_call)


def _call(write: Write) -> int:
    return write.row.call


class Writers:
    """The known writes by their revision, and the writes that can have made the other revisions."""

    def __init__(self, records: Records, frontier: RevisionFrontier | None, tally: Tally) -> None:
        """Report the changes that no write can have made. `frontier` is None to ignore real time."""
        self.at: Final[dict[int, Write]] = {}
        self.open: Final[dict[int, list[Change]]] = {}
        """The changes that clients saw at each revision whose write must be guessed."""
        self.claims: Final = records.claims
        self.leased: Final = {
            key
            for write in watched(chain(records.unplaced, *records.claims.values()))
            for key, _ in write.leased or ()
        }
        """The keys that a revocation may delete, depending on their value."""
        self._shown, self._refused, self._frontier = records.shown, records.refused, frontier
        self._by_change: dict[tuple[Key, Hashable], list[WriteClass]] = {}
        self._putting: dict[Key, list[WriteClass]] = {}
        self._clearing: list[WriteClass] = []
        kinds = self._index(records.unplaced)
        for revision, write in watched(records.acknowledged):
            other = self.at.setdefault(revision, write)
            if other is not write and tally.is_first(DUPLICATE_REVISION, write.row):
                tally.explain(
                    DUPLICATE_REVISION, None, f"two different writes have revision {revision}",
                    [line_of_write(other, revision), line_of_write(write, revision)],
                    "Each revision belongs to one write. If the system went back to an earlier "
                    "state and counted up again, one of the two writes is lost.",
                )  # fmt: skip
        for change in watched(records.shown):
            if change[2] not in self.at:
                self.open.setdefault(change[2], []).append(change)
        self._place_unique_writes()
        self._unplaced = [(write.row.call, kind) for kind in kinds for write in kind.unused]
        self._unplaced.sort(key=_FIRST)
        for change, reader in watched(records.shown.items()):
            maker = self.at.get(change[2])
            if maker and not (maker.makes(change[0], change[1]) and maker.row.call < reader.end):
                self._mismatch(change, maker).report(tally)

    def _index(self, unplaced: list[Write]) -> Iterable[WriteClass]:
        kinds: dict[Hashable, WriteClass] = {}
        for write in watched(unplaced):
            request = write.changes, write.cleared, write.conditions, write.leased
            if (kind := kinds.get(request)) is None:
                kind = kinds[request] = WriteClass(write)
                for key, value in write.changes:
                    self._by_change.setdefault((key, value), []).append(kind)
                    if value is not None:
                        self._putting.setdefault(key, []).append(kind)
                if write.cleared is not None:
                    self._clearing.append(kind)
            kind.unused.append(write)
        return kinds.values()

    def _place_unique_writes(self) -> None:
        """Place each write that is the only source of a value that a client saw."""
        for revision, changes in watched(sorted(self.open.items())):
            for key, value, _ in changes:
                kinds = () if value is None else self._by_change.get((key, value), ())
                if len(kinds) == 1 and kinds[0].unused == [kinds[0].example]:
                    if kinds[0].example.row.call < self.deadline(revision):
                        self.at[revision] = kinds[0].unused.pop()
                        del self.open[revision]
                    break

    def deadline(self, revision: int) -> float:
        """Return the rank before which the write of a revision must have started."""
        if self._frontier is not None:
            return self._frontier.deadline(revision)
        return min((self._shown[change].end for change in self.open.get(revision, ())), default=inf)

    def kinds_for(self, revision: int) -> Iterator[WriteClass]:
        """Yield the kinds of write that make every change that was seen at an open revision."""
        changes = self.open[revision]
        key, value, _ = max(changes, key=lambda change: change[1] is not None)
        kinds = self.deleting(key) if value is None else self._by_change.get((key, value), [])
        return (k for k in kinds if all(k.example.makes(c[0], c[1]) for c in changes))

    def claimants(self, revision: int) -> Iterator[WriteClass]:
        """Yield a kind for each delete that returned this revision and can have made it."""
        for write in self.claims.get(revision, ()):
            fits = all(write.makes(key, value) for key, value, _ in self.open.get(revision, ()))
            if fits and write.row.call < self.deadline(revision):
                kind = WriteClass(write)
                kind.unused.append(write)
                yield kind

    def count_unplaced(self, deadline: float) -> int:
        """Return the number of writes that a guess can use, and that started before the deadline."""
        return bisect_left(self._unplaced, deadline, key=_FIRST)

    def latest_kinds(self, deadline: float) -> Iterator[WriteClass]:
        """Yield each kind of those writes once, beginning with the one that started last."""
        seen: set[WriteClass] = set()
        for place in reversed(range(self.count_unplaced(deadline))):
            if (kind := self._unplaced[place][1]) not in seen:
                seen.add(kind)
                yield kind

    def creatable_keys(self) -> Iterable[Key]:
        """Return the keys for which `putting` has a kind."""
        return self._putting.keys()

    def deleting(self, key: Key) -> list[WriteClass]:
        """Return the kinds of write that delete a key."""
        clearing = (kind for kind in self._clearing if kind.example.makes(key, None))
        return [*self._by_change.get((key, None), ()), *clearing]

    def putting(self, key: Key) -> list[WriteClass]:
        """Return the kinds of write that give a key a value."""
        return self._putting.get(key, [])

    def reader(self, change: Change) -> Row:
        """Return the first operation that returned a change."""
        return self._shown[change]

    def sighting(self, change: Change) -> Line:
        """Return the line of the first operation that returned a change."""
        return line(self._shown[change], f"returned {describe_change(change)}")

    def reaching(self, revision: int) -> list[Line]:
        """Return the line of the first operation that showed a revision, if real time counts."""
        rows = [self._frontier.first_showing(revision)] if self._frontier else []
        return [line(row, f"showed that the store had reached revision {revision}") for row in rows]

    def _refusal(self, change: Change) -> list[Line]:
        """Return the line of a transaction that asked for this change, but reported a mismatch."""
        row = self._refused.get(change[:2])
        is_earlier = row is not None and row.call < self._shown[change].end
        return [line(row, "reported that its condition failed")] if row and is_earlier else []

    def unwritten(self, revision: int) -> MvccFinding:
        """Return the finding for a revision that no write is left to fill."""
        if revision not in self.open:
            assert self._frontier is not None, "only a gapless store must use every revision"
            reached = self._frontier.first_showing(revision)
            return MvccFinding(SKIPPED_REVISION, reached, lambda: Words(
                None, f"no write made revision {revision}", self.reaching(revision),
                "Every revision must belong to a write of the history. No acknowledged write "
                "returned it, and no write with unknown outcome is left that can have made it.",
            ))  # fmt: skip
        changes = self.open[revision]
        for claim in self.claims.get(revision, ()):
            if claim.makes(*changes[0][:2]) and claim.row.call > self._shown[changes[0]].end:
                return self._mismatch(changes[0], claim)
        return MvccFinding(Anomaly.NEVER_WRITTEN, self._shown[changes[0]], lambda: Words(
            changes[0][0], f"a result shows revision {revision}, which no client had written",
            [*self._refusal(changes[0]), *map(self.sighting, changes[:2])],
            f"No acknowledged write returned revision {revision}, and no write with unknown "
            "outcome is left that can have made it.",
        ))  # fmt: skip

    def _mismatch(self, change: Change, write: Write) -> MvccFinding:
        key, value, revision = change
        if write.makes(key, value):
            return MvccFinding(Anomaly.FUTURE_READ, self._shown[change], lambda: Words(
                key, f"revision {revision} was seen before the write that made it had started",
                [line_of_write(write, revision), self.sighting(change)],
                "A result cannot depend on a later request.",
            ))  # fmt: skip
        return MvccFinding(Anomaly.NEVER_WRITTEN, self._shown[change], lambda: Words(
            key, f"a result shows a change that the write of revision {revision} did not make",
            [*self._refusal(change), line_of_write(write, revision), self.sighting(change)],
            "Each revision has one write.",
        ))  # fmt: skip
