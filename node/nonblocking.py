"""Sending and receiving in one step, where nothing has to be waited for.

    send_now ──▶ what the kernel takes at once       the rest: send_all, by a task that may wait
    receive_some ◀── one wait, one read

Trio's own methods do more: a checkpoint after a send that did not wait, and a read before the wait,
which in a conversation of questions and answers finds nothing. Together that is half of what a
round trip costs a process. A stream that is no socket may have a method `send_now`, as those of the
simulator have; one that has none is sent to in the ordinary way alone.
"""

import os
import select
from collections.abc import Callable
from functools import partial

import trio

from gong.node.sockets import write_now


def send_now(stream: trio.abc.Stream, data: bytes) -> int:
    """How many bytes of `data` could be sent without waiting.

    Not while anybody is in `send_all`. 0 also when the connection is broken or closed: the next
    `send_all` says how.
    """
    if isinstance(stream, trio.SocketStream):
        return write_now(descriptor_teller(stream), data)
    # Not by a runtime Protocol: to ask one takes longer than to send.
    send: Callable[[bytes], int] | None = getattr(stream, "send_now", None)
    return 0 if send is None else send(data)


def sender(stream: trio.abc.Stream) -> Callable[[bytes], int]:
    """`send_now` for one stream, which is asked only once what it is."""
    if not isinstance(stream, trio.SocketStream):
        return partial(send_now, stream)
    return partial(write_now, descriptor_teller(stream))


def descriptor_teller(stream: trio.SocketStream) -> Callable[[], int]:
    """Tells the file descriptor of `stream`, -1 when that is closed; for whoever asks with every message."""
    # Trio's method, in Python, only asks the socket within.
    return getattr(stream.socket, "_sock", stream.socket).fileno


def carrier_of(stream: trio.abc.Stream) -> trio.abc.Stream:
    """The connection below `stream`, if that is inside TLS; else itself."""
    return getattr(stream, "transport_stream", stream)


def descriptor_of(stream: trio.abc.Stream) -> int | None:
    """The file descriptor of the socket that `stream` is, or goes through; None where there is none."""
    if isinstance(stream, trio.SocketStream):
        return stream.socket.fileno()
    return getattr(stream, "descriptor", None)


def has_left(stream: trio.abc.Stream) -> bool:
    """Whether the other side has closed the connection; False where nobody can tell."""
    if not isinstance(stream, trio.SocketStream) or not hasattr(select, "POLLRDHUP"):
        return False
    poll = select.poll()
    poll.register(stream.socket.fileno(), select.POLLRDHUP)
    return bool(poll.poll(0))


async def receive_some(stream: trio.abc.Stream, max_bytes: int) -> bytes:
    """As the stream's own: what has arrived, at least a byte; nothing at the end."""
    if not isinstance(stream, trio.SocketStream):
        return bytes(await stream.receive_some(max_bytes))
    while True:
        if stream.socket.fileno() < 0:
            raise trio.ClosedResourceError("this stream was closed")
        await trio.lowlevel.wait_readable(stream.socket)
        try:
            return os.read(stream.socket.fileno(), max_bytes)
        except BlockingIOError:
            continue  # somebody cried wolf
        except OSError as error:
            raise trio.BrokenResourceError(f"socket connection broken: {error}") from error
