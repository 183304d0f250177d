"""Read from the result of a run which points it has seen, and which faults it has tried at each."""

from collections.abc import Iterator
from typing import Final

from gong.harness.planning.memory import FAULT, shown_choices
from gong.harness.run.result import RunResult
from gong.harness.search.record.contents import Subject

ANY: Final = ""
"""The only column of a table that does not tell faults apart."""


def points_of(result: RunResult) -> Iterator[tuple[Subject, str, dict[str, int]]]:
    """Yield each point with the tries of each fault. A fault that is possible but untried has 0."""
    for point in result.crash_points["points"] if result.crash_points else ():
        yield "crash points", point["point"], point["actions"]
    for call in result.calls["calls"] if result.calls else ():
        name = f"{call['caller']} → {call['callee']}: {call['request']}"
        yield "calls", name, dict.fromkeys(call["untried"], 0) | call["tried"]
    for event in result.events["events"] if result.events else ():
        yield "events", event["event"], event.get("actions") or {ANY: event["tried"]}
    injected = {
        f"{FAULT}: {name}": name not in result.faults_without_effect for name in result.faults
    }
    for choice, was_made in (shown_choices(result.choices) | injected).items():
        yield "choices", choice, {ANY: int(was_made)}
    for message in (*result.satisfied, *result.unsatisfied):
        yield "assertions", message, {ANY: int(message in result.satisfied)}
