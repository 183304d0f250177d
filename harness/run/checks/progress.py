"""Decide from a history whether a majority of the nodes served writes while the rest were broken.

A period without a successful write proves nothing by itself, because the clients may have been idle
or waiting for a broken node. It is a stall only if a shard had no leader, or if the clients of each node
of the majority sent a write after the bound that went unserved. An operation of unknown kind rules out
a stall, because it may be a write, but it proves no progress either.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.faults.execution.progress import PATIENCE_S
from gong.harness.faults.interface import BOUND_DEFAULT_S
from gong.harness.faults.record import HOLD, HOLD_ENDS
from gong.harness.formatting.plurals import count_of
from gong.harness.run.checks.findings import EndedRun, findings
from gong.harness.run.checks.refusals import predictions_of
from gong.harness.run.rows import Due, Row
from gong.harness.timeline.access import Access
from gong.harness.timeline.availability import Service, Stall
from gong.harness.timeline.bands import node_number
from gong.harness.timeline.failovers import Failover, unconfirmed_delays
from gong.harness.timeline.faults import CLIENTS, Fault
from gong.harness.timeline.successes import operations_at
from gong.history import Event
from gong.history.analysis import NS_PER_MS, NS_PER_S
lazy from gong.harness.stats.outage_limit import too_busy

_KIND: Final = Kind.NO_PROGRESS
PROMISE: Final = "the promise of progress"
"""The subject of the note that a run has tested the promise, and of the finding that it has not."""


@dataclass(frozen=True, slots=True)
class _Period:
    """A period in which the same faults were in place, and left a majority up and connected."""

    start: float
    end: float
    faults: Sequence[Fault]
    majority: frozenset[str]
    held: Sequence[str] = ()
    """The names of the majority's nodes, if a drill has waited for them."""
    grace_s: float = 0.0
    """What the drill has added to the bound, because of its earlier faults."""
    is_cut_short: bool = False

    def describe(self, nodes: int) -> str:
        if not self.held:
            faults = " and ".join(map(str, self.faults))
            return f"{faults} left {len(self.majority)} of {nodes} nodes up and connected"
        if len(self.held) == 1:
            return f"{self.held[0]} was up"
        return f"{', '.join(self.held[:-1])} and {self.held[-1]} were up and connected"


def check_progress(run: EndedRun) -> list[Finding | Row]:
    """Look for a stall. It is a failure if the system promises a bound, and otherwise a doubt."""
    timeline, promised_s = run.timeline, run.options.progress_within_s
    timings, bound_s = timeline.timings, promised_s or BOUND_DEFAULT_S
    failovers = run.figures.service.failovers
    periods = [*_periods(run)] if timings.calls else []
    too_early = [timeline.faults[each.number] for each in failovers if each.absent]
    periods = [period for period in periods if not any(f in too_early for f in period.faults)]
    late_ones = [*_late_failovers(run, periods, promised_s)] if promised_s else []
    if late := next((each for each in late_ones if each.stalled_s - each.gap_s > bound_s), None):
        end = timeline.faults[late.number].start + late.seconds * NS_PER_S
        text = f"no progress: {late}; the promise is {promised_s:g} s"
        return [Finding(Level.FAILURE, text, kind=_KIND, time=int(end - NS_PER_MS))]
    if not promised_s:  # the table and the check of the failovers report these
        slow = [timeline.faults[f.number] for f in failovers if _explains_stall(f, bound_s)]
        periods = [each for each in periods if each.faults[0] not in slow]
    holds = [*_holds(run)] if timings.calls else []
    found = _first_stall(run, [*periods, *holds], bound_s)
    if found and not _is_due_to_gaps(run, *found, bound_s):
        stall, end = _describe(run, *found), found[1].end
        if promised_s is None:
            advice = (
                "Look in their logs for what they waited for. Pass the system's limit as "
                "--progress-within, which allows a shorter stall and fails a longer one"
            )
            text, time = f"{stall}\n    {advice}", int(end) - 1
            return [Finding(Level.SUSPECT, text, UNLESS_FAILED, kind=_KIND, time=time)]
        text = f"{stall}; the promise is {bound_s:g} s"
        return [Finding(Level.FAILURE, text, kind=_KIND, time=int(end) - 1)]
    if late_ones:
        return [_too_busy(f"no progress: {late_ones[0]}", late_ones[0].gap_s)]
    if found:
        return [_too_busy(_describe(run, *found), timeline.gap_s(found[1].start, found[1].end))]
    # The time limit may have ended a hold after the bound, but within its grace.
    unfinished = [replace(each, grace_s=0) for each in holds if each.is_cut_short]
    if found := _first_stall(run, unfinished, bound_s):
        text = (
            f"{_describe(run, *found)}. The run ended before gong could tell whether the system "
            f"was only slow; {run.more_time}"
        )
        return [Finding(Level.INCONCLUSIVE, text, UNLESS_FAILED, kind=_KIND)]
    if promised_s is None:
        return []
    doubts = () if run.options.vary else unconfirmed_delays(failovers, promised_s)
    unconfirmed = findings(Level.INCONCLUSIVE, doubts, UNLESS_FAILED, kind=_KIND)
    return [*_evidence(run, periods, bound_s), *unconfirmed]


