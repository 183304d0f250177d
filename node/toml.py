"""Read TOML files, with clear errors for encoding and syntax problems."""

import codecs
import re
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from gong.node.errors import ConfigError

_MEGABYTES_MAX: Final = 1


def read_toml(path: Path, *, masked: Callable[[str], str] | None = None) -> dict[str, Any]:
    """Parse a TOML file, which may have a byte-order mark. Raises ConfigError naming the file.

    If `masked` removes the secrets from a line, an error quotes its line. That reveals a character
    such as a no-break space.
    """
    text = _text_of(path)
    try:
        return tomllib.loads(text)
    except RecursionError as error:
        raise ConfigError(f"{path}: cannot be parsed: the TOML is nested too deeply") from error
    except ValueError as error:  # invalid TOML, or an integer with thousands of digits
        problem = f"{path}: is not valid TOML: {error}"
        if masked and (place := re.search(r"at line (\d+), column \d+\)$", problem)):
            line = text.split("\n")[int(place[1]) - 1]
            problem += f": {masked(line)[:100]!r}"
        raise ConfigError(problem) from error


def _text_of(path: Path) -> str:
    try:
        with path.open("rb") as file:
            data = file.read((_MEGABYTES_MAX << 20) + 1)
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from error
    if len(data) > _MEGABYTES_MAX << 20:
        raise ConfigError(f"{path}: is larger than the limit of {_MEGABYTES_MAX} MB")
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise ConfigError(f"{path}: is UTF-16, but TOML must be UTF-8; save the file as UTF-8")
    try:
        return data.decode("utf-8-sig").replace("\r\n", "\n").replace("\r", "\n")
    except UnicodeDecodeError as error:
        raise ConfigError(f"{path}: is not UTF-8: {error.reason} at byte {error.start}") from error
