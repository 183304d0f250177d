"""Keep waiting for the HTTP requests that have timed out, to tell a hung service from a slow one."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import trio

_KEPT_MAX: Final = 50


class OverdueRequests:
    """The connections of the requests whose clients have given up."""

    def __init__(self) -> None:
        self._kept: list[tuple[str, socket.socket]] | None = None

    @contextmanager
    def keeping(self) -> Iterator[None]:
        """Keep the connections open during the block. Otherwise their clients close them."""
        self._kept = kept = list[tuple[str, socket.socket]]()
        try:
            yield
        finally:
            self._kept = None
            for _, connection in kept:
                connection.close()

    def add(self, error: str, connection: socket.socket) -> None:
        """Note a request that has timed out with this error. Any thread may call this."""
        if (kept := self._kept) is not None and len(kept) < _KEPT_MAX:
            kept.append((error, connection.dup()))

    async def wait(self, limit_s: float) -> list[str]:
        """Return the errors of the requests that get no response in this further time either."""
        unanswered, deadline = [], trio.current_time() + limit_s
        for error, connection in list(self._kept or ()):
            with trio.move_on_at(deadline):
                await trio.lowlevel.wait_readable(connection)
            if _is_silent(connection):
                unanswered.append(error)
        return unanswered


def _is_silent(connection: socket.socket) -> bool:
    """Return whether the service has neither sent anything nor ended the connection."""
    connection.setblocking(False)
    try:
        connection.recv(1, socket.MSG_PEEK)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False
