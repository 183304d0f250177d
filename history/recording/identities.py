"""Number the objects that a recorded object has created, because equal attributes do not make two of them one.

This concerns only objects without an `==` of their own. An object of a class that the callers pass in may be
theirs, or a copy of theirs, and so gets no number.
"""

from collections.abc import AsyncIterator, Awaitable, Collection, Iterator
from concurrent.futures import Future
from enum import Enum
from itertools import count
from typing import Any, Final

from gong.history.nesting import DEPTH_MAX
from gong.history.rich_values import fields_in, is_value_object
from gong.introspection.ownership import package_of
lazy from gong.introspection.parts import constants_of

DEFERRED_RESULTS: Final = (Awaitable, Future, Iterator, AsyncIterator)
"""Types that represent a result that arrives after the method has returned."""

_SYNCHRONIZATION: Final = frozenset(
    {"_queue", "_thread", "asyncio", "multiprocessing", "queue", "threading", "trio"}
)


def has_identity(value: object) -> bool:
    """Whether this is a piece of data that equals only itself."""
    kind = type(value)
    if kind.__eq__ is not object.__eq__ or value is None or callable(value):
        return False
    return not issubclass(kind, (Enum, Collection, *DEFERRED_RESULTS))


def is_handle(value: object) -> bool:
    """Whether an object that has an identity has nothing else to compare.

    It has no attributes, or it is a lock or the like, whose attributes change while its callers use it.
    """
    kind = type(value)
    if package_of(kind.__module__) in _SYNCHRONIZATION:
        return not isinstance(value, BaseException)
    return kind.__new__ is object.__new__ and not fields_in(value)


def objects_in(value: Any, depth: int = 0) -> Iterator[object]:  # noqa: ANN401 - any value
    """Yield the outermost objects with an identity, in an order that is the same for equal results."""
    if has_identity(value):
        yield value
    elif depth < DEPTH_MAX:
        if isinstance(value, dict | frozendict):
            parts = [value[name] for name in sorted(value, key=repr)]
        elif isinstance(value, list | tuple):
            parts = list(value)
        else:
            parts = [] if is_value_object(value) else list((fields_in(value) or {}).values())
        for part in parts:
            yield from objects_in(part, depth + 1)


class CreatedObjects:
    """The objects that the calls of one recording have returned."""

    def __init__(self) -> None:
        self.given: Final = set[type]()
        """The classes of the objects that callers have passed."""
        self.owners: Final = set[type]()
        """The classes of the recorded objects and of the model."""
        self._constants: set[int] | None = None
        self._numbers: dict[int, tuple[int, object]] = {}
        """This keeps each object alive, so that none inherits the `id` of another."""
        self._next = count(1).__next__

    def is_created(self, value: object) -> bool:
        """Whether an object with an identity gets a number. One with `__del__` must not be kept alive."""
        if self._constants is None:
            self._constants = constants_of(*self.owners)
        kind = type(value)
        return not (kind in self.given or id(value) in self._constants or hasattr(kind, "__del__"))

    def numbers_in(self, result: object) -> tuple[int | None, ...] | None:
        """Return `PythonCall.objects` for a result."""
        return tuple(map(self._number, objects_in(result))) or None

    def _number(self, value: object) -> int | None:
        if not self.is_created(value):
            return None
        known = self._numbers.get(id(value))
        return (known or self._numbers.setdefault(id(value), (self._next(), value)))[0]
