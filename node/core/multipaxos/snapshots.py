"""Store snapshots, which replace the truncated part of the log, and serve them to peers in chunks.

`download` describes the transfer. This side keeps no state for a peer: it answers each request with
one chunk.
"""

from dataclasses import dataclass
from typing import Final
from zlib import crc32

from gong.node.core.interface import Snapshot
from gong.node.core.log import Log
from gong.node.core.multipaxos.messages import Chunk, FetchChunk

Name = tuple[int, int]
"""A snapshot's slot and checksum, which identify its bytes."""

_KEPT_FOR: Final = 200
"""The election timeouts for which an interrupted transfer can resume after a newer snapshot was
taken: a minute by default.
"""

_KEPT_MAX: Final = 3
"""The limit on snapshots that are kept for peers, because each one occupies the disk."""


@dataclass(slots=True)
class _Served:
    snapshot: Snapshot
    read_at: int
    is_finished: bool
    """Whether the last request was for the last chunk."""


class SnapshotStore:
    """Holds the newest snapshot, and older ones for as long as peers are reading them."""

    def __init__(self, newest: Snapshot | None) -> None:
        self.newest = newest
        self._served: dict[Name, _Served] = {}
        """The snapshots that peers have read, least recently read first."""

    @property
    def slot(self) -> int:
        """The last slot of the newest snapshot; 0 if there is none."""
        return 0 if self.newest is None else self.newest.slot

    def put(self, snapshot: Snapshot, now: int, timeout: int) -> None:
        """Store a newer snapshot. Keep those that peers are reading, or they might never finish.

        `timeout` is the election timeout.
        """
        assert snapshot.slot > self.slot, f"{snapshot.slot} after {self.slot}"
        self.newest = snapshot
        needed = [
            (name, served)
            for name, served in self._served.items()
            if now - served.read_at < (timeout if served.is_finished else _KEPT_FOR * timeout)
        ]
        self._served = dict(needed[-_KEPT_MAX:])

    def chunk(self, wanted: FetchChunk | None, bytes_max: int, now: int) -> Chunk | None:
        """Return the `wanted` chunk, or else the newest snapshot's first; None if there is none."""
        if self.newest is None:
            return None
        name, snapshot, offset = _name(self.newest), self.newest, 0
        if wanted is not None:
            asked = (wanted.slot, wanted.checksum)
            found = self._served[asked].snapshot if asked in self._served else snapshot
            if _name(found) == asked and wanted.offset < len(found.image):
                name, snapshot, offset = asked, found, wanted.offset
        size = len(snapshot.image)
        self._served.pop(name, None)
        self._served[name] = _Served(snapshot, now, is_finished=offset + bytes_max >= size)
        slot, checksum = name
        return Chunk(slot, size, checksum, offset, snapshot.image[offset : offset + bytes_max])


def _name(snapshot: Snapshot) -> Name:
    checksum = snapshot.checksum
    return snapshot.slot, crc32(snapshot.image[:]) if checksum is None else checksum


def truncation_point(log: Log, slot: int, *, slots_kept: int, bytes_kept: int) -> int:
    """Return the slot up to which the log can be truncated, given a snapshot of `slot`.

    Some earlier slots are kept for peers that lag a little, because a few entries are faster to
    send than a whole state.
    """
    upto, size = slot, 0
    lowest = max(log.truncated_upto, slot - slots_kept)
    while upto > lowest:
        entry = log.get(upto)
        assert entry is not None, f"slot {upto} is chosen and a hole"
        size += sum(len(command.body) for command in entry.value.commands)
        if size > bytes_kept:
            break
        upto -= 1
    return max(upto, log.truncated_upto)
