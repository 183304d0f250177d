"""The servers on which an application depends, each as one node of an included adapter.

A dependency is trusted, so its defaults make every acknowledged write durable.
"""

import shlex
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import closing
from os import PathLike
from typing import Any, ClassVar, Final
from urllib.parse import quote, unquote, urlsplit

from gong.harness.adapters import Node, etcd, mariadb, nats, postgres, redis_single
from gong.harness.adapters.connection import TIMEOUT_S, Connection
from gong.harness.adapters.database import missing_driver
from gong.harness.adapters.postgres_client import Session
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.redis_sentinel import ask, find_server
from gong.harness.adapters.settings import Configurable
from gong.harness.applications.stack.dependency import Dependency, credentials, version_of
from gong.harness.applications.stack.handles import Handle, OperationState
from gong.harness.applications.stack.references import FromFile
from gong.harness.applications.stack.service import Service, require_variables
from gong.harness.errors import InputError
from gong.harness.formatting.json_values import as_json_value
from gong.harness.formatting.secret_values import Variable

_USER: Final = "gong"
_PENDING_IN_POSTGRES: Final = """
SELECT name FROM pg_file_settings file JOIN pg_settings running USING (name)
WHERE file.sourcefile LIKE '%.auto.conf' AND (file.applied OR file.error IS NOT NULL)
AND running.source IN ('default', 'configuration file')
AND lower(file.setting) NOT IN (lower(running.setting), lower(current_setting(name)))
"""
_VOLATILE_IN_MARIADB: Final = """
SELECT CONCAT('the setting ', LOWER(variable_name)) FROM information_schema.system_variables
WHERE global_value_origin = 'SQL' AND variable_scope <> 'SESSION ONLY'
UNION SELECT CONCAT('the table ', table_name) FROM information_schema.tables
WHERE engine = 'MEMORY' AND table_rows > 0
"""
_VOLATILE_IN_REDIS: Final = (
    *("config|set", "script|load", "acl|setuser", "acl|deluser", "module|load", "eval"),
    *("config", "script", "acl", "module"),  # before version 7, subcommands are not told apart
)


class _DatabaseHandle(Handle):
    account: Mapping[str, str]


class _Database(Dependency):
    """A subclass may override `url` and `fields`, which changes only what the application gets."""

    _default_url: ClassVar[str]
    _default_account: ClassVar[Mapping[str, str]]
    variable, keeps_data = "DATABASE_URL", True

    def __init__(
        self,
        *,
        user: str = _USER,
        password: str = "",
        database: str | None = None,
        init: Sequence[str | PathLike[str]] = (),
        env: Mapping[str, object] | None = None,
        **options: Any,  # noqa: ANN401 - as for every dependency
    ) -> None:
        database = self._default_account["database"] if database is None else database
        self._account = {"user": user, "database": database, "password": password}
        for name, value in dict[str, object](self._account).items():
            if not (
                isinstance(value, str) and value.isprintable() and (value or name == "password")
            ):
                raise InputError(f"{type(self).__name__}: expected one line of text for {name}")
        if self._account != self._default_account:
            self.fields = {**self.fields, **self._account}
            if self.url == self._default_url:
                scheme, path = urlsplit(self.url).scheme, quote(database, safe="")
                self.url = f"{scheme}://{credentials(user, password)}{{}}/{path}"
        self.init = [*map(str, init if isinstance(init, list | tuple) else [init])]
        require_variables(env or {})
        self._env = env or {}
        super().__init__(**options)

    def provision(self, node: Node) -> Sequence[Service]:
        """Return the commands that execute the files of `init`, and make their changes durable.

        An image shuts its server down after these files, so their changes survive a later crash
        even with settings that delay commits.
        """
        client, variables = self._client(node)
        env = {
            name: value if isinstance(value, FromFile) else FromFile(value)
            for name, value in {**self._env, **variables}.items()
        }
        scripts = [
            f"bash {shlex.quote(file)}"
            if file.endswith(".sh")
            else f"gzip -cdf {shlex.quote(file)} | {shlex.join(client)}"
            for file in self.init
        ]
        if scripts and (statement := self._flush_statement()):
            scripts.append(f"echo {shlex.quote(statement)} | {shlex.join(client)}")
        words = (["bash", "-o", "pipefail", "-c", FromFile(script)] for script in scripts)
        return [Service(each, env=env) for each in words]

    def variables(self) -> list[Variable]:
        """Add the variables of `init`."""
        return [*super().variables(), *((name, str(value)) for name, value in self._env.items())]

    def handle_for(self, node: Node, url: str, state: OperationState) -> Handle:
        """Give the handle the account, because the URL may have any driver's syntax."""
        if isinstance(handle := super().handle_for(node, url, state), _DatabaseHandle):
            handle.account = self._account
        return handle

    @abstractmethod
    def _client(self, node: Node) -> tuple[list[str], dict[str, object]]:
        """Return the command that executes its input as SQL, and its environment."""

    def _flush_statement(self) -> str | None:
        """Return the SQL that writes all changes to disk, if that client may execute it."""
        return None


