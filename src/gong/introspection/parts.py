"""List the parts of an object without running its code.

Python creates an instance's `__dict__` only on demand, which changes what `get_referents` reports.
"""

import sys
from collections.abc import Iterable
from contextlib import suppress
from contextvars import ContextVar
from functools import cache, cached_property, partial, partialmethod
from gc import get_referents
from types import (
    FunctionType,
    GetSetDescriptorType,
    MappingProxyType,
    MemberDescriptorType,
    MethodType,
)
from typing import Any, Final

lazy from xxhash import xxh3_64_digest

DESCRIPTORS: Final = (staticmethod, classmethod, property, cached_property)
"""The types in which a class wraps its functions."""

Cached: Final = type(cache(lambda: None))
"""The type of a function that is wrapped by `functools.cache` or `lru_cache`."""


def dictionary_of(value: object) -> dict[str, Any] | None:
    """Return an instance's `__dict__`, and create it if necessary. This runs no property of a proxy."""
    if not type(value).__dictoffset__:
        return None
    for kind in type(value).__mro__:
        descriptor: Any = vars(kind).get("__dict__")
        if type(descriptor) in (GetSetDescriptorType, MemberDescriptorType):
            # A native proxy may ask its target, and a rebuilt class has the descriptor of another.
            with suppress(AttributeError, TypeError):
                found = descriptor.__get__(value)
                return found if type(found) is dict else None
    return None


def attributes_of(value: object) -> dict[str, Any]:
    """Copy the attributes and slots in one step, because another thread may be adding one."""
    state: Any = object.__getstate__(value)
    in_dictionary, in_slots = state if isinstance(state, tuple) else (state, {})
    return {**(in_dictionary or {}), **in_slots}


def captured_by(function: FunctionType) -> list[Any]:
    """Return the values in a function's closure. An unbound variable has none."""
    return get_referents(*function.__closure__ or ())


def wrapped_by(value: object) -> Iterable[Any]:
    """Return the values inside an immutable object, such as a tuple or a bound method.

    Unlike `parts_of`, this may run the code of a proxy or a subclass.
    """
    match value:
        case MethodType():
            found: Iterable[Any] = (value.__func__, value.__self__)
        case staticmethod() | classmethod():
            found = (value.__func__,)
        case property():
            found = value.fget, value.fset, value.fdel
        case partial() | partialmethod():
            found = value.func, *value.args, *value.keywords.values()
        case cached_property():
            found = (value.func,)
        case Cached():
            found = (value.__wrapped__,)
        case ContextVar():
            found = get_referents(value)  # includes the default, which has no attribute
        case MappingProxyType() | frozendict():
            found = tuple(value.values())
        case tuple() | frozenset():
            found = value
        case _:
            found = ()
    return found


def parts_of(value: Any) -> list[Any]:  # noqa: ANN401 - any object
    """Return the values of the attributes, and the items. They change only if the object does."""
    kind = type(value)
    if kind is list:  # this and the next case are only for speed
        return get_referents(value)
    if kind is dict:
        return [*value.values(), *value]
    if kind is bytearray:
        # Callers compare parts by identity, which equal integers below 256 share.
        return list(xxh3_64_digest(bytes(value)))
    attributes = dictionary_of(value)
    referents = get_referents(value)
    if issubclass(kind, dict):
        referents += dict.keys(value)  # they were left out if all are strings
    if attributes is None:
        return referents
    values = list(attributes.values())
    left_out = {id(attributes), id(kind)}
    return values + [one for one in referents if id(one) not in left_out]


def constants_of(*kinds: type) -> set[int]:
    """Return the `id` of each object that these classes or their modules have a name for, such as a sentinel."""
    bases = [base for kind in kinds for base in kind.__mro__]
    modules = [sys.modules.get(base.__module__) for base in bases]
    spaces = [getattr(owner, "__dict__", {}) for owner in (*bases, *modules)]
    return {id(value) for space in spaces for value in list(space.values())}
