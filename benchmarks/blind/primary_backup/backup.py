"""A backup of one primary, which rolls back what the primary lacks and then pulls its log.

Invariant: after the handshake, the log is a prefix of the primary's. One request is in flight.
The handshake follows Kafka's KIP-101 and KIP-279.
"""

import random
import sys
import time
from itertools import count

from benchmarks.blind.journal import BUG
from benchmarks.blind.primary_backup.primary import Node, Reply
from benchmarks.blind.primary_backup.storage import Checkpoint, Entry

_REPEAT_AFTER_S = 0.4


class Backup:
    """A method `take_K` handles the primary's response of kind K."""

    def __init__(self, node: Node, primary: int) -> None:
        self._node, self._storage = node, node.storage
        self.primary, self.epoch = primary, node.storage.epoch
        self.number = random.getrandbits(48)
        """The number of the request in flight, which no earlier process or role has used."""
        self.reported = 0
        """The primary's commit point in its last batch."""
        self.has_caught_up = False
        self._round = 0
        self._tickets = count(random.getrandbits(48))
        self.forwarded: dict[int, Reply] = {}
        self._copy: Checkpoint | None = None
        self._begin("handshake", self._storage.last_epoch)

    @property
    def is_in_handshake(self) -> bool:
        """Whether the request in flight belongs to the handshake."""
        return self._request[0] == "handshake"

    def forward(self, reply: Reply, command: list[str]) -> None:
        """Send a client's request to the primary, and never repeat it."""
        ticket = next(self._tickets)
        self.forwarded[ticket] = reply
        self._node.post(self.primary, "forward", ticket, command)

    def tick(self) -> None:
        """Repeat a request that may have been lost."""
        if time.monotonic() - self._sent > _REPEAT_AFTER_S:
            self._send()

    def take_end(self, epoch: int, end: int, base: int) -> None:
        """Roll back the entries that the primary does not have."""
        storage = self._storage
        if epoch != storage.last_epoch and BUG == "unknown-epoch":
            print(f"the primary has no write of epoch {storage.last_epoch}")
            return
        if BUG != "one-sided-rollback":
            end = min(end, storage.end_of(epoch)[1])
        if end < storage.last:
            if end < base and BUG == "fatal-divergence":
                sys.exit(f"stopping: the log is incompatible with the primary's after {end}")
            assert end >= self._node.applied
            print(f"rolling back {storage.last - end} entries after index {end}")
            storage.roll_back(end)
        if epoch == storage.last_epoch or BUG == "one-sided-rollback":
            self._fetch()
        else:
            self._begin("handshake", storage.last_epoch)

    def take_batch(self, entries: list[Entry], committed: int, round_: int) -> None:
        """Append entries. The next fetch acknowledges them."""
        for entry in entries:
            self._storage.append(entry)
        self._node.committed = max(self._node.committed, min(committed, self._storage.last))
        self.reported, self._round = committed, round_
        if not self.has_caught_up and self._storage.last >= committed:
            print(f"caught up at index {self._storage.last}")
            self.has_caught_up = True
        self._fetch()

    def take_chunk(
        self,
        last: int,
        starts: list[list[int]],
        offset: int,
        items: list[tuple[str, str]],
        total: int,
    ) -> None:
        """Collect the primary's checkpoint, and install it when it is complete."""
        if offset == 0:
            print(f"copying a checkpoint at index {last}")
            self._copy = Checkpoint(last, starts, [])
        assert self._copy
        self._copy.items.extend(items)
        if len(self._copy.items) < total:
            self._begin("copy", last, len(self._copy.items))
        else:
            self._install(self._copy)
            self._fetch()

    def close(self) -> None:
        """Stop following the primary."""
        for reply in self.forwarded.values():
            reply("unknown", "the primary has not responded")
        if self._copy and BUG == "interrupted-copy":
            self._install(self._copy)

    def _install(self, checkpoint: Checkpoint) -> None:
        self._copy = None
        self._storage.store(checkpoint)
        self._node.data = dict(checkpoint.items)
        self._node.committed = self._node.applied = checkpoint.last
        print(f"installed a checkpoint at index {checkpoint.last}")

    def _fetch(self) -> None:
        self._begin("fetch", self._storage.last, self._round)

    def _begin(self, kind: str, *fields: int) -> None:
        self.number += 1
        self._request = (kind, *fields)
        self._send()

    def _send(self) -> None:
        self._sent = time.monotonic()
        self._node.post(self.primary, "request", self.epoch, self.number, *self._request)
