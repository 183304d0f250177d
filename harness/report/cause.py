"""Say which faults are behind a failure, if its counterexample does not say it best."""

from collections.abc import Mapping
from math import inf
from pathlib import Path
from typing import Any, Final

from gong.harness.report.failure import locate_failure
from gong.harness.report.sequence import RequestStory
from gong.harness.report.story import origin_of
from gong.harness.timeline.fault_context import faults_around
from gong.history import History
from gong.history.analysis import NS_PER_S

_OUTAGES: Final = ("unavailable", "no progress")
"""The kinds of finding whose evidence is a period without a successful operation."""


def cause_of(
    run: Path, history: History, judged: Mapping[str, Any], story: RequestStory | None
) -> str | None:
    """Return the text that follows the headline of a failed run. `judged` is its `result.json`."""
    if judged.get("outcome") != "failed":
        return None
    if story and story.blamed:
        at_s = (story.blamed[0].start - origin_of(history)) / NS_PER_S
        return f"Likely cause, at {at_s:.3f} s: {story.blamed[0]}."
    if judged.get("counterexample"):
        return None  # its explanation lists the faults during its steps
    failure = locate_failure(run, history, judged)
    period: tuple[float, float] = inf, inf
    if failure.time is not None:
        period = failure.time, failure.time
    elif failure.outage and any(
        each["kind"] in _OUTAGES for each in judged.get("findings", [])[:1]
    ):
        period = failure.outage
    return "\n".join(faults_around(history, *period)) or None
