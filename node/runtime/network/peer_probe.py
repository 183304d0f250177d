"""Send single requests to other replicas, and detect a replica that is running twice.

   a second replica 3 ── IdentityRequest to 3 ──▶ the configured and recorded addresses of 3
                      ◀── IdentityReply ───────── the replica 3 that is running there

Two replicas with the same id would vote as one member, each unaware of the other's promises.
"""

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

import trio

from gong.node.config import ClusterConfig
from gong.node.errors import TurnedAway, WireError
from gong.node.runtime.network.settings_check import shared_settings
from gong.node.tls.credentials import Credentials, connect
from gong.node.tls.names import replica_name
from gong.node.types import Address, ReplicaId
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import (
    CLIENT_CODEC,
    FRAME_BYTES_MAX,
    HANDSHAKE_CODEC,
    HELLO_BYTES_MAX,
    Affiliation,
    ClientHello,
    Goodbye,
    IdentityReply,
    IdentityRequest,
    StatusReply,
    StatusRequest,
)
from gong.node.wire.preface import Speaker, preface

_TWIN_S: Final = 0.5
"""How long to wait for a duplicate. It delays startup if the replica's address is unreachable."""

_CHUNK_BYTES: Final = 4096


async def ask_identity(
    config: ClusterConfig,
    replica: ReplicaId,
    other: ReplicaId,
    address: Address,
    *,
    directory_id: int,
    credentials: Credentials | None,
) -> tuple[object, Affiliation | None]:
    """Return the reply of `other` to an identity request, and its affiliation if it has one.

    Raises OSError, BrokenResourceError or WireError.
    """
    members = config.group(config.replica(replica).shard)
    request = IdentityRequest(
        config.cluster,
        replica,
        other,
        directory_id,
        tuple(sorted(info.replica for info in members)),
        shared_settings(config),
    )
    async with await connect(
        address,
        credentials,
        cluster=config.cluster,
        server=replica_name(other),
    ) as stream:
        data = frame(HANDSHAKE_CODEC.encode(request), HELLO_BYTES_MAX)
        await stream.send_all(preface(Speaker.PEER, reads_affiliations=True) + data)
        decoder = FrameDecoder(FRAME_BYTES_MAX)
        first = await receive(stream, decoder)
        if isinstance(first, Affiliation):
            return await receive(stream, decoder), first
        return first, None


async def check_runs_nowhere_else(
    config: ClusterConfig,
    replica: ReplicaId,
    addresses: Iterable[str],
    credentials: Credentials | None,
) -> None:
    """Raise TurnedAway if a replica with this id is running. Call this before listening."""
    for text in dict.fromkeys(addresses):
        reply: object = None
        with (
            suppress(OSError, trio.BrokenResourceError, WireError, ValueError),
            trio.move_on_after(_TWIN_S),
        ):
            reply, _ = await ask_identity(
                config,
                replica,
                replica,
                Address.parse(text),
                directory_id=0,
                credentials=credentials,
            )
        if isinstance(reply, IdentityReply):
            raise TurnedAway(
                f"replica {replica} is already running at {text}; stop it before you start it"
                " here, or give this replica an unused id"
            )


async def ask_status(
    address: Address, cluster: str, credentials: Credentials | None
) -> StatusReply:
    """Request a replica's status. Raises OSError, BrokenResourceError or WireError."""
    return await ask(address, cluster, credentials, StatusRequest(), StatusReply)


async def ask[T](
    address: Address, cluster: str, credentials: Credentials | None, request: object, kind: type[T]
) -> T:
    """Send one request to a client port, and return its response, with the errors of `ask_status`."""
    async with await connect(address, credentials, cluster=cluster) as stream:
        asked = [
            frame(CLIENT_CODEC.encode(message), FRAME_BYTES_MAX)
            for message in (ClientHello(cluster), request)
        ]
        await stream.send_all(preface(Speaker.CLIENT) + b"".join(asked))
        decoder = FrameDecoder(FRAME_BYTES_MAX)
        while data := await stream.receive_some(_CHUNK_BYTES):
            decoder.receive_data(bytes(data))
            payload = decoder.next_frame()
            if payload is not None:
                reply = CLIENT_CODEC.decode(payload)
                if isinstance(reply, kind):
                    return reply
                if isinstance(reply, Goodbye):
                    raise WireError(reply.reason)
                raise WireError(f"expected a {kind.__name__}, received {reply!r}")
    raise trio.BrokenResourceError("the connection was closed before a response arrived")


async def receive(stream: trio.abc.Stream, decoder: FrameDecoder) -> object:
    """The next message of a handshake."""
    while (payload := decoder.next_frame()) is None:
        decoder.receive_data(await receive_some(stream))
    return HANDSHAKE_CODEC.decode(payload)


async def receive_some(stream: trio.abc.Stream) -> bytes:
    """Receive some bytes. Raises BrokenResourceError at the end of the stream."""
    data = bytes(await stream.receive_some(_CHUNK_BYTES))
    if not data:
        raise trio.BrokenResourceError("the connection was closed before a response arrived")
    return data
