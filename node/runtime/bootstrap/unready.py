"""Open the ports of a replica that cannot serve, only to report the reason.

The replica does not know its identity yet, is loading its data, or has diverged. These ports let
supervisors, `gong admin status` and health probes distinguish it from a replica that is down.
"""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Final

import trio

from gong.node.config import ClusterConfig
from gong.node.errors import ConfigError, NodeError, WireError
from gong.node.runtime.counters import Counters
from gong.node.runtime.logs import logger
from gong.node.runtime.network.connection import Connection
from gong.node.runtime.network.handshake import CLIENTS, expect_hello
from gong.node.runtime.network.limits import RESERVED, Connections
from gong.node.runtime.network.listening import Serve, listen
from gong.node.runtime.network.shared_port import SharedPort
from gong.node.runtime.nursery import bare_errors
from gong.node.settings import Limits
from gong.node.tls.credentials import Credentials
from gong.node.tls.names import replica_name
from gong.node.types import Query, ReplicaId, Role
from gong.node.wire.messages import (
    CLIENT_CODEC,
    LOADING,
    AddRequest,
    Affiliation,
    ChangeReply,
    CheckReply,
    CheckRequest,
    NotExecuted,
    RemoveRequest,
    Request,
    StatusReply,
    StatusRequest,
    TransferReply,
    TransferRequest,
    leads_not,
)
lazy from gong.node.runtime.monitoring.metricsport import MetricsPort, NoMetrics

_log = logger("client")

CONNECTIONS_MAX: Final = 64

_BRIEF_S: Final = 0.25
"""A replica that loads within this time opens no ports for it, since it must close them again."""


@dataclass(frozen=True, slots=True)
class UnreadyPort:
    """Answers clients until it is cancelled."""

    cluster: str
    replica: ReplicaId
    limits: Limits
    counters: Counters
    connections: Connections
    reason: Callable[[], str]
    """Returns the reason why the replica does not serve."""
    has_diverged: bool = False
    """Whether the reason is that the replica has diverged."""

    async def serve(self, stream: trio.abc.Stream) -> None:
        """Serve one connection; closes `stream`."""
        connection = Connection(
            stream,
            CLIENT_CODEC,
            connections=self.connections,
            output_bytes_max=self.limits.output_bytes_max,
        )
        with self.counters.connection("client", _log):
            async with connection.open():
                await expect_hello(connection, CLIENTS, self.cluster)
                async for message in connection:
                    # Nothing is executed here, so the cluster that a client expects does not
                    # matter.
                    if not isinstance(message, Affiliation):
                        connection.post(self._answer(message))

    def _answer(self, message: Any) -> object:  # noqa: ANN401 - whatever a client says
        match message:
            case Request() | Query():
                return NotExecuted(message.client, message.number, self.reason(), None, None)
            case StatusRequest():
                role, nobody = Role.FOLLOWER.value, ReplicaId(0)
                return StatusReply(
                    self.replica, role, 0, nobody, None, 0, 0, 0, change=self.reason()
                )
            case CheckRequest():
                return CheckReply("", (), 0, 0, self.reason(), self.has_diverged)
            case TransferRequest():
                return TransferReply(leads_not(self.replica, None))
            case AddRequest() | RemoveRequest():
                return ChangeReply(leads_not(self.replica, None))
            case _:
                raise WireError(f"a client may not send {type(message).__name__}")


async def say_why(
    nursery: trio.Nursery,
    config: ClusterConfig,
    replica: ReplicaId,
    reason: Callable[[], str],
    credentials: Credentials | None,
    *,
    has_diverged: bool = False,
    peers: Serve = trio.aclose_forcefully,
) -> None:
    """Open the ports for clients and for probes; they close with `nursery`. Raises ConfigError.

    `peers` serves other replicas, if they use the same port.
    """
    own, limits, counters = config.replica(replica), config.limits, Counters()
    clients = UnreadyPort(
        cluster=config.cluster,
        replica=replica,
        limits=limits,
        counters=counters,
        connections=Connections(limits, CONNECTIONS_MAX, reserved=RESERVED),
        reason=reason,
        has_diverged=has_diverged,
    )
    await listen(
        nursery,
        own.client_address,
        SharedPort(peers=peers, clients=clients.serve).serve if own.has_one_port else clients.serve,
        port="client",
        counters=counters,
        at=own.client_listen,
        credentials=credentials,
    )
    if (at := own.metrics_address) is not None:
        # The replica is alive, and the probes must say so, or a supervisor would kill it.
        probes = MetricsPort(
            NoMetrics(), replica=replica, obstacle=reason, has_diverged=has_diverged
        )
        await listen(nursery, at, probes.serve, port="metrics", counters=counters, at=at)


@asynccontextmanager
async def saying_loading(
    config: ClusterConfig, replica: ReplicaId, *, has_ports: bool
) -> AsyncIterator[None]:
    """Report on the replica's ports that it is loading, until the block ends."""
    began = trio.current_time()

    def reason() -> str:
        return f"{LOADING} from the disk, and began {trio.current_time() - began:.1f} s ago"

    async def open_ports() -> None:
        await trio.sleep(_BRIEF_S)
        credentials = config.credentials(replica_name(replica))
        try:
            await say_why(ports, config, replica, reason, credentials)
        except ConfigError as error:
            # The loading may yet find the cause, such as another process with the same directory.
            _log.warning("cannot report that the replica is loading: %s", error)

    with bare_errors(NodeError):
        async with trio.open_nursery() as ports:
            if has_ports:
                ports.start_soon(open_ports)
            yield
            ports.cancel_scope.cancel()
