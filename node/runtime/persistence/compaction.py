"""Write a shorter journal in the background, while the current one keeps taking records.

   current journal   … a b c ┊ d e f ┊ g ┊                    a, b, c: after the snapshot
   new journal         a b c   d e f   g ┊ h …
                     └ in the background ┘ └ the storage stage appends g and renames the file

The records after a snapshot are all those that were written while it was being saved. Their number
grows with the state, so no vote may wait until they have been written again.

Only after it has installed a peer's snapshot does a replica wait for the new journal, because the
old one would have a gap.
"""

from collections.abc import Sequence
from functools import partial
from typing import Any, Final

import trio

from gong.node.errors import NoSpace
from gong.node.runtime.persistence.journal import Journal, Successor
from gong.node.wire.codec import Codec

_SLICE_BYTES: Final = 256 * 1024
"""How much is encoded before other tasks run. A thread would hold the GIL for longer."""

_SHORT_BACKLOG: Final = 16
"""A backlog of this many records takes about as long to write as a usual group."""

_ROUNDS_MAX: Final = 4
"""A backlog shrinks with each round, unless the disk can hardly keep up anyway."""


class Compaction:
    """One new journal, from its first record until the storage stage takes it over."""

    def __init__(self, journal: Journal, codec: Codec[Any], records: Sequence[Any]) -> None:
        self._journal = journal
        self._codec = codec
        self.records = list(records)
        """All records of the new journal. The storage stage adds each one that it is given."""
        self.written = 0
        """How many of them are in the new file."""
        self.is_obsolete = False
        """Whether another switch has been submitted since, so that the file is not needed."""
        self._thread = trio.CapacityLimiter(1)

    async def write(self) -> Successor | None:
        """Write nearly all records. Return None, and leave no file, if it is obsolete or does not fit.

        Raises StorageError.
        """
        in_thread = partial(trio.to_thread.run_sync, limiter=self._thread)
        try:
            successor: Successor = await in_thread(self._journal.successor, await self._backlog())
        except NoSpace:
            return None
        try:
            for _ in range(_ROUNDS_MAX):
                if len(self.records) - self.written <= _SHORT_BACKLOG:
                    break
                await in_thread(successor.extend, await self._backlog())
        except NoSpace:
            return None
        except BaseException:
            successor.abandon()
            raise
        if self.is_obsolete:
            await in_thread(successor.discard)
            return None
        return successor

    async def _backlog(self) -> list[bytes]:
        """Encode the records that have not been written."""
        records, self.written = self.records[self.written :], len(self.records)
        encoded, size = [], 0
        for record in records:
            encoded.append(self._codec.encode(record))
            size += len(encoded[-1])
            if size >= _SLICE_BYTES:
                size = 0
                await trio.lowlevel.checkpoint()
        return encoded
