"""Record what a value contains, to find out later whether it has changed.

The walk follows whatever an object refers to: its class, attributes, slots and items. It stops at the
`bookkeeping` of libraries, and at classes and modules, whose variables `reach` watches one by one.
What an object keeps in C is taken from its `__reduce__`. If that refuses, the object is *closed*.
A library's class that defines what `pickle` stores has thereby declared the rest to be a cache.

The walk takes all objects of one depth and one type together, which keeps a large table cheap.
"""

# ruff: noqa: ANN401 - any value may be watched

import copyreg
import itertools
import marshal
import re
import weakref
from _thread import _local
from array import array
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from contextvars import ContextVar
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import cached_property, partial
from gc import get_referents
from itertools import chain, repeat
from operator import is_
from pathlib import PosixPath, PurePosixPath
from string.templatelib import Interpolation, Template
from types import (
    BuiltinFunctionType,
    CellType,
    FunctionType,
    GenericAlias,
    MappingProxyType,
    MemberDescriptorType,
    MethodType,
    MethodWrapperType,
    ModuleType,
    SimpleNamespace,
)
from typing import Any, Final, NamedTuple, get_origin
from uuid import UUID
from zoneinfo import ZoneInfo

from xxhash import xxh3_128

from gong.introspection.ownership import is_users_namespace, package_of
from gong.introspection.parts import Cached, dictionary_of
from gong.node.replicated.watch import bookkeeping
from gong.outside_state import ATOMS

_IMMUTABLE: Final = (
    Decimal, Fraction, UUID, range, re.Pattern, date, datetime, time, timedelta, timezone, ZoneInfo,
    PosixPath, PurePosixPath,
)  # fmt: skip

_HASHES: Final = frozenset({"_hashlib", "_blake2", "_md5", "_sha1", "_sha2", "_sha3"})

_TRANSPARENT: Final[tuple[type, ...]] = (
    CellType, MethodType, MappingProxyType, partial, property, staticmethod, classmethod,
    SimpleNamespace, GenericAlias, Template, Interpolation, type({}.keys()), type({}.values()),
    type({}.items()),
)  # fmt: skip
"""These are written in C, but keep nothing beyond what they refer to."""


class Cache(NamedTuple):
    """The results that one function has cached."""

    function: object
    results: Callable[[], Iterable[object]]


class Contents:
    """What one value contains now."""

    __slots__ = ("_digest", "caches", "closed", "code", "is_immutable", "shortcut", "value")

    def __init__(self, value: object, viewer: Viewer) -> None:
        walk = _Walk(viewer)
        walk.run(value)
        self.value: Final = value
        self.code: Final = walk.code
        """What is known by its identity, such as classes, functions and modules."""
        self.caches: Final = walk.caches
        """The caches among the contents, whose results do not count here."""
        self.closed: Final = walk.closed
        """The type of an object whose changes cannot be seen, if there is one."""
        self.is_immutable: Final = not (walk.is_opaque or walk.holders or walk.caches)
        self._digest = walk.digest.digest()
        self.shortcut: Final = (
            None if walk.is_opaque else Shortcut(walk.holders, walk.sized, walk.dicts)
        )

    def again(self, value: object, viewer: Viewer) -> Contents | None:
        """Return the contents of `value` if they are equal to these, or else None."""
        if value is self.value and self.shortcut is not None and self.shortcut.holds():
            return self
        now = Contents(value, viewer)
        return now if now._digest == self._digest else None


class Shortcut:
    """Shows without a walk that objects still refer to the very same objects as before."""

    __slots__ = ("_dicts", "_holders", "_keys", "_lengths", "_referents", "_sized")

    def __init__(self, holders: list[Any], sized: list[Any], dicts: list[Any]) -> None:
        self._holders, self._sized, self._dicts = holders, sized, dicts
        self._referents, self._keys = get_referents(*holders), self._read_keys()
        self._lengths = list(map(len, sized))

    @property
    def size(self) -> int:
        """The number of references that are compared."""
        return len(self._referents)

    def extend(self, other: Shortcut) -> None:
        """Also cover the objects of `other`, as they were when that was made."""
        for name in self.__slots__:
            getattr(self, name).extend(getattr(other, name))

    def holds(self) -> bool:
        """Whether nothing has changed. False may also mean that a part was replaced by an equal one."""
        return (
            are_identical(get_referents(*self._holders), self._referents)
            and are_identical(self._read_keys(), self._keys)
            and list(map(len, self._sized)) == self._lengths
        )

    def _read_keys(self) -> list[object]:
        """The referents of a dictionary lack its keys if all are strings."""
        keys: list[object] = []
        deque(
            map(keys.extend, map(dict.keys, self._dicts)), 0
        )  # each is one step for other threads
        return keys


