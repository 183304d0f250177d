"""Rebuild the values that `values` has encoded. That module describes the format.

Filling a column at a time is fast, but a shared or deferred object may still be empty when another one
receives it. That matters only to the application's `__hash__` and `__setstate__`. Data that has both is
therefore built one object at a time, with the parts first, as `copy.deepcopy` does.
"""

from collections import OrderedDict, defaultdict, deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain, islice, repeat
from operator import ior
from typing import Any, Final

import cbor2

from gong.node.errors import ClassMismatch
from gong.node.replicated.classes import COLLECTIONS, MAPPINGS, Classes, Shape

MIXED, SHARED = 0, 1
VALUES, NUMBERED, LATER = 0, 1, 2
"""Whether instances have an identity, and whether their parts are deferred."""
NOTHING, ATTRIBUTES, STATES, FIELDS = 0, 1, 2, 3
"""What follows the contents. The data says so, because the class may have changed since."""

DEFAULTS: Final = b"\x5a"
"""In CBOR, this starts a byte string whose length follows in four bytes."""

_IMMUTABLE: Final = (tuple, frozenset)


def comparable(data: bytes) -> bytes:
    """Return the part of an encoding that stays the same when a dataclass gains a field."""
    return data[5 + int.from_bytes(data[1:5]) :] if data.startswith(DEFAULTS) else data


def read(classes: Classes, data: bytes) -> list[Any]:
    """Return new copies of the encoded values."""
    columns = comparable(data)
    defaults = {} if columns is data else cbor2.loads(data[5 : -len(columns)])
    items = cbor2.loads(columns)
    if len(items) == 1:  # only atoms, as in most calls
        return list(items[0])
    with suppress(_OrderMattersError):
        return _Reader(classes, items, defaults).read()
    return _DepthFirstReader(classes, items, defaults).read()


class _OrderMattersError(Exception):
    """The application's code could see an object that is not complete."""


class _Reader:
    def __init__(self, classes: Classes, items: list[Any], defaults: dict[str, bytes]) -> None:
        self._classes = classes
        self._next = iter(items).__next__
        self._defaults = defaults
        self._objects: list[Any] = []
        self._deferred: list[tuple[Shape, list[Any]]] = []
        self._is_delicate = self._has_gaps = False

    def read(self) -> list[Any]:
        values = self._column()
        for shape, deferred in self._deferred:  # it grows meanwhile
            self._fill(shape, deferred)
        return values

    def _column(self) -> list[Any]:
        head = self._next()
        if type(head) is list:
            return head
        if head == MIXED:
            groups = self._next()
            columns = [iter(self._column()) for _ in range(max(groups) + 1)]
            return list(map(next, map(columns.__getitem__, groups)))
        if head == SHARED:
            self._has_gaps = True
            self._column()
            values = list(map(self._objects.__getitem__, self._next()))
        else:
            values = self._instances(self._classes.named(head), self._next())
        self._check_order()
        return values

    def _check_order(self) -> None:
        if self._is_delicate and self._has_gaps:
            raise _OrderMattersError

    def _instances(self, shape: Shape, number: int) -> list[Any]:
        if shape.conversion is not None:
            return list(map(shape.conversion[1], self._built(self._column())))
        self._is_delicate |= shape.is_delicate
        form, values = self._next(), self._create(shape, number)
        if form != VALUES:
            self._objects += values
        if form == LATER:
            self._has_gaps = True
            self._deferred.append((shape, values))
        else:
            self._fill(shape, values)
        return values

    def _built(self, column: list[Any]) -> list[Any]:
        return column

    def _create(self, shape: Shape, number: int) -> list[Any]:
        contents = [self._contents(shape.base)] if shape.base in _IMMUTABLE else []
        return list(map(shape.base.__new__, repeat(shape.kind, number), *contents))

    def _fill(self, shape: Shape, values: list[Any]) -> None:
        if shape.base not in _IMMUTABLE:
            _put(shape.base, values, self._settings(shape.base), self._contents(shape.base))
        _set_states(shape, values, self._states(shape))

    def _settings(self, base: type) -> Iterable[Any]:
        return self._column() if base in (defaultdict, deque) else repeat(None)

    def _contents(self, base: type) -> Iterable[Iterable[Any]]:
        """Return the items of each instance, which must be consumed in order."""
        if base in MAPPINGS:
            lengths, keys, items = self._next(), self._column(), self._column()
            keys = keys * len(lengths) if len(keys) < len(items) else keys
            return map(islice, repeat(zip(keys, items, strict=True)), lengths)
        if base in COLLECTIONS:
            lengths = self._next()
            return map(islice, repeat(iter(self._column())), lengths)
        return self._column() if base is bytearray else repeat(())

    def _states(self, shape: Shape) -> Iterable[Any]:
        form = self._next()
        if form == FIELDS:
            found: dict[str, Any] = {name: self._column() for name in self._next()}
            columns = [found.pop(name, None) or self._default(shape, name) for name in shape.fields]
            if found:
                raise ClassMismatch(f"this member's {shape.name} lacks the field {min(found)}")
            rows = zip(*columns, strict=False) if columns else repeat(())
            return map(ior, map(dict, map(zip, repeat(shape.fields), rows)), self._contents(dict))
        if form == ATTRIBUTES:
            return map(dict, self._contents(dict))
        return self._column() if form == STATES else ()

    def _default(self, shape: Shape, name: str) -> Iterator[Any]:
        if stored := self._defaults.get(f"{shape.name}.{name}"):
            return repeat(read(self._classes, stored)[0])
        if name not in shape.defaults:
            raise ClassMismatch(f"the new field {shape.name}.{name} lacks a constant default")
        return repeat(shape.defaults[name])


