"""Compare revisions with real time, which only a strictly serializable store must respect.

A write must get a higher revision than any that a client had seen when the write started. A read of the
current state must be at least at the highest revision that a read or a write had returned by then.
"""

from bisect import bisect_left
from collections.abc import Iterable
from itertools import accumulate
from math import inf

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.mvcc.findings import line, line_of_write
lazy from gong.checker.mvcc.records import Records


class RevisionFrontier:
    """The highest revision that completed operations had shown, as a function of time."""

    def __init__(self, reached: Iterable[tuple[Row, int]]) -> None:
        ordered = sorted(reached, key=lambda pair: pair[0].end)
        self._rows = [row for row, _ in ordered]
        self._ends = [row.end for row in self._rows]
        self._highest = [0, *accumulate((revision for _, revision in ordered), max)]

    def before(self, row: Row) -> int:
        """Return the highest revision that had been shown when the operation started."""
        return self._highest[bisect_left(self._ends, row.call)]

    def first_showing(self, revision: int) -> Row:
        """Return the first operation to complete that shows this revision or a higher one."""
        return self._rows[bisect_left(self._highest, revision) - 1]

    def deadline(self, revision: int) -> float:
        """Return the rank before which the write of this revision must have started."""
        return self.first_showing(revision).end if revision <= self._highest[-1] else inf


def check_real_time(records: Records, frontier: RevisionFrontier, tally: Tally) -> None:
    """Report the reads and the acknowledged writes whose revision is too low."""
    # A feed may deliver a change before reads can see it, so watches do not count for reads.
    visible = frontier
    if records.watches:
        visible = RevisionFrontier(pair for pair in records.reached if pair[0].f != "watch")
    for row, revision in watched(records.current):
        if revision < (highest := visible.before(row)) and tally.is_first(Anomaly.STALE_READ, row):
            earlier = line(visible.first_showing(highest), f"returned revision {highest}")
            tally.explain(
                Anomaly.STALE_READ, row.key,
                f"a read missed revision {highest}, which existed before the read started",
                [earlier, line(row, f"returned the state at revision {revision}")],
                "A read must reflect every operation that completed before it started.",
            )  # fmt: skip
    for revision, write in watched(records.acknowledged):
        highest = frontier.before(write.row)
        if revision <= highest and tally.is_first(Anomaly.REORDERED_WRITES, write.row):
            earlier = line(frontier.first_showing(highest), f"returned revision {highest}")
            tally.explain(
                Anomaly.REORDERED_WRITES, write.row.key,
                f"a write got revision {revision} after the store had reached revision {highest}",
                [earlier, line_of_write(write, revision)],
                "A write that starts later must get a higher revision.",
            )  # fmt: skip
