"""Separate the state with which a watch begins, as in Kubernetes, from the changes that follow it.

The initial events come in any order, and nothing marks their end. They need no mark: later creations of
other keys only extend the state. So the longest run of puts on distinct keys must be the whole state
just before whatever the watch delivers next.
"""

from collections.abc import Sequence
from itertools import chain

lazy from gong.checker.limits import watched
lazy from gong.checker.mvcc.records import (
    Batch,
    Change,
    Key,
    Records,
    Snapshot,
    WatchRecord,
    of_key,
)


def separate_initial_events(records: Records, watches: Sequence[WatchRecord]) -> None:
    """Replace the initial events of these watches with snapshots."""
    lasting = _never_deleted(records) if watches else []
    for watch in watched(watches):
        state, revision = _initial_state(watch.batches)
        watch.batches = _without_first(len(state), watch.batches)
        row, rows = watch.row, tuple(state[key] for key in sorted(state))
        watch.initial_events = rows
        if revision is not None:
            watch.revision = revision + 1
            records.add(revision, Snapshot(row, watch.start, watch.end, rows, is_initial=True))
        elif state:
            # The revision of the state is unknown, so an omitted key may have been deleted by then.
            # A watch that broke may omit any key.
            revision = max(made for _, _, made in rows)
            records.reached.append((row, revision))
            due = [key for key in lasting if watch.start <= key < watch.end] if row.is_ok else []
            for key in dict.fromkeys((*state, *due)):
                snapshot = of_key(row, key, (state[key],) if key in state else (), is_initial=True)
                if not watch.start <= key < watch.end:
                    snapshot.start, snapshot.end = watch.start, watch.end
                records.add(revision, snapshot)


def _initial_state(batches: Sequence[Batch]) -> tuple[dict[Key, Change], int | None]:
    """Return the rows, and their revision if anything follows them."""
    state: dict[Key, Change] = {}
    for batch in batches:
        if isinstance(batch, int):
            return state, batch
        for event in batch:
            key, value, revision = event
            if value is None or key in state:
                while state and next(reversed(state.values()))[2] >= revision:
                    state.popitem()  # it is a change, such as a part of the same transaction
                return state, revision - 1
            state[key] = event
    return state, None


def _without_first(count: int, batches: Sequence[Batch]) -> list[Batch]:
    for place, batch in enumerate(batches):
        if isinstance(batch, int):
            return [*batches[place:]]
        if count < len(batch):
            return [batch[count:], *batches[place + 1 :]]
        count -= len(batch)
    return []


def _never_deleted(records: Records) -> list[Key]:
    """Return the keys that some write puts and that no write deletes."""
    acknowledged = (write for _, write in records.acknowledged)
    writes = [*chain(acknowledged, records.unplaced, *records.claims.values())]
    changes = [change for write in watched(writes) for change in write.changes]
    keys = {key for key, _ in changes} - {key for key, value in changes if value is None}
    cleared = {write.cleared for write in writes if write.cleared}
    return sorted(key for key in watched(keys) if not any(a <= key < b for a, b in cleared))
