"""Put the items of a set into an order that is the same in every process."""

from collections.abc import Iterator
from itertools import chain, repeat
from typing import Any, Final
from uuid import UUID

import cbor2

from gong.node.replicated.classes import COLLECTIONS, MAPPINGS, Classes, UnsupportedError
from gong.node.replicated.models import ATOMS
from gong.node.state_machine.digest import hashed

_LEVELS: Final = (1, 2, 4, 8, 16, 32, 100)
"""An item may refer to the whole object, so it is examined only until it differs from the others."""

_SORTABLE: Final = ({str}, {int}, {bytes})


class Ordering:
    """Sorts the sets of one encoding, during which no value changes."""

    def __init__(self, classes: Classes) -> None:
        self._classes = classes
        self._known: dict[tuple[int, int], tuple[int, object]] = {}
        """Each digest is kept with its value, whose `id` could otherwise be used again."""

    def each_sorted(self, sets: list[list[Any]]) -> Iterator[list[Any]]:
        """Like `sorted` for each of many sets."""
        kinds = set(map(type, chain.from_iterable(sets)))
        return map(sorted if kinds in _SORTABLE else self.sorted, sets)

    def sorted(self, items: list[Any]) -> list[Any]:
        """Return the items in their order. Raises UnsupportedError."""
        kinds = set(map(type, items))
        if kinds in _SORTABLE:
            return sorted(items)
        parts = chain.from_iterable(items)
        are_flat_tuples = kinds == {tuple} and ATOMS.issuperset(map(type, parts))
        if are_flat_tuples or kinds <= ATOMS | {UUID}:
            return sorted(items, key=ascii)
        for item in items:
            kind: Any = type(item)
            if item is not None and kind.__hash__ is object.__hash__:
                what = (
                    "an object that is compared by identity, in a set (use a list or a dictionary)"
                )
                raise UnsupportedError(item, what)
        for levels in _LEVELS:
            digests = {id(item): self._digest(item, levels) for item in items}
            if len(set(digests.values())) == len(items):
                break
        return sorted(items, key=lambda item: digests[id(item)])

    def _digest(self, value: Any, levels: int) -> int:  # noqa: ANN401 - any value
        if type(value) is str:
            return hashed(value.encode(errors="surrogatepass"))
        if type(value) in ATOMS:
            return hashed(b"\xff" + cbor2.dumps(value))
        if not levels:
            return 0
        if known := self._known.get((id(value), levels)):
            return known[0]
        shape = self._classes.shape_of(value)
        contents = list[Any]()
        if shape.base in MAPPINGS:
            contents += chain.from_iterable(shape.base.items(value))
        elif shape.base in (*COLLECTIONS, bytearray):
            contents += shape.base.__iter__(value)
        digests = list(map(self._digest, contents, repeat(levels - 1)))
        if shape.base in (set, frozenset):
            digests.sort()
        if shape.conversion is not None:
            parts = [shape.conversion[0](value)]
        elif shape.has_hooks:
            parts = [value.__getstate__()]
        else:
            parts = []
            for name, part in shape.attributes(value).items():
                if not shape.are_default(name, [part]):  # a new field must not change the order
                    parts += name, part
        digests += map(self._digest, parts, repeat(levels - 1))
        digest = hashed(f"{shape.name}{digests}".encode())
        self._known[id(value), levels] = digest, value
        return digest
