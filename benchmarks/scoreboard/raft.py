"""A small key-value store on Raft, which is correct unless bugs are switched on, with commas between them.

A node forwards a client's request to the leader, and resends it until there is a response. Reads go
through the log, like writes. `adapter.py` describes the bugs.
"""

import asyncio  # noqa: TID251 - Trio would slow down every restart
import json
import os
import random
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from benchmarks.scoreboard.network import Message, Node, abort_if_gone, exit_on_error

HEARTBEAT_S: Final = 0.1
ELECTION_S: Final = (0.6, 1.2)
RESEND_S: Final = 0.6
CATCH_UP_S: Final = 0.3
"""The time for which a follower with the bug buffered-catch-up keeps entries in memory."""
WINDOW: Final = 100
"""The unacknowledged entries at which a leader with the bug stuck-follower waits."""


class Storage:
    """The term, the vote and the log. A change is on disk when its method returns, unless buffered."""

    def __init__(self, path: Path) -> None:
        self.term = 0
        self.vote: str | None = None
        self.log: list[Message] = [{"term": 0}]
        self.is_buffering = False
        self._buffer = b""
        self._file = path.open("a+b")
        directory = os.open(path.parent, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
        self._file.seek(0)
        intact = 0
        with suppress(ValueError):  # a power cut may have damaged the last change
            while (line := self._file.readline()).endswith(b"\n"):
                self._take(json.loads(line))
                intact += len(line)
        self._file.truncate(intact)
        os.fsync(self._file.fileno())

    def set_vote(self, term: int, vote: str | None) -> None:
        """Enter a term, or vote in it."""
        self._store({"term": term, "vote": vote})
        self.flush()

    def set_entries(self, at: int, entries: list[Message]) -> None:
        """Replace the log from index `at` on."""
        self._store({"at": at, "entries": entries})
        if not self.is_buffering:
            self.flush()

    def flush(self) -> None:
        """Make all changes durable, and stop buffering."""
        with exit_on_error():
            self._file.write(self._buffer)
            self._file.flush()
            os.fsync(self._file.fileno())
        self._buffer, self.is_buffering = b"", False

    def _store(self, change: Message) -> None:
        self._buffer += json.dumps(change).encode() + b"\n"
        self._take(change)

    def _take(self, change: Message) -> None:
        if "entries" in change:
            self.log[change["at"] :] = change["entries"]
        else:
            self.term, self.vote = change["term"], change["vote"]


class Server(Node):
    """One node."""

    def __init__(self, name: str, peers: list[str], bug: str) -> None:
        super().__init__(name, peers, bug)
        self.disk = Storage(Path("journal.jsonl"))
        if "forgotten-term" in bug:
            self.disk.term, self.disk.vote = 0, None
        if "forgotten-vote" in bug:
            self.disk.vote = None
        self.leader: str | None = None
        self.votes: set[str] = set()
        self.next: dict[str, int] = {}
        """The index of the next entry to send to each follower."""
        self.matched: dict[str, int] = {}
        """The index up to which each follower's log is known to equal the leader's."""
        self.committed = 0
        self.values: dict[str, Any] = {}
        self.results: dict[str, Any] = {}
        """The result of each request that has been applied, by its id."""
        self.waiting: dict[str, asyncio.Future[Any]] = {}
        self._postpone_election()

    # Clients

    async def execute(self, request: Message, client: asyncio.StreamReader) -> object:
        if request["f"] == "leads":
            return self.leader == self.name
        if "follower-reads" in self.bug and request["f"] == "get" and self.leader != self.name:
            return self.values.get(request["key"])
        request |= {"id": os.urandom(8).hex(), "origin": self.name}
        response = self.waiting[request["id"]] = asyncio.get_running_loop().create_future()
        try:
            while not response.done():
                abort_if_gone(client)
                if self.leader is not None:
                    self._send(self.leader, "submit", request=request)
                await asyncio.wait([response], timeout=RESEND_S if self.leader else HEARTBEAT_S)
            return response.result()
        finally:
            del self.waiting[request["id"]]

    def _on_submit(self, message: Message) -> None:
        request = message["request"]
        if self.leader != self.name:
            return
        is_current = self.disk.log[self.committed]["term"] == self.disk.term
        reads_locally = ("deposed-leader-reads" if is_current else "new-leader-reads") in self.bug
        if reads_locally and request["f"] == "get":
            self._respond(request, self.values.get(request["key"]))
            return
        if "stuck-follower" in self.bug and any(
            0 < matched < len(self.disk.log) - WINDOW for matched in self.matched.values()
        ):
            return
        self._append({"term": self.disk.term, "request": request})
        if "early-ack" in self.bug and request["f"] == "put":
            self._respond(request, None)

    def _respond(self, request: Message, result: object) -> None:
        self._send(request["origin"], "response", id=request["id"], result=result)

    def _on_response(self, message: Message) -> None:
        response = self.waiting.get(message["id"])
        if response is not None and not response.done():
            response.set_result(message["result"])

    # The state machine

    def _commit(self, index: int) -> None:
        while self.committed < index:
            self.committed += 1
            if request := self.disk.log[self.committed].get("request"):
                if request["id"] not in self.results or "double-apply" in self.bug:
                    self.results[request["id"]] = self._apply(request)
                if self.leader == self.name:
                    self._respond(request, self.results[request["id"]])

    def _apply(self, request: Message) -> object:
        f, key = request["f"], request["key"]
        if f == "get":
            return self.values.get(key)
        if f == "cas" and self.values.get(key) != request["old"]:
            return False
        self.values[key] = request["value"]
        return True if f == "cas" else None

    # Elections

    async def keep_time(self) -> None:
        """Send heartbeats as a leader, and start an election if no leader is heard from."""
        while True:
            if self.leader == self.name:
                self._replicate()
                await asyncio.sleep(HEARTBEAT_S)
            elif time.monotonic() < self.election_at:
                await asyncio.sleep(min(HEARTBEAT_S, self.election_at - time.monotonic()))
            else:
                self.disk.set_vote(self.disk.term + 1, self.name)
                self.leader, self.votes = None, set()
                self._postpone_election()
                for name in (*self.peers, self.name):
                    self._send(name, "elect", last=self._last())

    def _postpone_election(self) -> None:
        self.election_at = time.monotonic() + random.uniform(*ELECTION_S)

    def _last(self) -> list[int]:
        return [self.disk.log[-1]["term"], len(self.disk.log)]

    def _on_elect(self, message: Message) -> None:
        if self.disk.vote in {None, message["from"]} and message["last"] >= self._last():
            self.disk.set_vote(self.disk.term, message["from"])
            self._postpone_election()
            self._send(message["from"], "vote")

    def _on_vote(self, message: Message) -> None:
        self.votes.add(message["from"])
        if self.leader is None and len(self.votes) >= self.majority:
            print(f"{self.name} leads term {self.disk.term}", flush=True)
            self.leader = self.name
            if not ("stale-next-index" in self.bug and self.next):
                self.next = dict.fromkeys(self.peers, len(self.disk.log))
            self.matched = dict.fromkeys(self.peers, 0)
            self._append({"term": self.disk.term})  # commits the entries of earlier terms

    # Replication

    def _append(self, entry: Message) -> None:
        self.disk.set_entries(len(self.disk.log), [entry])
        self._replicate()
        self._commit_replicated()

    def _replicate(self) -> None:
        log = self.disk.log
        for name in self.peers:
            at, self.next[name] = self.next[name], len(log)
            before, committed = log[at - 1]["term"], self.committed
            self._send(name, "entries", at=at, before=before, entries=log[at:], committed=committed)

    def _on_entries(self, message: Message) -> None:
        if self.leader != message["from"]:
            self._follow(message["from"])
        self._postpone_election()
        log, at, entries = self.disk.log, message["at"], message["entries"]
        if at > len(log) or log[at - 1]["term"] != message["before"]:
            self._send(message["from"], "gap", at=max(1, min(len(log), at - 100)))
            return
        for index, entry in enumerate(entries, at):
            if index == len(log) or log[index]["term"] != entry["term"]:
                if index <= self.committed:  # only a bug replaces committed entries
                    self.committed, self.values, self.results = 0, {}, {}
                self.disk.set_entries(index, entries[index - at :])
                break
        last = at + len(entries) - 1
        self._commit(min(message["committed"], last))
        self._send(message["from"], "stored", last=last)

    def _follow(self, leader: str) -> None:
        print(f"{self.name} follows {leader} in term {self.disk.term}", flush=True)
        self.leader = leader
        if "buffered-catch-up" in self.bug:
            self.disk.is_buffering = True
            asyncio.get_running_loop().call_later(CATCH_UP_S, self.disk.flush)

    def _on_gap(self, message: Message) -> None:
        if self.leader == self.name:
            self.next[message["from"]] = min(message["at"], len(self.disk.log))

    def _on_stored(self, message: Message) -> None:
        if self.leader == self.name:
            peer = message["from"]
            self.matched[peer] = max(self.matched[peer], message["last"])
            self._commit_replicated()

    def _commit_replicated(self) -> None:
        last = len(self.disk.log) - 1
        stored = sorted([last, *self.matched.values()])
        index = last if "async-failover" in self.bug else stored[len(self.peers) // 2]
        if self.disk.log[index]["term"] == self.disk.term:
            self._commit(index)

    # Messages

    def _send(self, name: str, kind: str, **fields: object) -> None:
        self.send(name, kind, term=self.disk.term, **fields)

    def receive(self, message: Message) -> None:
        if message["term"] > self.disk.term:
            self.disk.set_vote(message["term"], None)
            if self.leader == self.name:
                self._postpone_election()
            self.leader, self.votes = None, set()
        if message["term"] == self.disk.term or message["kind"] == "response":
            getattr(self, f"_on_{message['kind']}")(message)
        elif message["kind"] in {"elect", "entries"}:
            self._send(message["from"], "outdated")

    def _on_outdated(self, message: Message) -> None:
        """Do nothing: the message has only told this node the current term."""


if __name__ == "__main__":
    Server.main()