@dataclass(slots=True, eq=False)
class _Plan:
    """Stands for an instance until it is built. Its parts are values or other plans."""

    shape: Shape
    value: Any = None
    setting: Any = None
    contents: Any = ()
    state: Any = None
    is_begun: bool = False


class _DepthFirstReader(_Reader):
    def read(self) -> list[Any]:
        self._hashes: list[tuple[object, int]] = []
        values = self._built(super().read())
        for key, used in self._hashes:
            if hash(key) != used:
                raise ValueError(f"a {type(key).__name__} is in a cycle on which its hash depends")
        return values

    def _check_order(self) -> None:
        """Plans can be read in any order."""

    def _create(self, shape: Shape, number: int) -> list[Any]:
        return [_Plan(shape) for _ in range(number)]

    def _fill(self, shape: Shape, values: list[Any]) -> None:
        parts = self._settings(shape.base), self._contents(shape.base)
        for plan, setting, contents in zip(values, *parts, strict=False):
            plan.setting, plan.contents = setting, list(contents)
        for plan, state in zip(values, self._states(shape), strict=False):
            plan.state = state

    def _built(self, column: list[Any]) -> list[Any]:
        stack = [iter(column)]
        while stack:
            for part in stack[-1]:
                if type(part) is _Plan and not part.is_begun:
                    part.is_begun = True
                    stack.append(self._build(part))
                    break
            else:
                stack.pop()
        return list(map(_value, column))

    def _build(self, plan: _Plan) -> Iterator[Any]:
        """Build one instance, and yield each part that must be built before this can go on."""
        shape, base, state = plan.shape, plan.shape.base, plan.state
        if base in _IMMUTABLE:
            yield from plan.contents
            plan.value = base.__new__(shape.kind, self._items(plan))
        else:
            plan.value = base.__new__(shape.kind)
        if type(state) is dict:
            # In a cycle, the instance is hashed early. So it gets each attribute as soon as possible.
            shape.set_attributes(plan.value, {name: _value(part) for name, part in state.items()})
            for name, part in state.items():
                if type(part) is _Plan:
                    yield part
                    state[name] = part.value
                    shape.set_attributes(plan.value, {name: part.value})
        if base not in _IMMUTABLE:
            yield from chain.from_iterable(plan.contents) if base in MAPPINGS else plan.contents
            _put(base, [plan.value], [plan.setting], [self._items(plan)])
        yield state
        _set_states(shape, [plan.value], [_value(state)])

    def _items(self, plan: _Plan) -> list[Any]:
        if plan.shape.base in MAPPINGS:
            items = [(_value(key), _value(item)) for key, item in plan.contents]
            self._hashes += ((key, hash(key)) for key, _ in items)
        else:
            items = list(map(_value, plan.contents))
            if plan.shape.base in (set, frozenset):
                self._hashes += ((key, hash(key)) for key in items)
        return items


def _value(part: object) -> Any:  # noqa: ANN401 - any value
    return part.value if type(part) is _Plan else part


def _put(base: Any, values: list[Any], settings: Iterable[Any], contents: Iterable[Any]) -> None:  # noqa: ANN401
    """Give mutable instances the contents that their built-in base class holds."""
    if base is defaultdict:
        _run(map(base.__init__, values, settings))
    if base is OrderedDict:  # its `update` would call the `__setitem__` of a subclass
        for value, pairs in zip(values, contents, strict=True):
            for key, item in pairs:
                base.__setitem__(value, key, item)
    elif base in MAPPINGS:
        _run(map(dict.update, values, contents))
    elif base is deque:
        _run(map(base.__init__, values, contents, settings))
    elif base in (list, set, bytearray):
        _run(map(base.__init__, values, contents))


def _set_states(shape: Shape, values: list[Any], states: Iterable[Any]) -> None:
    hook = getattr(shape.kind, "__setstate__", None) if shape.has_hooks else None
    for value, state in zip(values, states, strict=False):
        if state is not None:
            (hook or shape.set_attributes)(value, state)


def _run(steps: Iterator[object]) -> None:
    deque(steps, maxlen=0)
