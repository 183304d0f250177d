"""Check the assertions that the servers have reported through the Antithesis SDKs."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.cluster.assertions import DELAY_MAX_S, Assertion
from gong.harness.cluster.client_assertions import is_sdk_unknown
from gong.harness.cluster.log_excerpt import WIDTH_MAX
from gong.harness.formatting.plurals import count_of
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.declarations import patterns_in
from gong.harness.run.rows import Due, Row
from gong.harness.timeline.faults import Fault
from gong.history.analysis import NS_PER_S

_LISTED_MAX: Final = 5


def check_assertions(run: EndedRun) -> Iterator[Finding | Row]:
    """No `always` may be broken, and no `unreachable` may be reached."""
    broken: dict[str, list[Assertion]] = {}
    for each in run.assertions:
        if each.result == "broken":
            broken.setdefault(each.message, []).append(each)
        elif each.result == "unreadable":
            yield Finding(
                Level.INCONCLUSIVE,
                f"gong may have missed assertions of {each.node}, whose SDK output has a line that "
                f"gong cannot read: {each.details[:80]!r}. If the node has several processes, give "
                "each its own file; see docs/running/assertions.md",
                kind=Kind.UNREAD_ASSERTIONS,
            )
    if is_sdk_unknown():
        yield Finding(
            Level.INCONCLUSIVE,
            "gong cannot read the assertions of clients with this version of the Antithesis SDK",
            kind=Kind.UNREAD_ASSERTIONS,
        )
    faults = run.timeline.faults if broken else []
    known = patterns_in(run.options.known_failures)
    for message, reports in broken.items():
        excuses = {each: _excuse(each, known, faults) for each in reports}
        if failed := [each for each in reports if excuses[each] is None]:
            yield Finding(
                Level.FAILURE,
                f"broken assertion: {_describe(failed, run.timeline.timings.calls)}",
                kind=Kind.BROKEN_ASSERTION,
                subject=message,
                time=int(failed[0].time),
            )
        else:
            text = _describe(reports, run.timeline.timings.calls)
            yield Finding(
                Level.NOTE,
                f"{excuses[reports[0]]}: {text}",
                kind=Kind.BROKEN_ASSERTION,
                subject=message,
            )
    if messages := {each.message for each in run.assertions if each.result != "unreadable"}:
        yield Finding(Level.NOTE, _coverage(len(messages), run.assertions), UNLESS_FAILED)
    satisfied, unsatisfied = satisfaction(run.assertions)
    yield from (Row.done(Due.ASSERTION, message) for message in satisfied)
    yield from (Row.missed(Due.ASSERTION, message) for message in unsatisfied)


def satisfaction(assertions: Sequence[Assertion]) -> tuple[list[str], list[str]]:
    """Return the messages of the assertions that some node satisfied, and of those that none did."""
    satisfied = {each.message for each in assertions if each.result == "satisfied"}
    unsatisfied = {each.message for each in assertions if each.result == "unsatisfied"}
    return sorted(satisfied), sorted(unsatisfied - satisfied)


def _excuse(broken: Assertion, known: Sequence[str], faults: Sequence[Fault]) -> str | None:
    """Return why a broken assertion does not fail the run, or None."""
    report = f"{broken.message}\n{broken.place}\n{broken.details}"
    if any(re.search(each, report) for each in known):
        return "known failure"
    for fault in faults:
        is_active = fault.start <= broken.time <= fault.end + DELAY_MAX_S * NS_PER_S
        if is_active and fault.excuses_crashes and fault.has_effect and broken.node in fault.nodes:
            return f"during {fault.name}, when a server is allowed to stop"
    return None


def _describe(reports: Sequence[Assertion], calls: Sequence[float]) -> str:
    first, *later = reports
    what = "was reached" if first.kind in {"Unreachable", "reachability"} else "was false"
    seconds = (first.time - calls[0]) / NS_PER_S if calls else -1
    when = f" at about {seconds:.1f} s" if seconds >= 0 else " before the first request"
    others = dict.fromkeys(each.node for each in later if each.node != first.node)
    also = f", and also on {', '.join(others)}" if others else ""
    lines = [f'{first.kind} "{first.message}" {what} on {first.node}{when}{also}']
    if first.place:
        lines.append(f"at {first.place}")
    if first.details:
        cut = "…" if len(first.details) > WIDTH_MAX else ""
        lines.append(f"details: {first.details[:WIDTH_MAX]}{cut}")
    return "\n    ".join(lines)


def _coverage(count: int, assertions: Sequence[Assertion]) -> str:
    text = f"The servers reported {count_of(count, 'assertion')}."
    if unsatisfied := satisfaction(assertions)[1]:
        listed = ", ".join(f'"{message}"' for message in unsatisfied[:_LISTED_MAX])
        if (more := len(unsatisfied) - _LISTED_MAX) > 0:
            listed += f" and {more} more"
        text += f" This run never satisfied {listed}."
    return text
