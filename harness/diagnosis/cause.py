"""Say which faults are behind a failure, if its counterexample does not say it best."""

from collections.abc import Mapping
from math import inf
from pathlib import Path
from typing import Any, Final

from gong.harness.diagnosis.failure import end_of, locate_failure
from gong.harness.diagnosis.sequence import RequestStory
from gong.harness.diagnosis.story import origin_of
from gong.harness.timeline.fault_context import faults_around
from gong.history import History, Operation, Outcome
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
    if first := _first_unserved(history, judged):
        at_s = (first.call_time - origin_of(history)) / NS_PER_S
        place = f"{first.f} at {first.node}" if first.node else first.f
        faults = faults_around(history, first.call_time, end_of(first))
        return "\n".join((f"The failures of {place} began at {at_s:.3f} s.", *faults))
    failure = locate_failure(run, history, judged)
    period: tuple[float, float] = inf, inf
    if failure.time is not None:
        period = failure.time, failure.time
    elif failure.outage and any(
        each["kind"] in _OUTAGES for each in judged.get("findings", [])[:1]
    ):
        period = failure.outage
    return "\n".join((*_reassurance(judged), *faults_around(history, *period))) or None


def _reassurance(judged: Mapping[str, Any]) -> list[str]:
    """Say that an outage was all that went wrong, if no other check has a failure or a doubt."""
    kinds = {each["kind"] for each in judged.get("findings", []) if each.get("level") != "note"}
    is_valid = judged.get("verdict") in ("linearizable", "valid") and not judged.get(
        "known_failures"
    )
    if is_valid and kinds and kinds.issubset(_OUTAGES):
        return ["The data was consistent: gong found no violation in the history."]
    return []


def _first_unserved(history: History, judged: Mapping[str, Any]) -> Operation | None:
    """If an operation never recovered, return the first request after its last success at a node."""
    findings = judged.get("findings")
    if not findings or findings[0]["kind"] != "no recovery" or "time" in findings[0]:
        return None
    first_at: dict[object, Operation] = {}
    for each in history.operations:
        if each.f != findings[0].get("subject"):
            continue
        if each.outcome is Outcome.OK:
            first_at.pop(each.node, None)
        else:
            first_at.setdefault(each.node, each)
    return min(first_at.values(), key=lambda each: each.call_time, default=None)
