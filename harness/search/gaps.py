"""Conclude a search from the run that decides it, if any, and from what the search has not tested."""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from gong.conclusion import conclude
from gong.findings import Finding, Kind, Level
from gong.harness.run.declarations import declarations_in
from gong.harness.run.result import KnownFailure, RunResult


def gap(kind: Kind, text: str, subject: str = "") -> Finding:
    """Return a finding which says that the whole search has not tested something."""
    return Finding(Level.INCONCLUSIVE, text, kind=kind, subject=subject)


def hint(text: str) -> Finding:
    """Return a note of a search that even a short summary has."""
    return Finding(Level.NOTE, text, kind=Kind.HINT)


def with_gaps(
    result: RunResult, gaps: Iterable[Finding], declared: Sequence[str] = ()
) -> RunResult:
    """Add gaps to the result of a search, and conclude it again.

    The declarations apply only to the gaps, because a run has already accepted what it could.
    """
    own = conclude(() if result.outcome == "failed" else gaps, declarations_in(declared))
    conclusion = conclude([*why_no_pass(result), *own.findings])
    deciding = conclusion.deciding
    first = [each for each in own.findings if each is deciding]
    later = [each for each in own.findings if each is not deciding]
    is_void = any(conclusion.is_verdict_void or each.kind is Kind.NOT_CHECKED for each in first)
    known = (
        KnownFailure(declaration=declaration.given, anomaly=each.kind, text=each.text)
        for declaration, each in own.accepted
    )
    return replace(
        result,
        outcome=conclusion.outcome,
        reason=conclusion.reason,
        verdict="undecided" if is_void else result.verdict,
        known_failures=[*result.known_failures, *known],
    ).with_findings(each.stored() for each in (*first, *result.findings, *later))


def why_no_pass(result: RunResult) -> Iterator[Finding]:
    """Yield the finding that has decided a result, with the result's reason as its text."""
    if result.outcome != "passed":
        level = Level.FAILURE if result.outcome == "failed" else Level.INCONCLUSIVE
        found = (each for each in result.findings if each.level.outcome == result.outcome)
        yield replace(next(found, Finding(level, kind=Kind.CUT_SHORT)), text=result.reason or "")
