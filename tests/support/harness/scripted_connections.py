"""Connections whose other end has answered before it is asked: clients of a protocol, and no server."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType

import pytest


class Peer:
    """The other ends, in the order in which a client connects."""

    def __init__(self, *answers: bytes) -> None:
        self._waiting = list(answers)
        self._ends: list[socket.socket] = []
        self._nears: list[socket.socket] = []

    def connect(self, address: str, timeout_s: float = 5.0) -> socket.socket:
        """As `gong.harness.adapters.connection.connect`."""
        assert address == "server:1"
        near, far = socket.socketpair()
        near.settimeout(timeout_s)
        far.sendall(self._waiting.pop(0))
        self._ends.append(far)
        self._nears.append(near)
        return near

    def heard(self, connection: int = -1) -> bytes:
        """What has been sent there until now."""
        return self._ends[connection].recv(100_000, socket.MSG_PEEK | socket.MSG_DONTWAIT)

    def hang_up(self) -> None:
        """End the newest connection."""
        self._ends[-1].close()

    def close(self) -> None:
        """End all, also where the client has not."""
        for end in (*self._ends, *self._nears):
            end.close()


@contextmanager
def answered(
    monkeypatch: pytest.MonkeyPatch, module: ModuleType, *answers: bytes
) -> Iterator[Peer]:
    """Within the block whoever connects by `module.connect` hears one of the answers, in their order."""
    peer = Peer(*answers)
    monkeypatch.setattr(module, "connect", peer.connect)
    yield peer
    peer.close()
