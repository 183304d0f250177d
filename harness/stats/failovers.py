"""Lay out failovers for the summary of a run, `gong stats` and the report."""

from collections.abc import Sequence
from typing import Final

from gong.harness.formatting.text import name_text
from gong.harness.stats.table import UNKNOWN, Table, seconds_text
from gong.harness.timeline.bands import nodes_text
from gong.harness.timeline.failovers import Failover

FAILOVERS: Final = "Failovers"
BRIEF_ROWS: Final = 6
"""The number of failovers for which a summary or the top of a page has room."""
_RANKS: Final = {"missing": 0, "not measured": 1, "served": 2}
_MEANINGS: Final = (
    ("at", "When the fault began, counted from the first request."),
    ("successor", "The node that took the lead."),
    (
        "election",
        "The time from the fault's start until gong saw the new leader, or that node served.",
    ),
    ("service", "The time from the fault's start until another node served a write."),
    ("rejoin", "The time from the healing until the old leader was a working follower."),
    (UNKNOWN, "The history does not show this."),
)


def tally_of(failovers: Sequence[Failover]) -> str:
    """Say how many of the measured failovers succeeded, and how long those took."""
    served = sorted(each.seconds for each in failovers if each.outcome == "served")
    measured = sum(each.outcome != "not measured" for each in failovers)
    parts = [f"{len(served):,} of {measured:,} failed over"] if measured else []
    if served:
        ends = dict.fromkeys(map(seconds_text, (served[0], served[-1])))
        parts.append(f"in {' to '.join(ends)} s")
    if others := len(failovers) - measured:
        parts.append(f"{others:,} not measured")
    return ", ".join(parts) or "no fault hit a leader"


def failover_table(failovers: Sequence[Failover], rows_max: int | None = None) -> Table:
    """Return a row for each failover, or only for the worst. Those that did not serve come first."""
    worst = sorted(failovers, key=lambda each: (_RANKS[each.outcome], -each.seconds))[:rows_max]
    shown = sorted(worst, key=lambda each: (_RANKS[each.outcome], each.number, each.shard or ""))
    has_shards = any(each.shard_name for each in shown)
    rows = [
        [
            each.fault,
            nodes_text(each.nodes),
            *([each.shard_name] if has_shards else []),
            f"{each.start_s:.1f} s",
            *_results(each),
        ]
        for each in shown
    ]
    notes = []
    if len(shown) < len(failovers):
        notes.append(f"These are the worst {len(shown)} of {len(failovers):,}.")
    for each in shown:
        if each.outcome == "not measured":
            notes.append(f"A failover was not measured because {each.reason}.")
        elif each.outcome == "served" and each.reason:
            notes.append(f"A shard has only the time of its election, because {each.reason}.")
    shard = ["shard"] if has_shards else []
    headings = ("fault", "target", *shard, "at", "successor", "election", "service", "rejoin")
    note = " ".join(dict.fromkeys(notes))
    return Table(FAILOVERS, headings, rows, labels=2, note=note, meanings=_MEANINGS)


def _results(failover: Failover) -> list[str]:
    successor = name_text(failover.successor) if failover.successor else UNKNOWN
    election_s, service = failover.election_s, UNKNOWN
    if failover.outcome == "not measured":
        service = failover.outcome
    elif failover.outcome == "missing":
        none = f"none within {failover.seconds:.0f} s"
        served = _time(failover.first_write_s)
        successor, service = (none, served) if election_s is None else (successor, none)
    elif not failover.reason:
        service = _time(failover.seconds)
        # gong may see an election only after the new leader has served.
        election_s = election_s and min(election_s, failover.seconds)
    return [successor, _time(election_s), service, _time(failover.rejoin_s)]


def _time(seconds: float | None) -> str:
    return UNKNOWN if seconds is None else f"{seconds_text(seconds)} s"
