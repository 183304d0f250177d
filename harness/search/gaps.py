"""Leave a search undecided if it has not tested what the user asked for."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from gong.harness.run.declarations import declarations_in
from gong.harness.run.result import FindingKind, Found, KnownFailure, RunResult


def gap(kind: FindingKind, text: str, subject: str = "") -> Found:
    """Return a finding which says that the whole search has not tested something."""
    return Found(level="inconclusive", kind=kind.value, subject=subject, text=text)


def with_gaps(result: RunResult, gaps: Iterable[Found], declared: Sequence[str]) -> RunResult:
    """Add gaps to the result of a search. It is undecided unless the test has declared them all."""
    if result.outcome == "failed":
        return result
    found, known = [], []
    for each in gaps:
        given = [d.given for d in declarations_in(declared) if each.kind in d.anomalies]
        if given:
            known.append(KnownFailure(declaration=given[0], anomaly=each.kind, text=each.text))
            found.append(replace(each, level="note"))
        else:
            text = f"{each.text}. To accept this, pass --known-failure {each.kind!r}"
            found.append(replace(each, text=text))
    result = replace(result, known_failures=[*result.known_failures, *known])
    if result.outcome == "passed" and (left := [each for each in found if each.level != "note"]):
        result = replace(result, outcome="undecided", verdict="undecided", reason=left[0].text)
    return result.with_findings([*result.findings, *found])
