"""Turn a mutable object into a hashable snapshot, and a snapshot into a new object.

Objects are rebuilt from nothing but their snapshots, so equal snapshots behave identically. A snapshot
keeps what a method can observe: types (1, 1.0 and True differ), the order of dictionaries, and which
references lead to the same mutable object. It does not keep the order of a set or the identity of strings
and tuples. A pickle does, and so would tell equal states apart, differently in each process.

Objects are taken apart with `__reduce_ex__`, as `copy` does, but the usual ones have shortcuts. Snapshots never come from a file.
"""

import copyreg
import itertools
import marshal
import re
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from gc import get_referents
from itertools import chain
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any, Final
from uuid import UUID

from msgspec import Struct

from gong.checker.models.classes.orders import UNORDERED_TYPES, parts_of_unordered
lazy from gong.checker.models.classes.locks import LOCKS, parts_of_lock
lazy from gong.introspection.parts import captured_by

Node = Any
"""An atom, or a tuple that begins with one of the tags below."""

(
    _TREE, _TUPLE, _LIST, _DICT, _SET, _FROZENSET, _OBJECT, _LATER, _SEEN, _CONSTANT, _INSTANCE,
    _FILLED, _FROZENDICT,
) = range(13)  # fmt: skip

_ATOMS: Final = frozenset({type(None), bool, int, float, complex, str, bytes})
_MUTABLE: Final = frozenset({list, dict, set})
_TREES: Final = _MUTABLE | {tuple, frozenset}
"""`marshal` stores these, and sorts the elements of a set."""
_IN_TREES: Final = _ATOMS | _TREES
_CONTAINERS: Final[tuple[Any, ...]] = (list, deque, OrderedDict, dict)
_CONSTANTS: Final = (type, FunctionType, ModuleType, Enum, re.Pattern, sentinel)
_IMMUTABLE: Final = (Enum, Decimal, date, timedelta, UUID)
_COUNTER: Final = re.compile(r"count\((-?\d+)(?:, (-?\d+))?\)")

_FILLABLE: Final[dict[type, Callable[[Any], tuple[Any, tuple[Any, ...], Any]]]] = {
    deque: lambda value: (deque, ((), value.maxlen), list(value)),
    defaultdict: lambda value: (defaultdict, (value.default_factory,), dict(value)),
    OrderedDict: lambda value: (OrderedDict, (), dict(value.items())),
    Counter: lambda value: (Counter, (), dict(value)),
    **dict.fromkeys(UNORDERED_TYPES, parts_of_unordered),
}
"""How to create an empty container of each of these types, and its contents as a list or dictionary."""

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
    return snapshot_and_parts(value)[0]


def snapshot_and_parts(value: object) -> tuple[Snapshot, list[object]]:
    """Like `snapshot`, but also return the mutable objects of which the value consists."""
    if type(value) in _ATOMS:
        return Snapshot(marshal.dumps([value], _MARSHAL_VERSION), ()), []
    try:
        try:
            found = (writer := _Writer(finds_trees=True)).write(value)
        except _SharedError:
            found = (writer := _Writer(finds_trees=False)).write(value)
    except RecursionError:
        raise UncopyableError("data that is nested too deeply") from None
    return found, writer.mutable


def restored(state: Snapshot, sets: type = set) -> Any:  # noqa: ANN401 - whatever was stored
    """Return a new object, which shares nothing mutable with any other. Its sets have the type `sets`."""
    return _Reader(state.constants, sets).read(marshal.loads(state.data))  # noqa: S302 - see above


