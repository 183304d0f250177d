"""Check for requests that got no response, although no fault explains that.

The outcome of such a request is unknown, so no model and no invariant objects to it. It fails a
run only if gong has kept its connection open and waited on; see `gong.harness.applications.stack.overdue`.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from math import inf
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.cluster.clients import NO_ANSWER
from gong.harness.formatting.plurals import count_of
from gong.harness.run.checks.findings import EndedRun
from gong.harness.timeline.availability import Service
from gong.harness.timeline.faults import Fault
from gong.harness.timeline.suspects import AFTERMATH_S
from gong.history import Operation, Outcome
from gong.history.analysis import NS_PER_S

_TIMEOUT: Final = re.compile(r"timed? ?out|deadline", re.IGNORECASE)
"""How clients say that they have stopped waiting."""
_WAITED_MIN_S: Final = 0.4
"""A quicker error that mentions a timeout is a response, and not the lack of one."""
_IN_REAL_TIME_MIN: Final = 3
"""A busy machine may cause a few timeouts."""


def check_hangs(run: EndedRun) -> Iterator[Finding]:
    """Each request must get a response while no fault is active."""
    if not run.timeline.timings.has(Outcome.UNKNOWN).count(1):
        return
    faults, is_virtual = run.timeline.faults, run.options.virtual_time
    first_fault = min((fault.start for fault in faults), default=inf)
    # Replicas may hold an election at any time, and a model's operations may wait for a lock.
    workload = run.test.own_workload
    has_model = workload is None or workload.model is not None
    must_respond = not (has_model or run.topology.spare_nodes(len(run.nodes)))
    service, waits_s = Service(run.timeline), run.observed.load.never_answered
    for f, hung in hung_requests(service, faults, run.timeline.repeated_outages_at).items():
        may_wait = has_model and not (workload and workload.accesses.is_read(f))
        if not may_wait and (text := _never_answered(hung, service, waits_s)):
            yield Finding(Level.FAILURE, text, kind=Kind.HUNG, subject=f)
            continue
        is_lasting = not service.serves_after(hung[-1].call_time)
        if len(hung) < _IN_REAL_TIME_MIN and not (is_virtual or is_lasting):
            continue
        first = hung[0]
        waited_s = ((first.return_time or 0) - first.call_time) / NS_PER_S
        ending = "The run ended before the system served another request. " if is_lasting else ""
        text = (
            f"{count_of(len(hung), 'request')} of {f} got no response although no fault was active"
            f"; the first (line {first.line}) ended after {waited_s:.1f} s with {first.error}. "
            f"{ending}If the system is only slow, lower --rate or raise the client's timeout"
        )
        is_proven = is_virtual and must_respond and first.call_time < first_fault
        # Otherwise a busy machine, an election or a lock may explain the timeouts.
        level = Level.SUSPECT if is_proven or (is_lasting and not may_wait) else Level.NOTE
        yield Finding(level, text, UNLESS_FAILED, kind=Kind.HUNG, subject=f)


def _never_answered(
    hung: Sequence[Operation], service: Service, waits_s: Mapping[str, float]
) -> str:
    """Describe a request that the service has kept for minutes, while it served later ones."""
    for error, waited_s in waits_s.items():
        first = next((each for each in hung if error in str(each.error)), None)
        if first and service.serves_after(first.call_time, first.f):
            return (
                f"hung request: {error}, and none came in another {waited_s:.0f} s, "
                f"although no fault was injected and later requests of {first.f} succeeded. In "
                f"all, {count_of(len(hung), 'request')} of {first.f} timed out, the first at line "
                f"{hung[0].line}.\n    If the request is meant to wait for an event, pass "
                "timeout_s= to it."
            )
    return ""


def calm_since(faults: Sequence[Fault], time: float) -> float:
    """Return from when on the faults that began before `time` no longer explain a hang or an exit."""
    ends = (fault.end + AFTERMATH_S * NS_PER_S for fault in faults if fault.start <= time)
    return max(ends, default=-inf)


def hung_requests(
    service: Service, faults: Sequence[Fault], until: float = inf
) -> dict[str, list[Operation]]:
    """Return the timeouts of each operation that no fault, slow start or pause of gong explains."""
    unknown = (
        each for each in service.responses.failures.values() if each.outcome is Outcome.UNKNOWN
    )
    timeouts = (each for each in unknown if each.call_time < until and _has_timed_out(each))
    hung: dict[str, list[Operation]] = {}
    for each in timeouts:
        start, end = each.call_time, each.return_time or each.call_time
        calm_from = calm_since(faults, end)
        was_serving = service.serves_within(calm_from, end)
        waited_s = (end - start) / NS_PER_S
        is_due_to_gaps = 2 * service.timeline.gap_s(start, end) > waited_s
        if start >= calm_from and was_serving and waited_s >= _WAITED_MIN_S and not is_due_to_gaps:
            hung.setdefault(each.f, []).append(each)
    return hung


def _has_timed_out(operation: Operation) -> bool:
    return operation.error == NO_ANSWER or bool(_TIMEOUT.search(str(operation.error)))
