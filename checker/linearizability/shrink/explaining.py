"""What the stages after a violation share: one allowance of work, and the caller who waits for them."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from msgspec import Struct

lazy from gong.checker.budget import WORK_PER_S, Meter
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.verdict import NotLinearizable

_LEAST_WORK: Final = 3_000_000
"""With a built-in model, this takes about a second. It explains nearly every short history in full."""

_PER_OPERATION: Final = 50
"""This stands for loading and for the native engines, whose work is not counted."""


class Explaining(Struct, kw_only=True):
    """How one check explains its violation. The defaults are those of `gong.check`."""

    announce: Callable[[NotLinearizable], None] | None = None
    """Receives the verdict if it is certain before it is explained."""
    needs_core: bool = True
    """Whether a certificate may be made, so that a violation is worth more work as long as it has no core."""
    catches_interrupt: bool = False
    """Whether Ctrl-C ends only the optional stages."""
    is_interrupted: bool = False
    allowance: Meter | None = None
    """What is left for the explanation, and then for the checks that add to it."""

    def open_allowance(self, meter: Meter, operations: int, *, is_users_model: bool) -> Meter:
        """Allow about as much work again as the check has taken so far, and at least about a second."""
        taken = meter.spent + _PER_OPERATION * operations
        is_brief = is_users_model and not self.needs_core
        work = max(WORK_PER_S, taken) if is_brief else _LEAST_WORK + taken
        self.allowance = meter.rest().allowing(work, is_excerpt=False)
        return self.allowance

    @contextmanager
    def optional(self, step: str = "explain the verdict") -> Iterator[None]:
        """Enclose a stage without which the verdict still stands, so that Ctrl-C or a bug ends only it."""
        with self.interruptible(), optional(step):
            yield

    @contextmanager
    def interruptible(self) -> Iterator[None]:
        """Go on after the block if Ctrl-C ends it, and the caller has asked for that."""
        try:
            yield
        except KeyboardInterrupt:
            if not self.catches_interrupt:
                raise
            self.is_interrupted = True


_current: Final[ContextVar[Explaining | None]] = ContextVar("explaining", default=None)


@contextmanager
def explaining_with(explaining: Explaining | None) -> Iterator[None]:
    """Let the checks in this block follow `explaining`, or else the defaults."""
    token = _current.set(explaining)
    try:
        yield
    finally:
        _current.reset(token)


def current_explaining() -> Explaining:
    """Return what the caller has asked for."""
    return _current.get() or Explaining()
