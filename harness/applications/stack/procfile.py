"""Read the services of a `Procfile`, and the variables of a `.env` file."""

import os
import re
from collections.abc import Collection, Mapping
from io import StringIO
from pathlib import Path
from typing import Final

lazy from dotenv import parser, variables

from gong.harness.applications.stack.references import FromFile, referenced
from gong.harness.errors import InputError

_ENTRY: Final = re.compile(r"([A-Za-z][\w-]*):\s*(\S.*)", re.ASCII)
_SERVER: Final = re.compile(
    r"(postgres(ql)?|postgis|mysql2?|mariadb|rediss?|valkey|nats|amqps?|mongodb)(\+\w+)?://"
)


def read_procfile(path: Path) -> dict[str, str]:
    """Return the command of each role. Hyphens in names become underscores. Raises InputError."""
    commands: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, text_of(path).splitlines()), start=1):
        if not line or line.startswith("#"):
            continue
        if (entry := _ENTRY.fullmatch(line)) is None:
            raise InputError(f"{path}, line {number}: expected NAME: COMMAND, but got {line!r:.80}")
        if (role := entry[1].replace("-", "_")) in commands:
            raise InputError(f"{path}, line {number}: {role} is defined twice")
        commands[role] = entry[2]
    return commands


def read_env_file(path: Path) -> dict[str, str]:
    """Return the variables that the file sets, which may refer to gong's own. Raises InputError."""
    values: dict[str, str] = {}
    for binding in parser.parse_stream(StringIO(text_of(path))):
        if binding.error:
            raise InputError(f"{path}, line {binding.original.line}: expected NAME=VALUE")
        if binding.key is not None and (value := binding.value) is not None:
            # python-dotenv would expand `${NAME}` in single quotes, unlike Compose and the shell.
            if not binding.original.string.partition("=")[2].lstrip().startswith("'"):
                known = {**os.environ, **values}
                value = "".join(part.resolve(known) for part in variables.parse_variables(value))
            values[binding.key] = FromFile(value)
    return values


def outside_servers(
    variables: Mapping[str, str], fields: Mapping[str, Collection[str]]
) -> list[str]:
    """Return the variables that hold the URL of a database or a broker that gong does not start."""
    return [
        name
        for name, value in variables.items()
        if _SERVER.match(value) and not referenced([value], fields)
    ]


def text_of(path: Path) -> str:
    """Return the contents of one of the application's files. Raises InputError."""
    try:
        return path.read_text(encoding="utf-8-sig")
    except (OSError, UnicodeDecodeError) as error:
        raise InputError(f"cannot read {path}: {getattr(error, 'strerror', error)}") from error
