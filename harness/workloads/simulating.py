"""Run a workload against a simulated service in virtual time, without a real system.

The same seed produces the same history. Each operation takes effect at a random moment between its
invocation and its response, so the histories are as concurrent as real ones.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from heapq import heappop, heappush
from math import inf
from random import Random
from typing import Any

from gong.harness.workloads.load import (
    LOG,
    Answered,
    Context,
    LoadError,
    NotYet,
    Request,
    Source,
    load_of,
)
from gong.harness.workloads.memory import Memory
from gong.harness.workloads.order import limit
from gong.harness.workloads.pace import time_limit
from gong.harness.workloads.playing import Played
from gong.harness.workloads.workload import Workload
from gong.history import MISMATCH, History, Invocation, Recorder, Response
from gong.history.history import history_of


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulatedService:
    """The latency and failure rates of a simulated service. By default nothing fails."""

    latency_s: float = 0.005
    """The mean latency. Each operation takes between 0 and twice this time."""
    unknown: float = 0.0
    """The share of operations with unknown outcome. Half of them take effect, some only after the
    client has timed out."""
    failed: float = 0.0
    """The share of operations that definitely fail."""
    slow: float = 0.0
    """The share of operations that take a hundred times as long."""


PERFECT = SimulatedService()


@dataclass(slots=True)
class Simulated:
    """The result of `simulate`."""

    history: History
    requests: list[Request] = field(default_factory=list)
    """The requests in the order in which they were sent, each with its client and time."""
    played: Played = field(default_factory=Played)
    seconds: float = 0.0
    """The virtual time that has elapsed."""
    log: list[str] = field(default_factory=list)


def simulate(
    workload: Workload | Source,
    *,
    clients: int = 5,
    operations: int | None = None,
    seconds: float | None = None,
    seed: int = 0,
    served: SimulatedService = PERFECT,
    system: Callable[[Request], Any] | None = None,
) -> Simulated:
    """Run a workload and its final reads, or any load, against a simulated service.

        served = SimulatedService(unknown=0.01)
        simulated = simulate(find_workload("kv"), clients=20, operations=10_000, served=served)
        assert gong.check(simulated.history, gong.find_model("kv"))

    Args:
        workload: a workload, a load, a request, or a function that returns requests.
        clients: the number of clients.
        operations: ends the load after this many requests. A workload without any limit ends after
            1,000.
        seconds: ends the load after this much virtual time.
        seed: the seed for all random choices.
        served: the latency and failure rates of the service.
        system: a function that executes a request and returns its result. The default is a
            linearizable in-memory object or, for a load without a model, a function that returns
            the request's value. Pass a faulty function to see what the checker finds.
    """
    load = load_of(workload.load if isinstance(workload, Workload) else workload)
    if operations is None and seconds is None and isinstance(workload, Workload):
        operations = 1000
    if operations is not None:
        load = limit(load, operations)
    if seconds is not None:
        load = time_limit(load, seconds)
    if system is None:
        system = Memory(workload.model) if isinstance(workload, Workload) else _echo
    world = _World(clients, Random(seed), served, system)
    world.play(load)
    if isinstance(workload, Workload):
        world.served = PERFECT  # the final reads run without faults
        world.play(workload.final(list(world.simulated.played.keys)))
    return world.finish()


def _echo(request: Request) -> Any:  # noqa: ANN401 - any argument
    return request.value


class _World:
    """The virtual clock and the operations in flight."""

    def __init__(
        self,
        clients: int,
        random: Random,
        served: SimulatedService,
        system: Callable[[Request], Any],
    ) -> None:
        self.served = served
        self.simulated = Simulated(History(operations=()))
        self._random = random
        self._system = system
        self._time = 0.0
        self._recorder = Recorder(None, lambda: round(self._time * 1e9), keep_events=True)
        self._clients = tuple(range(clients))
        self._free = self._clients
        self._processes = list(self._clients)
        self._happening: list[tuple[float, int, Callable[[], Answered | None]]] = []
        """A heap of scheduled events, ordered by time and then by order of scheduling."""
        self._made = 0

    def play(self, source: Source) -> None:
        """Run the load until it has ended and no request is in flight."""
        load = load_of(source)
        while True:
            context = Context(self._time, self._random, self._free, self._clients)
            match load.next(context):
                case None:
                    break
                case NotYet(until, after):
                    load = after or load
                    if until == inf and self._free == self._clients:
                        raise LoadError(
                            f"the load waits for a response, but no request is in flight: {load}"
                        )
                    answered = self._advance(until)
                    if answered is not None:
                        context = Context(self._time, self._random, self._free, self._clients)
                        load = load.update(answered, context)
                case (request, after):
                    load = after
                    self._ask(request)
        while len(self._free) < len(self._clients):
            self._advance(inf)

    def finish(self) -> Simulated:
        """Build the history and return the result."""
        self._recorder.close()
        self.simulated.seconds = self._time
        self.simulated.history = history_of(
            enumerate(self._recorder.events, start=1), source=None, format="gong", warnings=()
        )
        return self.simulated

    def _advance(self, until: float) -> Answered | None:
        """Advance to the next event and run it, or to `until` if that is earlier."""
        if not self._happening or self._happening[0][0] > until:
            self._time = until
            return None
        self._time, _, happen = heappop(self._happening)
        answered = happen()
        if answered is not None:
            assert answered.request.client is not None
            self._free = tuple(sorted((*self._free, answered.request.client)))
            self.simulated.played.count(answered, self._time)
        return answered

    def _ask(self, request: Request) -> None:
        if request.f == LOG:
            self.simulated.log.append(str(request.value))
            return
        client, random, served = request.client, self._random, self.served
        assert client is not None
        assert client in self._free, request
        self.simulated.requests.append(request)
        self.simulated.played.given_up += request.given_up
        self.simulated.played.keys |= request.keys
        self._free = tuple(other for other in self._free if other != client)
        call = self._recorder.invoke(
            self._processes[client], request.f, request.value, key=request.key
        )
        takes = served.latency_s * 2 * random.random()
        if random.random() < served.slow:
            takes *= 100
        fate, end = random.random(), self._time + takes
        if fate < served.failed:
            self._at(end, lambda: Answered(request, self._recorder.fail(call, "refused")))
            return
        if fate < served.failed + served.unknown:
            if random.random() < 0.5:
                self._at(self._time + takes * 4 * random.random(), lambda: self._happen(request))
            self._at(end, lambda: Answered(request, self._lose(call, client)))
            return
        answer: list[Any] = []
        self._at(self._time + takes * random.random(), lambda: answer.append(self._system(request)))
        self._at(end, lambda: Answered(request, self._respond(call, answer[0])))

    def _at(self, time: float, happen: Callable[[], Answered | None]) -> None:
        self._made += 1
        heappush(self._happening, (time, self._made, happen))

    def _happen(self, request: Request) -> None:
        self._system(request)

    def _lose(self, call: Invocation, client: int) -> Response:
        self._processes[client] += len(self._clients)
        return self._recorder.info(call, "timeout")

    def _respond(self, call: Invocation, answer: Any) -> Response:  # noqa: ANN401 - any answer
        if call.f == "cas" and answer is False:
            return self._recorder.fail(call, MISMATCH)
        return self._recorder.ok(call, answer)
