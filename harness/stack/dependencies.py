"""The servers on which an application depends, each as one node of an included adapter.

A dependency is trusted, so its defaults make every acknowledged write durable.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar, Final
from urllib.parse import quote, unquote, urlsplit

from gong.harness.adapters import Node, System, etcd, mariadb, nats, postgres, redis_single
from gong.harness.adapters.connection import Connection
from gong.harness.adapters.postgres_client import Session
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.redis_sentinel import ask
from gong.harness.adapters.settings import Configurable
from gong.harness.errors import InputError, as_input_error
from gong.harness.json_values import as_json_value
from gong.harness.stack import postgres_template
from gong.harness.stack.handles import Handle

_USER: Final = "gong"


class Dependency(ABC):
    """The base class of ready-made servers. Raises InputError.

    Args:
        settings: settings for the server, in its own spelling.
    """

    count: ClassVar[int] = 1
    variable: ClassVar[str]
    """The environment variable in which applications usually expect the URL."""
    url: ClassVar[str]
    """The URL, with `{}` for the address."""
    fields: ClassVar[Mapping[str, str]] = {}
    """What a reference can name apart from the URL and the address."""
    handle: ClassVar[type[Handle]] = Handle
    defaults: ClassVar[Mapping[str, str]] = {}
    fixed: ClassVar[tuple[str, ...]] = ("port",)
    """The settings with which gong could not reach the server."""

    def __init__(self, *, settings: Mapping[str, object] | None = None) -> None:
        if not isinstance(settings, Mapping | None):
            raise InputError(f"settings is {settings!r}; expected a dictionary")
        self.settings = {str(name): str(value) for name, value in (settings or {}).items()}
        self.adapter({})

    def adapter(self, overrides: Mapping[str, str]) -> System:
        """Return the adapter that runs the server, with further settings. Raises InputError."""
        adapter = self._adapter()
        if names := [name for name in (*self.settings, *overrides) if name in self.fixed]:
            raise InputError(
                f"{type(self).__name__}: leave out the setting {names[0]}, because gong chooses "
                "the server's address and accounts"
            )
        with as_input_error(ValueError, where=type(self).__name__):
            adapter.use_settings({**self.defaults, **self.settings, **overrides})
        return adapter

    def url_with(self, overrides: Mapping[str, str]) -> str:
        """Return `url`, with the credentials that the settings and these further ones require."""
        del overrides
        return self.url

    def fill_caches(self) -> None:  # noqa: B027 - most servers start quickly
        """Do what later runs need not repeat. Raises StartError."""

    @abstractmethod
    def _adapter(self) -> Configurable: ...


def alone(node: Node) -> Node:
    """Return the node as the only one of its cluster, which is how an adapter must see it."""
    single: Node = replace(node, group=lambda: (single,))
    return single


class _PostgresHandle(Handle):
    def query(self, statement: str, *parameters: object) -> list[list[Any]]:
        """Run one SQL statement, whose parameters are `$1`, `$2` and so on. Return its rows."""
        with closing(Session(self.address, _USER)) as session:
            return session.query(statement, *map(str, parameters))


class _PostgresServer(postgres.System):
    def _create_data(self, directory: Path) -> None:
        if not postgres_template.copy_to(directory):
            super()._create_data(directory)

    def command(self, node: Node) -> Sequence[str]:
        # A kill during the start can leave the lock file empty, which an operator would remove.
        lock = node.data / "postgres" / "postmaster.pid"
        if lock.exists() and not lock.stat().st_size:
            lock.unlink()
        return super().command(node)


class Postgres(Dependency):
    """A PostgreSQL server, whose superuser `gong` needs no password."""

    variable, url = "DATABASE_URL", f"postgresql://{_USER}@{{}}/postgres"
    fields: ClassVar[Mapping[str, str]] = {"user": _USER, "database": "postgres"}
    handle: ClassVar[type[Handle]] = _PostgresHandle
    # Otherwise they would be those of the machine at the time when the template was created.
    defaults: ClassVar[Mapping[str, str]] = {"timezone": "UTC", "log_timezone": "UTC"}

    def fill_caches(self) -> None:
        """Create the empty cluster that each run copies."""
        postgres_template.create()

    def _adapter(self) -> Configurable:
        return _PostgresServer()


class _MariaDBHandle(Handle):
    def query(self, statement: str, *parameters: object) -> list[list[Any]]:
        """Run one SQL statement, whose parameters are `%s`, and return its rows."""
        self.note_sent()
        with closing(mariadb.System().connect(self.node)) as connection:
            cursor = connection.cursor()
            cursor.execute(statement, parameters or None)
            return [[*map(as_json_value, row)] for row in cursor.fetchall()]


class MariaDB(Dependency):
    """A MariaDB server, whose user `gong` needs no password and owns the database `gong`."""

    variable, url = "DATABASE_URL", f"mysql://{_USER}@{{}}/gong"
    fields: ClassVar[Mapping[str, str]] = {"user": _USER, "database": "gong"}
    handle: ClassVar[type[Handle]] = _MariaDBHandle
    defaults: ClassVar[Mapping[str, str]] = {
        "innodb_lock_wait_timeout": "50"
    }  # the server's own default

    def _adapter(self) -> Configurable:
        return mariadb.System()


class _RedisHandle(Handle):
    def command(self, *words: object) -> Any:  # noqa: ANN401 - any reply
        """Send one command, such as `"LRANGE", "done", 0, -1`, and return the reply."""
        with closing(Connection(self.address)) as connection:
            if password := urlsplit(self.url).password:
                ask(connection, "AUTH", unquote(password))
            return ask(connection, *map(str, words))


class Redis(Dependency):
    """A Redis or Valkey server that syncs its append-only file before each reply."""

    variable, url = "REDIS_URL", "redis://{}/0"
    handle: ClassVar[type[Handle]] = _RedisHandle
    defaults: ClassVar[Mapping[str, str]] = {"appendfsync": "always"}
    fixed: ClassVar[tuple[str, ...]] = ("port", "aclfile")

    def url_with(self, overrides: Mapping[str, str]) -> str:
        """Add the password of the setting `requirepass`."""
        password = {**self.settings, **overrides}.get("requirepass")
        return f"redis://:{quote(password, safe='')}@{{}}/0" if password else self.url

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

    def _adapter(self) -> Configurable:
        return _NatsServer()


class _EtcdServer(_WithFlags, etcd.System):
    def command(self, node: Node) -> Sequence[str]:
        return [*super().command(node), *self.flags()]


class Etcd(Dependency):
    """An etcd server. Its settings are flags of `etcd`."""

    variable, url = "ETCD_URL", "http://{}"

    def _adapter(self) -> Configurable:
        return _EtcdServer()
