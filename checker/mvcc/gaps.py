"""Find the revisions whose write no client saw, for a store that never skips a revision.

Each of them needs a write with unknown outcome. Counting those writes is often enough to prove that the
store skipped one. Otherwise `guesses` looks for writes that no result contradicts.
"""

lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.mvcc.records import Records
lazy from gong.checker.mvcc.writers import Writers


def unseen_revisions(records: Records, writers: Writers, tally: Tally) -> list[int]:
    """Return them in ascending order, or report the first one for which no write is left.

    The store may have had other clients before the history, so the revisions start after the lowest
    one that a read or a write returned. A watch may lag behind that one.
    """
    highest = max((revision for _, revision in records.reached), default=0)
    lowest = min((r for row, r in records.reached if row.f != "watch"), default=highest)
    unseen: list[int] = []
    needed = 0
    for revision in watched(range(lowest + 1, highest + 1)):
        if revision in writers.at:
            continue
        needed += revision not in writers.claims
        if revision in writers.open:
            continue
        if writers.count_unplaced(writers.deadline(revision)) < needed:
            writers.unwritten(revision).report(tally)
            return []
        unseen.append(revision)
    return unseen
