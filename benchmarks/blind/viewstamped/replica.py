"""A replica of Viewstamped Replication with a durable log, snapshots, and reads under a lease.

The primary of a view is fixed by its number. A view ends when a majority suspects its primary. The
next primary collects a majority of votes, and fetches the log with the latest view, or the longest
of several. Every replica takes over a view's log in one write, before it acknowledges anything.

A backup that has acknowledged a message does not vote for `LEASE_S`, and the primary relies on most
of that time. A primary that has restarted never leads the same view again.
"""

import itertools
import os
import time
from collections.abc import Iterable
from functools import partial

from benchmarks.blind.journal import BUG
from benchmarks.blind.viewstamped.storage import Command, Log, Snapshot, SnapshotFile
from benchmarks.blind.viewstamped.threads import Node, Reply, start, stopping_on_disk_error

LEASE_S = 0.6
LEASE_SHARE = 0.8
TIMEOUT_S = 0.7
TIMEOUT_FACTOR_MAX = 3
"""The timeout grows up to this multiple while view changes fail."""
RETRY_S = 0.3
COMMIT_TIMEOUT_S = 3.0
FORWARD_TIMEOUT_S = 0.9
FORWARDED_MAX = 1000
SNAPSHOT_ENTRIES = 100
TRAILING_ENTRIES = 20
"""So many entries stay after a snapshot, for backups that are only a little behind."""
NEVER = float("-inf")


class Backup:
    """What the primary knows of a backup."""

    def __init__(self) -> None:
        self.stored = 0
        self.heard_at = time.monotonic()
        self.lease_end = NEVER


