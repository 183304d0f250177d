"""The options `--scheduler` and `--send`, which move a command's work to a Dask cluster."""

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import click

lazy from gong.extras import install_command
lazy from gong.harness.errors import InputError
lazy from gong.harness.workers.dask.files import portable
lazy from gong.harness.workers.dask.workers import Workers, open_workers


def scheduler_options[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the parameters `scheduler` and `send` to a command."""
    command = click.option(
        "--send",
        multiple=True,
        type=click.Path(exists=True, path_type=Path),
        metavar="PATH",
        callback=_require_scheduler,
        help="Copy this file or directory to the workers of --scheduler too. It may be repeated.",
    )(command)
    return click.option(
        "--scheduler",
        metavar="ADDRESS",
        is_eager=True,  # `_require_scheduler` needs its value
        help="Do the work on the Dask cluster whose scheduler has this address.",
    )(command)


def _require_scheduler(
    context: click.Context, _option: click.Parameter, send: tuple[Path, ...]
) -> tuple[Path, ...]:
    if send and context.params["scheduler"] is None:
        raise click.UsageError(
            "--send copies files to the workers of a Dask cluster, so it needs --scheduler"
        )
    return send


def portable_name(name: str) -> str:
    """Return the name of a system or a model with paths that are valid on the workers."""
    return portable(name)[0]


def connect(
    address: str, names: Iterable[str], send: Iterable[Path]
) -> AbstractContextManager[Workers]:
    """Connect to the workers, with the code of the named systems, models or protocols."""
    if find_spec("distributed") is None:
        raise InputError(f"--scheduler needs Dask: {install_command('dask')}")
    return open_workers(address, [*send, *(file for name in names for file in portable(name)[1])])
