"""Describe a program of the application as one role of a stack."""

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Final

from gong.harness.errors import InputError

_PORT: Final = re.compile(r"\{port\}|\$\{?PORT\b")
COUNT_MAX: Final = 10


@dataclass(frozen=True)
class Service:
    """A program of the application. Raises InputError.

    Args:
        command: a shell command, or a list of arguments, that runs the program in the foreground.
            It may contain `{port}`, `{host}`, `{name}`, `{data}`, and references such as `{db.url}`.
        count: the number of instances.
        env: environment variables, whose values may contain the same placeholders.
        health: a path for which an HTTP GET succeeds when the service is ready.
        port: whether the service listens. By default, it does if it mentions `{port}` or `$PORT`.
        restart: whether gong restarts the service if it exits. Otherwise an exit fails the run.
        directory: the working directory, relative to that of the stack.
    """

    command: str | Sequence[str]
    _: KW_ONLY
    count: int = 1
    env: Mapping[str, object] = field(default_factory=dict)
    health: str | None = None
    port: bool | None = None
    restart: bool = True
    directory: str = "."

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
            raise InputError(
                f"port is {self.port!r}, but gong chooses the ports; write {{port}} in the "
                "command, or pass port=True if the program reads the variable PORT"
            )

    @property
    def script(self) -> str:
        """The command as one string."""
        command = self.command
        return command if isinstance(command, str) else shlex.join(map(str, command))

    @property
    def listens(self) -> bool:
        """Whether the service has a port."""
        if self.port is not None:
            return self.port
        texts = (self.script, *map(str, self.env.values()))
        return self.health is not None or any(map(_PORT.search, texts))


def require_variables(env: object) -> None:
    """Raise InputError unless `env` maps names of environment variables to values."""
    if not isinstance(env, Mapping) or not all(
        isinstance(name, str) and name and "=" not in name for name in env
    ):
        raise InputError(f"env is {env!r}; expected a dictionary of environment variables")
