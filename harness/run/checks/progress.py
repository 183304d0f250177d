"""Decide from a history whether a majority of the nodes served writes while the rest were broken.

A period without a successful write proves nothing by itself, because the clients may have been idle
or waiting for a broken node. It is a stall only if every node of the majority left a write unserved
that was sent after the bound had passed.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from math import inf
from typing import Final

from gong.harness.faults.execution.progress import BOUND_DEFAULT_S, PATIENCE_S
from gong.harness.plurals import count_of
from gong.harness.report.coverage import (
    Fault,
    faults_of,
    is_read,
    node_number,
    reads_among,
    successes,
)
from gong.harness.run.checks.findings import UNLESS_FAILED, EndedRun, Finding, Level
from gong.harness.run.result import FindingKind
from gong.history import History, Outcome
from gong.history.analysis import NS_PER_S, Timings

_KIND: Final = FindingKind.NO_PROGRESS


@dataclass(frozen=True, slots=True)
class _Period:
    """A period in which the same faults were in place, and left a majority up and connected."""

    start: float
    end: float
    faults: Sequence[Fault]
    majority: frozenset[str]

    def __str__(self) -> str:
        return " and ".join(map(str, self.faults))


def check_progress(run: EndedRun) -> list[Finding]:
    """Look for a stall. It is a failure if the system promises a bound, and otherwise a warning."""
    history, timings, promised_s = run.history, run.timings, run.options.progress_within_s
    bound_s = promised_s or BOUND_DEFAULT_S
    everyone = frozenset(map(node_number, run.nodes))
    spare = run.topology.spare_nodes(len(everyone))
    periods = (
        list(_periods(faults_of(history), everyone, spare, timings.end)) if timings.calls else []
    )
    writes = successes(history, timings)[1] if periods else None
    returns = sorted(writes.returns) if writes else []
    served: set[float] = set()
    for period in periods:
        times = returns[bisect_left(returns, period.start) : bisect_left(returns, period.end)]
        for start, end in pairwise([period.start, *times, period.end]):
            late = start + bound_s * NS_PER_S
            if late < end and _all_refused(history, timings, period.majority, late, end):
                stall = (
                    f"no progress: no write succeeded for {(end - start) / NS_PER_S:.1f} s, "
                    f"starting at {(start - timings.calls[0]) / NS_PER_S:.1f} s, although {period} "
                    f"left {len(period.majority)} of {len(everyone)} nodes up and connected"
                )
                if promised_s is None:
                    advice = "if the system promises to serve then, declare progress_within_s"
                    return [Finding(Level.WARNING, f"{stall}; {advice}", UNLESS_FAILED, kind=_KIND)]
                return [
                    Finding(Level.FAILURE, f"{stall}; the promise is {bound_s:g} s", kind=_KIND)
                ]
        if writes and writes.between(period.start, period.end):
            served.update(fault.start for fault in period.faults)
    if promised_s is None:
        return []
    if served:
        total = count_of(len({f.start for period in periods for f in period.faults}), "fault")
        note = (
            f"Progress: the majority served writes during {len(served)} of the {total} that broke "
            f"a minority. No stall of more than {bound_s:g} s was confirmed."
        )
        return [Finding(Level.NOTE, note)]
    why = (
        "no write succeeded while a minority was broken, but too few were sent after the bound to "
        "confirm a stall; raise --time-limit, --rate or --clients"
        if periods
        else "no kill, pause, partition or other fault with `is_confined` broke only a minority of "
        "the nodes"
    )
    return [Finding(Level.WARNING, f"the promise of progress was not tested: {why}", UNLESS_FAILED)]


def _periods(
    faults: Sequence[Fault], everyone: frozenset[str], spare: int, last: float
) -> Iterator[_Period]:
    moments = sorted({min(time, last) for fault in faults for time in (fault.start, fault.end)})
    for start, end in pairwise(moments):
        active = [fault for fault in faults if fault.start <= start < fault.end]
        broken = {node_number(node) for fault in active for node in fault.nodes}
        if 0 < len(broken) <= spare and broken <= everyone and all(map(_is_confined, active)):
            yield _Period(start, end, active, everyone - broken)


def _is_confined(fault: Fault) -> bool:
    """Return whether the fault takes out its nodes, and is known to leave the others alone."""
    if not (fault.declared.is_confined and fault.nodes):
        return False
    if not isinstance(cuts := fault.value.get("cut"), list):
        return True
    broken = set(map(node_number, fault.nodes))
    links = [{*map(node_number, str(cut).split("→"))} for cut in cuts]
    return all(ends & broken and "clients" not in ends for ends in links)


def _all_refused(
    history: History, timings: Timings, majority: frozenset[str], start: float, end: float
) -> bool:
    """Return whether each of the nodes left a write unserved that was sent between these times."""
    first, last = bisect_left(timings.calls, start), bisect_left(timings.calls, end)
    sent = [history.operations[position] for position in timings.positions[first:last]]
    reads = reads_among({operation.f.lower() for operation in sent})
    refusing: set[str] = set()
    for operation in sent:
        if (operation.return_time or inf) < end:
            is_unserved = operation.outcome is not Outcome.OK
        else:
            is_unserved = operation.call_time + PATIENCE_S * NS_PER_S < end
        if is_unserved and not is_read(operation, reads):
            # A client that records no node looks for a working one by itself.
            refusing |= majority if operation.node is None else {node_number(str(operation.node))}
    return majority <= refusing
