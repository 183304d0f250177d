"""Find a running cluster, through the master or through any replica.

The address of the master looks like that of a replica, so an error says when the two were mixed up.
"""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import trio

from gong.clients.admin.errors import AdminError
from gong.clients.connection import CannotConnect, Distrust, locate
from gong.clients.conversation import Refused, converse
from gong.clients.layout import (
    ANSWER_TIMEOUT_S,
    Found,
    first_found,
    own_cluster,
)
from gong.node.protocols import PROTOCOLS
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import (
    AddRequest,
    ChangeReply,
    ClusterReply,
    ClusterRequest,
    RemoveRequest,
    StatusReply,
    StatusRequest,
    TransferReply,
    TransferRequest,
    is_too_old,
    too_old,
)

__all__ = [
    "ANSWER_TIMEOUT_S",
    "Contact",
    "Found",
    "client_of",
    "request_change",
    "shard_at",
    "status_of",
]

_RETRY_S: Final = 0.1


@dataclass(frozen=True, slots=True)
class Contact:
    """The address of the master, or the client addresses of one or more replicas."""

    address: Address
    is_master: bool = True
    fallbacks: tuple[Address, ...] = ()
    """More replicas, to try in this order."""
    source: str = "--endpoints"
    """The option or environment variable that named the replicas, for error messages."""
    cluster: str = ""
    """The name that the cluster must have, if it is known."""
    start_timeout_s: float = 0
    """How long to wait for replicas that may just have been started."""

    @classmethod
    def of_replicas(cls, addresses: Iterable[Address], source: str = "--endpoints") -> Contact:
        """Make a contact from at least one address of a replica."""
        first, *others = dict.fromkeys(addresses)
        return cls(first, is_master=False, fallbacks=tuple(others), source=source)

    async def find(self, *, includes_other_clusters: bool = False) -> Found:
        """Find the replicas. This changes nothing, so it is safe to ask several endpoints.

        Replicas that the endpoint knows to belong to another cluster are left out, unless
        `includes_other_clusters` is set. Raises CannotConnect if no endpoint can be used, and
        AdminError if an address belongs to something else.
        """
        if self.is_master:
            return await self._ask_master()
        deadline = trio.current_time() + self.start_timeout_s
        while True:
            try:
                return await self._ask_replicas(includes_other_clusters=includes_other_clusters)
            except CannotConnect:
                if trio.current_time() >= deadline:
                    raise
            await trio.sleep(_RETRY_S)

    async def check(self) -> None:
        """Like `find`, but tolerate an address that does not respond yet.

        Raises AdminError and Distrust.
        """
        try:
            await self.find()
        except Distrust:
            raise
        except CannotConnect:
            return

    async def _ask_master(self) -> Found:
        try:
            found = await locate(self.address, "", timeout_s=ANSWER_TIMEOUT_S)
        except Distrust:
            raise
        except CannotConnect as error:
            try:
                status = await status_of(self.address)
            except CannotConnect:
                raise error from None
            raise AdminError(
                f"--master: {self.address} is replica {status.replica}, not the master; "
                f"pass --endpoints {self.address}"
            ) from error
        return Found(found.protocol, found.shards)

    async def _ask_replicas(self, *, includes_other_clusters: bool) -> Found:
        async def attempt(address: Address) -> Found:
            reply = await self._ask_replica(address)
            shards = reply.shards if includes_other_clusters else own_cluster(address, reply)
            return Found(reply.protocol, shards, reply.cluster)

        addresses = (self.address, *self.fallbacks)
        return await first_found([partial(attempt, address) for address in addresses], AdminError)

    async def _ask_replica(self, address: Address) -> ClusterReply:
        try:
            async with converse(address, timeout_s=ANSWER_TIMEOUT_S) as replica:
                reply = await replica.ask(ClusterRequest(), ClusterReply)
        except Refused as error:
            raise await self._explain_refusal(address, error) from error
        if self.cluster not in {"", reply.cluster}:
            raise AdminError(
                f"{self.source}: {address} belongs to the cluster {reply.cluster!r}, not to "
                f"{self.cluster!r}"
            )
        return reply

    async def _explain_refusal(self, address: Address, error: Refused) -> Exception:
        """Find out why the server at `address` refused to describe the cluster."""
        try:
            await locate(address, "", timeout_s=ANSWER_TIMEOUT_S)
        except CannotConnect:
            pass
        else:
            return AdminError(
                f"{self.source}: {address} is the master, not a replica; pass --master {address}"
            )
        try:
            status = await status_of(address)
        except CannotConnect as again:
            if isinstance(again, Refused) and str(again) == str(error):
                # The server refuses the connection itself, whatever the request is.
                return AdminError(
                    f"{self.source}: {address} is not the client address of a replica: {error}"
                )
            return again  # A replica closes its port briefly when it has finished starting.
        if is_too_old(status.version):
            return AdminError(too_old(status.replica))
        reason = status.change or "it has only just started"
        return CannotConnect(
            f"replica {status.replica} at {address} cannot describe the cluster: {reason}; "
            "use another replica or the master"
        )


async def status_of(address: Address) -> StatusReply:
    """Request the status of one replica; raises CannotConnect."""
    async with converse(address, timeout_s=ANSWER_TIMEOUT_S) as replica:
        return await replica.ask(StatusRequest(), StatusReply)


async def shard_at(address: Address) -> int | None:
    """Return the shard of one replica, or None if it does not report it, as while it loads."""
    try:
        async with converse(address, timeout_s=ANSWER_TIMEOUT_S) as replica:
            return (await replica.ask(ClusterRequest(), ClusterReply)).shard
    except CannotConnect:
        return None


def client_of(found: Found) -> dict[str, Any]:
    """Return the arguments of `open_client` for this cluster."""
    shards = [
        [Address.parse(info.client_address) for info in located.replicas]
        for located in found.shards
    ]
    # The name comes over the network, so it is looked up and never imported.
    protocol = found.protocol if found.protocol in PROTOCOLS else "multipaxos"
    return {"shards": shards, "protocol": protocol}


async def request_change(
    leader: Address, cluster: str, request: AddRequest | RemoveRequest | ReplicaId
) -> ChangeReply | TransferReply | None:
    """Ask for a membership change or a leadership transfer. Return None if no response arrives."""
    with suppress(CannotConnect):
        async with converse(leader, cluster=cluster, timeout_s=ANSWER_TIMEOUT_S) as replica:
            if isinstance(request, int):
                return await replica.ask(TransferRequest(request), TransferReply)
            return await replica.ask(request, ChangeReply)
    return None
