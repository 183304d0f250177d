"""Encode the calls of a class's methods, perform them, and encode their outcomes.

    call      [method, the number of keywords, keyword…, argument…]
    outcome   "=" [result]   or   "!" and an exception, as `exceptions` encodes it

A method behaves as in plain Python and in the checker's models: what it has changed before an exception
stays changed, and an iterator that it returns becomes a list.
"""

import inspect
import signal
from collections.abc import Iterable, Iterator, MappingView
from functools import lru_cache, partial
from pathlib import PurePath
from traceback import walk_tb
from types import ClassMethodDescriptorType
from typing import Any, Final, NamedTuple

from gong.methods import is_read_only, operations_of, public_methods, signature_of
from gong.node.errors import ClassMismatch, ConfigError, NotEncodable
from gong.node.outcomes import Rejected
from gong.node.replicated.classes import Classes
from gong.node.replicated.exceptions import Exceptions
from gong.node.replicated.models import ATOMS
from gong.node.replicated.reading import Use, comparable
from gong.node.replicated.stand_ins import decode_result
from gong.node.replicated.values import Encoder, decode, encode
from gong.node.wire.messages import COMMAND_BYTES_MAX

CREATE: Final = "<create>"
"""The call that supplies the initial object. Only the first one has an effect."""
EXTEND: Final = "<extend>"
"""The call that supplies the attributes which a newer `__init__` has added."""

OUT_OF_MEMORY: Final = b"MemoryError"
"""The agreed part of an outcome, if the method has run out of memory."""
RESULT_OUT_OF_MEMORY: Final = b"=MemoryError"
"""The same, if the method has returned, and the encoding of its result has."""

_RETURNED: Final = b"="
_RAISED: Final = b"!"


class Invocation(NamedTuple):
    """A decoded call."""

    method: str
    arguments: list[Any]
    named: dict[str, Any]

    def as_values(self) -> list[Any]:
        """Return the values that are encoded."""
        return [self.method, len(self.named), *self.named, *self.arguments, *self.named.values()]


