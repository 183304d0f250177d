"""Lay out statistics as tables of text, which the terminal and the page both show."""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import accumulate
from math import inf
from typing import Final

from gong.harness.formatting.plurals import count_of, duration, milliseconds_text, rate_text, times
from gong.harness.formatting.text import log_text, name_text
from gong.harness.stats.comparison import (
    Group,
    Recoveries,
    Spread,
    faults_on_leaders,
    place_of,
    with_single_runs,
)
from gong.harness.stats.failovers import FAILOVERS, failover_table, tally_of
from gong.harness.stats.summary import ANY, FaultSummary, Operations, Outages, Summary
from gong.harness.stats.table import UNKNOWN, Table, seconds_text
from gong.harness.timeline.bands import nodes_text
from gong.harness.timeline.parts import KINDS
from gong.history.analysis import UNAVAILABLE_S

_PERCENTILES: Final = ("p50", "p90", "p99", "max")
_OPERATIONS_COMPARED_MAX: Final = 6
ERRORS: Final = "Errors"
RUNS: Final = "Runs"
_ERRORS_MAX: Final = 12
_NO_END: Final = "no end"


def _percent_text(share: float) -> str:
    return rate_text(100 * share)


HEADINGS: Final[dict[str, tuple[str, Callable[[float], str]]]] = {
    "throughput": ("ok/s", rate_text),
    "p50_ms": ("p50 ms", milliseconds_text),
    "p99_ms": ("p99 ms", milliseconds_text),
    "error_share": ("errors %", _percent_text),
    "longest_read_outage_s": ("reads", seconds_text),
    "longest_write_outage_s": ("writes", seconds_text),
}
"""The heading and the format of each of `MEASURES`."""
_DIFFERENCES: Final = {
    "longest_write_outage_s": ("the longest outage of writes", " s"),
    "longest_read_outage_s": ("the longest outage of reads", " s"),
    "throughput": ("the rate", " ok/s"),
    "p99_ms": ("the p99 latency", " ms"),
    "p50_ms": ("the p50 latency", " ms"),
    "error_share": ("the share of errors", "%"),
}
"""The figures that a comparison mentions first, starting with the most important."""
_DIFFERENCES_MAX: Final = 2
_NOTABLE: Final = 1.2
"""A smaller ratio is common between two runs of one test."""


def headline(summary: Summary) -> str:
    """Say how much a history holds, and how much of that the figures cover."""
    load = summary.load
    counted = load.ok + load.fail + load.info
    words = count_of(counted, "operation")
    if summary.seconds:
        words += f" in {duration(summary.seconds)}"
    elif counted and not summary.has_times:
        words += " without times"
    if later := summary.operations - counted:
        words += f" (not counting {later:,} after the load)"
    if summary.faults:
        words += f", {count_of(len(summary.faults), 'fault')}"
    if summary.leader_changes:
        words += f"; the leader changed {times(summary.leader_changes)}"
    return words


def tables_of_history(summary: Summary) -> list[Table]:
    """Return the tables about one history."""
    names = [(name_text(row.f), row) for row in summary.by_operation]
    nodes = [("(none)" if r.node is None else name_text(r.node), r) for r in summary.by_node]
    total = [("(all)", summary.load)] if len(names) > 1 else []
    tables = [
        _performance("Operations", "operation", [*total, *names], has_times=summary.has_times),
        _performance("Nodes", "node", nodes, has_times=summary.has_times),
        _outages(summary),
        failover_table(summary.failovers),
        *_recoveries(summary),
        _during_faults(summary),
        _unpaired(summary),
        _errors(summary),
    ]
    return [table for table in tables if table.rows]


def _performance(
    title: str, label: str, rows: Iterable[tuple[str, Operations]], *, has_times: bool
) -> Table:
    def cells(row: Operations) -> list[str]:
        counts = [f"{count:,}" for count in (row.ok, row.fail, row.info)]
        if row.throughput is None:
            return counts
        latency = row.latency_ms
        took = (milliseconds_text(latency[p]) if latency else UNKNOWN for p in _PERCENTILES)
        return [*counts, rate_text(row.throughput), *took]

    timed = ("ok/s", *(f"{name} ms" for name in _PERCENTILES)) if has_times else ()
    headings = (label, "ok", "failed", "unknown", *timed)
    return Table(title, headings, [[name, *cells(row)] for name, row in rows])


def _longest(part: Summary | Outages, kind: str) -> str:
    """Return the longest outage, or a range if a possible outage is longer."""
    lengths = (part.longest_unavailable_s, part.longest_possible_s)
    return " to ".join(dict.fromkeys(seconds_text(each[kind] or 0) for each in lengths))


