"""Import Trio in a process under the supervisor, so that it behaves the same in every run."""

import ctypes.util
import random
from contextlib import suppress
from importlib import import_module
from typing import Any, Final

_UNPOLLED_TURNS: Final = 8


def import_trio() -> None:
    """Call this before anything else imports Trio."""
    # Trio looks for libpthread to name its threads. Python finds a library by running `ldconfig`,
    # whose output would change the run whenever any library has been installed on the machine.
    original = ctypes.util.find_library
    vars(ctypes.util)["find_library"] = lambda _: None
    try:
        scheduler = import_module("trio._core._run")
    finally:
        ctypes.util.find_library = original
    # Trio otherwise orders its tasks by their addresses. It offers this switch to test frameworks.
    vars(scheduler)["_ALLOW_DETERMINISTIC_SCHEDULING"] = True
    _poll_less(scheduler.TheIOManager)
    import_module("trio._core._wakeup_socketpair").WakeupSocketpair.drain = _drain_once


def _poll_less(manager: Any) -> None:  # noqa: ANN401 - a private class of Trio
    """Do not poll for I/O in the first few turns of Trio's loop after a wait.

    No other thread runs between those turns, and each poll would be a step of the supervisor.
    """
    get_events, turns = manager.get_events, 0

    def get_fewer_events(self: object, timeout: float) -> object:
        nonlocal turns
        turns = 0 if timeout else turns + 1
        return [] if 0 < turns <= _UNPOLLED_TURNS else get_events(self, timeout)

    manager.get_events = get_fewer_events


def _drain_once(wakeup: Any) -> None:  # noqa: ANN401 - a private class of Trio
    """Empty the small socket through which threads wake Trio, without a second step to confirm it."""
    with suppress(BlockingIOError):
        wakeup.wakeup_sock.recv(1 << 16)


def reseed() -> None:
    """Seed Trio's and Python's generators again, because all runs start from the same snapshot."""
    random.seed()
    vars(import_module("trio._core._run"))["_r"].seed()
