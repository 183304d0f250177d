"""Run the health check of a container for as long as gong wants to know whether it is healthy."""

import time
from collections.abc import Callable, Sequence
from math import inf
from threading import Lock  # noqa: TID251 - adapters are asked in threads
from typing import Final

from gong.harness.containers.execution import Command, NotRunning
from gong.harness.containers.images import HealthCheck

_WAIT_S: Final = 2.0
"""A slower check goes on in the background, because gong waits only 3 s for an answer."""
_FIRST_PAUSE_S: Final = 1.0
"""The pause after a failure doubles from this to the check's interval, which is often 30 s."""
_QUOTED_MAX: Final = 200


class Health:
    """The health of one launch of a container. Its owner must close it."""

    def __init__(self, check: HealthCheck, start: Callable[[Sequence[str]], Command]) -> None:
        self._check, self._start = check, start
        self._lock = Lock()
        self._running: Command | None = None
        self._started = self._due = -inf
        self._pause_s = _FIRST_PAUSE_S
        self.problem = "its health check has not finished"
        """Why the container is not healthy, or "" if it is."""

    @property
    def has_run(self) -> bool:
        """Whether a check has been started."""
        return self._started > -inf

    def is_healthy(self) -> bool:
        """Return the result of the last check, after running a new one if that is due."""
        if self._lock.acquire(blocking=False):
            try:
                self._advance()
            finally:
                self._lock.release()
        return not self.problem

    def _advance(self) -> None:
        check = self._check
        if self._running is None:
            if time.monotonic() < self._due:
                return
            try:
                self._running, self._started = self._start(check.command), time.monotonic()
            except NotRunning:
                self.problem = "it is not running"
                return
        left_s = self._started + check.timeout_s - time.monotonic()
        if completed := self._running.wait(max(0, min(left_s, _WAIT_S))):
            said = " ".join(completed.output.decode(errors="replace").split())[-_QUOTED_MAX:]
            failure = (
                f"its health check exited with status {completed.status}: {said or 'no output'}"
            )
            self._finish("" if completed.status == 0 else failure)
        elif left_s <= _WAIT_S:
            self._finish(f"its health check took more than {check.timeout_s:g} s")

    def _finish(self, problem: str) -> None:
        assert self._running is not None
        self._running.close()
        self._running, self.problem = None, problem
        limit_s = min(self._check.interval_s, self._check.start_interval_s)
        self._due = time.monotonic() + (min(self._pause_s, limit_s) if problem else limit_s)
        self._pause_s = min(2 * self._pause_s, limit_s) if problem else _FIRST_PAUSE_S

    def close(self) -> None:
        """End a check that still runs."""
        with self._lock:
            if self._running is not None:
                self._finish("it is not running")
