"""Pass the calls that are not recorded on to the object, and keep their names for the verdict."""

from collections.abc import Callable, Container
from datetime import date, timedelta
from enum import Enum
from inspect import getattr_static, isroutine
from numbers import Number
from pathlib import PurePath
from typing import Any, Final, NoReturn

QUERIES: Final = ("__bool__", "__contains__", "__iter__", "__len__", "__reversed__")
"""These special methods are assumed to change nothing. `__getitem__` does change an LRU cache."""

_FORWARDED: Final = (*QUERIES, "__getitem__", "__enter__", "__exit__", "__aenter__", "__aexit__")

_REFUSED: Final = ("__setitem__", "__delitem__")
"""These exist to change the object, so a correct object would fail if the history lacked them."""

_IMMUTABLE: Final = (type(None), Number, str, bytes, Enum, date, timedelta, PurePath)


def special_members(
    kind: type, recorded: Container[str], look_up: Callable[[object, str], Any]
) -> dict[str, Callable[..., Any]]:
    """Return a proxy's versions of the special methods of `kind` that are not recorded."""

    def forwarded(name: str) -> Callable[..., Any]:
        return lambda proxy, *arguments: look_up(proxy, name)(*arguments)

    def refused(name: str) -> Callable[..., Any]:
        def refuse(*_: object) -> NoReturn:
            raise TypeError(
                f"{kind.__name__}.{name} is not recorded, so the history would miss this change. "
                f"Define {name} in the model's class, or map it to an operation"
            )

        return refuse

    return {
        name: refused(name) if name in _REFUSED else forwarded(name)
        for name in (*_FORWARDED, *_REFUSED)
        if name not in recorded and any(vars(base).get(name) for base in kind.__mro__)
    }


def keep_proxy_in_blocks(members: dict[str, Any], target: object) -> None:
    """Let `with proxy as name` bind the proxy where it would bind the object, whose calls nothing records."""
    enter, async_enter = members.get("__enter__"), members.get("__aenter__")
    if enter is not None:

        def entered(proxy: object) -> object:
            found = enter(proxy)
            return proxy if found is target else found

        members["__enter__"] = entered
    if async_enter is not None:

        async def async_entered(proxy: object) -> object:
            found = await async_enter(proxy)
            return proxy if found is target else found

        members["__aenter__"] = async_entered


def is_operation(target: object, name: str, value: object) -> bool:
    """Whether an attribute, which has this value, is a public method or property and not plain data."""
    if name.startswith("_") or not name.isidentifier():
        return name in _FORWARDED
    return isroutine(value) or _is_property(target, name)


def hands_out_access(target: object, name: str, value: object) -> bool:
    """Whether an attribute that is no method is a callable, or an object that a property has returned."""
    if name.startswith("_") or isinstance(value, (type, *_IMMUTABLE)):
        return False
    return callable(value) or _is_property(target, name)


def _is_property(target: object, name: str) -> bool:
    return isinstance(getattr_static(type(target), name, None), property)


class Guard:
    """Stands for the context manager that a lock's `acquire` has returned, whose exit releases the lock."""

    def __init__(
        self, guard: object, note: Callable[[str], None], release: Callable[..., Any]
    ) -> None:
        """`release` records a call of the function that it gets."""
        self.__guard: Any = guard
        self.__note, self.__release = note, release

    def __enter__(self) -> object:
        self.__note("acquire().__enter__")  # it may be this that takes the lock
        return self.__guard.__enter__()

    def __exit__(self, *exception: object) -> object:
        return self.__release(self.__guard.__exit__)(*exception)

    def __bool__(self) -> bool:
        return bool(self.__guard)

    def __getattr__(self, name: str) -> object:
        value = getattr(self.__guard, name)
        if not isinstance(value, _IMMUTABLE):
            self.__note(f"acquire().{name}")
        return value
