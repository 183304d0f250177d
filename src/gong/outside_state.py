"""Notice when the methods of a class change state that lies outside its instances.

The checker copies an object, which does not cover a class attribute, a variable of a module or of a
closure, or a mutable default argument. `OutsideState` finds those that the methods can reach by name,
and compares their contents with what they were at first.

A change that the checker overlooks shows in a wrong result. A replica would lose data instead, so it
has a more thorough watch of its own, and uses only `Reachable`.

Only the user's own code is searched, so a logger, a metric or a library's cache may change. Files,
clocks and names that are computed at run time are not observed.
"""

import dis
import itertools
from collections import Counter, OrderedDict, UserDict, UserList, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from enum import Enum
from functools import cache, lru_cache, partial
from gc import get_referents
from itertools import compress
from operator import not_
from types import CellType, CodeType, FunctionType, MethodWrapperType, ModuleType, SimpleNamespace
from typing import Any, Final

from gong.introspection.lazy_imports import loaded
from gong.introspection.ownership import is_project_module, is_standard_module, package_of
from gong.introspection.parts import DESCRIPTORS, wrapped_by

ATOMS: Final = frozenset({type(None), bool, int, float, complex, str, bytes})

_FIRST_CALLS: Final = 16
"""The number of calls of each method after which the state is always compared."""

_GLOBAL_ACCESSES: Final = frozenset({"LOAD_GLOBAL", "STORE_GLOBAL", "DELETE_GLOBAL"})

_PARTS: Final[dict[type, Callable[[Any], list[object]]]] = {
    itertools.count: lambda counter: [repr(counter)],
    MethodWrapperType: lambda method: [id(method), method.__self__],  # as in `count().__next__`
    partial: lambda call: [id(call), call.args, call.keywords],
}

_ABSENT = sentinel("_ABSENT")

_Undo = Callable[[], object]

_Variable = tuple[str, Callable[[], object], _Undo]
"""The words for a variable, and the functions that read it and that reset it."""


