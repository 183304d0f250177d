"""The adapter for Redis Cluster or Valkey Cluster, with redis-py as its client.

There are three shards, and each node runs one server. The first three nodes begin as the masters, and
the others as their replicas. Replication is asynchronous, so a failover may lose acknowledged writes.

redis-py's retries are switched off, because a write that is sent twice may take effect twice.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from functools import cache, partial
from typing import Any, ClassVar, Final

lazy from redis.backoff import NoBackoff
lazy from redis.cluster import PRIMARY, ClusterNode, RedisCluster
lazy from redis.crc import key_slot
lazy from redis.exceptions import RedisClusterException, RedisError, ResponseError
lazy from redis.retry import Retry

from gong.harness.adapters import Node, NotExecuted, StartError, redis_sentinel
from gong.harness.adapters.connection import TIMEOUT_S, Connection, Declined
from gong.harness.adapters.database import missing_driver
from gong.harness.adapters.settings import Configurable
from gong.harness.adapters.waiting import wait_until

_SHARDS: Final = 3
"""An election needs a majority of the masters, so a cluster with fewer cannot fail over."""
_SLOTS: Final = 16384
_BUS: Final = "bus"


@cache
def _driver() -> type[Any]:
    """Return redis-py's client, changed so that only the first one reads the table of commands.

    gong creates a client after each unknown outcome, and the time to parse it would show as an outage.
    """

    def command(self: RedisCluster) -> object:
        if not table:
            table.update(RedisCluster.command(self))
        return dict(table)

    table: dict[str, object] = {}
    return type("Driver", (RedisCluster,), {"command": command})


class Client(redis_sentinel.Operations):
    """A client that sends each command to the master of its key."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self.served_by: Node | None = None
        self._cluster: Any = _driver()(
            startup_nodes=[
                ClusterNode(each.host, each.port())  # type: ignore[no-untyped-call]
                for each in (node, *node.others)
            ],
            address_remap=self._way_to,
            dynamic_startup_nodes=False,
            require_full_coverage=False,
            retry=Retry(NoBackoff(), 0),
            decode_responses=True,
            socket_connect_timeout=1.0,
            socket_timeout=TIMEOUT_S,
        )

    def _way_to(self, address: tuple[str, int]) -> tuple[str, int]:
        """The servers name their own addresses, which bypass the links that faults can cut."""
        node = self._node.find(f"{address[0]}:{address[1]}")
        return address if node is None else (node.host, node.port())

    def _send(self, key: str, *words: str) -> Any:  # noqa: ANN401 - any RESP value
        self.served_by = None
        self._connect(key)
        try:
            reply = self._cluster.execute_command(*words)
        except ResponseError as error:  # such as CLUSTERDOWN
            raise NotExecuted(f"{type(error).__name__}: {error}") from error
        # A redirect has updated the client's map of the slots by now.
        self.served_by = self._node.find(self._cluster.get_node_from_key(key).name)
        return reply

    def _connect(self, key: str) -> None:
        """Connect before the command, because a later error would not say whether it was sent."""

        def connect() -> None:
            master = self._cluster.get_node_from_key(key)
            pool = self._cluster.get_redis_connection(master).connection_pool
            pool.release(pool.get_connection())

        try:
            try:
                connect()
            except RedisError, RedisClusterException:
                self._find_master(key)
                connect()
        except (RedisError, RedisClusterException) as error:
            raise NotExecuted(f"cannot connect to the master: {error}") from error

    def _find_master(self, key: str) -> None:
        """Update the map for one key. Rebuilding it after each error would stall the other shards."""
        slot, manager = self._cluster.keyslot(key), self._cluster.nodes_manager
        if address := _master_of(slot, (self._node, *self._node.others)):
            master = ClusterNode(*self._way_to(address), PRIMARY)  # type: ignore[no-untyped-call]
            manager.slots_cache[slot] = [manager.nodes_cache.setdefault(master.name, master)]

    def close(self) -> None:
        """End the connections."""
        self._cluster.disconnect_connection_pools()
        self._cluster.close()


