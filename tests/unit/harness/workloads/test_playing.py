"""Loads with real tasks: one owner, one worker for each client, and nothing left behind."""

from random import Random

import pytest
import trio
from trio.testing import MockClock

from gong.harness.workloads import (
    Gate,
    LoadError,
    Played,
    Request,
    Worker,
    concat,
    limit,
    log,
    on_clients,
    open_loop,
    play,
    sleep,
    stagger,
)
from gong.history import Fail, Info, Ok, Response


class Clients:
    """Workers that take a while, and remember what was asked of them."""

    def __init__(self, count: int, *, takes_s: float = 1.0) -> None:
        self.asked: list[tuple[float, Request]] = []
        self.in_flight = 0
        self.most = 0
        self.takes_s = takes_s
        self.workers: list[Worker] = [self.perform] * count

    async def perform(self, request: Request) -> Response:
        self.asked.append((trio.current_time(), request))
        self.in_flight += 1
        self.most = max(self.most, self.in_flight)
        try:
            await trio.sleep(self.takes_s)
        finally:
            self.in_flight -= 1
        return Ok(value=None)


def reads(_: object) -> Request:
    return Request("read")


async def test_clients_send_the_next_request_after_each_response(autojump_clock: MockClock) -> None:
    clients = Clients(3)
    played = await play(limit(reads, 9), clients.workers, random=Random(1))
    assert (played.ok, played.failed, played.unknown, played.given_up) == (9, 0, 0, 0)
    assert list(played.keys) == [None]
    assert list(played.latencies_s) == pytest.approx([1.0] * 9)
    assert clients.most == 3
    assert trio.current_time() == pytest.approx(clients.asked[0][0] + 3)
    assert {request.client for _, request in clients.asked} == {0, 1, 2}


async def test_stop_ends_an_endless_load_and_waits_for_what_is_in_flight(
    autojump_clock: MockClock,
) -> None:
    clients, stop = Clients(4), trio.Event()
    async with trio.open_nursery() as nursery:

        @nursery.start_soon
        async def _() -> None:
            await trio.sleep(2.5)
            stop.set()

        played = await play(reads, clients.workers, random=Random(1), stop=stop)
    assert played.ok == len(clients.asked) == 12
    assert clients.in_flight == 0


async def test_a_stop_wakes_a_load_that_sleeps(autojump_clock: MockClock) -> None:
    stop, began = trio.Event(), trio.current_time()
    stop.set()
    await play(sleep(1000), Clients(1).workers, random=Random(1), stop=stop)
    assert trio.current_time() < began + 1


async def test_cancellation_leaves_no_client_behind(autojump_clock: MockClock) -> None:
    clients = Clients(4, takes_s=1000)
    with trio.move_on_after(1):
        await play(reads, clients.workers, random=Random(1))
    assert len(clients.asked) == 4
    assert clients.in_flight == 0


async def test_request_outcomes_are_counted(autojump_clock: MockClock) -> None:
    answers = iter([Ok(value=1), Fail(error="no"), Info(error="timeout"), Ok(value=2)])

    async def perform(_: Request) -> Response:
        await trio.sleep(1)
        return next(answers)

    played = Played()
    assert await play(limit(reads, 4), [perform], random=Random(1), played=played) is played
    assert (played.ok, played.failed, played.unknown) == (2, 1, 1)


async def test_a_gate_releases_all_waiting_clients_at_once(autojump_clock: MockClock) -> None:
    clients, gate, gathered = Clients(10, takes_s=0.001), Gate(), []
    async with trio.open_nursery() as nursery:

        @nursery.start_soon
        async def _() -> None:
            await trio.sleep(1)
            clients.most = 0
            await gate.gather(8, timeout_s=60)
            gathered.append(trio.current_time())

        load = limit(stagger(reads, rate=10), 50)
        await play(load, clients.workers, random=Random(1), gate=gate)
    assert clients.most == 8
    crowd = [request for at, request in clients.asked if at == gathered[0]]
    assert len(crowd) == 8
    assert {request.at for request in crowd} == {gathered[0]}, "the system did not let them wait"


async def test_waiting_clients_are_released_if_too_few_arrive(autojump_clock: MockClock) -> None:
    clients, gate = Clients(3), Gate()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_gather, gate, 5)
        await trio.testing.wait_all_tasks_blocked()
        began = trio.current_time()
        played = await play(limit(reads, 3), clients.workers, random=Random(1), gate=gate)
    assert played.ok == 3
    assert trio.current_time() <= began + 1.001


async def test_a_cancelled_gathering_releases_the_clients(autojump_clock):
    gate = Gate()
    with trio.fail_after(2):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(gate.wait)
            with trio.move_on_after(1):
                await _gather(gate, 5)
    assert gate.is_open


async def _gather(gate: Gate, size: int) -> None:
    await gate.gather(size, timeout_s=100)


async def test_latency_of_an_open_loop_counts_from_the_intended_start(
    autojump_clock: MockClock,
) -> None:
    clients = Clients(1, takes_s=0.1)
    load = limit(open_loop(reads, rate=20, timeout_s=1000), 100)
    played = await play(load, clients.workers, random=Random(1))
    at, request = clients.asked[-1]
    assert request.at is not None
    assert at - request.at > 3, "it had to wait behind the others"
    assert played.latencies_s[-1] == pytest.approx(at - request.at + clients.takes_s)


async def test_lines_of_a_load_reach_the_log() -> None:
    said: list[str] = []
    load = concat(log("begin"), limit(reads, 1), log("end"))
    await play(load, Clients(1, takes_s=0).workers, random=Random(1), log=said.append)
    assert said == ["begin", "end"]


async def test_a_load_that_waits_for_nothing_is_reported() -> None:
    with pytest.RaisesGroup(pytest.RaisesExc(LoadError, match="no request is in flight")):
        await play(on_clients((9,), reads), Clients(2).workers, random=Random(1))


async def test_a_bug_in_a_worker_ends_the_load() -> None:
    async def perform(_: Request) -> Response:
        await trio.lowlevel.checkpoint()
        raise ZeroDivisionError

    with pytest.RaisesGroup(ZeroDivisionError):
        await play(reads, [perform], random=Random(1))
