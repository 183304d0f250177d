"""Find all mutable module-level state in the program's own modules.

    a host's program ─▶ its module ─▶ the values there ─▶ their modules, and so on
    module ─▶ names, classes and their attributes, defaults and closures, containers, instances

Other modules (the standard library, installed packages and gong) are not searched, so their state
is shared. An installed package counts as the user's own if it was installed from a directory, as by
`pip install .`.
"""

import sys
import threading  # noqa: TID251 - programs may hold threading objects
from argparse import Namespace
from array import array
from collections import deque
from collections.abc import (
    Callable,
    Iterable,
    Iterator,
    MutableMapping,
    MutableSequence,
    MutableSet,
)
from functools import partial
from io import BytesIO, StringIO
from mmap import mmap
from queue import Queue, SimpleQueue
from random import Random, SystemRandom
from sqlite3 import Connection
from types import (
    BuiltinFunctionType,
    FunctionType,
    GeneratorType,
    MemberDescriptorType,
    MethodType,
    ModuleType,
    SimpleNamespace,
)
from typing import Any, Final

import trio

from gong.harness.simulation.programs.memory.holders import (
    Attributes,
    Cell,
    Collection,
    Defaults,
    Dictionary,
    Holder,
    Image,
    Sequence,
    Slots,
)
from gong.introspection.ownership import is_program
from gong.introspection.parts import captured_by, wrapped_by

_ATOMS: Final = frozenset(
    {type(None), bool, int, float, complex, str, bytes, type(...), BuiltinFunctionType, range}
)


class Reach:
    """Finds holders, each once."""

    def __init__(
        self,
        found: Callable[[Holder], Image],
        found_random: Callable[[Random], None],
        known: Reach | None = None,
    ) -> None:
        """`found` is called for each holder, and returns the image to continue the search in.

        Objects that `known` has already visited are skipped.
        """
        self._found = found
        self._found_random = found_random
        self._met: dict[int, object] = dict(known._met) if known else {}  # noqa: SLF001 - of this class
        """The visited objects by `id`. They are kept alive so that no `id` is reused."""
        self._to_do: list[tuple[Any, str]] = []
        self.common: Final[list[tuple[object, str]]] = []
        """The mutable objects that cannot be swapped, with their names."""

    def has_met(self, value: object) -> bool:
        """Whether the search has visited `value`."""
        return id(value) in self._met

    def leave_out(self, values: Iterable[object]) -> None:
        """Exclude these objects from the search."""
        for value in values:
            self._met[id(value)] = value

    def program(self, program: object) -> None:
        """Search the modules of a host's program.

        Its closure and arguments are not module-level.
        """
        modules: dict[str, None] = {}
        met: dict[int, object] = {}
        to_do = [program]
        while to_do:
            value = to_do.pop()
            if id(value) in met or type(value) in _ATOMS:
                continue
            met[id(value)] = value
            name = getattr(value, "__module__", None)
            modules[name if isinstance(name, str) else type(value).__module__] = None
            if isinstance(value, FunctionType):
                to_do += captured_by(value)
            elif isinstance(value, MethodType | partial):
                to_do += wrapped_by(value)
        for name in modules:
            self.value(sys.modules.get(name), name)

    def value(self, value: object, name: str) -> None:
        """Search from a module-level value called `name`."""
        self._to_do.append((value, name))
        while self._to_do:
            value, name = self._to_do.pop()
            if type(value) in _ATOMS or id(value) in self._met:
                continue
            if _is_what_it_says(value):
                self._met[id(value)] = value
                self._to_do += self._look_into(value, name)

    def _look_into(self, value: Any, name: str) -> Iterator[tuple[Any, str]]:  # noqa: ANN401
        """Report the holders of `value`, and yield the values that it refers to."""
        match value:
            case ModuleType():
                if is_program(value.__name__):
                    yield from self._namespace(vars(value), value.__name__)
            case FunctionType():
                yield from self._function(value, name)
            case type():
                if is_program(value.__module__):
                    yield sys.modules.get(value.__module__), value.__module__
                    yield from _named(self._found(Attributes(value, name)), name)
                    yield from ((method, name) for method in vars(value).values())
                    yield from ((base, base.__qualname__) for base in value.__bases__)
            case Random():
                if not isinstance(value, SystemRandom):
                    self._found_random(value)
            case _ if isinstance(value, _COMMON):
                self.common.append((value, name))
            case _:
                yield from ((part, name) for part in wrapped_by(value))
                yield from self._instance(value, name)

    def _function(self, function: FunctionType, name: str) -> Iterator[tuple[Any, str]]:
        module = function.__module__
        if not is_program(module):
            return
        yield sys.modules.get(module), module
        if function.__name__ == function.__qualname__:
            yield from self._namespace(vars(function), name)
        yield from ((default, name) for default in self._found(Defaults(function, name)))
        yield function.__kwdefaults__, name
        for variable, cell in zip(
            function.__code__.co_freevars, function.__closure__ or (), strict=True
        ):
            if id(cell) not in self._met:
                self._met[id(cell)] = cell
                within = f"{name}.{variable}"
                yield from ((value, within) for value in self._found(Cell(cell, within)))

    def _instance(self, value: Any, name: str) -> Iterator[tuple[Any, str]]:  # noqa: ANN401
        """Search a container or an instance of one of the program's own classes."""
        own = is_program(type(value).__module__)
        if not own and (not isinstance(value, _CONTAINERS) or id(value) in _of_libraries()):
            return
        if isinstance(value, dict):
            image = self._found(Dictionary(value, name))
            assert isinstance(image, dict)
            yield from ((member, name) for pair in image.items() for member in pair)
        elif isinstance(value, list | deque | bytearray):
            yield from ((member, name) for member in self._found(Sequence(value, name)))
        elif isinstance(value, set):
            yield from ((member, name) for member in self._found(Collection(value, name)))
        if own:
            yield type(value), type(value).__qualname__
        if isinstance(getattr(value, "__dict__", None), dict):
            yield from self._namespace(vars(value), name)
        slots = {
            key: slot
            for kind in type(value).__mro__
            for key, slot in vars(kind).items()
            if isinstance(slot, MemberDescriptorType) and key != "__dict__"
        }
        if slots:
            yield from _named(self._found(Slots(value, name, slots)), name)

    def _namespace(self, names: dict[str, Any], name: str) -> Iterator[tuple[Any, str]]:
        return _named(self._found(Dictionary(names, name, is_namespace=True)), name)


