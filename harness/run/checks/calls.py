"""Report which calls between services a fault has hit."""

from collections.abc import Iterator, Mapping
from typing import Any

from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.rows import Due, Row


def check_calls(run: EndedRun) -> Iterator[Row]:
    """Yield a row for each call that may change something."""
    return rows_of_calls(run.observed.faults.points.calls)


def rows_of_calls(calls: Mapping[str, Any] | None) -> Iterator[Row]:
    """Yield those rows, with the most frequent calls first, given the field `calls` of a result."""
    writes = [call for call in calls["calls"] if call["may_write"]] if calls else []
    for call in sorted(writes, key=lambda call: -call["seen"]):
        name = f"{call['caller']} → {call['callee']}: {call['request']}"
        if not call["tried"]:
            yield Row.missed(Due.CALL, name, untested="any fault")
        elif "polls" in call and not call["polls"]["lost"]:
            why = "no fault lost a response in which this poll found work"
            yield Row.missed(Due.CALL, name, why)
        else:
            yield Row.done(Due.CALL, name)