class Reachable:
    """The user's classes and variables that the methods of `kind` can reach by name."""

    def __init__(self, kind: type) -> None:
        self._package = package_of(kind.__module__)
        self._is_own_module: dict[str, bool] = {}
        self.classes: Final[list[type]] = []
        self._variables: dict[str, Callable[[], object]] = {}
        """A function that reads each variable, by the words for it."""
        self._undo: dict[str, list[_Undo]] = {}
        """What gives each variable and class attribute its first value and contents again."""
        self._searched: dict[int, object] = {}
        self._search(kind)

    def objects(self) -> list[object]:
        """Return the objects in the variables and class attributes, apart from numbers and strings."""
        level = [value for _, _, value in self._attributes().values()]
        level += (read() for read in self._variables.values())
        found: dict[int, object] = {}
        while level:
            are_atoms = map(ATOMS.__contains__, map(type, level))
            others, level = list(compress(level, map(not_, are_atoms))), []
            for one in others:
                if id(one) not in found:
                    found[id(one)] = one
                    level += self._parts(one) or ()
        return list(found.values())

    def _attributes(self) -> dict[str, tuple[type, str, object]]:
        return {
            f"the class attribute {kind.__qualname__}.{name}": (kind, name, value)
            for kind in self.classes
            for name, value in list(vars(kind).items())
            # Python and libraries keep caches under names such as `__slotnames__`.
            if not name.startswith("__") and not _is_plain_function(value)
        }

    def _is_own(self, module: object) -> bool:
        """Whether a module is in the project, or in the installed package that defines the class."""
        name = str(module)
        if name not in self._is_own_module:
            is_near = package_of(name) == self._package and not is_standard_module(name)
            self._is_own_module[name] = is_near or is_project_module(name)
        return self._is_own_module[name]

    def _search(self, start: object) -> None:
        """Find the classes and variables that code can reach from `start`."""
        left = [start]
        while left:
            value = left.pop()
            if id(value) not in self._searched:
                self._searched[id(value)] = value
                # `isinstance` makes a proxy load its target, which may fail.
                with suppress(Exception):
                    left += self._reached_from(value)

    def _reached_from(self, value: object) -> Iterator[object]:
        if isinstance(value, type):
            if self._is_own(value.__module__) and not issubclass(value, Enum):
                self.classes.append(value)
                yield from list(vars(value).values())
            yield from value.__bases__
        elif isinstance(value, DESCRIPTORS):
            yield from wrapped_by(value)
        elif isinstance(value, FunctionType):
            if value.__name__ == "__annotate__":  # it captures the whole namespace of its class
                return
            yield getattr(value, "__wrapped__", None)
            module = value.__globals__.get("__name__")  # generated code may have none
            if module is not None and self._is_own(module):
                for words, read, undo in self._variables_of(value):
                    self._variables[words] = read
                    self._undo[words] = [undo]
                    yield read()
        elif self._is_own(type(value).__module__):
            yield type(value)

    def _variables_of(self, function: FunctionType) -> Iterator[_Variable]:
        code, namespace, owner = function.__code__, function.__globals__, function.__qualname__
        variables, attributes = _names_in(code)
        for name in variables:
            yield _variable_in(namespace, name)
            module = namespace.get(name)
            if isinstance(module, ModuleType) and self._is_own(module.__name__):
                yield from (_variable_in(vars(module), attribute) for attribute in attributes)
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            undo = partial(_fill, cell, get_referents(cell))
            words = f"the variable {name} that {owner} captures"
            yield words, partial(_content_of, cell), undo
        if function.__defaults__ or function.__kwdefaults__:
            defaults = function.__defaults__, function.__kwdefaults__
            yield f"a default argument of {owner}", lambda: defaults, lambda: None

    def _parts(self, value: Any) -> list[object] | None:  # noqa: ANN401 - any value
        """Return what a value contains, or None if only its identity is compared."""
        kind = type(value)
        if issubclass(kind, (dict, frozendict)):
            base: Any = dict if issubclass(kind, dict) else frozendict
            return [*base.keys(value), *base.values(value)]
        if issubclass(kind, (list, tuple, set, frozenset, deque, bytearray)):
            return _items_of(value)
        if kind in _PARTS:
            return _PARTS[kind](value)
        if kind.__module__ == "random" and kind.__name__ == "Random":
            return [hash(value.getstate()[1])]
        if kind is FunctionType:
            return [id(value), vars(value)] if self._is_own(value.__module__) else None
        is_record = issubclass(kind, (SimpleNamespace, UserDict, UserList))
        if issubclass(kind, (type, Enum)) or not (is_record or self._is_own(kind.__module__)):
            return None
        with suppress(TypeError):  # an object of an extension type
            state = object.__getstate__(value)
            slots = state[1] if isinstance(state, tuple) else None
            return [slots, getattr(value, "__dict__", None)]
        return None


class OutsideState(Reachable):
    """The state outside the instances of `kind`, as it is now. Create this before the first call."""

    def __init__(self, kind: type) -> None:
        super().__init__(kind)
        self._alive: list[object] = []
        """What `_first` knows by its identity, which must not be reused."""
        self._first = self._contents(self._alive, is_first=True)
        self._size = len(self.classes) + sum(map(len, self._first.values()))
        self._calls = Counter[str]()
        self._calls_since_comparison = 0

    def changed(self) -> str | None:
        """Return the first thing that has changed, such as `the class attribute Seats.taken`."""
        return next(iter(self.changes()), None)

    def changes(self) -> list[str]:
        """Return everything that has changed."""
        self._calls_since_comparison = 0
        now = self._contents([])
        return [name for name in self._first | now if self._first.get(name) != now.get(name)]

    def restore(self, names: Iterable[str]) -> None:
        """Undo the changes of these things, in place. An `itertools.count` cannot go back."""
        for name in names:
            for undo in self._undo.get(name, ()):
                undo()

    def after_call(self, method: str) -> str | None:
        """Like `changed`, but after a method's first calls it compares only now and then.

        The average cost of a call is then constant, even if the methods name a large table.
        """
        self._calls[method] += 1
        self._calls_since_comparison += 1
        if self._calls[method] <= _FIRST_CALLS or self._calls_since_comparison >= self._size:
            return self.changed()
        return None

    def _contents(self, alive: list[object], *, is_first: bool = False) -> dict[str, list[object]]:
        attributes = self._attributes()
        for words, (kind, name, value) in attributes.items():
            undo = partial(_assign, kind, name, value if is_first else _ABSENT)
            self._undo.setdefault(words, [undo])
        values = {words: value for words, (_, _, value) in attributes.items()}
        values |= {name: read() for name, read in self._variables.items()}
        return {
            name: self._flattened(value, alive, self._undo[name] if is_first else None)
            for name, value in values.items()
        }

    def _flattened(
        self, value: object, alive: list[object], undo: list[_Undo] | None
    ) -> list[object]:
        """Return a list that differs after any change of the value. It calls no `__eq__` of the user's."""
        found: list[object] = []
        left, positions = [value], dict[int, int]()
        while left:
            one = left.pop()
            if type(one) in ATOMS:
                found.append((type(one), one))
                continue
            if id(one) in positions:
                found.append((None, positions[id(one)]))
                continue
            alive.append(one)
            positions[id(one)] = len(found)
            parts = self._parts(one)
            if undo is not None and parts is not None:
                undo += _refills(one)
            if parts and ATOMS.issuperset(kinds := tuple(map(type, parts))):
                found += (id(type(one)), kinds), *parts  # a table needs no loop in Python
                continue
            found.append(id(one) if parts is None else (id(type(one)), len(parts)))
            left += parts or ()
        return found


