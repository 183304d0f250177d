"""Describe a program of the application as one role of a stack."""

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from math import inf
from signal import Signals
from typing import Final

from gong.harness.applications.stack.references import Verbatim, as_text
from gong.harness.cluster.interface import MAIN
from gong.harness.cluster.shutdown import Shutdown
from gong.harness.containers.images.configuration import signal_number
from gong.harness.errors import InputError

_PORT: Final = re.compile(r"\{port\}|\$\{?PORT\b")
COUNT_MAX: Final = 10


@dataclass(frozen=True)
class Service:
    """A program of the application.

    Args:
        command: a shell command, or a list of arguments, that runs the program in the foreground.
            It may contain `{port}`, `{host}`, `{name}`, `{data}`, and references such as `{db.url}`.
        count: the number of instances.
        env: environment variables, whose values may contain the same placeholders.
        health: a path for which an HTTP GET succeeds when the service is ready.
        port: whether the service listens. By default, it does if it mentions `{port}` or `$PORT`.
            A number is the fixed port on which the program listens, and needs virtual time.
        ports: the names of further ports, for `{port.NAME}`, or a fixed port for each name.
        hosts: its host names, apart from the name of its role. They need virtual time.
        restart: whether gong restarts the service if it exits. Otherwise an exit fails the run.
        directory: the working directory, relative to that of the stack.
        stop_signal: the signal with which `terminate` asks the service to shut down.
        stop_grace_s: the time that it then gets before it is killed. The default is Docker's.

    Raises:
        InputError: if an argument is invalid.
    """

    command: str | Sequence[str]
    _: KW_ONLY
    count: int = 1
    env: Mapping[str, object] = field(default_factory=dict)
    health: str | None = None
    port: bool | int | None = None
    ports: Sequence[str] | Mapping[str, int] = ()
    hosts: Sequence[str] = ()
    restart: bool = True
    directory: str = "."
    stop_signal: str | int = "SIGTERM"
    stop_grace_s: float = 10.0

    def __post_init__(self) -> None:
        command: object = self.command
        if not isinstance(command, Sequence) or not self.script.strip():
            raise InputError(f"a service needs a command, but got {self.command!r}")
        if type(self.count) is not int or not 1 <= self.count <= COUNT_MAX:
            raise InputError(f"count is {self.count!r}; expected an integer from 1 to {COUNT_MAX}")
        require_variables(self.env)
        if self.health is not None and not str(self.health).startswith("/"):
            raise InputError(f'health is {self.health!r}; expected a path such as "/health"')
        if not isinstance(self.port, bool | None):
            require_port(self.port)
        for port in self.ports.values() if isinstance(self.ports, Mapping) else ():
            require_port(port)
        signal_named(self.stop_signal)
        if type(self.stop_grace_s) not in {int, float} or not 0 <= self.stop_grace_s < inf:
            raise InputError(f"stop_grace_s is {self.stop_grace_s!r}; expected a number of seconds")
        names_in(self.hosts, "hosts")
        names = names_in([*self.ports] if isinstance(self.ports, Mapping) else self.ports, "ports")
        own = (text for text, _ in self.texts if not isinstance(text, Verbatim))
        for name in re.findall(r"\{port\.(\w+)\}", " ".join(own)):
            if name not in names:
                raise InputError(f'{{port.{name}}} names no port; pass ports=["{name}"]')

    @property
    def texts(self) -> list[tuple[str, str]]:
        """The parts of the command and the values of `env`, each with its variable or ""."""
        words = [self.command] if isinstance(self.command, str) else self.command
        values = ((as_text(value), name) for name, value in self.env.items())
        return [*((as_text(word), "") for word in words), *values]

    @property
    def shutdown(self) -> Shutdown:
        """How `terminate` stops the service."""
        signal = signal_named(self.stop_signal)
        return Shutdown(
            grace_s=self.stop_grace_s,
            signal=signal,
            signals_all=signal == Signals.SIGKILL,
            setting="the service's `stop_grace_s`, or `stop_grace_period` in a Compose file",
        )

    @property
    def fixed_ports(self) -> dict[int, str]:
        """The name of the port that each fixed number stands for."""
        named = {MAIN: self.port, **(self.ports if isinstance(self.ports, Mapping) else {})}
        return {port: name for name, port in named.items() if type(port) is int}

    @property
    def needs_own_network(self) -> bool:
        """Whether it has addresses that only virtual time can provide."""
        return bool(self.fixed_ports or self.hosts)

    @property
    def takes_port(self) -> bool:
        """Whether it mentions the port that gong chooses."""
        return any(_PORT.search(text) for text, _ in self.texts)

    @property
    def script(self) -> str:
        """The command as one string."""
        command = self.command
        return command if isinstance(command, str) else shlex.join(map(str, command))

    @property
    def listens(self) -> bool:
        """Whether the service has a port."""
        if self.port is not None:
            return bool(self.port)
        return self.health is not None or self.takes_port


@dataclass(frozen=True)
class Server(Service):
    """Any command as a dependency: it starts before the migrations, and is trusted.

    It has the arguments of `Service`, must listen, and should keep its files in `{data}`.

    Args:
        url: the value of `{ROLE.url}`, with `{}` for the address.
    """

    _: KW_ONLY
    url: str = "http://{}"

    def __post_init__(self) -> None:
        super().__post_init__()
        if not re.fullmatch(r"[^{}]*\{\}[^{}]*", str(self.url)):
            raise InputError(f'url is {self.url!r}; expected one such as "mongodb://{{}}/shop"')


def require_port(port: object) -> int:
    """Return a fixed port. Raises InputError."""
    if type(port) is not int or not 0 < port < 65536:
        raise InputError(f"port is {port!r}; expected a number from 1 to 65535")
    return port


def signal_named(name: object) -> int:
    """Return a stop signal that is written as in Docker: `SIGINT`, `INT` or 2. Raises InputError."""
    try:
        return signal_number(str(int(name) if isinstance(name, Signals) else name))
    except InputError:
        raise InputError(f'stop_signal is {name!r}; expected a signal such as "SIGINT"') from None


def names_in(names: object, argument: str) -> list[str]:
    """Return an argument that must be a list of names. Raises InputError."""
    if not isinstance(names, list | tuple) or not all(
        isinstance(name, str) and re.fullmatch(r"[\w.-]+", name, re.ASCII) for name in names
    ):
        raise InputError(f"{argument} is {names!r}; expected a list of names")
    return [*names]


def require_variables(env: object) -> None:
    """Raise InputError unless `env` maps names of environment variables to values."""
    if not isinstance(env, Mapping) or not all(
        isinstance(name, str) and name and "=" not in name for name in env
    ):
        raise InputError(f"env is {env!r}; expected a dictionary of environment variables")
