"""Leave a search undecided if it has not tested what the user asked for."""

import re
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from gong.harness.run.declarations import declarations_in
from gong.harness.run.result import FindingKind, Found, KnownFailure, RunResult


def gap(kind: FindingKind, text: str, subject: str = "") -> Found:
    """Return a finding which says that the whole search has not tested something."""
    return Found(level="inconclusive", kind=kind.value, subject=subject, text=text)


def hint(text: str) -> Found:
    """Return a note of a search that even a short summary has."""
    return Found(level="note", kind=FindingKind.HINT.value, text=text)


def declaration_for(found: Found, declared: Sequence[str]) -> str | None:
    """Return the value of `--known-failure` that accepts a gap. No single fault explains one."""
    for each in declarations_in(declared):
        if found.kind in each.anomalies and not each.faults and re.search(each.pattern, found.text):
            return each.given
    return None


def with_gaps(result: RunResult, gaps: Iterable[Found], declared: Sequence[str]) -> RunResult:
    """Add gaps to the result of a search. It is undecided unless the test has declared them all."""
    if result.outcome == "failed":
        return result
    found, known = [], []
    for each in gaps:
        if given := declaration_for(each, declared):
            known.append(KnownFailure(declaration=given, anomaly=each.kind, text=each.text))
        found.append(replace(each, level="note") if given else each)
    result = replace(result, known_failures=[*result.known_failures, *known])
    if result.outcome == "passed" and (left := [each for each in found if each.level != "note"]):
        is_quiet = left[0].kind in {FindingKind.TOO_QUIET, FindingKind.NO_SUCCESS}
        verdict = "undecided" if is_quiet else result.verdict
        result = replace(result, outcome="undecided", verdict=verdict, reason=left[0].text)
    return result.with_findings([*result.findings, *found])
