"""The options with which `gong kv` and `gong admin` name a cluster."""

import os
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import click

lazy from gong.clients.admin.discovery import ANSWER_TIMEOUT_S, Contact
lazy from gong.clients.trust import speaking_tls
lazy from gong.command_line import SECONDS
lazy from gong.input_errors import InputError, as_input_error
lazy from gong.node import local_cluster
lazy from gong.node.config import load_config
lazy from gong.node.errors import ConfigError
lazy from gong.node.types import Address

ENDPOINTS_VARIABLE: Final = "GONG_ENDPOINTS"
TLS_VARIABLE: Final = "GONG_TLS"

_LAUNCH_TIMEOUT_S: Final = 3.0
"""A `gong node` that was launched just before this command has not written its file yet."""

_START_TIMEOUT_S: Final = 5.0
"""`gong node` prints its addresses about a second before its replicas serve them."""

_LOOK_AGAIN_S: Final = 0.05


def address_of(where: str, text: str) -> Address:
    """Parse an address that the user gave in `where`; raises InputError."""
    try:
        return Address.parse(text)
    except ValueError as error:
        hint = "; leave out the URL scheme" if "://" in text else ""
        raise InputError(f"{where}: {error}{hint}") from error


@dataclass(slots=True)
class Options:
    """The options that may come before or after the name of a subcommand.

    They are only recorded while the command line is parsed, so that `--help` needs no cluster and
    no certificate.
    """

    timeout_s: float
    config: Path | None = None
    master: str | None = None
    replica: tuple[str, ...] = ()
    endpoints: tuple[str, ...] = ()
    tls: Path | None = None
    shard: int = 0
    as_json: bool = False

    @property
    def given(self) -> list[str]:
        """The options on the command line that name a cluster."""
        values = {
            "--config": self.config,
            "--endpoints": self.endpoints or None,
            "--master": self.master,
            "--replica": self.replica or None,
        }
        return [name for name, value in values.items() if value is not None]

    def contact(self) -> Contact:
        """Return the addresses to use. An option overrides the environment. Raises InputError."""
        if len(self.given) > 1:
            raise InputError(f"{' and '.join(self.given)} cannot be combined; pass one of them")
        if self.config is not None:
            return _contact_in(self.config)
        if self.master is not None:
            return Contact(address_of("--master", self.master))
        if self.replica:
            return _parse_endpoints("--replica", ",".join(self.replica))
        if self.endpoints:
            return _parse_endpoints("--endpoints", ",".join(self.endpoints))
        if text := os.environ.get(ENDPOINTS_VARIABLE):
            return _parse_endpoints(ENDPOINTS_VARIABLE, text)
        contact = _wait_for_local_contact(min(self.timeout_s, _LAUNCH_TIMEOUT_S))
        return replace(contact, start_timeout_s=min(self.timeout_s, _START_TIMEOUT_S))


def _wait_for_local_contact(timeout_s: float) -> Contact:
    """Wait for the first sign of a local cluster. Raises InputError."""
    deadline = time.monotonic() + timeout_s
    while (contact := _local_contact()) is None:
        if time.monotonic() >= deadline:
            raise InputError(
                "no cluster was specified; pass --endpoints HOST:PORT[,HOST:PORT...], "
                f"--config FILE or --master HOST:PORT, set {ENDPOINTS_VARIABLE}, "
                "or start a local cluster with `gong node`"
            )
        time.sleep(_LOOK_AGAIN_S)
    return contact


def _local_contact() -> Contact | None:
    """Find the cluster that `gong node` runs without a configuration file. Raises InputError."""
    # Unlike `Path.exists`, this does not raise if the directory belongs to another user.
    if os.access(local_cluster.CONFIG, os.R_OK):
        return _contact_in(local_cluster.CONFIG)
    replicas = range(1, local_cluster.REPLICAS_MAX + 1)
    addresses = [local_cluster.client_address(replica) for replica in replicas]
    listening = [address for address in addresses if _is_listening(address)]
    if not listening:
        return None
    contact = Contact.of_replicas(listening, "the default endpoints")
    return replace(contact, cluster=local_cluster.NAME)


def _is_listening(address: Address) -> bool:
    with socket.socket() as probe:
        probe.settimeout(ANSWER_TIMEOUT_S)
        return probe.connect_ex(address) == 0


def _contact_in(path: Path) -> Contact:
    with as_input_error(ConfigError):
        config = load_config(path)
    contact = Contact.of_replicas((each.client_address for each in config.replicas), str(path))
    return replace(contact, cluster=config.cluster)


def _parse_endpoints(source: str, text: str) -> Contact:
    return Contact.of_replicas((address_of(source, a.strip()) for a in text.split(",")), source)


def options_of(context: click.Context) -> Options:
    """Return the options, and enable TLS for this command if they ask for it. Raises InputError."""
    options: Options = context.obj
    if file := options.tls or os.environ.get(TLS_VARIABLE):
        with as_input_error(ConfigError, where="--tls" if options.tls else TLS_VARIABLE):
            context.with_resource(speaking_tls(Path(file)))
    return options


def shared_option[CommandT: Callable[..., Any]](
    *names: str,
    **settings: Any,  # noqa: ANN401 - click's
) -> Callable[[CommandT], CommandT]:
    """Declare an option that is recorded in `Options`, for a group or its subcommands."""

    def record(context: click.Context, parameter: click.Parameter, value: object) -> None:
        assert parameter.name is not None
        if value is not None and value is not False and value != ():
            setattr(context.obj, parameter.name, value)

    return click.option(*names, expose_value=False, callback=record, **settings)


def cluster_options[CommandT: Callable[..., Any]](
    *, timeout_s: float
) -> Callable[[CommandT], CommandT]:
    """Declare the options for reaching a cluster. `timeout_s` is the default of `--timeout`."""

    def begin(context: click.Context, _: click.Parameter, value: float | None) -> None:
        context.obj = context.obj or Options(timeout_s)
        if value is not None:
            context.obj.timeout_s = value

    options: list[Callable[[CommandT], CommandT]] = [
        shared_option(
            "--endpoints",
            metavar="HOST:PORT,...",
            multiple=True,
            help="The client addresses of one or more replicas, separated by commas. One of them "
            f"must be reachable.  [default: ${ENDPOINTS_VARIABLE}, or the local `gong node`]",
        ),
        shared_option(
            "--config",
            type=click.Path(path_type=Path),
            metavar="FILE",
            help="Find the replicas in the configuration file of `gong node`.",
        ),
        shared_option("--master", metavar="HOST:PORT", help="Find the replicas through a master."),
        shared_option(
            "--replica",
            metavar="HOST:PORT,...",
            multiple=True,
            help="Another name for --endpoints.",
        ),
        shared_option(
            "--tls",
            type=click.Path(path_type=Path),
            metavar="FILE",
            help="A PEM file with the certificates for a cluster that uses TLS; "
            "see docs/store/tls.md.  "
            f"[default: ${TLS_VARIABLE}]",
        ),
        click.option(
            "--timeout",
            type=SECONDS,
            metavar="SECONDS",
            is_eager=True,  # It creates the `Options` that the other callbacks fill.
            expose_value=False,
            callback=begin,
            help=f"How long to keep retrying.  [default: {timeout_s:g}]",
        ),
    ]

    def decorate(command: CommandT) -> CommandT:
        for option in reversed(options):
            command = option(command)
        return command

    return decorate


admin_options: Final = cluster_options(timeout_s=30)
