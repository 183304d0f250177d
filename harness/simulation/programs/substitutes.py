"""Replace time, randomness, the network and threads while a simulation runs.

Only code that runs for a simulated host (`hosts.CURRENT`) is affected. Other code in the process
gets the real functions. The functions are replaced as attributes of their modules (`time.time`,
`trio.sleep`). For names that the program's own modules imported earlier (`from time import time`),
see `memory/renewal.py` and docs/databases/simulating-your-own-program.md.
"""

import builtins
import importlib
import os
import random
import socket
import subprocess
import sys
import threading  # noqa: TID251 - to report real threads
import time
import uuid
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from types import ModuleType
from typing import Any, Final

import trio

from gong.harness.simulation.programs.boundary import (
    NotSimulatedError,
    check_is_real,
    is_simulated_disk_expected,
    starting_thread,
)
from gong.harness.simulation.programs.connecting import Connecting
from gong.harness.simulation.programs.draws import Stream
from gong.harness.simulation.programs.hosts import CURRENT, JOB, OUTSIDE, Life, SimulatedWorld
from gong.harness.simulation.programs.jobs import Threads
from gong.harness.simulation.programs.memory import Memory
from gong.harness.simulation.programs.rates import SECOND

_current_time: Final = trio.current_time
_sleep: Final = trio.sleep
_sleep_until: Final = trio.sleep_until
_move_on_after: Final = trio.move_on_after
_move_on_at: Final = trio.move_on_at
_fail_after: Final = trio.fail_after
_fail_at: Final = trio.fail_at
_seed: Final = random.Random.seed

_FORBIDDEN: Final[tuple[tuple[Any, str, str], ...]] = (
    (trio.socket, "socket", "use trio.open_tcp_stream and trio.open_tcp_listeners"),
    (trio.socket, "socketpair", "use trio.testing.memory_stream_pair"),
    (trio.socket, "getaddrinfo", "connect to a simulated host by its name"),
    (trio, "open_unix_socket", "use trio.open_tcp_stream"),
    (trio, "open_ssl_over_tcp_stream", "TLS uses randomness that the seed does not control"),
    (trio, "open_ssl_over_tcp_listeners", "TLS uses randomness that the seed does not control"),
    (trio, "run_process", "a real process does not run in virtual time"),
    (trio.lowlevel, "open_process", "a real process does not run in virtual time"),
    (trio, "open_signal_receiver", "signals come from outside the simulation"),
    (trio, "open_file", "use life.disk, because crashes do not affect real files"),
    (socket, "socket", "use trio.open_tcp_stream and trio.open_tcp_listeners"),
    (socket, "create_connection", "use trio.open_tcp_stream"),
    (subprocess, "Popen", "a real process does not run in virtual time"),
    (uuid, "uuid1", "it depends on the real machine; use uuid.uuid4"),
)
"""The functions that a simulated host may not call, each with a reason or an alternative."""


@contextmanager
def substitutes(
    world: SimulatedWorld, connecting: Connecting, threads: Threads, memory: Memory
) -> Iterator[None]:
    """Install the replacements for the hosts of `world` for the duration of the block."""
    replaced: list[tuple[Any, str, Any]] = []

    def replace(place: Any, name: str, stand_in: object) -> None:  # noqa: ANN401 - modules, classes
        replaced.append((place, name, getattr(place, name)))
        setattr(place, name, stand_in)

    known = set(sys.modules)
    state = random.getstate()
    random.seed(world.stream("random module").bits())
    try:
        replace(trio, "open_tcp_stream", connecting.open_tcp_stream)
        replace(trio, "open_tcp_listeners", connecting.open_tcp_listeners)
        replace(trio.to_thread, "run_sync", threads.run_sync)
        replace(sys.modules[_PATHS], "run_sync", _for_paths(threads))
        replace(threading.Thread, "start", starting_thread(threading.Thread.start))
        for place, name, instead in _FORBIDDEN:
            replace(place, name, _forbidden(getattr(place, name), instead))
        for name, function in _time(world).items():
            replace(time, name, _for_hosts(function, getattr(time, name)))
        for name, function in _trio_time(world).items():
            replace(trio, name, function)
        for name in ("gethostname", "getfqdn"):
            replace(socket, name, _naming(getattr(socket, name)))
        urandom = _for_hosts(_urandom(world.stream("os.urandom")), os.urandom)
        replace(os, "urandom", urandom)
        replace(random, "_urandom", urandom)
        replace(random.Random, "seed", _seeding(world.stream("random.Random")))
        replace(builtins, "__import__", memory.importing(builtins.__import__))
        replace(importlib, "import_module", memory.importing(importlib.import_module))
        memory.stand_ins = {
            id(original): getattr(place, name)
            for place, name, original in replaced
            if isinstance(place, ModuleType) and not isinstance(original, type)
        }
        yield
    finally:
        # A module that was known before the run may have performed a lazy import during it.
        _give_back(replaced, known - memory.modules)
        for place, name, original in reversed(replaced):
            setattr(place, name, original)
        random.setstate(state)


def _give_back(replaced: list[tuple[Any, str, Any]], known: set[str]) -> None:
    """Restore the originals in modules that imported a replacement by name during the run."""
    originals = {id(getattr(place, name)): original for place, name, original in replaced}
    for module in [module for name, module in sys.modules.items() if name not in known]:
        names = vars(module)
        for name in [name for name, value in names.items() if id(value) in originals]:
            names[name] = originals[id(names[name])]


_PATHS: Final = "trio._path"
"""The module of `trio.Path`, which imports `trio.to_thread.run_sync` by name."""


