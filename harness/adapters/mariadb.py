"""The adapter for transactions on one MariaDB server with InnoDB, through PyMySQL."""

import os
import shlex
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, ClassVar, Final

lazy import pymysql

from gong.harness.adapters import Node, StartError
from gong.harness.adapters.connection import TIMEOUT_S
from gong.harness.adapters.database import TXN_WORKLOADS, Database, missing_driver
from gong.harness.adapters.programs import find_program
from gong.harness.cluster.initial_data import copy_result

_PLACES: Final = ("/usr/sbin", "/usr/libexec")
_SMALL: Final = ("--innodb-buffer-pool-size=32M", "--innodb-log-file-size=16M")
_ACCOUNT: Final = """\
FLUSH PRIVILEGES;
CREATE DATABASE gong;
CREATE USER gong;
GRANT ALL ON gong.* TO gong;
"""
"""The account needs no password, so it has no privileges outside its own database.

It is created before the first start. Accounts are in Aria tables, which cannot repair a page that a power cut
has torn, so the server must not write them during a run. With `--bootstrap`, the FLUSH enables accounts.
"""

_REFUSALS: Final = (1020, 1205, 1213)
"""ER_CHECKREAD, ER_LOCK_WAIT_TIMEOUT and ER_LOCK_DEADLOCK. The second leaves the transaction open,
and the client then rolls it back."""


class System(Database):
    """One server. Its default isolation level is MariaDB's own, REPEATABLE READ."""

    nodes_max: ClassVar[int | None] = 1
    runs_remotely = False  # mariadb-install-db runs on this machine
    isolation = "repeatable-read"
    settings: Mapping[str, str] | None = {"innodb_lock_wait_timeout": "2"}
    varied_workloads: ClassVar[Sequence[str]] = TXN_WORKLOADS
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = {
        "innodb_adaptive_hash_index": ("ON",),
        "innodb_default_row_format": ("compact", "redundant"),
        "innodb_max_dirty_pages_pct": (0,),
        "innodb_purge_batch_size": (1,),
    }
    varied_maintenance: ClassVar[Sequence[str]] = ("rebuild",)
    _more_accounts = ""

    create = f"{Database.create} ENGINE=InnoDB"
    write = "INSERT INTO gong_txn VALUES ({key}, {value}) ON DUPLICATE KEY UPDATE val = {value}"
    append = (
        "INSERT INTO gong_txn VALUES ({key}, {value}) "
        "ON DUPLICATE KEY UPDATE val = CONCAT(val, {value})"
    )
    set_isolation = "SET SESSION TRANSACTION ISOLATION LEVEL {level}"
    # The variable is called tx_isolation before MariaDB 11.1.
    show_isolation = (
        "SELECT variable_value FROM information_schema.session_variables "
        "WHERE variable_name IN ('tx_isolation', 'transaction_isolation')"
    )

    def init_data_command(self) -> Sequence[str]:
        """Install the data, unless a subclass has its own `set_up`, which expects an empty directory."""
        return _installation() if type(self).set_up is System.set_up else ()

    def set_up(self, node: Node) -> None:
        """Create any further accounts, and validate the settings."""
        if not (node.data / "mariadb").exists():
            copy_result(_installation(), node, self.start_timeout_s)
        if self._more_accounts:  # their passwords must not be in a command
            statements = f"FLUSH PRIVILEGES;\n{self._more_accounts}"
            done = _run([*_server(), "--bootstrap"], node.data, statements)
            if done.returncode:
                raise StartError(f"MariaDB could not create the account: {done.stderr.strip()}")
        # With --help, the server checks its options and exits. It only warns about some bad values.
        done = _run([*self.command(node), "--help", "--verbose"], node.data)
        for line in done.stderr.splitlines():
            if "[ERROR]" in line or "[Warning] option '" in line:
                raise StartError(f"MariaDB rejects a setting: {line.partition('] ')[2]}")

    def command(self, node: Node) -> Sequence[str]:
        """Start the server, ignoring the machine's own configuration files."""
        return [
            *_server(),
            f"--bind-address={node.host}",
            f"--port={node.port()}",
            "--socket=mariadb.sock",  # relative, because the path of a socket must be short
            "--max-connections=1100",
            *(f"--{name}={value}" for name, value in (self.settings or {}).items()),
        ]

    def connect(self, node: Node) -> Any:  # noqa: ANN401 - the driver is optional
        """Open a connection."""
        return pymysql.connect(
            host=node.host,
            port=node.port(),
            user="gong",
            database="gong",
            autocommit=True,
            ssl_disabled=True,
            connect_timeout=int(TIMEOUT_S),
            read_timeout=int(TIMEOUT_S),
        )

    def rebuild(self, node: Node) -> None:
        """Rewrite each table while transactions go on, as OPTIMIZE TABLE does."""
        with closing(self.connect(node)) as connection, connection.cursor() as cursor:
            cursor.execute("SHOW FULL TABLES WHERE table_type = 'BASE TABLE'")
            for table, _ in cursor.fetchall():
                cursor.execute(f"ALTER TABLE `{table}` FORCE")

    def is_refusal(self, error: Exception) -> bool:
        """Return whether the error is a conflict. PyMySQL puts the error number first."""
        return bool(error.args) and error.args[0] in _REFUSALS

    def missing(self) -> str:
        """Say how to install the server or the driver."""
        if not find_program("mariadbd", *_PLACES):
            return "MariaDB is missing: apt install mariadb-server"
        return missing_driver("pymysql", "mariadb")


def _installation() -> Sequence[str]:
    """Return the command that creates the system tables and the account."""
    install = find_program("mariadb-install-db") or "mariadb-install-db"
    script = (
        shlex.join([install, *_common_options(), "--skip-test-db"]) + " >/dev/null",
        f"echo {shlex.quote(_ACCOUNT)} | {shlex.join(_server())} --bootstrap",
    )
    return "sh", "-ec", "\n".join(script)


def _server() -> list[str]:
    return [find_program("mariadbd", *_PLACES) or "mariadbd", *_common_options()]


def _common_options() -> list[str]:
    """Return the options that installation and server share. `--no-defaults` must come first."""
    as_root = ["--user=root"] if os.geteuid() == 0 else []  # it refuses root unless told
    return ["--no-defaults", "--datadir=./mariadb", "--skip-name-resolve", *_SMALL, *as_root]


def _run(
    command: Sequence[str], directory: Path, text: str = ""
) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # noqa: S603 - programs of MariaDB
        command, input=text, capture_output=True, text=True, check=False, cwd=directory
    )
