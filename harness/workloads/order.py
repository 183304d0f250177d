"""Combinators that sequence, limit and repeat loads.

They are `concat`, `synchronize`, `phases`, `limit`, `repeat`, `cycle`, `until_ok`, `all_ok` and
`flip_flop`.
"""

from dataclasses import dataclass
from typing import Final

from gong.harness.workloads.load import (
    LOG,
    NOTHING,
    Answered,
    Around,
    Context,
    Load,
    NotYet,
    Request,
    Source,
    Step,
    filled_in,
    load_of,
)
from gong.history import Ok

FAILURES_MAX: Final = 5
"""The number of unsuccessful final reads after which the system is assumed to be unavailable."""


def concat(*sources: Source) -> Load:
    """Run loads in sequence, starting each as soon as the previous one has no more requests."""
    return _Concat(tuple(load_of(source) for source in sources))


def synchronize(source: Source) -> Load:
    """Start the load when all clients are free, so that no earlier request overlaps it."""
    return _Synchronize(load_of(source))


def phases(*sources: Source) -> Load:
    """Run loads in sequence, starting each when all earlier requests have completed."""
    return concat(*(synchronize(source) for source in sources))


def limit(source: Source, requests: int) -> Load:
    """End the load after this number of requests."""
    return _Limit(load_of(source), requests)


def repeat(source: Source, times: int | None = None) -> Load:
    """Repeat the load's first request, forever or `times` times, without advancing the load."""
    return _Repeat(load_of(source), times)


def cycle(source: Source, times: int | None = None) -> Load:
    """Restart the load whenever it ends, forever or for `times` runs in total."""
    load = load_of(source)
    return _Cycle(load, load, times)


def until_ok(source: Source) -> Load:
    """Send one request at a time until one succeeds."""
    return _UntilOk(load_of(source))


def all_ok(*requests: Request) -> Load:
    """Send the requests concurrently, and retry each until it succeeds.

    The load ends early after `FAILURES_MAX` consecutive failures, because the system is then
    assumed to be unavailable.
    """
    return _AllOk(requests)


def requests_of(load: object) -> tuple[Request, ...]:
    """Return the requests of a new `all_ok`. Those of other loads are not known in advance."""
    return load.requests if isinstance(load, _AllOk) else ()


def flip_flop(first: Source, second: Source) -> Load:
    """Alternate between the requests of two loads until one of them ends."""
    return _FlipFlop(load_of(first), load_of(second))


@dataclass(frozen=True, slots=True)
class _Concat(Load):
    loads: tuple[Load, ...]

    def next(self, context: Context) -> Step:
        for place, load in enumerate(self.loads):
            rest = self.loads[place + 1 :]
            match load.next(context):
                case None:
                    continue
                case NotYet(until, after):
                    return NotYet(until, _Concat((after or load, *rest)))
                case (request, after):
                    return request, _Concat((after, *rest))
        return None

    def update(self, answered: Answered, context: Context) -> Load:
        """Update only the current load. Later loads start from their initial state."""
        if not self.loads:
            return self
        load = self.loads[0].update(answered, context)
        return self if load is self.loads[0] else _Concat((load, *self.loads[1:]))


@dataclass(frozen=True, slots=True)
class _Synchronize(Around):
    def next(self, context: Context) -> Step:
        return self.load.next(context) if len(context.free) == len(context.clients) else NotYet()


@dataclass(frozen=True, slots=True)
class _Limit(Around):
    left: int

    def next(self, context: Context) -> Step:
        return Around.next(self, context) if self.left > 0 else None

    def pass_on(self, request: Request, after: Load) -> Step:
        left = self.left if request.f == LOG else self.left - 1
        return request, _Limit(after, left)


@dataclass(frozen=True, slots=True)
class _Repeat(Around):
    left: int | None

    def next(self, context: Context) -> Step:
        return None if self.left == 0 else Around.next(self, context)

    def pass_on(self, request: Request, after: Load) -> Step:
        return request, self if self.left is None else _Repeat(self.load, self.left - 1)


@dataclass(frozen=True, slots=True)
class _Cycle(Around):
    beginning: Load
    left: int | None

    def next(self, context: Context) -> Step:
        if self.left == 0:
            return None
        step = Around.next(self, context)
        if step is not None or self.load == self.beginning:  # an empty load would cycle forever
            return step
        left = None if self.left is None else self.left - 1
        return _Cycle(self.beginning, self.beginning, left).next(context)


@dataclass(frozen=True, slots=True)
class _UntilOk(Around):
    asked: int | None = None
    """The client whose request is in flight."""

    def next(self, context: Context) -> Step:
        return Around.next(self, context) if self.asked is None else NotYet()

    def pass_on(self, request: Request, after: Load) -> Step:
        return request, _UntilOk(after, request.client)

    def update(self, answered: Answered, context: Context) -> Load:
        if answered.request.client != self.asked:
            return Around.update(self, answered, context)
        if isinstance(answered.response, Ok):
            return NOTHING
        return _UntilOk(self.load.update(answered, context))


@dataclass(frozen=True, slots=True)
class _FlipFlop(Load):
    turn: Load
    other: Load

    def next(self, context: Context) -> Step:
        match self.turn.next(context):
            case (request, after):
                return request, _FlipFlop(self.other, after)
            case NotYet(until, after):
                return NotYet(until, _FlipFlop(after or self.turn, self.other))
            case None:
                return None

    def update(self, answered: Answered, context: Context) -> Load:
        return _FlipFlop(self.turn.update(answered, context), self.other.update(answered, context))


@dataclass(frozen=True, slots=True)
class _AllOk(Load):
    requests: tuple[Request, ...]
    """The requests. One that fails is appended again."""
    place: int = 0
    """The index of the next request."""
    asked: tuple[tuple[int, Request], ...] = ()
    """The requests in flight, as they were given, each with its client."""
    failures: int = 0
    """The number of failures since the last success."""

    def next(self, context: Context) -> Step:
        if self.failures >= FAILURES_MAX:
            return None
        if self.place == len(self.requests):
            return NotYet() if self.asked else None
        given = self.requests[self.place]
        request = filled_in(given, context)
        if request is None:
            return NotYet()
        assert request.client is not None
        asked = (*self.asked, (request.client, given))
        return request, _AllOk(self.requests, self.place + 1, asked, self.failures)

    def update(self, answered: Answered, context: Context) -> Load:
        mine = [request for client, request in self.asked if client == answered.request.client]
        if not mine:
            return self
        asked = tuple(pair for pair in self.asked if pair[0] != answered.request.client)
        if isinstance(answered.response, Ok):
            return _AllOk(self.requests, self.place, asked)
        return _AllOk((*self.requests, *mine), self.place, asked, self.failures + 1)
