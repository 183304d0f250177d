"""A minimal ZooKeeper client. Frames hold big-endian integers and length-prefixed strings.

> xid, opcode, arguments           a request
< xid, zxid, error, result         its reply
"""

from collections.abc import Sequence
from enum import IntEnum
from itertools import count
from struct import pack, unpack, unpack_from
from typing import Final

from gong.harness.adapters.connection import Connection, Declined

SESSION_MS: Final = 30_000
"""The session timeout. The server closes a connection that has been idle for this long, and the
next request opens a new one."""

ANY_VERSION: Final = -1

_ANYONE: Final = 31, "world", "anyone"
"""The ACL that grants all permissions to everyone."""
_NOTIFICATION, _PING = -1, -2
"""The xids of watch notifications and pings, which are not replies to requests."""


class Kind(IntEnum):
    """The opcodes of requests."""

    CREATE = 1
    DELETE = 2
    GET = 4
    SET = 5
    SYNC = 9


class NoNode(Declined):
    """The znode does not exist."""


class NodeExists(Declined):
    """The znode already exists."""


class BadVersion(Declined):
    """The znode has changed since the given version."""


_ERRORS: Final = {-101: NoNode, -110: NodeExists, -103: BadVersion}


class Session:
    """A session with one server."""

    def __init__(self, address: str) -> None:
        self._connection = Connection(address, self._greet)
        self._numbers = count(1)

    def get(self, path: str) -> tuple[str | None, int]:
        """Return the znode's data and version.

        Null data is None, which differs from an empty string.
        """
        answer = self._ask(Kind.GET, _text(path) + pack("!?", False))
        (size,) = unpack_from("!i", answer)
        end = 4 + max(0, size)
        (version,) = unpack_from("!i", answer, end + 32)  # after two transaction IDs and two times
        return None if size < 0 else answer[4:end].decode(), version

    def set(self, path: str, value: str | None, version: int = ANY_VERSION) -> None:
        """Replace the znode's data, if it has that version."""
        self._ask(Kind.SET, _text(path) + _text(value) + pack("!i", version))

    def create(self, path: str, value: str) -> None:
        """Create a znode that does not exist yet."""
        rights, scheme, who = _ANYONE
        access = pack("!ii", 1, rights) + _text(scheme) + _text(who)
        self._ask(Kind.CREATE, _text(path) + _text(value) + access + pack("!i", 0))

    def delete(self, path: str) -> None:
        """Remove the znode. If it is created again, its version restarts at 0."""
        self._ask(Kind.DELETE, _text(path) + pack("!i", ANY_VERSION))

    def sync(self, path: str) -> None:
        """Make the server catch up with its leader.

        The leader does not check that it still has a quorum.
        """
        self._ask(Kind.SYNC, _text(path))

    def close(self) -> None:
        """Close the connection. The server expires the session after its timeout."""
        self._connection.close()

    def _ask(self, kind: Kind, body: bytes) -> bytes:
        self._connection.open()
        number = next(self._numbers)
        self._connection.send(_frame(pack("!ii", number, kind) + body))
        while True:
            reply = _receive(self._connection)
            answered, _, error = unpack("!iqi", reply[:16])
            if answered in (_NOTIFICATION, _PING):
                continue
            if answered != number:
                raise ConnectionError(f"expected the reply to request {number}, but got {answered}")
            if error in _ERRORS:
                raise _ERRORS[error](kind.name)
            if error:
                raise ConnectionError(f"error {error}")
            return reply[16:]

    @staticmethod
    def _greet(connection: Connection) -> None:
        """Begin a session."""
        connection.send(_frame(pack("!iqiqi16s?", 0, 0, SESSION_MS, 0, 16, b"", False)))
        _receive(connection)


def server_status(address: str) -> Sequence[str]:
    """Return the lines of the server's response to `srvr`, such as `Mode: leader`."""
    connection = Connection(address)
    connection.open()
    try:
        connection.send(b"srvr")
        return connection.rest().decode().splitlines()
    finally:
        connection.close()


def _text(text: str | None) -> bytes:
    if text is None:
        return pack("!i", -1)
    encoded = text.encode()
    return pack("!i", len(encoded)) + encoded


def _frame(body: bytes) -> bytes:
    return pack("!i", len(body)) + body


def _receive(connection: Connection) -> bytes:
    return connection.exactly(unpack("!i", connection.exactly(4))[0])