def _first_stall(
    run: EndedRun, periods: Sequence[_Period], bound_s: float
) -> tuple[_Period, Stall] | None:
    """A refusal that the model predicts is no sign of a stall, but it is costly to find out."""

    def first(service: Service) -> tuple[_Period, Stall] | None:
        stalls = _stalls(run, service, periods, bound_s)
        return min(stalls, key=lambda it: _is_due_to_gaps(run, it[0], it[1], bound_s), default=None)

    found = first(Service(run.timeline)) if periods else None
    if found and (predictions := predictions_of(run.test.own_workload, run.history, run.verdict)):
        return first(Service(run.timeline, is_predicted=predictions.is_predicted))
    return found


def _is_due_to_gaps(run: EndedRun, period: _Period, stall: Stall, bound_s: float) -> bool:
    """Return whether a stall exceeds the bound only with the time in which gong did not run."""
    gap_s = run.timeline.gap_s(stall.start, stall.end)
    return (stall.end - stall.start) / NS_PER_S - gap_s <= bound_s + period.grace_s


def _too_busy(text: str, gap_s: float) -> Finding:
    text = f"{text}. {too_busy(gap_s)}"
    return Finding(Level.INCONCLUSIVE, text, UNLESS_FAILED, kind=Kind.BUSY_MACHINE)


def _describe(run: EndedRun, period: _Period, stall: Stall) -> str:
    writes = "write" if stall.shard is None else f"write of shard {stall.shard}"
    return (
        f"no progress: no {writes} succeeded for {(stall.end - stall.start) / NS_PER_S:.1f} s, "
        f"starting at {(stall.start - run.timeline.timings.calls[0]) / NS_PER_S:.1f} s, "
        f"although {period.describe(len(run.nodes))}"
    )


def _explains_stall(failover: Failover, bound_s: float) -> bool:
    if failover.outcome == "not measured":  # the time limit may have ended a slow trial
        return failover.is_required and not failover.has_election
    is_timed = not failover.reason and failover.seconds > bound_s
    return is_timed or failover.outcome == "missing"


def _late_failovers(
    run: EndedRun, periods: Sequence[_Period], bound_s: float
) -> Iterator[Failover]:
    """A search seldom asks for the leader, and gong only guesses that of Maelstrom nodes."""
    if run.options.vary or run.options.is_maelstrom_test:
        return
    ends = {period.start: period.end for period in periods}
    for each in run.figures.service.failovers:
        start = run.timeline.faults[each.number].start
        is_undisturbed = ends.get(start, start) + NS_PER_MS >= start + each.seconds * NS_PER_S
        if each.stalled_s > bound_s and is_undisturbed and each.outcome != "not measured":
            yield each


