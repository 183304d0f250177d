"""Name the command that leads on from a run."""

import shlex
from math import ceil
from pathlib import Path

from gong.harness.diagnosis.recurrence import OVERTIME_RUNS_MAX, Recurrence


def to_shrink(run: Path | str) -> str:
    """Return the command for a run that has failed."""
    return shlex.join(["gong", "shrink", str(run)])


def to_shrink_again(run: Path | str, flag: str, value: float) -> str:
    """Return the command for a failure that shrinking has not reproduced with this limit."""
    return f"{to_shrink(run)} {flag} {ceil(4 * value)}"


def to_check(run: Path | str, recurrence: Recurrence | None = None) -> str:
    """Return the command for a failure that is small enough to fix. It follows the fix."""
    minutes = 2
    if recurrence and recurrence.runs_needed > OVERTIME_RUNS_MAX:
        # Some runs miss the steps, and the machine may be busy.
        minutes = max(minutes, ceil(2 * recurrence.runs_needed * recurrence.run_cpu_s / 60))
    return shlex.join(["gong", "replay", str(run), "--search", f"{minutes}m"])


def to_judge(run: Path | str, limit_s: float) -> str:
    """Return the command for a run whose check has not ended within this time."""
    return shlex.join(["gong", "judge", str(run), "--check-time-limit", f"{ceil(limit_s / 6)}m"])