class Calls:
    """The calls of one class."""

    def __init__(self, kind: type, types: Iterable[type] = ()) -> None:
        """Raises ConfigError if the class cannot be replicated."""
        types = tuple(types)
        for each in (kind, *types):
            if not inspect.isclass(each):
                raise ConfigError(f"expected a class, found {each!r:.80}")
        self.kind: Final = kind
        self.types: Final = types
        self.name: Final = kind.__name__
        self.classes: Final = Classes(kind, types)
        self.methods: Final = tuple(
            name for name in operations_of(kind) if not _is_async(kind, name)
        )
        self.read_only: Final = frozenset(m for m in self.methods if is_read_only(kind, m))
        for name in public_methods(kind):
            if _is_async(kind, name):
                raise ConfigError(f"{self.name}.{name} is async; expected an ordinary method")
        if not self.methods:
            raise ConfigError(f"the class {self.name} has no public method")
        self.last_failure = ""
        """The class and the place of the last exception that a method has raised."""
        self._misfit = lru_cache(maxsize=1024)(self._find_misfit)
        self._exceptions = Exceptions(self.classes)

    def signature(self, method: str) -> inspect.Signature | None:
        """Return the parameters that a caller supplies. Many built-in methods do not state them."""
        try:
            signature = signature_of(getattr(self.kind, method), follow_wrapped=False)
        except ValueError:
            return None
        parameters = list(signature.parameters.values())
        defined = inspect.getattr_static(self.kind, method)
        is_static = isinstance(defined, staticmethod | ClassMethodDescriptorType)
        if parameters and not is_static and parameters[0].kind < inspect.Parameter.VAR_POSITIONAL:
            del parameters[0]  # `self`
        return signature.replace(parameters=parameters)

    def _find_misfit(self, method: str, count: int, keywords: tuple[str, ...]) -> str:
        """Return why the class cannot take such a call, or an empty string."""
        if method in (CREATE, EXTEND):
            return ""
        if method not in self.methods:
            return f"{self.name} has no method {method}"
        problem = misfit(self.signature(method), count, keywords)
        return problem and f"{self.name}.{method}(): {problem}"

    def encode(self, method: str, arguments: tuple[Any, ...], named: dict[str, Any]) -> bytes:
        """Encode a call. Raises TypeError, NotEncodable, or Rejected if it is too large."""
        if problem := self._misfit(method, len(arguments), tuple(named)):
            raise TypeError(problem)
        values = Invocation(method, list(arguments), named).as_values()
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

    def decode(self, body: bytes, uses: list[Use] | None = None) -> Invocation:
        """Decode a call. Raises ClassMismatch if this member's class cannot take it."""
        method, keywords, *values = decode(self.classes, body, uses)
        named = {}
        if keywords:
            named = dict(zip(values[:keywords], values[-keywords:], strict=True))
            values = values[keywords:-keywords]
        if problem := self._misfit(method, len(values), tuple(named)):
            raise ClassMismatch(f"this member cannot execute a call: {problem}")
        return Invocation(method, values, named)

    def perform(
        self, target: object, call: Invocation, encoder: Encoder, *, is_old: bool
    ) -> tuple[bytes, bytes]:
        """Call a method. Return its outcome, and the part of it on which all members must agree.

        That part leaves out an exception's message, which may differ between versions of Python.
        While `is_old`, it is what gong 0.7.0 computes.
        """
        try:
            result = getattr(target, call.method)(*call.arguments, **call.named)
            if type(result) not in ATOMS and isinstance(result, Iterator | MappingView):
                result = list(result)  # type: ignore[arg-type]
        except BaseException as error:
            if _is_from_signal(error):
                raise  # it comes from this process, and not from the call
            frame, line = list(walk_tb(error.__traceback__))[-1]
            place = f"{self.name}.{call.method} ({PurePath(frame.f_code.co_filename).name}:{line})"
            self.last_failure = f"{type(error).__name__} in {place}"
            agreed = type(error).__name__.encode()
            if isinstance(error, MemoryError):  # a library may raise a subclass
                agreed = OUT_OF_MEMORY
            return self.raised(error, place), agreed
        try:
            if is_old and (old := encoder.old([result], ("result",))):
                return _RETURNED + old, _RETURNED + comparable(old)
            data, compared = encoder.both([result], ("result",))
            if is_old:  # that version has failed to encode this result
                return _RETURNED + data, _RAISED
            return _RETURNED + data, _RETURNED + compared
        except NotEncodable as error:
            problem = str(error)
            agreed = _RAISED
        except MemoryError:
            problem = "result does not fit into memory"
            agreed = RESULT_OUT_OF_MEMORY
        problem = f"{self.name}.{call.method} was executed, but its {problem}"
        return self.raised(NotEncodable(problem)), agreed

    def raised(self, error: BaseException, place: str = "") -> bytes:
        """Return the outcome that raises a copy of `error`."""
        try:
            return _RAISED + self._exceptions.encode(error, place)
        except NotEncodable, RecursionError, MemoryError:
            problem = f"{place} raised a {type(error).__name__} that cannot be encoded"
            return _RAISED + self._exceptions.encode(NotEncodable(problem), "")

    def result(self, outcome: bytes) -> Any:  # noqa: ANN401 - whatever the method returns
        """Return a copy of the method's result, or raise a copy of its exception."""
        if outcome.startswith(_RETURNED):
            return decode_result(self.classes, outcome[1:])[0]
        raise self._exceptions.decode(outcome[1:])


def _is_async(kind: type, name: str) -> bool:
    method = getattr(kind, name)
    return inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method)


def _is_from_signal(error: BaseException) -> bool:
    """Under Trio, methods run in the main thread, where a signal handler can interrupt them."""
    if not isinstance(error, SystemExit):
        return isinstance(error, KeyboardInterrupt)
    handlers = map(signal.getsignal, signal.valid_signals())
    codes = {_code_of(handler) for handler in handlers if callable(handler)}
    return any(frame.f_code in codes for frame, _ in walk_tb(error.__traceback__))


def _code_of(handler: object) -> object:
    """Return the code that a call of `handler` runs first, or None if it is not written in Python."""
    while isinstance(handler, partial):
        handler = handler.func
    if not inspect.isroutine(handler):
        handler = type(handler).__call__
    return getattr(handler, "__code__", None)


def misfit(signature: inspect.Signature | None, count: int, keywords: Iterable[str]) -> str:
    """Return why a method cannot take so many arguments and these keywords, or an empty string."""
    try:
        if signature is not None:
            signature.bind(*range(count), **dict.fromkeys(keywords))
    except TypeError as error:
        return str(error)
    return ""


@lru_cache(maxsize=1024)
def _argument_names(count: int, *keywords: str) -> tuple[str, ...]:
    return (*(f"args[{index}]" for index in range(count)), *keywords)
