"""Download a snapshot from a peer, with several chunks in flight.

    lagging replica                 peer that has truncated slot 7
       │ ── Fetch from 7 ────────────▶ │
       │ ◀── Chunk 0 of 1..4000 ────── │     the first chunk answers the Fetch
       │ ── FetchChunk 1, 2 ─────────▶ │     one request for each chunk
       │ ◀── Chunk 1, 2 ────────────── │
       │ ── FetchChunk 3, 4, 5, 6 ───▶ │     the window grows until chunks begin to queue
       │  complete: save it, and skip the log to slot 4000 only when it is durable

Chunks share a connection with heartbeats and proposals, which would wait behind a long queue. The
window therefore shrinks when round trips get longer, as in TCP Vegas (Brakmo and Peterson, 1995).

Silence never ends a download. Equal states have equal bytes, so it resumes with any peer that has
the same snapshot. It starts over only if it has stalled and a peer offers a different snapshot.
"""

from bisect import bisect_right
from typing import Final
from zlib import crc32

from gong.node.core.interface import Snapshot
from gong.node.core.multipaxos.messages import Chunk, FetchChunk
from gong.node.core.settings import Settings
from gong.node.core.timeouts import ResponseTimer
from gong.node.marks import sometimes

_CHUNK_AGAIN = sometimes("a part of a snapshot comes twice")
_OVERTAKES = sometimes("a part of a snapshot overtakes an earlier part")
_BEGINS_ANEW = sometimes("a snapshot download is abandoned for another snapshot")
_RESUMES = sometimes("a snapshot download resumes after it has stalled")


class Download:
    """The bytes of one snapshot that have arrived. It is an `Image` of the gapless prefix."""

    def __init__(self, first: Chunk) -> None:
        self.slot: Final = first.slot
        self.size: Final = first.size
        self.checksum: Final = first.checksum
        self.chunk_bytes: Final = len(first.data)
        """The size of the sender's chunks."""
        self.ahead: Final[dict[int, bytes]] = {}
        """The chunks after a gap, by offset."""
        # The chunks are never joined, and are summed as they arrive, so that no step takes time in
        # proportion to the whole snapshot.
        self._parts: Final[list[bytes]] = []
        self._offsets: Final = [0]
        self._sum = 0

    def __len__(self) -> int:
        return self._offsets[-1]

    def __getitem__(self, part: slice, /) -> bytes:
        start, stop, _ = part.indices(len(self))
        offsets = self._offsets
        numbers = range(bisect_right(offsets, start) - 1, bisect_right(offsets, stop - 1))
        return b"".join(
            self._parts[number][max(0, start - offsets[number]) : stop - offsets[number]]
            for number in numbers
        )

    def includes(self, chunk: Chunk) -> bool:
        """Whether `chunk` belongs to this snapshot."""
        return (chunk.slot, chunk.size, chunk.checksum) == (self.slot, self.size, self.checksum)

    def add(self, chunk: Chunk) -> None:
        """Keep a chunk of this snapshot, unless it is a duplicate."""
        if chunk.offset < len(self):
            _CHUNK_AGAIN.hit()
            return
        if chunk.offset > len(self):
            _OVERTAKES.hit()
        self.ahead[chunk.offset] = chunk.data
        while (data := self.ahead.pop(len(self), None)) is not None:
            self._parts.append(data)
            self._offsets.append(len(self) + len(data))
            self._sum = crc32(data, self._sum)

    @property
    def is_complete(self) -> bool:
        """Whether all chunks have arrived."""
        return len(self) == self.size

    def snapshot(self) -> Snapshot | None:
        """Return the complete snapshot, or None if its checksum does not match."""
        assert self.is_complete
        if self._sum != self.checksum:
            return None
        return Snapshot(self.slot, self, checksum=self.checksum)