class Replica(Node):
    """One node. It passes a message of kind K and of its own view to its method `on_K`."""

    def __init__(self) -> None:
        super().__init__()
        self.snapshot_file = SnapshotFile()
        self.snapshot = self.snapshot_file.load()
        self.applied, self.data = self.snapshot[0], self.snapshot[1].copy()
        self.waiting: dict[int, Reply] = {}
        self.log = Log(self.applied)
        self.commit(self.log.commit)
        if BUG == "truncate-at-start":
            self.log.write(self.log.commit, [])
        self.is_leading = False
        self.inherited = 0
        """The last position of the log with which this primary began."""
        self.backups: dict[int, Backup] = {}
        self.forwarded: dict[int, Reply] = {}
        first_id = 0 if BUG == "reused-request-id" else int.from_bytes(os.urandom(8))
        self.request_ids = itertools.count(first_id)
        self.suspected_at: dict[int, float] = {}
        self.votes: dict[int, tuple[int, int]] = {}
        self.source = 0
        """The replica whose log this one has chosen for the view that it is about to lead."""
        self.heard_at, self.fetched_at = time.monotonic(), NEVER
        self.granted_until = time.monotonic() + LEASE_S  # the previous process may have granted one
        print(f"became follower in view {self.log.view}")

    @property
    def primary(self) -> int:
        return self.nodes[self.log.view % len(self.nodes)]

    @property
    def has_log_of_view(self) -> bool:
        return self.log.entries_view == self.log.view

    def reached_by_majority(self, of_backups: Iterable[float]) -> float:
        """Return the highest value that enough backups have to form a majority with the primary."""
        return sorted(of_backups)[1 - self.majority]

    def persist(self) -> None:
        self.log.sync()

    def send(self, peer: int, kind: str, *fields: object) -> None:
        self.transmit(peer, [kind, self.me, self.log.view, *fields])

    def broadcast(self, kind: str, *fields: object) -> None:
        for peer in self.peers:
            self.send(peer, kind, *fields)

    def receive(self, kind: str, sender: int, view: int, *fields: object) -> None:
        if view > self.log.view:
            self.enter_view(view)
        if view == self.log.view or kind in {"forward", "result"}:
            getattr(self, f"on_{kind}")(sender, *fields)

    def tick(self) -> None:
        now = time.monotonic()
        if self.is_leading:
            heard_at = self.reached_by_majority(each.heard_at for each in self.backups.values())
            if now - heard_at < 2 * TIMEOUT_S or BUG == "no-quorum-check":
                self.prepare([])
                return
            self.step_down()
        if not self.has_log_of_view:
            self.vote()
        factor = min(1 + self.log.view - self.log.entries_view, TIMEOUT_FACTOR_MAX)
        if now - self.heard_at >= factor * TIMEOUT_S:
            self.broadcast("suspect")
            self.on_suspect(self.me)

    # Clients

    def submit(self, command: Command, reply: Reply) -> float:
        if self.primary == self.me:
            self.execute(command, reply)
            return COMMIT_TIMEOUT_S
        request = next(self.request_ids)
        self.forwarded[request] = reply
        self.forwarded.pop(request - FORWARDED_MAX, None)  # its client has given up by now
        self.send(self.primary, "forward", request, command)
        return FORWARD_TIMEOUT_S

    def on_forward(self, sender: int, request: int, command: Command) -> None:
        self.execute(command, partial(self.send, sender, "result", request))

    def on_result(self, _sender: int, request: int, status: str, text: str) -> None:
        if reply := self.forwarded.pop(request, None):
            reply(status, text)

    def execute(self, command: Command, reply: Reply) -> None:
        if not self.is_leading:
            reply("refused", "not the primary")
        elif command[0] == "get" and self.applied >= self.inherited and self.has_lease():
            reply("ok", self.data.get(command[1], ""))
        else:
            self.prepare([command])
            self.waiting[self.log.last] = reply

    def has_lease(self) -> bool:
        ends = (each.lease_end for each in self.backups.values())
        return time.monotonic() < self.reached_by_majority(ends)

    def apply(self, command: Command) -> str:
        """Change the data, and return the key's previous value."""
        name, key, *arguments = command
        previous = self.data.get(key, "")
        if name == "put" or (name == "cas" and previous == arguments[0]):
            self.data[key] = arguments[-1]
        return previous

    def commit(self, position: int) -> None:
        while self.applied < min(position, self.log.last):
            self.applied += 1
            previous = self.apply(self.log.entry(self.applied))
            if reply := self.waiting.pop(self.applied, None):
                reply("ok", previous)
        self.log.commit = self.applied

    # Replication

    def prepare(self, entries: list[Command]) -> None:
        self.broadcast("prepare", self.log.last, entries, self.applied, time.monotonic())
        if entries:
            self.log.write(self.log.last, entries)

    def on_prepare(
        self, sender: int, after: int, entries: list[Command], commit: int, sent_at: float
    ) -> None:
        self.heard_at = time.monotonic()
        if not self.has_log_of_view or after > self.log.last:
            self.fetch(sender)
            return
        self.extend(after, entries, commit)
        self.granted_until = time.monotonic() + LEASE_S
        self.send(sender, "prepare_ok", self.log.last, sent_at)

    def on_prepare_ok(self, sender: int, stored: int, sent_at: float) -> None:
        if not self.is_leading:
            return
        backup = self.backups[sender]
        backup.stored, backup.heard_at = max(backup.stored, stored), time.monotonic()
        lease_start = backup.heard_at if BUG == "lease-from-response" else sent_at
        backup.lease_end = max(backup.lease_end, lease_start + LEASE_SHARE * LEASE_S)
        self.commit(int(self.reached_by_majority(each.stored for each in self.backups.values())))

    def agreed(self) -> int:
        """Return the position up to which the log is certainly that of the current view."""
        return self.log.last if self.has_log_of_view else self.applied

    def extend(self, after: int, entries: list[Command], commit: int) -> None:
        """Take over entries of the current view's log, which must leave no gap."""
        agreed = self.agreed()
        missing = entries[agreed - after :]
        if missing or not self.has_log_of_view:
            self.log.entries_view = self.log.view
            self.log.write(agreed, missing)
        self.commit(commit)

    # Snapshots and catching up

    def take_snapshots(self) -> None:
        while True:
            time.sleep(RETRY_S)
            with self.step():
                if self.applied - self.snapshot[0] < SNAPSHOT_ENTRIES:
                    continue
                snapshot = self.applied, self.data.copy()
            with stopping_on_disk_error():
                self.snapshot_file.store(snapshot)
            with self.step():
                if snapshot[0] > self.snapshot[0]:
                    self.snapshot = snapshot
                    self.log.compact(snapshot[0] - TRAILING_ENTRIES)
                    print(f"took a snapshot at {snapshot[0]}")

    def install(self, snapshot: Snapshot) -> None:
        position, data = snapshot
        if position <= self.applied and BUG != "outdated-snapshot":
            return
        self.snapshot_file.store(snapshot)
        self.snapshot, self.data = snapshot, data.copy()
        self.applied = self.log.commit = max(self.applied, position)
        self.log.compact(position)
        print(f"installed a snapshot at {position}")

    def fetch(self, source: int) -> None:
        if time.monotonic() - self.fetched_at >= RETRY_S:
            self.fetched_at = time.monotonic()
            self.send(source, "fetch", self.agreed())

    def on_fetch(self, sender: int, after: int) -> None:
        if self.is_leading:
            self.backups[sender].heard_at = time.monotonic()
        elif sender != self.primary:
            return
        snapshot = None
        if after < self.log.base:
            if BUG == "compacted-catch-up":
                return
            snapshot, after = self.snapshot, self.snapshot[0]
        self.send(sender, "state", snapshot, after, self.log.entries_after(after), self.applied)

    def on_state(
        self,
        sender: int,
        snapshot: Snapshot | None,
        after: int,
        entries: list[Command],
        commit: int,
    ) -> None:
        is_primary = self.primary == self.me
        if is_primary and (self.has_log_of_view or sender != self.source):
            return
        if snapshot:
            self.install(snapshot)
        if after > self.agreed():  # the request was that of a previous process
            return
        self.extend(after, entries, commit)
        if is_primary:
            self.lead()

    # View changes

    def on_suspect(self, sender: int) -> None:
        now = self.suspected_at[sender] = time.monotonic()
        if sum(now - at < RETRY_S for at in self.suspected_at.values()) >= self.majority:
            self.enter_view(self.log.view + 1)

    def enter_view(self, view: int) -> None:
        self.log.view = view
        self.log.store_view()
        self.step_down()
        for reply in self.forwarded.values():
            reply("unknown", "the view has changed")
        self.forwarded, self.suspected_at, self.votes, self.source = {}, {}, {}, 0
        self.heard_at, self.fetched_at = time.monotonic(), NEVER
        self.vote()

    def step_down(self) -> None:
        self.is_leading = False
        print(f"became follower in view {self.log.view}")
        if BUG != "reply-by-position":
            for reply in self.waiting.values():
                reply("unknown", "no longer the primary")
            self.waiting.clear()

    def vote(self) -> None:
        if time.monotonic() >= self.granted_until or BUG == "vote-during-lease":
            self.broadcast("vote", self.log.entries_view, self.log.last)
            self.on_vote(self.me, self.log.entries_view, self.log.last)

    def on_vote(self, sender: int, entries_view: int, last: int) -> None:
        if self.primary != self.me or self.has_log_of_view:
            return
        self.votes[sender] = 0 if BUG == "longest-log" else entries_view, last
        if self.me not in self.votes or len(self.votes) < self.majority:
            return
        self.source = max(self.votes, key=lambda node: (self.votes[node], node == self.me))
        if self.source == self.me:
            self.log.entries_view = self.log.view
            self.log.store_view()
            self.lead()
        else:
            self.fetch(self.source)

    def lead(self) -> None:
        self.is_leading, self.inherited = True, self.log.last
        self.heard_at = time.monotonic()
        self.backups = {peer: Backup() for peer in self.peers}
        print(f"became leader in view {self.log.view}")
        self.prepare([])


def main() -> None:
    """Recover, and serve until the process is killed."""
    with stopping_on_disk_error():
        replica = Replica()
    start(replica.take_snapshots)
    replica.serve()


if __name__ == "__main__":
    main()
