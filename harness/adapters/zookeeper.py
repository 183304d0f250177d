"""The adapter for ZooKeeper, which stores each key in its own znode.

    zookeeper             a server answers reads from its own state, which may be stale
    zookeeper:sync        clients call `sync` before each read

`sync` is not a quorum operation, so reads can still be stale at a leader that was paused and has
been replaced. Writes, `cas` and `delete` are linearizable with both adapters.

A deleted key keeps its znode, with null data. `cas` relies on the znode's version, and the version
would restart at 0 if the znode were removed and created again.
"""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from gong.harness import adapters
from gong.harness.adapters import Node, Term
from gong.harness.adapters.connection import Declined, Unreachable
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.settings import Configurable
from gong.harness.adapters.zookeeper_client import (
    BadVersion,
    NodeExists,
    NoNode,
    Session,
    server_status,
)

_DEBIAN: Final = Path("/usr/share/java")
_MAIN: Final = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
_SMALL: Final = ("-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
"""JVM options for several short-lived servers that share one machine."""


class Client:
    """A client of one server."""

    def __init__(self, address: str, *, is_syncing: bool = False) -> None:
        self._session = Session(address)
        self._is_syncing = is_syncing

    def get(self, key: str) -> str | None:
        """Return the key's value, or None if it is absent."""
        if self._is_syncing:
            self._session.sync(f"/{key}")
        try:
            return self._session.get(f"/{key}")[0]
        except NoNode:
            return None

    def put(self, key: str, value: str) -> None:
        """Set the key's value."""
        while True:
            try:
                return self._session.set(f"/{key}", value)
            except NoNode:
                if self._create(key, value):
                    return None

    def cas(self, key: str, old: str | None, new: str) -> bool:
        """Set the key to `new` if its value is `old`. None stands for an absent key."""
        return self._replace(key, new, lambda value: value == old)

    def delete(self, key: str) -> bool:
        """Remove the value, and return whether there was one."""
        return self._replace(key, None, lambda value: value is not None)

    def _replace(self, key: str, new: str | None, matches: Callable[[str | None], bool]) -> bool:
        """Atomically set the key if its value matches, retrying if another write intervenes."""
        while True:
            # A mismatch is an observation, so the read must not be stale. Unlike `sync`, a write
            # succeeds only with a quorum, and this server has applied it when it responds.
            self._session.set("/", None)
            try:
                value, version = self._session.get(f"/{key}")
            except NoNode:
                if new is None or not matches(None):
                    return False
                if self._create(key, new):
                    return True
                continue
            if not matches(value):
                return False
            try:
                self._session.set(f"/{key}", new, version)
            except BadVersion:
                continue
            return True

    def _create(self, key: str, value: str) -> bool:
        try:
            self._session.create(f"/{key}", value)
        except NodeExists:
            return False
        return True

    def close(self) -> None:
        """End the connection."""
        self._session.close()


class System(adapters.System):
    """An ensemble in which a leader orders the writes and every server serves reads."""

    definite = (Unreachable, Declined)
    interruptible = True
    start_timeout_s = 60.0
    runs_remotely = False  # the class path is that of this machine
    is_syncing: ClassVar[bool] = False
    recommended: ClassVar[Mapping[str, object]] = {
        "workload": "register",
        "clients": 12,
        "keys": 2,  # fewer keys make stale reads more likely
        "faults": ("slow",),  # increases replication lag
        "fault_interval_s": 2.0,
        "time_limit_s": 5.0,
    }

    def set_up(self, node: Node) -> None:
        """Write the configuration, which lists all servers, and the node's `myid` file."""
        # The server starts in `node.data`. Java would unescape a path and read it as Latin-1.
        # ZooKeeper 3.8 crashes on the shorter spellings `.` and `./`.
        lines = ["dataDir=./.", f"clientPort={node.port()}"]
        lines += [f"clientPortAddress={node.host}", "maxClientCnxns=0", "admin.enableServer=false"]
        lines += ["tickTime=500", "initLimit=40", "syncLimit=10"]
        for each in node.all:
            places = [each.address(name) for name in ("followers", "election")]
            if each.number != node.number:
                places = [node.way_to(each, name) for name in ("followers", "election")]
            lines.append(f"server.{each.number}={places[0]}:{places[1].rpartition(':')[2]}")
        (node.data / "zoo.cfg").write_text("\n".join(lines) + "\n")
        (node.data / "myid").write_text(str(node.number))

    def command(self, node: Node) -> Sequence[str]:
        """Start one server."""
        return ["java", *_SMALL, "-cp", _class_path() or "", _MAIN, str(node.data / "zoo.cfg")]

    def client(self, node: Node) -> Client:
        """Return a client of this server."""
        return Client(node.address(), is_syncing=self.is_syncing)

    def is_healthy(self, node: Node) -> bool:
        """Return whether the server reports a mode, such as leader or follower."""
        return any(line.startswith("Mode: ") for line in server_status(node.address()))

    def leads(self, node: Node) -> Term | bool:
        """Return the server's epoch, if it believes that it is the leader."""
        status = dict(line.partition(": ")[::2] for line in server_status(node.address()))
        # A leader begins by putting its epoch into the upper half of its last zxid.
        return status.get("Mode") == "leader" and Term(int(status["Zxid"], 16) >> 32)

    def missing(self) -> str:
        """Say how to install the server if neither Debian's jars nor `zkServer.sh` are found."""
        if _class_path() and find_program("java"):
            return ""
        return "ZooKeeper is missing: apt install zookeeper, or put its zkServer.sh on PATH"


class Varied(Configurable, System):
    """An ensemble in which every server serves reads. The settings are lines of `zoo.cfg`."""

    settings: Mapping[str, str] | None = {}
    # No request starts a snapshot or a purge, so these settings take the place of maintenance.
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = {
        "snapCount": (10, 100),
        "preAllocSize": (8,),
        "autopurge.purgeInterval": (1,),  # the server also purges at each start
    }

    def set_up(self, node: Node) -> None:
        """Add the settings to the configuration."""
        super().set_up(node)
        with (node.data / "zoo.cfg").open("a") as file:
            file.writelines(f"{name}={value}\n" for name, value in (self.settings or {}).items())


class Sync(Varied):
    """Reads follow a `sync`, and are fresh unless the leader has unknowingly been replaced."""

    is_syncing = True


def _class_path() -> str | None:
    """Return the Java class path of the server, or None if it is not installed."""
    if script := find_program("zkServer.sh"):
        return str(Path(script).resolve().parent.parent / "lib" / "*")
    jars = [_DEBIAN / "zookeeper.jar", _DEBIAN / "slf4j-simple.jar"]
    return ":".join(map(str, jars)) if jars[0].exists() else None
