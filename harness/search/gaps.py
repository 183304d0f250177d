"""Leave a search undecided if it has not tested what the user asked for."""

import re
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from gong.findings import Finding, Kind, Level
from gong.harness.run.declarations import declarations_in
from gong.harness.run.result import KnownFailure, RunResult


def gap(kind: Kind, text: str, subject: str = "") -> Finding:
    """Return a finding which says that the whole search has not tested something."""
    return Finding(level=Level.INCONCLUSIVE, kind=kind.value, subject=subject, text=text)


def hint(text: str) -> Finding:
    """Return a note of a search that even a short summary has."""
    return Finding(level=Level.NOTE, kind=Kind.HINT, text=text)


def declaration_for(found: Finding, declared: Sequence[str]) -> str | None:
    """Return the value of `--known-failure` that accepts a gap. No single fault explains one."""
    for each in declarations_in(declared):
        if found.kind in each.anomalies and not each.faults and re.search(each.pattern, found.text):
            return each.given
    return None


def with_gaps(result: RunResult, gaps: Iterable[Finding], declared: Sequence[str]) -> RunResult:
    """Add gaps to the result of a search. It is undecided unless the test has declared them all."""
    if result.outcome == "failed":
        return result
    found, known = [], []
    for each in gaps:
        if given := declaration_for(each, declared):
            known.append(KnownFailure(declaration=given, anomaly=each.kind, text=each.text))
        found.append(replace(each, level=Level.NOTE) if given else each)
    result = replace(result, known_failures=[*result.known_failures, *known])
    if result.outcome == "passed" and (left := [each for each in found if each.level != "note"]):
        is_quiet = left[0].kind in {Kind.TOO_QUIET, Kind.NO_SUCCESS}
        verdict = "undecided" if is_quiet else result.verdict
        result = replace(result, outcome="undecided", verdict=verdict, reason=left[0].text)
    return result.with_findings([*result.findings, *found])
