"""Check with the other replicas that a joining replica is new, before it creates a journal.

   gong node --join ── ClientHello, StatusRequest ──▶ every other configured replica
                    ◀── StatusReply: the members ───

A member that lost its disk must not join, because the others count its votes although it has
forgotten its promises. Ids are never reused, so a joining replica that is already a member must
have lost its disk. This can no longer be detected once the replica has a journal that says it
joined.
"""

from functools import partial
from typing import Final

import trio

from gong.node.config import ClusterConfig
from gong.node.errors import ConfigError, WireError
from gong.node.protocols.registry import OBJECT_PROTOCOL
from gong.node.runtime.logs import logger
from gong.node.runtime.network.peer_probe import ask_status
from gong.node.tls.names import replica_name
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import (
    StatusReply,
)

_log = logger("newcomer")

TIMEOUT_S: Final = 3.0
"""The timeout for all responses together. A healthy replica responds within milliseconds."""


def join_option(config: ClusterConfig) -> str:
    """Return how the user of this replica asks it to join."""
    return "join=True" if config.protocol == OBJECT_PROTOCOL else "--join"


async def check_is_new(config: ClusterConfig, replica: ReplicaId) -> None:
    """Check that other replicas respond, and that none of them lists `replica` as a member.

    Raises ConfigError otherwise.
    """
    shard = config.replica(replica).shard
    others = [
        member for member in config.replicas if member.id != replica and member.shard == shard
    ]
    replies: list[StatusReply] = []
    credentials = config.credentials(replica_name(replica))

    async def note_status(address: Address) -> None:
        try:
            reply = await ask_status(address, config.cluster, credentials)
        except (OSError, trio.BrokenResourceError, WireError) as error:
            _log.info("no status from %s: %s", address, error)
        else:
            # A replica that lists no members is still founding or joining, and knows nothing.
            if reply.members:
                replies.append(reply)

    with trio.move_on_after(TIMEOUT_S):
        async with trio.open_nursery() as nursery:
            for member in others:
                nursery.start_soon(partial(note_status, member.client_address))
    option = join_option(config)
    rejoining = "with --lost-disk" if option == "--join" else f"without {option}"
    for reply in replies:
        if replica in [info.replica for info in reply.members]:
            raise ConfigError(
                f"{option}: replica {replica} is already a member, according to replica"
                f" {reply.replica}; if it lost its disk, start it {rejoining}, and if it is"
                " new, give it an unused id"
            )
    if not replies:
        named = ", ".join(str(member.id) for member in others) or "none is configured"
        raise ConfigError(
            f"{option}: cannot check that replica {replica} is new, because no other replica"
            f" reported the members (asked: {named})"
        )
