"""One acceptor's log: the last value accepted in each slot, and how many slots are chosen.

    slot      1    2    3    4    5    6
    entry     a    b    c    .    e    f        . is a hole: nothing accepted there
              └─ chosen ─┘
              chosen_upto = 3

A *chosen* slot never changes again. Above `chosen_upto`, entries may be overwritten by higher
ballots, and some may be chosen without this replica knowing.

    slot      1    2    3    4    5    6
              └ truncated ┘  d    e    f        a snapshot covers slots 1 to 3
                   truncated_upto = 3

A *truncated* slot is chosen, and its entry is gone. A peer that fetches it gets the snapshot.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from gong.node.core.ballot import Ballot
from gong.node.types import Command, ReplicaId, ReplicaInfo

_FREEING_STEPS: Final = 50
"""The calls of `Log.free_some` that free a truncated log: half a second, with one call per tick."""


@dataclass(frozen=True, slots=True)
class Noop:
    """An explicit value that changes nothing: it fills a hole so that later slots can execute.

    It must be a real value. If a no-op were represented as the absence of a value, a chosen no-op
    could be overwritten.
    """

    commands = ()


@dataclass(frozen=True, slots=True)
class Batch:
    """Commands that share one slot, executed in this order."""

    commands: tuple[Command, ...]


@dataclass(frozen=True, slots=True)
class Members:
    """The members from the next slot on: see `gong.node.core.multipaxos.reconfiguration`."""

    replicas: tuple[ReplicaInfo, ...]
    """All members, in ascending order of ID."""
    removed: tuple[ReplicaId, ...]
    """Every replica that has ever been removed."""

    commands = ()

    def __post_init__(self) -> None:
        numbers = [info.replica for info in self.replicas]
        if not numbers or numbers != sorted(dict.fromkeys(numbers)):
            raise ValueError(f"members {numbers}: expected distinct replica IDs in ascending order")


Value = Noop | Batch | Members


@dataclass(frozen=True, slots=True)
class Entry:
    """A value with the slot and the ballot in which it was accepted."""

    slot: int
    ballot: Ballot
    value: Value

    def __post_init__(self) -> None:
        check_slot(self.slot)


def check_slot(slot: int) -> None:
    """Raise `ValueError` for a slot number that cannot exist, as for any invalid message field."""
    if slot < 1:
        raise ValueError(f"slot {slot}: slots are numbered from 1")


class Log:
    """Entries by slot, counted from 1. Owned by one acceptor; keeps no file."""

    def __init__(self) -> None:
        self._entries: list[Entry | None] = []
        """The entries of the slots after `truncated_upto`."""
        self._unfreed: list[Entry | None] = []
        self._freed_at_once = 1
        self.truncated_upto = 0
        """Every slot up to this one is chosen, and its entry is no longer here."""
        self.chosen_upto = 0
        """Every slot up to this one is chosen, and its entry is here unless it was truncated."""

    @property
    def accepted_upto(self) -> int:
        """The highest slot with an entry, or that was truncated; 0 when there is none."""
        return self.truncated_upto + len(self._entries)

    def get(self, slot: int) -> Entry | None:
        """Return the entry accepted in `slot`, if any. The slot must not be truncated."""
        assert slot > self.truncated_upto, f"slot {slot} was truncated with {self.truncated_upto}"
        place = slot - self.truncated_upto - 1
        return self._entries[place] if place < len(self._entries) else None

    def put(self, entry: Entry) -> None:
        """Accept `entry`, replacing what its slot held. A chosen slot keeps its value."""
        held = self.get(entry.slot)
        if entry.slot <= self.chosen_upto:
            assert held is not None
            assert held.value == entry.value, f"slot {entry.slot} is chosen: {held} is not {entry}"
        missing = entry.slot - self.accepted_upto
        if missing > 0:
            self._entries.extend([None] * missing)
        self._entries[entry.slot - self.truncated_upto - 1] = entry

    def choose(self, slot: int) -> Entry:
        """Note that the next slot is chosen; returns its entry."""
        assert slot == self.chosen_upto + 1, f"slot {slot} after {self.chosen_upto}"
        entry = self.get(slot)
        assert entry is not None, f"slot {slot} is a hole"
        self.chosen_upto = slot
        return entry

    def entries(self, first: int, last: int) -> Iterator[Entry]:
        """Yield the entries of slots `first` … `last`, skipping holes. None may be truncated."""
        assert first > self.truncated_upto, f"{first} was truncated with {self.truncated_upto}"
        before = self.truncated_upto + 1
        for entry in self._entries[first - before : max(0, last + 1 - before)]:
            if entry is not None:
                yield entry

    def truncate(self, upto: int) -> None:
        """Discard the entries up to `upto`. They must be chosen and covered by a snapshot."""
        assert self.truncated_upto <= upto <= self.chosen_upto, f"{upto} of {self.chosen_upto}"
        count = upto - self.truncated_upto
        self._unfreed = self._entries[:count]
        self._freed_at_once = len(self._unfreed) // _FREEING_STEPS + 1
        del self._entries[:count]
        self.truncated_upto = upto

    def free_some(self) -> None:
        """Free a share of the truncated entries. A million commands at once would take 50 ms."""
        del self._unfreed[-self._freed_at_once :]

    def skip_to(self, upto: int) -> None:
        """Mark all slots up to `upto` as chosen and truncated, regardless of their entries."""
        assert upto > self.chosen_upto, f"{upto} after {self.chosen_upto}"
        # The entries in these slots may not be the chosen values, so they must not be kept.
        del self._entries[: upto - self.truncated_upto]
        self.truncated_upto = self.chosen_upto = upto
