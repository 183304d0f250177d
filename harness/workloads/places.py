"""An immutable sparse array that is cheap to update at one index."""

from dataclasses import dataclass
from typing import Final

_PART: Final = 256
"""The number of items per chunk. An update copies one chunk and the tuple of chunks, which is cheap
for up to a million items."""


@dataclass(frozen=True, slots=True)
class Places[T]:
    """An array that holds an item or None at each index."""

    parts: tuple[tuple[T | None, ...] | None, ...]

    def __getitem__(self, place: int) -> T | None:
        part = self.parts[place // _PART]
        return None if part is None else part[place % _PART]

    def having(self, place: int, item: T) -> Places[T]:
        """Return a copy with `item` at index `place`."""
        number, offset = divmod(place, _PART)
        part = self.parts[number] or (None,) * _PART
        part = (*part[:offset], item, *part[offset + 1 :])
        return Places((*self.parts[:number], part, *self.parts[number + 1 :]))


def empty_places[T](count: int) -> Places[T]:
    """Return an empty array with room for at least `count` items."""
    return Places((None,) * (count // _PART + 1))