class Downloader:
    """Decides which chunks to request, and when. It downloads one snapshot at a time."""

    def __init__(self, settings: Settings) -> None:
        self._settings: Final = settings
        self.download: Download | None = None
        self._timer: Final = ResponseTimer(settings)
        self._came_at = 0
        """The tick at which the last chunk of the download arrived."""
        self._patience = 0
        """The ticks without a chunk after which the download has stalled."""
        self._offered_at: int | None = None
        """The tick at which a peer first offered another snapshot during this stall."""
        self._window = 2
        """How many chunks after the gapless prefix may be requested."""
        self._asked: Final[dict[int, tuple[int, int]]] = {}
        """For each offset in flight, the tick of its request and the window at that time."""
        self._repeated_upto = 0
        """Offsets up to this one were requested twice, so their round trips are not known."""
        self._shortest: int | None = None
        """The shortest round trip since the last timeout, which is that of an empty queue."""

    def is_stalled(self, now: int) -> bool:
        """Whether chunks have stopped arriving, so that it is time to look for another source."""
        return now - self._came_at >= self._patience

    def drop_if_covered(self, executed: int) -> None:
        """Drop the download if the replica has reached its slot through the log."""
        if self.download is not None and self.download.slot <= executed:
            self.download = None

    def on_chunk(self, chunk: Chunk, now: int) -> bool:
        """Process a chunk of a useful snapshot. Return whether it belongs to the download."""
        download = self.download
        if download is None or not download.includes(chunk):
            if chunk.offset != 0 or (download is not None and not self._gives_up(now)):
                return False
            if download is not None:
                _BEGINS_ANEW.hit()
            download = self.download = Download(chunk)
            self._asked.clear()
            self._repeated_upto = 0
        elif self.is_stalled(now):
            _RESUMES.hit()
        asked_at, window = self._asked.pop(chunk.offset, (None, 0))
        if asked_at is not None and chunk.offset > self._repeated_upto:
            self._adapt(now - asked_at, window)
        # Even a duplicate shows that the link is busy, and that the other chunks may yet follow.
        self._came_at, self._offered_at = now, None
        self._patience = max(self._timer.ticks, 2 * self._settings.election_timeout_ticks)
        self._timer.start(now)
        # Every requested chunk must be kept, even a short one. Otherwise it is requested again at
        # once, and its responses would keep the timer for a lost chunk from ever expiring.
        ahead_max = self._settings.chunks_in_flight_max * download.chunk_bytes
        if chunk.offset <= len(download) + ahead_max:
            download.add(chunk)
        return True

    def _gives_up(self, now: int) -> bool:
        """Whether to accept the offer of another snapshot.

        The offer may be the first sign that a partition has healed, so the source is asked again.
        """
        if not self.is_stalled(now):
            return False
        if self._offered_at is None:
            self._offered_at = now
            self._forget_requests()
        return now - self._offered_at >= self._settings.election_timeout_ticks

    def _forget_requests(self) -> None:
        """Treat the chunks in flight as lost."""
        self._repeated_upto = max([self._repeated_upto, *self._asked])
        self._asked.clear()
        self._window, self._shortest = max(self._window // 2, 1), None

    def _adapt(self, round_trip: int, window: int) -> None:
        """Grow the window, unless `window` has delayed other messages by more than a heartbeat."""
        self._timer.measured(round_trip)
        if self._shortest is None or round_trip < self._shortest:
            self._shortest = round_trip
        tolerated = self._shortest + self._settings.heartbeat_ticks
        if round_trip <= tolerated:
            self._window = min(self._window + 1, self._settings.chunks_in_flight_max)
        else:
            self._window = max(window * tolerated // round_trip, 1)

    def take_complete(self) -> Download | None:
        """Remove and return the download if it is complete."""
        download = self.download
        if download is None or not download.is_complete:
            return None
        self.download = None
        return download

    def requests(self, now: int) -> list[FetchChunk]:
        """Return the requests to send now: those that fill the window, or that have timed out."""
        download = self.download
        if download is None:
            return []
        if self._timer.has_expired(now):
            self._timer.back_off(now)
            self._forget_requests()
        end = min(download.size, len(download) + self._window * download.chunk_bytes)
        offsets = [
            offset
            for offset in range(len(download), end, download.chunk_bytes)
            if offset not in self._asked and offset not in download.ahead
        ]
        self._asked.update(dict.fromkeys(offsets, (now, self._window)))
        return [FetchChunk(download.slot, download.checksum, offset) for offset in offsets]

    def describe(self, now: int) -> str:
        """Describe the progress for an operator, or return "" if there is no download."""
        download = self.download
        if download is None:
            return ""
        progress = (
            f"it has {len(download) / 1e6:.1f} of {download.size / 1e6:.1f} MB"
            f" ({100 * len(download) // download.size}%) of the snapshot of slot {download.slot}"
        )
        if self.is_stalled(now):
            silent_s = (now - self._came_at) * self._settings.tick_ns / 1e9
            return f"{progress}, and has received nothing for {silent_s:.1f} s"
        return progress
