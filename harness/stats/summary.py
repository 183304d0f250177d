"""The statistics of one history, as `gong stats --json` prints them."""

from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from math import inf
from typing import Any, Final, NamedTuple

from msgspec import Struct

from gong.checker.input.coverage import never_succeeded
from gong.harness.stats.sources import Source, StoredRun, stored_run_of
from gong.harness.timeline.access import Access
from gong.harness.timeline.availability import Availability, Service
from gong.harness.timeline.client_errors import error_groups
from gong.harness.timeline.failovers import Failover
from gong.harness.timeline.figures import Figures, Performance
from gong.harness.timeline.parts import KINDS
from gong.harness.timeline.recoveries import Aftermath
from gong.harness.timeline.results import Miss
from gong.harness.timeline.shards import victims_of
from gong.harness.timeline.successes import column_of
from gong.harness.timeline.suspects import describe
from gong.harness.timeline.units import doubt_about_unit
from gong.harness.timeline.warnings import doubts_about, listed, routine_notes
from gong.history import History, Outcome
from gong.history.analysis import NS_PER_MS, NS_PER_S, nearest_rank
from gong.history.errors import TruncatedFile
lazy from gong.harness.stats.outage_limit import Excess, excesses_of, longest_of
lazy from gong.harness.timeline.load import loop_gaps_of, rounded_s

ANY: Final = "any"
"""Stands beside `KINDS` for the outages in which no operation of any kind succeeded."""
PERCENTILES: Final = (
    1,
    10,
    20,
    30,
    40,
    50,
    60,
    70,
    80,
    85,
    90,
    93,
    95,
    97,
    98,
    99,
    99.5,
    99.8,
    99.9,
)
"""The points of the plot of latencies."""
_INTERVALS_MAX: Final = 200
_OPERATIONS_PER_INTERVAL: Final = 20
"""With fewer, the plot of rates would show only noise."""


class Limits(NamedTuple):
    """The longest outage, and the longest recovery after the end of a fault, in seconds."""

    unavailable_s: float | None = None
    recovery_s: float | None = None


NO_LIMITS: Final = Limits()


class Operations(Struct, kw_only=True):
    """Some operations of the load."""

    ok: int
    fail: int
    info: int
    throughput: float | None
    latency_ms: dict[str, float] | None


class OfName(Operations, kw_only=True):
    """The operations with one name."""

    f: str


class OfNode(Operations, kw_only=True):
    """The operations of one node."""

    node: str | None


class Outages(Struct, kw_only=True):
    """The outages of a history or of a shard."""

    unavailable_s: dict[str, float | None]
    longest_unavailable_s: dict[str, float | None]
    longest_possible_s: dict[str, float | None]
    outages: dict[str, list[tuple[float, float]]]


class AfterEnd(Struct):
    """How long an outage went on after the end of a fault."""

    seconds: float
    has_ended: bool


class Uncertain(NamedTuple):
    """An action that may have had an effect: it threw, did not complete, or has an unknown name."""

    name: str
    start_s: float
    end_s: float
    """When the fault would have ended."""
    is_healing: bool
    is_unknown: bool = False


class FaultSummary(Struct, kw_only=True):
    """One fault."""

    fault: str
    """The kind of fault."""
    nodes: tuple[str, ...]
    """The nodes at which it was aimed, and the replicas that were killed or paused with them."""
    start_s: float
    seconds: float | None
    """Its start, and its length, which is None if nothing ended it."""
    recovery_s: dict[str, float | None]
    """For `reads` and `writes`, the longest outage that overlaps the fault, or the time in its failover.
    It is 0 without an outage, and None without an end or without a request."""
    met_requests: dict[str, bool]
    """Whether any `reads` and `writes` were in flight while the fault lasted."""
    after_end: dict[str, AfterEnd | None]
    """For how many `seconds` the `reads` and the `writes` were unavailable after the fault's end, and
    whether that outage `has_ended` before the next fault. It is None if gong cannot tell."""
    during: Operations
    """The fields of `load` for the operations that were called while the fault lasted."""
    shards: dict[str, dict[str, float | None]]
    shards_met_requests: dict[str, dict[str, bool]]
    """`recovery_s` and `met_requests` for each shard."""


class Error(Struct, kw_only=True):
    """The operations of the load that ended with similar errors."""

    error: str | None
    fail: int
    info: int
    is_answer: bool


class Unpaired(Struct, kw_only=True):
    """The annotations with one name that neither begin nor end a fault."""

    event: str
    count: int
    first_s: float
    is_healing: bool
    miss: str | None = None


