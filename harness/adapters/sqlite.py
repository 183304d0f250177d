"""The adapter for transactions on the SQLite library that Python was built with.

SQLite has no server, so `sqlite_server` runs it in a process that faults can target. Clients send
one statement at a time, so their transactions interleave as they would within an application.
"""

import json
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Final, Self

from gong.harness.adapters import Node
from gong.harness.adapters.connection import Connection
from gong.harness.adapters.database import Database

_SERVER: Final = Path(__file__).with_name("sqlite_server.py")


class SqliteError(Exception):
    """An error of SQLite. The first argument is its code, such as `SQLITE_BUSY`."""


class System(Database):
    """One database file, by default in WAL mode. Each setting is a pragma."""

    nodes_max: ClassVar[int | None] = 1
    guarantees: ClassVar[Mapping[str, str]] = {
        "read-uncommitted": "read-uncommitted",
        "serializable": "serializable",
    }
    settings: Mapping[str, str] | None = {"busy_timeout": "1000", "journal_mode": "wal"}

    set_isolation = ""  # the server sets it, because it must be known when the file is opened
    show_isolation = (
        "SELECT CASE WHEN read_uncommitted THEN 'read uncommitted' ELSE 'serializable' END "
        "FROM pragma_read_uncommitted"
    )

    def command(self, node: Node) -> Sequence[str]:
        """Start the server."""
        pragmas = [f"{name}={value}" for name, value in (self.settings or {}).items()]
        if self.isolation == "read-uncommitted":
            pragmas.append("read_uncommitted=1")
        return [sys.executable, "-I", "-S", str(_SERVER), node.host, str(node.port()), *pragmas]

    def connect(self, node: Node) -> "_Remote":
        """Open a connection."""
        return _Remote(node.address())

    def is_refusal(self, error: Exception) -> bool:
        """Return whether a lock was unavailable. The client then rolls the transaction back."""
        return isinstance(error, SqliteError) and error.args[0].startswith(
            ("SQLITE_BUSY", "SQLITE_LOCKED")
        )


class _Remote:
    """The part of a DB-API connection and cursor that `SqlClient` uses."""

    description = True

    def __init__(self, address: str) -> None:
        self._connection = Connection(address)
        self._connection.open()  # only once, because a new connection has no open transaction
        self._rows: list[Any] = []

    def cursor(self) -> Self:
        return self

    def execute(self, statement: str) -> None:
        self._connection.send(statement.encode() + b"\n")
        response = json.loads(self._connection.line())
        if "error" in response:
            raise SqliteError(response["code"], response["error"])
        self._rows = response["rows"]

    def fetchall(self) -> list[Any]:
        return self._rows

    def close(self) -> None:
        self._connection.close()