class _Writer:
    __slots__ = (
        "_alive",
        "_attributes",
        "_constants",
        "_enters_sets",
        "_finds_trees",
        "_in_trees",
        "_later",
        "_numbers",
        "_places",
        "mutable",
    )  # fmt: skip

    def __init__(self, *, finds_trees: bool, enters_sets: bool = True) -> None:
        self._finds_trees, self._enters_sets = finds_trees, enters_sets
        self._numbers: dict[int, int] = {}
        """The number of each mutable object, by its identity."""
        self.mutable: list[object] = []
        """This also keeps temporary objects alive, whose identities would be reused."""
        self._alive: list[object] = []
        """The same for the other objects that have a number."""
        self._in_trees: set[int] = set()
        self._attributes: set[int] = set()
        """The identity of each instance's `__dict__`, which a copy does not share with anything."""
        self._constants: list[object] = []
        self._places: dict[int, int] = {}
        """The position of each constant, by its identity."""
        self._later: list[object] = []

    def write(self, value: object) -> Snapshot:
        nodes = [value if type(value) in _ATOMS else self._node(value, 0)]
        for state in self._later:  # that list grows meanwhile
            nodes += self._nodes((state,), -1)
        if any(one in self._numbers or one in self._in_trees for one in self._attributes):
            raise UncopyableError("a reference to the `__dict__` of an object")
        return Snapshot(marshal.dumps(nodes, _MARSHAL_VERSION), tuple(self._constants))

    def _nodes(self, values: Iterable[object], depth: int) -> list[Node]:
        return [one if type(one) in _ATOMS else self._node(one, depth + 1) for one in values]

    def _node(self, value: Any, depth: int) -> Node:  # noqa: ANN401 - anything but an atom
        kind: type = type(value)
        identity = id(value)
        if identity in self._numbers:
            return _SEEN, self._numbers[identity]
        if identity in self._in_trees:
            raise _SharedError
        if kind in _TREES:
            is_tree = self._finds_trees and self._is_tree(value)
            return (_TREE, value) if is_tree else self._container(value, depth)
        if kind is frozendict:
            return _FROZENDICT, self._nodes(value, depth), self._nodes(value.values(), depth)
        if kind in _FILLABLE and (kind in UNORDERED_TYPES or not getattr(value, "__dict__", None)):
            return self._filled(value, depth)
        if depth <= _DEPTH_MAX and is_plain(kind):
            return self._instance(value, depth)
        if kind is type or identity in self._places:
            return _CONSTANT, self._constant(value)
        return self._object(value, depth)

    def _constant(self, value: object) -> int:
        place = self._places.setdefault(id(value), len(self._constants))
        if place == len(self._constants):
            self._constants.append(value)
        return place

    def _number(self, value: object) -> None:
        self._numbers[id(value)] = len(self._numbers)
        self.mutable.append(value)

    def _instance(self, value: object, depth: int) -> Node:
        """The attributes are a dictionary if all of them are atoms, and otherwise two lists."""
        self._number(value)
        kind, attributes = self._constant(type(value)), value.__dict__
        self._attributes.add(id(attributes))
        if _ATOMS.issuperset(map(type, attributes.values())):
            return _INSTANCE, kind, attributes
        return _INSTANCE, kind, [*attributes], self._nodes(attributes.values(), depth)

    def _filled(self, value: object, depth: int) -> Node:
        make, arguments, contents = _FILLABLE[type(value)](value)
        call = self._constant(make), self._nodes(arguments, depth)
        self._number(value)
        return _FILLED, *call, self._node(contents, depth + 1)

    def _container(self, value: Any, depth: int) -> Node:  # noqa: ANN401 - a built-in container
        kind = type(value)
        if kind is tuple:
            return _TUPLE, self._nodes(value, depth)
        if kind is frozenset:
            return _FROZENSET, self._nodes(self._in_order(value), depth)
        self._number(value)
        if kind is dict:
            return _DICT, self._nodes(value, depth), self._nodes(value.values(), depth)
        if kind is set:
            return _SET, self._nodes(self._in_order(value), depth)
        return _LIST, self._nodes(value, depth)

    def _is_tree(self, value: Any) -> bool:  # noqa: ANN401 - a built-in container
        """Whether `marshal` can store the value as it is. This walks one level at a time, mostly in C."""
        level = get_referents(value)  # this leaves out the keys of a dictionary if all are strings
        if _ATOMS.issuperset(map(type, level)):
            if type(value) in _MUTABLE:
                self._in_trees.add(id(value))
                self.mutable.append(value)
            return True
        mutable = {id(value): value} if type(value) in _MUTABLE else {}
        for _ in range(_DEPTH_MAX):
            if not _IN_TREES.issuperset(map(type, level)):
                return False
            found = [one for one in level if type(one) in _MUTABLE]
            count = len(mutable) + len(found)
            mutable.update(zip(map(id, found), found, strict=True))
            if len(mutable) < count:
                return False
            level = get_referents(*level)
            if _ATOMS.issuperset(map(type, level)):
                break
        else:
            return False
        if not self._numbers.keys().isdisjoint(mutable):
            return False
        if not self._in_trees.isdisjoint(mutable):
            raise _SharedError
        self._in_trees.update(mutable)
        self.mutable += mutable.values()
        return True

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
            return _CONSTANT, self._constant(value)
        make, arguments, state, items, pairs, setter = parts
        if isinstance(value, dict) and getattr(value, "__dict__", None) is value:
            state, setter = value, _set_attributes  # the usual recipe for access by attribute
        if isinstance(value, set | frozenset) and arguments == ([*value],):
            arguments = (self._in_order(value),)
        call = self._nodes((make, *arguments), depth)
        self._numbers[id(value)] = len(self._numbers)
        (self._alive if isinstance(value, _IMMUTABLE) else self.mutable).append(value)
        is_simple = items is pairs is setter is None and not hasattr(type(value), "__setstate__")
        if depth > _DEPTH_MAX and is_simple and not _hashes_contents(value):
            self._later.append(state)
            return _LATER, call
        contents = state, items and tuple(items), pairs and tuple(pairs), setter
        return _OBJECT, call, self._nodes(contents, depth)


