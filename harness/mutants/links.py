"""Links that take a mishap of the system for the end, or for nothing at all."""

import errno
from random import Random

import trio

from gong.node.types import Address


def welcomes_anybody(replica: int, sender: int, to: int) -> str | None:
    """Whoever `sender` has looked for, he has found somebody."""
    del replica, sender, to
    return None


async def never_doubts(stream: trio.abc.Stream) -> None:
    """Whatever becomes of what was sent: there is a connection, and so it leads somewhere."""
    del stream
    await trio.sleep_forever()


async def insists_on_files(address: Address, random: Random) -> trio.SocketStream:
    """Whoever is away is tried again; a process without a file for the connection gives up."""
    while True:
        try:
            return await trio.open_tcp_stream(address.host, address.port)
        except OSError as error:
            if error.errno == errno.EMFILE:
                raise
        await trio.sleep(0.1 * random.random())
