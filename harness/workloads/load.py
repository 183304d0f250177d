"""Define a load: an immutable value that generates requests from the time and the responses.

Whenever a client may be free, the load is asked for its next request, and returns one of:

    (request, load)   send this request now, and continue with that load
    NotYet(until)     there is no request before `until`, unless a response changes that
    None              the load has ended

A load never changes; its owner replaces it with its successor. A result can therefore be discarded
without side effects, combinators need not know what they combine, and the same load runs with real
clients (`play`) and with simulated ones (`simulate`). The only source of randomness is the
context's `Random`, so the same seed and the same responses produce the same requests.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from inspect import isfunction
from math import inf
from pathlib import Path
from random import Random
from typing import Any, Final

from gong.history import Response
from gong.methods import signature_of

LOG: Final = "log"
"""The `f` of a pseudo-request that is not sent to a client. Its value is a line for the log."""
TXN: Final = "txn"
"""The `f` of a transaction. Its value is a list of micro-operations, each `[f, key, value]`,
or `["rp", predicate, rows]`."""


@dataclass(frozen=True, slots=True)
class Request:
    """An operation to perform.

    A custom load needs to set only `f`, `key` and `value`. gong fills in the other fields of a
    request that is used as a `Source` or returned by a source function.
    """

    f: str
    """The operation's name in the model: `read`, `write`, `cas`, …"""
    key: Any = None
    """The key of the object, or None if there is only one object."""
    value: Any = None
    """The argument. For a cas, it is the pair of the expected value and the new value."""
    client: int | None = None
    """The number of the client that sends the request."""
    at: float | None = None
    """The intended start, on the load's clock. Latency is measured from this time."""
    given_up: int = 0
    """The number of requests dropped just before this one because no client was free in time. See
    `open_loop`."""
    method: str | None = None
    """The client's method, if its return value is the operation's result whatever `f` is. By default
    the method is called `f`, and only the results of reads are recorded."""

    @property
    def arguments(self) -> tuple[Any, ...]:
        """The arguments for the client's method: the key, if any, followed by the values."""
        key = () if self.key is None else (self.key,)
        if self.f == "cas":
            return (*key, *self.value)
        if self.f == TXN:  # a copy, because a client may fill in the reads in place
            return ([list(step) for step in self.value],)
        return key if self.value is None else (*key, self.value)

    @property
    def keys(self) -> dict[Any, None]:
        """The keys that the request uses, as an ordered set. None counts as a key."""
        if self.f == TXN:
            return {key: None for f, key, _ in self.value if f != "rp"}
        return {self.key: None}


@dataclass(frozen=True, slots=True)
class Answered:
    """A request together with its response."""

    request: Request
    response: Response
    """`Ok`, `Fail` or `Info`, as in the history."""


@dataclass(frozen=True, slots=True)
class Context:
    """The information that a load may use to choose its next request."""

    time: float
    """The time in seconds, on a monotonic clock with an arbitrary origin."""
    random: Random
    free: tuple[int, ...]
    """The clients that are waiting for a request."""
    clients: tuple[int, ...]
    """All clients that this load may use."""
    serial: int | None = None
    """A number for the next request that is unique and does not depend on other clients' requests.
    A load that numbers its values should prefer it to its own counter. See `per_client.seeded`."""

    def only(self, clients: frozenset[int]) -> Context:
        """Return a copy of the context that is restricted to these clients."""
        return Context(
            self.time,
            self.random,
            tuple(client for client in self.free if client in clients),
            tuple(client for client in self.clients if client in clients),
            self.serial,
        )


@dataclass(frozen=True, slots=True)
class NotYet:
    """The result of a load that has no request at the moment."""

    until: float = inf
    """The time at which to call `next` again, unless a response arrives earlier. Infinity means
    that the load waits for a response."""
    load: Load | None = None
    """The load to continue with, if waiting changed it, for example by starting a timer."""