def are_identical(one: list[object], other: list[object]) -> bool:
    """Compare two lists without calling any `__eq__`."""
    return len(one) == len(other) and all(map(is_, one, other))


type _Reader = Callable[[_Walk, list[Any]], None]
"""Adds the parts of some objects of one type to a walk."""


class Viewer:
    """Decides how the objects of each type are taken apart."""

    def __init__(self, is_own: Callable[[object], bool], *, opens_closures: bool = False) -> None:
        """`opens_closures` makes what a function captures a part of it, because `reach` will not see it."""
        self._is_own = is_own
        self.opens_closures: Final = opens_closures
        self._readers: dict[int, tuple[type, list[_Reader]]] = {}

    def readers(self, kind: type) -> list[_Reader]:
        """Return the readers that together find all parts of an instance."""
        if id(kind) not in self._readers:
            self._readers[id(kind)] = kind, self._choose(kind)
        return self._readers[id(kind)][1]

    def _choose(self, kind: type) -> list[_Reader]:
        if (reader := _special_reader(kind)) is not None:
            return [reader]
        native = _native_base(kind)
        attributes: list[_Reader] = [
            _Walk.add_class,
            partial(_Walk.add_attributes, **_layout(kind)),
        ]
        if native in _NATIVE_READERS:
            return [*attributes, _NATIVE_READERS[native]]
        if native is not object:
            return [*attributes, _Walk.add_native]
        if not self._is_own(module_of(kind)) and _defines_pickling(kind):
            return [_Walk.add_class, partial(_Walk.add_pickled, otherwise=attributes[1])]
        return attributes


def module_of(kind: type) -> str:
    """Return the name of a class's module, without asking its metaclass."""
    with suppress(AttributeError):
        return str(vars(type)["__module__"].__get__(kind))
    return ""


def _full_name(kind: type) -> str:
    return f"{module_of(kind)}.{kind.__name__}"


def _special_reader(kind: type) -> _Reader | None:
    """Return the reader of a type whose attributes are not simply its parts."""
    module = module_of(kind)
    names = _full_name(kind), _full_name(_native_base(kind))
    packages = [package_of(module_of(base)) for base in kind.__mro__]
    shown = [bookkeeping.ONLY_ATTRIBUTES.get(_full_name(base)) for base in kind.__mro__]
    choices: tuple[tuple[bool, _Reader], ...] = (
        (kind is FunctionType, _Walk.add_functions),
        (issubclass(kind, (type, ModuleType)), _Walk.add_code),
        (kind in (Cached, cached_property), _Walk.add_cached),
        (module.startswith("cachetools._cached") and "__call__" in dir(kind), _Walk.add_cached),
        (kind in (staticmethod, classmethod), _Walk.add_wrapped),
        (kind is ContextVar, _Walk.add_context_variables),
        (kind in (BuiltinFunctionType, MethodWrapperType), _Walk.add_builtins),
        (kind in _IMMUTABLE, _Walk.add_immutable),
        (issubclass(kind, Enum), _Walk.add_members),
        (module == "typing", _Walk.add_origins),
        (
            packages[0] in bookkeeping.MODULES or not bookkeeping.TYPES.isdisjoint(names),
            _Walk.ignore,
        ),
        (not bookkeeping.PACKAGES.isdisjoint(packages), _Walk.ignore),
        (any(shown), partial(_Walk.add_shown, names=next(filter(None, shown), ()))),
    )
    return next((reader for applies, reader in choices if applies), None)


def _native_base(kind: type) -> type:
    """Return the nearest base class that keeps something in C, or else `object`."""
    if issubclass(kind, tuple):
        return tuple
    while (base := kind.__base__) is not None:
        is_larger = kind.__basicsize__ > base.__basicsize__ or kind.__itemsize__ > base.__itemsize__
        if is_larger and "__slots__" not in vars(kind):
            return kind
        kind = base
    return object


