"""Turn what the built-in faults stored up to version 0.3 into steps."""

from collections.abc import Iterator, Mapping
from random import Random
from typing import get_args

from msgspec import UNSET
from msgspec.structs import replace

from gong.harness.faults.fault import Kind, instance_of
from gong.harness.faults.plan import (
    REPLAY_WAIT_S,
    CallFault,
    Crash,
    Moment,
    Plan,
    PlannedFault,
    Source,
    Step,
)
from gong.harness.faults.strategies.at_call import LAST_PAUSE, AtCall
from gong.harness.faults.strategies.at_event import (
    ELECTIONS_MAX,
    PROVOKING_S,
    SUCCESSOR,
    AtEvent,
    Hold,
)
from gong.harness.faults.strategies.crash_points import CrashPoints


def upgraded(plan: Plan, kinds: Mapping[str, Kind]) -> Plan:
    """Return the plan with `steps` in place of the `crashes`, `call` and `event` of strategies."""
    return tuple(_upgraded(each, kinds[each.kind]) if each.kind in kinds else each for each in plan)


def _upgraded(old: PlannedFault, kind: Kind) -> PlannedFault:
    if not (old.crashes or old.call) and old.event is UNSET:
        return old
    match instance_of(getattr(kind, "fault", kind)):  # a `When` has a fault
        case CrashPoints() if old.crashes:
            steps = [_crash(each, is_first=not number) for number, each in enumerate(old.crashes)]
        case AtCall() if old.call:
            steps = [_call(old.call)]
        case AtEvent() as fault:
            steps = [*_at_event(fault, old.event or "")]
        case Hold() if old.event:
            steps = [*_hold(old.event, spans_elections=Random(old.seed).random() < 0.5)]
        case _:
            return old
    seeded = tuple(replace(step, seed=old.seed + number) for number, step in enumerate(steps))
    return replace(old, steps=seeded, crashes=UNSET, call=UNSET, event=UNSET)


def _crash(crash: Crash, *, is_first: bool) -> Step:
    at = Moment("file", crash.point, nodes="same", within_s=REPLAY_WAIT_S)
    options = {"how": crash.how, "together": crash.together, "survivors": crash.seed}
    if changes := crash.changes_since_recovery:
        at, options["is_relapse"] = replace(at, recovery="after", skip=changes), True
    elif not is_first:
        at = replace(at, recovery="during", within_s=None)
    return Step(kind="crash", at=at, options=options)


def _call(call: CallFault) -> Step:
    at = LAST_PAUSE if call.action == "pause-caller" else Moment(call.at, within_s=REPLAY_WAIT_S)
    return Step(
        kind=call.action, at=replace(at, source=call.at, point=call.call), length_s=call.seconds
    )


def _at_event(fault: AtEvent, signature: str) -> Iterator[Step]:
    yield Step(kind=fault.action, target="leader-or-any", length_s=PROVOKING_S)
    name, _, point = signature.partition(":")
    for source in get_args(Source):
        if source == name:
            yield Step(
                kind=fault.action,
                at=Moment(source, point, within_s=REPLAY_WAIT_S),
                length_s=fault.out_s,
            )


def _hold(signature: str, *, spans_elections: bool) -> Iterator[Step]:
    options = {"message": signature.partition(":")[2]}
    yield Step(kind="hold", target="leader-or-any", options=options, stays=True)
    for _ in range(ELECTIONS_MAX if spans_elections else 0):
        yield Step(kind="depose", at=SUCCESSOR, stays=True)
    yield Step(kind="deliver")