def _outages(summary: Summary) -> Table:
    parts: list[tuple[str, Summary | Outages]] = [("", summary)]
    parts += [(f" of shard {name_text(name)}", each) for name, each in summary.shards.items()]
    rows = [
        [
            ("all operations" if kind == ANY else kind) + suffix,
            f"{len(part.outages[kind]):,}",
            seconds_text(total_s),
            _longest(part, kind),
        ]
        for suffix, part in parts
        for kind, total_s in part.unavailable_s.items()
        if total_s is not None and summary.operations
    ]
    note = ""
    if any(each.outcome == "missing" for each in summary.failovers):
        note = "An outage without a failover is a lower bound, because gong ended its fault."
    return Table("Outages", ("of", "count", "total s", "longest s"), rows, note=note)


def _named(fault: FaultSummary) -> list[str]:
    return [fault.fault, nodes_text(fault.nodes), f"{fault.start_s:.1f}"]


def _recoveries(summary: Summary) -> list[Table]:
    kinds = [kind for kind in KINDS if summary.unavailable_s[kind] is not None]

    def recovery(found: Mapping[str, float | None], met: Mapping[str, bool]) -> list[str]:
        return [
            UNKNOWN if not met[kind] else _NO_END if s is None else seconds_text(s)
            for kind in kinds
            for s in [found[kind]]
        ]

    def after_end(fault: FaultSummary) -> str:
        known = [each for each in fault.after_end.values() if each is not None]
        if (longest := max(known, key=lambda each: each.seconds, default=None)) is None:
            return UNKNOWN
        return ("" if longest.has_ended else "> ") + seconds_text(longest.seconds)

    rows = [
        [
            *_named(fault),
            UNKNOWN if fault.seconds is None else f"{fault.seconds:.1f}",
            *recovery(fault.recovery_s, fault.met_requests),
            after_end(fault),
        ]
        for fault in summary.faults
    ]
    of_shards = [
        [
            *_named(fault),
            *(
                " / ".join(recovery(each, fault.shards_met_requests[shard]))
                for shard, each in fault.shards.items()
            ),
        ]
        for fault in summary.faults
        if summary.shards
    ]
    headings = ("fault", "target", "at")
    note = (
        "A fault shows the longest outage that overlaps it. The last column is how long an outage "
        "went on after the fault's end."
    )
    if _exceeds_outages(summary):
        note += (
            " A recovery counts from the fault's start, and an outage only from a request that "
            "went unserved, so the recovery can be longer."
        )
    if summary.shards or any(each.shard for each in summary.failovers):
        note += " A success in any shard ends these outages."
    elif summary.failovers:
        note += f' A failover takes its place, and a missing one has "{_NO_END}".'
    if any(_NO_END in recovery(each.recovery_s, each.met_requests) for each in summary.faults):
        note += f' A recovery has "{_NO_END}" if the load stopped during the outage.'
    if idle := sum(not any(fault.met_requests.values()) for fault in summary.faults):
        note += f" {count_of(idle, 'fault')} met no request."
    note += "".join(_outages_without_fault(summary, kind) for kind in kinds)
    return [
        Table("Recovery, in seconds", (*headings, "lasted", *kinds, "after end"), rows, 2, note),
        Table(
            f"Recovery of each shard, in seconds ({' / '.join(kinds)})",
            (*headings, *(f"shard {name_text(name)}" for name in summary.shards)),
            of_shards,
            labels=2,
        ),
    ]


def _exceeds_outages(summary: Summary) -> bool:
    """Return whether a recovery is visibly longer than the longest outage of its kind."""
    return any(
        round(seconds or 0, 2) > round(summary.longest_unavailable_s[kind] or 0, 2)
        for fault in summary.faults
        for kind, seconds in fault.recovery_s.items()
    )


def _during_faults(summary: Summary) -> Table:
    rows = [
        (f"{fault.fault} at {fault.start_s:.1f} s", fault.during)
        for fault in summary.faults
        if fault.during.ok or fault.during.fail or fault.during.info
    ]
    return _performance("Operations during each fault", "fault", rows, has_times=True)


def _unpaired(summary: Summary) -> Table:
    rows = [
        [
            name_text(each.event),
            each.miss or ("nothing to heal" if each.is_healing else "unknown"),
            f"{each.count:,}",
            f"{each.first_s:.1f}",
        ]
        for each in summary.unpaired
    ]
    headings = ("event", "meaning", "count", "first at s")
    return Table("Events that are part of no fault", headings, rows, labels=2)


