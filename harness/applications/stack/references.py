"""Find and fill in the placeholders of commands and environment variables, such as `{db.url}`.

Other text in braces stays as it is, because commands also contain JSON and the shell's `${NAME}`.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final

from gong.harness.errors import InputError

type ValueOf = Callable[[str, str | None], str | None]

OWN: Final = ("port", "host", "name", "data")
"""What a service can ask about itself."""
ADDRESSES: Final = ("url", "address", "host", "port")
"""What it can ask about every role that has a port."""

_PLACEHOLDER: Final = re.compile(r"(?<!\$)\{(\w[\w-]*)(?:\.(\w+))?\}")


class FromFile(str):
    """A value from the application's own `.env` file, which was not written for gong.

    Only a valid reference to a role is replaced. `{name}` is more likely a part of a log format.
    """

    __slots__ = ()


class Verbatim(FromFile):
    """A text of a Compose file or of an image, in which nothing is a placeholder."""

    __slots__ = ()


def from_compose(text: str, given: Iterable[str]) -> FromFile:
    """Mark a text of a Compose file. `given` are the values with which the test fills `${NAME}`.

    Those are written for gong, so their references still count.
    """
    has_reference = any(each in text and _PLACEHOLDER.search(each) for each in given)
    return FromFile(text) if has_reference else Verbatim(text)


def as_text(value: object) -> str:
    """Return a value as a string. Unlike `str`, this keeps a `FromFile`."""
    return value if isinstance(value, str) else str(value)


def referenced(texts: Iterable[str], fields: Mapping[str, Collection[str]]) -> list[str]:
    """Return the roles to which the texts refer. `fields` says what each offers. Raises InputError."""
    found = []
    for text, match in ((t, m) for t in texts for m in _PLACEHOLDER.finditer(t)):
        role, field = match.groups()
        if isinstance(text, Verbatim):
            continue
        if isinstance(text, FromFile) and field not in fields.get(role, ()):
            continue
        if role not in fields:
            if field in ADDRESSES:
                raise InputError(f"{match[0]} names no role; the roles are {', '.join(fields)}")
        elif not fields[role]:
            raise InputError(
                f"{match[0]}: {role} has no port; write {{port}} in its command, or pass "
                f"ports={{{role!r}: PORT}} to `from_compose`"
            )
        elif field not in fields[role]:
            expected = ", ".join(f"{{{role}.{each}}}" for each in fields[role])
            raise InputError(f"{match[0]} is not one of {expected}")
        else:
            found.append(role)
    return list(dict.fromkeys(found))


def filled(text: str, value_of: ValueOf) -> str:
    """Replace each placeholder for which `value_of(name, field)` returns a value."""
    if isinstance(text, Verbatim):
        return str(text)

    def replacement(match: re.Match[str]) -> str:
        is_kept = isinstance(text, FromFile) and match[2] is None
        value = None if is_kept else value_of(match[1], match[2])
        return match[0] if value is None else value

    return _PLACEHOLDER.sub(replacement, text)
