"""Scan the brackets of JSON without decoding it, to find its depth and where a value ends."""

import re
from typing import Final

DEPTH_MAX: Final = 200
"""The maximum nesting depth: more than any history needs, and safe for recursive code."""

NEXT_BRACKET: Final = re.compile(
    rb"""[^"\[\]{}]*+(?:"(?:[^"\\]++|\\.)*+"[^"\[\]{}]*+)*+([\[\]{}"]|\Z)""", re.DOTALL
)
"""Matches from any position outside a JSON string up to the next bracket that is not in a string.

If there is no such bracket, it ends at the quote of an unterminated string or at the end of the
text. It therefore matches wherever it is tried, and the search never has to restart.
"""

_FLAT: Final = re.compile(rb"""\{[^"\[\]{}]*+(?:"(?:[^"\\]++|\\.)*+"[^"\[\]{}]*+)*+\}""", re.DOTALL)
"""Matches an object that contains no object or array, as most events do."""

_OPENING: Final = frozenset({b"[", b"{"})
_CLOSING: Final = frozenset({b"]", b"}"})

TOO_DEEP: Final = f"JSON is nested too deeply: more than {DEPTH_MAX} brackets deep"


def is_too_deep(text: bytes) -> bool:
    """Return whether JSON has more than `DEPTH_MAX` levels, without decoding it."""
    if text.count(b"[") + text.count(b"{") <= DEPTH_MAX:
        return False
    depth = 0
    for found in NEXT_BRACKET.finditer(text):
        if found[1] in _OPENING:
            depth += 1
            if depth > DEPTH_MAX:
                return True
        elif found[1] in _CLOSING:
            depth -= 1
        else:
            break
    return False


def end_of(text: bytes, begin: int) -> int | None:
    """Return the offset after the object or array at `begin`, or `None` if it is never closed."""
    if (flat := _FLAT.match(text, begin)) is not None:
        return flat.end()
    depth = 0
    for found in NEXT_BRACKET.finditer(text, begin):
        if found[1] in _OPENING:
            depth += 1
        elif found[1] in _CLOSING:
            depth -= 1
            if depth == 0:
                return found.end()
        else:
            break
    return None