def _for_paths(threads: Threads) -> Callable[..., Awaitable[Any]]:
    """Return the `run_sync` through which the methods of `trio.Path` run."""

    async def run_sync(function: partial[Any]) -> Any:  # noqa: ANN401 - whatever the method returns
        for argument in function.args:
            check_is_real(argument)
        token = is_simulated_disk_expected.set(True)
        try:
            return await threads.run_sync(function)
        finally:
            is_simulated_disk_expected.reset(token)

    return run_sync


def _for_hosts(simulated: Callable[..., Any], real: Callable[..., Any]) -> Callable[..., Any]:
    def either(*args: Any) -> Any:  # noqa: ANN401 - whatever the function takes
        return real(*args) if CURRENT.get() is None else simulated(*args)

    return either


def _naming(real: Callable[..., str]) -> Callable[..., str]:
    """Wrap a host name lookup so that it returns the name of the simulated host."""

    def name(*args: str) -> str:
        life = CURRENT.get()
        return real(*args) if life is None or life.name == OUTSIDE or args else life.name

    return name


def _forbidden(real: Any, instead: str) -> Callable[..., Any]:  # noqa: ANN401 - functions, classes
    name = f"{real.__module__}.{real.__qualname__}"

    def refuse(*args: Any, **named: Any) -> Any:  # noqa: ANN401 - whatever it takes
        if CURRENT.get() is None:
            return real(*args, **named)
        raise NotSimulatedError(f"{name} is not simulated: {instead}")

    return refuse


def _life() -> Life:
    life = CURRENT.get()
    assert life is not None
    return life


def _time(world: SimulatedWorld) -> dict[str, Callable[..., Any]]:
    """Return replacements for the `time` module that read the calling host's clocks."""

    def monotonic_ns() -> int:
        return _life().host.clock.monotonic(world.agenda.now)

    def time_ns() -> int:
        return _life().host.clock.wall(world.agenda.now)

    def clock_gettime_ns(clock: int) -> int:
        return time_ns() if clock == time.CLOCK_REALTIME else monotonic_ns()

    def of_day(convert: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a function whose argument defaults to the current time."""
        return lambda seconds=None: convert(time_ns() / SECOND if seconds is None else seconds)

    local, as_text, as_format = of_day(time.localtime), time.asctime, time.strftime

    def sleep(seconds: float) -> None:
        job = JOB.get()
        if job is None:
            raise NotSimulatedError("time.sleep in a task blocks all other tasks; use trio.sleep")
        job.pause(round(seconds * SECOND))

    return {
        "monotonic_ns": monotonic_ns,
        "perf_counter_ns": monotonic_ns,
        "time_ns": time_ns,
        "monotonic": lambda: monotonic_ns() / SECOND,
        "perf_counter": lambda: monotonic_ns() / SECOND,
        "time": lambda: time_ns() / SECOND,
        "clock_gettime_ns": clock_gettime_ns,
        "clock_gettime": lambda clock: clock_gettime_ns(clock) / SECOND,
        # Real CPU time differs between runs, so treat the host as always busy.
        "process_time_ns": monotonic_ns,
        "thread_time_ns": monotonic_ns,
        "process_time": lambda: monotonic_ns() / SECOND,
        "thread_time": lambda: monotonic_ns() / SECOND,
        "localtime": local,
        "gmtime": of_day(time.gmtime),
        "ctime": of_day(time.ctime),
        "asctime": lambda when=None: as_text(local() if when is None else when),
        "strftime": lambda form, when=None: as_format(form, local() if when is None else when),
        "sleep": sleep,
    }


def _trio_time(world: SimulatedWorld) -> dict[str, Callable[..., Any]]:
    """Return replacements for Trio's time functions that use the host's clock if it drifts."""

    def skewed() -> Life | None:
        life = CURRENT.get()
        return None if life is None or life.host.clock.is_true else life

    def span(seconds: float) -> float:
        life = skewed()
        if life is None or not 0 <= seconds < _FOREVER_S:
            return seconds
        return life.host.clock.span(round(seconds * SECOND)) / SECOND

    def when(shown: float) -> float:
        life = skewed()
        if life is None or not -_FOREVER_S < shown < _FOREVER_S:
            return shown
        return life.host.clock.when(round(shown * SECOND)) / SECOND

    def current_time() -> float:
        life = skewed()
        if life is None:
            return _current_time()
        return life.host.clock.monotonic(world.agenda.now) / SECOND

    def sleep(seconds: float) -> Awaitable[None]:
        # Trio's own `sleep` would add the duration to the host's skewed reading.
        if skewed() is None or seconds <= 0:
            return _sleep(seconds)
        return _sleep_until(_current_time() + span(seconds))

    def sleep_until(deadline: float) -> Awaitable[None]:
        return _sleep_until(when(deadline))

    return {
        "current_time": current_time,
        "sleep": sleep,
        "sleep_until": sleep_until,
        "move_on_after": lambda seconds, **named: _move_on_after(span(seconds), **named),
        "move_on_at": lambda deadline, **named: _move_on_at(when(deadline), **named),
        "fail_after": lambda seconds, **named: _fail_after(span(seconds), **named),
        "fail_at": lambda deadline, **named: _fail_at(when(deadline), **named),
    }


_FOREVER_S: Final = 1e9
"""A timeout of this length outlasts any run, and means "never"."""


def _urandom(stream: Stream) -> Callable[[int], bytes]:
    def urandom(size: int) -> bytes:
        words = b"".join(stream.bits().to_bytes(8, "big") for _ in range(-(-size // 8)))
        return words[:size]

    return urandom


def _seeding(stream: Stream) -> Callable[..., None]:
    """Seed `random.Random()` from `stream` where it would use the operating system."""

    def seed(self: random.Random, a: Any = None, version: int = 2) -> None:  # noqa: ANN401
        if a is None and CURRENT.get() is not None:
            a = stream.bits()
        _seed(self, a, version)

    return seed
