"""What stands in for time, chance and threads in a simulation, and what is refused."""

import datetime as dt
import io
import os
import random
import socket
import subprocess
import threading  # noqa: TID251 - to see that it is noticed
import time
import uuid
from collections.abc import Awaitable, Callable
from contextlib import chdir
from dataclasses import dataclass
from datetime import date
from functools import partial
from pathlib import Path
from socket import getaddrinfo, gethostname
from subprocess import run as run_process
from time import monotonic
from types import ModuleType

import pytest
import trio
from trio import sleep

from gong.harness.simulation.programs import (
    Life,
    NotSimulatedError,
    SharedStateWarning,
    Simulation,
    simulate,
)
from gong.harness.simulation.programs.draws import MILLION
from gong.harness.simulation.programs.rates import SECOND


def test_a_host_has_its_own_clocks() -> None:
    async def program(_: Life) -> None:
        clocks: list[Callable[[], float]] = [
            time.monotonic,
            time.time,  # noqa: TID251 - the simulated one
            lambda: time.clock_gettime(time.CLOCK_MONOTONIC),
            lambda: time.clock_gettime_ns(time.CLOCK_REALTIME) / SECOND,
        ]
        began = [clock() for clock in clocks]
        await trio.sleep(10)
        shown.extend(clock() - then for clock, then in zip(clocks, began, strict=True))
        done.set()

    async def main(world: Simulation) -> float:
        host = world.host("one")
        host.clock.set_rate(0, 2 * MILLION)
        host.start(program)
        await trio.sleep(1)
        host.clock.wall_clock.turn(3600 * SECOND)
        await done.wait()
        return world.now_s

    shown: list[float] = []
    done = trio.Event()
    assert simulate(main, seed=1).result == pytest.approx(5, abs=0.2)
    assert shown == [pytest.approx(seconds) for seconds in (10, 3610, 10, 3610)]


def test_randomness_is_determined_by_the_seed() -> None:
    async def main(_: Simulation) -> tuple[object, ...]:
        return os.urandom(9), random.getrandbits(64), random.Random().random(), uuid.uuid4()

    one, same, other = (simulate(main, seed=seed).result for seed in (1, 1, 2))
    assert one == same
    assert all(mine != theirs for mine, theirs in zip(one, other, strict=True))


def test_the_random_module_is_as_before_after_a_run() -> None:
    async def main(_: Simulation) -> None:
        random.getrandbits(64)

    state = random.getstate()
    simulate(main, seed=1)
    assert random.getstate() == state


@pytest.mark.parametrize(
    ("module", "name", "arguments"),
    [
        (trio.socket, "socket", ()),
        (socket, "socket", ()),
        (subprocess, "run", (["true"],)),
        (trio, "run_process", (["true"],)),
        (time, "sleep", (1,)),
        (trio, "open_file", ("x",)),
    ],
    ids=["trio socket", "socket", "subprocess", "run_process", "sleep", "open_file"],
)
def test_nondeterministic_calls_are_rejected(
    module: ModuleType, name: str, arguments: tuple[object, ...]
) -> None:
    async def main(_: Simulation) -> None:
        getattr(module, name)(*arguments)

    with pytest.raises(NotSimulatedError):
        simulate(main, seed=1)


def test_a_call_in_a_thread_may_sleep_and_returns_what_it_returns() -> None:
    def work(seconds: float) -> float:
        began = time.monotonic()
        time.sleep(seconds)
        return time.monotonic() - began

    async def main(_: Simulation) -> list[float]:
        results: list[float] = []

        async def one(seconds: float) -> None:
            results.append(await trio.to_thread.run_sync(work, seconds))

        async with trio.open_nursery() as nursery:
            for seconds in (3, 1, 2):
                nursery.start_soon(one, seconds)
        return results

    assert simulate(main, seed=1).result == [pytest.approx(s) for s in (1, 2, 3)]


def test_a_call_in_a_thread_raises_what_it_raises() -> None:
    def work() -> None:
        raise LookupError("nothing there")

    async def main(_: Simulation) -> None:
        with pytest.raises(LookupError):
            await trio.to_thread.run_sync(work)
        with trio.move_on_after(1) as timeout:
            await trio.to_thread.run_sync(time.sleep, 100, abandon_on_cancel=True)
        assert timeout.cancelled_caught
        assert trio.current_time() < 2

    simulate(main, seed=1)


async def on_a_host(world: Simulation, act: Callable[[], object]) -> None:
    """Have a host do it, and wait."""

    async def program(_: Life) -> None:
        outcome = act()
        if isinstance(outcome, Awaitable):
            await outcome

    world.host("server").start(program)
    await trio.sleep(10)


@pytest.mark.medium
@pytest.mark.parametrize(
    "act",
    [
        lambda: run_process(["true"], check=True),
        lambda: os.system("true"),
        lambda: os.kill(os.getpid(), 0),
        lambda: getaddrinfo("localhost", 80),
        lambda: trio.Path("somewhere").write_text("x"),
        lambda: trio.Path("somewhere").mkdir(),
    ],
    ids=["process", "system", "kill", "getaddrinfo", "trio.Path.write_text", "trio.Path.mkdir"],
)
def test_a_host_does_nothing_to_the_real_machine(act: Callable[[], object], tmp_path: Path) -> None:
    """Also by functions that were imported by name before the run."""
    with chdir(tmp_path), pytest.raises(NotSimulatedError):
        simulate(partial(on_a_host, act=act), seed=1)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    "look",
    [lambda: trio.Path("/log").exists(), lambda: Path("/log").read_text()],
    ids=["trio.Path.exists", "read_text"],
)
def test_simulated_files_are_not_looked_up_on_the_real_disk(
    look: Callable[[], object],
) -> None:
    async def program(life: Life) -> None:
        life.disk.open("/log").append(b"here")
        with pytest.raises(NotSimulatedError, match="/log is on the simulated disk of server"):
            await look()  # type: ignore[misc] # the other one does not come so far

    async def main(world: Simulation) -> None:
        world.host("server").start(program)
        await trio.sleep(1)

    simulate(main, seed=1)