def _is_what_it_says(value: object) -> bool:
    """Whether `value` is not a mock or a proxy that poses as another class."""
    try:
        return value.__class__ is type(value)
    except Exception:  # a proxy whose target does not exist
        return False


_CONTAINERS: Final = (
    *(dict, list, set, deque, bytearray),
    *(MutableMapping, MutableSequence, MutableSet),
    *(SimpleNamespace, Namespace, Queue, threading.local),
)
"""Container types that are searched even though the program did not define them."""

_COMMON: Final = (
    *(trio.Event, trio.Lock, trio.StrictFIFOLock, trio.Condition),
    *(trio.Semaphore, trio.CapacityLimiter, trio.MemorySendChannel, trio.MemoryReceiveChannel),
    *(BytesIO, StringIO, SimpleQueue, array, mmap, Connection, GeneratorType, threading.Event),
)
"""Types whose state lives in C code or inside Trio, so that it cannot be swapped."""


def _named(image: Image, name: str) -> Iterator[tuple[Any, str]]:
    """The values of a namespace."""
    assert isinstance(image, dict)
    return ((value, f"{name}.{key}") for key, value in image.items())


_libraries: dict[int, object] = {}
_modules_seen = 0


def _of_libraries() -> dict[int, object]:
    """Return the module-level containers of libraries, such as `sys.modules`, by `id`."""
    global _modules_seen  # noqa: PLW0603 - a cache: it takes milliseconds
    if _modules_seen != len(sys.modules):
        _modules_seen = len(sys.modules)
        _libraries.clear()
        for name, module in list(sys.modules.items()):
            if not is_program(name):
                for value in list(vars(module).values()):
                    if issubclass(type(value), _CONTAINERS):
                        _libraries[id(value)] = value
    return _libraries
