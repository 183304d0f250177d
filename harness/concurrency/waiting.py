"""Wait for a change in the state of a run without polling it.

    await until(lambda: progress.writes > before)       in the task that waits
    progress.writes += 1; notify()                      in the task that changes the state

`notify` tests the conditions itself, so a waiting task runs only once its condition holds. gong calls
it after each operation, and when a node's state or the known leader changes. Code that waits for any
other state must call it where that state changes. For a deadline, use a cancel scope.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

import trio

type Condition = Callable[[], object]
"""A cheap test of state in memory, without side effects."""


@dataclass(slots=True)
class _Waits:
    conditions: dict[trio.CancelScope, Condition] = field(default_factory=dict)
    disturbances: int = 0


_WAITS: Final = trio.lowlevel.RunVar[_Waits | None]("waits", None)


def _waits() -> _Waits:
    try:
        waits = _WAITS.get()
    except RuntimeError:  # Trio is not running, so no task waits
        return _Waits()
    if waits is None:
        _WAITS.set(waits := _Waits())
    return waits


async def until(condition: Condition) -> None:
    """Wait until the condition holds. If it already does, no other task runs."""
    while not condition():
        with move_on_when(condition):
            await trio.sleep_forever()


@contextmanager
def move_on_when(condition: Condition) -> Iterator[trio.CancelScope]:
    """Cancel the block as soon as the condition holds."""
    conditions = _waits().conditions
    with trio.CancelScope() as scope:
        if condition():
            scope.cancel()
        conditions[scope] = condition
        try:
            yield scope
        finally:
            del conditions[scope]


def notify() -> None:
    """Wake the tasks whose conditions now hold. This must be called on Trio's thread."""
    for scope, condition in _waits().conditions.items():
        if condition():
            scope.cancel()


def note_disturbance() -> None:
    """Like `notify`, for a change to which the servers may react, or which shows that they have."""
    _waits().disturbances += 1
    notify()


def disturbances() -> int:
    """Return how often `note_disturbance` has been called."""
    return _waits().disturbances
