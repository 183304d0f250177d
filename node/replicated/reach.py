"""Find everything outside the instance in which a method of a replicated class could leave data.

A change that the checker overlooks shows in a wrong result. One that a member overlooks loses
acknowledged updates at the next snapshot. So `Reach` goes further than `OutsideState`:

- It follows tables of functions, imports inside functions, and the classes of decoded values.
- It looks inside libraries' objects. Their state is what they would give to `pickle`.
- It reports the objects that refuse that, because nobody can tell whether they change.

What a library keeps in its own modules and functions is out of reach, as files are. A function
with `functools.cache` has declared that its results are only a cache.
"""

import copyreg
import dis
import io
import logging
import socket
import struct
import sys
import weakref
from _thread import LockType, RLock
from abc import ABC
from annotationlib import ForwardRef
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from enum import Enum
from importlib.util import find_spec, resolve_name
from types import (
    CodeType,
    FunctionType,
    GetSetDescriptorType,
    LazyImportType,
    MappingProxyType,
    ModuleType,
)
from typing import Any, Final

from gong.introspection.ownership import is_installed, is_users_module, package_of
from gong.introspection.parts import DESCRIPTORS, Cached, wrapped_by
from gong.outside_state import ATOMS, OutsideState, Variable, names_in, variable_in

_WITHOUT_DATA: Final = (
    LockType, RLock, type(vars(ABC)["_abc_impl"]), LazyImportType,
    logging.Logger, struct.Struct, socket.socket,
    io.FileIO, io.BufferedReader, io.BufferedWriter, io.BufferedRandom, io.TextIOWrapper,
)  # fmt: skip
"""These cannot be pickled, but keep nothing in memory that a restart would lose."""

_PROGRAM: Final = (type, Enum, ModuleType, FunctionType, CodeType, GetSetDescriptorType, ForwardRef)
"""These are parts of a program, and not values."""


class Reach(OutsideState):
    """The state outside the instances of a replicated class. Create this before the first call."""

    def __init__(self, kind: type) -> None:
        self._closed: dict[int, type] = {}
        """The type of each object that has refused to show its state, by the identity of the type."""
        super().__init__(kind, is_restorable=False)

    def include(self, kinds: Iterable[type]) -> None:
        """Also watch what these classes can reach. Call this before their methods run."""
        new = [it for it in kinds if id(it) not in self._searched and self._is_own(it.__module__)]
        if new:
            known = self._first | self._contents([])
            self._search(tuple(new))
            now = self._contents(self._alive)
            self._first |= {words: it for words, it in now.items() if words not in known}

    def is_named(self, words: str, names: Collection[str]) -> bool:
        """Return whether one of `names` is among the `names_of` a variable."""
        if all(name not in names for name in (words, *self._names[words])):
            return False  # `names_of` looks at all other variables
        return any(name in names for name in self.names_of(words))

    def closed(self) -> dict[str, type]:
        """Return each variable that holds an object whose changes cannot be seen, with its type."""
        return {
            words: kind
            for kind in self._closed.values()
            for words, contents in self._first.items()
            if (id(kind), 0) in contents
        }

    def _reached_from(self, value: object) -> Iterator[object]:
        yield from super()._reached_from(value)
        if not isinstance(value, type):
            yield from (part for part in self._parts(value) or () if type(part) not in ATOMS)
        elif issubclass(value, Enum) and self._is_own(value.__module__):
            yield from vars(value).values()

    def _variables_of(self, function: FunctionType) -> Iterator[Variable]:
        yield from super()._variables_of(function)
        namespace = function.__globals__
        variables, attributes = names_in(function.__code__)
        if "globals" in variables:
            yield from _all_variables_in(namespace)
        left = [*map(namespace.get, variables), *_imported_by(function.__code__, namespace)]
        seen = set[ModuleType]()
        while left:
            module = left.pop()
            if type(module) is ModuleType and module not in seen and self._is_own(module.__name__):
                seen.add(module)
                yield from (variable_in(vars(module), name) for name in attributes)
                left += map(vars(module).get, attributes)
                if "getattr" in variables:
                    yield from _all_variables_in(vars(module))

    def _parts(self, value: Any) -> list[object] | None:  # noqa: ANN401 - any value
        kind = type(value)
        if issubclass(kind, _WITHOUT_DATA):
            return []
        if (parts := super()._parts(value)) is not None or issubclass(kind, _PROGRAM):
            return parts
        if issubclass(kind, (*DESCRIPTORS, Cached, MappingProxyType)):
            return list(wrapped_by(value))
        if issubclass(kind, weakref.ref):
            return [value()]
        try:
            return _pickled_parts(value)
        except MemoryError:
            raise
        except Exception:
            self._closed[id(kind)] = kind
            return []


def _pickled_parts(value: object) -> list[object] | None:
    """Return what `pickle` would store, or None if that is only the object's name."""
    reduce = copyreg.dispatch_table.get(type(value))
    reduced: Any = reduce(value) if reduce else type(value).__reduce_ex__(value, 4)
    if isinstance(reduced, str):
        return None
    # The first part rebuilds the object, and the fourth and fifth iterate over its items.
    return [*reduced[1:3], *(list(items or ()) for items in reduced[3:5])]


def _all_variables_in(namespace: dict[str, Any]) -> list[Variable]:
    names = [name for name in namespace if not name.startswith("__")]
    return [variable_in(namespace, name) for name in names]  # a lazy import may add a name


def _imported_by(code: CodeType, namespace: dict[str, Any]) -> Iterator[ModuleType | None]:
    """Return the modules that some code imports. Those of the project are loaded now."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    for level, members, step in zip(steps, steps[1:], steps[2:], strict=False):
        if step.opname == "IMPORT_NAME":
            with suppress(ImportError):  # the method will raise the same
                name = resolve_name("." * level.argval + step.argval, namespace.get("__package__"))
                if _is_in_project(package_of(name), namespace):
                    __import__(name, fromlist=members.argval or ())
                yield from (sys.modules.get(name), sys.modules.get(package_of(name)))
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _imported_by(inner, namespace)


def _is_in_project(package: str, namespace: dict[str, Any]) -> bool:
    if package == package_of(namespace["__name__"]) or package in sys.modules:
        return is_users_module(package)
    spec = find_spec(package) if is_users_module(package) else None
    return spec is not None and not is_installed(f"{spec.origin} {spec.submodule_search_locations}")
