"""Require enough successful operations of a search whose runs a busy loop has made costly."""

from dataclasses import dataclass
from typing import Final

from gong.findings import Finding, Kind
from gong.harness.formatting.plurals import count_of
from gong.harness.run.result import RunResult
from gong.harness.search.gaps import gap

_SUCCESSES_MIN: Final = 100
"""The first run of a search is meant to send two or three times as many requests."""


def is_starved(result: RunResult) -> bool:
    """Return whether a run in virtual time had a busy loop, and served few requests."""
    has_busy_loop = result.virtual_time is not None and result.virtual_time.has_busy_loop
    return has_busy_loop and result.ok < _SUCCESSES_MIN


@dataclass(slots=True)
class Successes:
    """What has succeeded in the runs that passed."""

    _total: int = 0
    _was_starved: bool = False

    def add(self, result: RunResult) -> None:
        """Count a run that has passed."""
        self._total += result.ok
        self._was_starved |= is_starved(result)

    def why_too_few(self) -> Finding | None:
        """Return the reason for which the search cannot pass, if there is one."""
        if self._was_starved and self._total < _SUCCESSES_MIN:
            text = (
                f"too quiet: only {count_of(self._total, 'operation')} succeeded, and a busy loop "
                "makes the runs costly; let that loop sleep, or search for longer"
            )
            return gap(Kind.TOO_QUIET, text)
        return None