class Summary(Struct, kw_only=True):
    """The statistics of one history."""

    name: str
    """The path of the run or the file."""
    outcome: str | None
    """The outcome of the run, if one is stored."""
    has_times: bool
    virtual_time: bool
    """Whether the history has times, and whether they are virtual. Without times, all figures that
    need them are None or empty."""
    operations: int
    ok: int
    fail: int
    info: int
    """The number of operations in the whole history, and how many succeeded, failed, or have an
    unknown outcome."""
    load: Operations
    """`ok`, `fail`, `info`, `throughput` and `latency_ms` for the operations of the load."""
    seconds: float | None
    throughput: float | None
    latency_ms: dict[str, float] | None
    """The length of the load, its successful operations per second, and the `p50`, `p90`, `p99` and
    `max` of their latencies."""
    by_operation: list[OfName]
    by_node: list[OfNode]
    """The fields of `load` for each `f`, and for each `node`."""
    unavailable_s: dict[str, float | None]
    longest_unavailable_s: dict[str, float | None]
    """The total and the longest outage of `reads`, of `writes`, and of `any` operation. A kind that
    the load does not have is None."""
    longest_possible_s: dict[str, float | None]
    """The longest outage including the periods that a dead follower would explain too."""
    outages: dict[str, list[tuple[float, float]]]
    """The start and the end of each of these outages."""
    shards: dict[str, Outages]
    """The last four fields for each shard."""
    faults: list[FaultSummary]
    """The faults, in the order of time."""
    failovers: list[Failover]
    """The `failovers` of a run, as in its result."""
    unpaired: list[Unpaired]
    """Each other `event` with its `count` and the time of the first, `first_s`. `is_healing` says that
    it is meant to end a fault. `miss` says why it did not happen: it "threw", "did not complete",
    "was skipped", "cut no link" or "hit no node". The list is empty for gong's own runs."""
    errors: list[Error]
    """The most frequent kinds of `error`, with their counts `fail` and `info`. `is_answer` says that
    they count as responses of a working system."""
    leader_changes: int | None
    """How often another node became the leader, or None if the history names no leader."""
    warnings: list[str]
    """What to keep in mind when you read the figures."""
    minor_warnings: list[str] = []
    """Those of `warnings` that do not put the figures in doubt, which only `--verbose` prints."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Plots:
    """What only the page shows of a history."""

    rates: Mapping[str, list[float]]
    latencies_ms: list[float]
    """The latency at each of `PERCENTILES`."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Measured:
    """All that is kept of a history, so that only one at a time needs to be in memory."""

    source: Source
    run: StoredRun
    summary: Summary
    settings: Mapping[str, Any]
    is_unit_unknown: bool
    is_truncated: bool
    has_sessions: bool
    most_in_flight: int | None
    plots: Plots | None
    longest_excess: tuple[Excess, str] | None
    """The longest outage that exceeds the limit, and its description."""
    possibly_overlong: str | None
    """A sentence about a period that may have exceeded it."""
    suspects: list[str]
    """A sentence for each set of requests that has stopped working."""
    by_shard: Mapping[str, Mapping[str, Availability]]
    refused_writes: Availability | None
    by_kind: Mapping[str, Availability]
    uncertain: list[Uncertain]
    healed_s: list[float]
    """For each fault, when its healing completed, or infinity."""
    has_confirmed_fault: bool
    loop_gaps_s: list[tuple[float, float]]
    """The periods in which gong itself did not run."""


def measure(
    source: Source,
    history: History,
    *,
    is_compared: bool,
    is_plotted: bool,
    limits: Limits,
) -> Measured:
    """Summarize a history, with any outage above the limits. Raises InputError for a damaged run."""
    run = stored_run_of(history)
    limit_s = min(filter(None, limits), default=None)
    allowed_s = limits.unavailable_s or inf
    figures, settings = run.figures_of(history, limit_s=limit_s), run.settings_with(history)
    is_virtual = settings.get("virtual_time") is True
    service = figures.service
    summary = summarize(figures, name=source.name, outcome=run.outcome, is_virtual=is_virtual)
    suspects = [text for _, text in describe(service.suspects(under_faults_s=allowed_s))]
    summary.warnings += suspects
    if limit_s and history.has_times and (text := service.without_success(limit_s)):
        summary.warnings.append(text)
    gaps = loop_gaps_of(history)
    return Measured(
        source=source,
        run=run,
        summary=summary,
        settings=settings,
        is_unit_unknown=doubt_about_unit(history, figures.timeline.timings) is not None,
        is_truncated=any(isinstance(each, TruncatedFile) for each in history.doubts),
        has_sessions=is_compared
        and any(each is not None for each in column_of(history, "session")),
        most_in_flight=figures.most_in_flight if is_compared else None,
        plots=_plots(figures) if is_plotted and history.has_times else None,
        longest_excess=_longest_excess(service, allowed_s),
        possibly_overlong=service.possibly_overlong(allowed_s),
        suspects=suspects,
        by_shard=service.by_shard,
        refused_writes=service.refused_writes,
        by_kind=figures.by_kind,
        uncertain=[*_uncertain(figures)],
        loop_gaps_s=[(_seconds(figures, a), _seconds(figures, b)) for a, b in gaps],
        healed_s=[_seconds(figures, fault.healed) for fault in figures.timeline.faults],
        has_confirmed_fault=any(not b.is_unconfirmed for b in figures.timeline.annotations.bands),
    )


