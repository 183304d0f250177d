"""Ordinary adapters for the two servers, with one subclass for each bug.

gong run --system benchmarks/scoreboard/adapter.py:early-ack --faults all --time-limit 60

README.md cites the reports on which the bugs are modelled.
"""

import json
import os
import socket
import sys
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, ClassVar

import gong

ROOT = Path(__file__).resolve().parents[2]


class Server(gong.System):
    """What the two servers have in common."""

    cluster_sizes: ClassVar[Sequence[int]] = (3, 3, 5)
    module: str
    bug = "none"

    def command(self, node: gong.Node) -> Sequence[str]:
        """Start the server with the addresses of its peers."""
        peers = [f"{other.name}={node.way_to(other)}" for other in node.others]
        # `conditions.py` sets this variable.
        module = f"probed_{self.module}" if "SCOREBOARD_PROBES" in os.environ else self.module
        python = [sys.executable, "-S", "-P", "-m", f"benchmarks.scoreboard.{module}"]
        return [*python, node.name, node.address(), self.bug, *peers]

    def environment(self, node: gong.Node) -> dict[str, str]:
        """Let the server import its modules."""
        return {"PYTHONPATH": str(ROOT)}

    def client(self, node: gong.Node) -> Client:
        """Connect to the node."""
        return Client(node, self.operation_timeout_s)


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


class Raft(Server):
    """The Raft server is correct. It promises no progress, because a one-way link can stall it."""

    module = "raft"

    def leads(self, node: gong.Node) -> bool:
        """Ask the node whether it believes that it leads."""
        with closing(Client(node, 1.0)) as client:
            return bool(client.call("leads"))


class DeposedLeaderReads(Raft):
    """A leader serves reads without checking that it still leads."""

    bug = "deposed-leader-reads"


class FollowerReads(Raft):
    """A follower serves reads from its own state."""

    bug = "follower-reads"


class EarlyAck(Raft):
    """A put is acknowledged before it is replicated."""

    bug = "early-ack"


class ForgottenTerm(Raft):
    """A restart forgets the vote and the term in which it was cast."""

    bug = "forgotten-term"


class ForgottenVote(Raft):
    """A restart forgets the vote, but not the term."""

    bug = "forgotten-vote"


class DoubleApply(Raft):
    """A request that is resent is applied twice."""

    bug = "double-apply"


class AsyncFailover(Raft):
    """A leader commits alone, and its followers catch up later."""

    bug = "async-failover"


class NewLeaderReads(Raft):
    """A new leader serves reads before it has committed an entry of its term."""

    bug = "new-leader-reads"


class BufferedCatchUp(Raft):
    """A follower acknowledges a new leader's first entries before it writes them."""

    bug = "buffered-catch-up"


class StaleNextIndex(Raft):
    """A re-elected leader keeps its old positions in a log that has since been truncated."""

    bug = "stale-next-index"


class StuckFollower(Raft):
    """A leader stops serving while one follower is 100 entries behind."""

    bug = "stuck-follower"
    progress_within_s: ClassVar[float | None] = 10.0


class Paxos(Server):
    """The leaderless server is correct."""

    module = "paxos"
    progress_within_s: ClassVar[float | None] = 10.0


class HeaderlessLog(Paxos):
    """Recovery fails on a log that was created but has no header yet."""

    bug = "headerless-log"


class EarlyCheckpoint(Paxos):
    """A flush marks the log as applied before it writes the table."""

    bug = "early-checkpoint"


class ReplayCheckpoint(Paxos):
    """Recovery marks the log as applied before it has stored what it replayed."""

    bug = "replay-checkpoint"


class LargeRecord(Paxos):
    """Recovery takes a record of more than 4 KiB for the torn end of the log."""

    bug = "large-record"


class UnsyncedTable(Paxos):
    """A table is not synced before it replaces the log."""

    bug = "unsynced-table"


System = Raft
"""The adapter that `--system` uses if it names only this file."""
