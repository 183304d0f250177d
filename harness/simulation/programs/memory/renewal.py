"""Replace the objects whose contents cannot be restored when an incarnation starts.

Each incarnation gets new counters and caches. Functions such as `time.monotonic` that the program
imported by name before the run are replaced with their simulated versions.
"""

from ast import literal_eval
from collections.abc import Mapping
from functools import lru_cache, update_wrapper
from itertools import count
from typing import Any, Final

from gong.harness.simulation.programs.memory.holders import Image
from gong.introspection.parts import Cached

KINDS: Final = (count, Cached)


class Copies:
    """The objects that replace the originals for one incarnation."""

    def __init__(self, *kinds: type, stand_ins: Mapping[int, Any] | None = None) -> None:
        """`stand_ins` maps the `id` of an original to a replacement that already exists."""
        self._kinds = kinds
        self._copies: dict[int, Any] = dict(stand_ins or {})
        self._originals: dict[int, Any] = {}
        """The originals, by the `id` of their copies."""

    def put_in(self, image: Image) -> Image:
        """Return `image` with fresh copies in place of the originals."""
        for value in _values(image):
            if type(value) in self._kinds and id(value) not in self._copies:
                copy = self._copies[id(value)] = _copy(value)
                self._originals[id(copy)] = value
        return exchange(image, self._copies)

    def take_out(self, image: Image) -> Image:
        """Return `image` with the originals in place of the copies."""
        return exchange(image, self._originals)


def has_any(image: Image, stand_ins: Mapping[int, Any]) -> bool:
    """Whether `image` contains anything that has to be replaced."""
    return any(type(value) in KINDS or id(value) in stand_ins for value in _values(image))


def _values(image: Image) -> Any:  # noqa: ANN401 - whatever is in it
    return image.values() if isinstance(image, dict) else image


def exchange(image: Image, others: Mapping[int, Any]) -> Image:
    """Return `image` with each value whose `id` is in `others` replaced."""
    if isinstance(image, dict):
        return {key: others.get(id(value), value) for key, value in image.items()}
    return [others.get(id(value), value) for value in image] if isinstance(image, list) else image


def _copy(value: Any) -> Any:  # noqa: ANN401 - one of KINDS
    if isinstance(value, Cached):
        again = lru_cache(**value.cache_parameters())(value.__wrapped__)
        return update_wrapper(again, value.__wrapped__)
    # `copy` does not support counters, so rebuild the counter from its repr.
    return count(*literal_eval(f"({repr(value).removeprefix('count(').removesuffix(')')},)"))
