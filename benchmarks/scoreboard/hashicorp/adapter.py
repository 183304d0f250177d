"""An ordinary adapter for the server on hashicorp/raft, with one subclass for each bug.

    sh benchmarks/scoreboard/hashicorp/build.sh
    gong search --system benchmarks/scoreboard/hashicorp/adapter.py:no-barrier --cpu 60

The scoreboard's README.md cites the reports on which the bugs are modelled.
"""

import json
import socket
import time
import uuid
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, ClassVar, Final

import gong
from gong.harness.adapters.settings import Configurable

PROGRAM: Final = Path(__file__).resolve().parents[3] / "build" / "hashicorp-server"
_TIMEOUT_S: Final = 2.0
_RETRIES_S: Final = 6.0
"""For this long, a client repeats a request whose outcome it does not know."""


class Refused(Exception):
    """No server has done anything with the request."""


class Unknown(Exception):
    """The request may have been executed."""


class Connection:
    """One connection to one node."""

    def __init__(self, node: gong.Node) -> None:
        try:
            self._socket = socket.create_connection((node.host, node.port()), _TIMEOUT_S)
        except OSError as error:
            raise Refused(error) from None
        self._lines = self._socket.makefile("rb")

    def ask(self, f: str, **fields: object) -> Any:  # noqa: ANN401 - any JSON value
        """Send one request, and return its result."""
        self._socket.sendall(json.dumps({"F": f, **fields}).encode() + b"\n")
        line = self._lines.readline()
        if not line.endswith(b"\n"):
            raise ConnectionResetError("the server closed the connection")
        reply = json.loads(line)
        if "Error" in reply:
            raise (Refused if reply["Error"] == "refused" else Unknown)(reply["Error"])
        return reply["Result"]

    def close(self) -> None:
        """Close the connection."""
        self._lines.close()
        self._socket.close()


def _ask(node: gong.Node, f: str, key: str = "") -> object:
    with closing(Connection(node)) as connection:
        return connection.ask(f, Key=key)


def _tell_leader(nodes: Sequence[gong.Node], f: str, key: str = "") -> None:
    for node in nodes:
        with suppress(Refused):
            _ask(node, f, key)
            return
    raise Refused("no node leads")


class Client:
    """A driver. It looks for the leader, stays with it, and repeats a request under the same ID."""

    def __init__(self, node: gong.Node) -> None:
        self._nodes, self.served_by = list(node.all), node
        self._id, self._sequence = uuid.uuid4().hex[:12], 0
        self._open: dict[int, Connection] = {}

    def get(self, key: str) -> object:
        """Return the value of the key, or None."""
        return self._call("get", Key=key)

    def put(self, key: str, value: str) -> None:
        """Set the key."""
        self._call("put", Key=key, Value=value)

    def append(self, key: str, value: str) -> None:
        """Extend the value of the key."""
        self._call("append", Key=key, Value=value)

    def delete(self, key: str) -> None:
        """Remove the key."""
        self._call("delete", Key=key)

    def cas(self, key: str, old: str | None, new: str) -> object:
        """Set the key if it has the value `old`, and return whether it did."""
        return self._call("cas", Key=key, Value=new, Old=old)

    def close(self) -> None:
        """Close all connections."""
        while self._open:
            self._open.popitem()[1].close()

    def _call(self, f: str, **fields: object) -> object:
        self._sequence += 1
        is_uncertain, deadline = False, time.monotonic() + _RETRIES_S
        first = self.served_by.number - 1
        while True:
            for node in (*self._nodes[first:], *self._nodes[:first]):
                if time.monotonic() > deadline:
                    raise Unknown("no node has responded in time")
                self.served_by = node
                try:
                    if node.number not in self._open:
                        self._open[node.number] = Connection(node)
                    connection = self._open[node.number]
                    return connection.ask(f, Client=self._id, Seq=self._sequence, **fields)
                except Refused:
                    continue
                except OSError, Unknown:
                    is_uncertain = True
                    self._open.pop(node.number).close()
            if not is_uncertain:
                raise Refused("no node leads")
            time.sleep(0.2)


class Hashicorp(Configurable):
    """The server without a bug. Only its leader serves requests."""

    bug = "none"
    nodes, start_before_add = 3, True
    definite = (Refused,)
    operation_timeout_s = 10.0
    settings: Mapping[str, str] | None = {}
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = {"snapshot-count": (10, 100)}
    varied_maintenance: ClassVar[Sequence[str]] = ("snapshot", "transfer")

    def command(self, node: gong.Node) -> Sequence[str]:
        """Start the server with the addresses of all nodes."""
        peers = [
            node.address("raft") if other.number == node.number else node.way_to(other, "raft")
            for other in node.all
        ]
        flags = {"id": node.number, "listen": node.address(), "raft": node.address("raft")}
        flags |= {"peers": ",".join(peers), "bug": self.bug, **(self.settings or {})}
        return [str(PROGRAM), *(f"-{name}={value}" for name, value in flags.items())]

    def first_command(self, node: gong.Node) -> Sequence[str]:
        """Found the cluster."""
        return [*self.command(node), "-bootstrap"]

    def join_command(self, node: gong.Node) -> Sequence[str]:
        """Start a new member, which waits until the leader adds it."""
        return self.command(node)

    def client(self, node: gong.Node) -> Client:
        """Return a driver that tries this node first."""
        return Client(node)

    def is_healthy(self, node: gong.Node) -> bool:
        """Ask the node whether it knows a leader."""
        return bool(_ask(node, "healthy"))

    def leads(self, node: gong.Node) -> bool:
        """Ask the node whether it believes that it leads."""
        return bool(_ask(node, "leads"))

    def snapshot(self, node: gong.Node) -> None:
        """Make the node take a snapshot, and compact its log."""
        _ask(node, "snapshot")

    def transfer(self, node: gong.Node) -> None:
        """Make the leader hand over to another node."""
        _tell_leader(node.all, "transfer")

    def remove_node(self, node: gong.Node, members: Sequence[gong.Node]) -> None:
        """Remove a member."""
        _tell_leader([*members, node], "remove", str(node.number))

    def add_node(self, node: gong.Node, members: Sequence[gong.Node]) -> None:
        """Add a voting member."""
        _tell_leader([*members, node], "add", str(node.number))


class NoBarrier(Hashicorp):
    """A new leader serves reads before it has applied the entries of earlier terms."""

    bug = "no-barrier"


class LostIsDefinite(Hashicorp):
    """A write is reported as failed when its leader is deposed, although it may still commit."""

    bug = "lost-is-definite"


class LocalReads(Hashicorp):
    """Any node serves reads from its own state."""

    bug = "local-reads"


class LeaderSessions(Hashicorp):
    """Only the process that has served a request recognizes its retry."""

    bug = "leader-sessions"


class UnsyncedLog(Hashicorp):
    """The log is not synced."""

    bug = "unsynced-log"


class RestoreMerges(Hashicorp):
    """A snapshot is installed on top of the old state, so deleted keys come back."""

    bug = "restore-merges"


class SnapshotRace(Hashicorp):
    """A snapshot shares its data with the state machine, which goes on applying writes."""

    bug = "snapshot-race"


class NoSessions(Hashicorp):
    """A snapshot lacks the sessions, so a retry is applied again."""

    bug = "no-sessions"


System = Hashicorp
"""The adapter that `--system` uses if it names only this file."""
