"""The base class of adapters for SQL databases, and a client that runs transactions over DB-API.

Whether a transaction has failed depends on the phase in which the error occurred:

    before COMMIT was sent        it has failed, whatever the error is
    COMMIT was refused            it has failed, if `Database.is_refusal` says so
    any other error of COMMIT     its outcome is unknown

The client stops at the first error and rolls back, because databases differ in what an error leaves
behind. After a lock wait timeout, for example, MariaDB would commit the earlier statements. If the
rollback fails, the client closes the connection. It never reconnects within a transaction.
"""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from importlib.util import find_spec
from types import NoneType
from typing import Any, ClassVar, Final

from gong.checker.models.predicates import RowCondition, predicate_of
from gong.extras import install_command
from gong.harness.adapters import DEFECTS, Node, StartError
from gong.harness.adapters.settings import Configurable

TXN_WORKLOADS: Final = (
    *["txn-list-append"] * 3,
    "txn-rw-register",
    "txn-rmw-register",
    "txn-predicate",
)
"""The workloads for a search. Lists reveal the most anomalies, so they get half of the runs."""


class Aborted(Exception):
    """The transaction did not commit and never will."""


class Database(Configurable):
    """The base class of adapters that test the transactions of a SQL database.

    A subclass implements `connect`, and `command` if gong is to start the server. It overrides the
    statements that its SQL dialect spells differently; the defaults are PostgreSQL's. In them,
    `{key}` stands for an integer and `{value}` for a quoted string of digits and commas.
    """

    nodes: ClassVar[int] = 1
    nodes_max: ClassVar[int | None] = None
    """The largest number of nodes that the adapter can join into one database, if there is one."""
    recommended: ClassVar[Mapping[str, object]] = {"workload": "txn-list-append", "clients": 8}
    definite = (Aborted,)

    guarantees: ClassVar[Mapping[str, str]] = {
        name: name
        for name in ("read-uncommitted", "read-committed", "repeatable-read", "serializable")
    }
    """The database's isolation levels, each with the level that gong checks by default."""
    isolation: str = "serializable"
    """The isolation level of every connection. `--isolation` overrides it."""

    create = "CREATE TABLE IF NOT EXISTS gong_txn (id BIGINT PRIMARY KEY, val TEXT NOT NULL)"
    read = "SELECT val FROM gong_txn WHERE id = {key}"
    write = (
        "INSERT INTO gong_txn VALUES ({key}, {value}) ON CONFLICT (id) DO UPDATE SET val = {value}"
    )
    append = (
        "INSERT INTO gong_txn VALUES ({key}, {value}) "
        "ON CONFLICT (id) DO UPDATE SET val = gong_txn.val || {value}"
    )
    delete = "DELETE FROM gong_txn WHERE id = {key}"
    scan = "SELECT id, val FROM gong_txn WHERE {condition}"
    """A predicate read. `{condition}` compares the column `id` and the expression `number`."""
    locking_scan = f"{scan} FOR UPDATE"
    """A predicate read that directly precedes an update or a delete. It stands for the WHERE clause
    of that statement, which some databases evaluate on newer rows than a plain SELECT."""
    number = "CAST(val AS DECIMAL)"
    set_isolation = "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL {level}"
    """Sets a connection's level. `{level}` stands for words such as `REPEATABLE READ`."""
    show_isolation = "SHOW transaction_isolation"
    """Returns a connection's level, which gong compares with the level that it has set."""

    def __init__(
        self, *, isolation: str | None = None, settings: Mapping[str, str] | None = None
    ) -> None:
        """The arguments correspond to the options `--isolation` and `--setting`."""
        if isolation is not None:
            self.use_isolation(isolation)
        if settings:
            self.use_settings(settings)

    @abstractmethod
    def connect(self, node: Node) -> Any:  # noqa: ANN401 - DB-API has no base class
        """Return a new DB-API connection in autocommit mode; gong sends BEGIN and COMMIT itself.

        The connection must not reconnect or retry by itself.
        """

    def served_by(self, node: Node, connection: Any) -> Node | str | None:  # noqa: ANN401 - as above
        """Return the node, or its name, that a new connection from `connect(node)` has reached.

        Override this if `connect` chooses the server, for example by looking for the primary.
        """
        return node

    def is_refusal(self, error: Exception) -> bool:
        """Return whether an error of COMMIT proves that the transaction did not commit.

        By default, these are the SQLSTATE codes for a serialization failure and a deadlock.
        """
        code = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
        return code in ("40001", "40P01")

    def use_isolation(self, name: str) -> None:
        """Choose the isolation level, in gong's spelling or SQL's, or raise ValueError."""
        if _level_name(name) not in self.guarantees:
            raise ValueError(
                f"{name!r} is not an isolation level of this database; expected one of "
                f"{', '.join(self.guarantees)}"
            )
        self.isolation = _level_name(name)

    @property
    def guarantee(self) -> str:
        """The level that gong checks unless another is requested."""
        return self.guarantees[self.isolation]

    def is_healthy(self, node: Node) -> bool:
        """Return whether the node answers a query."""
        with closing(self.connect(node)) as connection:
            connection.cursor().execute("SELECT 1")
        return True

    def begin(self, nodes: Sequence[Node]) -> None:
        """Create the table, and try each statement once, so that a mistake is reported at once."""
        with closing(self.client(nodes[0])) as client:
            client.execute(self.create)
            client.execute("BEGIN")
            for step in (("w", 0, 1), ("append", 0, 1), ("r", 0, None)):
                client.execute(client.statement(*step))
            client.execute("ROLLBACK")

    def client(self, node: Node) -> SqlClient:
        """Return a client that connects to the node when it is first used."""
        return SqlClient(self, node)


