"""Call cbor2 so that a lack of memory raises MemoryError.

cbor2 is written in Rust, which aborts the process if an allocation fails. So its output goes to Python
in small parts, and Python first allocates what cbor2 is about to need.
"""

from itertools import chain
from operator import length_hint
from typing import Any, Final

import cbor2

_FEW: Final = 1024
"""The number of items, characters or bytes below which nothing is checked."""

_STEP_BYTES: Final = 1024 * 1024
"""How much output may follow one check."""

_COPIES: Final = 3
"""cbor2 copies a whole string into its buffer, which may double, and from there into its output."""

_UTF8_BYTES_MAX: Final = 4


def dumps(items: list[Any]) -> bytes:
    """Encode a list of atoms and of lists of atoms. Raises MemoryError."""
    columns = [item for item in items if type(item) is list]
    longest = max(chain(items, *columns), key=length_hint)
    size = length_hint(longest)
    if size < _FEW:
        return cbor2.dumps(items)
    if type(longest) is str and not longest.isascii():
        size *= _UTF8_BYTES_MAX
    output: Any = _Output(_COPIES * size)
    cbor2.dump(items, output)
    return b"".join(output.parts)


def check_room(size: int) -> None:
    """Raise MemoryError unless so many bytes can be allocated. A large block is never touched."""
    bytes(size)


class _Output:
    """A file for cbor2 that keeps room for its next string."""

    def __init__(self, room: int) -> None:
        self.parts: list[bytes] = []
        self._room = room + 2 * _STEP_BYTES
        self._unchecked = 0
        check_room(room)

    def writable(self) -> bool:
        return True

    def write(self, data: bytes) -> int:
        self.parts.append(data)
        self._unchecked += len(data)
        if self._unchecked >= _STEP_BYTES:
            self._unchecked = 0
            check_room(self._room)
        return len(data)
