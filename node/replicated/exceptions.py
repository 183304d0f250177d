"""Carry a method's exception to its caller, with its type, its arguments and its attributes.

    [module, class, place, arguments, attributes]

The attributes also have hints, whose names are in angle brackets. The caller may be another process.
"""

import builtins
import reprlib
import sys
from collections.abc import Callable
from contextlib import suppress
from traceback import format_exception_only
from typing import Any, Final

from gong.node.errors import NotEncodable
from gong.node.replicated.classes import Classes, slots_of
from gong.node.replicated.stand_ins import decode_result
from gong.node.replicated.values import encode

_FACTORY: Final = "<factory>"
"""The class method that takes the arguments, if the class is from an extension such as pydantic."""
_BASE: Final = "<base>"
"""The nearest built-in base class, for a caller that lacks the class."""

_HIDDEN: Final = {
    AttributeError: ("name",),
    NameError: ("name",),
    ImportError: ("name", "path"),
}
"""The attributes that built-in classes keep neither in `args` nor in `__dict__`."""

_LEVELS: Final = 4
"""How deeply a container is searched for the parts that cannot be encoded."""


class Exceptions:
    """Encodes and rebuilds the exceptions of one class's methods."""

    def __init__(self, classes: Classes) -> None:
        self._classes = classes
        self._seen: dict[tuple[str, str], type[BaseException]] = {}
        """The classes of past exceptions, since one that a function defines has no global name."""

    def encode(self, error: BaseException, place: str) -> bytes:
        """Encode an exception. The parts that cannot be encoded become text."""
        kind = type(error)
        name = kind.__module__, kind.__qualname__
        self._seen[name] = kind
        attributes = {str(key): self._encodable(it) for key, it in _attributes(error).items()}
        attributes[_BASE] = _builtin_base(kind).__name__
        if isinstance(error, BaseExceptionGroup):
            arguments = [error.message, [self.encode(each, "") for each in error.exceptions]]
        else:
            arguments, factory = self._recipe(error)
            attributes[_FACTORY] = factory
        return encode(
            self._classes, [*name, place, arguments, attributes], ("error",), is_result=True
        )

    def _recipe(self, error: BaseException) -> tuple[list[Any], str]:
        """Return the arguments from which a copy can be made, and the factory that takes them."""
        kind = type(error)
        given: Any = OSError.__reduce__(error)[1] if isinstance(error, OSError) else error.args
        arguments = list(map(self._encodable, given))
        if type(_rebuilt(kind, arguments, "")) is kind:
            return arguments, ""
        with suppress(Exception):  # the message below stands in for whatever fails here
            reduced: Any = error.__reduce__()
            make, given = reduced[:2]
            factory = "__call__" if make is kind else make.__name__
            arguments = list(map(self._encodable, given))
            if type(_rebuilt(kind, arguments, factory)) is kind:
                return arguments, factory
        return ["".join(format_exception_only(error)).strip()], ""

    def _encodable(self, value: Any, levels: int = _LEVELS) -> object:  # noqa: ANN401 - any value
        with suppress(NotEncodable):
            # It will be nested at most as deeply as here.
            encode(self._classes, [[[[[[value]]]]]], ("value",))
            return value
        if levels and type(value) in (list, tuple):
            return type(value)(self._encodable(item, levels - 1) for item in value)
        if levels and type(value) is dict and {str}.issuperset(map(type, value)):
            return {key: self._encodable(item, levels - 1) for key, item in value.items()}
        try:
            return str(value) if isinstance(value, Exception) else reprlib.repr(value)
        except Exception:
            return f"<{type(value).__name__}>"

    def decode(self, data: bytes) -> BaseException:
        """Return a copy of an encoded exception."""
        module, name, place, arguments, attributes = decode_result(self._classes, data)
        base = getattr(builtins, attributes.pop(_BASE, "RuntimeError"))
        factory = attributes.pop(_FACTORY, "")
        kind = self._find(module, name)
        notes = [f"raised by the replicated call of {place}"] if place else []
        if kind is None:
            kind = base
            factory = ""
            notes.append(f"its class is {module}.{name}, which this process has not imported")
        if issubclass(kind, BaseExceptionGroup):
            # gong 0.7.0 has stored whole outcomes here.
            arguments[1] = [self.decode(each.removeprefix(b"!")) for each in arguments[1]]
        error = _rebuilt(kind, arguments, factory)
        if notes:
            attributes["__notes__"] = [*attributes.get("__notes__", ()), *notes]
        for key, value in attributes.items():
            # This bypasses the `__setattr__` of a frozen class. A property may have no setter.
            try:
                BaseException.__setattr__(error, key, value)
            except AttributeError:
                vars(error)[key] = value
        return error

    def _find(self, module: str, name: str) -> type[BaseException] | None:
        in_module: object = sys.modules.get(module)
        for part in name.split("."):
            in_module = getattr(in_module, part, None)
        # The module that one process imports may be `__main__` in another.
        offered = dict(self._classes.items()).get(name.rpartition("<locals>.")[2])
        for kind in (self._seen.get((module, name)), in_module, offered):
            if isinstance(kind, type) and issubclass(kind, BaseException):
                return kind
        return None


def _attributes(error: BaseException) -> dict[str, Any]:
    found = dict(vars(error))
    names = slots_of(type(error))
    for base, hidden in _HIDDEN.items():
        if isinstance(error, base):
            names += hidden
    for name in names:
        with suppress(AttributeError):  # the slot is empty
            found[name] = object.__getattribute__(error, name)
    return found


def _builtin_base(kind: type) -> Any:  # noqa: ANN401 - a class
    return next(
        base
        for base in kind.__mro__
        if base.__module__ == "builtins" and issubclass(base, BaseException)
    )


def _rebuilt(kind: type[BaseException], arguments: list[Any], factory: str) -> BaseException:
    """Create an exception without its own constructor, whose parameters need not match `args`.

    If that is impossible, the nearest base class stands in for it.
    """
    if factory:
        make: Callable[..., BaseException] = (
            kind if factory == "__call__" else getattr(kind, factory)
        )
        return make(*arguments)
    for each in kind.__mro__:
        if issubclass(each, BaseException):
            base = _builtin_base(each)
            with suppress(TypeError, ValueError):
                error: BaseException = base.__new__(each, *arguments)
                base.__init__(error, *arguments)
                return error
    raise AssertionError("BaseException takes any arguments")