class _PostgresHandle(_DatabaseHandle):
    def query(self, statement: str, *parameters: object, database: str = "") -> list[list[Any]]:
        """Run one SQL statement, whose parameters are `$1`, `$2` and so on. Return its rows."""
        user, database = self.account["user"], database or self.account["database"]
        self.note_sent()
        password = self.account["password"]
        with closing(Session(self.node.address(), user, database, password)) as session:
            rows = session.query(statement, *parameters)
        self.note_done()
        return rows


class _PostgresServer(postgres.System):
    _initdb_options: Sequence[str] = ("--wal-segsize=1",)  # a saved set-up is then smaller


class Postgres(_Database):
    """A PostgreSQL server. `user` is a superuser that owns `database`, and any password is accepted.

    The `.sql`, `.sql.gz` and `.sh` files of `init` run before the migrations, with `env`.
    """

    url = _default_url = f"postgresql://{_USER}@{{}}/postgres"
    _default_account: ClassVar[Mapping[str, str]] = {
        "user": _USER,
        "database": "postgres",
        "password": "",
    }
    fields = _default_account
    usual_ports: ClassVar[tuple[int, ...]] = (5432,)
    handle: ClassVar[type[Handle]] = _PostgresHandle
    # Otherwise they would be those of the machine.
    defaults: Mapping[str, str] = {"timezone": "UTC", "log_timezone": "UTC"}

    def provision(self, node: Node) -> Sequence[Service]:
        """Create the user and the database."""
        user, database = (self._account[name].replace('"', '""') for name in ("user", "database"))
        with closing(Session(node.address(), _USER)) as session:
            if user != _USER:
                session.run("SET synchronous_commit = on")
                session.run(f'CREATE ROLE "{user}" LOGIN SUPERUSER')
            if database != self._default_account["database"]:
                session.run(f'CREATE DATABASE "{database}" OWNER "{user}"')
        return super().provision(node)

    def lost_in_restart(self, handle: _PostgresHandle) -> Sequence[str]:
        """Return the settings that are in its files but not yet in force, as after ALTER SYSTEM."""
        return [f"the setting {name}" for (name,) in handle.query(_PENDING_IN_POSTGRES)]

    def version(self) -> str:
        """Return the name and the version of the server."""
        return version_of("PostgreSQL", postgres.find("postgres"))

    def _client(self, node: Node) -> tuple[list[str], dict[str, object]]:
        return [postgres.find("psql") or "psql", "-Xq", "-v", "ON_ERROR_STOP=1"], {
            **dict.fromkeys(("PGHOST", "PGHOSTADDR"), node.host),
            **dict.fromkeys(("PGUSER", "POSTGRES_USER"), self._account["user"]),
            **dict.fromkeys(("PGDATABASE", "POSTGRES_DB"), self._account["database"]),
            "PGPORT": node.port(),
        }

    def _flush_statement(self) -> str:
        return "CHECKPOINT"

    def _adapter(self) -> Configurable:
        return _PostgresServer()


