"""Serve peers and clients on one port, for a replica that has only one address."""

from contextlib import suppress
from socket import MSG_PEEK
from typing import Final

import trio

from gong.node.runtime.network.handshake import HELLO_TIMEOUT_S
from gong.node.runtime.network.listening import Serve
from gong.node.tls.stream import TlsStream
from gong.node.wire.preface import PREFACE_BYTES, is_from_peer

SILENT_MAX: Final = 64
"""The connections that have not sent a preface yet. At the limit, the oldest one is closed."""

_REST_S: Final = 0.05
"""The pause after a part of a preface. The socket stays readable, so waiting for it would spin."""


class SharedPort:
    """Looks at the preface of each connection, and leaves it for the chosen port to read."""

    def __init__(self, *, peers: Serve, clients: Serve) -> None:
        self._peers, self._clients = peers, clients
        self._silent: dict[trio.CancelScope, None] = {}

    async def serve(self, stream: trio.SocketStream | TlsStream) -> None:
        """Serve one connection; closes `stream`. The client port reports an invalid one."""
        if len(self._silent) >= SILENT_MAX:
            oldest = next(iter(self._silent))
            del self._silent[oldest]
            oldest.cancel()
        async with stream:
            with trio.move_on_after(HELLO_TIMEOUT_S) as waiting:
                self._silent[waiting] = None
                try:
                    preface = await _peek(stream)
                finally:
                    self._silent.pop(waiting, None)
            if not waiting.cancelled_caught:
                await (self._peers if is_from_peer(preface) else self._clients)(stream)


async def _peek(stream: trio.SocketStream | TlsStream) -> bytes:
    if isinstance(stream, TlsStream):
        return await stream.peek()
    with suppress(OSError):
        while 0 < len(data := await stream.socket.recv(PREFACE_BYTES, MSG_PEEK)) < PREFACE_BYTES:  # noqa: ASYNC110
            await trio.sleep(_REST_S)
        return data
    return b""