class Load(ABC):
    """A generator of requests. Loads are immutable, so subclasses are frozen dataclasses."""

    __slots__ = ()

    @abstractmethod
    def next(self, context: Context) -> Step:
        """Return a request with the load that follows it, `NotYet`, or None at the end."""

    def update(self, answered: Answered, context: Context) -> Load:
        """Return the load that follows a response. The request may belong to another load."""
        return self


class LoadError(Exception):
    """A load waits for a response while no request is in flight, or breaks its contract."""


type Step = tuple[Request, Load] | NotYet | None
type Source = Load | Request | Callable[[Context], Request]
"""What combinators accept as a load. A request is sent once, and a function is called for each
request of an endless load."""


@dataclass(frozen=True, slots=True)
class Nothing(Load):
    """A load that ends immediately."""

    def next(self, context: Context) -> Step:
        """Return None."""
        return None


@dataclass(frozen=True, slots=True)
class Once(Load):
    """A single request, sent by the client that it names or else by any free client."""

    request: Request

    def next(self, context: Context) -> Step:
        """Return the request, followed by an empty load."""
        filled = filled_in(self.request, context)
        return NotYet() if filled is None else (filled, NOTHING)


@dataclass(frozen=True, slots=True)
class Calls(Load):
    """An endless load whose requests come from a function."""

    function: Callable[[Context], Request]

    def next(self, context: Context) -> Step:
        """Return the function's next request. It is called only when a client is free."""
        if not context.free:
            return NotYet()
        request: object = self.function(context)
        if not isinstance(request, Request):
            raise LoadError(f"{_defined_at(self.function)} returned {request!r}, not a Request")
        filled = filled_in(request, context)
        return NotYet() if filled is None else (filled, self)


NOTHING: Final = Nothing()


@dataclass(frozen=True, slots=True)
class Around(Load):
    """The base class of combinators that wrap one load and forward all responses to it."""

    load: Load

    def next(self, context: Context) -> Step:
        """Return the inner load's next step. A request goes through `pass_on`."""
        step = self.load.next(context)
        if isinstance(step, NotYet):
            return self.waiting(step)
        return None if step is None else self.pass_on(*step)

    def pass_on(self, request: Request, after: Load) -> Step:
        """Return the step for a request of the inner load, which continues as `after`."""
        return request, replace(self, load=after)

    def update(self, answered: Answered, context: Context) -> Load:
        """Forward the response, and wrap the updated inner load."""
        load = self.load.update(answered, context)
        return self if load is self.load else replace(self, load=load)

    def waiting(self, step: NotYet) -> NotYet:
        """Return the inner load's `NotYet`, wrapping its updated load if it has one."""
        return step if step.load is None else NotYet(step.until, replace(self, load=step.load))


def load_of(source: Source) -> Load:
    """Convert a source to a load: a request is sent once, and a function is called forever."""
    if isinstance(source, Load):
        return source
    if isinstance(source, Request):
        return Once(source)
    require_one_argument(source, "a load must be a Load, a Request or a function of the context")
    return Calls(source)


def require_one_argument(function: Callable[..., object], rule: str) -> None:
    """Raise TypeError, which quotes `rule`, unless `function` can be called with one argument."""
    try:
        with suppress(ValueError):  # a function that is written in C may have no signature
            signature_of(function).bind(None)
    except TypeError:
        raise TypeError(f"{rule}, but {_defined_at(function)} is not") from None


def _defined_at(function: object) -> str:
    if not isfunction(function):
        return repr(function)
    code = function.__code__
    return f"{function.__name__} ({Path(code.co_filename).name}, line {code.co_firstlineno})"


def filled_in(request: Request, context: Context) -> Request | None:
    """Return the request with a client and a time, or None if no suitable client is free.

    The client is chosen randomly. With round-robin, a load that alternates between two requests
    would make every other client do nothing but write.
    """
    if request.f == LOG:
        return replace(request, at=context.time)
    client, free = request.client, context.free
    if client is None:
        if not free:
            return None
        client = free[int(context.random.random() * len(free))]
    elif client not in free:
        return None
    at = context.time if request.at is None else request.at
    return Request(
        request.f, request.key, request.value, client, at, request.given_up, request.method
    )
