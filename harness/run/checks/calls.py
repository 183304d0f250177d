"""Name the calls between services that no fault has hit, in one run or in a whole search."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from gong.findings import Finding, Kind, Level
from gong.harness.formatting.plurals import count_of
from gong.harness.run.checks.findings import EndedRun

_CALLS_SHOWN: Final = 5


def check_calls(run: EndedRun) -> Iterator[Finding]:
    """Name the calls that may change something, but that no fault has hit."""
    if found := untried_calls([run.observed.faults.points.calls]):
        yield found


def untried_calls(of_runs: Iterable[Mapping[str, Any] | None]) -> Finding | None:
    """Return a note about the calls that no fault has hit, given the field `calls` of results."""
    was_hit: dict[str, bool] = {}
    polls: set[str] = set()
    calls = (call for each in of_runs if each for call in each["calls"] if call["may_write"])
    for call in sorted(calls, key=lambda call: -call["seen"]):
        name = f"{call['caller']} → {call['callee']}: {call['request']}"
        is_hit = bool(call["tried"])
        if is_hit and "polls" in call:
            polls.add(name)
            is_hit = call["polls"]["lost"] > 0
        was_hit[name] = was_hit.get(name) or is_hit
    untried = [
        f"{name} (no fault lost a response in which this poll found work)"
        if name in polls
        else name
        for name, is_hit in was_hit.items()
        if not is_hit
    ]
    if not untried:
        return None
    total, more = count_of(len(was_hit), "call"), len(untried) - _CALLS_SHOWN
    heading = f"no fault hit {len(untried)} of the {total} that may change something:"
    lines = [heading, *untried[:_CALLS_SHOWN]]
    if more > 0:
        lines.append(f"and {more} more")
    return Finding(
        Level.NOTE,
        "\n    ".join(lines),
        ["passed"],
        kind=Kind.UNTRIED_CALLS,
        untested=f"faults at {len(untried)} of {total}",
    )
