"""Find the outages of a run, in the same way for its verdict and for its report."""

from bisect import bisect_left
from math import inf

from gong.history import History
from gong.history.analysis import NS_PER_S, UNAVAILABLE_S, Timings, Unavailability, unavailability


def outages_of(
    history: History, timings: Timings, *, time_limit_s: float | None, limit_s: float | None
) -> Unavailability:
    """Find the outages between the first success and the end of the load.

    After the load, clients send nothing until the final reads. One request that fails or hangs then
    does not show that the system has stopped serving. Without a `time_limit_s`, the whole history
    counts. `limit_s` is the longest outage that the run allows.
    """
    within = (-inf, inf)
    heals = [event for event in history.annotations if event.f == "heal"]
    healed = [event.time for event in heals if event.time is not None]
    if timings.ok_returns and healed and time_limit_s is not None:
        first = timings.ok_returns[0]
        last_request = timings.calls[max(bisect_left(timings.calls, healed[-1]) - 1, 0)]
        within = (first, max(first + time_limit_s * NS_PER_S, last_request))
    threshold_s = min(UNAVAILABLE_S, limit_s or inf)
    return unavailability(
        timings if history.has_times else (), threshold_s=threshold_s, within=within
    )