def _errors(summary: Summary) -> Table:
    rows = [
        [
            f"{each.fail:,}",
            f"{each.info:,}",
            "yes" if each.is_answer else "no",
            "(no message)" if each.error is None else log_text(" ".join(each.error.split())),
        ]
        for each in summary.errors[:_ERRORS_MAX]
    ]
    note = ""
    if more := len(summary.errors[_ERRORS_MAX:]):
        note = f"`gong stats --json` has {count_of(more, 'other error')}. "
    if any(each.is_answer for each in summary.errors):
        note += "An answer, such as an absent key, is no sign of an outage."
    headings = ("failed", "unknown", "answer", "error")
    return Table(ERRORS, headings, rows, labels=0, note=note.strip(), ends_with_text=True)


def _outages_without_fault(summary: Summary, kind: str) -> str:
    """Return a sentence about the outages that overlap no fault, if there are some."""
    starts = [fault.start_s for fault in summary.faults]
    ends = (
        inf if fault.seconds is None else fault.start_s + max(fault.seconds, UNAVAILABLE_S)
        for fault in summary.faults
    )
    reached = [-inf, *accumulate(ends, max)]
    others = [
        (end - start, start)
        for start, end in summary.outages[kind]
        if reached[bisect_left(starts, end)] < start
    ]
    if not others:
        return ""
    seconds, start = max(others)
    which = "it" if len(others) == 1 else "the longest"
    return (
        f" gong found no fault for {count_of(len(others), 'outage')} of {kind}; {which} began at "
        f"{start:.1f} s and lasted {seconds_text(seconds)} s."
    )


def difference_of(groups: Sequence[Group]) -> str:
    """Say how many failovers succeeded, and which of the other figures differ between the groups."""
    if len(groups) == 1:
        groups = [each for each in with_single_runs(groups) if not each.is_total]
    if len(groups) == 1:
        return ""
    sentences = _difference_in_failovers(groups)
    if not any(group.lacks_failover() for group in groups):  # else figures show gong's patience
        sentences.append(_difference_in_figures(groups))
    return " ".join(sentences)


def _difference_in_failovers(groups: Sequence[Group]) -> list[str]:
    """Compare the best group with the worst for each kind of fault, starting with missing failovers."""
    tested = {
        fault: sorted((g for g in groups if g.failovers(fault)), key=partial(_rank, fault))
        for fault in faults_on_leaders(groups)
    }
    missing = {fault: _rank(fault, found[-1])[0] for fault, found in tested.items()}
    shared = {fault for fault, found in tested.items() if len(found) > 1}
    named = [fault for fault in tested if missing[fault] or fault in shared or not shared]
    named.sort(key=lambda fault: -missing[fault])
    sentences = []
    for fault in named[:_DIFFERENCES_MAX]:
        ends = [tested[fault][0], *tested[fault][1:][-1:]]
        tallies = "; ".join(f"in {g.name}, {tally_of(g.failovers(fault))}" for g in ends)
        sentences.append(f"After {fault} {tallies}.")
    if not shared and sum(bool(group.failovers()) for group in groups) > 1:
        sentences.append("These failovers are not comparable, because their faults differ.")
    return sentences


def _rank(fault: str, group: Group) -> tuple[float, float]:
    """Return the share of missing failovers from a kind of fault, and the longest time."""
    measured = [each for each in group.failovers(fault) if each.outcome != "not measured"]
    missing = sum(each.outcome == "missing" for each in measured)
    return missing / max(len(measured), 1), max((each.seconds for each in measured), default=inf)


def _difference_in_figures(groups: Sequence[Group]) -> str:
    found = []
    for measure, (what, unit) in _DIFFERENCES.items():
        spreads = [(s, g.name) for g in groups if (s := Spread.of(g.values(measure))) is not None]
        if len(spreads) < 2:
            continue
        (low, lower), (high, higher) = min(spreads), max(spreads)
        if high.min > low.max and high.median > low.median * _NOTABLE:
            texts = [HEADINGS[measure][1](each.median) + unit for each in (low, high)]
            found.append(f"{what} ({texts[0]} in {lower}, {texts[1]} in {higher})")
    if not found:
        seeds = ", and by more than its range" if any(g.members[1:] for g in groups) else ""
        return f"No rate, latency or longest outage differs by more than {_NOTABLE - 1:.0%}{seeds}."
    named = " and in ".join(found[:_DIFFERENCES_MAX])
    return f"The main difference{'s are' if found[1:] else ' is'} in {named}."


