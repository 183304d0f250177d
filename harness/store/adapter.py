"""gong's own store as an ordinary adapter, which the pytest fixture starts for `system("gong")`."""

import sys
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from contextvars import copy_context
from dataclasses import replace

import trio

from gong.clients import Client, KvClient, Rejected, open_client
from gong.clients.connection import CannotConnect, ask_status
from gong.clients.shards import shard_of
from gong.harness.cluster.interface import MAIN, Node, System
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.store.cluster import LocalCluster
from gong.node.protocols.registry import find_protocol
from gong.node.types import Address, ReplicaId


class OwnStore(System):
    """One shard of replicas without a master. A subclass may choose another `protocol`."""

    protocol = "multipaxos"
    definite = (Rejected,)
    runs_remotely = False
    start_timeout_s = 60.0

    def set_up(self, node: Node) -> None:
        """Write the configuration, with the addresses at which this node reaches its peers."""
        lines = [f'cluster = "{node.run_id}"', 'data_dir = "."', f'protocol = "{self.protocol}"']
        lines.append("trusted_network = true")  # the nodes may have namespaces of their own
        for each in node.all:
            peer = node.address("peer") if each.number == node.number else node.way_to(each, "peer")
            lines += [
                "[[replica]]",
                f"id = {each.number}",
                f'peer_address = "{peer}"',
                f'client_address = "{replace(node, number=CLIENTS).way_to(each)}"',
                f'client_listen = "{each.address()}"',
            ]
        (node.data / "cluster.toml").write_text("\n".join(lines) + "\n")

    def command(self, node: Node) -> Sequence[str]:
        """Run one replica."""
        gong = [sys.executable, "-P", "-m", "gong"]
        return [*gong, "node", "--config", "cluster.toml", "--id", str(node.number)]

    async def client(self, node: Node) -> KvClient:
        """Return a client that starts at this node, and finds the leader by itself."""
        nodes = {Address(each.host, each.port()): each for each in (node, *node.others)}
        lifetime = trio.CancelScope()
        send, receive = trio.open_memory_channel[Client](1)

        async def keep_open() -> None:
            with lifetime:
                async with self._open_client(node, list(nodes)) as client:
                    send.send_nowait(client)
                    await trio.sleep_forever()

        # The connections outlive this call. The client's `close` ends the task.
        trio.lowlevel.spawn_system_task(keep_open, context=copy_context())  # for TLS
        with trio.CancelScope(shield=True):  # the task sends the client in its first step
            client = await receive.receive()
        return _Client(client, nodes, lifetime)

    async def leads(self, node: Node) -> bool:
        """Return whether the replica reports that it is the leader."""
        try:
            status = await ask_status(Address(node.host, node.port()), node.run_id, timeout_s=2)
        except CannotConnect:
            return False
        return status.role == "leader"

    @classmethod
    def implements(cls, method: str) -> bool:
        """A protocol without a leader has no `leads`."""
        if method == "leads":
            return find_protocol(cls.protocol).has_leader
        return super().implements(method)

    def _open_client(
        self, node: Node, replicas: list[Address]
    ) -> AbstractAsyncContextManager[Client]:
        return open_client(cluster=node.run_id, shards=[replicas], protocol=self.protocol)


class RunningStore(OwnStore):
    """The nodes and clients of the cluster that `gong run` has started, for its faults."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._config = cluster.config
        self.protocol = cluster.config.protocol
        self.places: tuple[Node, ...] = tuple(map(self._place, cluster.replicas))

    def shard_of(self, key: object) -> int:
        """Return the shard to which the clients send a key."""
        return shard_of(str(key), len(self._config.shards))

    def _place(self, replica: ReplicaId) -> Node:
        member = self._config.replica(replica)
        addresses = {MAIN: member.client_address, "peer": member.peer_address}
        return Node(
            number=replica,
            name=f"replica-{replica}",
            host=member.client_address.host,
            data=self._config.journal_path(replica).parent,
            run_id=self._config.cluster,
            ports=lambda name: addresses[name].port,
            links=lambda _, other, name: other.address(name),
            group=lambda: self.places,
        )

    def _open_client(
        self, node: Node, replicas: list[Address]
    ) -> AbstractAsyncContextManager[Client]:
        shards = [
            sorted((self._config.replica(r).client_address for r in shard), key=replicas.index)
            for shard in self._config.shards
        ]
        return open_client(cluster=node.run_id, shards=shards, protocol=self.protocol)


class _Client(KvClient):
    def __init__(
        self, client: Client, nodes: dict[Address, Node], lifetime: trio.CancelScope
    ) -> None:
        super().__init__(client)
        self._nodes = nodes
        self._lifetime = lifetime

    @property
    def served_by(self) -> Node | None:
        responder = self._client.responder("")  # all keys are in one shard
        return None if responder is None else self._nodes.get(responder)

    async def close(self) -> None:
        self._lifetime.cancel()
