"""Draw the loss of each leader with the times of its failover, and find the outage that a page opens on."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from math import inf

lazy from gong.harness.timeline.bands import Faults
lazy from gong.harness.timeline.failovers import Failover
lazy from gong.harness.timeline.figures import Figures
lazy from gong.history.analysis import NS_PER_S, Outage


def as_measured(figures: Figures) -> Faults:
    """Return the annotations, in which faults end and successors lead when the failovers say so."""
    timeline = figures.timeline
    if not (timeline.history.has_times and timeline.faults and figures.service.failovers):
        return timeline.annotations
    ends = {each.start: int(each.until) for each in timeline.faults if each.until < each.end < inf}
    elected = {
        leader: int(timeline.faults[each.number].start + each.election_s * NS_PER_S)
        for each in figures.service.failovers
        if each.election_s is not None and (leader := timeline.successor(each.number, each.shard))
    }
    bands, leaders = timeline.annotations.bands, timeline.leaders
    return replace(
        timeline.annotations,
        bands=[replace(each, end=ends.get(each.start, each.end)) for each in bands],
        leaders=[replace(each, time=elected.get(each, each.time)) for each in leaders],
    )


def failover_periods(failovers: Sequence[Failover]) -> list[Outage]:
    """Return the period from each loss until writes were served, or as far as gong has waited."""
    return [
        Outage(begin_s=each.start_s, end_s=each.start_s + (each.first_write_s or each.seconds))
        for each in failovers
    ]


def period_around(time_s: float, periods: Iterable[Outage]) -> Outage | None:
    """Return the longest of the periods that contain a time."""
    around = (each for each in periods if each.begin_s <= time_s <= each.end_s)
    return max(around, key=lambda each: each.seconds, default=None)
