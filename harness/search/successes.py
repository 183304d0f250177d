"""Require enough successful operations of a whole search. A single run may be sparse on purpose."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Final

from gong.findings import Finding, Kind
from gong.harness.formatting.plurals import count_of
from gong.harness.run.checks.evidence import operation_check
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

    _runs: int = 0
    _total: int = 0
    _was_starved: bool = False
    _checks: set[str] = field(default_factory=set)
    _lacking: Counter[str] = field(default_factory=Counter)
    """For each kind of operation that has never succeeded, the number of runs that had it."""

    def add(self, result: RunResult) -> None:
        """Count a run that has passed."""
        self._runs += 1
        self._total += result.ok
        self._was_starved |= is_starved(result)
        lacking = [each.subject for each in result.findings if each.kind == Kind.NO_SUCCESS]
        # A refused lock is a response, so its check has run although it has not succeeded.
        self._checks |= result.checks.keys() - map(operation_check, lacking)
        self._lacking.update(lacking)
        for f in [*filter(self.includes, self._lacking)]:
            del self._lacking[f]

    def includes(self, f: str) -> bool:
        """Return whether this kind of operation has succeeded."""
        return operation_check(f) in self._checks

    @property
    def runs_in_vain(self) -> int:
        """The highest number of runs that any kind of operation has had without ever succeeding."""
        return max(self._lacking.values(), default=0)

    def why_too_few(self, *, has_whole_round: bool) -> Finding | None:
        """Return the reason for which the search cannot pass, if there is one."""
        for f, runs in self._lacking.most_common(1):
            # A short search may end just after the first, sparse run of a further workload.
            if has_whole_round or runs > 1 or runs == self._runs:
                text = f"too quiet: no {f} succeeded in {count_of(runs, 'run')}"
                return gap(Kind.NO_SUCCESS, text, f)
        if self._was_starved and self._total < _SUCCESSES_MIN:
            text = (
                f"too quiet: only {count_of(self._total, 'operation')} succeeded, and a busy loop "
                "makes the runs costly; let that loop sleep, or search for longer"
            )
            return gap(Kind.TOO_QUIET, text)
        return None