@lru_cache(maxsize=256)
def is_plain(kind: type) -> bool:
    """Whether `__reduce_ex__` would return nothing but the class and the dictionary of an instance."""
    names = ("__new__", "__reduce__", "__reduce_ex__", "__getstate__", "__getattribute__")
    hooks = ("__setstate__", "__getnewargs__", "__getnewargs_ex__")
    return (
        all(getattr(kind, name) is getattr(object, name) for name in names)
        and not any(hasattr(kind, name) for name in hooks)
        and not any(vars(one).get("__slots__") for one in kind.__mro__)
        and any("__dict__" in vars(one) for one in kind.__mro__)
        and kind not in copyreg.dispatch_table
        and not issubclass(kind, LOCKS)
    )


def _hashes_contents(value: object) -> bool:
    method: object = type(value).__hash__
    return method not in (None, object.__hash__)


def _rank(item: object) -> tuple[bytes, list[str]]:
    found = _Writer(finds_trees=False, enters_sets=False).write(item)
    return found.data, [repr(constant) for constant in found.constants]


def _taken_apart(value: Any) -> tuple[Any, ...] | None:  # noqa: ANN401 - any object
    """Return the six results of `__reduce_ex__`, or None for a constant that copies can share."""
    kind = type(value)
    if kind is FunctionType and not all(map(is_constant, captured_by(value))):
        raise UncopyableError(f"the function {value.__qualname__}, which refers to mutable data")
    if isinstance(value, Enum):  # members of two enumerations may be equal
        return kind, (value.value,), None, None, None, None
    if issubclass(kind, LOCKS):
        if kind not in LOCKS:  # its own methods would be lost
            raise UncopyableError(f"an object of the type {kind.__qualname__}")
        if (call := parts_of_lock(value)) is None:
            raise UncopyableError("a lock that has not been released")
        return *call, None, None, None, None
    # Only `repr` shows the state of a counter.
    if kind is itertools.count and (found := _COUNTER.fullmatch(repr(value))):
        start, step = found.groups(default="1")
        return kind, (int(start), int(step)), None, None, None, None
    if is_constant(value):
        return None
    try:
        reduce = copyreg.dispatch_table.get(kind)
        parts = reduce(value) if reduce else value.__reduce_ex__(4)
    except RecursionError:
        raise
    except Exception as why:
        raise UncopyableError(f"an object of the type {kind.__qualname__}") from why
    return None if isinstance(parts, str) else (*parts, None, None, None, None)[:6]


