"""The adapter for PostgreSQL, with one primary and standbys that use streaming replication.

    postgres                 all requests go to the primary, which is the first node
    postgres:standby         reads go to the node that the client was assigned
    postgres:transactions    transactions on the primary, through psycopg

A standby serves reads from the log that it has received, which may lag behind the writes that the
primary has acknowledged.
"""

import os
import pwd
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Final

lazy import psycopg

from gong.harness.adapters import Node
from gong.harness.adapters.connection import TIMEOUT_S, Declined, Unreachable
from gong.harness.adapters.database import TXN_WORKLOADS, Database, missing_driver
from gong.harness.adapters.postgres_client import Result, Session
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.settings import Configurable
from gong.harness.adapters.waiting import wait_until
from gong.harness.cluster.initial_data import copy_result

_USER: Final = "gong"
_DEBIAN: Final = "/usr/lib/postgresql/*/bin"
_ACCOUNTS: Final = ("postgres", "nobody")
"""The accounts to run the server under if gong runs as root, which PostgreSQL refuses to do."""
_NO_OTHER_USER: Final = (
    "PostgreSQL refuses to run as root, and this user namespace has no other user; run "
    "gong as an ordinary user, or start the container with `--cap-add SYS_ADMIN`"
)
_DROP_TEMPLATES: Final = """\
UPDATE pg_database SET datistemplate = false
DROP DATABASE template0
DROP DATABASE template1"""
"""They are two thirds of the files that each recovery syncs, and only CREATE DATABASE needs them."""

_VARIED_SETTINGS: Final = {
    "enable_indexscan": ("off",),
    "max_pred_locks_per_page": (0,),
    "wal_buffers": ("32kB",),
    "wal_compression": ("on",),
}
_MAINTENANCE: Final = ("checkpoint", "vacuum")

_TABLE: Final = "CREATE TABLE kv (key text PRIMARY KEY, value text NOT NULL)"
_IS_THERE: Final = "SELECT 1 FROM pg_tables WHERE tablename = 'kv'"
_GET: Final = "SELECT value FROM kv WHERE key = $1"
_PUT: Final = (
    "INSERT INTO kv VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value"
)
_APPEND: Final = f"{_PUT[: _PUT.rindex('excluded')]} kv.value || excluded.value"
_CREATE: Final = "INSERT INTO kv VALUES ($1, $2) ON CONFLICT DO NOTHING"
_CAS: Final = "UPDATE kv SET value = $3 WHERE key = $1 AND value = $2"
_DELETE: Final = "DELETE FROM kv WHERE key = $1"


class Client:
    """A key-value client that stores its data in one table."""

    def __init__(
        self, writer: Session, reader: Session, nodes: Mapping[Session, Node] = {}
    ) -> None:
        """`writer` executes writes and `reader` executes reads. They may be the same session.

        `nodes` has the node to which each session connects.
        """
        self._writer = writer
        self._reader = reader
        self._nodes = nodes
        self.served_by: Node | None = None

    def get(self, key: str) -> str | None:
        """Return the key's value, or None if it is absent."""
        rows = self._run(self._reader, _GET, key).rows
        return rows[0][0] if rows else None

    def put(self, key: str, value: str) -> None:
        """Set the key's value."""
        self._run(self._writer, _PUT, key, value)

    def cas(self, key: str, old: str | None, new: str) -> bool:
        """Set the key to `new` if its value is `old`. None stands for an absent key."""
        if old is None:
            return self._run(self._writer, _CREATE, key, new).changed > 0
        return self._run(self._writer, _CAS, key, old, new).changed > 0

    def delete(self, key: str) -> bool:
        """Delete the key, and return whether it existed."""
        return self._run(self._writer, _DELETE, key).changed > 0

    def append(self, key: str, text: str) -> None:
        """Add to the end of the value."""
        self._run(self._writer, _APPEND, key, text)

    def _run(self, session: Session, statement: str, *parameters: str) -> Result:
        self.served_by = self._nodes.get(session)
        return session.run(statement, *parameters)

    def close(self) -> None:
        """End both connections."""
        self._writer.close()
        self._reader.close()


