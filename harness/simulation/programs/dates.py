"""Replacements for `datetime` and `date` that read the simulated host's clock.

The real classes cannot be patched, and libraries compare against them. The replacements are
therefore bound only in the program's own modules, and only in those that ask for the current time.
They create instances of the real classes.
"""

import datetime as dt
import inspect
import re
import sys
import time
from functools import cache
from types import ModuleType
from typing import Any, Final


class _Like(type):
    """A metaclass that makes `isinstance` and `issubclass` treat a class as its base."""

    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, cls.__base__ or object)

    def __subclasscheck__(cls, subclass: type) -> bool:
        return issubclass(subclass, cls.__base__ or object)


class _Date(dt.date, metaclass=_Like):
    def __new__(cls, *args: Any, **named: Any) -> Any:  # noqa: ANN401 - as the real one
        return dt.date(*args, **named)

    @classmethod
    def today(cls) -> Any:  # noqa: ANN401 - the real one, not this
        return _DateTime.now().date()


class _DateTime(dt.datetime, metaclass=_Like):
    def __new__(cls, *args: Any, **named: Any) -> Any:  # noqa: ANN401 - as the real one
        return dt.datetime(*args, **named)  # noqa: DTZ001 - as it was asked for

    @classmethod
    def now(cls, tz: dt.tzinfo | None = None) -> Any:  # noqa: ANN401 - the real one, not this
        return dt.datetime.fromtimestamp(time.time(), tz)  # noqa: TID251 - of the host

    @classmethod
    def today(cls) -> Any:  # noqa: ANN401 - the real one, not this
        return cls.now()

    @classmethod
    def utcnow(cls) -> Any:  # noqa: ANN401 - the real one, not this
        return cls.now(dt.UTC).replace(tzinfo=None)


_module = ModuleType("datetime")
vars(_module).update(vars(dt) | {"date": _Date, "datetime": _DateTime})

STAND_INS: Final[dict[int, object]] = {
    id(dt): _module,
    id(dt.date): _Date,
    id(dt.datetime): _DateTime,
}
"""The replacements, keyed by the `id` of the original."""


@cache
def are_asked_for(module: str) -> bool:
    """Whether the module's code asks for the current time."""
    try:
        source = inspect.getsource(sys.modules[module])
    except OSError, TypeError:
        return True  # interactive or generated code has no source
    return re.search(r"\.(now|today|utcnow)\b", source) is not None
