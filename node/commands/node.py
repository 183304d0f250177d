"""`gong node`: run one server process, or a whole local cluster, in the foreground."""

import os
from pathlib import Path
from typing import Any

import click

from gong.command_line import ExitCode
from gong.input_errors import InputError
from gong.node.cli import run_process
from gong.node.commands import local
from gong.node.commands.options import (
    log_format_option,
    trusted_network_option,
    until_stdin_closes_option,
)
from gong.node.errors import ConfigError, NodeError, Removed
from gong.node.local_cluster import CONFIG, REPLICAS_MAX
from gong.node.protocols import PROTOCOLS


@click.command(
    "node",
    epilog="Example: gong node --local 3",
)
@click.option(
    "--local",
    "size",
    type=click.IntRange(1, REPLICAS_MAX),
    metavar="N",
    help="Run a cluster of N processes on this machine, without a configuration file.",
)
@click.option(
    "--protocol",
    type=click.Choice(list(PROTOCOLS)),
    help="The protocol of a new local cluster, which keeps it after a restart.  "
    "[default: multipaxos]",
)
@click.option(
    "--config", type=click.Path(path_type=Path), help="The cluster's configuration file (TOML)."
)
@click.option(
    "--id",
    "process",
    type=int,
    help="With --config, the id of the replica to run. If replicas in the file have this number "
    "as their `process`, all of them are run.",
)
@until_stdin_closes_option
@click.option(
    "--lost-disk",
    is_flag=True,
    help="Rejoin after this replica's data was lost. The replica does not vote until it has "
    "recovered its state from the other replicas, all of which must respond.",
)
@click.option(
    "--join",
    "joins",
    is_flag=True,
    help="Start a replica that is not a member yet. It catches up, and starts voting once `gong "
    "admin add` has added it.",
)
@click.option(
    "--metrics", metavar="HOST:PORT", help="Serve Prometheus metrics at /metrics on this address."
)
@log_format_option
@trusted_network_option
def command(
    size: int | None,
    protocol: str | None,
    config: Path | None,
    process: int | None,
    **options: Any,  # noqa: ANN401
) -> ExitCode:
    """Run one replica, or a whole cluster on this machine.

    Without --config, the replicas listen only on loopback and keep their data in ./gong-data, and
    `gong kv` and `gong admin` need no address.

    The replica logs to stderr when it is ready to serve, and keeps its journal in the configured
    data directory. SIGTERM or SIGINT shuts it down, and a second signal ends it immediately. It
    also stops if its disk fails, because it cannot vote safely without persisting its state.

    Exit status: 0 stopped on request or removed from the cluster, 1 the disk failed, 254 invalid
    configuration, 255 a bug in gong.
    """
    _check_options(size, protocol, config, process, options)
    try:
        if config is not None and process is not None:
            run_process(config, process, **options)
        else:
            _run_without_config(size or 1, protocol, options)
    except ConfigError as error:
        raise InputError(str(error)) from error
    except Removed as error:
        click.echo(f"gong: {error}", err=True)
    except NodeError as error:
        name = "the local cluster" if process is None else f"replica {process}"
        click.echo(f"gong: {name} stopped: {error}", err=True)
        return ExitCode.NOT_VALID
    return ExitCode.VALID


def _check_options(
    size: int | None,
    protocol: str | None,
    config: Path | None,
    process: int | None,
    options: dict[str, Any],
) -> None:
    if options["lost_disk"] and options["joins"]:
        raise InputError(
            "--lost-disk and --join cannot be combined: a new replica has no earlier data to "
            "recover"
        )
    if config is not None:
        if size is not None:
            raise InputError("--local and --config cannot be combined; pass one of them")
        if protocol is not None:
            raise InputError(
                f"--protocol and --config cannot be combined; set `protocol` in {config}"
            )
        if process is None:
            raise InputError("--config needs --id, which says which of its replicas to run")
    elif process is not None or options["lost_disk"] or options["joins"]:
        raise InputError(
            f"--id, --join and --lost-disk need --config; the file of a local cluster is {CONFIG}"
        )
    elif options["metrics"] is not None and size not in (None, 1):
        raise InputError(
            f"--metrics: {size} replicas cannot share an address; set a metrics_address for each "
            f"of them in {CONFIG} instead"
        )
    elif options["trusted_network"] and size not in (None, 1):
        raise InputError(
            "--trusted-network and --local cannot be combined, because a local cluster listens on "
            f"loopback; if you have changed that, set trusted_network = true in {CONFIG}"
        )


def _run_without_config(size: int, protocol: str | None, options: dict[str, Any]) -> None:
    config = local.prepare(size, protocol)
    if size == 1:
        (member,) = config.replicas
        local.announce(member, os.getpid())
        run_process(CONFIG, member.host, **options)
    else:
        local.run_replicas(
            config,
            until_stdin_closes=options["until_stdin_closes"],
            log_format=options["log_format"],
        )
