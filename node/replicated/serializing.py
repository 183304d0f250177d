"""Call cbor2 so that a lack of memory raises MemoryError.

cbor2 is written in Rust, which aborts the process if an allocation fails. So its output goes to Python
in small parts, and Python first allocates what cbor2 is about to need.
"""

from collections.abc import Callable
from io import BytesIO
from itertools import chain
from operator import length_hint
from typing import Any, Final, NamedTuple

import cbor2
from xxhash import xxh3_64

from gong.node.state_machine.digest import hashed

_FEW: Final = 1024
"""The number of items, characters or bytes below which nothing is checked."""

_STEP_BYTES: Final = 1024 * 1024
"""How much output may follow one check."""

_COPIES: Final = 3
"""cbor2 copies a whole string into its buffer, which may double, and from there into its output."""

_UTF8_BYTES_MAX: Final = 4


def dumps(items: list[Any]) -> bytes:
    """Encode a list of atoms and of lists of atoms. Raises MemoryError."""
    if not (room := _room_for(items)):
        return cbor2.dumps(items)
    data = BytesIO()  # it grows in place, and hands over its buffer without a copy
    _dump(items, data.write, room)
    return data.getvalue()


class Digest(NamedTuple):
    """The hash and the length of an encoding."""

    value: int
    size: int


def digest(items: list[Any]) -> Digest:
    """Hash what `dumps` returns, without ever holding all of it. Raises MemoryError."""
    if not (room := _room_for(items)):
        data = cbor2.dumps(items)
        return Digest(hashed(data), len(data))
    hashing = xxh3_64()
    size = _dump(items, hashing.update, room)
    return Digest(hashing.intdigest(), size)


def _room_for(items: list[Any]) -> int:
    """Return the memory that cbor2 needs for the longest part, or 0 if all parts are short."""
    columns = [item for item in items if type(item) is list]
    longest = max(chain(items, *columns), key=length_hint)
    size = length_hint(longest)
    if size < _FEW:
        return 0
    if type(longest) is str and not longest.isascii():
        size *= _UTF8_BYTES_MAX
    return _COPIES * size


def _dump(items: list[Any], take: Callable[[bytes], object], room: int) -> int:
    output: Any = _Output(take, room)
    cbor2.dump(items, output)
    size: int = output.size
    return size


def check_room(size: int) -> None:
    """Raise MemoryError unless so many bytes can be allocated. A large block is never touched."""
    bytes(size)


class _Output:
    """A file for cbor2 that keeps room for its next string."""

    def __init__(self, take: Callable[[bytes], object], room: int) -> None:
        self._take = take
        self.size = 0
        self._room = room + 2 * _STEP_BYTES
        self._unchecked = 0
        check_room(room)

    def writable(self) -> bool:
        return True

    def write(self, data: bytes) -> int:
        self._take(data)
        self.size += len(data)
        self._unchecked += len(data)
        if self._unchecked >= _STEP_BYTES:
            self._unchecked = 0
            check_room(self._room)
        return len(data)