class SqlClient:
    """Runs transactions on one connection at a time.

    A register is stored as `7`, and a list as `1,2,3,`.
    """

    def __init__(self, database: Database, node: Node) -> None:
        self._database = database
        self._node = node
        self._connection: Any = None
        self._cursor: Any = None
        self.served_by: Node | str | None = None

    def txn(self, micro_operations: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Run one transaction, and return its micro-operations with the value of each read.

        Raises:
            Aborted: the transaction did not commit. After any other error, it may have.
        """
        names = [f for f, _, _ in micro_operations]
        statements = [
            self._scan(step[1], is_locking=names[at + 1 : at + 2] in (["w"], ["delete"]))
            if step[0] == "rp"
            else self.statement(*step)
            for at, step in enumerate(micro_operations)
        ]
        is_committing = False
        try:
            self.execute("BEGIN")
            results = list(map(self._perform, names, statements))
            is_committing = True
            self.execute("COMMIT")
        except Exception as error:
            self._roll_back()
            if isinstance(error, DEFECTS) or (
                is_committing and not self._database.is_refusal(error)
            ):
                raise
            reason = str(error).strip().partition("\n")[0]
            raise Aborted(f"{type(error).__name__}: {reason}") from error
        # PostgreSQL answers the COMMIT of a failed transaction with this tag, and no error.
        if getattr(self._cursor, "statusmessage", None) == "ROLLBACK":
            raise Aborted("COMMIT was answered with ROLLBACK")
        return [
            [f, key, result if f in ("r", "rp") else value]
            for (f, key, value), result in zip(micro_operations, results, strict=True)
        ]

    def _perform(self, f: str, statement: str) -> object:
        if f == "rp":
            return [[key, _decoded(value)] for key, value in self._rows(statement)]
        result = self.execute(statement)
        if f == "delete" and self._cursor.rowcount == 0:
            raise Aborted("the row to delete does not exist")  # the history would show a write
        return _decoded(result)

    def _scan(self, given: object, *, is_locking: bool) -> str:
        predicate = predicate_of(given)
        if predicate is None or any(
            type(argument) not in (int, NoneType)
            for c in predicate.conditions
            for argument in c[1:]
        ):
            raise TypeError(f"cannot read {given!r}: expected a predicate on integers")
        parts = [part for condition in predicate.conditions for part in self._sql(condition)]
        template = self._database.locking_scan if is_locking else self._database.scan
        return template.format(condition=" AND ".join(parts) or "1 = 1")

    def _sql(self, condition: RowCondition) -> list[str]:
        (name, first, second), number = condition, self._database.number
        if name == "range":
            bounds = ((">=", first), ("<", second))
            return [f"id {operator} {bound}" for operator, bound in bounds if bound is not None]
        if name == "mod":  # in SQL, the remainder of a negative number is negative
            return [f"({number} % {first} + {first}) % {first} = {second}"]
        return [f"{number} {name} {first}"]

    def statement(self, f: str, key: int, value: int | None = None) -> str:
        """Return the SQL for a micro-operation.

        Only integers are accepted, so the statement needs no parameters, whose syntax differs
        between drivers.
        """
        if type(key) is int and f == "r":
            return self._database.read.format(key=key)
        if type(key) is int and f == "delete":
            return self._database.delete.format(key=key)
        if type(key) is int and type(value) is int and f in ("w", "insert"):
            return self._database.write.format(key=key, value=f"'{value}'")
        if type(key) is int and type(value) is int and f == "append":
            return self._database.append.format(key=key, value=f"'{value},'")
        raise TypeError(
            f"cannot execute {[f, key, value]!r}: expected r, w, append, insert or delete, with an "
            "integer key and value"
        )

    def execute(self, statement: str) -> Any:  # noqa: ANN401 - as the driver returns it
        """Run a statement, and return the first value of its result, or None if it has no rows."""
        rows = self._rows(statement)
        return rows[0][0] if rows else None

    def _rows(self, statement: str) -> Sequence[Sequence[Any]]:
        if self._connection is None:
            self._connect()
        self._cursor.execute(statement)
        return self._cursor.fetchall() if self._cursor.description else ()

    def close(self) -> None:
        """Close the connection. The server rolls back a transaction that is still open."""
        connection, self._connection = self._connection, None
        if connection is not None:
            with suppress(Exception):  # drivers raise their own errors for a broken connection
                connection.close()

    def _connect(self) -> None:
        """Connect, set the isolation level, and confirm that the database has accepted it."""
        database = self._database
        self.served_by = None
        self._connection = database.connect(self._node)
        try:
            self.served_by = database.served_by(self._node, self._connection)
            self._cursor = self._connection.cursor()
            if database.set_isolation:
                level = database.isolation.replace("-", " ").upper()
                self.execute(database.set_isolation.format(level=level))
            found = _level_name(str(self.execute(database.show_isolation)))
        except BaseException:
            self.close()
            raise
        if found != database.isolation:
            self.close()
            raise StartError(f"the isolation level is {found} after setting {database.isolation}")

    def _roll_back(self) -> None:
        if self._connection is not None:
            try:
                self.execute("ROLLBACK")
            except Exception:
                self.close()


def missing_driver(module: str, extra: str) -> str:
    """Return how to install a database driver, or "" if it is installed."""
    return "" if find_spec(module) else f"{module} is missing: {install_command(extra)}"


def _level_name(name: str) -> str:
    return name.strip().lower().replace(" ", "-").replace("_", "-")


def _decoded(stored: object) -> object:
    """Decode a register or a list. Anything but a number is kept, for the checker to report."""
    if stored is None:
        return None
    text = stored.decode(errors="replace") if isinstance(stored, bytes) else str(stored)
    items = [
        int(item) if item.removeprefix("-").isdecimal() else item
        for item in text.removesuffix(",").split(",")
    ]
    return items if "," in text else items[0]
