r"""Print text that may quote the system under test, without its escape codes.

An escape code in a log or a response could otherwise clear the screen, or overwrite the verdict.
Colours are dropped, and other control characters become `\uXXXX`, which is also valid within JSON.
"""

import re
from collections.abc import Sequence
from typing import Final

import click

COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m")
_CONTROL: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")
_LINE_MAX: Final = 79
"""Some terminals of 80 columns wrap a line that fills the last one."""


def first_that_fits(lines: Sequence[str]) -> str:
    """Return the first of these forms of a line that fits 80 columns, or else cut off the last."""
    fitting = (line for line in lines if len(line) <= _LINE_MAX)
    return next(fitting, f"{lines[-1][: _LINE_MAX - 1]}…")


def without_escape_codes(text: str) -> str:
    """Return a text whose only control characters are line feeds and tabs."""
    plain = COLOUR.sub("", text).replace("\r\n", "\n")
    return _CONTROL.sub(lambda found: f"\\u{ord(found[0]):04x}", plain)


def echo(message: str | bytes = "", *, err: bool = False, nl: bool = True) -> None:
    """Like `click.echo`. Bytes must be UTF-8, and are printed as such in any locale."""
    if isinstance(message, bytes):
        message = without_escape_codes(message.decode()).encode()
    else:
        message = without_escape_codes(message)
    click.echo(message, err=err, nl=nl)  # noqa: TID251
