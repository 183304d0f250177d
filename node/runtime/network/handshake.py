"""Check the preface and the hello of a connection before trusting anything else on it.

   preface: magic, version, role ──▶ hello: cluster; from a replica also id, recipient, incarnation

Each kind of mismatch is refused with a one-line reason and its own error class, by which it is
counted. Until the hello is accepted, a connection may send only one small frame, within a short
timeout.
"""

import socket
from collections.abc import Mapping
from typing import Final, Protocol

import trio

from gong.node.errors import ClusterMismatch, TooSlow, WireError
from gong.node.nonblocking import carrier_of
from gong.node.runtime.network.connection import Connection
from gong.node.wire.messages import ClientHello, ForwardHello
from gong.node.wire.preface import PREFACE_BYTES, Speaker, check_preface

HELLO_TIMEOUT_S: Final = 5.0
"""A connection without a hello is closed after this long, because it costs memory."""

_KEEP_ALIVE: Final = {"TCP_KEEPIDLE": 15, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3}
"""Two times in seconds and a count. They detect a vanished host after half a minute."""

_UNHEARD_S: Final = 30
"""The same timeout for a connection that has unacknowledged data."""

_MARGIN_S: Final = 5
"""Lets gong close the connection, and log the reason, before the kernel does."""


class Hello(Protocol):
    """The fields that the first message of every connection carries."""

    @property
    def cluster(self) -> str: ...  # noqa: D102


type Kinds[HelloT: Hello] = Mapping[Speaker, type[HelloT] | tuple[type[HelloT], ...]]
"""The first message that is expected from each permitted kind of speaker."""


CLIENTS: Final[Kinds[ClientHello | ForwardHello]] = {Speaker.CLIENT: (ClientHello, ForwardHello)}
"""The first messages that a replica's client port accepts."""


async def expect_hello[HelloT: Hello](
    connection: Connection, kinds: Kinds[HelloT], cluster: str
) -> HelloT:
    """Receive the first message, and check its type and its cluster. Raises WireError."""
    with trio.move_on_after(HELLO_TIMEOUT_S):
        data = await connection.receive_preface(PREFACE_BYTES)
        kind = kinds[check_preface(data, *kinds)]
        message = await connection.receive()
        if not isinstance(message, kind):
            names = " or ".join(each.__name__ for each in _each(kind))
            raise WireError(f"expected {names} first, found {type(message).__name__}")
        # A client may leave the cluster name empty, but replicas of two clusters must never mix.
        is_client = isinstance(message, ClientHello | ForwardHello)
        if message.cluster != cluster and not (message.cluster == "" and is_client):
            raise ClusterMismatch(
                f"the connection is for cluster {message.cluster!r}, but this is cluster"
                f" {cluster!r}"
            )
        connection.greeted()
        return message
    raise TooSlow(f"no hello within {HELLO_TIMEOUT_S} s")


def _each(kind: type | tuple[type, ...]) -> tuple[type, ...]:
    return kind if isinstance(kind, tuple) else (kind,)


def keep_alive(stream: trio.abc.Stream, read_timeout_s: int = 0) -> None:
    """Enable TCP keepalive, so that the kernel detects a host that has vanished.

    The kernel also times out a host that does not read. Its timeout must therefore exceed
    `read_timeout_s`, the time that the other side is allowed for reading.
    """
    stream = carrier_of(stream)
    if isinstance(stream, trio.SocketStream):
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        unheard_s = max(_UNHEARD_S, read_timeout_s + _MARGIN_S)
        for name, value in (_KEEP_ALIVE | {"TCP_USER_TIMEOUT": 1000 * unheard_s}).items():
            if hasattr(socket, name):  # systems other than Linux lack some of these options
                stream.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