def test_a_real_file_that_a_host_writes_is_named(tmp_path: Path) -> None:
    def write() -> None:
        (tmp_path / "log").write_text("kept")

    def write_and_read() -> None:
        write()
        (tmp_path / "log").read_text()

    (note,) = simulate(partial(on_a_host, act=write), seed=1).notes
    assert note.startswith(f"server writes to the real file {tmp_path}/log")
    assert (tmp_path / "log").read_text() == "kept"
    with pytest.raises(SharedStateWarning, match=r'reads that file.*known_failure="shared state"'):
        simulate(partial(on_a_host, act=write_and_read), seed=1)


def test_process_wide_changes_by_a_host_are_named(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("GONG_TEST", "before")
    main = partial(on_a_host, act=lambda: os.environ.update(GONG_TEST="after"))
    assert "server changes the environment" in simulate(main, seed=1).notes[0]


def test_a_real_thread_that_a_host_starts_is_named() -> None:
    main = partial(on_a_host, act=lambda: threading.Thread(target=len, args=("",)).start())
    assert "server starts a real thread" in simulate(main, seed=1).notes[0]


def test_reading_through_trio_repeats(tmp_path: Path) -> None:
    """Configuration and templates are on the real disk, and a thread reads them."""

    async def program(life: Life) -> None:
        for _ in range(5):
            found.append(await trio.Path(path).read_text())
            async with trio.wrap_file(io.StringIO("text")) as file:
                found.append(await file.read())
            life.host.note("read", f"{time.monotonic()}")

    async def main(world: Simulation) -> None:
        world.host("server").start(program)
        await trio.sleep(1)

    path = tmp_path / "configuration"
    path.write_text("real")
    found: list[str] = []
    assert len({simulate(main, seed=1).trace_hash for _ in range(5)}) == 1
    assert found == ["real", "text"] * 25


def now(clock: Callable[[], float] = time.monotonic) -> float:
    return clock()


def now_by_name(*, clock: Callable[[], float] = monotonic) -> float:
    return clock()


@dataclass
class Watch:
    clock: Callable[[], float] = time.monotonic


def now_by_import() -> float:
    return monotonic()


def now_by_field() -> float:
    return Watch().clock()


@pytest.mark.parametrize("clock", [now, now_by_name, now_by_import, now_by_field])
def test_a_host_has_its_own_clock_whatever_it_was_imported_as(clock: Callable[[], float]) -> None:
    async def program(_: Life) -> None:
        began = clock()
        await sleep(10)
        shown.append(clock() - began)

    async def main(world: Simulation) -> float:
        host = world.host("one")
        host.clock.set_rate(0, 2 * MILLION)
        host.start(program)
        began = monotonic()
        await trio.sleep(100)
        return monotonic() - began

    shown: list[float] = []
    assert simulate(main, seed=1).result < 60, "the world outside may look at the real time"
    assert shown == [pytest.approx(10)]


def today_by_name() -> object:
    return dt.datetime.now(dt.UTC)


def today_by_import() -> object:
    return date.today()  # noqa: DTZ011 - as programs do


def today_within() -> object:
    from datetime import UTC, datetime  # noqa: PLC0415 - as programs do

    return datetime.now(UTC)


@pytest.mark.parametrize("today", [today_by_name, today_by_import, today_within])
def test_a_host_has_its_own_day(today: Callable[[], object]) -> None:
    async def program(life: Life) -> None:
        life.host.clock.wall_clock.turn(24 * 3600 * SECOND)
        days.append(today())
        assert isinstance(days[0], date)
        assert dt.date(2026, 1, 2) < dt.date.fromisoformat("2026-01-03")

    async def main(world: Simulation) -> None:
        world.host("server").start(program)
        await trio.sleep(1)

    days: list[object] = []
    simulate(main, seed=1)
    simulate(main, seed=1)
    assert days[0] == days[1]
    assert str(days[0]).startswith("2023-11-15")
    assert type(days[0]) in (dt.datetime, date), "such as all others are"


def test_the_time_module_is_deterministic() -> None:
    async def program(_: Life) -> None:
        said.append(
            (
                *(time.localtime(), time.gmtime(), time.ctime(), time.asctime()),
                *(time.strftime("%c"), time.process_time(), time.thread_time_ns()),
                *(time.gmtime(0), time.strftime("%Y", time.gmtime(0))),
            )
        )

    async def main(world: Simulation) -> None:
        host = world.host("server")
        host.clock.wall_clock.turn(24 * 3600 * SECOND)
        host.start(program)
        await trio.sleep(1)

    said: list[tuple[object, ...]] = []
    simulate(main, seed=1)
    simulate(main, seed=1)
    assert said[0] == said[1]
    assert time.gmtime(1_700_000_000 + 24 * 3600) == said[0][1]
    assert said[0][-1] == "1970"


def test_a_host_knows_its_name() -> None:
    async def program(_: Life) -> None:
        names.extend([socket.gethostname(), gethostname(), socket.getfqdn()])

    async def main(world: Simulation) -> None:
        for name in ("one", "two"):
            world.host(name).start(program)
            await trio.sleep(1)

    names: list[str] = []
    simulate(main, seed=1)
    assert names == ["one"] * 3 + ["two"] * 3
