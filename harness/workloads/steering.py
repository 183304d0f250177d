"""Let a fault decide when the clients send their requests, and to which node.

A request that arrives at the moment of a fault is far more likely to expose a bug than the others.
The others can even hide one, because each write that a majority stores repairs the nodes' logs.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any, Final

import trio

from gong.harness.timeline.access import Accesses
from gong.harness.workloads.load import (
    Answered,
    Around,
    Context,
    Load,
    NotYet,
    Request,
    Source,
    Step,
    load_of,
)
from gong.harness.workloads.pace import Paced
from gong.harness.workloads.workload import Workload
from gong.history import MISMATCH, Fail, Ok, Response

_DRAWS_MAX: Final = 12
"""The number of requests that are generated in search of one that suits a burst."""
_LOOK_AGAIN_S: Final = 1.0
_RECENT_MAX: Final = 500
_REREAD_KEYS: Final = 15
"""The final reads ask every node, so they repeat only this many of the reads of a drill."""


class ServedBefore(Fail, frozen=True, kw_only=True):
    """The response to a request that `gong shrink` has removed, but that the original run served.

    A fault that waits for the request goes on as it did there.
    """


def is_served(response: Response) -> bool:
    """Return whether the system has executed the request."""
    is_mismatch = isinstance(response, Fail) and response.error == MISMATCH
    return isinstance(response, Ok | ServedBefore) or is_mismatch


@dataclass(slots=True, eq=False)
class Burst:
    """Requests that some clients send as soon as they are free, whatever the rate."""

    clients: Collection[int]
    unsent: int
    is_read: bool
    retries: int = 0
    """How many more requests replace those that fail, until one is served."""
    keys: list[Any] = field(default_factory=list)
    """The keys of the requests so far."""
    is_served: trio.Event = field(default_factory=trio.Event)
    """Set when the system has executed one of the requests."""
    request: Request | None = None
    """What to send, if the load is not to generate it."""
    answered: Answered | None = None
    has_ended: trio.Event = field(default_factory=trio.Event)
    """Set at the first response, which is `answered`, or when no request will be sent."""

    def suits(self, request: Request, accesses: Accesses) -> bool:
        """Return whether the request is of the right kind. Reads also spread over the keys."""
        if accesses.is_read(request.f, request.value):
            return self.is_read and request.key not in self.keys
        return not self.is_read


@dataclass(slots=True)
class DrillKeys:
    """The keys that the drills of a run may write, and those that they have written."""

    unused: list[Any] = field(default_factory=list)
    value_bytes_max: int = 0
    has_integers: bool = False
    """Whether the values must be integers, as for Maelstrom nodes."""
    own: list[Any] = field(default_factory=list)
    """The keys that have been taken from `unused`. The load knows nothing of them."""
    written: dict[Any, None] = field(default_factory=dict)
    """These and the load's keys, in the order of a drill's latest write to each."""
    read_back: set[Any] = field(default_factory=set)
    """The keys that a drill has read since then."""
    numbers: Iterator[int] = field(default_factory=lambda: count(1))
    """They make the values unique."""

    def note_written(self, request: Request) -> None:
        """Make the keys of a write the latest."""
        for key in request.keys:
            self.written[key] = self.written.pop(key, None)
            self.read_back.discard(key)

    def for_final_reads(self, used: Iterable[Any]) -> tuple[Any, ...]:
        """Return the used keys, without most of those that a drill has written and read back."""
        done = [key for key in self.own if key in self.read_back]
        skipped = {*done} - {*done[:: len(done) // _REREAD_KEYS + 1]}
        return tuple(key for key in used if key not in skipped)


class Steering:
    """What the faults of a run ask of its load."""

    workload: Workload
    """The workload that is being played."""

    def __init__(self) -> None:
        self.bursts: list[Burst] = []
        self.in_flight: dict[int | None, Burst] = {}
        """The burst to which each client's request belongs."""
        self.recent = deque[Answered](maxlen=_RECENT_MAX)
        """The latest responses, in which a fault looks for the end of a failover."""
        self.is_quiet = self.is_playing = False
        self.keys = DrillKeys()
        self._sent: Collection[str] = ()
        self.accesses = Accesses()
        """Those of the workload that is being played."""
        self.wake: Callable[[], None] = lambda: None
        """Makes the player ask its load for a request. The player sets it."""

    @contextmanager
    def playing(self, workload: Workload, sent: Collection[str]) -> Iterator[None]:
        """Accept orders during the block. `sent` has the operations that the load has sent so far."""
        self.workload, self.accesses, self._sent = workload, workload.accesses, sent
        self.is_playing = True
        try:
            yield
        finally:
            self.is_playing = False
            self.drop_bursts()

    def is_ordinary_read(self, request: Request) -> bool:
        """Return whether the request changes nothing, and the load sends such requests too."""
        is_usual = request.f in self._sent or request.f in self.workload.operations
        return is_usual and self.accesses.is_read(request.f, request.value)

    async def order(
        self, clients: Collection[int], request: Request | None, *, is_read: bool
    ) -> Answered | None:
        """Have one of these clients send a request, and wait for it. Return None if the load has ended.

        If this is cancelled, a request that has been sent goes on.
        """
        if not self.is_playing:
            await trio.lowlevel.checkpoint()
            return None
        burst = self.send(clients, 1, is_read=is_read)
        burst.request = request
        try:
            await burst.has_ended.wait()
        finally:
            self.bursts = [each for each in self.bursts if each is not burst]
        return burst.answered

    def send(
        self, clients: Collection[int], count: int, *, is_read: bool, retries: int = 0
    ) -> Burst:
        """Have these clients send `count` reads or writes."""
        self.bursts.append(burst := Burst(clients, count, is_read, retries))
        self.wake()
        return burst

    def drop_bursts(self) -> None:
        """Give up the requests that are still waiting for a free client."""
        for burst in self.bursts:
            burst.has_ended.set()
        self.bursts = []

    @contextmanager
    def taken_over(self, *, is_quiet: bool) -> Iterator[None]:
        """Drop the rest of all bursts after the block. If `is_quiet`, it has no other requests."""
        self.is_quiet = is_quiet
        try:
            yield
        finally:
            self.is_quiet = False
            self.drop_bursts()
            self.wake()


