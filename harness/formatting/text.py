r"""Format untrusted values for a page or a terminal, as JSON text without invisible characters.

Values, keys, nodes and errors come from the system under test, which may be hostile or broken.
Jinja and `textContent` prevent them from becoming markup. This module prevents them from misleading
the reader: control characters, line separators and bidirectional marks become `\uXXXX`, and a very
long value is truncated and labelled with its length.
"""

from typing import Final
lazy import json

from msgspec import UNSET

lazy from gong.harness.formatting.terminal import COLOUR
lazy from gong.history.rich_values import canonical_text

LENGTH_MAX: Final = 400
"""The maximum number of characters shown of one value.

Without a limit, a list that grows during the run would make the size of the report quadratic.
Porcupine's reports can reach a gigabyte in that way (porcupine#20).
"""


def value_text(value: object) -> str:
    """Format a value as JSON, or in Python's notation if JSON cannot represent it."""
    try:
        words = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    except TypeError, ValueError:
        words = canonical_text(value)
    return _shown(words)


def name_text(value: object) -> str:
    """Format a name such as a key, omitting the quotes of a string if that is unambiguous."""
    if isinstance(value, str) and value and value.isprintable() and value == value.strip():
        return _shortened(value)
    return value_text(value)


def detail_text(value: object) -> str:
    """Format a value briefly: a mapping as `replica 3, ballot 2.3`, and no value as nothing."""
    if value is None or value is UNSET:
        return ""
    if isinstance(value, dict):
        return _shortened(", ".join(f"{visible(str(k))} {name_text(v)}" for k, v in value.items()))
    return name_text(value)


def log_text(line: str) -> str:
    """Format a line of a log, without the terminal's colour codes."""
    return _shown(COLOUR.sub("", line).rstrip("\r").expandtabs(4))


def visible(words: str) -> str:
    """Escape all characters that are not printable."""
    if words.isprintable():
        return words
    return "".join(c if c.isprintable() else _escaped(c) for c in words)


def visible_lines(words: str) -> str:
    """Escape all characters that are not printable, but keep the lines and their indentation."""
    return "\n".join(map(visible, words.expandtabs(4).split("\n")))


def _shown(words: str) -> str:
    """Escape and truncate, without spending time on the part that is cut off."""
    start = visible(words[:LENGTH_MAX])
    if len(words) <= LENGTH_MAX and len(start) <= LENGTH_MAX:
        return start
    return f"{start[:LENGTH_MAX]}… ({len(words)} characters)"


def _escaped(character: str) -> str:
    code = ord(character)
    return f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}"


def _shortened(words: str) -> str:
    if len(words) <= LENGTH_MAX:
        return words
    return f"{words[:LENGTH_MAX]}… ({len(words)} characters)"


def quoting(excerpt: str) -> str:
    """Return the end of a message that quotes a log. The message must be complete without it."""
    return f": {excerpt}"


def short_id(image_id: str) -> str:
    """Abbreviate the ID of an image as `docker images` does."""
    return image_id.removeprefix("sha256:")[:12]