class _MariaDBHandle(_DatabaseHandle):
    def query(self, statement: str, *parameters: object, database: str = "") -> list[list[Any]]:
        """Run one SQL statement, whose parameters are `%s`, and return its rows."""
        try:
            import pymysql  # noqa: PLC0415 - this asks whether it is installed
        except ImportError as error:
            raise ImportError(missing_driver("pymysql", "mariadb") or str(error)) from error

        self.note_sent()
        with pymysql.connect(
            host=self.node.host,
            port=self.node.port(),
            user=self.account["user"],
            password=self.account["password"],
            database=database or self.account["database"],
            autocommit=True,
            ssl_disabled=True,
            connect_timeout=int(TIMEOUT_S),
            read_timeout=int(TIMEOUT_S),
        ) as connection:
            cursor = connection.cursor()
            cursor.execute(statement, parameters or None)
            self.note_done()
            return [[*map(as_json_value, row)] for row in cursor.fetchall()]


class _MariaDBServer(mariadb.System):
    def __init__(self, accounts: str) -> None:
        super().__init__()
        self._more_accounts = accounts


class MariaDB(_Database):
    """A MariaDB server whose `user` owns `database`. It has the arguments of `Postgres`.

    With a `root_password`, the application and the files of `init` can also connect as root.
    """

    url = _default_url = f"mysql://{_USER}@{{}}/gong"
    _default_account: ClassVar[Mapping[str, str]] = {
        "user": _USER,
        "database": "gong",
        "password": "",
    }
    fields = _default_account
    usual_ports: ClassVar[tuple[int, ...]] = (3306,)
    handle: ClassVar[type[Handle]] = _MariaDBHandle
    defaults: Mapping[str, str] = {"innodb_lock_wait_timeout": "50"}  # the server's own default

    def __init__(self, *, root_password: str | None = None, **options: Any) -> None:  # noqa: ANN401
        self._root = {} if root_password is None else {"root": str(root_password)}
        super().__init__(**options)
        if self._account["user"] == _USER and self._account["password"]:
            raise InputError("MariaDB: the user gong has no password; also pass `user`")

    def missing_for_queries(self) -> str:
        """Say how to install the driver."""
        return missing_driver("pymysql", "mariadb")

    def lost_in_restart(self, handle: _MariaDBHandle) -> Sequence[str]:
        """Return the variables of SET GLOBAL, and the tables in memory that have rows."""
        return [each for (each,) in handle.query(_VOLATILE_IN_MARIADB)]

    def version(self) -> str:
        """Return the name and the version of the server."""
        return version_of("MariaDB", find_program("mariadbd"))

    def variables(self) -> list[Variable]:
        """Add the password of root."""
        return [*super().variables(), *(("password", each) for each in self._root.values())]

    def _passwords(self) -> dict[str, str]:
        return self._root | {self._account["user"]: self._account["password"]}

    def _client(self, node: Node) -> tuple[list[str], dict[str, object]]:
        user, password = next(iter(self._passwords().items()))
        words = ["mariadb", "--no-defaults", f"--user={user}", self._account["database"]]
        return words, {
            "MYSQL_HOST": node.host,
            "MYSQL_TCP_PORT": node.port(),
            "MYSQL_PWD": password,
        }

    def _flush_statement(self) -> str | None:
        return "FLUSH LOCAL TABLES; FLUSH LOCAL ENGINE LOGS" if self._root else None

    def _adapter(self) -> Configurable:
        database = self._account["database"].replace("`", "``")
        accounts = f"CREATE DATABASE IF NOT EXISTS `{database}`;\n"
        for account in self._passwords().items():
            user, password = (each.replace("\\", "\\\\").replace("'", "''") for each in account)
            scope = "*" if user == "root" else f"`{database}`"
            accounts += (
                f"GRANT ALL ON {scope}.* TO '{user}' "
                f"IDENTIFIED BY '{password}' WITH GRANT OPTION;\n"
            )
        return _MariaDBServer(accounts)