@cache
def first_seen(kind: type) -> OutsideState:
    """Return the state as it was when this process first asked. It outlives any object of the class."""
    return OutsideState(kind)


def _variable_in(namespace: dict[str, Any], name: str) -> _Variable:
    """Describe a variable of a module, which need not exist yet. This performs its lazy import."""
    loaded(namespace, name)
    undo: _Undo = partial(namespace.pop, name, None)
    if name in namespace:
        undo = partial(namespace.__setitem__, name, namespace[name])
    return f"the variable {namespace['__name__']}.{name}", partial(namespace.get, name), undo


def _items_of(collection: Iterable[object]) -> list[object] | None:
    with suppress(Exception):  # a subclass may refuse
        return list(collection)
    return None


def _assign(kind: type, name: str, value: object) -> None:
    if vars(kind).get(name, _ABSENT) is value:
        return
    if value is _ABSENT:
        delattr(kind, name)
    else:
        setattr(kind, name, value)


def _fill(cell: CellType, contents: list[object]) -> None:
    if contents:
        cell.cell_contents = contents[0]


def _refills(value: Any) -> list[_Undo]:  # noqa: ANN401 - any value
    """Return the calls that give a value its present parts again. A subclass may redefine its methods."""
    kind = type(value)
    if issubclass(kind, OrderedDict):
        pairs = OrderedDict.items(value)
        fills = [partial(OrderedDict.__setitem__, value, *pair) for pair in pairs]
        return [partial(OrderedDict.clear, value), *fills]
    if issubclass(kind, dict):
        return [partial(dict.clear, value), partial(dict.update, value, list(dict.items(value)))]
    if issubclass(kind, set):
        return [partial(set.clear, value), partial(set.update, value, list(value))]
    sequences: tuple[Any, ...] = (list, deque, bytearray)
    if base := next((one for one in sequences if issubclass(kind, one)), None):
        return [partial(base.clear, value), partial(base.extend, value, list(value))]
    if kind.__module__ == "random":
        return [partial(value.setstate, value.getstate())]
    has_slots = hasattr(kind, "__slots__") and not issubclass(kind, tuple | frozenset | frozendict)
    if has_slots and isinstance(state := object.__getstate__(value), tuple):
        return [partial(object.__setattr__, value, *slot) for slot in state[1].items()]
    return []


def _is_plain_function(value: object) -> bool:
    return type(value) is FunctionType and not vars(value)


def _content_of(cell: object) -> object:
    """Return the content of a closure's cell, which may be empty."""
    return next(iter(get_referents(cell)), None)


@lru_cache(maxsize=1024)
def _names_in(code: CodeType) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the global variables that some code names, and all of its names."""
    instructions = dis.get_instructions(code)
    variables = [one.argval for one in instructions if one.opname in _GLOBAL_ACCESSES]
    names = list(code.co_names)
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            variables += _names_in(inner)[0]
            names += _names_in(inner)[1]
    return tuple(dict.fromkeys(variables)), tuple(dict.fromkeys(names))
