"""Import Trio in a process under the supervisor, so that it behaves the same in every run.

The changes use private names of Trio. Each change is left out unless it finds what it expects. Runs
then take more steps, and a replay still reports whether it was identical.
"""

import ctypes.util
import random
import sys
from contextlib import suppress
from importlib import import_module
from types import FunctionType
from typing import Any, Final

_UNPOLLED_TURNS: Final = 8


def import_trio() -> list[str]:
    """Call this before anything else imports Trio. Return the private names that have changed."""
    # Trio looks for libpthread to name its threads. Python finds a library by running `ldconfig`,
    # whose output would change the run whenever any library has been installed on the machine.
    original = ctypes.util.find_library
    vars(ctypes.util)["find_library"] = lambda _: None
    try:
        import_module("trio")
    finally:
        ctypes.util.find_library = original
    was_found = {
        "_ALLOW_DETERMINISTIC_SCHEDULING": _order_tasks(),
        "TheIOManager.get_events": _poll_less(),
        "WakeupSocketpair.drain": _drain_once(),
        "_r": _generator() is not None,
    }
    return [name for name, found in was_found.items() if not found]


def _private(module: str, name: str) -> Any:  # noqa: ANN401 - a private object of Trio
    """Return an object of Trio's core, or None."""
    return getattr(sys.modules.get(f"trio._core.{module}"), name, None)


def _names_in(method: object, *, parameters: tuple[str, ...]) -> tuple[str, ...]:
    """Return the attributes that a method uses, or none unless it has these parameters."""
    if not isinstance(method, FunctionType):
        return ()
    code = method.__code__
    has_parameters = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount] == parameters
    return code.co_names if has_parameters else ()


def _order_tasks() -> bool:
    """Trio otherwise orders its tasks by their addresses. It offers this switch to test frameworks."""
    if not isinstance(_private("_run", "_ALLOW_DETERMINISTIC_SCHEDULING"), bool):
        return False
    vars(sys.modules["trio._core._run"])["_ALLOW_DETERMINISTIC_SCHEDULING"] = True
    return True


def _poll_less() -> bool:
    """Do not poll for I/O in the first few turns of Trio's loop after a wait.

    No other thread runs between those turns, and each poll would be a step of the supervisor.
    """
    manager = _private("_run", "TheIOManager")
    get_events: Any = getattr(manager, "get_events", None)
    if "poll" not in _names_in(get_events, parameters=("self", "timeout")):
        return False
    turns, returns_list = 0, False

    def get_fewer_events(self: object, timeout: float) -> object:
        nonlocal turns, returns_list
        turns = 0 if timeout else turns + 1
        if returns_list and 0 < turns <= _UNPOLLED_TURNS:
            return []
        events = get_events(self, timeout)
        returns_list = type(events) is list
        return events

    manager.get_events = get_fewer_events
    return True


def _drain_once() -> bool:
    """Empty the small socket through which threads wake Trio, without a second step to confirm it."""
    pair = _private("_wakeup_socketpair", "WakeupSocketpair")
    used = _names_in(getattr(pair, "drain", None), parameters=("self",))
    if {*used} != {"wakeup_sock", "recv", "BlockingIOError"}:
        return False

    def drain(self: Any) -> None:  # noqa: ANN401 - a private class of Trio
        with suppress(BlockingIOError):
            self.wakeup_sock.recv(1 << 16)

    pair.drain = drain
    return True


def _generator() -> random.Random | None:
    """Return the generator with which Trio shuffles its tasks."""
    found = _private("_run", "_r")
    return found if isinstance(found, random.Random) else None


def reseed() -> None:
    """Seed Trio's and Python's generators again, because all runs start from the same snapshot."""
    random.seed()
    if generator := _generator():
        generator.seed()