class _Servers(Configurable):
    """A cluster in which the first node is always the primary and the others are standbys."""

    runs_remotely = False  # initdb runs on this machine
    start_timeout_s = 60.0  # a recovery syncs every file, which is slow with disk faults
    settings: Mapping[str, str] | None = {}
    known_doubts: ClassVar[Sequence[str]] = ("no progress",)  # no standby takes over

    _initdb_options: Sequence[str] = ()
    _needs_templates = True

    def init_data_command(self) -> Sequence[str]:
        """Run initdb, unless a subclass has its own `set_up`, which expects an empty directory."""
        return self._initdb() if type(self).set_up is _Servers.set_up else ()

    def _gong_expect_no_other_clients(self) -> None:
        self._needs_templates = False

    def _initdb(self) -> Sequence[str]:
        """Return the command that creates a cluster which needs no passwords."""
        here, (user, group) = Path(), _account()
        options = "-U", _USER, "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync"
        script = [
            f"chown {user}:{group} . || {{ echo {shlex.quote(_NO_OTHER_USER)}; exit 1; }}",
            shlex.join(_on_data(here, "initdb", *options, *self._initdb_options)),
            "printf 'host %s all all trust\\n' all replication >>postgres/pg_hba.conf",
        ]
        if not self._needs_templates:
            server = [*_on_data(here, "postgres", "--single", "--exit_on_error=on"), "postgres"]
            script.append(f"echo {shlex.quote(_DROP_TEMPLATES)} | {shlex.join(server)}")
        return "sh", "-ec", "\n".join(script)

    def set_up(self, node: Node) -> None:
        """Configure the node's copy of the cluster as the primary or as a standby."""
        first, place = node.all[0], node.data / "postgres"
        if not place.exists():
            copy_result(self._initdb(), node, self.start_timeout_s)
        os.chown(node.data, *_account())
        settings = [f"listen_addresses = '{node.host}'", f"port = {node.port()}"]
        settings += ["unix_socket_directories = ''", "shared_buffers = 16MB"]
        if node.number != first.number:
            host, port = node.way_to(first).rsplit(":", 1)
            settings.append(f"primary_conninfo = 'host={host} port={port} user={_USER}'")
            (place / "standby.signal").touch()
        elif node.others:
            # A checkpoint would remove the log that a standby has missed, which then never catches up.
            is_old = (place / "PG_VERSION").read_text().strip() == "12"
            settings.append("wal_keep_segments = 65536" if is_old else "wal_keep_size = 1TB")
        (place / "postgresql.auto.conf").write_text("\n".join(settings) + "\n")

    def command(self, node: Node) -> Sequence[str]:
        """Start one server, under another account if gong runs as root."""
        # A kill during the start can leave the lock file empty, which an operator would remove.
        lock = node.data / "postgres" / "postmaster.pid"
        if lock.exists() and not lock.stat().st_size:
            lock.unlink()
        settings = [f"--{name}={value}" for name, value in (self.settings or {}).items()]
        return _on_data(node.data, "postgres", *settings)

    def is_healthy(self, node: Node) -> bool:
        """Return whether the primary responds, or whether a standby is streaming the log."""
        if node.number == node.all[0].number:
            return bool(_ask(node, "SELECT 1"))
        return bool(_ask(node, "SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'"))

    def checkpoint(self, node: Node) -> None:
        """Request a checkpoint, which on a standby is a restartpoint."""
        _ask(node, "CHECKPOINT")

    def vacuum(self, node: Node) -> None:
        """Remove the dead rows of the workload's tables, and freeze the others."""
        primary = node.all[0]
        for (table,) in _ask(primary, "SELECT relid::regclass FROM pg_stat_user_tables"):
            _ask(primary, f"VACUUM FREEZE {table}")

    def missing(self) -> str:
        """Say how to install the server if it is neither on PATH nor in Debian's directory."""
        if find("postgres"):
            return ""
        return "PostgreSQL is missing: apt install postgresql"


