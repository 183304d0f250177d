"""Options that several commands have. Each command passes its own `help` to the partial ones."""

from collections.abc import Sequence
from copy import copy
from functools import partial
from pathlib import Path

import click

lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import visible


class OneSpelling(click.Option):
    """An option whose help shows only its first flag. The command reference has the others."""

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        """Return the flag and its description."""
        shown = copy(self)
        shown.opts = self.opts[:1]
        return click.Option.get_help_record(shown, ctx)


def join_repeated(_: click.Context, __: click.Parameter, given: tuple[str, ...]) -> str | None:
    """Join the values of a repeated option with commas. Return None if it has no value."""
    return ",".join(given) if given else None


list_option = partial(click.option, multiple=True, callback=join_repeated)
"""An option that takes a list: `--x a --x b` means `--x a,b`, and the command receives "a,b".

A default is a tuple, such as `("a,b",)`.
"""


def _last[T](_: click.Context, option: click.Parameter, given: tuple[T, ...]) -> T | None:
    if any(value != given[-1] for value in given[:-1]):
        echo(f"warning: {option.opts[0]} takes one value, so only the last is used", err=True)
    return given[-1] if given else None


single_option = partial(click.option, multiple=True, callback=_last)
"""An option that users may mistake for a list. The last value counts, with a warning.

A default is a tuple of one value.
"""
_VERBOSE = "gong.verbose"
_verbose_option = partial(
    click.option,
    "-v",
    "--verbose",
    is_flag=True,
    expose_value=False,
    callback=lambda context, _, is_set: context.meta.update({_VERBOSE: is_set}),
)
verbose_option = _verbose_option(
    help="Also print all figures and notes, a row for each fault, and the clients' errors."
)
notes_option = _verbose_option(help="Also print the routine notes about the history.")


def is_verbose() -> bool:
    """Return whether the current command was given `--verbose`. A worker has no command."""
    context = click.get_current_context(silent=True)
    return context is not None and bool(context.meta.get(_VERBOSE))


def print_notes(name: str, notes: Sequence[str], routine: Sequence[str]) -> None:
    """Print the notes about a history, and with `--verbose` also the routine ones."""
    for note in (*notes, *(routine if is_verbose() else ())):
        echo(visible(f"{name}: note: {note}"), err=True)


out_option = partial(
    click.option,
    "--out",
    type=click.Path(file_okay=False, path_type=Path),
    default=Path("runs"),
    show_default=True,
)
jobs_option = click.option(
    "--jobs",
    type=click.IntRange(1, 512),
    help="The number of worker processes.  "
    "[default: one per CPU; for a search in real time, one per two CPUs]",
)
file_option = partial(click.option, metavar="FILE", type=click.Path(dir_okay=False, path_type=Path))
