"""A replica's durable state: its epoch, its vote, its log and its checkpoint."""

# Importing pathlib would slow down every restart.
# ruff: noqa: PTH123

import json
from typing import Any, NamedTuple

from benchmarks.blind.journal import Journal, replace_file

Entry = list[Any]
"""An epoch, and then the words of a command. The first entry of an epoch has no command."""
_RETAINED = 32
"""So many entries before a checkpoint stay in memory, for a backup that is slightly behind."""


class Checkpoint(NamedTuple):
    """The data after the entry `last`."""

    last: int
    starts: list[list[int]]
    """Each epoch that has an entry, with the index of its first."""
    items: list[tuple[str, str]]


class Storage:
    """The log holds the entries after `base`. Changes are durable once `sync` has returned."""

    def __init__(self) -> None:
        self.epoch = self.vote = 0
        self._journal = Journal("log")
        logged: dict[int, Entry] = {}
        for kind, *fields in self._journal.recover():
            if kind == "vote":
                self.epoch, self.vote = fields
            elif kind == "rollback":
                logged = {index: entry for index, entry in logged.items() if index <= fields[0]}
            else:
                logged[fields[0]] = fields[1]
        try:
            with open("checkpoint", "rb") as file:
                self.checkpoint = Checkpoint(*json.load(file))
        except FileNotFoundError:
            self.checkpoint = Checkpoint(0, [[0, 0]], [])
        self.base, self.starts = self.checkpoint.last, [*self.checkpoint.starts]
        self._entries: list[Entry] = []
        while self.last + 1 in logged:
            self._add(logged[self.last + 1])
        self.synced = self.last

    @property
    def last(self) -> int:
        """The index of the last entry."""
        return self.base + len(self._entries)

    @property
    def last_epoch(self) -> int:
        """The epoch of the last entry."""
        return self.starts[-1][0]

    def between(self, after: int, last: int) -> list[Entry]:
        """Return the entries after an index, which is at least `base`, up to another."""
        return self._entries[after - self.base : last - self.base]

    def end_of(self, epoch: int) -> tuple[int, int]:
        """Return the latest epoch up to this one that has an entry, and its last index."""
        end = self.last
        for found, start in reversed(self.starts):
            if found <= epoch:
                return found, end
            end = start - 1
        raise AssertionError("every log begins with epoch 0")

    def set_vote(self, epoch: int, vote: int) -> None:
        """Record the epoch, and the node that has its vote or 0."""
        self.epoch, self.vote = epoch, vote
        self._journal.append("vote", epoch, vote)

    def append(self, entry: Entry) -> None:
        """Add an entry."""
        self._add(entry)
        self._journal.append("entry", self.last, entry)

    def roll_back(self, last: int) -> None:
        """Delete the entries after an index."""
        del self._entries[last - self.base :]
        self.starts = self._starts_until(last)
        self._journal.append("rollback", last)

    def sync(self) -> None:
        """Make all changes durable."""
        self._journal.sync()
        self.synced = self.last

    def take_checkpoint(self, last: int, data: dict[str, str]) -> None:
        """Store the data after an entry of this log."""
        self.store(Checkpoint(last, self._starts_until(last), [*data.items()]))

    def store(self, checkpoint: Checkpoint) -> None:
        """Store a checkpoint that agrees with this log, and drop the entries that it replaces."""
        self.sync()  # a crash must not leave the checkpoint with an older epoch or a rolled back log
        replace_file("checkpoint", json.dumps(checkpoint).encode())
        self.checkpoint = checkpoint
        if checkpoint.last > self.last:
            self.base, self.starts, self._entries = checkpoint.last, [*checkpoint.starts], []
        elif (dropped := checkpoint.last - _RETAINED - self.base) > 0:
            del self._entries[:dropped]
            self.base += dropped
        rest = enumerate(self.between(checkpoint.last, self.last), start=checkpoint.last + 1)
        entries = [("entry", index, entry) for index, entry in rest]
        self._journal.rewrite([("vote", self.epoch, self.vote), *entries])

    def _starts_until(self, last: int) -> list[list[int]]:
        return [start for start in self.starts if start[1] <= last]

    def _add(self, entry: Entry) -> None:
        self._entries.append(entry)
        if entry[0] != self.last_epoch:
            self.starts.append([entry[0], self.last])
