"""Listen for connections, including on a machine that others reach by a different address.

   peer_address = "203.0.113.7:7411"     what others connect to, such as a router or container host
   peer_listen = "0.0.0.0:7411"          what this machine binds, if that is different

When no file descriptor is left, a new connection is closed immediately, so that the client can try
another replica. In the kernel's accept queue, it would wait until it timed out.
"""

import errno
import os
import socket
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final

import trio

from gong.node.errors import ConfigError, TooManyFiles
from gong.node.runtime.counters import Counters
from gong.node.runtime.descriptors import clients_below
from gong.node.runtime.forks import keep_from_children
from gong.node.runtime.logs import logger
from gong.node.tls.credentials import Credentials
from gong.node.types import Address

_log = logger("listening")

Serve = Callable[[Any], Awaitable[None]]
"""Serves one connection and closes it."""

_FULL: Final = (errno.EMFILE, errno.ENFILE)
"""The errors for the descriptor limits of this process and of the whole system."""

_PAUSE_S: Final = 0.1


async def listen(
    nursery: trio.Nursery,
    address: Address,
    serve: Serve,
    *,
    port: str,
    counters: Counters,
    at: Address | None = None,
    credentials: Credentials | None = None,
) -> None:
    """Start listening for connections to `address`. The listeners run in `nursery`.

    `at` is the address to bind, if it differs from `address`. `port` names the port in logs and
    metrics. With `credentials`, the port uses TLS. Raises ConfigError.
    """
    if credentials is not None:
        serve = credentials.behind_tls(serve, is_for_peers=port == "peer")
    listeners: list[trio.abc.Listener[Any]] = []
    opened = await _open_listeners(address, at)
    for each in opened:
        if not isinstance(each, trio.SocketListener):
            listeners.append(each)  # simulated listeners use no descriptors
        elif each.socket.fileno() < clients_below():
            listeners.append(_RejectingListener(each, port, counters))
        else:
            for one in opened:
                one.socket.close()
            raise ConfigError(
                f"cannot serve on {at or address}: the limit on open files leaves no descriptor"
                " for a client; raise it with ulimit -n"
            )
    nursery.start_soon(partial(trio.serve_listeners, serve, listeners))


async def _open_listeners(address: Address, at: Address | None) -> Sequence[Any]:
    bound = at or address
    try:
        try:
            return await trio.open_tcp_listeners(bound.port, host=bound.host)
        except OSError as error:
            if at is not None or error.errno != errno.EADDRNOTAVAIL:
                raise
            _log.warning(
                "%s is not an address of this machine; listening on port %d of all interfaces",
                address,
                address.port,
            )
            return await trio.open_tcp_listeners(address.port, host=None)
    except OSError as error:
        raise cannot_listen(bound, error) from error


def cannot_listen(address: Address, error: OSError) -> ConfigError:
    """Return the error for an address that cannot be resolved or bound."""
    reason = error.strerror or str(error)
    if isinstance(error, socket.gaierror):
        reason += (
            "; if only other machines can resolve this name, configure a separate listen"
            " address (docs/store/operating.md)"
        )
    return ConfigError(f"cannot listen on {address}: {reason}")


class _RejectingListener(trio.abc.Listener[trio.SocketStream]):
    """Owns `listener`, and keeps a spare descriptor with which to reject connections when full."""

    def __init__(self, listener: trio.SocketListener, port: str, counters: Counters) -> None:
        self._listener = listener
        self._port = port
        self._counters = counters
        self._spare = _spare()
        keep_from_children(listener.socket)

    async def accept(self) -> trio.SocketStream:
        """Return the next connection for which a descriptor is available."""
        while True:
            # Wait first, because accept() reports a lack of descriptors even with an empty queue.
            await trio.lowlevel.wait_readable(self._listener.socket)
            try:
                stream = await self._listener.accept()
            except OSError as error:
                if error.errno not in _FULL:
                    raise
                await self._turn_away(error)
            else:
                keep_from_children(stream.socket)
                return stream

    async def aclose(self) -> None:
        """Stop listening."""
        self._release()
        await self._listener.aclose()

    async def _turn_away(self, why: OSError) -> None:
        """Accept and close the pending connection, using the spare descriptor."""
        if self._spare is None:
            await trio.sleep(_PAUSE_S)
        else:
            self._release()
            stream = None
            # The client may have gone, or another task may have taken the descriptor.
            with trio.move_on_after(_PAUSE_S), suppress(OSError):
                stream = await self._listener.accept()
            if stream is not None:
                with self._counters.connection(self._port, _log):
                    await trio.aclose_forcefully(stream)
                    raise TooManyFiles(why.strerror)
        self._spare = _spare()

    def _release(self) -> None:
        if self._spare is not None:
            os.close(self._spare)
            self._spare = None


def _spare() -> int | None:
    with suppress(OSError):
        return os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC)
    return None
