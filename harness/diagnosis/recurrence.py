"""How often a failure recurs under new schedules, and how many runs the check of its fix then needs."""

from typing import Annotated, Final

from msgspec import Meta, Struct

RUNS_MIN: Final = 4
"""One run of a check has the old seed and may have the old schedule, so three schedules are new."""
OVERTIME_RUNS_MAX: Final = 40
"""A check that needs more runs than this ends with its time. Others go on until they have had them."""
_ODDS: Final = 20
"""A check may miss a bug that is still there once in so many times."""
_Count = Annotated[int, Meta(ge=0, le=10_000)]


class Recurrence(Struct, frozen=True, kw_only=True):
    """What the runs of a check have shown before the fix. By default, nothing is known."""

    failed: _Count = 0
    """The runs that have failed in the same way."""
    passed: _Count = 0
    """The runs that have passed, although they have reached the steps."""
    run_cpu_s: Annotated[float, Meta(ge=0)] = 0.0
    """The CPU time for each run that reaches the steps, with that of the misses, if it is known."""

    @property
    def runs(self) -> int:
        """The number of runs that count."""
        return self.failed + self.passed

    @property
    def runs_needed(self) -> int:
        """How many runs in a row must pass before luck is an unlikely explanation.

        A few runs show the rate of failures only roughly, so each chance follows Laplace's rule of
        succession. The run that has found the failure does not count, because it was picked for failing.
        """
        runs, chance = 0, 1.0
        while runs < RUNS_MIN or round(chance * _ODDS, 9) > 1:
            chance *= (self.passed + runs + 1) / (self.runs + runs + 2)
            runs += 1
        return runs
