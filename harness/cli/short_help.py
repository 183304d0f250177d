"""`-h`: the help of a command on one screen of 80 by 24. `--help` has all of it."""

import re
from inspect import cleandoc
from typing import Final

import click

lazy from gong.harness.formatting.terminal import echo

_COLUMNS: Final = 80
_LINES: Final = 23
"""The next prompt takes the last line of the screen."""
_IS_SHORT: Final = "gong.short_help"


def add_short_help(command: click.Command) -> None:
    """Give `-h` its own meaning in a command and its subcommands."""
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            add_short_help(subcommand)
    if not any("-h" in parameter.opts for parameter in command.params):
        command.params.append(
            click.Option(
                ["-h"], is_flag=True, is_eager=True, expose_value=False, hidden=True, callback=_show
            )
        )


def is_short(context: click.Context) -> bool:
    """Return whether the help that is being formatted is the shortened one."""
    return _IS_SHORT in context.meta


def short_help(context: click.Context) -> str:
    """Return as much of a command's help as fits on one screen."""
    whole = context.get_help()
    return whole if _fits(whole) else _shortened(context)


def _show(context: click.Context, _option: click.Parameter, is_given: bool) -> None:
    if is_given:
        echo(short_help(context))
        context.exit()


def _fits(text: str) -> bool:
    lines = text.splitlines()
    return len(lines) <= _LINES and max(map(len, lines)) <= _COLUMNS


def _shortened(context: click.Context) -> str:
    """Return the summary, the examples, and the first sentence on as many options as fit.

    The options that the examples use come first.
    """
    context.meta[_IS_SHORT] = True
    command = context.command
    text = f"{cleandoc(command.help or '')}\n\n{command.epilog or ''}"
    summary, *paragraphs = re.split(r"\n\n|\n(?=\x08\n)", text)
    examples = "\n\n".join(each for each in paragraphs if each.lstrip("\b\n").startswith("Example"))
    words = examples.split()
    options = [each for each in command.params if isinstance(each, click.Option)]
    rows: list[tuple[str, str]] = []
    for option in sorted(options, key=lambda each: not any(flag in words for flag in each.opts)):
        if (record := option.get_help_record(context)) is not None:
            row = record[0], re.split(r"(?<=\.)\s", record[1])[0]
            if not _fits(_page(context, summary, examples, [*rows, row])):
                break
            rows.append(row)
    return _page(context, summary, examples, rows)


def _page(context: click.Context, summary: str, examples: str, rows: list[tuple[str, str]]) -> str:
    command, formatter = context.command, context.make_formatter()
    command.format_usage(context, formatter)
    with formatter.indentation():
        for text in filter(None, (summary, examples)):
            formatter.write_paragraph()
            formatter.write_text(text)
    if isinstance(command, click.Group):
        command.format_commands(context, formatter)
    if rows:
        with formatter.section("Main options"):
            formatter.write_dl(rows)
    formatter.write_paragraph()
    formatter.write_text(f"`{context.command_path} --help` has the full description.")
    return formatter.getvalue().rstrip()
