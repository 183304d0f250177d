"""`gong serve`: browse runs, searches and suites in a web browser."""

from contextlib import suppress
from pathlib import Path

import click

lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.concurrency.interrupts import Termination
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.overview.server import HOST, OverviewServer

_EPILOG = """\b
Example:
  gong serve runs --port 8080
"""


@click.command("serve", epilog=_EPILOG)
@click.argument(
    "directory",
    metavar="[DIR]",
    default=Path("runs"),
    type=click.Path(exists=True, file_okay=False, path_type=Path),
)
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    default=8080,
    show_default=True,
    help="The port on 127.0.0.1, or 0 for any free one.",
)
def command(directory: Path, port: int) -> ExitCode:
    """Browse the runs, searches and suites in DIR, by default `runs`, until Ctrl-C.

    The server is read-only, and can be reached only from this machine. `gong report DIR` writes the
    same overview to a file.
    """
    try:
        server = OverviewServer(directory, port)
    except OSError as error:
        raise InputError(f"--port {port}: {error.strerror}; choose another, or 0") from error
    with suppress(KeyboardInterrupt), Termination(), server:
        echo(f"Serving {directory} at http://{HOST}:{server.server_port}/")
        server.serve_forever()
    return ExitCode.VALID
