"""The options that the commands for servers share."""

from pathlib import Path

import click

from gong.node.runtime.logs import FORMATS

until_stdin_closes_option = click.option(
    "--until-stdin-closes",
    is_flag=True,
    help="Also stop when standard input is closed. This is useful under a supervisor.",
)
trusted_network_option = click.option(
    "--trusted-network",
    is_flag=True,
    help="Listen beyond loopback without TLS. Every program that reaches a port can then read and "
    "change the data.",
)
config_option = click.option(
    "--config",
    type=click.Path(path_type=Path),
    required=True,
    help="The cluster's configuration file (TOML).",
)
log_format_option = click.option(
    "--log-format",
    type=click.Choice(FORMATS),
    default="text",
    help="The format of the log on stderr.",
)
