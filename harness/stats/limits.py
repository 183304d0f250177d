"""Judge the availability of histories by the limits that the user has set."""

from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from gong.harness.formatting.text import visible
from gong.harness.stats.sources import Skipped
from gong.harness.stats.summary import Measured
from gong.harness.stats.tables import seconds_text
from gong.harness.timeline.figures import KINDS

_Outcome = Literal["passed", "failed", "undecided"]


class Limits(NamedTuple):
    """The longest outage, and the longest recovery after the end of a fault, in seconds."""

    unavailable_s: float | None = None
    recovery_s: float | None = None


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
    if limits.unavailable_s is not None:
        yield from _outages(history, limits.unavailable_s)
    if limits.recovery_s is not None:
        yield from _recoveries(history, limits.recovery_s)


def _outages(history: Measured, limit_s: float) -> Iterator[tuple[_Outcome, str]]:
    summary = history.summary
    for kind in KINDS:
        start, end = max(summary.outages[kind], key=lambda o: o[1] - o[0], default=(0, 0))
        if (seconds := summary.longest_unavailable_s[kind] or 0) > limit_s:
            text = f"{kind} were unavailable for {seconds_text(seconds)} s, from {start:.1f} s to"
            yield "failed", f"{text} {end:.1f} s; --max-unavailable allows {limit_s:g} s"
    if not summary.load.ok:
        yield "undecided", "no operation succeeded"


def _recoveries(history: Measured, limit_s: float) -> Iterator[tuple[_Outcome, str]]:
    is_measured = False
    for fault in history.summary.faults:
        for kind, after in fault.after_end.items():
            if after is None:
                continue
            is_measured = True
            text = (
                f"{kind} were unavailable for {'' if after.has_ended else 'at least '}"
                f"{seconds_text(after.seconds)} s after the end of the {fault.fault} that began "
                f"at {fault.start_s:.1f} s"
            )
            if after.seconds > limit_s:
                yield "failed", f"{text}; --max-recovery allows {limit_s:g} s"
            elif not after.has_ended:
                yield "undecided", f"{text}, and then the history ended or another fault began"
    if not is_measured:
        yield "undecided", "no request followed the end of a fault, so it shows no recovery"