def is_constant(value: Any) -> bool:  # noqa: ANN401 - any object
    """Whether copies can share the value."""
    if type(value) in (tuple, frozenset):
        return all(map(is_constant, value))
    if type(value) is frozendict:
        return all(map(is_constant, value.items()))
    if isinstance(value, BuiltinFunctionType):
        return isinstance(value.__self__, ModuleType | type | None)
    return type(value) in _ATOMS or type(value) is object or isinstance(value, _CONSTANTS)


class _Reader:
    __slots__ = ("_constants", "_later", "_objects", "_sets")

    def __init__(self, constants: tuple[Any, ...], sets: type) -> None:
        self._constants, self._sets = constants, sets
        self._objects: list[Any] = []
        self._later: list[Any] = []

    def read(self, nodes: list[Node]) -> Any:  # noqa: ANN401 - whatever was stored
        value = self._value(nodes[0]) if type(nodes[0]) is tuple else nodes[0]
        for number in range(1, len(nodes)):
            _set_state(self._later[number - 1], *self._values([nodes[number]]))
        return value

    def _values(self, nodes: list[Node]) -> list[Any]:
        return [self._value(one) if type(one) is tuple else one for one in nodes]

    def _value(self, node: Node) -> Any:  # noqa: ANN401 - any part
        tag, first = node[0], node[1]
        if tag == _TREE:
            return first if self._sets is set else _with_sets(first, self._sets)
        if tag == _INSTANCE:
            self._objects.append(value := object.__new__(self._constants[first]))
            is_flat = type(node[2]) is dict
            vars(value).update(node[2] if is_flat else zip(node[2], self._values(node[3])))  # noqa: B905 - for speed
            return value
        if tag == _FILLED:
            return self._filled(node)
        if tag == _CONSTANT:
            return self._constants[first]
        if tag == _SEEN:
            return self._objects[first]
        return self._object(node) if tag in (_OBJECT, _LATER) else self._container(node)

    def _filled(self, node: Node) -> Any:  # noqa: ANN401 - one of `_FILLABLE`
        self._objects.append(value := self._constants[node[1]](*self._values(node[2])))
        contents = self._value(node[3])
        if type(contents) is list:
            value.extend(contents)
        else:  # a `Counter` would add the values
            (OrderedDict if type(value) is OrderedDict else dict).update(value, contents)
        return value

    def _container(self, node: Node) -> Any:  # noqa: ANN401 - a built-in container
        tag, first = node[0], node[1]
        if tag in (_TUPLE, _FROZENSET):
            return (tuple if tag == _TUPLE else frozenset)(self._values(first))
        if tag == _FROZENDICT:
            return frozendict(zip(self._values(first), self._values(node[2]), strict=True))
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


def _with_sets(tree: Any, sets: type) -> Any:  # noqa: ANN401 - a tree or an atom
    kind = type(tree)
    if kind is dict:
        return {key: _with_sets(item, sets) for key, item in tree.items()}
    if kind in (list, tuple):
        return kind(_with_sets(item, sets) for item in tree)
    return sets(tree) if kind is set else tree


def _set_attributes(value: object, attributes: dict[str, object]) -> None:
    object.__setattr__(value, "__dict__", attributes)


def _set_state(value: Any, state: Any) -> None:  # noqa: ANN401 - as in `copy`
    if hasattr(type(value), "__setstate__"):
        value.__setstate__(state)
        return
    attributes, slots = state if isinstance(state, tuple) else (state, None)
    if attributes:
        vars(value).update(attributes)
    for name, item in (slots or {}).items():
        object.__setattr__(value, name, item)
