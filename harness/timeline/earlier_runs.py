"""Make up for the annotations that the runs of earlier releases lack.

Nothing is added to a history, because a report would show that as something that the run had recorded.
"""

from bisect import bisect_left
from collections.abc import Iterable, Mapping

lazy from gong.harness.timeline.load import LOAD_ENDS, Load
lazy from gong.history import Event, History
lazy from gong.history.analysis import NS_PER_S, Timings


def has_ids(annotations: Iterable[Event]) -> bool:
    """Return whether each fault of a run has an ID. Up to 0.2.0, a fault might have only a name."""
    return any(
        each.f == LOAD_ENDS or (isinstance(each.value, Mapping) and "declares" in each.value)
        for each in annotations
    )


def unrecorded_load(history: History, timings: Timings, time_limit_s: float | None) -> Load | None:
    """Return the period of the load if a run has healed without recording its end, as up to 0.5.0."""
    last = {event.f: event.time for event in history.annotations if event.time is not None}
    if LOAD_ENDS in last or "heal" not in last or time_limit_s is None or not timings.ok_returns:
        return None
    last_request = timings.calls[max(bisect_left(timings.calls, last["heal"]) - 1, 0)]
    # The limit counts from the first success.
    limit = min(timings.ok_returns[0] + time_limit_s * NS_PER_S, last["heal"])
    return Load(timings.calls[0], max(limit, last_request), is_of_run=True)