def _evidence(run: EndedRun, periods: Sequence[_Period], bound_s: float) -> list[Finding | Row]:
    """Say how far a run without a stall has tested the promise."""
    timeline = run.timeline
    unknown, writes = timeline.successes({Access.UNKNOWN}), timeline.successes({Access.WRITE})
    served = {f.start for p in periods if writes.between(p.start, p.end) for f in p.faults}
    if any(unknown.between(period.start, period.end) for period in periods):
        names = [f for f in timeline.names if timeline.accesses.of(f) is Access.UNKNOWN]
        why = (
            f"gong cannot tell which of {', '.join(names)} are writes, so a read may have hidden a "
            "stall; pass the names of the reads to the workload as reads=[…]"
        )
    elif served:
        total = count_of(len({f.start for period in periods for f in period.faults}), "fault")
        note = (
            f"Progress: the majority served writes during {len(served)} of the {total} that broke "
            f"a minority. No stall of more than {bound_s:g} s was confirmed."
        )
        return [
            Finding(Level.NOTE, note, ["passed"], subject=PROMISE),
            Row.done(Due.PROGRESS, PROMISE),
        ]
    elif periods:
        why = (
            "no write succeeded while a minority was broken, but too few were sent after the bound "
            f"to confirm a stall; raise --rate or --clients, or {run.more_time}"
        )
    else:
        why = (
            "no kill, pause, partition or other fault with `is_confined` broke only a minority of "
            "the nodes"
        )
    text = f"the promise of progress was not tested: {why}"
    # Without such periods, the user has chosen faults that cannot test it.
    return [Row.missed(Due.PROGRESS, PROMISE, text, is_required=bool(periods))]


def _periods(run: EndedRun) -> Iterator[_Period]:
    faults, last = run.timeline.faults, run.timeline.timings.end
    numbers = {node_number(name): number for number, name in enumerate(run.nodes, start=1)}
    everyone, spare = frozenset(numbers), run.topology.spare_nodes(len(numbers))
    moments = sorted({min(time, last) for fault in faults for time in (fault.start, fault.end)})
    for start, end in pairwise(moments):
        active = [fault for fault in faults if fault.start <= start < fault.end]
        broken = {node for fault in active for node in fault.node_numbers}
        if not (0 < len(broken) <= spare and broken <= everyone and all(map(_is_confined, active))):
            continue
        if run.observed.faults.replica_sets.survives([numbers[node] for node in broken]):
            yield _Period(start, end, active, everyone - broken)


def _ends_of_holds(annotations: Iterable[Event]) -> Iterator[tuple[Event, Event]]:
    """Pair the annotations. Concurrent writers each wait, and count as one until the first of them ends."""
    begin, waiting = None, 0
    for each in annotations:
        if each.f == HOLD:
            if not waiting:
                begin = each
            waiting += 1
        elif each.f == HOLD_ENDS and waiting:
            if begin is not None:
                yield begin, each
            begin, waiting = None, waiting - 1


def _holds(run: EndedRun) -> Iterator[_Period]:
    """Yield the periods in which a drill has waited for a majority, and no other fault was in place."""
    for begin, end in _ends_of_holds(run.history.annotations):
        assert begin.time is not None
        assert end.time is not None
        assert isinstance(begin.value, dict)
        assert isinstance(end.value, dict)
        faults = [f for f in run.timeline.faults if f.start < end.time and begin.time < f.end]
        if len(faults) <= 1:
            nodes, grace_s = begin.value["nodes"], begin.value["grace_s"]
            majority = frozenset(map(node_number, nodes))
            is_cut_short = end.value["is_cut_short"]
            yield _Period(begin.time, end.time, faults, majority, nodes, grace_s, is_cut_short)


def _is_confined(fault: Fault) -> bool:
    """Return whether the fault takes out its nodes, and is known to leave the others alone."""
    if not (fault.declared.is_confined and fault.nodes):
        return False
    broken = fault.node_numbers
    return all(not broken.isdisjoint(link) and CLIENTS not in link for link in fault.cut or ())


def _stalls(
    run: EndedRun, service: Service, periods: Sequence[_Period], bound_s: float
) -> Iterator[tuple[_Period, Stall]]:
    """Yield the stalls in which each node of the majority left a write unserved."""
    declared, nodes = run.observed.faults.replica_sets, [*map(node_number, run.nodes)]
    chooses_node = "served_by" in run.observed.start.client
    for period in periods:
        for stall in service.stalls(
            period.start, period.end, bound_s=bound_s + period.grace_s, patience_s=PATIENCE_S
        ):
            unserved = operations_at(run.history.operations, stall.unserved)
            refusing = {node_number(str(each.node)) for each in unserved}
            if chooses_node:  # such a client may name the broken node, but stands for its own
                clients = run.history.header["concurrency"]
                refusing |= {nodes[int(each.process) % clients % len(nodes)] for each in unserved}
            serving = period.majority
            if replicas := declared.replicas(stall.shard):
                serving &= {nodes[node - 1] for node in (*replicas, *declared.routers)}
            # A client that records no node looks for a working one by itself.
            if serving <= refusing or any(each.node is None for each in unserved):
                yield period, stall
