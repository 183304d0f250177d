"""Encode the calls of a class's methods, perform them, and encode their outcomes.

    call      [method, the number of keywords, keyword…, argument…]
    outcome   "=" [result]   or   "!" [module, class, place, arguments, attributes] of an exception

A method behaves as in plain Python and in the checker's models: what it has changed before an exception
stays changed, and an iterator that it returns becomes a list.
"""

import inspect
import reprlib
import sys
from collections.abc import Iterable, Iterator, MappingView
from contextlib import suppress
from functools import lru_cache
from pathlib import PurePath
from traceback import format_exception_only, walk_tb
from typing import Any, Final, NamedTuple

from gong.methods import is_read_only, public_methods
from gong.node.errors import ClassMismatch, ConfigError, NotEncodable
from gong.node.outcomes import Rejected
from gong.node.replicated.classes import ATOMS, Classes
from gong.node.replicated.reading import comparable
from gong.node.replicated.values import decode, encode
from gong.node.wire.messages import COMMAND_BYTES_MAX

CREATE: Final = "<create>"
"""The call that supplies the initial object. Only the first one has an effect."""
EXTEND: Final = "<extend>"
"""The call that supplies the attributes which a newer `__init__` has added."""

_RETURNED: Final = b"="
_RAISED: Final = b"!"


class Invocation(NamedTuple):
    """A decoded call."""

    method: str
    arguments: list[Any]
    named: dict[str, Any]


