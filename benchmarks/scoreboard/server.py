"""A small key-value store on Raft, which is correct unless a bug is switched on.

    python server.py NAME HOST:PORT BUG PEER=HOST:PORT…        BUG is "none" or a key of BUGS

Clients and peers send one JSON object per line. A node forwards a client's request to the leader,
and resends it until there is a response. Reads go through the log, like writes. The server uses
only the standard library, so that it starts quickly.
"""

import asyncio  # noqa: TID251 - it stands for a user's server, and must start quickly
import json
import os
import random
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, TypeAlias

BUGS: Final = {
    "deposed-leader-reads": "A leader serves reads without checking that it still leads.",
    "follower-reads": "A follower serves reads from its own state.",
    "early-ack": "A put is acknowledged before it is replicated.",
    "forgotten-term": "A restart forgets the vote and the term in which it was cast.",
    "forgotten-vote": "A restart forgets the vote, but not the term.",
    "double-apply": "A request that is resent is applied twice.",
    "async-failover": "A leader commits alone, and its followers catch up later.",
}
HEARTBEAT_S: Final = 0.1
ELECTION_S: Final = (0.6, 1.2)
RESEND_S: Final = 0.6
LINE_BYTES_MAX: Final = 2**26

Message: TypeAlias = dict[str, Any]


class Storage:
    """The term, the vote and the log. Each change is on disk before its method returns."""

    def __init__(self, path: Path) -> None:
        self.term = 0
        self.vote: str | None = None
        self.log: list[Message] = [{"term": 0}]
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

    def set_entries(self, at: int, entries: list[Message]) -> None:
        """Replace the log from index `at` on."""
        self._store({"at": at, "entries": entries})

    def _store(self, change: Message) -> None:
        self._file.write(json.dumps(change).encode() + b"\n")
        self._file.flush()
        os.fsync(self._file.fileno())
        self._take(change)

    def _take(self, change: Message) -> None:
        if "entries" in change:
            self.log[change["at"] :] = change["entries"]
        else:
            self.term, self.vote = change["term"], change["vote"]


class Peer:
    """The connection to another node. Messages are dropped while it is down."""

    def __init__(self, address: str) -> None:
        self._host, _, self._port = address.rpartition(":")
        self._writer: asyncio.StreamWriter | None = None
        self.next = 1
        """The index of the next entry to send to it."""
        self.matched = 0
        """The index up to which its log is known to equal the leader's."""

    async def stay_connected(self) -> None:
        """Connect, and connect again whenever the connection ends."""
        while True:
            with suppress(OSError):
                async with asyncio.timeout(1):
                    reader, self._writer = await asyncio.open_connection(self._host, self._port)
                await reader.read()
            if self._writer is not None:
                self._writer.close()
            await asyncio.sleep(HEARTBEAT_S)

    def send(self, message: Message) -> None:
        """Send a message if the connection is open."""
        if self._writer is not None:
            write(self._writer, message)


class Server:
    """One node."""

    def __init__(self, name: str, peers: dict[str, Peer], bug: str) -> None:
        self.name, self.peers, self.bug = name, peers, bug
        self.disk = Storage(Path("journal.jsonl"))
        if bug == "forgotten-term":
            self.disk.term, self.disk.vote = 0, None
        if bug == "forgotten-vote":
            self.disk.vote = None
        self.leader: str | None = None
        self.votes: set[str] = set()
        self.committed = 0
        self.values: dict[str, Any] = {}
        self.results: dict[str, Any] = {}
        """The result of each request that has been applied, by its id."""
        self.waiting: dict[str, asyncio.Future[Any]] = {}
        self._postpone_election()

    # Clients

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Handle the connection of a client or a peer."""
        with suppress(OSError):
            while (line := await reader.readline()).endswith(b"\n"):
                message = json.loads(line)
                if "from" in message:
                    self._receive(message)
                elif message["f"] == "leads":
                    write(writer, {"result": self.leader == self.name})
                else:
                    write(writer, {"result": await self._request(message, reader)})
        writer.close()

    async def _request(self, request: Message, client: asyncio.StreamReader) -> object:
        if self.bug == "follower-reads" and request["f"] == "get" and self.leader != self.name:
            return self.values.get(request["key"])
        request |= {"id": os.urandom(8).hex(), "origin": self.name}
        response = self.waiting[request["id"]] = asyncio.get_running_loop().create_future()
        try:
            while not response.done():
                if client.at_eof() or client.exception():
                    raise ConnectionResetError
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
        if self.bug == "deposed-leader-reads" and request["f"] == "get" and is_current:
            self._respond(request, self.values.get(request["key"]))
            return
        self._append({"term": self.disk.term, "request": request})
        if self.bug == "early-ack" and request["f"] == "put":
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
                if request["id"] not in self.results or self.bug == "double-apply":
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
        if self.leader is None and 2 * len(self.votes) > len(self.peers) + 1:
            print(f"{self.name} leads term {self.disk.term}", flush=True)
            self.leader = self.name
            for peer in self.peers.values():
                peer.next, peer.matched = len(self.disk.log), 0
            self._append({"term": self.disk.term})  # commits the entries of earlier terms

    # Replication

    def _append(self, entry: Message) -> None:
        self.disk.set_entries(len(self.disk.log), [entry])
        self._replicate()
        self._commit_replicated()

    def _replicate(self) -> None:
        log = self.disk.log
        for name, peer in self.peers.items():
            at, peer.next = peer.next, len(log)
            before, committed = log[at - 1]["term"], self.committed
            self._send(name, "entries", at=at, before=before, entries=log[at:], committed=committed)

    def _on_entries(self, message: Message) -> None:
        self.leader = message["from"]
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

    def _on_gap(self, message: Message) -> None:
        if self.leader == self.name:
            self.peers[message["from"]].next = min(message["at"], len(self.disk.log))

    def _on_stored(self, message: Message) -> None:
        if self.leader == self.name:
            peer = self.peers[message["from"]]
            peer.matched = max(peer.matched, message["last"])
            self._commit_replicated()

    def _commit_replicated(self) -> None:
        last = len(self.disk.log) - 1
        stored = sorted([last, *(peer.matched for peer in self.peers.values())])
        index = last if self.bug == "async-failover" else stored[len(self.peers) // 2]
        if self.disk.log[index]["term"] == self.disk.term:
            self._commit(index)

    # Messages

    def _send(self, name: str, kind: str, **fields: object) -> None:
        message = {"from": self.name, "kind": kind, "term": self.disk.term, **fields}
        if name == self.name:
            asyncio.get_running_loop().call_soon(self._receive, message)
        else:
            self.peers[name].send(message)

    def _receive(self, message: Message) -> None:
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


def write(writer: asyncio.StreamWriter, message: Message) -> None:
    """Send one line, unless the connection has ended."""
    if not writer.is_closing():
        writer.write(json.dumps(message).encode() + b"\n")


async def main(name: str, address: str, bug: str, *peers: str) -> None:
    """Run a node until it is killed."""
    others = {peer.partition("=")[0]: Peer(peer.partition("=")[2]) for peer in peers}
    server = Server(name, others, bug)
    host, _, port = address.rpartition(":")
    async with await asyncio.start_server(server.serve, host, int(port), limit=LINE_BYTES_MAX):
        await asyncio.gather(server.keep_time(), *(p.stay_connected() for p in others.values()))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
