"""Keep the caches of `functools` from making the members differ.

A cache of something that changes is state, since its first value is returned ever after.

`lru_cache`, and the `cached_property` of an attrs class with slots, keep that state where no snapshot
has it. Invariant: those caches are empty when an update begins and when it has ended, so no result
depends on what a member has read, or on when it last loaded a snapshot.

Any other `cached_property` keeps its value in the instance, but a read would fill it on one member only.
"""

import dis
import weakref
from collections.abc import Callable, Iterable
from contextlib import suppress
from contextvars import ContextVar
from functools import _lru_cache_wrapper, cached_property, wraps
from types import FunctionType
from typing import Any, Final, NamedTuple

from gong.methods import signature_of


def outside_caches(kind: type) -> dict[Any, str]:
    """Return each `lru_cache` of a method that uses its instance, with the name of that method."""
    found = {}
    for base in kind.__mro__:  # `super()` reaches the methods that are overridden
        for name, member in vars(base).items():
            layers = _layers(member.fget if type(member) is property else member)
            for layer in layers:
                if type(layer) is _lru_cache_wrapper and _uses_self(layers[-1]):
                    found[layer] = f"{base.__name__}.{name}"
    return found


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
    is_in_slot: bool
    """Whether attrs keeps the value, and leaves it out of a snapshot."""

    def undo(self) -> None:
        """Make the instance forget the value."""
        if self.is_in_slot:
            with suppress(AttributeError):  # the method has deleted it, or the instance is gone
                object.__delattr__(self.instance(), self.name)
        else:
            getattr(self.instance(), "__dict__", {}).pop(self.name, None)


_filled: Final[ContextVar[list[Filled] | None]] = ContextVar("filled", default=None)
_watched: Final[weakref.WeakSet[object]] = weakref.WeakSet()


def watch(kinds: Iterable[type]) -> None:
    """Let `noting` see the cached properties of these classes. They behave as before."""
    for kind in kinds:
        for member in _members(kind).values():
            if type(member) is cached_property and member not in _watched:
                _watched.add(member)
                member.func = _noted(member.func, str(member.attrname), is_in_slot=False)
        for base in kind.__mro__:
            getter = vars(base).get("__getattr__")
            if "__attrs_attrs__" in vars(base) and type(getter) is FunctionType:
                _watch_slots(getter)


def _watch_slots(getter: FunctionType) -> None:
    """Watch the `__getattr__` with which attrs replaces cached properties. A default holds them."""
    parameter = signature_of(getter).parameters.get("cached_properties")
    if parameter is not None and getter not in _watched:
        _watched.add(getter)
        for name, function in parameter.default.items():
            parameter.default[name] = _noted(function, name, is_in_slot=True)


def _noted(function: Callable[[Any], Any], name: str, *, is_in_slot: bool) -> Callable[[Any], Any]:
    @wraps(function)
    def compute(instance: object) -> object:
        value = function(instance)
        if (filled := _filled.get()) is not None:
            filled.append(Filled(_reference(instance), name, is_in_slot))
        return value

    return compute


def _reference(instance: object) -> Callable[[], object]:
    with suppress(TypeError):
        return weakref.ref(instance)
    return lambda: instance


def noting[T](work: Callable[[], T]) -> tuple[T, list[Filled]]:
    """Return the result of `work`, and the cached properties that it has left filled.

    Those that no snapshot would have are forgotten.
    """
    filled: list[Filled] = []
    token = _filled.set(filled)
    try:
        result = work()
    finally:
        _filled.reset(token)
    if not filled:
        return result, filled
    for each in filled:
        if each.is_in_slot:
            each.undo()
    return result, [each for each in filled if not each.is_in_slot and each.instance() is not None]
