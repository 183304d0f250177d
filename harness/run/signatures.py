"""Tell apart the causes of failures with the same anomaly, so that a search keeps a run of each.

Many faults expose the same bug: a kill of a worker, of all nodes, or at a call. A signature therefore
names no kind of fault, but only the role whose work on the request was disturbed, and how. If several
faults have hit the request, any of them may be to blame, and one match suffices.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from gong.harness.cluster.calls.journal import CLIENT
from gong.harness.diagnosis.fingerprint import Signature
from gong.harness.diagnosis.sequence import RequestStory, Row
from gong.harness.faults.plan import LOSING
from gong.harness.timeline.faults import Fault
from gong.harness.workloads.effects import DUPLICATE, LOST, OF_REFUSED, SURPLUS, Effects
from gong.harness.workloads.workload import Invariant
from gong.history import History

_OF_EFFECTS: Final = (DUPLICATE, LOST, OF_REFUSED, SURPLUS)
_STOPPED: Final = "the work has stopped"


def signature_of(
    anomaly: str | None,
    history: History,
    invariants: Sequence[Invariant],
    story: RequestStory | None,
    roles: Mapping[str, str],
) -> Signature:
    """Return what is known about the cause of a violation. `roles` has that of each node's name."""
    counting = [each for each in invariants if isinstance(each, Effects)]
    if anomaly == LOST and any(each.has_stopped(history) for each in counting):
        # The first request that was lost need not be the one at which the worker stopped.
        return Signature(shape=_STOPPED)
    # The operations that a user's invariant cites may be far from the damage.
    if story is None or not counting or anomaly not in _OF_EFFECTS:
        return Signature()
    calls = [row for row in story.rows if row.style == "call"]
    # A fault that has held one of the request's own calls outweighs those that came near it.
    faults = [each for each in story.blamed if each.action] or story.blamed
    suspects = (
        suspect
        for fault in faults
        for suspect in _suspects(fault, calls, roles, is_lost=anomaly == LOST)
    )
    return Signature(suspects=tuple(dict.fromkeys(suspects)))


def _suspects(
    fault: Fault, calls: Sequence[Row], roles: Mapping[str, str], *, is_lost: bool
) -> Iterator[str]:
    """Describe what a fault has done to the request. Any disturbance may cause a repetition."""
    stops = fault.kills
    for call in calls:
        caller, callee = (roles.get(node, node) for node in (call.source, call.target))
        hits_caller, hits_callee = (
            node != CLIENT and (node in fault.nodes or not fault.nodes)
            for node in (call.source, call.target)
        )
        if not is_lost:
            if hits_caller or hits_callee:
                yield f"a fault of {callee if caller == CLIENT else caller}"
            continue
        if stops and hits_caller:
            yield f"a crash or shutdown of {caller}"
        if stops and hits_callee:
            yield f"a crash or shutdown of {callee}"
        if caller != CLIENT and (hits_callee or (hits_caller and not stops)):
            yield f"a failed or slow call of {caller}"
        # It makes no difference whether the caller or the network has dropped a job in a response.
        if fault.action in LOSING and hits_caller and call.reply and call.reply.style == "lost":
            yield f"a lost response from {callee} to {caller}"
