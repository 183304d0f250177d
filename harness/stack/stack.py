"""`gong.Stack`: the services of an application and their dependencies, as one system."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from functools import partial
from math import inf
from os import PathLike, pathsep
from pathlib import Path
from typing import Any, ClassVar, Final, Self

from gong.harness.adapters import Node, StartError, System, search_path
from gong.harness.adapters.settings import Configurable
from gong.harness.cluster import keeper
from gong.harness.cluster.async_library import library_of
from gong.harness.cluster.interface import listens
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.network.interception import interception_prefix
from gong.harness.cluster.roles import WithRoles
from gong.harness.cluster.servers import inherited_environment
from gong.harness.errors import InputError, as_input_error
from gong.harness.stack.client import StackClient
from gong.harness.stack.dependencies import Dependency, alone
from gong.harness.stack.handles import Handle, HttpHandle, OperationState
from gong.harness.stack.procfile import read_env_file, read_procfile
from gong.harness.stack.references import ValueOf, filled
from gong.harness.stack.service import Service, require_variables
from gong.harness.stack.wiring import MIGRATE, Part, wire

_HTTP: Final = "http://{}"
_HEALTH_TIMEOUT_S: Final = 2.0


class Stack(WithRoles, Configurable):
    """An application whose roles are the keyword arguments. Raises InputError.

    Args:
        client: a subclass of `gong.StackClient` with one method for each operation.
        env: environment variables for all services, which may contain references such as `{db.url}`.
        env_file: a `.env` file with further variables.
        migrate: shell commands that run once, after the dependencies and before the services start.
        directory: the working directory. By default, it is that of the file that creates the stack.
        settle_s: the longest time for which the application may leave work untouched, for example
            until a lease or a visibility timeout has expired.
        drain_limit_s: the time after healing within which the application must finish its backlog.
        start_timeout_s: the time limit for starting a node, and for the migrations.
        operation_timeout_s: the time after which the outcome of a client's method is unknown.
        log_patterns: regular expressions for log lines that fail the run.
        allow_outside: the servers outside the test that services may reach in real time, each as
            `HOST:PORT`, `*:PORT` or the path of a Unix socket. `*` allows all.
        roles: each a `gong.Service`, or a dependency such as `gong.Postgres()`.
    """

    runs_remotely = False
    recommended: ClassVar[Mapping[str, object]] = {
        "nemesis": ("all",),
        "clients": 6,
        "rate": 5.0,  # workers usually take much longer for a job than an API takes to accept it
        "time_limit_s": 60.0,
    }
    settings: Mapping[str, str] | None = {}
    """`NAME` sets an environment variable of all services, and `ROLE.NAME` concerns one role."""

    def __init__(
        self,
        *,
        client: type[StackClient] = StackClient,
        env: Mapping[str, object] | None = None,
        env_file: str | PathLike[str] | None = None,
        migrate: str | Sequence[str] | None = None,
        directory: str | PathLike[str] | None = None,
        settle_s: float | None = None,
        drain_limit_s: float | None = None,
        start_timeout_s: float = 60.0,
        operation_timeout_s: float = 15.0,
        log_patterns: Sequence[str] = (),
        allow_outside: Sequence[str] = (),
        **roles: Part,
    ) -> None:
        self._parts, self._client = roles, client
        self._directory = _callers_directory() / (directory or "")
        self._migrations = [migrate] if isinstance(migrate, str) else [*map(str, migrate or ())]
        self.allow_outside = _addresses(allow_outside)
        require_variables(env or {})
        wiring = wire(
            roles,
            env={name: str(value) for name, value in (env or {}).items()},
            from_file=read_env_file(self._directory / env_file) if env_file else {},
            migrations=self._migrations,
        )
        self.layout, self._shared = wiring.layout, wiring.shared
        self._validate()
        durations = {
            "settle_s": settle_s,
            "drain_limit_s": drain_limit_s,
            "start_timeout_s": start_timeout_s,
            "operation_timeout_s": operation_timeout_s,
        }
        for name, seconds in durations.items():
            if seconds is not None and not (type(seconds) in {int, float} and 0 < seconds < inf):
                raise InputError(f"{name} is {seconds!r}; expected a positive number of seconds")
        # Other adapters declare these in their classes.
        vars(self).update({name: each for name, each in durations.items() if each is not None})
        vars(self).update(
            nodes=len(self.layout.names),
            async_library=client.async_library or library_of(client),
            log_patterns=_patterns(log_patterns),
        )

    @classmethod
    def from_procfile(
        cls,
        path: str | PathLike[str] = "Procfile",
        *,
        counts: Mapping[str, int] | None = None,
        **options: Any,  # noqa: ANN401 - as for the constructor
    ) -> Self:
        """Return the stack of a Procfile and of the `.env` file next to it. Raises InputError.

        `release` is the migration, and `web` has a port. `counts` has the number of instances of
        each role, which may be 0. The other arguments are those of the constructor, and a role
        among them replaces that of the file.
        """
        file = _callers_directory() / path
        commands, counts = read_procfile(file), counts or {}
        defaults: dict[str, Any] = {"directory": file.parent, MIGRATE: commands.pop("release", ())}
        if (file.parent / ".env").exists():
            defaults["env_file"] = file.parent / ".env"
        if unknown := [role for role in counts if role not in commands]:
            raise InputError(f"counts: {file} has no {unknown[0]}; it has {', '.join(commands)}")
        for role, command in commands.items():
            if role in ("client", "env", "env_file", "directory", MIGRATE) and counts.get(role, 1):
                raise InputError(f"{file}: {role} cannot be the name of a role; rename it")
            if count := counts.get(role, 1):
                defaults[role] = Service(command, count=count, port=role == "web" or None)
        return cls(**(defaults | options))

    def _validate(self) -> None:
        client: object = self._client
        if not (isinstance(client, type) and issubclass(client, StackClient)):
            raise InputError(f"client is {self._client!r}; expected a subclass of gong.StackClient")
        library: object = client.async_library
        if library not in ("asyncio", "trio", None):
            raise InputError(f'async_library is {library!r}; expected "asyncio" or "trio"')
        for role, part in self._parts.items():
            if role in self.layout.listening and hasattr(self._client, role):
                raise InputError(f"{role} is both a role and a member of {self._client.__name__}")
            if isinstance(part, Service) and not (self._directory / part.directory).is_dir():
                raise InputError(
                    f"{role}: there is no directory {self._directory / part.directory}"
                )

    def use_settings(self, settings: Mapping[str, str]) -> None:
        """Add settings, or raise ValueError if one names a role that does not exist."""
        for name in settings:
            if "." in name and name.partition(".")[0] not in self._parts:
                raise ValueError(f"{name} names no role; the roles are {', '.join(self._parts)}")
        super().use_settings(settings)
        for role, part in self._parts.items():
            if isinstance(part, Dependency):
                part.adapter(self._settings_of(role))  # this refuses invalid ones

    def _settings_of(self, role: str) -> dict[str, str]:
        """Return the settings that name the role. Those of the role "" name none."""
        parts = ((name.partition("."), value) for name, value in (self.settings or {}).items())
        if not role:
            return {name: value for (name, dot, _), value in parts if not dot}
        return {name: value for (owner, dot, name), value in parts if dot and owner == role}

    def _part(self, node: Node) -> Service | System:
        """Return the node's service, or the adapter of its dependency."""
        part = self._parts[role := self.layout.role_of(node.number)]
        return part if isinstance(part, Service) else part.adapter(self._settings_of(role))

    def missing(self) -> str:
        """Say how to install the dependencies that are missing."""
        parts = [part for part in self._parts.values() if isinstance(part, Dependency)]
        return "; ".join(dict.fromkeys(filter(None, (p.adapter({}).missing() for p in parts))))

    def fill_caches(self) -> None:
        """Do what later runs need not repeat, outside virtual time. Raises StartError."""
        for part in self._parts.values():
            if isinstance(part, Dependency):
                part.fill_caches()

    def set_up(self, node: Node) -> None:
        """Install a dependency's data, or run the migrations before the first service starts."""
        layout, part = self.layout, self._part(node)
        if isinstance(part, System):
            part.set_up(alone(node))
        elif node.number == layout.roles[layout.stages[bool(layout.dependencies)][0]][0]:
            # The limit comes just before that of the caller, which knows nothing of migrations.
            deadline = time.monotonic() + max(self.start_timeout_s - 1, 0.8 * self.start_timeout_s)
            for command in self._migrations:
                self._migrate(command, node, deadline)

    def _migrate(self, command: str, node: Node, deadline: float) -> None:
        """Run a migration under a keeper, which ends it if gong exits. It bypasses the proxies."""
        value_of = partial(self._value_of, node, is_direct=True)
        log = node.data.parents[1] / "logs" / f"{MIGRATE}.log"
        logged = log.stat().st_size if log.exists() else 0
        variables = {**self._shared, **self._settings_of("")}
        words = _in_shell(command, self._directory, value_of)
        process = subprocess.Popen(  # noqa: S603 - the user's own command
            [*interception_prefix(log), *keeper.command_for(str(log), (), *words)],
            stdin=subprocess.PIPE,
            env=inherited_environment() | _environment(variables, value_of),
            start_new_session=True,
        )
        with process:
            try:
                process.wait(deadline - time.monotonic())
            except subprocess.TimeoutExpired:
                raise StartError(
                    f"the migration `{command}` did not finish in time; raise the stack's "
                    f"`start_timeout_s`, which is {self.start_timeout_s:g}: {excerpt(log, logged)}"
                ) from None
        if process.returncode:
            raise StartError(
                f"the migration `{command}` exited with status {process.returncode}: "
                f"{excerpt(log, logged)}"
            )

    def command(self, node: Node) -> Sequence[str]:
        """Return the command of the node's role, with its placeholders filled in."""
        if isinstance(part := self._part(node), System):
            return part.command(alone(node))
        directory = self._directory / part.directory
        return _in_shell(part.command, directory, partial(self._value_of, node))

    def environment(self, node: Node) -> Mapping[str, str]:
        """Return the variables of a service, with their placeholders filled in."""
        if isinstance(part := self._part(node), System):
            return part.environment(alone(node))
        variables = {
            **self._shared,
            **({"PORT": "{port}"} if part.listens else {}),
            **part.env,
            **self._settings_of(""),
            **self._settings_of(self.layout.role_of(node.number)),
        }
        return _environment(variables, partial(self._value_of, node))

    def _value_of(
        self, node: Node, name: str, field: str | None, *, is_direct: bool = False
    ) -> str | None:
        """Return what a placeholder stands for on this node, or None if it is not gong's."""
        if field is None:
            if name == "port":
                return str(node.port())
            return {"host": node.host, "name": node.name, "data": str(node.data)}.get(name)
        if (part := self._parts.get(name)) is None or name not in self.layout.listening:
            return None
        other = node.all[self.layout.partner(node.number, name) - 1]
        address = other.address() if is_direct else node.way_to(other)
        host, _, port = address.rpartition(":")
        url, fields = self._url_of(name), {} if isinstance(part, Service) else part.fields
        values = {"url": url.format(address), "address": address, "host": host, "port": port}
        return {**values, **fields}.get(field)

    def _url_of(self, role: str) -> str:
        part = self._parts[role]
        return _HTTP if isinstance(part, Service) else part.url_with(self._settings_of(role))

    def is_healthy(self, node: Node) -> bool:
        """Return whether the node serves. A service without a port only has to run."""
        if isinstance(part := self._part(node), System):
            return bool(part.is_healthy(alone(node)))
        if part.health is not None:
            handle = HttpHandle(node, _HTTP, OperationState())
            return bool(handle.get(part.health, timeout_s=_HEALTH_TIMEOUT_S))
        return not part.listens or listens(node.host, node.port())

    def client(self, node: Node) -> StackClient:
        """Return a client that calls one node of each role, and this node for its own role."""
        state, handles = OperationState(), dict[str, Handle]()
        for role, part in self._parts.items():
            if role in self.layout.listening:
                kind = HttpHandle if isinstance(part, Service) else part.handle
                partner = node.all[self.layout.partner(node.number, role) - 1]
                handles[role] = kind(partner, self._url_of(role), state)
        return self._client._create(handles, state)  # noqa: SLF001 - hidden from workloads

    @property
    def definite(self) -> tuple[type[BaseException], ...]:
        """The exceptions that the client declares as definite."""
        return self._client.definite