def _layout(kind: type) -> dict[str, Any]:
    """Return the slots and the cached properties of a class."""
    slots = [
        member
        for base in kind.__mro__
        if "__slots__" in vars(base)
        for member in list(vars(base).values())
        if type(member) is MemberDescriptorType and member.__objclass__ is base
    ]
    members = {name: it for base in reversed(kind.__mro__) for name, it in vars(base).items()}
    cached = {name: it for name, it in members.items() if issubclass(type(it), cached_property)}
    return {"slots": slots, "cached": cached}


def _defines_pickling(kind: type) -> bool:
    names = ("__reduce__", "__reduce_ex__", "__getstate__")
    return any(name in vars(base) for base in kind.__mro__[:-1] for name in names)


class _Walk:
    """One walk through a value. Its `add_` methods are the readers."""

    def __init__(self, viewer: Viewer) -> None:
        self._viewer = viewer
        self.digest = xxh3_128()
        self.code: list[Any] = []
        self.caches: list[Cache] = []
        self.closed: type | None = None
        self.holders: list[Any] = []
        """The mutable objects. Those that are exactly a built-in container are also in `sized`."""
        self.sized: list[Any] = []
        self.dicts: list[Any] = []
        self.is_opaque = False
        """Whether something could change while all `holders` keep their referents."""
        self._next: list[Any] = []
        self._numbers: dict[int, int] = {}
        self._alive: list[object] = []
        """All numbered objects, so that no identity is reused during the walk."""

    def run(self, value: object) -> None:
        self._next = [value]
        while self._next:
            level, self._next = self._next, []
            kinds = array("Q", map(id, map(type, level)))
            self.digest.update(kinds)
            groups = defaultdict[int, list[Any]](list)
            deque(map(list.append, map(groups.__getitem__, kinds), level), 0)
            for group in groups.values():
                self._add_group(group)

    def _add_group(self, group: list[Any]) -> None:
        kind = type(group[0])
        if type(kind) is type and kind in ATOMS:
            self.digest.update(marshal.dumps(group, 2))  # this version ignores identities
            return
        new = self._unseen(group)
        try:
            for read in self._viewer.readers(kind) if new else ():
                read(self, new)
        except MemoryError:
            raise
        except Exception:  # the object refuses, or its class is broken
            self.closed = self.closed or kind
            self.is_opaque = True

    def _unseen(self, group: list[Any]) -> list[Any]:
        identities = list(map(id, group))
        new = dict(zip(identities, group, strict=True))
        for seen in new.keys() & self._numbers.keys():
            del new[seen]
        self._numbers.update(zip(new, itertools.count(len(self._numbers))))
        self._add_numbers(map(self._numbers.__getitem__, identities))
        found = list(new.values())
        self._alive.append(found)
        return found

    def _add_numbers(self, numbers: Iterable[int]) -> None:
        self.digest.update(array("Q", numbers))

    def _add_rows(self, rows: Iterable[Iterable[Any]]) -> None:
        """Add the parts of each object. Each `extend` is one step for other threads."""
        parts, ends = self._next, []
        for row in rows:
            parts.extend(row)
            ends.append(len(parts))
        self._add_numbers(ends)

    def _hold(self, group: list[Any]) -> None:
        self.holders += group
        # An item may move to the next container. Any other object refers to its class in between.
        if type(group[0]) in (list, dict, set):
            self.sized += group

    def _hold_dicts(self, dicts: list[Any]) -> None:
        self.holders += dicts
        self.sized += dicts
        self.dicts += dicts

    def ignore(self, _group: list[Any]) -> None:
        pass

    def add_code(self, group: list[Any]) -> None:
        self.code += group
        self._add_numbers(map(id, group))

    def add_class(self, group: list[Any]) -> None:
        self.code.append(type(group[0]))

    def add_items(self, group: list[Any], base: Any) -> None:
        if base not in (tuple, frozenset):
            self._hold(group)
        self._add_rows(map(base.__iter__, group))

    def add_pairs(self, group: list[Any], base: Any) -> None:
        if base is not frozendict:
            self._hold(group)
            self.dicts += group
        self._add_rows(map(base.keys, group))
        self._add_rows(map(base.values, group))

    def add_default_pairs(self, group: list[Any]) -> None:
        self.add_pairs(group, dict)
        self._next += map(vars(defaultdict)["default_factory"].__get__, group)

    def add_ordered_pairs(self, group: list[Any]) -> None:
        self.add_pairs(group, dict)
        self.add_view(group, OrderedDict.keys)

    def add_referents(self, group: list[Any]) -> None:
        self.holders += group
        self._add_rows(map(get_referents, group))

    def add_view(self, group: list[Any], view: Callable[[Any], Iterable[Any]]) -> None:
        self.is_opaque = True
        self._add_rows(map(view, group))

    def add_shown(self, group: list[Any], names: Sequence[str]) -> None:
        self.add_view(group, lambda value: [_readable(getattr(value, it)) for it in names])

    def add_attributes(
        self, group: list[Any], slots: Sequence[Any], cached: dict[str, cached_property[Any]]
    ) -> None:
        for slot in slots:
            self._add_rows(map(_in_slot, repeat(slot), group))
        has_dict = dictionary_of(group[0]) is not None
        dicts: list[Any] = list(map(dictionary_of, group)) if has_dict else []
        if slots or has_dict:
            self.holders += group
        if not cached or not has_dict:
            self._next += dicts
            return
        self._add_without(dicts, cached.__contains__)
        for name, member in cached.items():
            self.caches.append(Cache(member.func, partial(_values_of, dicts, name)))

    def _add_without(self, dicts: list[Any], is_left_out: Callable[[Any], bool]) -> None:
        self._hold_dicts(dicts)
        kept = ((it for it in list(each.items()) if not is_left_out(it[0])) for each in dicts)
        self._add_rows(map(chain.from_iterable, kept))

    def add_members(self, group: list[Any]) -> None:
        """Add the members of an enum, which keeps its bookkeeping under names such as `_inverted_`."""
        self.add_class(group)
        cached = _layout(type(group[0]))["cached"]
        self._add_without(
            list(map(dictionary_of, group)),
            lambda name: name in cached or (name != "_value_" and is_reserved_by_enum(name)),
        )

    def add_functions(self, group: list[Any]) -> None:
        self.add_code(group)
        for function in group:
            package = package_of(function.__globals__.get("__name__"))
            if package == "cachetools" and "cache" in vars(function):
                self.add_cached([function])
                continue
            if bookkeeping.is_known_library(package):
                self._next.append(vars(function).get("__wrapped__"))
            else:
                self._add_without([vars(function)], _is_metadata)
            if self._viewer.opens_closures:
                self.holders.append(function)
                self._next.append([cell for _, cell in cells_of(function)])
                self._next += function.__defaults__, function.__kwdefaults__

    def add_cached(self, group: list[Any]) -> None:
        """Add cached functions. The results of a `cached_property` are found in the instances."""
        self.add_code(group)
        for cached in group:
            if type(cached) is cached_property:
                self.code.append(cached.func)
                continue
            function = vars(cached).get("__wrapped__")
            if type(cached) is Cached:
                self._add_without([vars(cached)], _is_metadata)
                self.caches.append(Cache(function, partial(_results_of_functools, cached)))
            else:
                self._next.append(function)
                self.caches.append(Cache(function, partial(_results_of_cachetools, cached)))

    def add_wrapped(self, group: list[Any]) -> None:
        self.add_class(group)
        self._next += (wrapper.__func__ for wrapper in group)
        self._add_without(list(map(vars, group)), _is_metadata)

    def add_builtins(self, group: list[Any]) -> None:
        """Add functions such as `[].append`. A module's own functions do not lead to its variables."""
        for function in group:
            owner = function.__self__
            self._next += function.__name__, None if type(owner) is ModuleType else owner

    def add_context_variables(self, group: list[Any]) -> None:
        """Add the defaults. The values belong to a context, which `reach` does not know."""
        self.add_code(group)
        self._add_rows(map(get_referents, group))

    def add_origins(self, group: list[Any]) -> None:
        self._next += map(get_origin, group)

    def add_immutable(self, group: list[Any]) -> None:
        self._add_rows(map(_pickled_parts, group))

    def add_native(self, group: list[Any]) -> None:
        if module_of(_native_base(type(group[0]))) in _HASHES:
            self.add_view(group, lambda value: [value.copy().digest()])
            return
        try:
            self.add_view(group, _pickled_parts)
        except Exception:
            self.code += filter(callable, get_referents(*group))
            raise

    def add_pickled(self, group: list[Any], otherwise: _Reader) -> None:
        for value in group:
            parts = None
            with suppress(Exception):
                parts = _pickled_parts(value)
            if parts:
                self.is_opaque = True
                self._add_rows([parts])
                # A decorator may store only the name of the function that it wraps.
                attributes = list((dictionary_of(value) or {}).values())
                self.code += (it for it in attributes if type(it) is FunctionType)
            else:
                otherwise(self, [value])