class System(_Servers):
    """A key-value store on the primary, with one statement for each operation."""

    definite = (Unreachable, Declined)
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = _VARIED_SETTINGS
    varied_maintenance: ClassVar[Sequence[str]] = _MAINTENANCE

    def begin(self, nodes: Sequence[Node]) -> None:
        """Create the table, and wait until every node has it."""
        _ask(nodes[0], _TABLE)
        wait_until(lambda: _without_table(nodes), self.start_timeout_s)

    def client(self, node: Node) -> Client:
        """Return a client of the primary, whichever node is given."""
        session = Session(node.all[0].address(), _USER)
        return Client(session, session, {session: node.all[0]})


class Transactions(_Servers, Database):
    """Transactions on the primary. The default level is PostgreSQL's own, READ COMMITTED."""

    isolation = "read-committed"
    guarantees: ClassVar[Mapping[str, str]] = {
        "read-uncommitted": "read-committed",
        "read-committed": "read-committed",
        "repeatable-read": "snapshot-isolation",
        "serializable": "serializable",
    }
    """The guarantees that section 13.2 of PostgreSQL's manual gives for each level."""
    # Random transactions often deadlock, and by default each deadlock would last a second.
    settings: Mapping[str, str] | None = {"deadlock_timeout": "20ms"}
    varied_workloads: ClassVar[Sequence[str]] = TXN_WORKLOADS
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = _VARIED_SETTINGS
    varied_maintenance: ClassVar[Sequence[str]] = _MAINTENANCE

    def connect(self, node: Node) -> Any:  # noqa: ANN401 - the driver is optional
        """Connect to the primary, whichever node is given."""
        return psycopg.connect(
            host=node.all[0].host,
            hostaddr=node.all[0].host,  # otherwise PGHOSTADDR could select another server
            port=node.all[0].port(),
            user=_USER,
            dbname="postgres",
            sslmode="disable",
            connect_timeout=int(TIMEOUT_S),
            autocommit=True,
            prepare_threshold=None,
        )

    def served_by(self, node: Node, connection: object) -> Node:
        """Return the primary."""
        return node.all[0]

    def missing(self) -> str:
        """Say how to install the server or the driver."""
        return super().missing() or missing_driver("psycopg", "postgres")


class Standby(System):
    """A cluster in which each client reads from the node that it was assigned."""

    recommended: ClassVar[Mapping[str, object]] = {
        "workload": "register",
        "clients": 12,
        "keys": 2,  # fewer keys make stale reads more likely
        "faults": ("slow",),  # increases replication lag
        "fault_interval_s": 2.0,
        "time_limit_s": 5.0,
    }

    def client(self, node: Node) -> Client:
        """Return a client that reads from this node and writes to the primary."""
        writer, reader = Session(node.all[0].address(), _USER), Session(node.address(), _USER)
        return Client(writer, reader, {writer: node.all[0], reader: node})


def _ask(node: Node, statement: str) -> Sequence[Sequence[str | None]]:
    session = Session(node.address(), _USER)
    try:
        return session.run(statement).rows
    finally:
        session.close()


def _without_table(nodes: Sequence[Node]) -> str:
    late = [node.name for node in nodes if not _ask(node, _IS_THERE)]
    return f"the table has not been replicated to {', '.join(late)}" if late else ""


def find(program: str) -> str | None:
    """Return the path of one of PostgreSQL's programs, if it is installed."""
    return find_program(program, _DEBIAN)


def _account() -> tuple[int, int]:
    """Return the user ID and group ID that own the server's files."""
    if os.geteuid() != 0:
        return os.geteuid(), os.getegid()
    entries = {entry.pw_name: entry for entry in pwd.getpwall()}
    entry = next(entries[name] for name in _ACCOUNTS if name in entries)
    return entry.pw_uid, entry.pw_gid


def _on_data(directory: Path, program: str, *arguments: str) -> Sequence[str]:
    """Return the command that runs a PostgreSQL program on the node's data, as its owner.

    If gong runs as root, that account may be unable to enter a directory above the data, such as
    /root. The program therefore inherits the node's directory as an open file descriptor.
    """
    command = (find(program) or program, *arguments)
    if os.geteuid() != 0:
        return [*command, "-D", str(directory / "postgres")]
    user, group = _account()
    return [
        *("sh", "-c", 'exec 9<"$0" && cd / && exec "$@"', str(directory)),
        *("setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups"),
        *(*command, "-D", "/proc/self/fd/9/postgres"),
    ]
