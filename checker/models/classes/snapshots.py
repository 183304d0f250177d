"""Turn a mutable object into a hashable snapshot, and a snapshot into a new object.

Objects are rebuilt from nothing but their snapshots, so equal snapshots behave identically. A snapshot
keeps what a method can observe: types (1, 1.0 and True differ), the order of dictionaries, and which
references lead to the same mutable object. It does not keep the order of a set or the identity of strings
and tuples. A pickle does, and so would tell equal states apart, differently in each process.

Objects are taken apart with `__reduce_ex__`, as `copy` does. Snapshots never come from a file.
"""

import copyreg
import marshal
import re
from collections import OrderedDict, deque
from collections.abc import Iterable
from enum import Enum
from gc import get_referents
from itertools import chain
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any, Final

from msgspec import Struct

Node = Any
"""An atom, or a tuple that begins with one of the tags below."""

_TREE, _TUPLE, _LIST, _DICT, _SET, _FROZENSET, _OBJECT, _LATER, _SEEN, _CONSTANT = range(10)

_ATOMS: Final = frozenset({type(None), bool, int, float, complex, str, bytes})
_TREES: Final = frozenset({tuple, list, dict})
_IN_TREES: Final = _ATOMS | _TREES
_CONTAINERS: Final[tuple[Any, ...]] = (list, deque, OrderedDict, dict)
_CONSTANTS: Final = (type, FunctionType, ModuleType, Enum, re.Pattern)

_MARSHAL_VERSION: Final = 2
"""The last version that does not record which values are identical."""

_DEPTH_MAX: Final = 50
"""Deeper objects are put off, so that a linked list does not exhaust the stack."""


class Snapshot(Struct, frozen=True):
    """The complete state of an object."""

    data: bytes
    constants: tuple[Any, ...]
    """The classes, functions and sentinels to which `data` refers by position. Copies share them."""


class UncopyableError(Exception):
    """A part of an object cannot be copied. The message is a noun phrase for that part."""


class _SharedError(Exception):
    """A list or a dictionary that was stored as a part of a tree has a second reference."""


def snapshot(value: object) -> Snapshot:
    """Return the snapshot of a value.

    Raises:
        UncopyableError: a part of the value cannot be copied.
    """
    try:
        try:
            return _Writer(finds_trees=True).write(value)
        except _SharedError:
            return _Writer(finds_trees=False).write(value)
    except RecursionError:
        raise UncopyableError("data that is nested too deeply") from None


def restored(state: Snapshot, sets: type = set) -> Any:  # noqa: ANN401 - whatever was stored
    """Return a new object, which shares nothing mutable with any other. Its sets have the type `sets`."""
    return _Reader(state.constants, sets).read(marshal.loads(state.data))  # noqa: S302 - see above


class _Writer:
    def __init__(self, *, finds_trees: bool, enters_sets: bool = True) -> None:
        self._finds_trees, self._enters_sets = finds_trees, enters_sets
        self._numbers: dict[int, int] = {}
        """The number of each mutable object, by its identity."""
        self._alive: list[object] = []
        """Keeps the temporary results of `__reduce_ex__` alive, whose identities would be reused."""
        self._in_trees: set[int] = set()
        self._constants: dict[int, tuple[int, object]] = {}
        self._later: list[object] = []

    def write(self, value: object) -> Snapshot:
        nodes = [self._node(value, 0)]
        nodes += (self._node(state, 0) for state in self._later)  # that list grows meanwhile
        constants = tuple(constant for _, constant in self._constants.values())
        return Snapshot(marshal.dumps(nodes, _MARSHAL_VERSION), constants)

    def _nodes(self, values: Iterable[object], depth: int) -> list[Node]:
        return [one if type(one) in _ATOMS else self._node(one, depth + 1) for one in values]

    def _node(self, value: Any, depth: int) -> Node:  # noqa: ANN401 - any part
        kind = type(value)
        if kind in _ATOMS:
            return value
        if (known := self._constants.get(id(value))) is not None:
            return _CONSTANT, known[0]
        if id(value) in self._numbers:
            return _SEEN, self._numbers[id(value)]
        if id(value) in self._in_trees:
            raise _SharedError
        self._alive.append(value)
        if kind in _TREES and self._finds_trees and self._is_tree(value):
            return _TREE, value
        if kind in _TREES or kind in (set, frozenset):
            return self._container(value, depth)
        return self._object(value, depth)

    def _container(self, value: Any, depth: int) -> Node:  # noqa: ANN401 - a built-in container
        kind = type(value)
        if kind is tuple:
            return _TUPLE, self._nodes(value, depth)
        if kind is frozenset:
            return _FROZENSET, self._nodes(self._in_order(value), depth)
        self._numbers[id(value)] = len(self._numbers)
        if kind is dict:
            return _DICT, self._nodes(value, depth), self._nodes(value.values(), depth)
        if kind is set:
            return _SET, self._nodes(self._in_order(value), depth)
        return _LIST, self._nodes(value, depth)

    def _is_tree(self, value: Any) -> bool:  # noqa: ANN401 - a tuple, list or dictionary
        """Whether `marshal` can store the value as it is. This walks one level at a time, mostly in C."""
        level, mutable = [value], []
        for _ in range(_DEPTH_MAX):
            mutable += [id(one) for one in level if type(one) is not tuple]
            values = [one.values() for one in level if type(one) is dict]
            parts = [*chain.from_iterable(level), *chain.from_iterable(values)]
            kinds = set(map(type, parts))
            if not kinds <= _IN_TREES:
                return False
            distinct = set(mutable)
            if len(distinct) < len(mutable) or not self._numbers.keys().isdisjoint(distinct):
                return False
            if kinds <= _ATOMS:
                if not self._in_trees.isdisjoint(distinct):
                    raise _SharedError
                self._in_trees |= distinct
                return True
            level = [one for one in parts if type(one) in _TREES]
        return False

    def _in_order(self, items: set[Any] | frozenset[Any]) -> list[Any]:
        """Return the items in an order that depends on neither their hashes nor their history."""
        kinds = set(map(type, items))
        if kinds in ({str}, {int}):
            return sorted(items)
        if kinds <= _ATOMS or (
            kinds == {tuple} and {*map(type, chain.from_iterable(items))} <= _ATOMS
        ):
            return sorted(items, key=lambda item: marshal.dumps(item, _MARSHAL_VERSION))
        if not self._enters_sets and type(items) is not frozenset:
            return []  # an item may refer back to the set
        return sorted(items, key=_rank)

    def _object(self, value: Any, depth: int) -> Node:  # noqa: ANN401 - any object
        parts = _taken_apart(value)
        if parts is None:
            self._constants[id(value)] = len(self._constants), value
            return _CONSTANT, len(self._constants) - 1
        make, arguments, state, items, pairs, setter = parts
        if isinstance(value, set | frozenset) and arguments == ([*value],):
            arguments = (self._in_order(value),)
        call = self._nodes((make, *arguments), depth)
        self._numbers[id(value)] = len(self._numbers)
        is_plain = items is pairs is setter is None and not hasattr(type(value), "__setstate__")
        if depth > _DEPTH_MAX and is_plain and not _hashes_contents(value):
            self._later.append(state)
            return _LATER, call
        contents = state, items and tuple(items), pairs and tuple(pairs), setter
        return _OBJECT, call, self._nodes(contents, depth)