def _longest_excess(service: Service, limit_s: float) -> tuple[Excess, str] | None:
    found = excesses_of(service, service.failovers, service.overlong(limit_s), limit_s)
    certain = [each for each in found if not each.is_due_to_gaps]
    return longest_of(certain or found, service.timeline, limit_s) if found else None


def _seconds(figures: Figures, time: float) -> float:
    return (time - figures.load.start) / NS_PER_S


def _uncertain(figures: Figures) -> Iterator[Uncertain]:
    for mark in figures.timeline.unpaired:
        start_s = _seconds(figures, mark.time)
        if mark.miss in (Miss.THREW, Miss.UNFINISHED):
            end_s = _seconds(figures, mark.until or mark.time)
            yield Uncertain(mark.f, start_s, end_s, mark.is_healing)
        elif mark.is_unknown:
            # It may be a fault that nothing ends, or the healing of another one.
            yield Uncertain(mark.f, start_s, inf, is_healing=False, is_unknown=True)
            yield Uncertain(mark.f, start_s, start_s, is_healing=True, is_unknown=True)


def summarize(figures: Figures, *, name: str, outcome: str | None, is_virtual: bool) -> Summary:
    """Put the figures of a history into the form in which they are shown."""
    history, tally = figures.timeline.history, figures.counts
    has_times = history.has_times
    load = Operations(**_operations(figures.overall, has_times=has_times))
    outages = _outages(figures.by_kind, overall=figures.service if has_times else None)
    return Summary(
        name=name,
        outcome=outcome,
        has_times=has_times,
        virtual_time=is_virtual,
        operations=tally.total,
        ok=tally.ok,
        fail=tally.fail,
        info=tally.unknown,
        load=load,
        seconds=round(figures.load.seconds, 9) if has_times else None,
        throughput=load.throughput,
        latency_ms=load.latency_ms,
        by_operation=[
            OfName(f=f, **_operations(each, has_times=has_times))
            for f, each in figures.by_operation.items()
        ],
        by_node=[
            OfNode(node=node, **_operations(each, has_times=has_times))
            for node, each in figures.by_node.items()
        ],
        unavailable_s=outages.unavailable_s,
        longest_unavailable_s=outages.longest_unavailable_s,
        longest_possible_s=outages.longest_possible_s,
        outages=outages.outages,
        shards={shard: _outages(kinds) for shard, kinds in figures.by_shard.items()},
        faults=fault_summaries(figures),
        failovers=figures.service.failovers,
        unpaired=_unpaired(figures),
        errors=_errors(figures),
        leader_changes=figures.leader_changes if figures.timeline.leaders else None,
        warnings=[*map(str, history.warnings), *_notes(figures), *_possible_outages(figures)],
        minor_warnings=[*routine_notes(figures.timeline)],
    )


def _after_end(after: Aftermath | None, most_s: float) -> AfterEnd | None:
    if after is None or after.is_overlapped or (after.seconds and most_s < 0):
        return None
    if after.seconds > most_s >= 0:
        return AfterEnd(round(most_s, 3), has_ended=False)
    return AfterEnd(round(after.seconds, 3), after.has_ended)


def fault_summaries(figures: Figures) -> list[FaultSummary]:
    """Return the faults of a history that has times, with the recovery from each."""

    def recovery(kinds: Mapping[str, Availability], number: int) -> dict[str, float | None]:
        found = {kind: each.recoveries[number].seconds for kind, each in kinds.items()}
        return {kind: _rounded(found.get(kind)) for kind in KINDS}

    def met(kinds: Mapping[str, Availability], number: int) -> dict[str, bool]:
        return {kind: kind in kinds and kinds[kind].recoveries[number].has_met for kind in KINDS}

    def after_end(number: int) -> dict[str, AfterEnd | None]:
        found = {kind: each.after_ends[number] for kind, each in figures.by_kind.items()}
        end = timeline.faults[number].healed
        # A fault that threw may have happened, so it limits the figure as any other fault does.
        starts = (m.time for m in timeline.unpaired if m.until is not None and m.until >= end)
        most_s = (min(starts, default=inf) - end) / NS_PER_S
        return {kind: _after_end(found.get(kind), most_s) for kind in KINDS}

    timeline = figures.timeline
    if not (timeline.history.has_times and timeline.faults):
        return []
    return [
        FaultSummary(
            fault=fault.name,
            nodes=victims_of(fault, timeline.history),
            start_s=rounded_s(fault.start - timeline.origin),
            seconds=fault.seconds,
            recovery_s=recovery(figures.by_kind, number),
            met_requests=met(figures.by_kind, number),
            after_end=after_end(number),
            during=Operations(**_operations(figures.during_faults[number], has_times=True)),
            shards={shard: recovery(kinds, number) for shard, kinds in figures.by_shard.items()},
            shards_met_requests={s: met(kinds, number) for s, kinds in figures.by_shard.items()},
        )
        for number, fault in enumerate(timeline.faults)
    ]