def _patterns(given: str | Sequence[str]) -> tuple[str, ...]:
    patterns = (given,) if isinstance(given, str) else tuple(given)
    for pattern in patterns:
        with as_input_error(re.error, TypeError, where=f"log_patterns: {pattern!r}"):
            re.compile(pattern)
    return patterns


def _addresses(given: object) -> tuple[str, ...]:
    addresses = tuple(map(str, given if isinstance(given, list | tuple | set) else [given]))
    for address in addresses:
        if not re.fullmatch(r"\*|[/@].+|[^/\s]+:\d{1,5}", address):
            raise InputError(
                f"allow_outside has {address!r}; expected HOST:PORT, *:PORT, the absolute path of "
                "a Unix socket, or *"
            )
    return addresses


def _callers_directory() -> Path:
    """Return the directory of the file that has called this module."""
    frame = sys._getframe(1)  # noqa: SLF001 - there is no public way that is as cheap
    while frame.f_globals is globals() and frame.f_back is not None:
        frame = frame.f_back
    return Path(frame.f_globals.get("__file__") or "./-").absolute().parent


def _in_shell(command: str | Sequence[str], directory: Path, value_of: ValueOf) -> list[str]:
    """Return the arguments that run a command in a directory, with its placeholders filled in."""
    if isinstance(command, str):

        def quoted(name: str, field: str | None) -> str | None:
            value = value_of(name, field)
            return value and shlex.quote(value)

        script = filled(command, quoted)
    else:
        script = "exec " + shlex.join(filled(str(word), value_of) for word in command)
    return ["sh", "-c", f"cd {shlex.quote(str(directory))} || exit; {script}"]


def _path_of_services() -> str:
    """Return PATH with the directory of gong's Python.

    A user who calls `.venv/bin/gong` means that environment, so it comes first, as if it had been
    activated. It comes last if PATH has an environment already, or leads to gong, as with pipx.
    """
    own, entries = Path(sys.executable).parent, search_path().split(pathsep)
    gong = shutil.which("gong")
    is_linked = gong is not None and Path(gong).resolve().parent == own.resolve()
    is_first = _is_venv(own) and not is_linked and not any(map(_is_venv, map(Path, entries)))
    return pathsep.join([str(own), *entries] if is_first else [*entries, str(own)])


def _is_venv(programs: Path) -> bool:
    return os.access(programs.parent / "pyvenv.cfg", os.F_OK)


def _environment(variables: Mapping[str, object], value_of: ValueOf) -> dict[str, str]:
    defaults = {
        "PATH": _path_of_services(),
        "PYTHONUNBUFFERED": "1",  # a kill would lose the last lines of the log
    }
    texts = {name: v if isinstance(v, str) else str(v) for name, v in variables.items()}
    return defaults | {name: filled(text, value_of) for name, text in texts.items()}
