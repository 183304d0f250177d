"""Stop long-running work when the time or memory limit of a check is reached.

Long loops iterate over `watched(items)`, which polls the current meter at least every few thousand
items and raises `LimitReached` when time or memory has run out. As with Trio's cancel scopes, the
limit is not passed from function to function: `with limited(meter)` makes a meter current, and the
code that started the work turns the exception into an undecided verdict.

One step of a user's model may take half a second, so `Model.after` calls `check_time` before every
step. A step in progress cannot be interrupted.

Native searches run inside `with Watch()`, which raises the same exception if the search was stopped. A stopped
search therefore has no result that could be mistaken for a refutation.

The same calls count the work of the check (`gong.checker.budget`). How often `watched` and `Watch` poll depends on the
clock, so their polls count nothing.

If there is no current meter, or it has no limits, `watched` adds no cost.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from itertools import chain, islice
from operator import length_hint
from time import monotonic
from types import TracebackType
from typing import Final, Self

lazy from gong.checker.budget import Budget, Meter

_EVERY: Final = 4096
"""The maximum number of items between two polls: about 10 ms if each item is an operation."""

_SLOW_S: Final = 0.02
"""If the items between two polls took longer than this, the next poll follows after one item."""

_GROWTH: Final = 16
"""The factor by which the stride grows while items are fast, so that short loops poll about three
times.
"""

_NATIVE_INTERVAL_NS: Final = 10_000_000
"""How long native code runs between two checks of the limits."""

_NATIVE_BATCH_BYTES: Final = 2 << 20
"""How much native code allocates between two checks of the memory. Each check reserves this much in advance."""

STEP_WORK: Final = 8
"""The work of one step of a model, or of one round of a loop that calls `check_limits`."""

_NATIVE_BATCH_STEPS: Final = 256
"""A native search reports its steps in batches of this size. Each counts as one unit of work."""

_in_force: ContextVar[Meter | None] = ContextVar("meter", default=None)


class LimitReached(Exception):
    """Time or memory ran out. The message says which."""


class StoppedAt(LimitReached):
    """A limit was reached while a search could not get past the operation with the index `stuck`."""

    def __init__(self, why: str, stuck: int | None) -> None:
        super().__init__(why)
        self.stuck: Final = stuck


@contextmanager
def limited(meter: Meter) -> Iterator[None]:
    """Make `meter` the current meter within this block, in place of any outer one."""
    token = _in_force.set(meter)
    try:
        yield
    finally:
        _in_force.reset(token)


def current_meter() -> Meter:
    """Return the current meter, or one without limits."""
    return _in_force.get() or Meter(Budget())


def check_limits() -> None:
    """Raise `LimitReached` if a limit has been reached. This takes a microsecond or two."""
    spend(STEP_WORK)


def spend(work: int) -> None:
    """Count some work, and raise `LimitReached` if a limit has been reached."""
    if (meter := _in_force.get()) is not None:
        meter.spend(work)
        _poll(meter)


def _poll(meter: Meter) -> None:
    if (why := meter.exhausted()) is not None:
        raise LimitReached(why)


def check_time() -> None:
    """Count a step of a model, and raise `LimitReached` if the time is up. This reads no memory, and is fast."""
    meter = _in_force.get()
    if meter is not None and meter.spend(STEP_WORK):
        _poll(meter)


class Watch:
    """Applies the meter in force to one call of a native search; `native/common/watch.hpp` is the other half.

        with Watch() as watch:
            answer = native_search(problem, watch)

    If the search was told to stop, the block raises `LimitReached`, whatever the search returned. The reason is
    recorded at that moment because the meter cannot be asked afterwards: the search has freed its memory by then.
    """

    def __init__(self, *, counts_steps: bool = True) -> None:
        """Pass `counts_steps=False` for a search that counts its own work."""
        self._meter = current_meter()
        is_counted = counts_steps and self._meter.is_allowance
        self.batch_steps: Final = _NATIVE_BATCH_STEPS if is_counted else None
        self._why: str | None = None
        self.interval_ns: Final = _NATIVE_INTERVAL_NS
        has_limit = self._meter.budget.memory_limit_mb is not None
        self.batch_bytes: Final = _NATIVE_BATCH_BYTES if has_limit else None

    def is_over(self) -> bool:
        """Whether the search must stop."""
        self._why = self._why or self._meter.exhausted()
        return self._why is not None

    def is_spent(self) -> bool:
        """Count a batch of steps, and return whether the search must stop."""
        return self._meter.spend(_NATIVE_BATCH_STEPS) and self.is_over()

    def has_room(self, size: int) -> bool:
        """Whether the search may allocate `size` bytes. If not, it must stop."""
        why = self._meter.refuses(size + _NATIVE_BATCH_BYTES)
        self._why = self._why or why
        return why is None

    def stop(self, why: LimitReached) -> None:
        """Stop the search because one of its callbacks reached a limit."""
        self._why = self._why or str(why)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if isinstance(error, MemoryError):
            raise LimitReached(self._why or "the system ran out of memory") from error
        if error is None and self._why is not None:
            raise LimitReached(self._why)


def is_over() -> bool:
    """Whether a limit is reached, for native code that gives up without a result in that case."""
    meter = _in_force.get()
    return meter is not None and meter.exhausted() is not None


def watched[T](items: Iterable[T]) -> Iterable[T]:
    """Iterate over the items, and raise `LimitReached` once a limit is reached."""
    meter = _in_force.get()
    if meter is None:
        return items
    meter.spend(length_hint(items))
    return chain.from_iterable(_strides(items)) if meter.has_limits else items


def _strides[T](items: Iterable[T]) -> Iterator[Iterable[T]]:
    """Yield lazy slices, so that no Python code runs between polls and no item is fetched early."""
    rest, stride = iter(items), 1
    looked = monotonic()
    _poll(current_meter())
    yield islice(rest, 1)
    for first in rest:
        _poll(current_meter())
        now = monotonic()
        took_s = now - looked
        growth = _GROWTH if _GROWTH * took_s < _SLOW_S else 2
        stride = min(growth * stride, _EVERY) if took_s < _SLOW_S else 1
        looked = now
        yield chain((first,), islice(rest, stride - 1))