def _operations(performance: Performance, *, has_times: bool) -> dict[str, Any]:
    counts, latency = performance.counts, performance.latency
    return {
        "ok": counts.ok,
        "fail": counts.fail,
        "info": counts.unknown,
        "throughput": round(performance.throughput, 3) if has_times else None,
        "latency_ms": latency and {name: round(ms, 6) for name, ms in asdict(latency).items()},
    }


def _outages(kinds: Mapping[str, Availability], overall: Service | None = None) -> Outages:
    sets: dict[str, Availability | Service | None] = {kind: kinds.get(kind) for kind in KINDS}
    if overall is not None:
        sets[ANY] = overall
    found = {kind: each and each.outages for kind, each in sets.items()}
    return Outages(
        unavailable_s={
            kind: round(each.total_s, 3) if each else None for kind, each in found.items()
        },
        longest_unavailable_s={
            kind: round(each.longest_s, 3) if each else None for kind, each in found.items()
        },
        longest_possible_s={
            kind: round(each.longest_possible_s, 3) if each else None for kind, each in sets.items()
        },
        outages={
            kind: [(round(w.begin_s, 3), round(w.end_s, 3)) for w in each.windows] if each else []
            for kind, each in found.items()
        },
    )


def _possible_outages(figures: Figures) -> Iterator[str]:
    """Mention a period that would be the longest outage of its kind if it were one."""
    for kind, each in figures.by_kind.items():
        if each.possible.longest_s > each.outages.longest_s:
            period = max(each.possible.windows, key=lambda window: window.seconds)
            yield (
                f"from {period.begin_s:.1f} s, no {kind} were served for {period.seconds:.2f} s, "
                "but they all went to nodes that had just failed; that is only a possible outage, "
                "because the other nodes may have been available"
            )


def _rounded(seconds: float | None) -> float | None:
    """Round to milliseconds, but keep 0 for a fault without an outage."""
    return seconds and max(round(seconds, 3), 0.001)


def _errors(figures: Figures) -> list[Error]:
    answers, found = {*figures.service.responses.answers}, list[Error]()
    for is_answer in (False, True):
        failures = figures.service.responses.failures.items()
        failed = [each for n, each in failures if (n in answers) is is_answer]
        found += (
            Error(error=group.label, fail=group.fail, info=group.info, is_answer=is_answer)
            for group in error_groups(failed)
        )
        if silent := [each for each in failed if each.error is None or each.is_mismatch]:
            info = sum(each.outcome is Outcome.UNKNOWN for each in silent)
            found.append(Error(error=None, fail=len(silent) - info, info=info, is_answer=is_answer))
    return sorted(found, key=lambda each: -each.fail - each.info)


def _unpaired(figures: Figures) -> list[Unpaired]:
    found: dict[object, Unpaired] = {}
    for mark in figures.timeline.unpaired if figures.timeline.history.has_times else ():
        first_s = round((mark.time - figures.load.start) / NS_PER_S, 3)
        new = Unpaired(
            event=mark.f, count=0, first_s=first_s, is_healing=mark.is_healing, miss=mark.miss
        )
        found.setdefault((mark.f, mark.is_healing, mark.miss), new).count += 1
    return [*found.values()]


def _notes(figures: Figures) -> Iterator[str]:
    timeline = figures.timeline
    if unsuccessful := never_succeeded(timeline.history):
        yield unsuccessful
    yield from doubts_about(timeline)
    if not figures.counts.total:
        yield "the history has no operations"
    elif not timeline.history.has_times:
        yield "the history has no times, so it shows no rates, latencies, outages or recoveries"
    elif unknown := [f for f in timeline.names if timeline.accesses.of(f) is Access.UNKNOWN]:
        yield (
            f"gong cannot tell whether these operations only read, and counts them as writes: "
            f"{listed(unknown)}; list the names of the reads in the "
            "`reads` of the workload or of the history's header"
        )


def _plots(figures: Figures) -> Plots:
    intervals = figures.overall.counts.total // _OPERATIONS_PER_INTERVAL
    latencies = figures.latencies
    return Plots(
        rates=figures.rates(max(1, min(intervals, _INTERVALS_MAX))),
        latencies_ms=[nearest_rank(latencies, p) / NS_PER_MS for p in PERCENTILES if latencies],
    )
