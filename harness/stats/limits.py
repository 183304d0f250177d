"""Judge the availability of histories by the limits that the user has set."""

from collections.abc import Iterator, Sequence
from math import inf
from typing import Final, Literal, NamedTuple

from gong.harness.formatting.text import visible
from gong.harness.stats.sources import Skipped
from gong.harness.stats.summary import FaultSummary, Limits, Measured, Uncertain
from gong.harness.stats.table import seconds_text
from gong.harness.timeline.availability import Availability
from gong.harness.timeline.failovers import never_failed_over, unconfirmed_delays
from gong.harness.timeline.parts import KINDS
from gong.harness.timeline.recoveries import Aftermath
lazy from gong.harness.stats.outage_limit import too_busy
lazy from gong.harness.timeline.load import overlap

_Outcome = Literal["passed", "failed", "undecided"]
_IF_REFUSED: Final = (
    "some were refused with an error such as a conflict. If a working system may do that for so "
    "long, pass the error to --answer"
)


class Judgement(NamedTuple):
    """Whether the histories have kept the limits, and a sentence for each reason if not."""

    outcome: _Outcome
    reasons: list[str]

    def lines(self) -> list[str]:
        """Return the text for the terminal."""
        if self.outcome == "passed":
            return ["PASSED: no outage or recovery exceeds its limit"]
        return [f"{self.outcome.upper()}: {reason}" for reason in self.reasons]


def judge(histories: Sequence[Measured], skipped: Sequence[Skipped], limits: Limits) -> Judgement:
    """Compare the histories with the limits. A failure outranks what could not be measured."""
    found = [
        (outcome, visible(f"{each.summary.name}: {text}"))
        for each in histories
        for outcome, text in _findings(each, limits)
    ]
    found += (
        ("undecided", visible(f"{each.name}: its history cannot be read"))
        for each in skipped
        if each.has_history
    )
    for outcome in ("failed", "undecided"):
        if reasons := [text for kind, text in found if kind == outcome]:
            return Judgement(outcome, reasons)
    return Judgement("passed", [])


def _findings(history: Measured, limits: Limits) -> Iterator[tuple[_Outcome, str]]:
    summary = history.summary
    if not (summary.has_times and summary.operations):
        yield "undecided", "the history has no operations with times"
        return
    if history.is_unit_unknown:
        yield "undecided", "the unit of its times is unknown; pass --time-unit"
        return
    if history.is_truncated:
        yield "undecided", "its file is truncated, so the end of the history is missing"
    if not summary.faults and any(each.miss and not each.is_healing for each in summary.unpaired):
        yield "undecided", "none of its faults happened"
    if summary.faults and not history.has_confirmed_fault:
        yield "undecided", "it does not show that any of its faults happened"
    if limits.unavailable_s is not None:
        yield from _outages(history, limits.unavailable_s)
    if limits.recovery_s is not None:
        yield from _recoveries(history, limits.recovery_s)
    yield from (("undecided", str(each)) for each in never_failed_over(summary.failovers))
    # A stored history cannot be probed, so it cannot show that a suspect would have recovered.
    yield from (("undecided", text) for text in history.suspects)


def _outages(history: Measured, limit_s: float) -> Iterator[tuple[_Outcome, str]]:
    if history.longest_excess:
        longest, text = history.longest_excess
        yield "undecided" if longest.is_due_to_gaps else "failed", text
    for text in unconfirmed_delays(history.summary.failovers, limit_s):
        yield "undecided", text
    if history.possibly_overlong:
        yield "undecided", history.possibly_overlong
    if not history.summary.load.ok:
        yield "undecided", "no operation succeeded"
    if (refused := history.refused_writes) and refused.confirmed.longest_s > limit_s:
        seconds = seconds_text(refused.confirmed.longest_s)
        yield "undecided", f"no write succeeded for {seconds} s, and {_IF_REFUSED}"


