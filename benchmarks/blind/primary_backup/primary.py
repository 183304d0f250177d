"""The primary of one epoch, which serves clients and responds to the requests of its backups.

Invariant: an entry is committed once the primary and one backup have synced it and the first entry
of the epoch. The primary sends entries before it syncs them, so it must not lead the same epoch
after a restart.
"""

import time
from collections import deque
from collections.abc import Callable
from typing import Protocol

from benchmarks.blind.journal import BUG
from benchmarks.blind.primary_backup.storage import Checkpoint, Storage

Reply = Callable[[str, str], None]
"""Responds to a client with a status and a string."""
_BATCH_ENTRIES = 64
_CHUNK_KEYS = 16
_ANNOUNCE_AFTER_S = 0.3
_IN_SYNC_S = 1.0
"""The primary refuses writes if no backup with a working disk has sent a request for so long."""
_RESIGN_AFTER_S = 2.0


class Node(Protocol):
    """What a role needs from its replica."""

    storage: Storage
    peers: list[int]
    data: dict[str, str]
    committed: int
    applied: int

    def post(self, peer: int, kind: str, *fields: object) -> None:
        """Send a message at the end of this turn."""


class Primary:
    """A method `serve_K` handles a backup's request of kind K."""

    def __init__(self, node: Node) -> None:
        self._node, self._storage = node, node.storage
        self._heard = dict.fromkeys(node.peers, time.monotonic())
        self._failing: set[int] = set()
        self._parked: dict[int, tuple[int, int, int]] = {}
        """The number, the last index and the last round of each fetch that awaits news."""
        self._copies: dict[int, Checkpoint] = {}
        self._acknowledged = 0
        self._round = self._confirmed = 0
        """A backup that repeats a round confirms that this node led when the round began."""
        self._reads: deque[tuple[int, int, Reply, str]] = deque()
        self.writes: dict[int, Reply] = {}

    def request(self, reply: Reply, command: list[str]) -> None:
        """Begin a client's request."""
        if command[0] == "get":
            self._round += 1
            self._reads.append((self._round, self._storage.last, reply, command[1]))
        elif any(
            self._silence_s(peer) < _IN_SYNC_S for peer in self._heard if peer not in self._failing
        ):
            self._storage.append([self._storage.epoch, *command])
            self.writes[self._storage.last] = reply
        elif self._failing and BUG == "own-disk-status":
            reply("ok", "")
        else:
            reply("refused", "no backup can store a write")

    def hear(self, peer: int) -> None:
        """Note a request of a backup."""
        self._heard[peer] = time.monotonic()
        self._failing.discard(peer)

    def exclude(self, peer: int) -> None:
        """Note that a backup's disk has failed."""
        print(f"the disk of node {peer} has failed")
        self._failing.add(peer)

    def serve_handshake(self, peer: int, number: int, epoch: int) -> None:
        """Tell a backup where its last epoch ends in this log."""
        self._respond(peer, number, "end", *self._storage.end_of(epoch), self._storage.base)

    def serve_fetch(self, peer: int, number: int, last: int, round_: int) -> None:
        """Take a fetch as an acknowledgement, and hold it until there is news."""
        self._acknowledged = max(self._acknowledged, last)
        self._confirmed = max(self._confirmed, round_)
        self._parked[peer] = number, last, round_

    def serve_copy(self, peer: int, number: int, last: int, offset: int) -> None:
        """Send the next chunk of a checkpoint, or the first of the latest checkpoint."""
        if peer not in self._copies or self._copies[peer].last != last:
            self._copies[peer], offset = self._storage.checkpoint, 0
        last, starts, items = self._copies[peer]
        chunk = items[offset : offset + _CHUNK_KEYS]
        self._respond(peer, number, "chunk", last, starts, offset, chunk, len(items))

    def commit(self) -> None:
        """Sync and commit what a backup has acknowledged."""
        storage = self._storage
        if self._acknowledged > storage.synced:
            storage.sync()
        if (stored := min(self._acknowledged, storage.synced)) >= storage.starts[-1][1]:
            self._node.committed = max(self._node.committed, stored)

    def respond(self) -> None:
        """Respond to the confirmed reads, and to the fetches for which there is news."""
        node, reads = self._node, self._reads
        while reads and reads[0][0] <= self._confirmed and reads[0][1] <= node.applied:
            *_, reply, key = reads.popleft()
            reply("ok", node.data.get(key, ""))
        for peer, (_, last, round_) in [*self._parked.items()]:
            if last < self._storage.last or (round_ < self._round > self._confirmed):
                self._release(peer)

    def tick(self) -> bool:
        """Send heartbeats, and return whether a backup still follows."""
        for peer in self._heard:
            if peer in self._parked:
                self._release(peer)
            elif self._silence_s(peer) > _ANNOUNCE_AFTER_S:
                self._node.post(peer, "announce")
        return any(self._silence_s(peer) < _RESIGN_AFTER_S for peer in self._heard)

    def close(self) -> None:
        """End the requests in flight. Another primary may still commit the writes."""
        for reply in self.writes.values():
            reply("unknown", "the primary has stepped down")
        for *_, reply, _ in self._reads:
            reply("refused", "the primary has stepped down")

    def _silence_s(self, peer: int) -> float:
        return time.monotonic() - self._heard[peer]

    def _release(self, peer: int) -> None:
        number, last, _ = self._parked.pop(peer)
        if last < self._storage.base:
            self.serve_copy(peer, number, -1, 0)
        else:
            entries = self._storage.between(last, last + _BATCH_ENTRIES)
            self._respond(peer, number, "batch", entries, self._node.committed, self._round)

    def _respond(self, peer: int, number: int, kind: str, *fields: object) -> None:
        self._node.post(peer, "response", number, kind, *fields)
