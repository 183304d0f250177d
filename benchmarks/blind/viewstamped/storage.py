"""A replica's durable state: a log in numbered segments, and one snapshot.

Each record has the view, the log's view and the commit number, and replaces the entries from some
position on. A crash therefore never leaves a part of such a change.
"""

# Importing pathlib would slow down every restart.
# ruff: noqa: PTH107, PTH110, PTH123, PTH208

import json
import os
from threading import Lock  # noqa: TID251

from benchmarks.blind.journal import BUG, Journal, replace_file, sync_directory

SEGMENT_RECORDS = 32

Command = list[str]
"""An operation's name, its key and its arguments. A cas of an absent key has the old value ""."""
Snapshot = tuple[int, dict[str, str]]
"""A position in the log, and the data at that position."""


class Segment(Journal):
    """One file of the log."""

    def close(self) -> None:
        """Store the pending records, and close the file."""
        if BUG == "unsynced-rollover":
            os.write(self._file, self._pending)
        else:
            self.sync()
        os.close(self._file)


class SnapshotFile:
    """The file `snapshot`, which any thread may replace by a later one."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._position = 0

    def load(self) -> Snapshot:
        """Return the stored snapshot, or the empty one."""
        if not os.path.exists("snapshot"):
            return 0, {}
        with open("snapshot", "rb") as file:
            self._position, data = json.load(file)
        return self._position, data

    def store(self, snapshot: Snapshot) -> None:
        """Make this snapshot durable, unless a later one is."""
        with self._lock:
            if snapshot[0] <= self._position:
                return
            contents = json.dumps(snapshot).encode()
            if BUG == "snapshot-in-place":
                with open("snapshot", "wb") as file:
                    file.write(contents)
                    file.flush()
                    os.fsync(file.fileno())
                sync_directory()
            else:
                replace_file("snapshot", contents)
            self._position = snapshot[0]


class Log:
    """The entries after position `base`. Changes are durable once `sync` has returned."""

    def __init__(self, base: int) -> None:
        self.view = 0
        self.entries_view = 0
        """The last view whose primary has confirmed or replaced all entries."""
        self.base = self.commit = base
        self._entries: list[Command] = []
        self._highest: dict[int, int] = {}
        """The highest position in each segment, from the oldest segment on."""
        self._number = self._records = 0
        names = [name.removeprefix("log-") for name in os.listdir() if name.startswith("log-")]
        for name in sorted(names, key=str if BUG == "segment-order" else int):
            self._replay(int(name))
        self._number = max(self._highest, default=0)
        self._segment = self._create_segment()
        self.store_view()

    @property
    def last(self) -> int:
        """The position of the last entry."""
        return self.base + len(self._entries)

    def entry(self, position: int) -> Command:
        """Return the entry at a position after `base`."""
        return self._entries[position - self.base - 1]

    def entries_after(self, position: int) -> list[Command]:
        """Return the entries after a position that is at least `base`."""
        return self._entries[position - self.base :]

    def write(self, after: int, entries: list[Command]) -> None:
        """Replace the entries after a position, and store the views and the commit number."""
        self._replace(after, entries)
        self._segment.append(self.view, self.entries_view, self.commit, after, entries)
        self._records += 1
        if self._records >= SEGMENT_RECORDS:
            self._segment.close()
            self._segment = self._create_segment()
            self.store_view()  # the older segments may be removed

    def store_view(self) -> None:
        """Store the views and the commit number."""
        self.write(self.last, [])

    def sync(self) -> None:
        """Make all changes durable."""
        self._segment.sync()

    def compact(self, base: int) -> None:
        """Drop the entries up to a position, which a durable snapshot must cover."""
        if base <= self.base:
            return
        del self._entries[: base - self.base]
        self.base = base
        self.sync()
        for number, highest in [*self._highest.items()]:
            if highest > base or number == self._number:
                break
            os.remove(f"log-{number}")
            del self._highest[number]

    def _replay(self, number: int) -> None:
        self._number, self._highest[number] = number, 0
        segment = Segment(f"log-{number}")
        for self.view, self.entries_view, commit, after, entries in segment.recover():
            if after > self.last:
                raise ValueError(f"log-{number} resumes after {after}, but the log ends earlier")
            self._replace(after, entries)
            self.commit = max(self.commit, commit)
        segment.close()

    def _replace(self, after: int, entries: list[Command]) -> None:
        self._entries[max(0, after - self.base) :] = entries[max(0, self.base - after) :]
        self._highest[self._number] = max(self._highest[self._number], after + len(entries))

    def _create_segment(self) -> Segment:
        self._number += 1
        self._highest[self._number] = self._records = 0
        segment = Segment(f"log-{self._number}")
        sync_directory()
        return segment
