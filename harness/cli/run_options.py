"""Derive command-line options from the declarations in `gong.harness.planning.options`."""

from collections.abc import Callable, Sequence
from functools import cache
from inspect import cleandoc
from pathlib import Path
from typing import Any, Final, Literal, get_args, get_origin

import click
from click.core import ParameterSource

from gong.harness.planning.options import (
    COMMON,
    OPTIONS,
    RUNS,
    SECTIONS,
    TYPES,
    PartialOptions,
    flags_of,
    partial_options,
)
lazy from gong.harness.cli.common_options import OneSpelling, list_option
lazy from gong.harness.cli.numbers import POSITIVE, SECONDS
lazy from gong.harness.errors import InputError
lazy from gong.harness.formatting.terminal import echo

_FIRST: Final = (
    *("system", "workload", "faults", "nodes", "clients", "time_limit_s", "seed"),
    *("rate", "settings", "max_unavailable_s", "out"),
)
_COMMON: Final = (*_FIRST, "verbose", "as_json", "help_all")
_SHOWS_ALL: Final = "gong.help_all"
_OF_OTHER_FORMS: Final = (
    *("search", "rounds", "cpu", "failures", "record", "keep_going", "jobs", "scheduler", "send"),
    *("replay", "own_environment", "test"),
)
"""`gong run` accepts these, but the help offers `gong search`, `gong replay` and an argument."""
ALL_OPTIONS: Final = tuple(dict.fromkeys((*_FIRST, *OPTIONS)))
"""The options of a run, in the order of the help."""
_LISTS: Final = ("faults", "consistency", "hosts")
"""The options whose values are separated by commas, and add up if the option is repeated."""

keep_option = click.option(
    "--keep",
    is_flag=True,
    help="After the verdict, leave the cluster up for debugging until Ctrl-C.",
)


def _show_all(context: click.Context, _option: click.Parameter, is_given: bool) -> None:
    if is_given:
        context.meta[_SHOWS_ALL] = True
        echo(context.get_help())
        context.exit()


_help_all_option = click.option(
    "--help-all",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_show_all,
    help="Show all options, such as --virtual-time and --hosts.",
)


class SectionedCommand(click.Command):
    """A command whose help has examples and the common options. `--help-all` adds the others."""

    def __init__(self, *args: Any, examples: str, **named: Any) -> None:  # noqa: ANN401 - click's
        super().__init__(*args, **named)
        self.help = f"{cleandoc(self.help or '')}\n\n{examples}"
        _help_all_option(self)
        for parameter in self.params:
            if isinstance(parameter, click.Option) and parameter.name in _OF_OTHER_FORMS:
                parameter.hidden = True

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List each section's options. Most of those that are not declared come last."""
        sections: dict[str, list[tuple[str, str]]] = {title: [] for title in SECTIONS}
        for parameter in self.get_params(ctx):
            if isinstance(parameter, click.Option) and (record := parameter.get_help_record(ctx)):
                declared = OPTIONS.get(str(parameter.name))
                section = declared.section if declared else RUNS
                sections[COMMON if parameter.name in _COMMON else section].append(record)
        for title in SECTIONS if _SHOWS_ALL in ctx.meta else [COMMON]:
            with formatter.section(title):
                formatter.write_dl(sections[title])


def run_options[Function: Callable[..., Any]](*names: str) -> Callable[[Function], Function]:
    """Give a command these options of a run. Use `given_in` to read them."""

    def decorate(command: Function) -> Function:
        for name in reversed(names):
            command = _option(name)(command)
        return command

    return decorate


def given_in(context: click.Context) -> dict[str, Any]:
    """Return the options of a run that the command line has set."""
    return {
        name: value
        for name, value in context.params.items()
        if name in OPTIONS and context.get_parameter_source(name) is not ParameterSource.DEFAULT
    }


@cache
def parser() -> click.Command:
    """Return a command that has only the options of a run."""
    return click.command("run")(run_options(*ALL_OPTIONS)(lambda: None))


def given_by(arguments: Sequence[str]) -> PartialOptions:
    """Return the options of a run that these arguments set. Raises InputError."""
    try:
        return partial_options(given_in(parser().make_context("run", list(arguments))))
    except click.UsageError as error:
        raise InputError(error.format_message()) from error


def _option[Function: Callable[..., Any]](name: str) -> Callable[[Function], Function]:
    declared, kind = OPTIONS[name], TYPES[name]
    if type(None) in get_args(kind):
        kind = get_args(kind)[0]
    flags = flags_of(name)
    shown = declared.shown_default or declared.default
    shown = f"{shown:g}" if isinstance(shown, float) else shown
    placeholder = "S" if name.endswith("_s") else "N" if kind is int else None
    more: dict[str, Any] = {
        "help": f"{declared.help}  [default: {shown}]" if shown else declared.help,
        "cls": OneSpelling,
        "metavar": declared.metavar or placeholder,
    }
    if name in _LISTS:
        return list_option(*flags, name, **more)
    if kind is bool:
        return click.option(*(f"{f}/--no-{f[2:]}" for f in flags), name, default=None, **more)
    if get_origin(kind) is Literal:
        more["type"] = click.Choice(get_args(kind))
    else:
        more["type"] = {
            int: click.IntRange(declared.minimum, declared.maximum),
            float: SECONDS if name.endswith("_s") else POSITIVE,
            Path: click.Path(file_okay=False, path_type=Path),
        }.get(kind, click.STRING)
    return click.option(*flags, name, multiple=get_origin(kind) in (tuple, Sequence), **more)
