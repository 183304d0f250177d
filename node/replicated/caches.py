"""Keep the caches of `functools` from making the members differ.

A cache of something that changes is state, since its first value is returned ever after. `lru_cache`
keeps that state outside the instance, where no snapshot has it. `cached_property` keeps it in the
instance, but a read would fill it on one member only.
"""

import dis
import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import _lru_cache_wrapper, cached_property, wraps
from types import FunctionType
from typing import Any, Final, NamedTuple


def method_with_outside_cache(kind: type) -> str:
    """Return the name of a method that `lru_cache` wraps and that uses its instance, or else ""."""
    for name, member in _members(kind).items():
        layers = _layers(member.fget if type(member) is property else member)
        if any(type(layer) is _lru_cache_wrapper for layer in layers) and _uses_self(layers[-1]):
            return name
    return ""


def _members(kind: type) -> dict[str, Any]:
    return {name: it for base in reversed(kind.__mro__) for name, it in vars(base).items()}


def _layers(function: object) -> list[object]:
    """Return a function, and each that it wraps."""
    layers: list[object] = []
    while type(function) in (FunctionType, _lru_cache_wrapper) and function not in layers:
        layers.append(function)
        function = vars(function).get("__wrapped__")
    return layers


def _uses_self(function: object) -> bool:
    if not isinstance(function, FunctionType) or not function.__code__.co_argcount:
        return True
    code = function.__code__
    first = code.co_varnames[0]
    # One instruction may load two variables, and `super()` loads the instance without any.
    operands = (step.argval for step in dis.get_instructions(code) if step.opcode in dis.haslocal)
    is_loaded = any(first in (each if type(each) is tuple else (each,)) for each in operands)
    return is_loaded or first in code.co_cellvars or "__class__" in code.co_freevars


class Filled(NamedTuple):
    """A `cached_property` that has been computed."""

    instance: Callable[[], object]
    """Returns None if the instance no longer exists."""
    name: str

    def undo(self) -> None:
        """Make the instance forget the value."""
        getattr(self.instance(), "__dict__", {}).pop(self.name, None)


_filled: Final[ContextVar[list[Filled] | None]] = ContextVar("filled", default=None)
_watched: Final[weakref.WeakSet[cached_property[Any]]] = weakref.WeakSet()


def watch(kinds: Iterable[type]) -> None:
    """Let `noting` see the cached properties of these classes. They behave as before."""
    for kind in kinds:
        for member in _members(kind).values():
            if type(member) is cached_property and member not in _watched:
                _watched.add(member)
                member.func = _noted(member.func, str(member.attrname))


def _noted(function: Callable[[Any], Any], name: str) -> Callable[[Any], Any]:
    @wraps(function)
    def compute(instance: object) -> object:
        value = function(instance)
        if (filled := _filled.get()) is not None:
            filled.append(Filled(_reference(instance), name))
        return value

    return compute


def _reference(instance: object) -> Callable[[], object]:
    with suppress(TypeError):
        return weakref.ref(instance)
    return lambda: instance


@contextmanager
def noting() -> Iterator[list[Filled]]:
    """Collect what the block caches. Afterwards, the list lacks the instances that are gone."""
    filled: list[Filled] = []
    token = _filled.set(filled)
    try:
        yield filled
    finally:
        _filled.reset(token)
    filled[:] = [each for each in filled if each.instance() is not None]
