"""Lay out failovers for the summary of a run, `gong stats` and the report."""

from collections import Counter
from collections.abc import Iterator, Sequence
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
    (
        "service",
        (
            "The time from the fault's start until writes were served again. The outage of writes "
            "can be shorter, because it begins only with a write that waits or fails."
        ),
    ),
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
    others = Counter(_status(each) for each in failovers if each.outcome == "not measured")
    parts += (f"{count:,} {status}" for status, count in sorted(others.items()))
    return ", ".join(parts) or "no fault hit a leader"


def failover_table(failovers: Sequence[Failover], rows_max: int | None = None) -> Table:
    """Return a row for each failover, or only for the worst, in the order of time."""
    worst = sorted(failovers, key=lambda each: (_RANKS[each.outcome], -each.seconds))[:rows_max]
    shown = sorted(worst, key=lambda each: (each.number, each.shard or ""))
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
    notes = [*_reasons(shown)]
    if len(shown) < len(failovers):
        notes.insert(0, f"These are the worst {len(shown)} of {len(failovers):,}.")
    shard = ["shard"] if has_shards else []
    headings = ("fault", "target", *shard, "at", "successor", "election", "service", "rejoin")
    return Table(FAILOVERS, headings, rows, labels=2, note=" ".join(notes), meanings=_MEANINGS)


def _status(failover: Failover) -> str:
    """The clients may have been served again, although that shows nothing about the failover."""
    if failover.outcome == "not measured":
        return "not measured" if failover.first_write_s is None else "not counted"
    return "missing" if failover.outcome == "missing" else "only an election"


def _reasons(failovers: Sequence[Failover]) -> Iterator[str]:
    """Yield a sentence for each reason, which names the rows that have it."""
    rows: dict[tuple[str, str], list[str]] = {}
    for each in failovers:
        if each.reason:
            shard = f" (shard {each.shard_name})" if each.shard_name else ""
            rows.setdefault((_status(each), each.reason), []).append(f"{each.start_s:.1f} s{shard}")
    for (status, reason), times in rows.items():
        yield f"At {', '.join(times)}: {status}, because {reason}."
    gaps_s = {each.start_s: each.gap_s for each in failovers if round(each.gap_s, 2)}
    for start_s, gap_s in gaps_s.items():
        gap = seconds_text(gap_s)
        yield f"At {start_s:.1f} s: gong itself did not run for {gap} s of that time."


def _results(failover: Failover) -> list[str]:
    successor = name_text(failover.successor) if failover.successor else UNKNOWN
    service, none = _time(failover.first_write_s), f"none within {failover.seconds:.0f} s"
    if failover.outcome == "missing" and failover.successor is None:
        successor = none
    elif failover.first_write_s is None and failover.outcome != "served":
        service = none if failover.outcome == "missing" else failover.outcome
    return [successor, _time(failover.election_s), service, _time(failover.rejoin_s)]


def _time(seconds: float | None) -> str:
    return UNKNOWN if seconds is None else f"{seconds_text(seconds)} s"
