"""Pace a loop that asks an adapter about its servers until something has changed.

Servers do not tell gong that they have become healthy or have been elected, and each question costs
them CPU time. gong therefore asks promptly after a sign of a change, and seldom otherwise. The signs
are a write to a log and `gong.harness.concurrency.waiting.note_disturbance`.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import trio

from gong.harness.concurrency.waiting import disturbances, move_on_when
from gong.harness.files.watching import FileWatch, watching_files

QUIET_S: Final = 0.25
_BACKOFF: Final = 3
_PAUSE_MAX_S: Final = 0.5


class Polling:
    """The pauses of one wait. Created by `polling`.

    A failover takes a few milliseconds in one system and half a minute in another. However many
    signs there are, a pause therefore takes at least `shortest_s`, and this `share` of the wait so far.
    """

    def __init__(self, logs: FileWatch, shortest_s: float, share: float, quiet_s: float) -> None:
        self._shortest_s, self._share = shortest_s, share
        self._began = trio.current_time()
        self._logs, self._quiet_s = logs, quiet_s
        self._disturbances = disturbances()
        self._patience_s = shortest_s
        """How long to wait for a sign. It starts low, because a sign may precede its change."""

    async def pause(self) -> None:
        """Sleep until the next question is due."""
        now = trio.current_time()
        await trio.sleep(
            max(self._shortest_s, min(self._share * (now - self._began), _PAUSE_MAX_S))
        )
        with move_on_when(lambda: disturbances() != self._disturbances) as quiet:
            quiet.deadline = now + self._patience_s
            await self._logs.wait()
        had_sign = not quiet.cancelled_caught or disturbances() != self._disturbances
        self._disturbances = disturbances()
        before_s = self._shortest_s if had_sign else self._patience_s
        self._patience_s = min(_BACKOFF * before_s, self._quiet_s)


@contextmanager
def polling(
    logs: Path, shortest_s: float, *, share: float = 0.02, quiet_s: float = QUIET_S
) -> Iterator[Polling]:
    """Return pauses that grow to `quiet_s` without a sign. `logs` is the directory of the logs."""
    with watching_files(logs) as watch:
        yield Polling(watch, shortest_s, share, quiet_s)
