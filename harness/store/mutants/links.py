"""Mutants of peer links that treat a transient fault as fatal, or ignore it."""

import errno
from random import Random

import trio

from gong.node.types import Address


def welcomes_anybody(replica: int, sender: int, to: int) -> str | None:
    """Accept a connection, whichever replica it was intended for."""
    return None


async def never_doubts(stream: trio.abc.Stream, wait_used: object) -> None:
    """Assume that a connection works even if nothing sent on it is acknowledged."""
    await trio.sleep_forever()


async def insists_on_files(address: Address, random: Random) -> trio.SocketStream:
    """Retry an unreachable peer, but give up when the process runs out of file descriptors."""
    while True:
        try:
            return await trio.open_tcp_stream(address.host, address.port)
        except OSError as error:
            if error.errno == errno.EMFILE:
                raise
        await trio.sleep(0.1 * random.random())
