"""A lock server whose leases expire by the wall clock, and its adapter. See docs/faults/clock-faults.md."""
# ruff: noqa: INP001

import socket
import sys
import time
import uuid
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Lock  # noqa: TID251 - an ordinary threaded server

import gong

LEASE_S = 1.5
leases: dict[str, tuple[str, float]] = {}  # for each lock, its holder and when the lease ends
mutex = Lock()


class Handler(StreamRequestHandler):
    """Answers the lines `acquire LOCK CLIENT` and `release LOCK CLIENT`."""

    def handle(self) -> None:
        """Serve one connection."""
        for line in self.rfile:
            verb, lock, client = line.decode().split()
            with mutex:
                now = time.monotonic() if "--monotonic" in sys.argv else time.time()  # noqa: TID251
                holder, ends = leases.get(lock, ("", now))
                is_granted = ends <= now if verb == "acquire" else holder == client
                if is_granted and verb == "acquire":
                    leases[lock] = client, now + LEASE_S
                elif is_granted:
                    del leases[lock]
            self.wfile.write(b"yes\n" if is_granted else b"no\n")


class Client:
    """A connection with an identity of its own."""

    def __init__(self, node: gong.Node) -> None:
        self._socket = socket.create_connection((node.host, node.port()), timeout=5)
        self._name = uuid.uuid4().hex

    def acquire(self, lock: str) -> bool:
        """Try to acquire the lock."""
        return self._ask("acquire", lock)

    def release(self, lock: str) -> bool:
        """Release the lock, if this client holds it."""
        return self._ask("release", lock)

    def close(self) -> None:
        """Close the connection."""
        self._socket.close()

    def _ask(self, verb: str, lock: str) -> bool:
        self._socket.sendall(f"{verb} {lock} {self._name}\n".encode())
        return {b"yes\n": True, b"no\n": False}[self._socket.recv(16)]


class System(gong.System):
    """The server as it is written above."""

    nodes = 1
    recommended = {"workload": "mutex", "clients": 8, "keys": 2, "rate": 400}  # noqa: RUF012

    def command(self, node: gong.Node) -> list[str]:
        """Run this file."""
        return [sys.executable, __file__, node.host, str(node.port())]

    def client(self, node: gong.Node) -> Client:
        """Connect to the server."""
        return Client(node)


class Monotonic(System):
    """The corrected server, which measures leases with the monotonic clock."""

    def command(self, node: gong.Node) -> list[str]:
        """Run this file with the correction."""
        return [*super().command(node), "--monotonic"]


if __name__ == "__main__":
    ThreadingTCPServer.allow_reuse_address = ThreadingTCPServer.daemon_threads = True
    ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
