"""Encode Python values as CBOR, with their types, their order and their shared references.

A member does nothing else while it encodes its object. So values are not visited one by one, but in
columns: all items of a list form one column, all attributes of those items form the next, and the
loops over a column run in C. The result is one flat CBOR array, in which a column is one of:

    [atom, …]                          None, booleans, numbers, strings and bytes
    0, [group, …], column…             values of several types: the group of each, and the groups
    1, column, [number, …]             the objects that are new, and the number of each reference
    class, count, parts…               instances of one class: see `_Writer._parts`

Mutable objects are numbered as they appear. Equal object graphs have equal bytes in every process, so
the members can compare digests of these bytes. Sets are sorted for that reason.

A dataclass has a column for each field, unless all of that column is the field's default. Adding a field
therefore changes no digest. The omitted defaults precede the array in a byte string, which is not
compared, so that stored values survive a change of a default.
"""

from collections import defaultdict, deque
from collections.abc import Collection, Iterator
from itertools import chain, compress, count, islice
from operator import attrgetter, itemgetter
from typing import Any, Final

import cbor2

from gong.node.errors import ClassMismatch, NotEncodable
from gong.node.replicated.classes import (
    ATOMS,
    COLLECTIONS,
    MAPPINGS,
    Classes,
    Shape,
    UnsupportedError,
)
from gong.node.replicated.ordering import Ordering
from gong.node.replicated.reading import (
    ATTRIBUTES,
    DEFAULTS,
    FIELDS,
    LATER,
    MIXED,
    NOTHING,
    NUMBERED,
    SHARED,
    STATES,
    VALUES,
    read,
)

_DEFERRED_DEPTH: Final = 32
"""The parts of deeper objects follow at the end, so that a linked list does not exhaust the stack."""

_DEPTH_MAX: Final = 100
"""Immutable values cannot be deferred. A fixed limit refuses the same values on every member."""

_SETTING: Final = {defaultdict: attrgetter("default_factory"), deque: attrgetter("maxlen")}

_flat: Final = chain.from_iterable


def encode(classes: Classes, values: list[Any], names: Collection[str]) -> bytes:
    """Encode values. Raises NotEncodable, whose message calls the last values by `names`."""
    try:
        if ATOMS.issuperset(map(type, values)):
            return cbor2.dumps([values])
        writer = _Writer(classes)
        data = writer.write(values)
        # Bytes that cannot be decoded would stop all members, or replace the log with a useless file.
        if writer.is_delicate and _Writer(classes).write(read(classes, data)) != data:
            raise ValueError("a decoded copy differs from the original")  # noqa: TRY301
    except MemoryError:
        raise
    except Exception as error:
        named = zip(names, values[-len(names) :], strict=False)
        raise NotEncodable(_explain(classes, dict(named), error)) from None
    return data


def decode(classes: Classes, data: bytes) -> list[Any]:
    """Return new copies of the encoded values. Raises ClassMismatch."""
    try:
        return read(classes, data)
    except (ClassMismatch, MemoryError):
        raise
    except Exception as error:
        raise ClassMismatch(f"a value does not fit this member's classes: {error!r}") from error


