"""The test of the Viewstamped Replication server. The servers inherit the variable `BUG`."""

import json
import os
import socket
import sys
from pathlib import Path
from typing import ClassVar

import gong

ROOT = Path(__file__).resolve().parents[3]


class Refused(Exception):
    """The request reached no primary, and is in no log."""


class Client:
    """One connection. Each reply has the key's previous value, which is empty for an absent key."""

    def __init__(self, node: gong.Node, timeout_s: float) -> None:
        self._socket = socket.create_connection((node.host, node.port()), timeout_s)
        self._lines = self._socket.makefile("rb")

    def get(self, key: str) -> str | None:
        """Return the value of the key, or None."""
        return self._call("get", key) or None

    def put(self, key: str, value: str) -> None:
        """Set the key."""
        self._call("put", key, value)

    def cas(self, key: str, old: str | None, new: str) -> bool:
        """Set the key if it has the value `old`, and return whether it did."""
        return self._call("cas", key, old or "", new) == (old or "")

    def close(self) -> None:
        """Close the connection."""
        self._lines.close()
        self._socket.close()

    def _call(self, *command: str) -> str:
        self._socket.sendall(json.dumps(command).encode() + b"\n")
        line = self._lines.readline()
        if not line.endswith(b"\n"):
            raise ConnectionResetError("the server closed the connection")
        status, text = json.loads(line)
        if status == "refused":
            raise Refused(text)
        if status != "ok":
            raise OSError(text)
        return str(text)


class Viewstamped(gong.System):
    """Three replicas, of which any two that are connected serve requests."""

    definite = (ConnectionRefusedError, Refused)
    progress_within_s: ClassVar[float | None] = 10

    def command(self, node: gong.Node) -> list[str]:
        """Start the server with the addresses of its peers."""
        python = [os.path.realpath(sys.executable), "-S", "-u"]
        own = [str(node.number), node.address(), node.address("peer")]
        peers = [node.way_to(other, "peer") for other in node.others]
        return [*python, "-m", "benchmarks.blind.viewstamped.replica", *own, *peers]

    def environment(self, node: gong.Node) -> dict[str, str]:
        """Let the server import its modules."""
        return {"PYTHONPATH": str(ROOT)}

    def client(self, node: gong.Node) -> Client:
        """Connect to the node."""
        return Client(node, self.operation_timeout_s)

    def leads(self, node: gong.Node) -> bool:
        """Read the node's role from its log."""
        return node.last_logged(r"became (leader|follower)") == "became leader"


test = gong.Test(Viewstamped, workload="kv")
