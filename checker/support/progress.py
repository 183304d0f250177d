"""Tell the caller of a check how far it has got and what it suspects, while it goes on."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from time import monotonic
from typing import Final

from msgspec import Struct

_FIRST_WAIT_S: Final = 3.0
"""How long a suspicion must last before it is shown. Most are proved or dispelled sooner."""


class _Listener:
    """Shows each suspicion that lasts. The wait doubles each time, which bounds the output of a long check."""

    def __init__(self, show: Callable[[str], None]) -> None:
        self._show, self._wait_s = show, _FIRST_WAIT_S
        self._operation, self._since = -1, 0.0
        self._shown: set[int] = set()

    def note(self, operation: int, explanation: object) -> None:
        now = monotonic()
        if operation != self._operation:
            self._operation, self._since = operation, now
        if operation not in self._shown and now - self._since >= self._wait_s:
            self._shown.add(operation)
            self._wait_s *= 2
            self._show(str(explanation))


class Position(Struct):
    """How far a check has got. Another thread may read this."""

    keys: int = 0
    """The number of keys that are searched one by one."""
    valid_keys: int = 0
    operations: int = 0
    """The length of the key that is being searched."""
    reached: int = 0
    """The number of its responses that have a valid order."""
    has_violation: bool = False


_position: Final[ContextVar[Position | None]] = ContextVar("position", default=None)
_listener: Final[ContextVar[_Listener | None]] = ContextVar("listener", default=None)
_preferred: Final[ContextVar[tuple[int, object] | None]] = ContextVar("preferred", default=None)


@contextmanager
def preferring(suspicion: tuple[int, object] | None) -> Iterator[None]:
    """Within this block, show this operation and explanation in place of what a search suspects."""
    token = _preferred.set(suspicion)
    try:
        yield
    finally:
        _preferred.reset(token)


@contextmanager
def showing_suspicions(show: Callable[[str], None]) -> Iterator[None]:
    """Within this block, call `show` with the explanation of a violation that a check has suspected for a while."""
    token = _listener.set(_Listener(show))
    try:
        yield
    finally:
        _listener.reset(token)


def suspect(operation: int, explanation: object) -> None:
    """Say that the result of this operation is still suspected. A search calls this again and again."""
    if (listener := _listener.get()) is not None:
        listener.note(*_preferred.get() or (operation, explanation))


@contextmanager
def tracking() -> Iterator[Position]:
    """Yield the position of the check in this block."""
    position = Position()
    token = _position.set(position)
    try:
        yield position
    finally:
        _position.reset(token)


def note_key(valid_keys: int, keys: int, operations: int) -> None:
    """Say that the search of a key with so many operations begins."""
    if (position := _position.get()) is not None:
        position.reached = 0
        position.valid_keys = valid_keys
        position.keys = keys
        position.operations = operations


def note_reached(responses: int) -> None:
    """Say that a search has ordered so many responses of the current key."""
    if (position := _position.get()) is not None:
        position.reached = min(max(position.reached, responses), position.operations)


def note_violation(*, is_found: bool) -> None:
    """Say whether the check has found a violation, or is searching."""
    if (position := _position.get()) is not None:
        position.has_violation = is_found
