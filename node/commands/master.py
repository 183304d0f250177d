"""`gong master`: run the registry of replicas in the foreground."""

from pathlib import Path
from typing import Any

import click

from gong.command_line import ExitCode
from gong.input_errors import InputError
from gong.node.cli import run_master
from gong.node.commands.options import (
    config_option,
    log_format_option,
    trusted_network_option,
    until_stdin_closes_option,
)
from gong.node.errors import ConfigError, NodeError


@click.command("master", epilog="Example: gong master --config cluster.toml")
@config_option
@until_stdin_closes_option
@log_format_option
@trusted_network_option
def command(config: Path, **options: Any) -> ExitCode:  # noqa: ANN401
    """Run the master, which tells clients the addresses of the replicas and the leader.

    The master runs until SIGTERM or SIGINT. It takes no part in consensus and never appoints a
    leader, so the cluster keeps working without it. It gives each new leader an epoch number, and
    stores the latest epoch in the data directory.

    Exit status: 0 stopped on request, 1 the disk failed, 254 invalid configuration, 255 a bug in
    gong.
    """
    try:
        run_master(config, **options)
    except ConfigError as error:
        raise InputError(str(error)) from error
    except NodeError as error:
        click.echo(f"gong: the master stopped: {error}", err=True)
        return ExitCode.NOT_VALID
    return ExitCode.VALID
