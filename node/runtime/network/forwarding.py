"""Forward the requests of a client that cannot reach the leader.

   client ── ForwardHello, Request … ──▶ follower ── ClientHello, Request … ──▶ leader
          ◀──────── responses ─────────           ◀──────── responses ────────

Each client connection gets its own connection to the leader, which sees an ordinary client. The
pair has the same guarantees as a direct connection. When either connection ends, so does the other,
and the client retries as usual.
"""

from contextlib import suppress
from typing import Final

import trio

from gong.node.errors import WireError
from gong.node.marks import sometimes
from gong.node.runtime.network.connection import CHUNK_BYTES
from gong.node.runtime.network.replies import ClientConnection
from gong.node.runtime.nursery import bare_errors
from gong.node.tls.credentials import Credentials, connect
from gong.node.types import Address
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import CLIENT_CODEC, FRAME_BYTES_MAX, Affiliation, ClientHello
from gong.node.wire.preface import Speaker, preface

_FORWARDS = sometimes("a client who does not reach the leader is served by way of a follower")

REACH_S: Final = 0.5
"""The timeout for connecting to the leader. A slower leader would not help the client either."""


async def forward(
    connection: ClientConnection,
    leader: Address,
    cluster: str,
    credentials: Credentials | None,
    ours: Affiliation | None = None,
) -> bool:
    """Relay between a client and the leader until either closes. Return False if unreachable.

    `ours` is sent so that a replica of another cluster refuses the connection if it has taken over
    the leader's address.
    """
    stream: trio.abc.Stream | None = None
    with trio.move_on_after(REACH_S), suppress(OSError, WireError, trio.BrokenResourceError):
        stream = await connect(leader, credentials, cluster=cluster)
    if stream is None:
        return False
    _FORWARDS.hit()
    with bare_errors(WireError, trio.BrokenResourceError, trio.ClosedResourceError):
        async with stream, trio.open_nursery() as both_ways:
            expects = b"" if ours is None or ours.cluster_id is None else _framed(ours)
            first = preface(Speaker.CLIENT, reads_evictions=connection.reads_evictions)
            await stream.send_all(first + _framed(ClientHello(cluster)) + expects)
            both_ways.start_soon(_answer, stream, connection, both_ways.cancel_scope)
            async for message in connection:
                await stream.send_all(_framed(message))
            both_ways.cancel_scope.cancel()
    return True


async def _answer(
    stream: trio.abc.Stream, connection: ClientConnection, both_ways: trio.CancelScope
) -> None:
    decoder = FrameDecoder(FRAME_BYTES_MAX)
    while data := await stream.receive_some(CHUNK_BYTES):
        decoder.receive_data(bytes(data))
        while (payload := decoder.next_frame()) is not None:
            connection.post(CLIENT_CODEC.decode(payload))
        await connection.wait_credit()  # the leader then waits for the client too
    both_ways.cancel()


def _framed(message: object) -> bytes:
    return frame(CLIENT_CODEC.encode(message), FRAME_BYTES_MAX)