def _is_metadata(name: object) -> bool:
    """Whether an attribute of a function is not the user's. Python fills some of them on demand."""
    return name in bookkeeping.NAMES or (name != "__wrapped__" and is_special(name))


def is_special(name: object) -> bool:
    """Whether a name has two underscores at both ends."""
    return type(name) is str and name.startswith("__") and name.endswith("__")


def is_reserved_by_enum(name: object) -> bool:
    """Whether a name has an underscore at both ends."""
    return type(name) is str and name.startswith("_") and name.endswith("_")


def cells_of(function: FunctionType) -> list[tuple[str, CellType]]:
    """Return what a function captures, apart from bookkeeping."""
    cells = list(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
    namespace = function.__globals__
    if bookkeeping.is_known_library(package_of(namespace.get("__name__"))):
        return [it for it in cells if FunctionType in map(type, get_referents(it[1]))]
    if is_users_namespace(namespace):
        return cells
    return [(name, cell) for name, cell in cells if name not in bookkeeping.NAMES]


def _readable(value: Any) -> object:
    """The traps of a decimal context are a mapping that cannot be pickled."""
    return value.copy() if type(value).__name__ == "SignalDict" else value


def _in_slot(slot: Any, value: object) -> tuple[object, ...]:
    try:
        return (slot.__get__(value),)
    except AttributeError:
        return ()


def _values_of(dicts: list[dict[str, object]], name: str) -> Iterator[object]:
    return map(dict.get, dicts, repeat(name))


def _results_of_functools(cached: Any) -> Iterable[object]:
    """With a limit, the wrapper refers to the key, the result and the type of each entry first."""
    _, *referents = get_referents(cached)
    # The dictionary of the entries precedes the function, a marker, two types and the attributes.
    *entries, table = referents[:-5]
    return entries[1::3] if entries else list(table.values())


def _results_of_cachetools(cached: Any) -> Iterable[object]:
    """Reading an entry in the usual way would count as a use of it."""
    cache = vars(cached).get("cache")
    entries = getattr(cache, "_Cache__data", cache)
    return list(entries.values()) if hasattr(entries, "values") else ()


def _pickled_parts(value: object) -> list[object]:
    """Return what `pickle` would store, which is nothing if it stores only the object's name."""
    reduce = copyreg.dispatch_table.get(type(value))
    reduced: Any = reduce(value) if reduce else type(value).__reduce_ex__(value, 4)
    if isinstance(reduced, str):
        return []
    # The first part rebuilds the object, and the fourth and fifth iterate over its items.
    return [*reduced[1:3], *(list(items or ()) for items in reduced[3:5])]


def _in_all_threads(local: _local) -> list[object]:
    """Return the attributes that each thread has set in a `threading.local`."""
    _local.__getattribute__(
        local, "__dict__"
    )  # a subclass sets the first values of this thread now
    tables = [it for it in get_referents(local) if type(it) is dict]
    pairs = chain.from_iterable(list(table.items()) for table in tables)
    return [it for key, it in pairs if type(key).__name__ == "_localdummy" and it]


_NATIVE_READERS: Final[dict[type, _Reader]] = {
    **{base: partial(_Walk.add_items, base=base) for base in (list, tuple, set, frozenset, deque)},
    **{base: partial(_Walk.add_pairs, base=base) for base in (dict, frozendict)},
    **dict.fromkeys(_TRANSPARENT, _Walk.add_referents),
    defaultdict: _Walk.add_default_pairs,
    OrderedDict: _Walk.add_ordered_pairs,
    itertools.count: partial(_Walk.add_view, view=lambda counter: [repr(counter)]),
    weakref.ref: partial(_Walk.add_view, view=lambda ref: [weakref.ref.__call__(ref)]),
    _local: partial(_Walk.add_view, view=_in_all_threads),
}
