"""Exchange requests and responses one at a time over one connection, outside any session.

This works with both the master and replicas. If the other side refuses, the error gives its reason.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio

from gong.clients.connection import CHUNK_BYTES, CannotConnect, Distrust, open_stream
from gong.clients.trust import Trust
from gong.node.errors import WireError
from gong.node.tls.mistakes import NEEDS_TLS
from gong.node.types import Address
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import CLIENT_CODEC, FRAME_BYTES_MAX, Affiliation, ClientHello, Goodbye
from gong.node.wire.preface import Speaker, preface


class Refused(CannotConnect):
    """The other side closed the connection. The message is the reason that it gave."""


class Conversation:
    """A connection created by `converse`. Only one task may use it."""

    def __init__(self, stream: trio.abc.Stream, address: Address, timeout_s: float) -> None:
        self._stream = stream
        self._address = address
        self._timeout_s = timeout_s
        self._decoder = FrameDecoder(FRAME_BYTES_MAX)
        self.affiliation: Affiliation | None = None
        """The cluster id that a replica has reported to a client that is not an operator."""

    async def ask[AnswerT](self, question: object, answer: type[AnswerT]) -> AnswerT:
        """Send a request and return the next message, which must be of type `answer`.

        Raises Refused if the other side refuses, and CannotConnect if no valid response arrives.
        """
        try:
            with trio.fail_after(self._timeout_s):
                await self._stream.send_all(frame(CLIENT_CODEC.encode(question), FRAME_BYTES_MAX))
                while isinstance(heard := await self._receive(), Affiliation):
                    self.affiliation = heard
        except trio.TooSlowError as error:
            raise CannotConnect(
                f"no answer from {self._address} in {self._timeout_s:g} s"
            ) from error
        except (trio.BrokenResourceError, trio.ClosedResourceError) as error:
            raise CannotConnect(f"the connection to {self._address} broke") from error
        except WireError as error:
            raise CannotConnect(f"{self._address} does not speak our protocol: {error}") from error
        if isinstance(heard, Goodbye) and heard.reason.startswith(NEEDS_TLS):
            raise Distrust(f"{self._address}: {heard.reason}")
        if isinstance(heard, Goodbye):
            raise Refused(heard.reason)
        if not isinstance(heard, answer):
            raise CannotConnect(f"{self._address} answered {heard!r}")
        return heard

    async def _receive(self) -> object:
        while (payload := self._decoder.next_frame()) is None:
            data = await self._stream.receive_some(CHUNK_BYTES)
            if not data:
                raise trio.BrokenResourceError("the other side closed the connection")
            self._decoder.receive_data(bytes(data))
        return CLIENT_CODEC.decode(payload)


@asynccontextmanager
async def converse(
    address: Address,
    *,
    timeout_s: float,
    cluster: str = "",
    tls: Trust | None = None,
    is_operator: bool = True,
) -> AsyncIterator[Conversation]:
    """Connect for the duration of a block, by default to any cluster. Raises CannotConnect.

    `timeout_s` limits the time to connect, and the wait for each response.
    """
    stream = await open_stream(address, timeout_s, cluster=cluster, tls=tls)
    try:
        hello = frame(CLIENT_CODEC.encode(ClientHello(cluster)), FRAME_BYTES_MAX)
        first = preface(Speaker.CLIENT, reads_affiliations=not is_operator, is_operator=is_operator)
        try:
            await stream.send_all(first + hello)
        except trio.BrokenResourceError as error:
            raise CannotConnect(f"{address} closed the connection at once") from error
        yield Conversation(stream, address, timeout_s)
    finally:
        await trio.aclose_forcefully(stream)
