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
"""

from collections import OrderedDict, defaultdict, deque
from collections.abc import Collection, Iterator
from itertools import chain, compress, count, islice, repeat
from operator import attrgetter
from typing import Any, Final
from uuid import UUID

import cbor2

from gong.node.errors import ClassMismatch, NotEncodable
from gong.node.replicated.classes import ATOMS, Classes, Shape, UnsupportedError

_MIXED, _SHARED = 0, 1
_VALUES, _NUMBERED, _LATER = 0, 1, 2
"""Whether instances have an identity, and whether their parts are deferred."""
_NOTHING, _ATTRIBUTES, _STATES = 0, 1, 2
"""What follows the contents. The data says so, because the class may have changed since."""

_DEFERRED_DEPTH: Final = 32
"""The parts of deeper objects follow at the end, so that a linked list does not exhaust the stack."""

_DEPTH_MAX: Final = 100
"""Immutable values cannot be deferred. A fixed limit refuses the same values on every member."""

_SETTING: Final = {defaultdict: attrgetter("default_factory"), deque: attrgetter("maxlen")}
_MAPPINGS: Final = (dict, OrderedDict, defaultdict)
_COLLECTIONS: Final = (list, deque, set, tuple, frozenset)

_flat: Final = chain.from_iterable


def encode(classes: Classes, values: list[Any], names: Collection[str]) -> bytes:
    """Encode values. Raises NotEncodable, whose message calls the last values by `names`."""
    try:
        if ATOMS.issuperset(map(type, values)):
            return cbor2.dumps([values])
        writer = _Writer(classes)
        data = writer.write(values)
        # Bytes that cannot be decoded would stop all members, or replace the log with a useless file.
        if writer.is_delicate and _Writer(classes).write(_Reader(classes, data).read()) != data:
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
        return _Reader(classes, data).read()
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
        self.is_delicate = False

    def write(self, values: list[Any], depth: int = 0) -> bytes:
        self._column(values, depth)
        while self._deferred:
            self._parts(*self._deferred.popleft(), depth)
        return cbor2.dumps(self._out)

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
        self._out += _MIXED, _packed(groups)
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
                self._out.append(_SHARED)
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
            self._out.append(_LATER)
            self._deferred.append((shape, values))
        else:
            self._out.append(_NUMBERED if shape.has_identity else _VALUES)
            self._parts(shape, values, depth)

    def _parts(self, shape: Shape, values: list[Any], depth: int) -> None:
        """Write the contents that the built-in base class holds, and then the attributes."""
        base = shape.base
        if base in _SETTING:
            self._column(list(map(_SETTING[base], values)), depth)
        if base in _MAPPINGS:
            self._mappings(base, values, depth)
        elif base is bytearray:
            self._column(list(map(bytes, values)), depth)
        elif base in _COLLECTIONS:
            self._out.append(_packed(list(map(base.__len__, values))))
            items = map(base.__iter__, values)
            if base in (set, frozenset):
                items = map(self._sorted, map(list, items), repeat(depth))
            self._column(list(_flat(items)), depth)
        if shape.has_hooks:
            self._out.append(_STATES)
            self._column([value.__getstate__() for value in values], depth)
        elif shape.slots or shape.has_dict:
            self._out.append(_ATTRIBUTES)
            attributes: Any = shape.attributes if shape.slots else vars
            self._mappings(dict, list(map(attributes, values)), depth)
        else:
            self._out.append(_NOTHING)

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

    def _sorted(self, items: list[Any], depth: int) -> list[Any]:
        kinds = set(map(type, items))
        if kinds in ({str}, {int}, {bytes}):
            return sorted(items)
        if kinds <= ATOMS | {UUID} or (
            kinds == {tuple} and ATOMS.issuperset(map(type, _flat(items)))
        ):
            return sorted(items, key=ascii)
        return sorted(items, key=lambda item: self._sort_key(item, depth))

    def _sort_key(self, item: object, depth: int) -> bytes:
        if item is not None and type(item).__hash__ is object.__hash__:
            what = "an object that is compared by identity, in a set (use a list or a dictionary)"
            raise UnsupportedError(item, what)
        return _Writer(self._classes).write([item], depth)


class _Reader:
    def __init__(self, classes: Classes, data: bytes) -> None:
        self._classes = classes
        self._next = iter(cbor2.loads(data)).__next__
        self._objects: list[Any] = []
        self._deferred: list[tuple[Shape, list[Any]]] = []

    def read(self) -> list[Any]:
        values = self._column()
        for shape, deferred in self._deferred:  # it grows meanwhile
            self._fill(shape, deferred)
        return values

    def _column(self) -> list[Any]:
        head = self._next()
        if type(head) is list:
            return head
        if head == _MIXED:
            groups = self._next()
            columns = [iter(self._column()) for _ in range(max(groups) + 1)]
            return list(map(next, map(columns.__getitem__, groups)))
        if head == _SHARED:
            self._column()
            return list(map(self._objects.__getitem__, self._next()))
        return self._instances(self._classes.named(head), self._next())

    def _instances(self, shape: Shape, number: int) -> list[Any]:
        if shape.conversion is not None:
            return list(map(shape.conversion[1], self._column()))
        form, kinds = self._next(), repeat(shape.kind, number)
        if shape.base in (tuple, frozenset):
            values = list(map(shape.base.__new__, kinds, self._collections()))
        else:
            values = list(map(shape.base.__new__, kinds))
        if form != _VALUES:
            self._objects += values
        if form == _LATER:
            self._deferred.append((shape, values))
        else:
            self._fill(shape, values)
        return values

    def _fill(self, shape: Shape, values: list[Any]) -> None:
        base = shape.base
        if base is defaultdict:
            _run(map(base.__init__, values, self._column()))
        if base is OrderedDict:  # its `update` would call the `__setitem__` of a subclass
            for value, pairs in zip(values, self._mappings(), strict=True):
                for key, item in pairs:
                    base.__setitem__(value, key, item)
        elif base in _MAPPINGS:
            _run(map(dict.update, values, self._mappings()))
        elif base is deque:
            limits = self._column()
            _run(map(base.__init__, values, self._collections(), limits))
        elif base is bytearray:
            _run(map(base.__init__, values, self._column()))
        elif base in (list, set):
            _run(map(base.__init__, values, self._collections()))
        if (form := self._next()) != _NOTHING:
            states: Any = self._column() if form == _STATES else map(dict, self._mappings())
            hook = getattr(shape.kind, "__setstate__", None) if shape.has_hooks else None
            for value, state in zip(values, states, strict=True):
                if state is not None:
                    (hook or shape.set_attributes)(value, state)

    def _collections(self) -> Iterator[Iterator[Any]]:
        lengths = self._next()
        return map(islice, repeat(iter(self._column())), lengths)

    def _mappings(self) -> Iterator[Iterator[tuple[Any, Any]]]:
        lengths, keys, items = self._next(), self._column(), self._column()
        if len(keys) < len(items):
            keys *= len(lengths)
        return map(islice, repeat(zip(keys, items, strict=True)), lengths)


def _run(steps: Iterator[object]) -> None:
    deque(steps, maxlen=0)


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
    if shape.base in _MAPPINGS:
        for key, item in dict.items(value):
            yield ".keys()[…]", key
            yield f"[{key!r:.40}]" if type(key) in ATOMS else "[…]", item
    elif shape.base in _COLLECTIONS:
        for index, item in enumerate(value):
            yield "{…}" if shape.base in (set, frozenset) else f"[{index}]", item
    for name, item in shape.attributes(value).items():
        yield f".{name}", item
