"""The methods of an ordinary class that are its operations, and the mark of those that change nothing."""

import inspect
from annotationlib import Format
from collections.abc import Callable, Iterable
from types import FunctionType
from typing import Final

_MARK: Final = "__gong_read_only__"

CONTAINER_METHODS: Final = ("__getitem__", "__setitem__", "__delitem__", "__contains__", "__len__")

SPECIAL_METHODS: Final = (
    *CONTAINER_METHODS, "__bool__", "__call__", "__next__", "__enter__", "__exit__",
)  # fmt: skip
"""The special methods that can be operations. `__iter__` cannot, because iterating is not one call."""

_ASYNC_FORMS: Final = {"__enter__": "__aenter__", "__exit__": "__aexit__"}


def read_only[F: Callable[..., object]](method: F) -> F:
    """Mark a method that never changes its object. The method itself is returned.

    The checker need not try such a call in every position, and reports a marked method that does
    change the object.
    """
    if isinstance(method, property | type) or not callable(method):
        raise TypeError(f"@gong.read_only must be placed directly above a method, not {method!r}")
    setattr(method, _MARK, True)
    return method


def is_read_only(kind: type, name: str) -> bool:
    """Return whether the method has the mark. A method that overrides another does not inherit it."""
    return is_marked_read_only(getattr(kind, name))


def is_marked_read_only(method: object) -> bool:
    """Return whether a function or a bound method has the mark."""
    return getattr(method, _MARK, False) is True


def public_methods(kind: type) -> tuple[str, ...]:
    """Return the names of the methods that do not begin with `_`, in the order of their definitions."""
    return tuple(name for name in _methods(kind) if not name.startswith("_"))


def operations_of(kind: type) -> tuple[str, ...]:
    """Return the names of the public methods, followed by those of the class's `SPECIAL_METHODS`."""
    special = [name for name in _methods(kind) if name in SPECIAL_METHODS]
    return (*public_methods(kind), *special)


def methods_for(target: object, operations: Iterable[str]) -> dict[str, str]:
    """Map the object's methods to the operations of the same names. `async with` counts as `with`."""
    found = {}
    for f in operations:
        for name in (f, _ASYNC_FORMS.get(f, f)):
            if has_method(target, name):
                found[name] = f
    return found


def has_method(target: object, name: str) -> bool:
    """Return whether the object has a callable attribute of this name."""
    try:
        return callable(getattr(target, name, None))
    except AssertionError, LookupError:  # some `__getattr__` methods reject a name in this way
        return False


def _methods(kind: type) -> list[str]:
    members = {name: m for base in reversed(kind.__mro__) for name, m in vars(base).items()}
    return [name for name, member in members.items() if _is_method(member)]


def signature_of(
    function: Callable[..., object], *, follow_wrapped: bool = True
) -> inspect.Signature:
    """Like `inspect.signature`, but allow annotations whose names exist only for type checkers."""
    return inspect.signature(
        function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF
    )


def _is_method(member: object) -> bool:
    """A class or another callable without `__get__` is data, because it does not receive `self`."""
    if isinstance(member, FunctionType):
        return True
    is_bound = hasattr(type(member), "__get__") and not isinstance(member, classmethod)
    return callable(member) and is_bound