class _RedisHandle(Handle):
    def command(self, *words: object) -> Any:  # noqa: ANN401 - any reply
        """Send one command, such as `"LRANGE", "done", 0, -1`, and return the reply."""
        if None in words:
            raise TypeError(f"Redis has no value for None, but the command is {words!r:.80}")
        self.note_sent()
        with closing(Connection(self.node.address())) as connection:
            if password := urlsplit(self._url).password:
                ask(connection, "AUTH", unquote(password))
            reply = ask(connection, *(w if isinstance(w, bytes) else str(w) for w in words))
        self.note_done()
        return reply


class Redis(Dependency):
    """A Redis or Valkey server that syncs its append-only file before each reply."""

    variable, url = "REDIS_URL", "redis://{}/0"
    usual_ports: ClassVar[tuple[int, ...]] = (6379,)
    handle: ClassVar[type[Handle]] = _RedisHandle
    defaults: Mapping[str, str] = {"appendfsync": "always"}
    fixed: ClassVar[tuple[str, ...]] = ("port", "aclfile")

    def __init__(self, *, password: str = "", **options: Any) -> None:  # noqa: ANN401 - of the base
        super().__init__(**options)
        if password:
            self.settings["requirepass"] = str(password)
        is_appending = self.settings.get("appendonly", "yes") == "yes"
        self.keeps_data = is_appending or bool(self.settings.get("save"))  # it saves when it stops

    def url_with(self, overrides: Mapping[str, str]) -> str:
        """Add the password of the setting `requirepass`."""
        password = {**self.settings, **overrides}.get("requirepass")
        return (
            self.url.replace("//{}", f"//{credentials('', password)}{{}}") if password else self.url
        )

    def lost_in_restart(self, handle: _RedisHandle) -> Sequence[str]:
        """Return the commands that it has executed, and whose effects are not in its files."""
        statistics = str(handle.command("INFO", "commandstats"))
        used = (each for each in _VOLATILE_IN_REDIS if f"cmdstat_{each}:" in statistics)
        return [f"the effect of {each.replace('|', ' ').upper()}" for each in used]

    def version(self) -> str:
        """Return the name and the version of the server."""
        return version_of("Redis", find_server())

    def _adapter(self) -> Configurable:
        return redis_single.System()


class _WithFlags(Configurable):
    """An adapter whose settings are flags of its server."""

    settings: Mapping[str, str] | None = {}

    def flags(self) -> list[str]:
        return [f"--{name}={value}" for name, value in (self.settings or {}).items()]


class _NatsServer(_WithFlags, nats.System):
    def set_up(self, node: Node) -> None:
        """A single server needs no configuration file."""

    def command(self, node: Node) -> Sequence[str]:
        return [
            find_program("nats-server") or "nats-server",
            *("--addr", node.host, "--port", str(node.port())),
            *("--http_port", str(node.port("health"))),
            *("--jetstream", "--store_dir", str(node.data), *self.flags()),
        ]


class NATS(Dependency):
    """A NATS server with JetStream. Its settings are flags of `nats-server`."""

    variable, url = "NATS_URL", "nats://{}"
    usual_ports: ClassVar[tuple[int, ...]] = (4222,)

    def version(self) -> str:
        """Return the name and the version of the server."""
        return version_of("NATS", find_program("nats-server"))

    def _adapter(self) -> Configurable:
        return _NatsServer()


class _EtcdServer(_WithFlags, etcd.System):
    def command(self, node: Node) -> Sequence[str]:
        return [*super().command(node), *self.flags()]


class Etcd(Dependency):
    """An etcd server. Its settings are flags of `etcd`."""

    variable, url = "ETCD_URL", "http://{}"
    usual_ports: ClassVar[tuple[int, ...]] = (2379,)

    def version(self) -> str:
        """Return the name and the version of the server."""
        return version_of("etcd", find_program("etcd"))

    def _adapter(self) -> Configurable:
        return _EtcdServer()