def _recoveries(history: Measured, limit_s: float) -> Iterator[tuple[_Outcome, str]]:
    is_measured = False
    for number, fault in enumerate(history.summary.faults):
        since = f"after the end of the {fault.fault} that began at {fault.start_s:.1f} s"
        other = _possible_fault(history, history.healed_s[number], limit_s)
        if healing := _possible_healing(history, fault, limit_s):
            text = f"{healing} may have ended the {fault.fault}, and the outage went on"
            yield "undecided", f"{text} for longer than --max-recovery allows"
        for requests, after in _aftermaths(history, number, limit_s):
            is_measured |= not after.is_overlapped
            text = (
                f"{requests} were unavailable for {'' if after.has_ended else 'at least '}"
                f"{seconds_text(after.seconds)} s {since}"
            )
            if after.seconds <= limit_s < after.most_s:
                text = f"{requests} were unavailable for {seconds_text(after.most_s)} s {since}"
                yield "undecided", f"{text}, but that includes the time that the healing took"
            elif after.is_overlapped:
                if after.seconds > limit_s:
                    yield "undecided", f"{text}, but another fault was still in place"
            elif after.seconds > limit_s and other:
                yield "undecided", f"{text}, but {other} may have been another fault"
            elif after.seconds > limit_s:
                yield _late(history, history.healed_s[number], after, limit_s, text)
            elif not after.has_ended:
                yield "undecided", f"{text}, and then the history ended or another fault began"
        for text in _possibly_late(history, number, limit_s):
            yield "undecided", f"{text} {since}, but too few went to nodes that were up"
        if late := _late_recovery(history.refused_writes, number, limit_s):
            seconds = seconds_text(late.most_s)
            yield "undecided", f"no write succeeded for {seconds} s {since}, and {_IF_REFUSED}"
    if not is_measured:
        yield "undecided", "no request followed the end of a fault, so it shows no recovery"


def _late(
    history: Measured, healed_s: float, after: Aftermath, limit_s: float, text: str
) -> tuple[_Outcome, str]:
    gap_s = overlap(history.loop_gaps_s, healed_s, healed_s + after.seconds)
    if after.seconds - gap_s <= limit_s:
        return "undecided", f"{text}. {too_busy(gap_s)}"
    return "failed", f"{text}; --max-recovery allows {limit_s:g} s"


def _aftermaths(history: Measured, fault: int, limit_s: float) -> Iterator[tuple[str, Aftermath]]:
    """Yield what followed a fault for each kind of request, and for each shard that was late."""
    for kind in KINDS:
        if kind in history.by_kind and (after := history.by_kind[kind].after_ends[fault]):
            yield kind, after
    for shard, kinds in history.by_shard.items():
        for kind, each in kinds.items():
            if late := _late_recovery(each, fault, limit_s):
                yield f"{kind} of shard {shard}", late


def _possibly_late(history: Measured, fault: int, limit_s: float) -> Iterator[str]:
    """Describe each recovery that exceeds the limit only if a possible outage was one."""
    for shard, kinds in ((None, history.by_kind), *history.by_shard.items()):
        for kind, each in kinds.items():
            known, possible = each.after_ends[fault], each.possible_after_ends[fault]
            if possible and (known.seconds if known else 0) <= limit_s < possible.seconds:
                requests = f"{kind} of shard {shard}" if shard else kind
                yield f"no {requests} were served for {seconds_text(possible.seconds)} s"


def _possible_fault(history: Measured, end_s: float, limit_s: float) -> str | None:
    """Return an action with an unknown effect that may have delayed the recovery from a fault."""
    for each in history.uncertain:
        if not each.is_healing and each.start_s <= end_s + limit_s and each.end_s >= end_s:
            return _named(each)
    return None


def _possible_healing(history: Measured, fault: FaultSummary, limit_s: float) -> str | None:
    """Return a healing with an unknown effect, if the fault had no other and its outage went on."""
    recoveries = (s for kind, s in fault.recovery_s.items() if fault.met_requests[kind])
    served_s = fault.start_s + max((inf if s is None else s for s in recoveries), default=0)
    for each in history.uncertain if fault.seconds is None else ():
        if each.is_healing and fault.start_s <= each.start_s < served_s - limit_s:
            return _named(each)
    return None


def _named(action: Uncertain) -> str:
    text = f"the {action.name} at {action.start_s:.1f} s"
    return f"{text}, which you can declare with --pair," if action.is_unknown else text


def _late_recovery(requests: Availability | None, fault: int, limit_s: float) -> Aftermath | None:
    """Return what followed a fault if it exceeds the limit, and not only because requests were rare."""
    if requests is None:
        return None
    confirmed = requests.confirmed_after_ends[fault]
    if confirmed is None or confirmed.most_s <= limit_s:
        return None
    return requests.after_ends[fault] if confirmed.seconds > limit_s else confirmed
