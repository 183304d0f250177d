"""`-h`: the help of a command on one screen. `--help` has all of it."""

import re
from inspect import cleandoc
from typing import Final

import click

_SCREEN_LINES: Final = 40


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


def _show(context: click.Context, _option: click.Parameter, is_given: bool) -> None:
    if is_given:
        whole = context.get_help()
        click.echo(whole if len(whole.splitlines()) <= _SCREEN_LINES else _shortened(context))
        context.exit()


def _shortened(context: click.Context) -> str:
    """Return the summary, the examples, and the first sentence on each option that they use."""
    command, formatter = context.command, context.make_formatter()
    summary, *paragraphs = f"{cleandoc(command.help or '')}\n\n{command.epilog or ''}".split("\n\n")
    examples = "\n\n".join(each for each in paragraphs if each.lstrip("\b\n").startswith("Example"))
    words, rows = examples.split(), []
    for parameter in command.params:
        record = parameter.get_help_record(context)
        if record is not None and any(flag in words for flag in parameter.opts):
            flags, description = record
            rows.append((flags, re.split(r"(?<=\.)\s", description)[0]))
    command.format_usage(context, formatter)
    with formatter.indentation():
        for text in summary, examples:
            formatter.write_paragraph()
            formatter.write_text(text)
    with formatter.section("Options in these examples"):
        formatter.write_dl(rows)
    formatter.write_paragraph()
    formatter.write_text(f"`{context.command_path} --help` describes all options.")
    return formatter.getvalue().rstrip()
