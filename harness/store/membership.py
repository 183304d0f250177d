"""Remove and add the replicas of a local Multi-Paxos cluster while it serves requests.

A replica ID can never be used again. A node therefore rejoins as a new replica, with the addresses,
directory and log of the old one. The rest of the harness still knows it by its first ID.
"""

from typing import Final

import trio

from gong.clients.admin.discovery import ANSWER_TIMEOUT_S, request_change
from gong.clients.connection import CannotConnect, ask_status
from gong.harness.cluster.processes import ChangeRefused
from gong.harness.concurrency.waiting import note_disturbance
from gong.harness.store.cluster import LocalCluster
from gong.harness.store.leader_observer import POLL_INTERVAL_S, Observer
from gong.node.types import ReplicaId, ReplicaInfo
from gong.node.wire.messages import AddRequest, RemoveRequest

_CHANGE_TIMEOUT_S: Final = 5.0


class Membership:
    """Makes one change at a time. After ChangeRefused, another call continues the change."""

    def __init__(self, cluster: LocalCluster, observer: Observer) -> None:
        self._cluster = cluster
        self._observer = observer
        self._configured_in = 0
        """The slot of the latest change. A new leader may not have learned it yet."""

    async def remove(self, node: int) -> None:
        """Remove the node's replica, which then exits."""
        node = ReplicaId(node)
        self._cluster.expect_removal(node)
        await self._change(node, RemoveRequest(self._cluster.ids[node]))
        self._observer.forget(node)

    async def add(self, node: int) -> None:
        """Start a new replica on a removed node, and add it; raises StartError."""
        config, node = self._cluster.config, ReplicaId(node)
        await self._cluster.start_newcomer(node)
        address = config.replica(node).client_address
        try:
            new = await ask_status(address, config.cluster, timeout_s=ANSWER_TIMEOUT_S)
        except CannotConnect as error:
            raise ChangeRefused(str(error)) from error
        if not new.peer_address:
            raise ChangeRefused(f"replica {new.replica} is still starting")
        info = ReplicaInfo(new.replica, new.peer_address, new.client_address)
        await self._change(node, AddRequest(info))
        self._cluster.note_joined(node)

    async def _change(self, node: ReplicaId, request: AddRequest | RemoveRequest) -> None:
        """Send the request to the leader until the change has settled."""
        config, replica = self._cluster.config, self._cluster.ids[node]
        problem = "no leader confirmed it"
        with trio.move_on_after(_CHANGE_TIMEOUT_S):
            while True:
                note_disturbance()  # this keeps the statuses fresh
                await trio.sleep(POLL_INTERVAL_S)
                leader = await self._observer.wait_leader()
                status = self._observer.statuses.get(leader)
                if (
                    not status
                    or not status.is_settled
                    or status.configured_in < self._configured_in
                ):
                    continue
                is_member = any(info.replica == replica for info in status.members)
                if is_member == isinstance(request, AddRequest):
                    self._configured_in = status.configured_in
                    return
                address = config.replica(leader).client_address
                if (reply := await request_change(address, config.cluster, request)) is not None:
                    problem = reply.problem or problem
        raise ChangeRefused(f"the change of replica {replica} did not complete: {problem}")