def _hashes_contents(value: object) -> bool:
    method: object = type(value).__hash__
    return method not in (None, object.__hash__)


def _rank(item: object) -> tuple[bytes, list[str]]:
    found = _Writer(finds_trees=False, enters_sets=False).write(item)
    return found.data, [repr(constant) for constant in found.constants]


def _taken_apart(value: Any) -> tuple[Any, ...] | None:  # noqa: ANN401 - any object
    """Return the six results of `__reduce_ex__`, or None for a constant that copies can share."""
    kind = type(value)
    if kind is FunctionType and not all(map(_is_constant, _captured(value))):
        raise UncopyableError(f"the function {value.__qualname__}, which refers to mutable data")
    if isinstance(value, Enum):  # members of two enumerations may be equal
        return kind, (value.value,), None, None, None, None
    if _is_constant(value):
        return None
    try:
        reduce = copyreg.dispatch_table.get(kind)
        parts = reduce(value) if reduce else value.__reduce_ex__(4)
    except RecursionError:
        raise
    except Exception as why:
        raise UncopyableError(f"an object of the type {kind.__qualname__}") from why
    return None if isinstance(parts, str) else (*parts, None, None, None, None)[:6]


def _captured(function: FunctionType) -> list[object]:
    """Return the contents of the cells, of which some may be empty."""
    return get_referents(*function.__closure__ or ())


def _is_constant(value: Any) -> bool:  # noqa: ANN401 - any object
    if type(value) in (tuple, frozenset):
        return all(map(_is_constant, value))
    if isinstance(value, BuiltinFunctionType):
        return isinstance(value.__self__, ModuleType | type | None)
    return type(value) in _ATOMS or type(value) is object or isinstance(value, _CONSTANTS)


class _Reader:
    def __init__(self, constants: tuple[Any, ...], sets: type) -> None:
        self._constants, self._sets = constants, sets
        self._objects: list[Any] = []
        self._later: list[Any] = []

    def read(self, nodes: list[Node]) -> Any:  # noqa: ANN401 - whatever was stored
        (value,) = self._values(nodes[:1])
        for number, node in enumerate(nodes[1:]):
            _set_state(self._later[number], *self._values([node]))
        return value

    def _values(self, nodes: list[Node]) -> list[Any]:
        return [self._value(one) if type(one) is tuple else one for one in nodes]

    def _value(self, node: Node) -> Any:  # noqa: ANN401 - any part
        tag, first = node[0], node[1]
        if tag == _TREE:
            return first
        if tag == _CONSTANT:
            return self._constants[first]
        if tag in (_OBJECT, _LATER):
            return self._object(node)
        if tag == _SEEN:
            return self._objects[first]
        if tag in (_TUPLE, _FROZENSET):
            return (tuple if tag == _TUPLE else frozenset)(self._values(first))
        value: Any = [] if tag == _LIST else {} if tag == _DICT else self._sets()
        self._objects.append(value)
        if tag == _LIST:
            value += self._values(first)
        elif tag == _DICT:
            value.update(zip(self._values(first), self._values(node[2]), strict=True))
        else:
            value.update(self._values(first))
        return value

    def _object(self, node: Node) -> Any:  # noqa: ANN401 - any object
        make, *arguments = self._values(node[1])
        self._objects.append(value := make(*arguments))
        if node[0] == _LATER:
            self._later.append(value)
            return value
        state, items, pairs, setter = self._values(node[2])
        if state is not None:
            (setter or _set_state)(value, state)
        # A subclass of a container may have given these methods another meaning.
        base = next((one for one in _CONTAINERS if isinstance(value, one)), type(value))
        for item in items or ():
            base.append(value, item)
        for key, item in pairs or ():
            base.__setitem__(value, key, item)
        return value


def _set_state(value: Any, state: Any) -> None:  # noqa: ANN401 - as in `copy`
    if hasattr(type(value), "__setstate__"):
        value.__setstate__(state)
        return
    attributes, slots = state if isinstance(state, tuple) else (state, None)
    if attributes:
        vars(value).update(attributes)
    for name, item in (slots or {}).items():
        object.__setattr__(value, name, item)
