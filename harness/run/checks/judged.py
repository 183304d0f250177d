"""Account for each operation of a run: a check has judged it, or a finding lists it as unjudged.

This is the only place that compares what was recorded with what was checked. `judge` calls it for
every run, however that was started.
"""

from collections.abc import Iterator

from gong.checker import Undecided, Verdict
from gong.checker.known.rest_of_history import Account
from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.history import History


def check_judged(history: History, verdict: Verdict, rest: Account | None) -> Iterator[Finding]:
    """List what no check has judged. `rest` is given if the test accepts the verdict's violation."""
    if isinstance(verdict, Undecided):  # the run cannot pass, and its reason says why
        return
    total, kind = len(history.operations), Kind.UNJUDGED
    if (late := total - verdict.statistics.operations) > 0:
        text = f"{late:,} of {total:,} operations were not checked, because they came too late"
        yield Finding(Level.INCONCLUSIVE, f"{text}; stop all clients first", kind=kind)
    if rest is None:
        return
    assert len(rest.seen) == total, "each operation is judged, or is listed as unjudged"
    if unjudged := rest.describe_unjudged(history):
        yield Finding(Level.NOTE, unjudged, UNLESS_FAILED, kind=kind)  # the user has chosen that