def steered(source: Source, steering: Steering, *, rate: float | None, is_pure: bool) -> Load:
    """Limit the rate as `stagger` does, except for bursts.

    A request of a load that `is_pure` can be generated and discarded. Otherwise any request suits.
    """
    paced = Paced(load_of(source), 1 / rate if rate else 0.0, is_random=bool(rate))
    return _Steered(paced, steering, _DRAWS_MAX if is_pure else 1)


@dataclass(frozen=True, slots=True)
class _Steered(Around):
    load: Paced
    steering: Steering
    draws: int

    def next(self, context: Context) -> Step:
        steering = self.steering
        for burst in steering.bursts:
            if not burst.unsent:
                continue
            # The client that was used last is the most likely to have a working connection.
            free = tuple(client for client in context.free if client in burst.clients)[-1:]
            if free and isinstance(step := self._draw(burst, replace(context, free=free)), tuple):
                request, after = step
                if burst.is_read and burst.keys and not burst.suits(request, steering.accesses):
                    burst.unsent = 0  # every key has been read
                    continue
                burst.unsent -= 1
                burst.keys.append(request.key)
                steering.in_flight[request.client] = burst
                return request, _Steered(replace(self.load, load=after), steering, self.draws)
        if steering.is_quiet:
            return NotYet(context.time + _LOOK_AGAIN_S)
        return Around.next(self, context)

    def update(self, answered: Answered, context: Context) -> Load:
        self.steering.recent.append(answered)
        if burst := self.steering.in_flight.pop(answered.request.client, None):
            burst.answered = burst.answered or answered
            burst.has_ended.set()
            if burst.request is not None:
                return self  # the load has not generated the request
            if is_served(answered.response):
                burst.is_served.set()
            elif burst.retries and not burst.is_served.is_set():
                burst.retries, burst.unsent = burst.retries - 1, burst.unsent + 1
                burst.keys.remove(answered.request.key)
        return Around.update(self, answered, context)

    def _draw(self, burst: Burst, context: Context) -> Step:
        if burst.request is not None:
            return replace(burst.request, client=context.free[0], at=context.time), self.load.load
        step = None
        for _ in range(self.draws):
            step = self.load.load.next(context)
            if not isinstance(step, tuple) or burst.suits(step[0], self.steering.accesses):
                break
        return step
