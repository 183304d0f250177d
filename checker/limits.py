"""Work that ends when the limits of the judgement are reached.

Long loops go over `watched(items)`, which looks at the meter in force every few thousand items and
raises `LimitReached` when time or memory ran out. As with Trio's cancel scopes, the limit belongs to
the work and is not handed from function to function: `with limited(meter)` puts it in force, and
whoever began the work turns the exception into "undecided".

A user's model may take half a second for a step. So it is not asked before `check_time` has looked at the
clock, wherever that is (`Model.after`); a step in progress cannot be interrupted.

Without a meter in force, or with one that has no limits, nothing is looked at and nothing costs.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from itertools import chain, islice
from time import monotonic
from typing import Final, TypeVar

from gong.checker.budget import Meter

T = TypeVar("T")

_EVERY: Final = 4096
"""Items between two looks, at most: some 10 ms where an item is an operation to be taken apart."""

_SLOW_S: Final = 0.02
"""Between two looks; when it took longer, the next one comes after the next item."""

_GROWTH: Final = 16
"""Of the items between two looks, while so many would not be slow: most loops are short, and get three looks."""

_in_force: ContextVar[Meter | None] = ContextVar("meter", default=None)


class LimitReached(Exception):
    """Time or memory ran out; the words say which."""


@contextmanager
def limited(meter: Meter) -> Iterator[None]:
    """Let `meter` watch what is done inside, instead of the one that watched so far."""
    token = _in_force.set(meter)
    try:
        yield
    finally:
        _in_force.reset(token)


def check_limits() -> None:
    """Raise `LimitReached` when a limit is reached; a microsecond or two."""
    meter = _in_force.get()
    if meter is not None and (why := meter.exhausted()) is not None:
        raise LimitReached(why)


def check_time() -> None:
    """Raise `LimitReached` when the time is up; a tenth of a microsecond."""
    meter = _in_force.get()
    if meter is not None and meter.is_late():
        check_limits()


def is_over() -> bool:
    """For native code, which asks and stops by itself."""
    meter = _in_force.get()
    return meter is not None and meter.exhausted() is not None


def watched(items: Iterable[T]) -> Iterable[T]:
    """The items, as long as no limit is reached."""
    meter = _in_force.get()
    return items if meter is None or not meter.has_limits else chain.from_iterable(_strides(items))


def _strides(items: Iterable[T]) -> Iterator[Iterable[T]]:
    """Between two looks no line of Python runs here, and no item is asked for before it is needed."""
    rest, stride = iter(items), 1
    looked = monotonic()
    check_limits()
    yield islice(rest, 1)
    for first in rest:
        check_limits()
        now = monotonic()
        took_s = now - looked
        growth = _GROWTH if _GROWTH * took_s < _SLOW_S else 2
        stride = min(growth * stride, _EVERY) if took_s < _SLOW_S else 1
        looked = now
        yield chain((first,), islice(rest, stride - 1))
