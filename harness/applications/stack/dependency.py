"""The base class of the ready-made servers on which an application depends."""

import re
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, NoReturn
from urllib.parse import quote

from gong.harness.adapters import Node, System
from gong.harness.adapters.settings import Configurable
from gong.harness.applications.stack.handles import Handle, OperationState
from gong.harness.applications.stack.service import Service, names_in, require_port
from gong.harness.cluster.interface import MAIN
from gong.harness.concurrency.shared_cache import shared
from gong.harness.errors import InputError, as_input_error
from gong.harness.formatting.secret_values import Variable


class Dependency(ABC):
    """The base class of ready-made servers. Raises InputError.

    Args:
        settings: settings for the server, in its own spelling.
        port: the port at which the application expects it, if that is not the usual one.
        hosts: its host names, apart from the name of its role.
    """

    count: ClassVar[int] = 1
    variable: ClassVar[str]
    """The environment variable in which applications usually expect the URL, if any."""
    url: str
    """The URL, with `{}` for the address."""
    fields: Mapping[str, str] = {}
    """What a reference can name apart from the URL and the address."""
    handle: ClassVar[type[Handle]] = Handle
    defaults: Mapping[str, str] = {}
    fixed: ClassVar[tuple[str, ...]] = ("port",)
    """The settings with which gong could not reach the server."""
    usual_ports: ClassVar[tuple[int, ...]] = ()
    keeps_data: bool = False
    """Whether all of its state is in its directory after it has stopped."""
    init: Sequence[str] = ()
    """The files that it executes before the migrations."""
    has_certificate = False
    bundles: Sequence[str] = ()
    """The files of trusted certificates in which the application must find that certificate."""

    def __init__(
        self,
        *,
        settings: Mapping[str, object] | None = None,
        port: int | None = None,
        hosts: Sequence[str] = (),
    ) -> None:
        if not isinstance(settings, Mapping | None):
            raise InputError(f"settings is {settings!r}; expected a dictionary")
        self.settings = {str(name): str(value) for name, value in (settings or {}).items()}
        self.hosts = names_in(hosts, "hosts")
        ports = self.usual_ports if port is None else [require_port(port)]
        self.fixed_ports = dict.fromkeys(ports, MAIN)
        self.needs_own_network = bool(port or hosts or self.has_certificate)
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
        return self.url

    def variables(self) -> list[Variable]:
        """Return the values that it was given, some of which may be secret."""
        return [
            (name, str(value)) for name, value in (*self.fields.items(), *self.settings.items())
        ]

    def missing_for_queries(self) -> str:
        """Say how to install what the handle's `query` needs, or return ""."""
        return ""

    def fill_caches(self) -> None:  # noqa: B027 - most servers start quickly
        """Do what later runs need not repeat. Raises StartError."""

    def provision(self, node: Node) -> Sequence[Service]:
        """Prepare the server after its first start, and return the commands that must follow."""
        return ()

    def handle_for(self, node: Node, url: str, state: OperationState) -> Handle:
        """Return the attribute that a client has for this role."""
        return self.handle(node, url, state)

    def lost_in_restart(self, handle: Any) -> Sequence[str]:  # noqa: ANN401 - that of `handle_for`
        """Ask the running server for what it has only in memory, although it `keeps_data`."""
        return ()

    def version(self) -> str:
        """Return the name of the server, with its version if that is known."""
        return type(self).__name__

    @abstractmethod
    def _adapter(self) -> Configurable: ...


def alone(node: Node) -> Node:
    """Return the node as the only one of its cluster, which is how an adapter must see it."""
    single: Node = replace(node, group=lambda: (single,))
    return single


class OnlyServer(Configurable):
    """An adapter that only runs a server."""

    settings: Mapping[str, str] | None = {}

    def client(self, node: Node) -> NoReturn:
        """Raise NotImplementedError, because a stack has clients of its own."""
        raise NotImplementedError


def credentials(user: object, password: object) -> str:
    """Return the part of a URL before the host."""
    secret = f":{quote(str(password), safe='')}" if password else ""
    return f"{quote(str(user), safe='')}{secret}@"


@shared
def version_of(name: str, program: str | None, flag: str = "--version") -> str:
    """Return the name of a server, with the version that its program prints."""
    done = program and subprocess.run([program, flag], capture_output=True, check=False)  # noqa: S603
    found = done and re.search(rb"[ =v](\d+\.[\d.]*\d)", done.stdout)
    return f"{name} {found[1].decode()}" if found else name
