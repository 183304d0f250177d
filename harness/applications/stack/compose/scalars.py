"""Interpret single values of a Compose file as Compose does, which is written in Go."""

import re
from datetime import UTC, datetime
from decimal import Decimal
from typing import Final

_INTEGER: Final = re.compile(r"[-+]?(0[xX][\da-fA-F]+|0[oO]?[0-7]+|0[bB][01]+|[1-9]\d*|0)")
_FLOAT: Final = re.compile(r"[-+]?(\.\d+|\d+(\.\d*)?)([eE][-+]?\d{1,2})?")
_TIME: Final = re.compile(r"\d{4}-\d\d-\d\d( \d\d:\d\d:\d\d|T\d\d:\d\d:\d\dZ)?")
_BOOLEANS: Final = dict.fromkeys(("true", "y", "yes", "on"), "true") | dict.fromkeys(
    ("false", "n", "no", "off"), "false"
)
_PART_OF_COMMAND: Final = re.compile(
    r"""
    (?P<space>\s+) | (?P<operator>[;&|<>]) | '(?P<single>[^']*)' | "(?P<double>(?:\\.|[^\\"])*)"
    | (?P<plain>\$\([^()]*\) | `[^`]*` | \\. | [^\\'"`()])
    """,
    re.VERBOSE | re.DOTALL,
)


def as_variable(plain: str) -> str:
    """Return what a variable gets for a value without quotes, such as `true` for `True`.

    Compose decodes the value as YAML 1.2 and prints it again, so `1.10` becomes `1.1`.
    """
    if plain in ("True", "TRUE", "False", "FALSE"):
        return plain.lower()
    if _TIME.fullmatch(plain):
        try:
            return (
                f"{datetime.fromisoformat(plain).replace(tzinfo=UTC):%Y-%m-%d %H:%M:%S} +0000 UTC"
            )
        except ValueError:
            return plain
    digits = plain if plain.startswith("_") else plain.replace("_", "")
    if _INTEGER.fullmatch(digits) and digits != "-0" and len(digits) < 70:
        number = int(digits, 8 if re.match(r"[-+]?0\d", digits) else 0)
        if -(2**63) <= number < 2**64:
            return str(number)
    return _printed(float(digits)) if _FLOAT.fullmatch(digits) else plain


def _printed(number: float) -> str:
    shortest = Decimal(repr(number)).normalize()
    if -4 <= (exponent := shortest.adjusted()) < 6:
        return f"{shortest:f}"
    return f"{shortest.scaleb(-exponent):f}e{exponent:+03}"


def as_boolean(text: str) -> str:
    """Return "true" or "false" for any spelling that Compose accepts, and else the string itself."""
    return _BOOLEANS.get(text.lower(), text)


def split_command(text: str) -> list[str]:
    """Split a command into words. It ends at the first operator, such as `&&`. Raises ValueError."""
    words: list[str] = []
    at, is_in_word = 0, False
    while at < len(text):
        if not (part := _PART_OF_COMMAND.match(text, at)):
            raise ValueError(f"the command has an unmatched {text[at]}")
        if part["operator"]:
            is_descriptor = is_in_word and part[0] == ">" and words[-1][:1].isdigit()
            return words[:-1] if is_descriptor else words
        if not part["space"]:
            if not is_in_word:
                words.append("")
            words[-1] += part["single"] or _unescaped(part["double"] or part["plain"] or "")
        at, is_in_word = part.end(), not part["space"]
    return words


def _unescaped(text: str) -> str:
    return re.sub(r"(?s)\\(.)", lambda found: {"n": "\n", "t": "\t"}.get(found[1], found[1]), text)
