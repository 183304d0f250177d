"""Snapshot transfer in leaderless protocols.

Each replica serves its newest snapshot, and downloads one snapshot at a time.
"""

from typing import Final

from gong.node.core.group_context import GroupContext
from gong.node.core.interface import Snapshot
from gong.node.core.multipaxos.download import Downloader
from gong.node.core.multipaxos.messages import Chunk, FetchChunk
from gong.node.core.multipaxos.snapshots import SnapshotStore
from gong.node.marks import sometimes
from gong.node.types import ReplicaId

_SNAPSHOT = sometimes("a lagging replica gets a snapshot in a leaderless protocol")

NOT_HEARD: Final = "no peer has reported its progress yet"
"""The lag of a replica that has just started, and cannot know how much it has missed."""


class SnapshotExchange:
    """The snapshot that one replica serves, and the snapshot that it is downloading."""

    def __init__(self, context: GroupContext, snapshot: Snapshot | None) -> None:
        """`snapshot` is the newest durable snapshot."""
        self._context = context
        self.store: Final = SnapshotStore(snapshot)
        self.downloader = Downloader(context.settings)
        self._source = context.me
        """The replica that is sending the download. Other replicas may have other snapshots."""
        self._is_saving = False

    @property
    def is_busy(self) -> bool:
        """Whether a snapshot is arriving or being saved, so that no other peer need be asked."""
        downloader = self.downloader
        is_arriving = downloader.download is not None and not downloader.is_stalled(
            self._context.now
        )
        return is_arriving or self._is_saving

    def describe(self) -> str:
        """Describe the progress for an operator, or return "" if there is no transfer."""
        if self._is_saving:
            return "it is installing a snapshot"
        return self.downloader.describe(self._context.now)

    def retransmit(self, executed: int) -> None:
        """Request missing chunks again, unless slot `executed` covers them. Called every heartbeat."""
        self.downloader.drop_if_covered(executed)
        self._request_chunks()

    def _request_chunks(self) -> None:
        for request in self.downloader.requests(self._context.now):
            self._context.outbox.send(self._source, request)

    def send(self, to: ReplicaId, wanted: FetchChunk | None = None) -> None:
        """Send the `wanted` chunk, or else the first chunk of the newest snapshot."""
        context = self._context
        chunk = self.store.chunk(wanted, context.settings.chunk_bytes_max, context.now)
        if chunk is not None:
            context.outbox.send(to, chunk)

    def on_chunk(self, sender: ReplicaId, chunk: Chunk, executed: int) -> None:
        """Process a chunk. `executed` is the last slot that this replica has executed."""
        if chunk.slot <= executed or self._is_saving:
            return
        if not self.downloader.on_chunk(chunk, self._context.now):
            return
        self._source = sender
        download = self.downloader.take_complete()
        if download is None:
            self._request_chunks()
            return
        outbox = self._context.outbox
        snapshot = download.snapshot()
        if snapshot is not None:
            _SNAPSHOT.hit()
            self._is_saving = True
            outbox.note(f"received a snapshot of slot {snapshot.slot}")
            outbox.received = snapshot

    def keep(self, snapshot: Snapshot, *, is_received: bool) -> None:
        """Note that `snapshot` is durable, and serve it if it is the newest."""
        if is_received:
            self._is_saving = False
        if snapshot.slot > self.store.slot:
            timeout = self._context.settings.election_timeout_ticks
            self.store.put(snapshot, self._context.now, timeout)
