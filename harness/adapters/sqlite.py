"""The adapter for transactions on the SQLite library that Python was built with.

SQLite has no server, so gong hosts the class in `sqlite_server` as an embedded store. Clients send
one statement at a time, so their transactions interleave as they would within an application.
"""

import time
from collections.abc import Mapping, Sequence
from contextlib import closing
from copy import copy
from pathlib import Path
from typing import Any, ClassVar, Final, Self

from gong.harness.adapters import Node
from gong.harness.adapters.database import TXN_WORKLOADS, Database
from gong.harness.adapters.embedded import Embedded

_IDLE_S: Final = 0.02
"""How long a connection is idle before its checkpoint, while others write."""


class SqliteError(Exception):
    """An error of SQLite. The first argument is its code, such as `SQLITE_BUSY`."""


class System(Database, Embedded):
    """One database file, by default in WAL mode. Each setting is a pragma."""

    store: ClassVar[type | str] = f"{Path(__file__).with_name('sqlite_server.py')}:Store"
    runs_remotely = True
    nodes_max: ClassVar[int | None] = 1
    guarantees: ClassVar[Mapping[str, str]] = {
        "read-uncommitted": "read-uncommitted",
        "serializable": "serializable",
    }
    settings: Mapping[str, str] | None = {"busy_timeout": "1000", "journal_mode": "wal"}
    varied_workloads: ClassVar[Sequence[str]] = TXN_WORKLOADS
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = {
        "wal_autocheckpoint": (2, 20),
        "cache_size": (2,),
        "mmap_size": (1 << 28,),
    }
    varied_maintenance: ClassVar[Sequence[str]] = ("checkpoint", "truncate_log")

    locking_scan = Database.scan  # SQLite has no FOR UPDATE, and only one writer at a time
    set_isolation = ""  # the server sets it, because it must be known when the file is opened
    show_isolation = (
        "SELECT CASE WHEN read_uncommitted THEN 'read uncommitted' ELSE 'serializable' END "
        "FROM pragma_read_uncommitted"
    )

    def command(self, node: Node) -> Sequence[str]:
        """Host the database, with the pragma for the isolation level."""
        configured = copy(self)
        if self.isolation == "read-uncommitted":
            configured.use_settings({"read_uncommitted": "1"})
        return Embedded.command(configured, node)

    def connect(self, node: Node) -> _Remote:
        """Open a connection."""
        return _Remote(Embedded.client(self, node))

    def checkpoint(self, node: Node, mode: str = "PASSIVE", rounds: int = 8) -> None:
        """Copy the write-ahead log into the database, from two connections.

        As in an application's pool, one of them has read before, so its cache is out of date.
        """
        with closing(self.connect(node)) as first, closing(self.connect(node)) as second:
            for _ in range(rounds):
                second.execute(self.read.format(key=0))
                time.sleep(_IDLE_S)
                for connection in first, second:
                    connection.execute(f"PRAGMA wal_checkpoint({mode})")

    def truncate_log(self, node: Node) -> None:
        """Request a checkpoint that also empties the write-ahead log."""
        self.checkpoint(node, "TRUNCATE", rounds=1)

    def is_refusal(self, error: Exception) -> bool:
        """Return whether a lock was unavailable. The client then rolls the transaction back."""
        return isinstance(error, SqliteError) and error.args[0].startswith(
            ("SQLITE_BUSY", "SQLITE_LOCKED")
        )


class _Remote:
    """The part of a DB-API connection and cursor that `SqlClient` uses."""

    description = True

    def __init__(self, connection: Any) -> None:  # noqa: ANN401 - see Embedded.client
        self._connection = connection
        self._rows: list[Any] = []
        self.rowcount = -1

    def cursor(self) -> Self:
        return self

    def execute(self, statement: str) -> None:
        response = self._connection.execute(statement)
        if "error" in response:
            raise SqliteError(response["code"], response["error"])
        self._rows, self.rowcount = response["rows"], response["count"]

    def fetchall(self) -> list[Any]:
        return self._rows

    def close(self) -> None:
        self._connection.close()
