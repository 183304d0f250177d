"""RabbitMQ as a dependency. It reads none of the machine's configuration."""

import socket
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Final
from urllib.parse import quote

from gong.harness.adapters import Node
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.settings import Configurable
from gong.harness.applications.stack.dependency import Dependency, OnlyServer, credentials

_UNWRAPPED: Final = Path("/usr/lib/rabbitmq/bin/rabbitmq-server")
"""The program on Debian's PATH is a wrapper that changes the user and the directory."""
_IDLE_QUIETLY: Final = "+S 1:1 +SDcpu 1:1 +SDio 2 +sbwt none +sbwtdcpu none +sbwtdio none"


def _program() -> str | None:
    return str(_UNWRAPPED) if _UNWRAPPED.exists() else find_program("rabbitmq-server")


class _Broker(OnlyServer):
    def set_up(self, node: Node) -> None:
        settings = {"listeners.tcp.1": node.address(), **(self.settings or {})}
        lines = (f"{name} = {value}\n" for name, value in settings.items())
        (node.data / "rabbitmq.conf").write_text("".join(lines))
        (node.data / "plugins").write_text("[].\n")

    def command(self, node: Node) -> Sequence[str]:
        # The broker insists on a port mapper. This one is its own, and is killed with it.
        script = '"$0" & exec "$1"'
        return ["sh", "-c", script, find_program("epmd") or "epmd", _program() or "rabbitmq-server"]

    def environment(self, node: Node) -> Mapping[str, str]:
        files = {
            "CONFIG_FILE": "rabbitmq.conf",
            "CONFIG_FILES": "conf.d",
            "ADVANCED_CONFIG_FILE": "advanced.config",
            "CONF_ENV_FILE": "rabbitmq-env.conf",
            "ENABLED_PLUGINS_FILE": "plugins",
            "MNESIA_BASE": "mnesia",
            "LOG_BASE": "log",
        }
        loopback = "-kernel inet_dist_use_interface {127,0,0,1}"
        return {
            **{f"RABBITMQ_{name}": str(node.data / file) for name, file in files.items()},
            "HOME": str(node.data),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(node.port("epmd")),
            "RABBITMQ_DIST_PORT": str(node.port("erlang")),
            "RABBITMQ_NODENAME": "rabbit@localhost",
            "RABBITMQ_LOGS": "-",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": f"{_IDLE_QUIETLY} {loopback}",
        }

    def is_healthy(self, node: Node) -> bool:
        with socket.create_connection((node.host, node.port()), 2) as connection:
            connection.sendall(b"AMQP\0\0\x09\x01")
            return connection.recv(1) == b"\1"

    def missing(self) -> str:
        return "" if _program() else "RabbitMQ is missing: apt install rabbitmq-server"


class RabbitMQ(Dependency):
    """A RabbitMQ broker without plugins. Its settings are those of `rabbitmq.conf`."""

    variable = "AMQP_URL"
    usual_ports: ClassVar[tuple[int, ...]] = (5672,)
    fixed: ClassVar[tuple[str, ...]] = ("listeners.tcp.1", "listeners.tcp.default")

    def __init__(
        self,
        *,
        user: str = "guest",
        password: str = "guest",  # noqa: S107 - the broker's own default
        vhost: str = "/",
        **options: Any,  # noqa: ANN401 - as for every dependency
    ) -> None:
        self.url = f"amqp://{credentials(user, password)}{{}}/{quote(str(vhost), safe='')}"
        self.fields = {"user": user, "password": password}
        account = {"default_user": user, "default_pass": password, "default_vhost": vhost}
        self.defaults = {**account, "loopback_users": "none", "log.console.use_colors": "off"}
        super().__init__(**options)

    def version(self) -> str:
        """Return the version from the name of the broker's library, because Erlang starts slowly."""
        libraries = Path(_program() or "-").resolve().parents[1].glob("plugins/rabbit-*")
        return " ".join(["RabbitMQ", *(each.name.partition("-")[2] for each in libraries)])

    def _adapter(self) -> Configurable:
        return _Broker()
