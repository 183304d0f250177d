"""Options that several commands have. Each command passes its own `help` to the partial ones."""

from copy import copy
from functools import partial
from pathlib import Path
from typing import TypeVar

import click

from gong.harness.formatting.terminal import echo

_T = TypeVar("_T")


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


def _last(_: click.Context, option: click.Parameter, given: tuple[_T, ...]) -> _T | None:
    if any(value != given[-1] for value in given[:-1]):
        echo(f"warning: {option.opts[0]} takes one value, so only the last is used", err=True)
    return given[-1] if given else None


single_option = partial(click.option, multiple=True, callback=_last)
"""An option that users may mistake for a list. The last value counts, with a warning.

A default is a tuple of one value.
"""
_VERBOSE = "gong.verbose"
verbose_option = click.option(
    "-v",
    "--verbose",
    is_flag=True,
    expose_value=False,
    callback=lambda context, _, is_set: context.meta.update({_VERBOSE: is_set}),
    help="Also print all figures and notes, a row for each fault, and the clients' errors.",
)


def is_verbose() -> bool:
    """Return whether the current command was given `verbose_option`."""
    return bool(click.get_current_context().meta.get(_VERBOSE))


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
