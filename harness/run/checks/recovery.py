"""Check that each kind of operation that has worked before works again after healing."""

from collections.abc import Iterator
from typing import Final

from gong.harness.formatting.plurals import count_of
from gong.harness.run.checks.findings import UNLESS_FAILED, EndedRun, Finding, Level
from gong.harness.run.result import FindingKind

_LEVELS: Final = {"broken": Level.FAILURE, "unclear": Level.INCONCLUSIVE, "untested": Level.WARNING}


def check_recovery(run: EndedRun) -> Iterator[Finding]:
    """Report what the probes of `gong.harness.run.phases.recovery` have left unserved."""
    for each in run.observed.unserved:
        kind, untested = each.kind or each.f, ""
        place = f"{kind} at {each.node}" if each.node else kind
        errors = f"{count_of(each.attempts, 'attempt')} in a row failed, the last with {each.error}"
        if each.state == "broken":
            text = (
                f"no recovery: {place} still failed {each.waited_s:.0f} s after healing; {errors}"
                f"\n    {run.topology.slow_recovery}"
            )
        elif each.state == "unclear" and not run.timeline.faults:
            text = f"{place} stopped working although no fault was injected: {errors}"
        elif each.state == "unclear":
            text = f"{place} may not have recovered: {errors}"
        else:
            why = errors if each.attempts else "the load had no further such request"
            text = f"no {kind} succeeded after healing, so its recovery was not tested: {why}"
            untested = "" if each.attempts else f"{kind} after healing"
        level = _LEVELS[each.state]
        yield Finding(
            level,
            text,
            (*UNLESS_FAILED, level.outcome),
            kind=FindingKind.NO_RECOVERY,
            subject=each.f,
            untested=untested,
        )
