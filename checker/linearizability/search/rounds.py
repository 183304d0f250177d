"""Meters that end one attempt early, in addition to the limits of the check."""

import time

from gong.checker.budget import Meter
from gong.checker.linearizability.search.table import TransitionTable


class _Part(Meter):
    """A meter that ends one search early, in addition to the limits of the check."""

    def __init__(self, meter: Meter) -> None:
        super().__init__(meter.budget, deadline=meter.deadline)
        self._meter = meter

    def exhausted(self) -> str | None:
        return self._meter.exhausted() or ("this attempt has ended" if self._is_done() else None)

    def is_late(self) -> bool:
        return self._meter.is_late()

    def _is_done(self) -> bool:
        raise NotImplementedError


class Round(_Part):
    """A meter for one turn of a search. It counts CPU time, so that a busy machine does not shorten it."""

    def __init__(self, meter: Meter, seconds: float) -> None:
        super().__init__(meter)
        self._until = time.thread_time() + seconds

    def _is_done(self) -> bool:
        return time.thread_time() > self._until


class FirstLook(_Part):
    """A meter for a search that ends after some calls of the model, or once it makes no more calls."""

    def __init__(self, meter: Meter, table: TransitionTable, steps: int) -> None:
        super().__init__(meter)
        self._table, self._steps, self._last_step = table, -1, table.steps + steps

    def is_late(self) -> bool:
        """Return whether the model may not be called again."""
        return self._table.steps >= self._last_step or self._meter.is_late()

    def _is_done(self) -> bool:
        before, self._steps = self._steps, self._table.steps
        return self._steps == before or self._steps >= self._last_step
