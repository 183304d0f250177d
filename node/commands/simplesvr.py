"""`gong simplesvr`: run a replicated log with a line protocol in the foreground."""

from pathlib import Path

import click

from gong.command_line import ExitCode
from gong.input_errors import InputError, as_input_error
from gong.node.cli import run_simplesvr
from gong.node.commands.options import trusted_network_option, until_stdin_closes_option
from gong.node.errors import ConfigError, NodeError
from gong.node.types import Address

_EPILOG = """\b
Example, with this in one.json:
  {"selfid": 1, "groups": [{"id": 1, "ip": "127.0.0.1", "port": 10001}]}
  gong simplesvr one.json 127.0.0.1:7500
  telnet 127.0.0.1 7500
  PROP r1 hello
\b
Exit status: 0 stopped on request, 1 the disk failed, 254 invalid
configuration, 255 a bug in gong.
"""


@click.command("simplesvr", epilog=_EPILOG)
@click.argument("config", type=click.Path(path_type=Path), metavar="CONFIG")
@click.argument("address", metavar="HOST:PORT")
@until_stdin_closes_option
@trusted_network_option
def command(config: Path, address: str, **options: bool) -> ExitCode:
    """Run one replica of a log that you can use with telnet, until SIGTERM or SIGINT.

    CONFIG is a JSON file with the fields selfid, groups, path and stimeout. Clients connect to
    HOST:PORT. Each request and each response is one line, and the requests are `PROP reqid value`,
    `GET index` and `WAIT reqid`.
    """
    with as_input_error(ValueError, where="HOST:PORT"):
        where = Address.parse(address)
    try:
        run_simplesvr(config, where, **options)
    except ConfigError as error:
        raise InputError(str(error)) from error
    except NodeError as error:
        click.echo(f"gong: {error}", err=True)
        return ExitCode.NOT_VALID
    return ExitCode.VALID
