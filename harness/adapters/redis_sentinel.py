"""The adapter for Redis or Valkey with asynchronous replication and failover by Sentinel.

Each node runs a server and a sentinel. Clients follow the Sentinel client specification: for every
new connection they ask the sentinels for the master and confirm its role, and they stay with it
until the connection ends. A master that was only paused carries on when it resumes. For ten seconds
it accepts and acknowledges writes, which it discards when it learns that it has been replaced.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Any, ClassVar, Final

from gong.harness import adapters
from gong.harness.adapters import Node
from gong.harness.adapters.connection import Connection, Declined, Unreachable
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.resp import Reply, encode_command, read_reply
from gong.harness.adapters.settings import Configurable
from gong.harness.adapters.waiting import wait_until

_MASTER: Final = "gong"
_SENTINEL: Final = "sentinel"
_SENTINEL_TIMEOUT_S: Final = 0.5
"""A paused sentinel must not keep a client from asking the next one."""
AOF_SETTINGS: Final = {"auto-aof-rewrite-min-size": ("4kb",), "aof-use-rdb-preamble": ("no",)}
"""The settings of the append-only file that a search varies."""
_CAS: Final = """
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
return 1
"""


def ask(connection: Connection, *words: str | bytes) -> Any:  # noqa: ANN401 - any RESP value
    """Send a command and return its reply; raises Declined if the reply is an error."""
    connection.open()
    return _request(connection, *words)


def _request(connection: Connection, *words: str | bytes) -> Any:  # noqa: ANN401 - any RESP value
    connection.send(encode_command([w if isinstance(w, bytes) else w.encode() for w in words]))
    return _value_of(read_reply(connection.line, connection.exactly))


def _value_of(reply: Reply) -> Any:  # noqa: ANN401 - any RESP value
    if isinstance(reply, list):
        return [*map(_value_of, reply)]
    if not isinstance(reply, str):
        return None if reply is None else reply.decode()
    match reply[:1]:
        case "+":
            return reply[1:]
        case "-":
            raise Declined(reply[1:])
        case ":":
            return int(reply[1:])
        case _:
            raise ConnectionError(f"invalid Redis reply: {reply!r}")


class Operations(ABC):
    """The operations of a key-value store, as commands of Redis."""

    @abstractmethod
    def _send(self, key: str, *words: str) -> Any:  # noqa: ANN401 - any RESP value
        """Send a command about this key, and return its reply."""

    def get(self, key: str) -> str | None:
        """Return the key's value, or None if it is absent."""
        found: str | None = self._send(key, "GET", key)
        return found

    def put(self, key: str, value: str) -> None:
        """Set the key's value."""
        self._send(key, "SET", key, value)

    def cas(self, key: str, old: str | None, new: str) -> bool:
        """Set the key to `new` if its value is `old`. None stands for an absent key."""
        if old is None:
            return self._send(key, "SET", key, new, "NX") is not None
        return bool(self._send(key, "EVAL", _CAS, "1", key, old, new))

    def delete(self, key: str) -> bool:
        """Delete the key, and return whether it existed."""
        return bool(self._send(key, "DEL", key))

    def append(self, key: str, text: str) -> None:
        """Add to the end of the value."""
        self._send(key, "APPEND", key, text)


class Commands(Operations):
    """A key-value client on one connection to a master."""

    def __init__(self, master: Connection, served_by: Node | None = None) -> None:
        self._master = master
        self.served_by = served_by

    def _send(self, key: str, *words: str) -> Any:  # noqa: ANN401 - any RESP value
        return self.ask(*words)

    def ask(self, *words: str) -> Any:  # noqa: ANN401 - any RESP value
        """Send any command to the master, and return its reply."""
        try:
            return ask(self._master, *words)
        except Declined:
            self.close()  # another server may be the master by now
            raise

    def close(self) -> None:
        """End the connection."""
        self._master.close()


