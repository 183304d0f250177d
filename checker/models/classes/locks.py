"""The locks and conditions in the copies of a thread-safe object.

gong calls one method at a time, so no other thread could end a wait. These raise `WouldWait` instead of hanging.

Invariant: all locks are free between calls. A snapshot could not say which caller holds one.
"""

import threading  # noqa: TID251 - only for its types
from typing import Any, Final, NoReturn

_REAL_LOCK: Final[type] = type(threading.Lock())
_REAL_RLOCK: Final[type] = type(threading.RLock())


class WouldWait(BaseException):
    """A method waits for another thread. It is not an `Exception`, which the method might catch."""


class Lock:
    """A `threading.Lock` or `threading.RLock` for a single thread."""

    __slots__ = ("_depth", "is_reentrant")

    def __init__(self, is_reentrant: bool) -> None:
        self.is_reentrant: Final = is_reentrant
        self._depth = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        """Take the lock. A timeout expires at once."""
        if self.is_reentrant or not self.locked():
            self._depth += 1
            return True
        if blocking and timeout < 0:
            raise WouldWait
        return False

    def release(self) -> None:
        """Undo one `acquire`."""
        if not self.locked():
            raise RuntimeError("the lock is not held")
        self._depth -= 1

    def locked(self) -> bool:
        """Whether the lock is held."""
        return self._depth > 0

    _is_owned = locked
    __enter__ = acquire

    def __exit__(self, *_: object) -> None:
        self.release()


class Condition(threading.Condition):
    """A condition for a single thread. Queues, events and semaphores are built on it."""

    def wait(self, timeout: float | None = None) -> NoReturn:
        """Refuse even with a timeout, because the recorded call may have been woken."""
        raise WouldWait


LOCKS: Final[tuple[type, ...]] = (_REAL_LOCK, _REAL_RLOCK, Lock, threading.Condition, Condition)


def parts_of_lock(lock: Any) -> tuple[type, tuple[object]] | None:  # noqa: ANN401 - one of `LOCKS`
    """Return the class and the arguments of a copy, or None if the lock is held."""
    kind = type(lock)
    if issubclass(kind, threading.Condition):
        return Condition, (lock._lock,)  # noqa: SLF001 - nothing public returns it
    is_reentrant = kind is _REAL_RLOCK or (kind is Lock and lock.is_reentrant)
    return None if lock.locked() else (Lock, (is_reentrant,))
