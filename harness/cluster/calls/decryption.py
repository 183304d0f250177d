"""End a caller's TLS before its link, so that the faults at calls can read the requests."""

import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final

import trio

_HANDSHAKE: Final = b"\x16"


@asynccontextmanager
async def decrypted(caller: socket.socket, context: ssl.SSLContext) -> AsyncIterator[socket.socket]:
    """Yield a socket with the caller's plain text. The caller must be the first to speak."""
    await trio.lowlevel.wait_readable(caller)
    first = b""
    with suppress(OSError):  # the relay then finds the connection closed
        first = caller.recv(1, socket.MSG_PEEK)
    if first != _HANDSHAKE:
        yield caller
        return
    near, far = socket.socketpair(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    outer, plain = (trio.SocketStream(trio.socket.from_stdlib_socket(s)) for s in (caller, near))
    secure = trio.SSLStream(outer, context, server_side=True, https_compatible=True)

    async def copy(source: trio.abc.Stream, target: trio.abc.Stream) -> None:
        with suppress(trio.BrokenResourceError, trio.ClosedResourceError):  # either end may go away
            async with target:
                async for data in source:
                    await target.send_all(data)

    async with trio.open_nursery() as copying:
        copying.start_soon(copy, secure, plain)
        copying.start_soon(copy, plain, secure)
        with far:
            yield far
