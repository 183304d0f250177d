"""An ordinary adapter for `server.py`, with one subclass for each bug.

gong run --system benchmarks/scoreboard/adapter.py:early-ack --nemesis all --time-limit 60
"""

import json
import socket
import sys
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import gong

SERVER = Path(__file__).resolve().with_name("server.py")


class System(gong.System):
    """The correct server."""

    bug = "none"

    def command(self, node: gong.Node) -> Sequence[str]:
        """Start the server with the addresses of its peers."""
        peers = [f"{other.name}={node.way_to(other)}" for other in node.others]
        return [sys.executable, "-S", str(SERVER), node.name, node.address(), self.bug, *peers]

    def client(self, node: gong.Node) -> "Client":
        """Connect to the node."""
        return Client(node, self.operation_timeout_s)

    def leads(self, node: gong.Node) -> bool:
        """Ask the node whether it believes that it leads."""
        with closing(Client(node, 1.0)) as client:
            return bool(client.call("leads"))


class Client:
    """One connection."""

    def __init__(self, node: gong.Node, timeout_s: float) -> None:
        self._socket = socket.create_connection((node.host, node.port()), timeout_s)
        self._lines = self._socket.makefile("rb")

    def get(self, key: str) -> object:
        """Return the value of the key, or None."""
        return self.call("get", key=key)

    def put(self, key: str, value: str) -> None:
        """Set the key."""
        self.call("put", key=key, value=value)

    def cas(self, key: str, old: str | None, new: str) -> object:
        """Set the key if it has the value `old`, and return whether it did."""
        return self.call("cas", key=key, old=old, value=new)

    def close(self) -> None:
        """Close the connection."""
        self._lines.close()
        self._socket.close()

    def call(self, f: str, **fields: object) -> Any:  # noqa: ANN401 - any JSON value
        """Send one request, and return its result."""
        self._socket.sendall(json.dumps({"f": f, **fields}).encode() + b"\n")
        line = self._lines.readline()
        if not line:
            raise ConnectionResetError("the server closed the connection")
        return json.loads(line)["result"]


class DeposedLeaderReads(System):
    """The server with the bug deposed-leader-reads."""

    bug = "deposed-leader-reads"


class FollowerReads(System):
    """The server with the bug follower-reads."""

    bug = "follower-reads"


class EarlyAck(System):
    """The server with the bug early-ack."""

    bug = "early-ack"


class ForgottenTerm(System):
    """The server with the bug forgotten-term."""

    bug = "forgotten-term"


class ForgottenVote(System):
    """The server with the bug forgotten-vote."""

    bug = "forgotten-vote"


class DoubleApply(System):
    """The server with the bug double-apply."""

    bug = "double-apply"


class AsyncFailover(System):
    """The server with the bug async-failover."""

    bug = "async-failover"
