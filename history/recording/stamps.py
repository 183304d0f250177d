"""Let a client pass the server's position to whatever records its current operation."""

from contextvars import ContextVar
from typing import Final

from gong.history.event import Stamp

_current: Final[ContextVar[StampSlot | None]] = ContextVar("stamp", default=None)


def set_stamp(number: int, *, shard: int | str = 0) -> None:
    """Record the position that the server returned for the current operation, such as a revision.

    Call this in a client's method, or in anything that it calls. The last call counts. Outside of a
    recorded operation, it does nothing.

    Raises:
        TypeError: the number is not an integer, or the shard is neither an integer nor a string.
    """
    if type(number) is not int:
        raise TypeError(f"set_stamp takes an integer, not {number!r:.60}")
    if type(shard) not in (int, str):
        raise TypeError(f"the shard of a stamp must be an integer or a string, not {shard!r:.60}")
    if (slot := _current.get()) is not None:
        slot.stamp = shard, number


class StampSlot:
    """Holds the stamp of one operation."""

    __slots__ = ("stamp",)

    def __init__(self) -> None:
        self.stamp: Stamp | None = None


def current_slot() -> StampSlot | None:
    """Return the slot of the operation that this thread or task performs, to pass it to another."""
    return _current.get()


enter_slot: Final = _current.set
leave_slot: Final = _current.reset
"""A call that cannot suspend may use these two, which are quicker than `Stamping`."""


class Stamping:
    """Within this block, `set_stamp` fills the slot. Recording is too hot for a generator."""

    __slots__ = ("_outer", "_slot")

    def __init__(self, slot: StampSlot | None) -> None:
        self._slot, self._outer = slot, _current.get()

    def __enter__(self) -> None:
        _current.set(self._slot)

    def __exit__(self, *_: object) -> None:
        _current.set(self._outer)
