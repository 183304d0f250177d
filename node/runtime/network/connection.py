"""Exchange framed messages over one connection, with bounded buffers.

The client port, the peer port and the master use this class. Bad behaviour by the other side can
only end this connection: invalid bytes raise `WireError` from the iteration, and if the other side
does not read, the connection is closed before its output queue grows without bound.
"""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any, Final

import trio

from gong.node.errors import DoesNotRead, ForeignBytes, WireError
from gong.node.nonblocking import descriptor_of, receive_some, sender
from gong.node.readers import Readers, Take
from gong.node.runtime.network.limits import FREE_BYTES, Connections
from gong.node.runtime.nursery import bare_errors
from gong.node.wire.codec import Codec
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import FRAME_BYTES_MAX, HELLO_BYTES_MAX, Goodbye
from gong.node.wire.preface import (
    asks_for_affiliations,
    asks_for_evictions,
    is_from_operator,
    is_from_recent_peer,
)

CHUNK_BYTES: Final = 64 * 1024

SEND_BYTES: Final = 256 * 1024
"""The most bytes passed to one send call, so that a slow reader's progress is visible."""


class Connection:
    """Messages over one stream. Use inside `async with connection.open()`."""

    def __init__(
        self,
        stream: trio.abc.Stream,
        codec: Codec[Any],
        *,
        connections: Connections,
        output_bytes_max: int,
    ) -> None:
        self._stream = stream
        self._send_now = sender(stream)
        self.descriptor = descriptor_of(stream)
        """The descriptor of the socket, if there is one."""
        self._codec = codec
        self._connections = connections
        self._output_bytes_max = output_bytes_max
        self._decoder = FrameDecoder(HELLO_BYTES_MAX)
        self._is_receiving = False
        self._is_input_held = False
        self._output: list[bytes] = []
        self._is_sending = False
        # True while the writer is sending, or has to finish a frame that a flush began. No other
        # bytes may be sent in between.
        self._is_closing = False
        self._posted = trio.Event()
        self._ending = trio.CancelScope()
        # The writer's cancel scope. It is cancelled if the other side does not read, which a writer
        # that is blocked in a send would never notice.
        self._ends_because: WireError | None = None
        self.is_greeted = False
        """Whether the other side has sent a valid hello."""
        self.reads_affiliations = False
        """The other side has asked for cluster ids in its preface."""
        self.reads_evictions = False
        """The other side has asked for `Evicted` in its preface."""
        self.is_recent_peer = False
        """The preface shows that the other side is a replica of a version after 0.10.0."""
        self.is_operator = False
        """The other side has said in its preface that it is an administrative command."""
        self.frames = 0
        """The number of frames received and consumed."""
        self.frame_bytes = 0
        """The size of the last frame."""
        self.is_drained = True
        """Whether the last frame was the end of the buffered input."""
        self.sent_bytes = 0
        """The number of bytes that the kernel has accepted."""
        self.unsent_bytes = 0
        """The number of bytes queued until the other side reads."""

    @property
    def half_frame_bytes(self) -> int:
        """The size of the partial frame that a reader is waiting to complete, or 0."""
        return self._decoder.incomplete_bytes if self._is_receiving else 0

    @asynccontextmanager
    async def open(self) -> AsyncIterator[None]:
        """Run the writer; leaving closes the stream. Raises bare errors, never a group of one."""
        async with self._stream:
            with (
                self._emptied(),
                bare_errors(WireError, trio.BrokenResourceError, trio.ClosedResourceError),
            ):
                async with trio.open_nursery() as connection_nursery:
                    connection_nursery.start_soon(self._write)
                    try:
                        with self._admitted():
                            yield
                    except WireError as error:
                        await self._say_goodbye(str(error))
                        raise
                    connection_nursery.cancel_scope.cancel()

    @contextmanager
    def _admitted(self) -> Iterator[None]:
        try:
            with self._connections.admitted(self):
                yield
        finally:
            self._is_closing = True  # further output would no longer count against the limits

    @contextmanager
    def _emptied(self) -> Iterator[None]:
        """Release the buffers when the block ends.

        The error that ended this connection forms a reference cycle with it through its traceback.
        A large partial frame must not stay in memory until the garbage collector runs.
        """
        try:
            yield
        finally:
            self._output.clear()
            self._decoder.clear()

    def close_because(self, error: WireError) -> None:
        """Close at once, without waiting for anything; `open` then raises `error`."""
        if not self._is_closing:
            self._is_closing = True
            self._ends_because = error
            self._output.clear()
            self._ending.cancel()

    def post(self, message: object) -> None:
        """Queue one message and have it sent soon; never waits."""
        self.queue(message)
        self._posted.set()

    def queue(self, message: object) -> None:
        """Queue one message, which leaves with the next `flush` or `post`; never waits."""
        if not self._is_closing:
            self._queue(frame(self._codec.encode(message), FRAME_BYTES_MAX))

    def send(self, message: object) -> None:
        """Like `queue` followed by `flush`, but bypass the queue if the message can leave now."""
        if self._is_closing:
            return
        data = frame(self._codec.encode(message), FRAME_BYTES_MAX)
        if self.unsent_bytes or len(data) > FREE_BYTES:
            self._queue(data)
            self.flush()
            return
        sent = self._send_now(data)
        self.sent_bytes += sent
        if sent < len(data):
            self._queue(data[sent:])
            self._is_sending = sent > 0  # as in `flush`
            self._posted.set()

    def _queue(self, data: bytes) -> None:
        self._output.append(data)
        self.unsent_bytes += len(data)
        if self.unsent_bytes > FREE_BYTES:
            self._bound_output()

    def flush(self) -> None:
        """Send what is queued: at once as far as possible, the rest soon; never waits."""
        if not self._output or self._is_closing:
            return
        if not self._is_sending and self.unsent_bytes <= SEND_BYTES:
            data = b"".join(self._output)
            sent = self._send_now(data)
            self._has_sent(sent)
            if sent == len(data):
                self._output.clear()
                return
            self._output = [data[sent:]]
            self._is_sending = sent > 0  # then the writer has to finish a frame
        self._posted.set()

    def _bound_output(self) -> None:
        if self.unsent_bytes > self._output_bytes_max:
            self.close_because(
                DoesNotRead(
                    f"the other side does not read its responses: {self.unsent_bytes} bytes are"
                    " queued"
                )
            )
        else:
            self._connections.output.update(self, self.unsent_bytes)

    def __aiter__(self) -> Connection:
        """Messages until the other side closes; raises WireError for anything else."""
        return self

    async def __anext__(self) -> Any:  # noqa: ANN401 - whatever the codec knows
        message = await self.receive()
        if message is None:
            raise StopAsyncIteration
        return message

    async def receive(self) -> Any | None:  # noqa: ANN401 - whatever the codec knows
        """The next message; None when the other side has closed."""
        while (message := self.next_message()) is None:
            if not await self.receive_more():
                return None
        return message

    def received(self) -> Iterator[Any]:
        """Yield the buffered messages. Raises WireError at the first invalid one."""
        while (message := self.next_message()) is not None:
            yield message

    def next_message(self) -> Any | None:  # noqa: ANN401 - whatever the codec knows
        """Return the next buffered message, or None."""
        payload = self._decoder.next_frame()
        if payload is None:
            return None
        self.frames += 1
        self.frame_bytes = len(payload)
        self.is_drained = not self._decoder.incomplete_bytes
        if self._is_input_held:
            self._bound_input()
        return self._codec.decode(payload)

    async def receive_more(self) -> bool:
        """Wait for more data, which may not be a whole message. Return False at end of stream."""
        data = await self._receive_some()
        if not data:
            self._check_end()
            return False
        self._keep(data)
        return True

    async def read(self, readers: Readers, handle: Callable[[], bool]) -> bool:
        """Call `handle` whenever data arrives, and return True once `handle` returns False.

        Returns False at the end of the stream. Exceptions from `handle` propagate.
        """

        def take(data: bytes) -> bool:
            self._keep(data)
            return handle()

        return await self._read(readers, take)

    def _keep(self, data: bytes) -> None:
        if self._decoder.receive_data(data) > FREE_BYTES:
            self._bound_input()

    async def _read(self, readers: Readers, take: Take) -> bool:
        self._is_receiving = True
        is_open = await readers.read(self._stream, take)
        self._is_receiving = False
        if not is_open:
            self._check_end()
        return is_open

    def _check_end(self) -> None:
        if self._decoder.incomplete_bytes:
            raise WireError("the connection ended inside a frame")

    async def receive_preface(self, length: int) -> bytes:
        """Receive the first `length` bytes of the connection, which precede the first frame."""
        data = b""
        while len(data) < length:
            more = await self._receive_some()
            if not more and not data:
                raise trio.BrokenResourceError("the connection was closed before any data arrived")
            if not more:
                raise ForeignBytes(f"the connection ended after {len(data)} bytes")
            data += more
        self._decoder.receive_data(data[length:])
        self.reads_affiliations = asks_for_affiliations(data)
        self.reads_evictions = asks_for_evictions(data)
        self.is_recent_peer = is_from_recent_peer(data)
        self.is_operator = is_from_operator(data)
        if not self.is_operator:
            self._connections.check_is_within_limit(self)
        return data[:length]

    def greeted(self) -> None:
        """Note that the hello was valid, and allow larger frames."""
        self._decoder.allow(FRAME_BYTES_MAX)
        self.is_greeted = True

    def _bound_input(self) -> None:
        held = self._decoder.incomplete_bytes
        self._is_input_held = held > FREE_BYTES
        self._connections.input.update(self, held)

    async def _receive_some(self) -> bytes:
        self._is_receiving = True
        data = await receive_some(self._stream, CHUNK_BYTES)
        self._is_receiving = False
        return data

    async def _write(self) -> None:
        with self._ending:
            while True:
                await self._posted.wait()
                self._posted = trio.Event()
                # While the connection is closing, a goodbye is being sent, and nothing may follow
                # it.
                while self._output and not self._is_closing:
                    await self._send(self._take_output())
        assert self._ends_because is not None
        if not self._is_sending:  # a goodbye in the middle of a frame could not be decoded
            await self._say_goodbye(str(self._ends_because))
        raise self._ends_because

    def _take_output(self) -> bytes:
        """Take the next whole frames to send, few enough that the limits still see the rest."""
        size = count = 0
        for data in self._output:
            size += len(data)
            if count and size > SEND_BYTES:
                break
            count += 1
        data = b"".join(self._output[:count])
        del self._output[:count]
        return data

    async def _send(self, data: bytes) -> None:
        self._is_sending = True
        if len(data) <= SEND_BYTES:
            await self._stream.send_all(data)
            self._has_sent(len(data))
        else:
            with memoryview(data) as view:
                for start in range(0, len(data), SEND_BYTES):
                    piece = view[start : start + SEND_BYTES]
                    await self._stream.send_all(piece)
                    self._has_sent(len(piece))
        self._is_sending = False

    def _has_sent(self, length: int) -> None:
        self.sent_bytes += length
        if self.unsent_bytes > FREE_BYTES:
            self._connections.output.update(self, self.unsent_bytes - length)
        self.unsent_bytes -= length

    async def _say_goodbye(self, reason: str) -> None:
        """Try briefly to send the other side the reason for closing."""
        data = b"".join(self._output) + frame(self._codec.encode(Goodbye(reason)), FRAME_BYTES_MAX)
        with trio.move_on_after(1, shield=True):
            try:
                await self._stream.send_all(data)
            except trio.BrokenResourceError, trio.ClosedResourceError, trio.BusyResourceError:
                return