class System(Configurable):
    """Three masters and their replicas. It needs Redis 7 or later, or Valkey."""

    nodes = 2 * _SHARDS
    runs_remotely = False
    settings: Mapping[str, str] | None = {
        "appendonly": "yes",
        "save": "",
        "protected-mode": "no",
        "repl-diskless-sync-delay": "0",
        "cluster-node-timeout": "2000",
        # Otherwise all shards refuse requests while one has no master.
        "cluster-require-full-coverage": "no",
    }
    recommended: ClassVar[Mapping[str, object]] = {
        "clients": 30,  # with fewer, a kill seldom finds ten requests in flight
        "keys": 12,
        "rate": 200.0,
        "faults": ("kill-leader",),
        "fault_interval_s": 10.0,
        "time_limit_s": 40.0,
    }

    def set_up(self, node: Node) -> None:
        """Write the configuration. The server keeps the state of the cluster in `nodes.conf`."""
        if len(node.all) < _SHARDS:
            raise StartError(f"a Redis Cluster needs at least {_SHARDS} nodes, not {len(node.all)}")
        lines = [f"port {node.port()}", f"cluster-port {node.port(_BUS)}", "cluster-enabled yes"]
        lines += [f"bind {node.host}", f"cluster-announce-ip {node.host}"]
        lines += [f"{name} " + (value or '""') for name, value in (self.settings or {}).items()]
        (node.data / "server.conf").write_text("\n".join(lines) + "\n")

    def command(self, node: Node) -> Sequence[str]:
        """Start the server."""
        return [redis_sentinel.find_server() or "redis-server", "server.conf"]

    def begin(self, nodes: Sequence[Node]) -> None:
        """Assign the slots and the replicas, and wait until every shard could fail over."""
        for number, node in enumerate(nodes):
            _ask(node, "CLUSTER", "SET-CONFIG-EPOCH", str(number + 1))
            if number < _SHARDS:
                slots = [slot for slot in range(_SLOTS) if _shard_of_slot(slot) == number]
                _ask(node, "CLUSTER", "ADDSLOTSRANGE", str(slots[0]), str(slots[-1]))
        for number, node in enumerate(nodes):
            for other in nodes[:number]:
                _ask(node, "CLUSTER", "MEET", other.host, str(other.port()), str(other.port(_BUS)))
        self._wait_for_each(nodes, partial(_discovery_problem, replicas=0))
        for number, node in enumerate(nodes[_SHARDS:]):
            master = _ask(nodes[number % _SHARDS], "CLUSTER", "MYID")
            _ask(node, "CLUSTER", "REPLICATE", master)
        self._wait_for_each(nodes, partial(_discovery_problem, replicas=len(nodes) - _SHARDS))
        self._wait_for_each(nodes, _health_problem)

    def _wait_for_each(self, nodes: Sequence[Node], problem: Callable[[Node], str]) -> None:
        for node in nodes:
            wait_until(partial(problem, node), self.start_timeout_s)

    def client(self, node: Node) -> Client:
        """Return a client that first asks this node for the masters."""
        return Client(node)

    def is_healthy(self, node: Node) -> bool:
        """Return whether the server is a working member, or is still waiting for `begin`."""
        return _fields(node, "CLUSTER", "INFO")["cluster_slots_assigned"] == "0" or (
            not _health_problem(node)
        )

    def leads(self, node: Node) -> list[int]:
        """Return the shards of which the server believes that it is the master."""
        [myself] = [each for each in _members(node) if "myself" in each[2].split(",")]
        ranges = [each for each in myself[8:] if not each.startswith("[")]  # those are migrating
        # A master that has restarted still has its slots, but first waits to hear of a successor.
        if not ranges or _fields(node, "CLUSTER", "INFO")["cluster_state"] != "ok":
            return []
        return [_shard_of_slot(int(each.partition("-")[0])) for each in ranges]

    def shard_of(self, key: object) -> int:
        """Return the shard that has the key's hash slot."""
        return _shard_of_slot(key_slot(str(key).encode()))

    def missing(self) -> str:
        """Say how to install the server or redis-py, if either is not found."""
        return redis_sentinel.System().missing() or missing_driver("redis", "redis")


def _shard_of_slot(slot: int) -> int:
    return slot * _SHARDS // _SLOTS


def _ask(node: Node, *words: str) -> Any:  # noqa: ANN401 - any RESP value
    with closing(Connection(node.address())) as connection:
        return redis_sentinel.ask(connection, *words)


def _master_of(slot: int, nodes: Sequence[Node]) -> tuple[str, int] | None:
    """Return the address that the first node to respond has for the master of a slot."""
    for node in nodes:
        with suppress(OSError, EOFError, Declined):  # the node may be down
            for first, last, (host, port, *_), *_ in _ask(node, "CLUSTER", "SLOTS"):
                if first <= slot <= last:
                    return host, port
    return None


def _fields(node: Node, *words: str) -> dict[str, str]:
    """Return the `name:value` lines of a reply."""
    return dict(line.split(":", 1) for line in _ask(node, *words).splitlines() if ":" in line)


def _members(node: Node) -> list[list[str]]:
    """Return the words of each line of CLUSTER NODES. The third has the flags, and the slots follow the eighth."""
    return [line.split() for line in _ask(node, "CLUSTER", "NODES").splitlines()]


def _discovery_problem(node: Node, *, replicas: int) -> str:
    """A master votes only for a node that it knows to be a replica."""
    flags = [each[2].split(",") for each in _members(node)]
    found = sum("master" in each for each in flags), sum("slave" in each for each in flags)
    if found == (len(node.all) - replicas, replicas):
        return ""
    return f"{node.name} knows {found[0]} masters and {found[1]} replicas of {len(node.all)} nodes"


def _health_problem(node: Node) -> str:
    if _fields(node, "CLUSTER", "INFO")["cluster_state"] != "ok":
        return f"{node.name} reports that the cluster is down"
    if _fields(node, "INFO", "replication").get("master_link_status", "up") != "up":
        return f"{node.name} has not caught up with its master"
    return ""