class Client(Commands):
    """A client of the master that the sentinels name."""

    def __init__(
        self, sentinels: Sequence[str], ways: Mapping[str, str] = {}, nodes: Mapping[str, Node] = {}
    ) -> None:
        """`ways` maps each address that the sentinels know to the address that clients use.

        `nodes` maps each address that the sentinels know to its node.
        """
        self._sentinels = sentinels
        self._ways = ways
        self._nodes = nodes
        super().__init__(Connection(self._master_address, _confirm_master))

    def _master_address(self) -> str:
        self.served_by = None
        address = find_master(self._sentinels)
        if address is None:
            raise Unreachable("no sentinel knows a master")
        self.served_by = self._nodes.get(address)
        return self._ways.get(address, address)


def _confirm_master(connection: Connection) -> None:
    """A sentinel may name a server that has since become a replica, and would serve stale reads."""
    role = _request(connection, "ROLE")[0]
    if role != "master":
        raise Declined(f"the sentinels name this server as the master, but its role is {role}")


def find_master(sentinels: Sequence[str]) -> str | None:
    """Return the master's address from the first sentinel that knows one.

    Raises Unreachable if no sentinel responds.
    """
    has_response = False
    for address in sentinels:
        sentinel = Connection(address, timeout_s=_SENTINEL_TIMEOUT_S)
        try:
            found = ask(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", _MASTER)
        except OSError, EOFError, Declined:
            continue
        finally:
            sentinel.close()
        if found:
            return ":".join(found)
        has_response = True
    if not has_response:
        raise Unreachable("no sentinel responds")
    return None


class System(adapters.System):
    """A server and a sentinel on each node. The first node's server is the initial master."""

    definite = (Unreachable, Declined)
    interruptible = True
    operation_timeout_s: ClassVar = 10.0
    """Longer than gong's default, because client libraries wait forever by default."""
    recommended: ClassVar[Mapping[str, object]] = {
        "workload": "register",
        "clients": 10,
        "faults": ("pause-leader",),
        "fault_interval_s": 8.0,  # a pause lasts half of this, enough for a failover
        "time_limit_s": 11.0,
    }

    def __init__(self) -> None:
        self._numbers: dict[str, int] = {}
        """The node number for each address by which the nodes know each other."""

    def set_up(self, node: Node) -> None:
        """Write the configuration files, in which both programs also persist the current master."""
        self._numbers[node.address()] = node.number
        (node.data / "server").mkdir()
        (node.data / "sentinel").mkdir()
        first = node.all[0]
        # Both programs start in `node.data`, so the paths are relative and need no quoting.
        lines = [f"port {node.port()}", f"bind {node.host}", "dir server"]
        # Protected mode accepts 127.0.0.1 only. In namespaces, nodes have other loopback addresses.
        lines += ["protected-mode no"]
        lines += ["appendonly yes", 'save ""', "repl-diskless-sync-delay 0"]
        if node.number != first.number:
            lines.append(f"replicaof {first.host} {first.port()}")
        (node.data / "server.conf").write_text("\n".join(lines) + "\n")
        lines = [f"port {node.port(_SENTINEL)}", f"bind {node.host}", "dir sentinel"]
        (node.data / "sentinel.conf").write_text("\n".join(lines) + "\n")

    def begin(self, nodes: Sequence[Node]) -> None:
        """Make the sentinels monitor the master, now that its replicas are connected.

        The order matters because sentinels look for new replicas only every ten seconds.
        """
        sentinels = [Connection(node.address(_SENTINEL)) for node in nodes]
        for each in sentinels:
            first, quorum = nodes[0], str(len(nodes) // 2 + 1)
            ask(each, "SENTINEL", "MONITOR", _MASTER, first.host, str(first.port()), quorum)
            ask(each, "SENTINEL", "SET", _MASTER, "down-after-milliseconds", "1000")
            ask(each, "SENTINEL", "SET", _MASTER, "failover-timeout", "5000")
        for each in sentinels:
            wait_until(partial(_discovery_problem, each, len(nodes)), self.start_timeout_s)
            each.close()

    def command(self, node: Node) -> Sequence[str]:
        """Start the server in the background and the sentinel in the foreground."""
        program = find_server() or "redis-server"
        both = '"$0" server.conf & exec "$0" sentinel.conf --sentinel'
        return ["sh", "-c", both, program]

    def client(self, node: Node) -> Client:
        """Return a client that asks this node's sentinel first."""
        nodes = {address: node.all[number - 1] for address, number in self._numbers.items()}
        ways = {address: each.address() for address, each in nodes.items()}
        return Client([each.address(_SENTINEL) for each in (node, *node.others)], ways, nodes)

    def is_healthy(self, node: Node) -> bool:
        """Return whether the server is a connected replica, or the master that the sentinels name."""
        # The sentinel of a replica must respond too, because it may start later than its server.
        role, master = _role(node), find_master([node.address(_SENTINEL)])
        if role[0] != "master":
            return bool(role[3] == "connected")
        # A master that was replaced while it was down restarts as a master, and its own sentinel
        # agrees at first. The others demote it after about ten seconds.
        return master is None or master == node.address() == _latest_master(node.all)

    def leads(self, node: Node) -> bool:
        """Return whether the server believes that it is the master."""
        return bool(_role(node)[0] == "master")

    def missing(self) -> str:
        """Say how to install the server if neither Redis nor Valkey is found."""
        if find_server():
            return ""
        return "Redis is missing: apt install redis-server, or any package with valkey-server"


class Varied(Configurable, System):
    """A server and a sentinel on each node. The settings are those of the servers."""

    settings: Mapping[str, str] | None = {}
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = {
        **AOF_SETTINGS,
        "repl-backlog-size": ("16kb",),
        "repl-diskless-sync": ("no",),
    }
    varied_maintenance: ClassVar[Sequence[str]] = ("rewrite_log",)

    def set_up(self, node: Node) -> None:
        """Add the settings to the server's configuration."""
        super().set_up(node)
        with (node.data / "server.conf").open("a") as file:
            for name, value in (self.settings or {}).items():
                print(name, value or '""', file=file)

    def rewrite_log(self, node: Node) -> None:
        """Have the server compact its append-only file."""
        with closing(Connection(node.address())) as connection:
            ask(connection, "BGREWRITEAOF")


def _discovery_problem(sentinel: Connection, count: int) -> str:
    """Report if a sentinel has not discovered all others yet, which it needs for a failover."""
    known = int(_master_state(sentinel)["num-other-sentinels"])
    return "" if known == count - 1 else f"a sentinel has found {known} of the {count - 1} others"


def _latest_master(nodes: Sequence[Node]) -> str | None:
    """Return the master according to the sentinel that knows the latest failover.

    The result is None if a sentinel is replacing that master, because its successor may serve already.
    """
    epochs, being_replaced = {}, set()
    for address in (node.address(_SENTINEL) for node in nodes):
        sentinel = Connection(address, timeout_s=_SENTINEL_TIMEOUT_S)
        with closing(sentinel), suppress(OSError, EOFError, Declined):  # it is down, or still new
            state = _master_state(sentinel)
            epochs[address] = int(state["config-epoch"])
            if "failover_in_progress" in state["flags"].split(","):
                being_replaced.add(f"{state['ip']}:{state['port']}")
    master = find_master(sorted(epochs, key=epochs.__getitem__, reverse=True))
    return None if master in being_replaced else master


def _master_state(sentinel: Connection) -> dict[str, str]:
    said = ask(sentinel, "SENTINEL", "MASTER", _MASTER)
    return dict(zip(said[::2], said[1::2], strict=True))


def find_server() -> str | None:
    """Return the path of Redis or Valkey, if one is installed."""
    return find_program("redis-server") or find_program("valkey-server")


def _role(node: Node) -> Any:  # noqa: ANN401 - any RESP value
    """Return the reply to ROLE.

    That is `["master", offset, replicas]` or `["slave", host, port, link state, offset]`.
    """
    connection = Connection(node.address())
    try:
        return ask(connection, "ROLE")
    finally:
        connection.close()