class Calls:
    """The calls of one class."""

    def __init__(self, kind: type, types: Iterable[type] = ()) -> None:
        """Raises ConfigError if the class cannot be replicated."""
        types = tuple(types)
        for each in (kind, *types):
            if not inspect.isclass(each):
                raise ConfigError(f"expected a class, found {each!r:.80}")
        self.kind: Final = kind
        self.name: Final = kind.__name__
        self.classes: Final = Classes(kind, types)
        self.methods: Final = public_methods(kind)
        self.read_only: Final = frozenset(m for m in self.methods if is_read_only(kind, m))
        if not self.methods:
            raise ConfigError(f"the class {self.name} has no public method")
        for name in self.methods:
            method = getattr(kind, name)
            if inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method):
                raise ConfigError(f"{self.name}.{name} is async; expected an ordinary method")
        self.last_failure = ""
        """The class and the place of the last exception that a method has raised."""
        self._misfit = lru_cache(maxsize=1024)(self._find_misfit)
        self._raised: dict[tuple[str, str], type[BaseException]] = {}
        """The classes of past exceptions, since one that a function defines has no global name."""

    def _find_misfit(self, method: str, count: int, keywords: tuple[str, ...]) -> str:
        """Return why the class cannot take such a call, or an empty string."""
        if method not in self.methods:
            return "" if method in (CREATE, EXTEND) else f"{self.name} has no method {method}"
        count += not isinstance(inspect.getattr_static(self.kind, method), staticmethod)
        try:
            signature = inspect.signature(getattr(self.kind, method), follow_wrapped=False)
            signature.bind(*range(count), **dict.fromkeys(keywords))
        except ValueError:  # many methods of built-in types have no signature
            return ""
        except TypeError as error:
            return f"{self.name}.{method}(): {error}"
        return ""

    def encode(self, method: str, arguments: tuple[Any, ...], named: dict[str, Any]) -> bytes:
        """Encode a call. Raises TypeError, NotEncodable, or Rejected if it is too large."""
        if misfit := self._misfit(method, len(arguments), tuple(named)):
            raise TypeError(misfit)
        values = [method, len(named), *named, *arguments, *named.values()]
        try:
            body = encode(self.classes, values, _argument_names(len(arguments), *named))
        except NotEncodable as error:
            raise NotEncodable(f"{self.name}.{method} was not called: {error}") from None
        if len(body) > COMMAND_BYTES_MAX:
            raise Rejected(
                f"the arguments of {self.name}.{method} have {len(body)} bytes, but at most"
                f" {COMMAND_BYTES_MAX} are allowed"
            )
        return body

    def decode(self, body: bytes) -> Invocation:
        """Decode a call. Raises ClassMismatch if this member's class cannot take it."""
        method, keywords, *values = decode(self.classes, body)
        named = {}
        if keywords:
            named = dict(zip(values[:keywords], values[-keywords:], strict=True))
            values = values[keywords:-keywords]
        if misfit := self._misfit(method, len(values), tuple(named)):
            raise ClassMismatch(f"the log has a call that this member cannot execute: {misfit}")
        return Invocation(method, values, named)

    def perform(self, target: object, call: Invocation) -> tuple[bytes, bytes]:
        """Call a method. Return its outcome, and the part of it on which all members must agree.

        That part leaves out an exception's message, which may differ between versions of Python.
        """
        try:
            result = getattr(target, call.method)(*call.arguments, **call.named)
            if type(result) not in ATOMS and isinstance(result, Iterator | MappingView):
                result = list(result)  # type: ignore[arg-type]
        except (Exception, SystemExit) as error:
            if isinstance(error, MemoryError) and call.method not in self.read_only:
                raise  # the other members may have had enough memory
            frame, line = list(walk_tb(error.__traceback__))[-1]
            place = f"{self.name}.{call.method} ({PurePath(frame.f_code.co_filename).name}:{line})"
            self.last_failure = f"{type(error).__name__} in {place}"
            return self.raised(error, place), type(error).__name__.encode()
        try:
            data = encode(self.classes, [result], ("result",))
        except NotEncodable as error:
            problem = f"{self.name}.{call.method} was executed, but its {error}"
            return self.raised(NotEncodable(problem)), _RAISED
        return _RETURNED + data, _RETURNED + comparable(data)

    def raised(self, error: BaseException, place: str = "") -> bytes:
        """Return the outcome that raises a copy of `error`. Parts that cannot be encoded become text."""
        given: Any = OSError.__reduce__(error)[1] if isinstance(error, OSError) else error.args
        if isinstance(error, BaseExceptionGroup):
            given = error.message, list(map(self.raised, error.exceptions))
        elif type(copy := _rebuilt(type(error), "", given)) is not type(error):
            given, error = ["".join(format_exception_only(error)).strip()], copy
        name = type(error).__module__, type(error).__qualname__
        self._raised[name] = type(error)
        arguments = list(map(self._encodable, given))
        attributes = {key: self._encodable(value) for key, value in vars(error).items()}
        return _RAISED + encode(self.classes, [*name, place, arguments, attributes], ("error",))

    def _encodable(self, value: object) -> object:
        try:
            # It will be nested as deeply as here.
            encode(self.classes, [[value]], ("value",))
        except NotEncodable:
            return reprlib.repr(value).encode(errors="replace").decode()
        return value

    def result(self, outcome: bytes) -> Any:  # noqa: ANN401 - whatever the method returns
        """Return a copy of the method's result, or raise a copy of its exception."""
        if outcome.startswith(_RETURNED):
            return decode(self.classes, outcome[1:])[0]
        raise self._error(outcome)

    def _error(self, outcome: bytes) -> BaseException:
        module, name, place, arguments, attributes = decode(self.classes, outcome[1:])
        kind = self._raised.get((module, name)) or _find(module, name)
        if isinstance(kind, type) and issubclass(kind, BaseExceptionGroup):
            arguments[1] = list(map(self._error, arguments[1]))
        error = _rebuilt(kind, name, arguments)
        vars(error).update(attributes)
        if place:
            error.add_note(f"raised by the replicated call of {place}")
        return error


@lru_cache(maxsize=1024)
def _argument_names(count: int, *keywords: str) -> tuple[str, ...]:
    return (*(f"args[{index}]" for index in range(count)), *keywords)


def _find(module: str, name: str) -> object:
    found: object = sys.modules.get(module)
    for part in name.split("."):
        found = getattr(found, part, None)
    return found


def _rebuilt(kind: object, name: str, arguments: list[Any]) -> BaseException:
    """Create an exception without its own constructor, whose parameters need not match `args`.

    An extension's class cannot be created like this, so its nearest base class stands in for it.
    """
    for each in kind.__mro__ if isinstance(kind, type) else ():
        if issubclass(each, BaseException):
            base: Any = next(base for base in each.__mro__ if base.__module__ == "builtins")
            with suppress(TypeError, ValueError):
                error: BaseException = base.__new__(each, *arguments)
                base.__init__(error, *arguments)
                return error
    return RuntimeError(name, *arguments)
