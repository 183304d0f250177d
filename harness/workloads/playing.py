"""Run a load with real clients, on Trio.

One task owns the load. Each client has a task that receives a request, performs it and reports the
response. Responses that have arrived are processed before the next request is generated, because a
load's decisions depend on them.
"""

from array import array
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from math import isinf
from random import Random
from typing import Any

import trio

from gong.harness.workloads.gate import Gate
from gong.harness.workloads.load import (
    LOG,
    Answered,
    Context,
    Load,
    LoadError,
    NotYet,
    Request,
    Source,
    load_of,
)
from gong.history import Fail, Ok, Response

type Worker = Callable[[Request], Awaitable[Response]]
"""A client. It records the invocation just before sending and the response just after receiving it,
and returns the response: `Ok`, `Fail` or `Info`. An exception is a bug, and ends `play`."""


@dataclass(slots=True)
class Played:
    """The outcomes and latencies of a load's requests."""

    ok: int = 0
    failed: int = 0
    unknown: int = 0
    given_up: int = 0
    """The number of requests dropped because no client was free in time. See `open_loop`."""
    keys: dict[Any, None] = field(default_factory=dict)
    """The keys that were used, in order of first use, for the final reads. None counts as a key."""
    latencies_s: array[float] = field(default_factory=lambda: array("d"))
    """The time from each request's intended start to its response, in order of response."""
    keeps_latencies: bool = True
    """Without the latencies, the memory use does not grow with the number of requests."""
    sent: Counter[str] = field(default_factory=Counter)
    """The number of requests for each operation."""

    def count(self, answered: Answered, time: float) -> None:
        """Count a response that arrived at `time`."""
        assert answered.request.at is not None
        if self.keeps_latencies:
            self.latencies_s.append(time - answered.request.at)
        match answered.response:
            case Ok():
                self.ok += 1
            case Fail():
                self.failed += 1
            case _:
                self.unknown += 1


async def play(
    load: Source,
    workers: Sequence[Worker],
    *,
    random: Random,
    stop: trio.Event | None = None,
    gate: Gate | None = None,
    log: Callable[[str], None] | None = None,
    played: Played | None = None,
) -> Played:
    """Send the requests of `load` through `workers` until the load ends or `stop` is set.

    The function then waits for the requests in flight and returns. Cancelling it cancels the
    workers. The load's clock is `trio.current_time()`. An exception from a worker, or a
    `LoadError`, is raised in an exception group.

    Args:
        load: the requests. End an endless load with `stop`, or wrap it in `time_limit`.
        workers: one worker per client. A client's number is its index in this sequence.
        random: the only source of randomness.
        stop: an event that ends the load early.
        gate: lets a nemesis hold clients back until many of them are about to send.
        log: receives the lines that the `log` combinator produces.
        played: the counters to update, for example for a live display. By default they are created
            here.
    """
    player = _Player(
        load_of(load),
        workers,
        random=random,
        gate=gate,
        log=log,
        played=Played() if played is None else played,
    )
    async with trio.open_nursery() as nursery:
        for number, worker in enumerate(workers):
            nursery.start_soon(player.work, number, worker)
        if stop is not None:
            nursery.start_soon(player.watch, stop)
        await player.ask()
        await player.finish()
        nursery.cancel_scope.cancel()  # all workers are idle
    return player.played


class _Player:
    def __init__(
        self,
        load: Load,
        workers: Sequence[Worker],
        *,
        random: Random,
        gate: Gate | None,
        log: Callable[[str], None] | None,
        played: Played,
    ) -> None:
        self._load = load
        self._random = random
        self._gate = gate
        self._log = log
        self.played = played
        self._clients = tuple(range(len(workers)))
        self._free = self._clients
        self._is_stopped = False
        # A client has one request at a time, so one slot per client is enough and sending never
        # blocks. The extra slots for responses are for the signals from `watch` and `_wake`.
        desks = [trio.open_memory_channel[Request](1) for _ in workers]
        self._to_client = [sender for sender, _ in desks]
        self._at_client = [receiver for _, receiver in desks]
        self._answer, self._answers = trio.open_memory_channel[Answered | None](len(workers) + 2)
        if gate is not None:
            gate.steering.wake = self._wake

    def _wake(self) -> None:
        if not self._answers.statistics().current_buffer_used:
            self._answer.send_nowait(None)

    async def work(self, number: int, worker: Worker) -> None:
        """Perform the requests of one client."""
        async for request in self._at_client[number]:
            if self._gate is not None and not self._gate.is_open:
                await self._gate.wait()
                # The wait at the gate is not the system's latency.
                request = replace(request, at=trio.current_time())  # noqa: PLW2901
            self._answer.send_nowait(Answered(request, await worker(request)))

    async def watch(self, stop: trio.Event) -> None:
        """End the load when `stop` is set."""
        await stop.wait()
        self._is_stopped = True
        self._answer.send_nowait(None)

    async def ask(self) -> None:
        """Dispatch the load's requests until it ends or is stopped."""
        while True:
            self._handle_responses()
            if self._is_stopped:
                return
            match self._load.next(self._context()):
                case None:
                    return
                case NotYet(until, load):
                    self._load = self._load if load is None else load
                    if isinf(until) and self._free == self._clients:
                        raise LoadError(
                            "the load waits for a response, but no request is in flight: "
                            f"{self._load}"
                        )
                    with trio.move_on_at(until):
                        self._handle_response(await self._answers.receive())
                case (request, after):
                    self._load = after
                    if request.f == LOG:
                        await trio.lowlevel.checkpoint()  # a load may log forever
                        if self._log is not None:
                            self._log(str(request.value))
                        continue
                    self.played.given_up += request.given_up
                    self.played.sent[request.f] += 1
                    self.played.keys |= request.keys
                    assert request.client in self._free, request
                    place = self._free.index(request.client)
                    self._free = self._free[:place] + self._free[place + 1 :]
                    self._to_client[request.client].send_nowait(request)

    async def finish(self) -> None:
        """Wait for the requests in flight."""
        if self._gate is not None:
            self._gate.open()  # no more clients will arrive at the gate
        while len(self._free) < len(self._clients):
            self._handle_response(await self._answers.receive())

    def _handle_responses(self) -> None:
        while self._answers.statistics().current_buffer_used:
            self._handle_response(self._answers.receive_nowait())

    def _handle_response(self, answered: Answered | None) -> None:
        if answered is None:
            return
        assert answered.request.client is not None
        self._free = (*self._free, answered.request.client)
        self.played.count(answered, trio.current_time())
        self._load = self._load.update(answered, self._context())

    def _context(self) -> Context:
        return Context(trio.current_time(), self._random, self._free, self._clients)