def tables_of_groups(groups: Sequence[Group]) -> list[Table]:
    """Return the tables that put groups side by side."""
    groups = with_single_runs(groups)

    def table(title: str, measures: Sequence[str]) -> Table:
        rows = [
            [group.name, *(_spread(group.values(name), HEADINGS[name][1]) for name in measures)]
            for group in groups
        ]
        return Table(title, ("", *(HEADINGS[name][0] for name in measures)), rows)

    overall = table("Rate and latency", ("throughput", "p50_ms", "p99_ms", "error_share"))
    if any(len(group.members) > 1 for group in groups):
        overall = overall._replace(
            headings=("", "seeds", *overall.headings[1:]),
            rows=[
                [name, f"{len(group.members):,}", *cells]
                for group, (name, *cells) in zip(groups, overall.rows, strict=True)
            ],
            note="A row with several seeds has their median, and the range in parentheses.",
        )
    outages = table(
        "Longest outage, in seconds", ("longest_read_outage_s", "longest_write_outage_s")
    )
    if lacking := ", ".join(group.name for group in groups if group.lacks_failover()):
        note = (
            f"For {lacking}, these are lower bounds, because gong gave up waiting for a failover."
        )
        outages = outages._replace(note=note)
    tallies = [
        [fault, group.name, tally_of(failovers)]
        for fault in faults_on_leaders(groups)
        for group in groups
        if (failovers := group.failovers(fault))
    ]
    tables = [
        _runs(groups),
        Table(FAILOVERS, ("fault", "", "result"), tallies, labels=2),
        overall,
        _latencies_by_operation(groups),
        outages,
        _recoveries_of_groups(groups),
    ]
    return [each for each in tables if each.rows]


def _runs(groups: Sequence[Group]) -> Table:
    """Say which runs the names of the groups stand for. Other histories are named by their paths."""

    def outcomes(group: Group) -> str:
        counts = Counter(each.summary.outcome or UNKNOWN for each in group.members)
        return ", ".join(
            f"{n:,} {word}" if counts.total() > 1 else word for word, n in counts.items()
        )

    rows = [
        [group.name, ", ".join(group.systems()) or UNKNOWN, outcomes(group), place_of(group)]
        for group in groups
        if not group.is_total
    ]
    has_runs = any(each.run.directory for group in groups for each in group.members)
    headings = ("", "system", "outcome", "directory")
    return Table(RUNS, headings, rows if has_runs else [], labels=2, ends_with_text=True)


def _latencies_by_operation(groups: Sequence[Group]) -> Table:
    def summaries(group: Group) -> list[Summary]:
        return [member.summary for member in group.members]

    def cell(group: Group, f: str) -> str:
        rows = (row for each in summaries(group) for row in each.by_operation if row.f == f)
        return _spread([r.latency_ms["p50"] for r in rows if r.latency_ms], milliseconds_text)

    successes = Counter[str]()
    for summary in (each for group in groups for each in summaries(group)):
        successes.update({row.f: row.ok for row in summary.by_operation if row.latency_ms})
    names = [f for f, _ in successes.most_common(_OPERATIONS_COMPARED_MAX)]
    rows = [[group.name, *(cell(group, f) for f in names)] for group in groups if len(names) > 1]
    return Table("p50 latency by operation, in ms", ("", *map(name_text, names)), rows)


def _recoveries_of_groups(groups: Sequence[Group]) -> Table:
    def cell(found: Recoveries) -> str:
        if not (count := found.measured):
            return "no requests"
        if not (found.seconds or found.without_end):
            return "no outage"
        parts = [f"{len(found.seconds)} of {count}: {_spread(found.seconds, seconds_text)}"]
        unended = [f"{found.without_end} of {count}: no end"] if found.without_end else []
        return ", ".join([*parts, *unended] if found.seconds else unended)

    rows = [
        [group.name, fault, *(cell(group.recoveries(kind, {fault})) for kind in KINDS)]
        for group in groups
        for fault in group.faults()
    ]
    note = (
        "Of the faults that met requests, a cell counts those with an outage, and gives their "
        "median and range."
    )
    return Table("Recovery, in seconds", ("", "fault", *KINDS), rows, labels=2, note=note)


def _spread(values: Sequence[float], text: Callable[[float], str]) -> str:
    if (spread := Spread.of(values)) is None:
        return UNKNOWN
    middle, least, most = map(text, spread)
    return middle if least == most else f"{middle} ({least}-{most})"
