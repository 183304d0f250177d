"""The table from which the native readers learn the names of fields and event types.

It is derived from the lists that the Python reader uses, so a name that is added there is fast, too.
"""

from functools import cache
from typing import TYPE_CHECKING, Final

from gong.history.files.columnar import IS_NATIVE
from gong.history.schema import fields
lazy from gong.history.event import KINDS
lazy from gong.history.schema.kinds import MEANINGS, RETURNED

if TYPE_CHECKING or IS_NATIVE:
    from gong.history._native import Spellings

_PARTS: Final = {
    "ignored": fields.IGNORED,
    "type": fields.TYPE,
    "process": fields.PROCESS,
    "f": fields.NAME,
    "key": fields.KEY,
    "value": fields.VALUE,
    "argument": fields.ARGUMENT,
    "arguments": fields.ARGUMENT_LISTS,
    "output": fields.ANSWER,
    "error": fields.ERROR,
    **{name: (name,) for name in fields.OURS},
}
"""A later entry overrides an earlier one."""

_CLOCKS: Final = {"time": fields.TIME, "call": fields.CALL, "return": fields.RETURN}


@cache
def spellings() -> Spellings:
    """The table; only for a build with native readers."""
    parts = {name: (part, 0) for part, names in _PARTS.items() for name in names}
    for part, names in _CLOCKS.items():
        parts |= {name: (part, scale or 0) for name, scale in names.items()}
    # A plain response is a success. If it has an error, the native readers leave it to Python.
    types = {word: "ok" if meaning == RETURNED else meaning for word, meaning in MEANINGS.items()}
    return Spellings(parts, {word: kind for word, kind in types.items() if kind in KINDS})