class _Writer:
    def __init__(self, classes: Classes) -> None:
        self._classes = classes
        self._out: list[Any] = []
        self._numbers: dict[int, int] = {}
        self._alive: list[list[Any]] = []
        """The numbered objects, because the `id` of a temporary one could be used again."""
        self._deferred: deque[tuple[Shape, list[Any]]] = deque()
        self._ordering = Ordering(classes)
        self._defaults: dict[str, bytes] = {}
        self.is_delicate = False

    def write(self, values: list[Any]) -> bytes:
        self._column(values, 0)
        while self._deferred:
            self._parts(*self._deferred.popleft(), 0)
        if not self._defaults:
            return cbor2.dumps(self._out)
        defaults = cbor2.dumps(self._defaults)
        return DEFAULTS + len(defaults).to_bytes(4) + defaults + cbor2.dumps(self._out)

    def _column(self, values: list[Any], depth: int) -> None:
        if ATOMS.issuperset(map(type, values)):
            self._out.append(values)
            return
        kinds = dict.fromkeys(map(type, values), 0)
        if len(kinds) == 1:
            self._instances(values, depth + 1)
            return
        others = [kind for kind in kinds if kind not in ATOMS]
        kinds.update(zip(others, count(1)))
        groups = list(map(kinds.__getitem__, map(type, values)))
        self._out += MIXED, _packed(groups)
        for group in range(len(others) + 1):
            self._column(list(compress(values, map(group.__eq__, groups))), depth)

    def _instances(self, values: list[Any], depth: int) -> None:
        if depth > _DEPTH_MAX:
            raise UnsupportedError(values[0], f"nested more than {_DEPTH_MAX} levels deep")
        shape, numbers = self._classes.shape_of(values[0]), self._numbers
        self.is_delicate |= shape.is_delicate
        if shape.has_identity:
            new = dict(zip(map(id, values), count(len(numbers))))
            if len(new) < len(values) or not numbers.keys().isdisjoint(new.keys()):
                self._out.append(SHARED)
                unseen = {id(value): value for value in values if id(value) not in numbers}
                self._column(list(unseen.values()), depth - 1)
                self._out.append(list(map(numbers.__getitem__, map(id, values))))
                return
            numbers.update(new)
            self._alive.append(values)
        self._out += shape.name, len(values)
        if shape.conversion is not None:
            self._column(list(map(shape.conversion[0], values)), depth)
        elif shape.has_identity and depth > _DEFERRED_DEPTH:
            self._out.append(LATER)
            self._deferred.append((shape, values))
        else:
            self._out.append(NUMBERED if shape.has_identity else VALUES)
            self._parts(shape, values, depth)

    def _parts(self, shape: Shape, values: list[Any], depth: int) -> None:
        """Write the contents that the built-in base class holds, and then the attributes."""
        base = shape.base
        if base in _SETTING:
            self._column(list(map(_SETTING[base], values)), depth)
        if base in MAPPINGS:
            self._mappings(base, values, depth)
        elif base is bytearray:
            self._column(list(map(bytes, values)), depth)
        elif base in COLLECTIONS:
            self._out.append(_packed(list(map(base.__len__, values))))
            items = map(base.__iter__, values)
            if base in (set, frozenset):
                items = map(self._ordering.sorted, map(list, items))
            self._column(list(_flat(items)), depth)
        if shape.has_hooks:
            self._out.append(STATES)
            self._column([value.__getstate__() for value in values], depth)
        elif shape.slots or shape.has_dict:
            attributes: Any = shape.attributes if shape.slots else vars
            self._attributes(shape, list(map(attributes, values)), depth)
        else:
            self._out.append(NOTHING)

    def _attributes(self, shape: Shape, rows: list[dict[str, Any]], depth: int) -> None:
        """Write the fields, if all instances start with them, and then the other attributes."""
        size = len(shape.fields)
        if size and all(names[:size] == shape.fields for names in set(map(tuple, rows))):
            columns = {name: list(map(itemgetter(name), rows)) for name in shape.fields}
            for name in shape.defaults:
                if shape.are_default(name, columns[name]):
                    default = _Writer(self._classes).write(columns.pop(name)[:1])
                    self._defaults[f"{shape.name}.{name}"] = default
            self._out += FIELDS, list(columns)
            for column in columns.values():
                self._column(column, depth)
            if max(map(len, rows)) == size:
                rows = [{}] * len(rows)
            else:
                rows = [dict(islice(row.items(), size, None)) for row in rows]
        else:
            self._out.append(ATTRIBUTES)
        self._mappings(dict, rows, depth)

    def _mappings(self, base: Any, values: list[Any], depth: int) -> None:  # noqa: ANN401 - a class
        """Write lengths, keys and values. If all have the same strings as keys, those appear once."""
        lengths = list(map(base.__len__, values))
        keys = list(_flat(map(base.keys, values)))
        if len(values) > 1 and {str}.issuperset(map(type, keys)):
            first = keys[: lengths[0]]
            if len(first) * len(values) == len(keys) and first * len(values) == keys:
                keys = first
        self._out.append(_packed(lengths))
        self._column(keys, depth)
        self._column(list(_flat(map(base.values, values))), depth)


def _packed(numbers: list[int]) -> bytes | list[int]:
    """Return small numbers as bytes, which are much faster to encode and are read in the same way."""
    return bytes(numbers) if max(numbers) <= 0xFF else numbers


def _explain(classes: Classes, named: dict[str, Any], error: Exception) -> str:
    """Say which value caused `error`, and by which path it is reached."""
    if isinstance(error, UnicodeEncodeError):
        error = UnsupportedError(error.object, "a string with a lone surrogate")
    if not isinstance(error, UnsupportedError):
        return f"{' or '.join(named)} cannot be encoded and decoded again: {error!r}"
    queue, seen = deque(named.items()), dict[int, object]()
    while queue:
        path, value = queue.popleft()
        if value is error.value:
            return f"{path} cannot be encoded, because it is {error}"
        if type(value) not in ATOMS and id(value) not in seen:
            seen[id(value)] = value
            queue.extend((f"{path}{step}"[:200], part) for step, part in _steps(classes, value))
    return f"a part of {' or '.join(named)} cannot be encoded, because it is {error}"


def _steps(classes: Classes, value: Any) -> Iterator[tuple[str, object]]:  # noqa: ANN401 - any value
    try:
        shape = classes.shape_of(value)
    except UnsupportedError:
        return
    if shape.base is defaultdict:
        yield ".default_factory", value.default_factory
    if shape.base in MAPPINGS:
        for key, item in dict.items(value):
            yield ".keys()[…]", key
            yield f"[{key!r:.40}]" if type(key) in ATOMS else "[…]", item
    elif shape.base in COLLECTIONS:
        for index, item in enumerate(value):
            yield "{…}" if shape.base in (set, frozenset) else f"[{index}]", item
    for name, item in shape.attributes(value).items():
        yield f".{name}", item
