"""Say what the check of a fix will cost, and how far it has come."""

from math import ceil, inf
from typing import Final

from gong.harness.diagnosis.recurrence import OVERTIME_RUNS_MAX, RUNS_MIN
from gong.harness.formatting.plurals import count_of
from gong.harness.search.retries import REQUIRED_SHARE, Retry

_MARGIN: Final = 2
"""A suggested limit is this multiple of the estimate, because some runs miss the steps."""


def announcement(checked: Retry, *, limit_s: float, cpu_limit_s: float, jobs: int) -> str:
    """Say how many runs the check needs, what they cost, and how that compares with its limits."""
    text = f"this check needs {count_of(checked.reached_min, 'run')}"
    if checked.reached_min > RUNS_MIN:
        text += f" (because {checked.rarity})"
    if checked.original:
        text += f", and {RUNS_MIN} more with the steps of the original run"
    cpu_s, real_s = _rest(checked)
    if not (cpu_s or real_s):
        return f"{text}. The first run will show what they cost"
    text += f". That takes about {_cost(checked)}"
    if checked.scenario.effects:
        text += " (more if some runs have no change of leader)"
    seconds = (real_s or cpu_s) / jobs
    cpu_max_s = cpu_limit_s * (1 if checked.reached_min > OVERTIME_RUNS_MAX else REQUIRED_SHARE)
    if cpu_s > cpu_max_s:
        return f"{text}, which exceeds its limit; to let it finish, pass --cpu {_limit(cpu_s)}"
    if cpu_s > cpu_limit_s:
        return f"{text}, so the check may exceed its limit, up to {cpu_max_s:g} CPU s"
    if seconds <= limit_s:
        return f"{text}. Unless a run fails, the check then goes on until its limit"
    if checked.reached_min > OVERTIME_RUNS_MAX:
        return f"{text}, which exceeds its time; to let it finish, pass --search {_limit(seconds)}"
    return f"{text}, so the check may exceed its time" if limit_s < inf else text


def progress(checked: Retry) -> list[str]:
    """Return the parts of a line of progress."""
    needed = sum(runs for _, runs in _required(checked))
    if not (left := sum(runs for _, runs in _left(checked))):
        return [f"all {needed:,} required runs done"]
    done = f"{needed - left:,} of {needed:,} runs"
    return [done, f"about {_cost(checked)} left"] if any(_rest(checked)) else [done]


def _required(checked: Retry) -> list[tuple[Retry, int]]:
    original = [(checked.original, RUNS_MIN)] if checked.original else []
    return [(checked, checked.reached_min), *original]


def _left(checked: Retry) -> list[tuple[Retry, int]]:
    """The steps of the original run only have to be tried, and not to be reached."""
    return [
        (each, max(runs - (each.times_reached if each is checked else each.outcomes.total()), 0))
        for each, runs in _required(checked)
    ]


def _rest(checked: Retry) -> tuple[float, float]:
    """Return the CPU time of the runs that are left, and their length if they are in real time."""
    left = [
        (each, runs * (each.runs_per_reach if each is checked else 1))
        for each, runs in _left(checked)
    ]
    return (
        sum(runs * (each.run_cpu_s or checked.run_cpu_s) for each, runs in left),
        sum(runs * each.real_s for each, runs in left),
    )


def _cost(checked: Retry) -> str:
    cpu_s, real_s = _rest(checked)
    seconds, unit = (real_s, "") if real_s else (cpu_s, "CPU ")
    return f"{ceil(seconds)} {unit}s" if seconds < 120 else f"{seconds / 60:,.0f} {unit}min"


def _limit(seconds: float) -> str:
    return f"{ceil(_MARGIN * seconds / 60)}m"
