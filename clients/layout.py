"""Learn a cluster's protocol, shards and replicas from whichever endpoint responds first."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

import trio

from gong.clients.connection import CannotConnect, Distrust, locate
from gong.clients.conversation import Refused, converse
from gong.clients.trust import Trust
from gong.node.types import Address
from gong.node.wire.messages import (
    OTHER_CLUSTER,
    Affiliation,
    ClusterReply,
    ClusterRequest,
    Located,
    explain_unknown,
)

ANSWER_TIMEOUT_S: Final = 3.0
"""A replica that does not respond for this long counts as down, also for `gong admin rescue`.

On a busy machine, a healthy replica may need a second.
"""

NEXT_ENDPOINT_AFTER_S: Final = 0.25
"""How long an endpoint may be silent before the next one is tried concurrently."""


@dataclass(frozen=True, slots=True)
class Found:
    """A cluster, as the master or one replica describes it."""

    protocol: str
    shards: tuple[Located, ...]
    cluster: str = ""
    """The name of the cluster. Replicas report it, and the master does not."""
    endpoint: tuple[int, Address] | None = None
    """The shard of the replica that responded, and the address at which it was reached."""
    affiliation: Affiliation | None = None
    """The cluster id of that replica's shard, if it reported one."""


async def discover(
    endpoints: Sequence[Address], master: Address | None, cluster: str, tls: Trust | None
) -> Found:
    """Ask the replicas, and then the master, once each. Raises CannotConnect."""

    async def ask_replica(address: Address) -> Found:
        try:
            async with converse(
                address, timeout_s=ANSWER_TIMEOUT_S, cluster=cluster, tls=tls, is_operator=False
            ) as replica:
                reply = await replica.ask(ClusterRequest(), ClusterReply)
        except Refused as error:
            why = explain_unknown(str(error))
            raise CannotConnect(f"{address} does not describe its cluster: {why}") from error
        shards = own_cluster(address, reply)
        return Found(
            reply.protocol, shards, reply.cluster, (reply.shard, address), replica.affiliation
        )

    async def ask_master(address: Address) -> Found:
        found = await locate(address, cluster, timeout_s=ANSWER_TIMEOUT_S, tls=tls)
        if not all(located.replicas for located in found.shards):
            raise CannotConnect(f"the master at {address} knows no replica yet")
        return Found(found.protocol, found.shards)

    attempts = [partial(ask_replica, address) for address in endpoints]
    if master is not None:
        attempts.append(partial(ask_master, master))
    return await first_found(attempts)


async def first_found(
    attempts: Sequence[Callable[[], Awaitable[Found]]], *mistakes: type[Exception]
) -> Found:
    """Return the first result. An attempt that hangs delays the next one only briefly.

    If all attempts fail, an error that is one of `mistakes` takes precedence over CannotConnect.
    """
    results: list[Found] = []
    errors: dict[int, Exception] = {}
    expected: tuple[type[Exception], ...] = (CannotConnect, *mistakes)

    async def run(number: int, failed: trio.Event) -> None:
        try:
            results.append(await attempts[number]())
        except expected as error:
            errors[number] = error
            failed.set()
        else:
            running.cancel_scope.cancel()

    async with trio.open_nursery() as running:
        for number in range(len(attempts)):
            failed = trio.Event()
            running.start_soon(run, number, failed)
            with trio.move_on_after(NEXT_ENDPOINT_AFTER_S):
                await failed.wait()
    if results:
        return results[0]
    raise _combined([errors[number] for number in sorted(errors)])


def _combined(errors: Sequence[Exception]) -> Exception:
    """Make one error from the errors of all endpoints."""
    for error in errors:
        if not isinstance(error, CannotConnect) or len(errors) == 1:
            return error
    message = f"none of the {len(errors)} endpoints can be used: {'; '.join(map(str, errors))}"
    if all(isinstance(error, Distrust) for error in errors):
        return Distrust(message)
    return CannotConnect(message)


def own_cluster(address: Address, reply: ClusterReply) -> tuple[Located, ...]:
    """Return the shards without the replicas that may belong to another cluster of the same name.

    Once one peer has turned out to be foreign, only the peers with an open link are trusted,
    because a link forgets its refusal while it reconnects. Raises CannotConnect if that leaves a
    shard without a majority.
    """
    refusals = (link.refused_because for link in reply.links)
    mismatch = next((each for each in refusals if each.startswith(OTHER_CLUSTER)), None)
    if mismatch is None:
        return reply.shards
    suspects = {link.replica for link in reply.links if link.refused_because or not link.is_open}
    shards = []
    for located in reply.shards:
        own = tuple(info for info in located.replicas if info.replica not in suspects)
        if 2 * len(own) <= len(located.replicas):
            raise CannotConnect(f"the replica at {address} cannot reach a majority: {mismatch}")
        shards.append(replace(located, replicas=own))
    return tuple(shards)
