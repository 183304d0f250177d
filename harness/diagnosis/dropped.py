"""Find the faults that came only after the application had dropped a request.

The calls of a lost request simply end. A later crash explains that only if the request was still on
its way, and the neighbouring requests of the same kind show whether it was.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from gong.harness.cluster.calls.journal import Exchange
from gong.harness.diagnosis import attribution
from gong.harness.timeline.faults import Fault
from gong.harness.workloads.effect_counts import id_text
from gong.history import Operation, Outcome
from gong.history.analysis import NS_PER_S

_EARLIER, _LATER = 4, 8
"""So many requests before and after the lost one are compared with it. Workers share the later ones."""
_CALLS_MAX: Final = 2000
"""The comparison reads so many calls on each side of the request's last one."""
_SLACK, _SLACK_NS = 2, NS_PER_S // 10
"""A next call is overdue after this multiple of the longest time that another request took, plus this."""


class Traffic(NamedTuple):
    """What all requests of a run have done."""

    calls: Sequence[Exchange]
    causes: dict[Exchange, list[Operation]]
    load: Sequence[Operation]
    effects: Collection[str]
    """The IDs that the final read has listed, if the failure is a lost effect."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Passage:
    """Another request at the point where the calls of the lost one end."""

    call: Exchange
    next_at: int | None
    """When its next call began, if it had one."""
    has_effect: bool


def faults_after_drop(
    subject: Operation, trail: Sequence[Exchange], faults: Sequence[Fault], traffic: Traffic
) -> list[Fault]:
    """Return the faults that began when a request with these calls had evidently been dropped."""
    calls, causes, load, effects = traffic
    last = trail[-1]
    if any(each.is_lost or (each.end is None and not each.is_one_way) for each in trail):
        return []  # the caller may still be waiting, or may be about to try again
    ended = max(each.end or each.start for each in trail)
    if not (late := [fault for fault in faults if fault.start > ended]):
        return []
    place = calls.index(last)
    near = calls[max(place - _CALLS_MAX, 0) : place + _CALLS_MAX]
    near_causes = {each: causes[each] for each in near if each in causes}
    passages: list[_Passage] = []
    for other in _neighbours(subject, load):
        ids = attribution.ids_of([other], load)
        own = attribution.concerning(near, near_causes, [other], ids)
        passages += _passage(own, trail, has_effect=any(each in effects for each in ids))
    return [
        fault
        for fault in late
        if _is_overtaken(last, passages, fault) or _is_overdue(last, passages, fault, faults)
    ]


def effects_in(cited: Sequence[Operation]) -> set[str]:
    """Return the IDs in the lists that these operations have read."""
    rows = (row for each in cited if isinstance(each.output, list | tuple) for row in each.output)
    return {id_text(r[0] if isinstance(r, list | tuple) and len(r) == 1 else r) for r in rows}


def _neighbours(subject: Operation, load: Sequence[Operation]) -> list[Operation]:
    alike = [each for each in load if each.f == subject.f and each.outcome is Outcome.OK]
    earlier = [each for each in alike if each.index < subject.index]
    return [*earlier[-_EARLIER:], *[each for each in alike if each.index > subject.index][:_LATER]]


def _passage(
    own: Sequence[Exchange], trail: Sequence[Exchange], *, has_effect: bool
) -> Iterator[_Passage]:
    """A kind of call, such as `COMMIT`, may occur several times for each request."""
    kind = trail[-1].kind
    earlier = sum(each.kind == kind for each in trail[:-1])
    for place in [n for n, each in enumerate(own) if each.kind == kind][earlier : earlier + 1]:
        following = next((each.start for each in own[place + 1 :]), None)
        yield _Passage(call=own[place], next_at=following, has_effect=has_effect)


def _is_overtaken(last: Exchange, passages: Sequence[_Passage], fault: Fault) -> bool:
    """Return whether a later request has passed the same nodes before the fault, and got further."""
    return any(
        each.has_effect or (each.next_at is not None and each.next_at < fault.start)
        for each in passages
        if (each.call.caller, each.call.callee) == (last.caller, last.callee)
        and last.start < each.call.start < fault.start
    )


def _is_overdue(
    last: Exchange, passages: Sequence[_Passage], fault: Fault, faults: Sequence[Fault]
) -> bool:
    """Return whether the next call would have come well before the fault, if nothing held it up."""
    waits = [
        each.next_at - each.call.start
        for each in passages
        if each.next_at is not None and each.next_at < fault.start
    ]
    if not waits[1:]:
        return False
    due = last.start + _SLACK * max(waits) + _SLACK_NS
    return due < fault.start and not any(f.start <= due and last.start <= f.end for f in faults)
