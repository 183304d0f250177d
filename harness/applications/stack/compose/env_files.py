"""Read `.env` and `env_file` as Compose does, whose rules differ from those of python-dotenv."""

import re
from collections import ChainMap
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.procfile import text_of
from gong.harness.errors import InputError, as_input_error

_STATEMENT: Final = re.compile(
    r"""
    (?:export[ \t]+)? (?P<name>[\w.\[\]-]+) [ \t]*
    (?: [=:] [ \t]* (?: '(?P<single>(?:\\.|[^\\'])*)'
                      | "(?P<double>(?:\\.|[^\\"])*)"
                      | (?!['"\ \t]) (?P<plain>[^\n]*) )
      | (?=\n|\Z) )
    """,
    re.VERBOSE | re.DOTALL,
)
_SPACE_AND_COMMENTS: Final = re.compile(r"(?:\s|#[^\n]*)*")
_ESCAPE: Final = re.compile(r'\\([abfnrtv$"\\]|0[0-3][0-7]{2})')
_ESCAPED: Final = dict(zip('abfnrtv"\\$', [*'\a\b\f\n\r\t\v"\\', "$$"], strict=True))


def read_variables(
    path: Path,
    outer: Mapping[str, str],
    earlier: Mapping[str, str],
    interpolate: Callable[[str, Mapping[str, str]], str],
) -> dict[str, str]:
    """Return the `earlier` variables together with those of a file. Raises InputError.

    In a value, a name stands for its value in `outer`, or else for that in the lines before.
    """
    text, values = text_of(path), dict(earlier)
    known = ChainMap(dict(outer), values)
    at = 0
    while (at := _after_comments(text, at)) < len(text):
        with as_input_error(InputError, where=f"{path}, line {text.count(chr(10), 0, at) + 1}"):
            if not (found := _STATEMENT.match(text, at)):
                raise InputError("expected NAME=VALUE, with both quotes if the value has any")
            name, at = found["name"], found.end()
            if found["single"] is not None:
                values[name] = found["single"].replace("\\'", "'")
            elif found["double"] is not None:
                values[name] = interpolate(_ESCAPE.sub(_unescaped, found["double"]), known)
            elif found["plain"] is not None:
                values[name] = interpolate(found["plain"].partition(" #")[0].rstrip(), known)
            elif name in outer:
                values[name] = outer[name]
    return values


def read_raw_variables(path: Path, outer: Mapping[str, str]) -> dict[str, str]:
    """Return the variables of a file with `format: raw`, which has no quotes. Raises InputError."""
    values = {}
    for line in map(str.lstrip, text_of(path).split("\n")):
        name, equals, value = line.partition("=")
        if not name.startswith("#") and (equals or name in outer):
            values[name] = value if equals else outer[name]
    return values


def _after_comments(text: str, at: int) -> int:
    found = _SPACE_AND_COMMENTS.match(text, at)
    assert found is not None
    return found.end()


def _unescaped(escape: re.Match[str]) -> str:
    return _ESCAPED.get(escape[1]) or chr(int(escape[1], 8))
