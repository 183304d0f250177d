"""A Raft server with snapshots. It serves `PUT /kv/KEY` and `GET /kv/KEY`, both through its log."""

import random
import time
from http import HTTPStatus

from benchmarks.blind.journal import BUG
from benchmarks.blind.raft_log import Entry, Log
from benchmarks.blind.server import Connection, Server, run

ELECTION_TIMEOUT_S = (0.5, 1.0)
SNAPSHOT_INTERVAL_S = (3.0, 6.0)
SNAPSHOT_ENTRIES_MIN = 50
BATCH_MAX = 64
BACK_OFF = 20
"""After a conflict, the leader probes this many entries earlier."""


class Progress:
    """What a leader knows of a follower. It sends entries only after an empty probe has matched."""

    def __init__(self, sent: int) -> None:
        self.sent = sent
        self.matched = 0
        self.is_probing = True
        self.snapshot_due = 0.0


class Raft(Server):
    """One node."""

    def __init__(self) -> None:
        super().__init__()
        self.log = Log()
        self.data = dict(self.log.snapshot)
        self.applied = self.log.base
        self.role = "follower"
        self.votes: set[int] = set()
        self.followers: dict[int, Progress] = {}
        self.waiting: dict[int, Connection] = {}
        self.snapshot_due = time.monotonic() + random.uniform(*SNAPSHOT_INTERVAL_S)
        self.postpone_election()
        self.become("follower")

    # Clients

    def parse_requests(self, client: Connection) -> None:
        while b"\r\n\r\n" in client.received:
            head, _, rest = client.received.partition(b"\r\n\r\n")
            length = int(head.lower().partition(b"content-length:")[2].split(b"\r\n")[0] or 0)
            if len(rest) < length:
                return
            client.received = rest[length:]
            method, path, *_ = head.decode().split()
            if method not in {"GET", "PUT"} or not path.startswith("/kv/"):
                self.respond(client, 400, "bad request")
            elif self.role != "leader":
                self.respond(client, 503, "not the leader")
            else:
                value = rest[:length].decode() if method == "PUT" else None
                self.log.append([self.log.term, path.removeprefix("/kv/"), value])
                self.waiting[self.log.last] = client

    def respond(self, client: Connection, status: int, text: str) -> None:
        body = text.encode()
        head = f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\nContent-Length: {len(body)}"
        self.write(client, head.encode() + b"\r\n\r\n" + body)

    def commit(self, index: int) -> None:
        for _, key, value in self.log.after(self.applied, max(0, index - self.applied)):
            self.applied += 1
            if value is not None:
                self.data[key] = value
            if client := self.waiting.pop(self.applied, None):
                if value is not None:
                    self.respond(client, 200, "OK")
                elif key in self.data:
                    self.respond(client, 200, self.data[key])
                else:
                    self.respond(client, 404, "no such key")

    # Timers and batches

    def tick(self) -> None:
        now = time.monotonic()
        if self.role == "leader":
            for peer in self.peers:
                self.replicate(peer)
        elif now >= self.election_due:
            self.campaign()
        if now >= self.snapshot_due:
            self.snapshot_due = now + random.uniform(*SNAPSHOT_INTERVAL_S)
            if self.applied - self.log.base >= SNAPSHOT_ENTRIES_MIN:
                self.log.store_snapshot(self.applied, self.log.term_at(self.applied), self.data)
                print(f"took a snapshot at index {self.applied}")

    def persist(self) -> None:
        self.log.journal.sync()
        if self.role != "leader":
            return
        matched = [self.log.last, *(each.matched for each in self.followers.values())]
        index = sorted(matched)[-self.majority]
        if index > self.applied:
            is_own = self.log.term_at(index) == self.log.term
            if is_own or BUG == "old-term-commit":
                self.commit(index)
        for peer, follower in self.followers.items():
            if not follower.is_probing and follower.matched == follower.sent < self.log.last:
                self.replicate(peer)

    # Elections

    def postpone_election(self) -> None:
        self.election_due = time.monotonic() + random.uniform(*ELECTION_TIMEOUT_S)

    def become(self, role: str) -> None:
        if self.role == "leader":
            self.postpone_election()
        self.role = role
        print(f"became {role} in term {self.log.term}")
        for client in self.waiting.values():
            self.respond(client, 503, "leadership lost")
        self.waiting.clear()

    def observe(self, term: int) -> bool:
        """Step down for a later term, and return whether the term is the current one."""
        if term > self.log.term:
            self.log.set_vote(term, 0)
            if self.role != "follower":
                self.become("follower")
        return term == self.log.term

    def campaign(self) -> None:
        log = self.log
        log.set_vote(log.term + 1, self.me)
        self.become("candidate")
        self.postpone_election()
        self.votes = set()
        for peer in self.peers:
            self.send(peer, "request_vote", log.term, log.term_at(log.last), log.last)
        self.on_vote(self.me, log.term, True)

    def on_request_vote(self, sender: int, term: int, last_term: int, last: int) -> None:
        log = self.log
        is_free = self.observe(term) and log.vote in {0, sender}
        is_granted = is_free and (last_term, last) >= (log.term_at(log.last), log.last)
        if is_granted:
            log.set_vote(term, sender)
            self.postpone_election()
        self.send(sender, "vote", log.term, is_granted)

    def on_vote(self, sender: int, term: int, is_granted: bool) -> None:
        is_current = self.observe(term) or BUG == "stale-vote"
        if not (is_current and is_granted and self.role == "candidate"):
            return
        self.votes.add(sender)
        if len(self.votes) >= self.majority:
            self.become("leader")
            self.followers = {peer: Progress(self.log.last) for peer in self.peers}
            for peer in self.peers:
                self.replicate(peer)

    # The leader's side of replication

    def replicate(self, peer: int) -> None:
        log, follower = self.log, self.followers[peer]
        if follower.sent < log.base:
            if time.monotonic() >= follower.snapshot_due:
                follower.snapshot_due = time.monotonic() + ELECTION_TIMEOUT_S[0]
                self.send(peer, "snapshot", log.term, log.base, log.base_term, log.snapshot)
                follower.sent, follower.is_probing = log.base, True
            return
        previous = follower.sent
        entries = [] if follower.is_probing else log.after(previous, BATCH_MAX)
        follower.sent += len(entries)
        self.send(peer, "append", log.term, previous, log.term_at(previous), entries, self.applied)

    def on_appended(self, sender: int, term: int, matched: int) -> None:
        if self.observe(term) and self.role == "leader":
            follower = self.followers[sender]
            matched = min(matched, self.log.last)
            follower.matched = max(follower.matched, matched)
            follower.sent = matched if follower.is_probing else max(follower.sent, matched)
            follower.is_probing = False

    def on_rejected(self, sender: int, term: int, previous: int, hint: int | None) -> None:
        if not (self.observe(term) and self.role == "leader"):
            return
        follower = self.followers[sender]
        if previous < 0 or (follower.is_probing and previous != follower.sent):
            return  # this answers a message of an earlier term, or an earlier probe
        follower.sent = max(0, previous - BACK_OFF) if hint is None else min(hint, self.log.last)
        follower.is_probing = True
        self.replicate(sender)

    # The follower's side of replication

    def follow(self, leader: int, term: int) -> bool:
        """Return whether a message is from the current leader, and otherwise depose its sender."""
        if not self.observe(term):
            self.send(leader, "rejected", self.log.term, -1, None)
            return False
        if self.role != "follower":
            self.become("follower")
        self.postpone_election()
        return True

    def on_append(  # noqa: PLR0917 - the fields of a message
        self,
        sender: int,
        term: int,
        previous: int,
        previous_term: int,
        entries: list[Entry],
        committed: int,
    ) -> None:
        log = self.log
        if not self.follow(sender, term):
            return
        if previous < log.base and BUG == "compacted-conflict":
            self.discard_after(log.base)
            self.send(sender, "rejected", term, previous, log.last)
        elif previous < log.base:  # the snapshot is committed, so the leader's log matches it
            self.send(sender, "appended", term, log.base)
        elif previous > log.last:
            self.send(sender, "rejected", term, previous, log.last)
        elif log.term_at(previous) != previous_term:
            self.send(sender, "rejected", term, previous, None)
        else:
            for index, entry in enumerate(entries, start=previous + 1):
                if index <= log.last and log.term_at(index) != entry[0]:
                    self.discard_after(index - 1)
                if index > log.last:
                    log.append(entry)
            matched = previous + len(entries)
            self.commit(min(committed, log.last if BUG == "unchecked-commit" else matched))
            self.send(sender, "appended", term, matched)

    def discard_after(self, index: int) -> None:
        print(f"discarding {self.log.last - index} conflicting entries after index {index}")
        self.log.truncate(index)

    def on_snapshot(
        self, sender: int, term: int, index: int, last_term: int, data: dict[str, str]
    ) -> None:
        if not self.follow(sender, term):
            return
        if index > self.applied:
            if BUG != "empty-install":
                self.data = data
            self.applied = index
            self.log.store_snapshot(index, last_term, self.data)
            print(f"installed a snapshot at index {index}")
        # Entries that begin before a later snapshot of this node would be ignored again and again.
        self.send(sender, "appended", term, max(index, self.log.base))


if __name__ == "__main__":
    run(Raft)
